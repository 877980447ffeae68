//! The metadata image: cluster metadata as of one offset of the metadata log.
//!
//! Images are immutable. Each one shares unchanged topics with its predecessor.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use tidemill_protocol::Uuid;

use super::change::{Change, Overrides, Resource, TopicId};
use super::security::SecurityImage;

/// A snapshot of topics, configuration overrides, security metadata, producer id reservations and the leader epoch.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MetadataImage {
    topics: BTreeMap<Arc<str>, Arc<TopicImage>>,
    names: HashMap<Uuid, Arc<str>>,
    broker_overrides: BTreeMap<i32, Overrides>,
    cluster_overrides: Overrides,
    security: Arc<SecurityImage>,
    producer_ids_end: i64,
    leader_epoch: i32,
    /// Exclusive: the offset of the next metadata record.
    end_offset: i64,
}

/// One topic of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicImage {
    pub(crate) name: Arc<str>,
    pub(crate) id: Uuid,
    /// The replicas of each partition, by index.
    pub(crate) partitions: Vec<Vec<i32>>,
    pub(crate) overrides: Overrides,
}

impl TopicImage {
    /// Returns the partition count as the protocol's `i32`.
    pub(crate) fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).expect("partition count fits in i32")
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

    /// Returns the first producer id that has not been reserved.
    pub(crate) fn producer_ids_end(&self) -> i64 {
        self.producer_ids_end
    }

    /// Returns the leader epoch of all partitions. On a single node it changes only after an unclean
    /// shutdown.
    pub(crate) fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// The offset of the next metadata record.
    pub(crate) fn end_offset(&self) -> i64 {
        self.end_offset
    }

    fn apply(&mut self, change: &Change) -> Result<(), ApplyError> {
        match change {
            Change::TopicCreated { name, id } => self.create_topic(name, id.0)?,
            Change::PartitionAdded { topic, index, replicas } => {
                let topic = self.topic_mut(*topic)?;
                let count = topic.partitions.len();
                if usize::try_from(*index) != Ok(count) {
                    let topic = Arc::clone(&topic.name);
                    return Err(ApplyError::PartitionOutOfOrder { topic, count, index: *index });
                }
                topic.partitions.push(replicas.clone());
            }
            Change::TopicDeleted { id } => {
                let name = self.names.remove(&id.0).ok_or(ApplyError::UnknownTopic { id: id.0 })?;
                self.topics.remove(&name);
            }
            Change::ConfigChanged { resource, key, value } => {
                let overrides = match resource {
                    Resource::Topic(id) => &mut self.topic_mut(*id)?.overrides,
                    Resource::Broker(id) => self.broker_overrides.entry(*id).or_default(),
                    Resource::ClusterDefault => &mut self.cluster_overrides,
                };
                match value {
                    Some(value) => overrides.insert(key.clone(), value.clone()),
                    None => overrides.remove(key),
                };
            }
            Change::ProducerIdsReserved { end } => self.producer_ids_end = self.producer_ids_end.max(*end),
            Change::LeaderEpochsRaised => self.leader_epoch += 1,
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
    fn a_change_that_contradicts_the_image_is_refused() {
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
