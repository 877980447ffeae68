//! Admin calls that move replicas and elect leaders (KIP-455, KIP-460).

use std::collections::BTreeMap;

use tidemill_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use tidemill_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use tidemill_protocol::messages::list_partition_reassignments::ListPartitionReassignmentsRequest;

use super::{Admin, AdminError, ItemResults};
use crate::TopicPartition;
use crate::network::within;

/// A partition that is moving to other brokers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reassignment {
    /// The old and the new replicas.
    pub replicas: Vec<i32>,
    /// The replicas that are being added.
    pub adding: Vec<i32>,
    /// The replicas that will be removed when the added ones are in sync.
    pub removing: Vec<i32>,
}

/// The kind of a leader election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ElectionType {
    /// Elects the first replica, if it is in sync.
    Preferred,
    /// Elects any running replica of an offline partition. Committed records may be lost.
    Unclean,
}

impl Admin {
    /// Starts moving partitions to new replicas. `None` cancels a partition's reassignment.
    ///
    /// # Errors
    /// [`AdminError`] if the request as a whole fails.
    pub async fn alter_partition_reassignments(
        &self,
        targets: &BTreeMap<TopicPartition, Option<Vec<i32>>>,
    ) -> Result<ItemResults<TopicPartition, ()>, AdminError> {
        const SUBJECT: &str = "reassign partitions";
        let wanted = targets.iter().map(|(partition, replicas)| {
            (
                partition,
                ReassignablePartition { partition_index: partition.partition, replicas: replicas.clone() },
            )
        });
        let topics =
            by_topic(wanted).map(|(name, partitions)| ReassignableTopic { name, partitions }).collect();
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.timeout_ms(),
            topics,
            ..Default::default()
        };
        let answer =
            within(self.send_change(SUBJECT, None, |_| request.clone(), |answer| Some(answer.error_code)))
                .await?;
        AdminError::check(SUBJECT, answer.error_code, answer.error_message)?;
        let results = answer.responses.into_iter().flat_map(|topic| {
            topic
                .partitions
                .into_iter()
                .map(move |one| result(&topic.name, one.partition_index, one.error_code, one.error_message))
        });
        Ok(results.collect())
    }

    /// Returns the reassignments that are in progress.
    ///
    /// # Errors
    /// [`AdminError`] if the request fails.
    pub async fn list_partition_reassignments(
        &self,
    ) -> Result<BTreeMap<TopicPartition, Reassignment>, AdminError> {
        const SUBJECT: &str = "list reassignments";
        let request = ListPartitionReassignmentsRequest { timeout_ms: self.timeout_ms(), topics: None };
        let answer =
            within(self.send_change(SUBJECT, None, |_| request.clone(), |answer| Some(answer.error_code)))
                .await?;
        AdminError::check(SUBJECT, answer.error_code, answer.error_message)?;
        let moving = answer.topics.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |one| {
                let replicas = one.replicas;
                let adding = one.adding_replicas;
                let removing = one.removing_replicas;
                (
                    TopicPartition::new(topic.name.as_str(), one.partition_index),
                    Reassignment { replicas, adding, removing },
                )
            })
        });
        Ok(moving.collect())
    }

    /// Elects leaders for `partitions`. A partition that needs no election fails with ELECTION_NOT_NEEDED.
    ///
    /// # Errors
    /// [`AdminError`] if the request as a whole fails.
    pub async fn elect_leaders(
        &self,
        kind: ElectionType,
        partitions: &[TopicPartition],
    ) -> Result<ItemResults<TopicPartition, ()>, AdminError> {
        const SUBJECT: &str = "elect leaders";
        let topics = by_topic(partitions.iter().map(|partition| (partition, partition.partition)));
        let request = ElectLeadersRequest {
            election_type: (kind == ElectionType::Unclean).into(),
            topic_partitions: Some(
                topics.map(|(topic, partitions)| TopicPartitions { topic, partitions }).collect(),
            ),
            timeout_ms: self.timeout_ms(),
        };
        let answer =
            within(self.send_change(SUBJECT, None, |_| request.clone(), |answer| Some(answer.error_code)))
                .await?;
        AdminError::check(SUBJECT, answer.error_code, None)?;
        let results = answer.replica_election_results.into_iter().flat_map(|topic| {
            topic
                .partition_result
                .into_iter()
                .map(move |one| result(&topic.topic, one.partition_id, one.error_code, one.error_message))
        });
        Ok(results.collect())
    }
}

fn by_topic<'a, T>(
    items: impl Iterator<Item = (&'a TopicPartition, T)>,
) -> impl Iterator<Item = (String, Vec<T>)> {
    let mut topics: BTreeMap<String, Vec<T>> = BTreeMap::new();
    items.for_each(|(partition, item)| topics.entry(partition.topic.to_string()).or_default().push(item));
    topics.into_iter()
}

fn result(
    topic: &str,
    index: i32,
    code: i16,
    message: Option<String>,
) -> (TopicPartition, Result<(), AdminError>) {
    let partition = TopicPartition::new(topic, index);
    let checked = AdminError::check(&partition.to_string(), code, message);
    (partition, checked)
}
