//! Validates topic names, partition counts and replica assignments, and turns requests into metadata changes.
//! No I/O.

use std::collections::BTreeMap;

use tidemill_environment::Random;
use tidemill_protocol::Uuid;

use super::change::{Change, Overrides, Resource, TopicId};
use super::image::{MetadataImage, TopicImage, overrides_set};
use super::partition_change::with_partitions;
use crate::placement::{Candidate, Placer};

/// Kafka's limit on the length of a topic name, bytes.
const MAX_NAME_BYTES: usize = 249;
/// A topic with more partitions is rejected before anything is allocated for them.
const MAX_PARTITIONS_PER_TOPIC: i32 = 10_000;
/// Most partitions that one CreateTopics request may add, as in Kafka.
pub(crate) const MAX_PARTITIONS_PER_REQUEST: i64 = 10_000;
/// The directory of this topic's partition 0 is the broker's metadata log.
pub(crate) const RESERVED_NAME: &str = "__cluster_metadata";
/// The topics that only coordinators write.
const INTERNAL: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

/// An error creating or altering a topic. The message is sent to the client.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TopicError {
    /// The name breaks Kafka's rules.
    #[error("topic name {name:?} is not allowed: {reason}")]
    InvalidName { name: String, reason: &'static str },
    /// The name differs from an existing one only in `.` versus `_`, so their metric names would collide.
    #[error(
        "topic {name:?} collides with existing topic {existing:?}: '.' and '_' are the same in metric names"
    )]
    Collides { name: String, existing: String },
    /// The name belongs to the broker's own files.
    #[error("topic name {name:?} is reserved for the broker's metadata log; choose another name")]
    Reserved { name: String },
    /// The broker would have more partitions than `max.partitions`.
    #[error(
        "the broker has {existing} partitions and cannot add {added}: delete topics or raise max.partitions ({limit})"
    )]
    PartitionLimit { existing: usize, added: usize, limit: usize },
    /// The name is taken.
    #[error("topic {name:?} already exists")]
    Exists { name: String },
    /// No such topic.
    #[error("topic does not exist")]
    Unknown,
    /// The count of partitions is out of range.
    #[error("number of partitions must be between 1 and {MAX_PARTITIONS_PER_TOPIC}, got {found}")]
    InvalidPartitions { found: i32 },
    /// Partitions can only be added.
    #[error(
        "topic has {current} partitions, which cannot be changed to {requested}: partitions can only be added"
    )]
    NotAnIncrease { current: i32, requested: i32 },
    /// More replicas than brokers.
    #[error(
        "replication factor {found} must be at least 1 and at most the number of brokers, which is {brokers}"
    )]
    InvalidReplicationFactor { found: i16, brokers: usize },
    /// A manual assignment is inconsistent.
    #[error("invalid replica assignment: {reason}")]
    InvalidAssignment { reason: String },
}

/// A topic to create. `None` selects the broker default (KIP-464).
#[derive(Debug, Clone, Default)]
pub(crate) struct NewTopic {
    pub(crate) name: String,
    pub(crate) partitions: Option<i32>,
    pub(crate) replication_factor: Option<i16>,
    /// Replicas by partition index; empty means the broker chooses.
    pub(crate) assignments: BTreeMap<i32, Vec<i32>>,
    pub(crate) overrides: Overrides,
}

/// The brokers and defaults used for replica placement.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Placement<'a> {
    pub(crate) brokers: &'a [Candidate],
    /// `num.partitions`.
    pub(crate) default_partitions: i32,
    /// `default.replication.factor`.
    pub(crate) default_replication_factor: i16,
}

/// Returns the registered brokers of a cluster, for replica placement.
pub(crate) fn candidates(image: &MetadataImage) -> Vec<Candidate> {
    let candidate = |(&id, broker): (&i32, &std::sync::Arc<super::cluster::BrokerImage>)| Candidate {
        is_active: image.is_active(id),
        accepts_replicas: image
            .broker_overrides(id)
            .get("cordoned.log.dirs")
            .is_none_or(|dirs| dirs.trim().is_empty()),
        ..Candidate::new(id, broker.registration.rack.clone())
    };
    image.brokers().iter().map(candidate).collect()
}

