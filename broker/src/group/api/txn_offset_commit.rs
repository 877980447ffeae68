//! TxnOffsetCommit: offsets that take effect when their transaction commits. Unknown partitions are rejected.
//!
//! Versions 3 and later identify the committing member (KIP-447). Up to version 4, the group's offsets
//! partition must already be in the transaction; later versions add it implicitly (KIP-890). The caller
//! handles both cases.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
};

use super::coordinator::Coordinator;
use super::topics::{TopicView, partition_error};
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// The supported API versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=5;
/// First version whose clients understand COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296).
const LOADING_SINCE: i16 = 2;

/// Handles a request. `admitted` is the transaction coordinator's verdict; on success it holds the end offset
/// of the group shard's log from before the coordinator was consulted.
pub async fn handle(
    groups: &impl Coordinator,
    topics: &impl TopicView,
    request: TxnOffsetCommitRequest,
    version: i16,
    admitted: Result<i64, ErrorCode>,
) -> TxnOffsetCommitResponse {
    let mut response = answer_of_topics(topics, &request);
    let known = known_part(&request, &response);
    if known.topics.is_empty() {
        return response;
    }
    let committed = match check_identity(&request).and(admitted) {
        Ok(asked_at) => {
            let group_id = request.group_id.clone();
            let request = GroupRequest::CommitTransactionalOffsets { request: known, asked_at };
            groups.ask(&group_id, request).await
        }
        Err(error) => Err(error),
    };
    match committed {
        Ok(Reply::TransactionalOffsetCommit(committed)) => {
            let codes = codes_of(&committed);
            set_codes(&mut response, |topic, index| codes.get(&(topic, index)).copied());
        }
        Ok(other) => unreachable!("unexpected reply to transactional commit: {other:?}"),
        Err(error) => {
            let error = match error {
                ErrorCode::CoordinatorLoadInProgress if version < LOADING_SINCE => {
                    ErrorCode::CoordinatorNotAvailable
                }
                error => error,
            };
            set_codes(&mut response, |_, _| Some(error.code()));
        }
    }
    response
}

fn check_identity(request: &TxnOffsetCommitRequest) -> Result<(), ErrorCode> {
    if request.group_id.is_empty() {
        Err(ErrorCode::InvalidGroupId)
    } else if request.producer_id < 0 {
        Err(ErrorCode::InvalidProducerIdMapping)
    } else if request.producer_epoch < 0 {
        Err(ErrorCode::InvalidProducerEpoch)
    } else {
        Ok(())
    }
}

/// Builds a response with errors for unauthorized and unknown partitions, and no error for the rest.
fn answer_of_topics(topics: &impl TopicView, request: &TxnOffsetCommitRequest) -> TxnOffsetCommitResponse {
    let mut response = TxnOffsetCommitResponse::default();
    for topic in &request.topics {
        let allowed = topics.authorize(Some(&topic.name));
        let partition = |partition_index: i32| TxnOffsetCommitResponsePartition {
            partition_index,
            error_code: partition_error(topics, allowed, &topic.name, partition_index).code(),
        };
        let partitions = topic.partitions.iter().map(|wanted| partition(wanted.partition_index)).collect();
        response.topics.push(TxnOffsetCommitResponseTopic { name: topic.name.clone(), partitions });
    }
    response
}

/// Returns the request without the partitions that have an error in `response`. Both must list the same
/// partitions in the same order.
fn known_part(
    request: &TxnOffsetCommitRequest,
    response: &TxnOffsetCommitResponse,
) -> TxnOffsetCommitRequest {
    let mut known = request.clone();
    for (topic, answered) in known.topics.iter_mut().zip(&response.topics) {
        let mut codes = answered.partitions.iter().map(|partition| partition.error_code);
        topic.partitions.retain(|_| codes.next() == Some(ErrorCode::None.code()));
    }
    known.topics.retain(|topic| !topic.partitions.is_empty());
    known
}

fn codes_of(response: &TxnOffsetCommitResponse) -> HashMap<(&str, i32), i16> {
    let topics = response.topics.iter();
    topics
        .flat_map(|topic| topic.partitions.iter().map(|partition| (topic.name.as_str(), partition)))
        .map(|(name, partition)| ((name, partition.partition_index), partition.error_code))
        .collect()
}

/// Sets the codes of partitions that exist.
fn set_codes(response: &mut TxnOffsetCommitResponse, code: impl Fn(&str, i32) -> Option<i16>) {
    for topic in &mut response.topics {
        for partition in &mut topic.partitions {
            if partition.error_code == ErrorCode::None.code()
                && let Some(code) = code(&topic.name, partition.partition_index)
            {
                partition.error_code = code;
            }
        }
    }
}
