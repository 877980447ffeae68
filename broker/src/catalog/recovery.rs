//! Derives the metadata that follows a recovery of the quorum from a copy that may have missed the latest changes.
//!
//! Logs and clients still hold the producer ids and epochs that the missed changes issued. Every counter therefore jumps
//! far ahead, and at least to a value that grows with the clock, so that two recoveries from the same copy differ too.
//!
//! ```text
//! metadata offset and broker epoch:   generation: 32 bits | records since the recovery: 32 bits
//! ```

use super::change::Change;
use super::cluster::{BrokerStatus, PartitionImage};
use super::image::{ApplyError, MetadataImage};

/// The time from which recoveries count seconds, 2026-01-01. They fit an epoch until 2094.
const CLOCK_ORIGIN_SECONDS: i64 = 1_767_225_600;
/// More changes than one partition can have had since the copy.
const EPOCH_MARGIN: i32 = 100_000;
/// More producer ids than a cluster can have reserved since the copy.
const PRODUCER_ID_MARGIN: i64 = 1_000_000_000;
/// More producer ids than a cluster reserves in a second.
const PRODUCER_IDS_PER_SECOND: i64 = 1_000_000;
const RECORD_BITS: u32 = 32;

/// Returns the generation of a metadata offset, which each recovery increases. Within a generation, a later image
/// contains every change of an earlier one.
pub(crate) fn generation(offset: i64) -> i64 {
    offset >> RECORD_BITS
}

/// Returns the lowest offset that a recovery from `offset` can lead to.
pub(crate) fn next_generation_start(offset: i64) -> i64 {
    (generation(offset) + 1) << RECORD_BITS
}

/// Returns the metadata after a recovery at `wall_ms`. Its brokers are fenced, and its partitions are offline.
pub(crate) fn recover(image: &MetadataImage, wall_ms: i64) -> Result<MetadataImage, ApplyError> {
    let seconds = i32::try_from((wall_ms / 1_000 - CLOCK_ORIGIN_SECONDS).max(0)).unwrap_or(0);
    let mut changes = image.to_changes();
    for change in &mut changes {
        match change {
            Change::ProducerIdsReserved { end } => {
                *end = (*end + PRODUCER_ID_MARGIN).max(i64::from(seconds) * PRODUCER_IDS_PER_SECOND);
            }
            Change::BrokerChanged { broker: Some(broker), .. } if broker.status == BrokerStatus::Active => {
                broker.status = BrokerStatus::Fenced;
            }
            Change::PartitionChanged { topic, state, .. } => {
                let configured = image.topic_by_id(topic.0).map_or(1, |topic| image.min_isr(topic));
                take_offline(state, state.min_isr(configured));
                state.leader_epoch = state.leader_epoch.saturating_add(EPOCH_MARGIN).max(seconds);
                state.partition_epoch = state.partition_epoch.saturating_add(EPOCH_MARGIN).max(seconds);
            }
            _ => {}
        }
    }
    #[cfg(test)]
    let changes = crate::simulation::Bug::ReissuedIds.instead(changes, image.to_changes());
    let end_offset = next_generation_start(image.end_offset()).max(i64::from(seconds) << RECORD_BITS);
    MetadataImage::from_changes(&changes, end_offset)
}

/// Forgets the ISR, which may be outdated. A committed record is in at least `min_isr` logs, so the longest log has it
/// unless that many are lost.
fn take_offline(state: &mut PartitionImage, min_isr: usize) {
    let has_candidates = !(state.isr.is_empty() && state.elr.is_empty() && state.last_known_elr.is_empty());
    if has_candidates {
        state.last_known_elr = state.replicas.clone();
        state.required_logs = state.replicas.len() + 1 - min_isr.max(1);
    }
    state.leader = None;
    state.isr.clear();
    state.elr.clear();
}