/// Returns whether `name` is an internal topic, which only coordinators may write to.
pub(crate) fn is_internal(name: &str) -> bool {
    INTERNAL.contains(&name)
}

/// Checks Kafka's rules for topic names.
pub(crate) fn check_name(name: &str) -> Result<(), TopicError> {
    let reason = if name.is_empty() {
        "it is empty"
    } else if name == "." || name == ".." {
        "'.' and '..' are directories"
    } else if name.len() > MAX_NAME_BYTES {
        "it is longer than 249 characters"
    } else if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
        "it may contain only ASCII letters, digits, '.', '_' and '-'"
    } else {
        return Ok(());
    };
    Err(TopicError::InvalidName { name: name.to_owned(), reason })
}

/// Returns the changes that create `topic`.
pub(crate) fn create(
    image: &MetadataImage,
    topic: &NewTopic,
    placement: Placement<'_>,
    random: &mut dyn Random,
) -> Result<Vec<Change>, TopicError> {
    check_name(&topic.name)?;
    // Some file systems ignore case.
    if topic.name.eq_ignore_ascii_case(RESERVED_NAME) {
        return Err(TopicError::Reserved { name: topic.name.clone() });
    }
    if image.topic(&topic.name).is_some() {
        return Err(TopicError::Exists { name: topic.name.clone() });
    }
    if topic.name.contains(['.', '_']) {
        let flat = topic.name.replace('.', "_");
        if let Some(existing) = image.topics().find(|existing| existing.name.replace('.', "_") == flat) {
            return Err(TopicError::Collides {
                name: topic.name.clone(),
                existing: existing.name.to_string(),
            });
        }
    }
    let replicas = place(image, topic, placement)?;
    let id = TopicId(new_id(image, random));
    let mut changes = vec![Change::TopicCreated { name: topic.name.clone(), id }];
    changes.extend(partitions_added(id, 0, replicas));
    changes.extend(overrides_set(Resource::Topic(id), &topic.overrides));
    Ok(without_fenced_brokers(image, changes, placement))
}

/// Returns the changes that grow `topic` to `count` partitions.
pub(crate) fn grow(
    image: &MetadataImage,
    topic: &TopicImage,
    count: i32,
    assignments: Option<&[Vec<i32>]>,
    placement: Placement<'_>,
) -> Result<Vec<Change>, TopicError> {
    let current = topic.partition_count();
    if count > MAX_PARTITIONS_PER_TOPIC {
        return Err(TopicError::InvalidPartitions { found: count });
    }
    if count <= current {
        return Err(TopicError::NotAnIncrease { current, requested: count });
    }
    let added = usize::try_from(count - current).expect("count is above current");
    let replicas = match assignments {
        None => {
            let existing: Vec<Vec<i32>> =
                topic.partitions.iter().map(|state| state.target_replicas()).collect();
            let factor = existing.first().map_or(1, Vec::len);
            let factor = checked_factor(i16::try_from(factor).unwrap_or(i16::MAX), placement)?;
            placer(image, placement).extend_topic(&existing, added, factor)
        }
        Some(assignments) if assignments.len() == added => {
            assignments.iter().try_for_each(|replicas| check_assignment(replicas, placement.brokers))?;
            assignments.to_vec()
        }
        Some(assignments) => {
            let reason = format!("{} assignments for {added} new partitions", assignments.len());
            return Err(TopicError::InvalidAssignment { reason });
        }
    };
    Ok(without_fenced_brokers(
        image,
        partitions_added(TopicId(topic.id), current, replicas).collect(),
        placement,
    ))
}

/// Takes the fenced brokers out of the ISR of the partitions that `changes` add.
fn without_fenced_brokers(
    image: &MetadataImage,
    changes: Vec<Change>,
    placement: Placement<'_>,
) -> Vec<Change> {
    if placement.brokers.iter().all(|broker| broker.is_active) {
        return changes;
    }
    with_partitions(
        image,
        changes,
        |state| state.isr.iter().any(|replica| !image.is_active(*replica)),
        |_| {},
    )
}

