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
    fn is_complete(&self) -> bool {
        self.end.lost_offsets == 0
    }

    fn kept_offsets(&self) -> i64 {
        self.end.end_offset - self.end.lost_offsets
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
}

/// If enough eligible logs are complete, the longest complete log wins. A crash may have shortened it, so it yields to a log
/// that ends later and has kept more offsets. Otherwise, among the logs that are as recent as an eligible one, the one that
/// has kept the most offsets wins; those beyond the end of the most recent log are not committed, and do not count. Of equal
/// logs, the one of the latest leader epoch wins, and then the last.
pub(super) fn choose(state: &PartitionImage, logs: &[Candidate]) -> Option<BestLog> {
    let eligible = || logs.iter().filter(|log| state.last_known_elr.contains(&log.replica));
    let best = if eligible().filter(|log| log.is_complete()).count() >= state.required_logs.max(1) {
        let longest = logs.iter().filter(|log| log.is_complete()).max_by_key(|log| log.end)?;
        let later = logs.iter().filter(|log| log.position() > longest.position());
        later.chain([longest]).max_by_key(|log| log.kept_offsets())?
    } else {
        let oldest = eligible().map(Candidate::position).min();
        let recent = logs.iter().filter(|log| Some(log.position()) >= oldest);
        let latest_end = logs.iter().max_by_key(|log| log.position())?.end.end_offset;
        let kept = |log: &Candidate| log.end.end_offset.min(latest_end) - log.end.lost_offsets;
        recent.max_by_key(|log| (kept(log), log.end.last_epoch, log.end.is_corrupt))?
    };
    let has_all_records = best.is_complete() && logs.iter().all(|log| log.position() <= best.position());
    Some(BestLog { replica: best.replica, has_all_records, is_complete: best.is_complete() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_log_wins_only_if_no_recent_log_has_more_records() {
        let state = PartitionImage { last_known_elr: vec![2, 3], ..PartitionImage::new(vec![1, 2, 3], 0) };
        // The last epoch, the end offset and the lost offsets of the replicas 1 to 3.
        for (logs, replica, has_all_records) in [
            ([(0, 50, 0), (0, 101, 5), (0, 100, 0)], 3, false),
            ([(0, 50, 0), (0, 100, 5), (0, 101, 90)], 2, false),
            ([(0, 50, 0), (0, 100, 5), (0, 50, 0)], 2, false),
            ([(0, 99, 0), (0, 100, 5), (0, 100, 6)], 2, false),
            ([(0, 100, 0), (0, 100, 5), (0, 100, 5)], 1, true),
            ([(0, 110, 5), (1, 105, 5), (0, 110, 5)], 2, false),
            ([(0, 100, 0), (0, 100, 10), (1, 101, 90)], 1, false),
        ] {
            let candidates = (1..).zip(logs).map(|(replica, (epoch, end_offset, lost_offsets))| {
                let is_corrupt = std::cmp::Reverse(lost_offsets > 0);
                let end = LogEnd {
                    offline_epoch: 2,
                    last_epoch: Some(epoch),
                    end_offset,
                    is_corrupt,
                    lost_offsets,
                };
                Candidate { replica, end }
            });
            let best = choose(&state, &candidates.collect::<Vec<_>>()).unwrap();
            assert_eq!((best.replica, best.has_all_records), (replica, has_all_records), "{logs:?}");
        }
    }
}
