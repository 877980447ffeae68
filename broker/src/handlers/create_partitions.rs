//! CreatePartitions: increases the partition count of existing topics.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};

use super::{RequestContext, errors};
use crate::broker_state::BrokerState;
use crate::catalog::topics::{self, TopicError};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=3;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: CreatePartitionsRequest,
) -> CreatePartitionsResponse {
    let validate_only = request.validate_only;
    let mut mentions: HashMap<String, usize> = HashMap::new();
    request.topics.iter().for_each(|topic| *mentions.entry(topic.name.clone()).or_default() += 1);
    let result = |topic: CreatePartitionsTopic| {
        Some(match mentions.remove(&topic.name)? {
            1 => tokio::task::block_in_place(|| grow(broker, context, topic, validate_only)),
            _ => refused(
                topic.name,
                ErrorCode::InvalidRequest,
                "the topic is named more than once in this request",
            ),
        })
    };
    let results = request.topics.into_iter().filter_map(result).collect();
    CreatePartitionsResponse { results, ..CreatePartitionsResponse::default() }
}

fn grow(
    broker: &BrokerState,
    context: &RequestContext,
    wanted: CreatePartitionsTopic,
    validate_only: bool,
) -> CreatePartitionsTopicResult {
    if let Err(error) = context.authorize_topic(AclOperation::Alter, &wanted.name) {
        return refused(wanted.name, error, error.message());
    }
    let assignments: Option<Vec<Vec<i32>>> =
        wanted.assignments.map(|all| all.into_iter().map(|one| one.broker_ids).collect());
    let decided = broker.change_metadata(|image| {
        let changes = image
            .topic(&wanted.name)
            .ok_or(TopicError::Unknown)
            .and_then(|topic| topics::grow(topic, wanted.count, assignments.as_deref(), broker.placement()))
            .and_then(|changes| broker.check_partition_limit(image, &changes).map(|()| changes));
        match changes {
            Ok(_) if validate_only => (Vec::new(), Ok(())),
            Ok(changes) => (changes, Ok(())),
            Err(error) => (Vec::new(), Err(error)),
        }
    });
    let (error, message) = match decided {
        Ok(Ok(())) => (ErrorCode::None, None),
        Ok(Err(error)) => (errors::of_topic(&error), Some(error.to_string())),
        Err(error) => (errors::of_commit(&error), Some(crate::error_chain::chain(&error))),
    };
    CreatePartitionsTopicResult { name: wanted.name, error_code: error.code(), error_message: message }
}

fn refused(name: String, error: ErrorCode, message: &str) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult { name, error_code: error.code(), error_message: Some(message.to_owned()) }
}
