//! Chooses among the logs of an offline partition, some of which may lack records whose loss the operator has accepted.

use crate::catalog::cluster::PartitionImage;
use crate::peer::messages::LogEnd;

/// The log of an available replica.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub(super) replica: i32,
    pub(super) end: LogEnd,
}

impl Candidate {
    fn lost_offsets(&self) -> i64 {
        self.end.lost_offsets.unwrap_or(0)
    }

    fn is_complete(&self) -> bool {
        self.lost_offsets() == 0
    }

    fn kept_offsets(&self) -> i64 {
        self.end.end_offset - self.lost_offsets()
    }

    /// Returns the position of the log's end, by which logs are compared for recency.
    fn position(&self) -> (Option<i32>, i64) {
        (self.end.last_epoch, self.end.end_offset)
    }
}

/// The log to elect.
pub(super) struct BestLog {
    pub(super) replica: i32,
    /// Whether it is complete, and no other log ends later.
    pub(super) has_all_records: bool,
    pub(super) is_complete: bool,
    pub(super) obstacle: Option<Obstacle>,
}

/// The reason why electing the best log could delete records whose loss the operator has not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error(
        "the complete log on broker {complete} may have records that broker {incomplete} has lost, but it ends at offset \
         {complete_end} instead of {incomplete_end}; give up either all complete logs or all incomplete ones: for each, \
         stop its broker, move the partition's directory out of the data directory, and start the broker"
    )]
    CompleteLog { complete: i32, complete_end: i64, incomplete: i32, incomplete_end: i64 },
    #[error(
        "a replica has an accepted data loss, and broker {0} runs release 0.2, which does not report missing segments; \
         upgrade that broker; if it has opened the partition with accept-data-loss, first move the partition's directory \
         out of its data directory, because the upgraded broker would take that log for a complete one"
    )]
    UnreportedLoss(i32),
    /// The only obstacle that an election by the operator overrides.
    #[error(
        "broker {0} is not running or cannot open its log, and may have records that the other replicas have lost; start \
         it, with accept-data-loss if it lacks segments too, or give up its log with `tidemill cluster elect-unclean`"
    )]
    AbsentReplica(i32),
}

impl Obstacle {
    fn to_electing(best: &Candidate, logs: &[Candidate]) -> Option<Self> {
        if logs.iter().all(Candidate::is_complete) {
            return None;
        }
        if let Some(unreported) = logs.iter().find(|log| log.end.lost_offsets.is_none()) {
            return Some(Self::UnreportedLoss(unreported.replica));
        }
        if best.is_complete() {
            return None;
        }
        let complete = longest_complete(logs).filter(|log| log.end.end_offset > 0)?;
        Some(Self::CompleteLog {
            complete: complete.replica,
            complete_end: complete.end.end_offset,
            incomplete: best.replica,
            incomplete_end: best.end.end_offset,
        })
    }
}

/// If enough eligible logs are complete, the longest complete log wins. A crash may have shortened it, so it yields to a log
/// that ends later and has kept more offsets. Otherwise, among the logs that are as recent as an eligible one, the one that
/// has kept the most offsets wins; those beyond the end of the most recent log are not committed, and do not count. Of equal
/// logs, the one of the latest leader epoch wins, and then the last. A complete log never wins against a later complete one.
pub(super) fn choose(state: &PartitionImage, logs: &[Candidate]) -> Option<BestLog> {
    let eligible = || logs.iter().filter(|log| state.last_known_elr.contains(&log.replica));
    let best = if eligible().filter(|log| log.is_complete()).count() >= state.required_logs.max(1) {
        let longest = longest_complete(logs)?;
        let later = logs.iter().filter(|log| log.position() > longest.position());
        later.chain([longest]).max_by_key(|log| log.kept_offsets())?
    } else {
        let oldest = eligible().map(Candidate::position).min();
        let recent = logs.iter().filter(|log| Some(log.position()) >= oldest);
        let latest_end = logs.iter().max_by_key(|log| log.position())?.end.end_offset;
        let kept = |log: &Candidate| log.end.end_offset.min(latest_end) - log.lost_offsets();
        let fullest = recent.max_by_key(|log| (kept(log), log.end.last_epoch, log.end.is_corrupt))?;
        if fullest.is_complete() { longest_complete(logs)? } else { fullest }
    };
    let has_all_records = best.is_complete() && logs.iter().all(|log| log.position() <= best.position());
    let obstacle = Obstacle::to_electing(best, logs);
    Some(BestLog { replica: best.replica, has_all_records, is_complete: best.is_complete(), obstacle })
}

fn longest_complete(logs: &[Candidate]) -> Option<&Candidate> {
    logs.iter().filter(|log| log.is_complete()).max_by_key(|log| log.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the last epoch, the end offset and the lost offsets of the replicas 1 to 3.
    fn candidates(logs: [(i32, i64, i64); 3]) -> Vec<Candidate> {
        let candidates = (1..).zip(logs).map(|(replica, (epoch, end_offset, lost_offsets))| {
            let is_corrupt = std::cmp::Reverse(lost_offsets > 0);
            let end = LogEnd {
                offline_epoch: 2,
                last_epoch: Some(epoch),
                end_offset,
                is_corrupt,
                lost_offsets: Some(lost_offsets),
            };
            Candidate { replica, end }
        });
        candidates.collect()
    }

    #[test]
    fn complete_logs_are_ranked_by_their_epoch_first() {
        let logs = candidates([(0, 110, 0), (1, 105, 0), (1, 120, 50)]);
        assert_eq!(choose(&PartitionImage::new(vec![1, 2, 3], 0), &logs).unwrap().replica, 2);
    }

    #[test]
    fn a_log_with_an_unreported_loss_loses_a_tie() {
        let mut logs = candidates([(0, 100, 0); 3]);
        logs[2].end.lost_offsets = None;
        assert_eq!(choose(&PartitionImage::new(vec![1, 2, 3], 0), &logs).unwrap().replica, 2);
    }

    #[test]
    fn an_incomplete_log_wins_only_if_no_recent_log_has_more_records() {
        let state = PartitionImage { last_known_elr: vec![2, 3], ..PartitionImage::new(vec![1, 2, 3], 0) };
        for (logs, replica, has_all_records) in [
            ([(0, 50, 0), (0, 101, 5), (0, 100, 0)], 3, false),
            ([(0, 50, 0), (0, 100, 5), (0, 101, 90)], 2, false),
            ([(0, 50, 0), (0, 100, 5), (0, 50, 0)], 2, false),
            ([(0, 99, 0), (0, 100, 5), (0, 100, 6)], 2, false),
            ([(0, 100, 0), (0, 100, 5), (0, 100, 5)], 1, true),
            ([(0, 110, 5), (1, 105, 5), (0, 110, 5)], 2, false),
            ([(0, 100, 0), (0, 100, 10), (1, 101, 90)], 1, false),
        ] {
            let best = choose(&state, &candidates(logs)).unwrap();
            assert_eq!((best.replica, best.has_all_records), (replica, has_all_records), "{logs:?}");
        }
    }
}
