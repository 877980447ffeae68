//! A lane: an ordered queue of bulk operations with at most one request in flight.
//!
//! All operations on a document use the same lane, so they are never reordered. If an operation is retried,
//! later operations on the same document are resent too, even if they succeeded, because they determine its
//! final state.

use std::collections::{HashSet, VecDeque};

use super::bulk::OperationOutcome;
use super::operation::BulkOperation;

pub(super) struct Lane {
    /// Unacknowledged operations. The first `sent` are in flight.
    waiting: VecDeque<BulkOperation>,
    sent: usize,
    max_operations: usize,
    max_bytes: usize,
    /// Operation limit of the next request. It shrinks after a request is rejected as a whole or gets no
    /// response.
    width: usize,
}

/// The effect of one response on a lane.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LaneProgress {
    /// Completed operations.
    pub(super) done: Vec<BulkOperation>,
    /// Permanently rejected operations, each with the reason.
    pub(super) malformed: Vec<(BulkOperation, String)>,
    /// The reason for a retry, if operations remain to be resent.
    pub(super) again: Option<String>,
    /// An operation whose error fails the task.
    pub(super) refused: Option<(BulkOperation, String)>,
}

impl Lane {
    /// Creates an empty lane with the given limits per request. A request always holds at least one
    /// operation.
    pub(super) fn new(max_operations: usize, max_bytes: usize) -> Self {
        Self { waiting: VecDeque::new(), sent: 0, max_operations, max_bytes, width: max_operations }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns whether enough operations are queued to fill a request.
    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= self.width
    }

    pub(super) fn push(&mut self, operation: BulkOperation) {
        self.waiting.push_back(operation);
    }

    /// Returns the body of the next request.
    pub(super) fn request(&mut self) -> Vec<u8> {
        let mut body = Vec::new();
        self.sent = 0;
        for operation in self.waiting.iter().take(self.width) {
            if self.sent > 0 && body.len() + operation.lines.len() > self.max_bytes {
                break;
            }
            body.extend_from_slice(&operation.lines);
            self.sent += 1;
        }
        body
    }

    /// Returns the in-flight operations.
    pub(super) fn sent(&self) -> Vec<&BulkOperation> {
        self.waiting.iter().take(self.sent).collect()
    }

    /// Applies the outcome of each in-flight operation.
    pub(super) fn settle(&mut self, verdicts: Vec<OperationOutcome>) -> LaneProgress {
        let mut progress = LaneProgress::default();
        let mut kept = Vec::new();
        let mut unsettled = HashSet::new();
        for (operation, verdict) in self.waiting.drain(..self.sent).zip(verdicts) {
            match verdict {
                OperationOutcome::Done | OperationOutcome::Outdated(_)
                    if unsettled.contains(&operation.document) =>
                {
                    kept.push(operation)
                }
                OperationOutcome::Done => {
                    progress.done.push(BulkOperation { rejecting_version: None, ..operation })
                }
                OperationOutcome::Outdated(version) => {
                    progress.done.push(BulkOperation { rejecting_version: Some(version), ..operation })
                }
                OperationOutcome::Malformed(reason) => progress.malformed.push((operation, reason)),
                OperationOutcome::Again(reason) => {
                    unsettled.insert(operation.document);
                    progress.again.get_or_insert(reason);
                    kept.push(operation);
                }
                OperationOutcome::Refused(reason) => progress.refused = Some((operation, reason)),
            }
        }
        kept.into_iter().rev().for_each(|operation| self.waiting.push_front(operation));
        self.width = (self.width * 2).min(self.max_operations);
        progress
    }

    /// Halves the request size after a transient failure, since a smaller request may finish in time.
    pub(super) fn narrow(&mut self) {
        self.width = (self.sent / 2).max(1);
    }

    /// Handles a request that was rejected as a whole, for its size or for one operation. Bisects until that
    /// operation is isolated.
    pub(super) fn halve(&mut self, reason: String) -> LaneProgress {
        self.narrow();
        let culprit = if self.sent == 1 { self.waiting.pop_front() } else { None };
        LaneProgress {
            malformed: culprit.map(|operation| (operation, reason)).into_iter().collect(),
            ..LaneProgress::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Origin, TopicPartition};

    use super::*;

    /// Returns a lane with one operation per entry of `documents`, whose offset is its index.
    fn lane(documents: &[u64]) -> Lane {
        let mut lane = Lane::new(4, 1000);
        let partition = TopicPartition { topic: "a".into(), partition: 0 };
        for (offset, document) in documents.iter().enumerate() {
            let origin = Origin { partition: partition.clone(), offset: i64::try_from(offset).unwrap() };
            lane.push(BulkOperation::of_test(origin, *document));
        }
        lane
    }

    fn body(lane: &mut Lane) -> String {
        String::from_utf8(lane.request()).unwrap().replace('\n', " ")
    }

    #[test]
    fn later_operations_on_a_retried_document_are_resent_in_order() {
        let mut lane = lane(&[7, 8, 7, 7, 8]);
        assert_eq!(body(&mut lane), "0 1 2 3 ");
        let malformed = OperationOutcome::Malformed("odd".to_owned());
        let progress = lane.settle(vec![
            OperationOutcome::Again("busy".to_owned()),
            OperationOutcome::Done,
            OperationOutcome::Done,
            malformed,
        ]);
        assert_eq!((progress.done.len(), progress.malformed.len()), (1, 1));
        assert_eq!(progress.again.as_deref(), Some("busy"));
        assert_eq!(body(&mut lane), "0 2 4 ");
        assert_eq!(lane.settle(vec![OperationOutcome::Done; 3]).done.len(), 3);
        assert!(lane.is_empty());
    }

    #[test]
    fn a_rejected_request_is_bisected_to_isolate_the_bad_operation() {
        let mut lane = lane(&[1, 2, 3, 4, 5, 6]);
        let mut requests = Vec::new();
        let mut malformed = Vec::new();
        while !lane.is_empty() {
            let request = body(&mut lane);
            let progress = if request.contains('2') {
                lane.halve("too long".to_owned())
            } else {
                lane.settle(vec![OperationOutcome::Done; lane.sent().len()])
            };
            malformed.extend(progress.malformed.into_iter().map(|(operation, _)| operation.origin.offset));
            requests.push(request);
        }
        assert_eq!(requests, ["0 1 2 3 ", "0 1 ", "2 3 4 5 ", "2 3 ", "2 ", "3 ", "4 5 "]);
        assert_eq!(malformed, [2]);
    }

    #[test]
    fn a_bulk_request_respects_the_byte_limit_but_has_at_least_one_operation() {
        let mut lane = lane(&[1, 2, 3]);
        lane.max_bytes = 4;
        assert_eq!(body(&mut lane), "0 1 ");
        lane.max_bytes = 1;
        assert_eq!(body(&mut lane), "0 ");
    }
}
