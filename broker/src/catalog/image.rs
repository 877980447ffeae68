//! The metadata image: cluster metadata as of one offset of the metadata log.
//!
//! Images are immutable. Each one shares unchanged topics with its predecessor.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use tidemill_protocol::Uuid;

use super::change::{Change, Overrides, Resource, TopicId};
use super::cluster::{BrokerImage, BrokerStatus, PartitionImage};
use super::deleted_topics::DeletedTopics;
use super::security::SecurityImage;

/// The key of the smallest ISR that may commit records.
pub(crate) const MIN_ISR: &str = "min.insync.replicas";

/// A snapshot of brokers, topics, configuration overrides, security metadata and producer id reservations.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MetadataImage {
    topics: BTreeMap<Arc<str>, Arc<TopicImage>>,
    names: HashMap<Uuid, Arc<str>>,
    deleted_topics: Arc<DeletedTopics>,
    broker_overrides: BTreeMap<i32, Overrides>,
    cluster_overrides: Overrides,
    security: Arc<SecurityImage>,
    producer_ids_end: i64,
    /// The leader epoch of new partitions. It increases only on a standalone broker.
    leader_epoch: i32,
    /// `None` on a standalone broker.
    quorum_id: Option<String>,
    has_moved_to_quorum: bool,
    brokers: BTreeMap<i32, Arc<BrokerImage>>,
    /// The id of each broker's last accepted proposal.
    proposals: BTreeMap<i32, u64>,
    /// The end offset after the last record that changed more than the state of partitions.
    changed_at: i64,
    /// Exclusive: the offset of the next metadata record.
    end_offset: i64,
}

/// One topic of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicImage {
    pub(crate) name: Arc<str>,
    pub(crate) id: Uuid,
    /// By index.
    pub(crate) partitions: Vec<Arc<PartitionImage>>,
    pub(crate) overrides: Overrides,
}

impl TopicImage {
    /// Returns the partition count as the protocol's `i32`.
    pub(crate) fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).expect("partition count fits in i32")
    }

    pub(crate) fn partition(&self, index: i32) -> Option<&Arc<PartitionImage>> {
        self.partitions.get(usize::try_from(index).ok()?)
    }

    /// Returns the partitions with their indexes.
    pub(crate) fn indexed_partitions(&self) -> impl Iterator<Item = (i32, &Arc<PartitionImage>)> {
        (0..).zip(&self.partitions)
    }

    /// Returns whether this is an internal topic, which clients hide by default.
    pub(crate) fn is_internal(&self) -> bool {
        super::topics::is_internal(&self.name)
    }
}

/// A change that conflicts with the image. The metadata log is corrupt or was written by another program.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ApplyError {
    /// The change names a topic that does not exist.
    #[error("change refers to unknown topic {id}")]
    UnknownTopic { id: Uuid },
    /// The change creates a topic whose name or id is in use.
    #[error("topic {name} already exists")]
    TopicExists { name: Arc<str> },
    /// The change names a partition that does not exist.
    #[error("change refers to unknown partition {index} of topic {topic}")]
    UnknownPartition { topic: Arc<str>, index: i32 },
    /// Partition indexes must be dense.
    #[error("cannot add partition {index} to topic {topic}: the next index is {count}")]
    PartitionOutOfOrder { topic: Arc<str>, count: usize, index: i32 },
}

impl MetadataImage {
    /// Returns a new image with `changes` applied. They must come from the record at this image's end offset.
    pub(crate) fn after(&self, changes: &[Change]) -> Result<Self, ApplyError> {
        self.clone().applying(changes)
    }

    /// Like [`Self::after`], but in place, so that a replay does not copy the image for each record.
    pub(crate) fn applying(mut self, changes: &[Change]) -> Result<Self, ApplyError> {
        changes.iter().try_for_each(|change| self.apply(change))?;
        self.end_offset += 1;
        if !changes.iter().all(|change| matches!(change, Change::PartitionChanged { .. })) {
            self.changed_at = self.end_offset;
        }
        Ok(self)
    }

