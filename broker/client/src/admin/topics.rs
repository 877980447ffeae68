//! Admin calls that create, delete, list and describe topics, add partitions and delete records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic,
};
use tidemill_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreatableTopicResult,
    CreateTopicsRequest, CreateTopicsResponse,
};
use tidemill_protocol::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use tidemill_protocol::messages::delete_topics::{
    DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use tidemill_protocol::messages::metadata::MetadataRequest;
use tidemill_protocol::messages::metadata::MetadataResponse;
use tidemill_protocol::{ErrorCode, Uuid};

use super::handle::{call_error, metadata_request};
use super::{Admin, AdminError, ItemResults};
use crate::TopicPartition;
use crate::cluster::{Metadata, TopicMetadata};
use crate::network::within;

/// How long a deletion waits for the brokers. It is short because another client may recreate the topic.
const DELETION_PROPAGATION: Duration = Duration::from_secs(5);

/// A topic to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewTopic {
    /// Name.
    pub name: String,
    /// Number of partitions; -1 selects the broker's `num.partitions`.
    pub partitions: i32,
    /// Number of replicas of each partition; -1 selects the broker's `default.replication.factor`.
    pub replication_factor: i16,
    /// Explicit replica broker ids by partition, which require both counts to be -1. If empty, the cluster
    /// assigns the replicas.
    pub assignments: BTreeMap<i32, Vec<i32>>,
    /// Configuration of the topic.
    pub configs: BTreeMap<String, String>,
}

impl NewTopic {
    /// Creates a topic specification with the broker's default replication factor.
    pub fn new(name: impl Into<String>, partitions: i32) -> Self {
        Self {
            name: name.into(),
            partitions,
            replication_factor: -1,
            assignments: BTreeMap::new(),
            configs: BTreeMap::new(),
        }
    }

    /// Sets the replication factor.
    #[must_use]
    pub fn replication_factor(mut self, replication_factor: i16) -> Self {
        self.replication_factor = replication_factor;
        self
    }

    /// Sets a configuration key.
    #[must_use]
    pub fn config(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.configs.insert(key.into(), value.into());
        self
    }
}

/// Options of [`Admin::create_topics_with`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CreateTopicsOptions {
    /// Only check whether the topics could be created.
    pub validate_only: bool,
}

/// A topic that was created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreatedTopic {
    /// The topic id; zero if the broker does not report it.
    pub id: Uuid,
    /// Number of partitions; -1 if the broker does not report it.
    pub partitions: i32,
    /// The replication factor; -1 if the broker does not report it.
    pub replication_factor: i16,
}

/// A request to add partitions to a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewPartitions {
    /// The new total number of partitions.
    pub total: i32,
    /// Replica broker ids of each new partition. If empty, the cluster assigns the replicas.
    pub assignments: Vec<Vec<i32>>,
}

impl Admin {
    /// Creates topics, and waits until every reachable broker knows them.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each topic has its own result.
    pub async fn create_topics(
        &self,
        topics: Vec<NewTopic>,
    ) -> Result<ItemResults<String, CreatedTopic>, AdminError> {
        self.create_topics_with(topics, CreateTopicsOptions::default()).await
    }

    /// Creates topics, or only validates the request.
    ///
    /// # Errors
    /// As [`Admin::create_topics`].
    pub async fn create_topics_with(
        &self,
        topics: Vec<NewTopic>,
        options: CreateTopicsOptions,
    ) -> Result<ItemResults<String, CreatedTopic>, AdminError> {
        let request = CreateTopicsRequest {
            topics: topics.into_iter().map(creatable).collect(),
            timeout_ms: self.timeout_ms(),
            validate_only: options.validate_only,
        };
        let first_code = |answer: &CreateTopicsResponse| Some(answer.topics.first()?.error_code);
        let answer = within(self.send_change("create topics", None, |_| request.clone(), first_code)).await?;
        if !options.validate_only {
            let existing = [ErrorCode::None.code(), ErrorCode::TopicAlreadyExists.code()];
            let topics = answer.topics.iter().filter(|topic| existing.contains(&topic.error_code));
            let names: Vec<&str> = topics.map(|topic| topic.name.as_str()).collect();
            let timeout = self.cluster.request_timeout();
            within(self.await_propagation(&names, timeout, |_, topic| topic.is_some())).await;
        }
        Ok(answer.topics.into_iter().map(created).collect())
    }

