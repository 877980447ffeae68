//! The scrubber thread: periodically verifies the checksums of all closed segments, at a throttled rate.

use std::sync::Arc;
use std::time::Duration;

use tidemill_log::{ReadError, ScrubError, SegmentToScrub};

use super::fault::{Fault, FaultKind, is_medium_error};
use super::io_pace::IoPace;
use super::partition::Partition;
use crate::broker_state::BrokerState;
use crate::config::background_config::ScrubConfig;
use crate::error_chain::chain;

/// Maximum delay between startup and the first pass.
const FIRST_WALK: Duration = Duration::from_mins(10);

pub(super) struct Scrubber {
    broker: Arc<BrokerState>,
    pace: Arc<IoPace>,
}

impl Scrubber {
    pub(super) fn new(broker: Arc<BrokerState>, pace: Arc<IoPace>) -> Self {
        Self { broker, pace }
    }

    fn config(&self) -> Option<(Duration, f64)> {
        let image = self.broker.metadata.image();
        let config = ScrubConfig::new(self.broker.layers(&image))
            .inspect_err(|error| tracing::error!(%error, "invalid scrub configuration; scrubbing is paused"));
        let config = config.ok()?;
        config.interval.map(|interval| (interval, config.bytes_per_second))
    }

    /// Runs passes until the broker shuts down.
    pub(super) fn run(&self) {
        let interval = || self.config().map_or(Duration::MAX, |(interval, _)| interval);
        let mut longest_rest = FIRST_WALK;
        while self.pace.rest_for(|| interval().min(longest_rest)) {
            longest_rest = Duration::MAX;
            if self.config().is_some_and(|(_, bytes_per_second)| !self.walk(bytes_per_second)) {
                return;
            }
        }
    }

    /// Verifies all logs once. Returns false at shutdown.
    fn walk(&self, bytes_per_second: f64) -> bool {
        let metrics = &self.broker.metrics.cleaner;
        let is_current = || self.config().is_some_and(|(_, now)| now == bytes_per_second);
        for partition in self.broker.partitions.all() {
            let mut offset = 0;
            while let Some(segment) = next_segment(&partition, offset) {
                offset = segment.end_offset();
                let mut pace = |bytes| {
                    metrics.bytes_scrubbed.inc_by(bytes);
                    self.pace.spend(bytes, bytes_per_second, || !partition.is_closed() && is_current())
                };
                match segment.verify(&mut pace) {
                    Ok(found) if found.is_empty() => {}
                    Ok(found) => report(&partition, &segment, found),
                    Err(ScrubError::Stopped) if partition.is_closed() => break,
                    Err(ScrubError::Stopped) if is_current() => return false,
                    Err(ScrubError::Stopped) => {
                        return self.config().is_none_or(|(_, bytes_per_second)| self.walk(bytes_per_second));
                    }
                    Err(ScrubError::Storage(error)) => {
                        tracing::error!(topic = %partition.topic(), partition = partition.id().index,
                            error = chain(&error), "cannot scrub a segment");
                        // Other errors can come from a truncation during the scrub.
                        if is_medium_error(&error.source) {
                            partition
                                .note_fault(Fault::new(FaultKind::Corrupt, &error).until_deleted(offset - 1));
                        }
                    }
                }
            }
        }
        metrics.walks.inc();
        true
    }
}

fn next_segment(partition: &Partition, offset: i64) -> Option<SegmentToScrub> {
    if partition.is_closed() {
        return None;
    }
    match partition.with_log(|log| log.segment_to_scrub(offset)) {
        Ok(segment) => segment,
        Err(error) => {
            tracing::error!(topic = %partition.topic(), partition = partition.id().index,
                error = chain(&error), "cannot open a segment for scrubbing");
            let start_offset = partition.with_log(|log| log.start_offset()).max(offset);
            partition.note_fault(Fault::new(FaultKind::of_read(&error), &error).until_deleted(start_offset));
            None
        }
    }
}

/// Marks corrupt batches so that the log rejects reads of them. Logs them unless all were already known.
fn report(partition: &Partition, segment: &SegmentToScrub, found: Vec<tidemill_log::DamagedBatch>) {
    let told = found.clone();
    if partition.with_log_mut(|log| log.note_damage(segment, found)) == 0 {
        return;
    }
    for batch in told {
        tracing::error!(topic = %partition.topic(), partition = partition.id().index,
            path = %batch.path.display(), position = batch.position, offset = batch.offset, reason = batch.reason,
            "a stored batch is corrupt; reads of it will fail");
        let offset = batch.offset;
        let error = ReadError::Damaged(Box::new(batch));
        partition.note_fault(Fault::new(FaultKind::Corrupt, &error).until_deleted(offset));
    }
}