    pub(crate) fn security(&self) -> &SecurityImage {
        &self.security
    }

    pub(crate) fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(name)
    }

    pub(crate) fn topic_by_id(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.topic(self.names.get(&id)?)
    }

    /// All topics in order of their names.
    pub(crate) fn topics(&self) -> impl ExactSizeIterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// Returns the topics that `other` does not have in the same state. It compares only pointers for the others.
    pub(crate) fn topics_differing_from<'a>(&'a self, other: &Self) -> impl Iterator<Item = &'a TopicImage> {
        let mut others = other.topics.values().peekable();
        let differs = move |topic: &&Arc<TopicImage>| {
            while let Some(other) =
                others.next_if(|other| Arc::ptr_eq(other, topic) || other.name <= topic.name)
            {
                if Arc::ptr_eq(other, topic) {
                    return false;
                }
            }
            true
        };
        self.topics.values().filter(differs).map(Arc::as_ref)
    }

    pub(crate) fn deleted_topics(&self) -> &DeletedTopics {
        &self.deleted_topics
    }

    /// Returns the topics in name order, starting at `name` (inclusive).
    pub(crate) fn topics_from<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Arc<TopicImage>> {
        self.topics.range::<str, _>((Bound::Included(name), Bound::Unbounded)).map(|(_, topic)| topic)
    }

    /// Overrides of one broker.
    pub(crate) fn broker_overrides(&self, broker: i32) -> &Overrides {
        static NONE: Overrides = Overrides::new();
        self.broker_overrides.get(&broker).unwrap_or(&NONE)
    }

    /// Returns the cluster-wide default overrides.
    pub(crate) fn cluster_overrides(&self) -> &Overrides {
        &self.cluster_overrides
    }

    /// Returns whether a broker's dynamic configuration differs from that in `old`.
    pub(crate) fn alters_broker(&self, old: &Self, broker: i32) -> bool {
        old.cluster_overrides != self.cluster_overrides
            || old.broker_overrides(broker) != self.broker_overrides(broker)
    }

    /// Returns the first producer id that has not been reserved.
    pub(crate) fn producer_ids_end(&self) -> i64 {
        self.producer_ids_end
    }

    /// Returns the leader epoch of a standalone broker's partitions, which changes after an unclean shutdown.
    pub(crate) fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// Returns the id of the quorum that stores this metadata; `None` if it is a standalone broker's.
    pub(crate) fn quorum_id(&self) -> Option<&str> {
        self.quorum_id.as_deref()
    }

    /// Returns whether a quorum has replaced the local metadata log that this image comes from.
    pub(crate) fn has_moved_to_quorum(&self) -> bool {
        self.has_moved_to_quorum
    }

    /// Returns the registered brokers. A standalone broker does not register.
    pub(crate) fn brokers(&self) -> &BTreeMap<i32, Arc<BrokerImage>> {
        &self.brokers
    }

    /// Returns whether a broker may lead partitions and be in an ISR.
    pub(crate) fn is_active(&self, id: i32) -> bool {
        self.quorum_id.is_none()
            || self.brokers.get(&id).is_some_and(|broker| broker.status == BrokerStatus::Active)
    }

    /// Returns whether a broker is active under the registration with this epoch.
    pub(crate) fn is_active_in(&self, id: i32, epoch: i64) -> bool {
        self.is_active(id) && self.brokers.get(&id).is_some_and(|broker| broker.epoch == epoch)
    }

    /// Returns a topic's `min.insync.replicas`. The static configuration does not count, because the controller and all
    /// leaders must agree on the value.
    pub(crate) fn min_isr(&self, topic: &TopicImage) -> usize {
        let configured = topic.overrides.get(MIN_ISR).or(self.cluster_overrides.get(MIN_ISR));
        configured.and_then(|text| text.trim().parse().ok()).unwrap_or(1)
    }

    pub(crate) fn partition(&self, topic_id: Uuid, index: i32) -> Option<&Arc<PartitionImage>> {
        self.topic_by_id(topic_id)?.partition(index)
    }

    /// Returns the id of a broker's last accepted proposal.
    pub(crate) fn last_proposal(&self, broker: i32) -> Option<u64> {
        self.proposals.get(&broker).copied()
    }

    /// Returns the offset from which all images differ from this one at most in the state of partitions.
    pub(crate) fn changed_at(&self) -> i64 {
        self.changed_at
    }

    /// Returns changes that rebuild this image from an empty one.
    pub(crate) fn to_changes(&self) -> Vec<Change> {
        let mut changes = self.security.to_changes();
        changes.push(Change::ProducerIdsReserved { end: self.producer_ids_end });
        changes.extend(self.quorum_id.clone().map(|quorum_id| Change::QuorumFormed { quorum_id }));
        changes.extend(self.proposals.iter().map(|(&broker, &id)| Change::ProposalAccepted { broker, id }));
        for (&id, broker) in &self.brokers {
            changes.push(Change::BrokerChanged { id, broker: Some(BrokerImage::clone(broker)) });
        }
        changes.extend(overrides_set(Resource::ClusterDefault, &self.cluster_overrides));
        for (id, overrides) in &self.broker_overrides {
            changes.extend(overrides_set(Resource::Broker(*id), overrides));
        }
        changes.extend(self.deleted_topics.to_changes());
        for image in self.topics() {
            let topic = TopicId(image.id);
            changes.push(Change::TopicCreated { name: image.name.to_string(), id: topic });
            changes.extend(overrides_set(Resource::Topic(topic), &image.overrides));
            for (index, state) in image.indexed_partitions() {
                changes.push(Change::PartitionAdded { topic, index, replicas: state.replicas.clone() });
                changes.push(Change::PartitionChanged { topic, index, state: PartitionImage::clone(state) });
            }
        }
        changes
    }

    /// Rebuilds the image at `end_offset` from the result of [`Self::to_changes`].
    pub(crate) fn from_changes(changes: &[Change], end_offset: i64) -> Result<Self, ApplyError> {
        Ok(Self { end_offset, changed_at: end_offset, ..Self::default().applying(changes)? })
    }

    /// The offset of the next metadata record.
    pub(crate) fn end_offset(&self) -> i64 {
        self.end_offset
    }

    fn apply(&mut self, change: &Change) -> Result<(), ApplyError> {
        match change {
            Change::TopicCreated { name, id } => self.create_topic(name, id.0)?,
            Change::PartitionAdded { topic, index, replicas } => {
                let state = Arc::new(PartitionImage::new(replicas.clone(), self.leader_epoch));
                let topic = self.topic_mut(*topic)?;
                let count = topic.partitions.len();
                if usize::try_from(*index) != Ok(count) {
                    let topic = Arc::clone(&topic.name);
                    return Err(ApplyError::PartitionOutOfOrder { topic, count, index: *index });
                }
                topic.partitions.push(state);
            }
            Change::TopicDeleted { id } => {
                let name = self.names.remove(&id.0).ok_or(ApplyError::UnknownTopic { id: id.0 })?;
                self.topics.remove(&name);
                Arc::make_mut(&mut self.deleted_topics).add(id.0, name);
            }
            Change::ConfigChanged { resource, key, value } => {
                self.set_override(resource, key, value.as_deref())?
            }
            Change::ProducerIdsReserved { end } => self.producer_ids_end = self.producer_ids_end.max(*end),
            Change::LeaderEpochsRaised => {
                self.leader_epoch += 1;
                for topic in self.topics.values_mut().map(Arc::make_mut) {
                    topic.partitions.iter_mut().for_each(|state| Arc::make_mut(state).leader_epoch += 1);
                }
            }
            Change::MovedToQuorum => self.has_moved_to_quorum = true,
            Change::QuorumFormed { quorum_id } => self.quorum_id = Some(quorum_id.clone()),
            Change::BrokerChanged { id, broker: Some(broker) } => {
                drop(self.brokers.insert(*id, Arc::new(broker.clone())))
            }
            Change::BrokerChanged { id, broker: None } => {
                self.brokers.remove(id);
                self.broker_overrides.remove(id);
            }
            Change::PartitionChanged { topic, index, state } => {
                let topic = self.topic_mut(*topic)?;
                let Some(current) = usize::try_from(*index).ok().and_then(|at| topic.partitions.get_mut(at))
                else {
                    return Err(ApplyError::UnknownPartition {
                        topic: Arc::clone(&topic.name),
                        index: *index,
                    });
                };
                *current = Arc::new(state.clone());
            }
            Change::ProposalAccepted { broker, id } => drop(self.proposals.insert(*broker, *id)),
            Change::AclCreated { acl } => Arc::make_mut(&mut self.security_mut().acls).insert(acl.clone()),
            Change::AclDeleted { acl } => Arc::make_mut(&mut self.security_mut().acls).remove(acl),
            Change::ScramCredentialChanged { user, mechanism, credential } => {
                self.security_mut().set_credential(user, mechanism.0, credential.clone());
            }
            Change::QuotaChanged { entity, key, limit } => {
                self.security_mut().set_quota(entity, *key, *limit)
            }
        }
        Ok(())
    }

    fn set_override(
        &mut self,
        resource: &Resource,
        key: &str,
        value: Option<&str>,
    ) -> Result<(), ApplyError> {
        let overrides = match resource {
            Resource::Topic(id) => &mut self.topic_mut(*id)?.overrides,
            Resource::Broker(id) => self.broker_overrides.entry(*id).or_default(),
            Resource::ClusterDefault => &mut self.cluster_overrides,
        };
        match value {
            Some(value) => overrides.insert(key.to_owned(), value.to_owned()),
            None => overrides.remove(key),
        };
        if key == MIN_ISR {
            self.clear_outdated_elr()?;
        }
        Ok(())
    }

    /// A lower `min.insync.replicas` lets the high watermark advance past the eligible leader replicas.
    fn clear_outdated_elr(&mut self) -> Result<(), ApplyError> {
        let mut outdated = Vec::new();
        for topic in self.topics() {
            let configured = self.min_isr(topic);
            for (index, state) in topic.partitions.iter().enumerate() {
                let has_eligible = !state.elr.is_empty() || !state.last_known_elr.is_empty();
                if has_eligible && state.isr.len() >= state.min_isr(configured) {
                    outdated.push((TopicId(topic.id), index));
                }
            }
        }
        for (id, index) in outdated {
            let state = Arc::make_mut(&mut self.topic_mut(id)?.partitions[index]);
            state.elr.clear();
            state.last_known_elr.clear();
        }
        Ok(())
    }

    fn security_mut(&mut self) -> &mut SecurityImage {
        Arc::make_mut(&mut self.security)
    }

    fn create_topic(&mut self, name: &str, id: Uuid) -> Result<(), ApplyError> {
        let name: Arc<str> = name.into();
        if self.topics.contains_key(&name) || self.names.contains_key(&id) {
            return Err(ApplyError::TopicExists { name });
        }
        let topic =
            TopicImage { name: Arc::clone(&name), id, partitions: Vec::new(), overrides: Overrides::new() };
        self.names.insert(id, Arc::clone(&name));
        self.topics.insert(name, Arc::new(topic));
        Ok(())
    }

    fn topic_mut(&mut self, id: TopicId) -> Result<&mut TopicImage, ApplyError> {
        let unknown = ApplyError::UnknownTopic { id: id.0 };
        let Some(name) = self.names.get(&id.0) else {
            return Err(unknown);
        };
        self.topics.get_mut(name).map(Arc::make_mut).ok_or(unknown)
    }
}

