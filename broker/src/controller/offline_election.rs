//! Elects leaders for offline partitions by the logs that their replicas report.

use std::collections::BTreeMap;

use super::best_log::{self, BestLog, Candidate, Obstacle};
use super::decisions::change_of;
use crate::catalog::change::Change;
use crate::catalog::cluster::PartitionImage;
use crate::catalog::image::MetadataImage;
use crate::catalog::partition_change::PartitionChange;
use crate::peer::messages::{LogEnd, PartitionKey};

/// The log ends of one partition, by broker. `None` stands for a log that cannot be opened.
type ReplicaEnds = BTreeMap<i32, Option<LogEnd>>;

/// The log ends that brokers have reported.
pub(super) type LogEnds = BTreeMap<PartitionKey, ReplicaEnds>;

/// Whether the election of one partition may lose committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UncleanElection {
    Forbidden,
    /// By `unclean.leader.election.enable`. As in Kafka, any complete log can win, even an empty one.
    Enabled,
    /// By the operator. An incomplete log can then win while a replica is absent.
    Requested,
}

/// Elects the replica with the longest log for offline partitions that have no [`Obstacle`].
///
/// A partition qualifies for a clean election only if its last eligible replicas all shut down uncleanly and are all back.
/// One of them has every committed record, unless all of them lost unsynced data (KIP-966).
pub(super) fn elect_longest_log(
    image: &MetadataImage,
    log_ends: &LogEnds,
    unclean_election: impl Fn(&PartitionChange<'_>) -> UncleanElection,
) -> Vec<Change> {
    let elect = |key: PartitionKey, reported: &ReplicaEnds| {
        let mut change = change_of(image, key)?;
        let state = change.state();
        let logs = candidates(image, state, reported)?;
        let is_available = |replica: &i32| logs.iter().any(|log| log.replica == *replica);
        let is_safe = state.elr.is_empty()
            && state.last_known_elr.len() >= state.required_logs.max(1)
            && state.last_known_elr.iter().all(is_available);
        let unclean = unclean_election(&change);
        if !is_safe && unclean == UncleanElection::Forbidden {
            return None;
        }
        let BestLog { replica: leader, has_all_records, is_complete, obstacle } =
            best_log::choose(state, &logs)?;
        if obstacle.is_some() {
            return None;
        }
        // A replica that is not available may have the records that the others have lost.
        let ignores_absent_replicas = match unclean {
            UncleanElection::Forbidden => has_all_records,
            UncleanElection::Enabled => is_complete,
            UncleanElection::Requested => true,
        };
        if !(ignores_absent_replicas || state.replicas.iter().all(is_available)) {
            return None;
        }
        if !(is_safe && has_all_records) {
            tracing::warn!(topic = %change.topic().name, partition = key.index, leader,
                "unclean leader election; committed records may be lost");
        }
        change.elect_outside_isr(leader);
        if !is_complete {
            change.note_followers_start_empty();
        }
        change.finish()
    };
    log_ends.iter().filter_map(|(key, reported)| elect(*key, reported)).collect()
}

/// Returns the offline partitions that wait for the operator because of an accepted loss.
pub(super) fn obstacles(image: &MetadataImage, log_ends: &LogEnds) -> BTreeMap<PartitionKey, Obstacle> {
    let find = |key: PartitionKey, reported: &ReplicaEnds| {
        let state = image.partition(key.topic.0, key.index)?;
        let logs = candidates(image, state, reported)?;
        let best = best_log::choose(state, &logs)?;
        let absent = state.replicas.iter().find(|replica| logs.iter().all(|log| log.replica != **replica));
        let awaited = absent.filter(|_| !best.has_all_records);
        best.obstacle.or(awaited.copied().map(Obstacle::AbsentReplica))
    };
    log_ends.iter().filter_map(|(key, reported)| Some((*key, find(*key, reported)?))).collect()
}

/// Returns the open logs of the active replicas, with the preferred one last, so that it wins a tie. Returns `None` if the
/// partition has a leader, or if one of them has not reported since it went offline.
fn candidates(
    image: &MetadataImage,
    state: &PartitionImage,
    reported: &ReplicaEnds,
) -> Option<Vec<Candidate>> {
    if state.leader.is_some() {
        return None;
    }
    let is_available = |replica: &i32| image.is_active(*replica) && reported.get(replica) != Some(&None);
    let candidate = |replica: i32| {
        let end = reported.get(&replica)?.filter(|end| end.offline_epoch == state.leader_epoch)?;
        Some(Candidate { replica, end })
    };
    state.replicas.iter().copied().rev().filter(is_available).map(candidate).collect()
}
