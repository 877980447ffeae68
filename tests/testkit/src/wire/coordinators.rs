//! Requests to the group and transaction coordinators.

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::describe_transactions::DescribeTransactionsRequest;
use tidemill_protocol::messages::find_coordinator::FindCoordinatorRequest;
use tidemill_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};

use super::Wire;
use crate::polling::eventually;

const GROUP_KEY_TYPE: i8 = 0;
const TRANSACTION_KEY_TYPE: i8 = 1;
const OFFSET_FETCH_VERSION: i16 = 8;
const RETRIABLE_ERRORS: [ErrorCode; 7] = [
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::ConcurrentTransactions,
    ErrorCode::UnstableOffsetCommit,
    ErrorCode::UnknownTopicOrPartition,
    // Before version 12, Produce returns this error while the transaction coordinator is loading.
    ErrorCode::NotEnoughReplicas,
];

impl Wire {
    /// Waits until a transactional id has a coordinator.
    pub fn find_transaction_coordinator(&mut self, transactional_id: &str) {
        self.find_coordinator(transactional_id, TRANSACTION_KEY_TYPE);
    }

    /// Waits until a group has a coordinator.
    pub fn find_group_coordinator(&mut self, group: &str) {
        self.find_coordinator(group, GROUP_KEY_TYPE);
    }

    fn find_coordinator(&mut self, key: &str, key_type: i8) {
        let request = FindCoordinatorRequest {
            key_type,
            coordinator_keys: vec![key.to_owned()],
            ..FindCoordinatorRequest::default()
        };
        until_done(|| ErrorCode::from_code(self.call(&request, 4).coordinators[0].error_code));
    }

    /// Returns the state of a transaction, as DescribeTransactions names it.
    pub fn transaction_state(&mut self, transactional_id: &str) -> String {
        let request = DescribeTransactionsRequest { transactional_ids: vec![transactional_id.to_owned()] };
        let mut state = String::new();
        until_done(|| {
            let described = self.call(&request, 0).transaction_states.remove(0);
            state = described.transaction_state;
            ErrorCode::from_code(described.error_code)
        });
        state
    }

    /// Returns a group's stable offset for partition 0 of a topic, or -1 if there is none.
    pub fn committed_offset(&mut self, group: &str, topic: &str) -> i64 {
        let topics = vec![OffsetFetchRequestTopics {
            name: topic.to_owned(),
            partition_indexes: vec![0],
            ..OffsetFetchRequestTopics::default()
        }];
        let group = OffsetFetchRequestGroup {
            group_id: group.to_owned(),
            topics: Some(topics),
            ..OffsetFetchRequestGroup::default()
        };
        let request =
            OffsetFetchRequest { groups: vec![group], require_stable: true, ..OffsetFetchRequest::default() };
        let mut offset = -1;
        until_done(|| {
            let found = self.call(&request, OFFSET_FETCH_VERSION).groups.remove(0);
            let partition = found.topics.first().and_then(|topic| topic.partitions.first());
            offset = partition.map_or(-1, |partition| partition.committed_offset);
            let partition_error = partition.map_or(0, |partition| partition.error_code);
            ErrorCode::from_code(if found.error_code == 0 { partition_error } else { found.error_code })
        });
        offset
    }
}

/// Retries a request while it returns a retriable error, and asserts success.
#[track_caller]
pub fn until_done(call: impl FnMut() -> ErrorCode) {
    assert_eq!(until_settled(call), ErrorCode::None);
}

/// Retries a request while it returns a retriable error, and returns the first other code.
#[track_caller]
pub fn until_settled(mut call: impl FnMut() -> ErrorCode) -> ErrorCode {
    eventually(|| {
        let code = call();
        if RETRIABLE_ERRORS.contains(&code) { Err(format!("the broker returns {code:?}")) } else { Ok(code) }
    })
}