/// Returns the changes that set `overrides`.
pub(crate) fn overrides_set(resource: Resource, overrides: &Overrides) -> impl Iterator<Item = Change> {
    overrides.iter().map(move |(key, value)| Change::ConfigChanged {
        resource: resource.clone(),
        key: key.clone(),
        value: Some(value.clone()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u8) -> TopicId {
        let mut bytes = [0; 16];
        bytes[15] = number;
        TopicId(Uuid(bytes))
    }

    fn created(name: &str, number: u8) -> Change {
        Change::TopicCreated { name: name.into(), id: id(number) }
    }

    fn partition(number: u8, index: i32) -> Change {
        Change::PartitionAdded { topic: id(number), index, replicas: vec![1] }
    }

    #[test]
    fn an_image_reflects_all_applied_changes() {
        let image = MetadataImage::default()
            .after(&[created("orders", 1), partition(1, 0), partition(1, 1)])
            .unwrap()
            .after(&[Change::ConfigChanged {
                resource: Resource::Topic(id(1)),
                key: "retention.ms".into(),
                value: Some("5".into()),
            }])
            .unwrap();
        let topic = image.topic("orders").unwrap();
        assert_eq!((topic.partition_count(), image.end_offset()), (2, 2));
        assert_eq!(topic.overrides["retention.ms"], "5");
        assert_eq!(image.topic_by_id(id(1).0), Some(topic));
    }

    #[test]
    fn a_name_can_be_used_again_after_deletion_under_another_id() {
        let image = MetadataImage::default().after(&[created("orders", 1)]).unwrap();
        let image = image.after(&[Change::TopicDeleted { id: id(1) }, created("orders", 2)]).unwrap();
        assert_eq!(image.topic("orders").unwrap().id, id(2).0);
        assert!(image.topic_by_id(id(1).0).is_none());
    }

    #[test]
    fn a_snapshot_keeps_the_deleted_topics() {
        let changes = [created("orders", 1), Change::TopicDeleted { id: id(1) }, created("orders", 2)];
        let image = MetadataImage::default().after(&changes).unwrap();
        let restored = MetadataImage::from_changes(&image.to_changes(), 1).unwrap();
        assert_eq!(restored.deleted_topics().name_of(id(1).0), Some("orders"));
        assert_eq!(restored, image);
    }

    #[test]
    fn only_added_and_changed_topics_differ() {
        let old = MetadataImage::default()
            .after(&[created("a", 1), created("c", 2), created("d", 3), created("e", 4)])
            .unwrap();
        let new = old.after(&[created("b", 5), partition(3, 0), Change::TopicDeleted { id: id(1) }]).unwrap();
        let names = |one: &MetadataImage, other| {
            one.topics_differing_from(other).map(|topic| &*topic.name).collect::<String>()
        };
        assert_eq!(names(&new, &old), "bd");
        assert_eq!(names(&old, &new), "ad");
    }

    #[test]
    fn a_change_that_contradicts_the_image_is_rejected() {
        let image = MetadataImage::default().after(&[created("orders", 1)]).unwrap();
        assert!(matches!(image.after(&[created("orders", 2)]), Err(ApplyError::TopicExists { .. })));
        assert!(matches!(image.after(&[partition(9, 0)]), Err(ApplyError::UnknownTopic { .. })));
        let error = image.after(&[partition(1, 3)]).unwrap_err();
        assert!(matches!(error, ApplyError::PartitionOutOfOrder { count: 0, index: 3, .. }));
    }

    #[test]
    fn producer_ids_never_go_back() {
        let image = MetadataImage::default().after(&[Change::ProducerIdsReserved { end: 2_000 }]).unwrap();
        let image = image.after(&[Change::ProducerIdsReserved { end: 1_000 }]).unwrap();
        assert_eq!(image.producer_ids_end(), 2_000);
    }
}