fn placer<'a>(image: &MetadataImage, placement: Placement<'a>) -> Placer<'a> {
    let existing = image.topics().flat_map(|topic| &topic.partitions).map(|state| state.replicas.as_slice());
    // The load is irrelevant if there is no choice.
    Placer::new(placement.brokers, existing.take_while(|_| placement.brokers.len() > 1))
}

fn checked_factor(found: i16, placement: Placement<'_>) -> Result<usize, TopicError> {
    let brokers = placement.brokers.iter().filter(|broker| broker.accepts_replicas).count();
    let factor = usize::try_from(found).ok().filter(|factor| (1..=brokers).contains(factor));
    factor.ok_or(TopicError::InvalidReplicationFactor { found, brokers })
}

/// Rejects `changes` if they would take a broker above `limit` partitions.
pub(crate) fn check_partition_limit(
    image: &MetadataImage,
    changes: &[Change],
    limit: usize,
) -> Result<(), TopicError> {
    let mut added: BTreeMap<i32, usize> = BTreeMap::new();
    for change in changes {
        if let Change::PartitionAdded { replicas, .. } = change {
            replicas.iter().for_each(|replica| *added.entry(*replica).or_default() += 1);
        }
    }
    for (broker, added) in added {
        let partitions = image.topics().flat_map(|topic| &topic.partitions);
        let existing = partitions.filter(|state| state.replicas.contains(&broker)).count();
        if existing + added > limit {
            return Err(TopicError::PartitionLimit { existing, added, limit });
        }
    }
    Ok(())
}

fn partitions_added(topic: TopicId, first: i32, replicas: Vec<Vec<i32>>) -> impl Iterator<Item = Change> {
    (first..).zip(replicas).map(move |(index, replicas)| Change::PartitionAdded { topic, index, replicas })
}

/// Chooses or checks the replicas of every partition of a new topic.
fn place(
    image: &MetadataImage,
    topic: &NewTopic,
    placement: Placement<'_>,
) -> Result<Vec<Vec<i32>>, TopicError> {
    if topic.assignments.is_empty() {
        let count = topic.partitions.unwrap_or(placement.default_partitions);
        if !(1..=MAX_PARTITIONS_PER_TOPIC).contains(&count) {
            return Err(TopicError::InvalidPartitions { found: count });
        }
        let factor = checked_factor(
            topic.replication_factor.unwrap_or(placement.default_replication_factor),
            placement,
        )?;
        let count = usize::try_from(count).expect("count is in a positive range");
        return Ok(placer(image, placement).extend_topic(&[], count, factor));
    }
    if topic.partitions.is_some() || topic.replication_factor.is_some() {
        let reason = "specify either assignments or partition and replica counts, not both".to_owned();
        return Err(TopicError::InvalidAssignment { reason });
    }
    if !topic.assignments.keys().copied().eq((0..).take(topic.assignments.len())) {
        let reason = "partition indexes must be 0, 1, 2, ...".to_owned();
        return Err(TopicError::InvalidAssignment { reason });
    }
    topic.assignments.values().try_for_each(|replicas| check_assignment(replicas, placement.brokers))?;
    Ok(topic.assignments.values().cloned().collect())
}

/// Checks a list of replicas that a client has chosen.
pub(crate) fn check_assignment(replicas: &[i32], brokers: &[Candidate]) -> Result<(), TopicError> {
    let reason = if replicas.is_empty() {
        "a partition has no replica".to_owned()
    } else if let Some(unknown) =
        replicas.iter().find(|replica| !brokers.iter().any(|broker| broker.id == **replica))
    {
        format!("broker {unknown} does not exist")
    } else if replicas.iter().enumerate().any(|(at, replica)| replicas[..at].contains(replica)) {
        "a broker is listed twice for one partition".to_owned()
    } else {
        return Ok(());
    };
    Err(TopicError::InvalidAssignment { reason })
}

/// Returns a random, unused topic id.
fn new_id(image: &MetadataImage, random: &mut dyn Random) -> Uuid {
    loop {
        let id = crate::data_dir::random_id(random);
        if image.topic_by_id(id).is_none() {
            return id;
        }
    }
}

#[cfg(test)]
mod tests;