    /// Deletes topics.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each topic has its own result.
    pub async fn delete_topics(&self, names: &[&str]) -> Result<ItemResults<String, ()>, AdminError> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let build = |version| {
            let by_state = version >= 6;
            let state = |name: &String| DeleteTopicState { name: Some(name.clone()), topic_id: Uuid::ZERO };
            DeleteTopicsRequest {
                topics: if by_state { names.iter().map(state).collect() } else { Vec::new() },
                topic_names: if by_state { Vec::new() } else { names.clone() },
                timeout_ms: self.timeout_ms(),
            }
        };
        let first_code = |answer: &DeleteTopicsResponse| Some(answer.responses.first()?.error_code);
        let answer = within(self.send_change("delete topics", None, build, first_code)).await?;
        let deleted = answer.responses.iter().filter(|topic| topic.error_code == 0);
        let deleted: Vec<&str> = deleted.filter_map(|topic| topic.name.as_deref()).collect();
        within(self.await_propagation(&deleted, DELETION_PROPAGATION, |_, topic| topic.is_none())).await;
        let results = answer.responses.into_iter().map(|topic| {
            let name = topic.name.unwrap_or_default();
            let result = AdminError::check(&format!("topic {name}"), topic.error_code, topic.error_message);
            (name, result)
        });
        Ok(results.collect())
    }

    /// Lists all topics with their partitions, sorted by name.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed.
    pub async fn list_topics(&self) -> Result<Vec<TopicMetadata>, AdminError> {
        let request =
            MetadataRequest { topics: None, allow_auto_topic_creation: false, ..MetadataRequest::default() };
        let answer = within(self.request_any("list topics", |_| request.clone())).await?;
        let mut topics: Vec<TopicMetadata> = Metadata::from_response(answer)
            .topics
            .into_values()
            .filter(|topic| topic.error.is_none())
            .collect();
        topics.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        Ok(topics)
    }

    /// Describes topics.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each topic has its own result.
    pub async fn describe_topics(
        &self,
        names: &[&str],
    ) -> Result<ItemResults<String, TopicMetadata>, AdminError> {
        let answer = within(self.request_any("describe topics", |_| metadata_request(names))).await?;
        Ok(described(answer, names))
    }

    /// Describes topics as one broker knows them. Its metadata may lag behind that of the others.
    ///
    /// # Errors
    /// As [`describe_topics`](Self::describe_topics).
    pub async fn describe_topics_on(
        &self,
        broker_id: i32,
        names: &[&str],
    ) -> Result<ItemResults<String, TopicMetadata>, AdminError> {
        let subject = format!("topics of broker {broker_id}");
        let answer =
            within(self.request_node(&subject, broker_id, |_| metadata_request(names), |_| 0)).await?;
        Ok(described(answer, names))
    }

    /// Adds partitions to topics.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each topic has its own result.
    pub async fn create_partitions(
        &self,
        topics: &[(&str, NewPartitions)],
    ) -> Result<ItemResults<String, ()>, AdminError> {
        let wanted = |(name, partitions): &(&str, NewPartitions)| CreatePartitionsTopic {
            name: (*name).to_owned(),
            count: partitions.total,
            assignments: (!partitions.assignments.is_empty()).then(|| {
                let brokers = partitions.assignments.iter().cloned();
                brokers.map(|broker_ids| CreatePartitionsAssignment { broker_ids }).collect()
            }),
        };
        let request = CreatePartitionsRequest {
            topics: topics.iter().map(wanted).collect(),
            timeout_ms: self.timeout_ms(),
            validate_only: false,
        };
        let first_code = |answer: &CreatePartitionsResponse| Some(answer.results.first()?.error_code);
        let answer =
            within(self.send_change("create partitions", None, |_| request.clone(), first_code)).await?;
        let grown = answer.results.iter().filter(|topic| topic.error_code == 0);
        let grown: Vec<&str> = grown.map(|topic| topic.name.as_str()).collect();
        let has_grown = |name: &str, topic: Option<&TopicMetadata>| {
            let wanted = topics.iter().find(|(other, _)| *other == name);
            wanted.zip(topic).is_some_and(|((_, wanted), topic)| topic.partition(wanted.total - 1).is_some())
        };
        within(self.await_propagation(&grown, self.cluster.request_timeout(), has_grown)).await;
        let results = answer.results.into_iter().map(|topic| {
            let subject = format!("topic {}", topic.name);
            let result = AdminError::check(&subject, topic.error_code, topic.error_message);
            (topic.name, result)
        });
        Ok(results.collect())
    }

    /// Deletes the records before the given offsets (-1 means the high watermark), and returns the new log
    /// start offset of each partition.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed. Each partition has its own result.
    pub async fn delete_records(
        &self,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<ItemResults<TopicPartition, i64>, AdminError> {
        within(self.delete_records_by_leader(offsets)).await
    }

    async fn delete_records_by_leader(
        &self,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<ItemResults<TopicPartition, i64>, AdminError> {
        let partitions: Vec<TopicPartition> = offsets.keys().cloned().collect();
        let (by_leader, unknown) = self.by_leader(&partitions).await;
        let mut results: ItemResults<TopicPartition, i64> =
            unknown.into_iter().map(|(partition, result)| (partition, result.map(|()| -1))).collect();
        for (leader, partitions) in by_leader {
            let request = DeleteRecordsRequest {
                topics: delete_records_topics(&partitions, offsets),
                timeout_ms: self.timeout_ms(),
            };
            let answer = self.cluster.call_node(leader, |_| request).await;
            let answer = answer.map_err(|error| call_error("delete records", error))?;
            for topic in answer.topics {
                let name: Arc<str> = Arc::from(topic.name);
                for partition in topic.partitions {
                    let key = TopicPartition::new(Arc::clone(&name), partition.partition_index);
                    let result = AdminError::check(&key.to_string(), partition.error_code, None);
                    results.push((key, result.map(|()| partition.low_watermark)));
                }
            }
        }
        Ok(results)
    }
}

fn delete_records_topics(
    partitions: &[TopicPartition],
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Vec<DeleteRecordsTopic> {
    let mut topics: BTreeMap<&str, Vec<DeleteRecordsPartition>> = BTreeMap::new();
    for partition in partitions {
        let offset = offsets.get(partition).copied().unwrap_or(-1);
        let row = DeleteRecordsPartition { partition_index: partition.partition, offset };
        topics.entry(&partition.topic).or_default().push(row);
    }
    let topic = |(name, partitions): (&str, _)| DeleteRecordsTopic { name: name.to_owned(), partitions };
    topics.into_iter().map(topic).collect()
}

fn creatable(topic: NewTopic) -> CreatableTopic {
    let assignments = topic.assignments.into_iter();
    let configs = topic.configs.into_iter();
    CreatableTopic {
        name: topic.name,
        num_partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        assignments: assignments
            .map(|(partition_index, broker_ids)| CreatableReplicaAssignment { partition_index, broker_ids })
            .collect(),
        configs: configs.map(|(name, value)| CreatableTopicConfig { name, value: Some(value) }).collect(),
    }
}

fn created(topic: CreatableTopicResult) -> (String, Result<CreatedTopic, AdminError>) {
    let subject = format!("topic {}", topic.name);
    let result = AdminError::check(&subject, topic.error_code, topic.error_message);
    let created = CreatedTopic {
        id: topic.topic_id,
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
    };
    (topic.name, result.map(|()| created))
}

fn described(answer: MetadataResponse, names: &[&str]) -> ItemResults<String, TopicMetadata> {
    let mut view = Metadata::from_response(answer);
    let results = names.iter().map(|name| {
        let subject = format!("topic {name}");
        let refused = |code| AdminError::Refused { subject, code, message: None };
        let result = match view.topics.remove(*name) {
            None => Err(refused(ErrorCode::UnknownTopicOrPartition)),
            Some(TopicMetadata { error: Some(code), .. }) => Err(refused(code)),
            Some(topic) => Ok(topic),
        };
        ((*name).to_owned(), result)
    });
    results.collect()
}
