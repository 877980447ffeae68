//! Topic lookups for the group APIs.

use tidemill_protocol::{ErrorCode, Uuid};

use crate::catalog::image::MetadataImage;

/// A snapshot of the cluster's topics.
pub trait TopicView: Sync {
    /// Returns the id of the topic of this name.
    fn id_of(&self, name: &str) -> Option<Uuid>;
    /// Returns the name of the topic of this id.
    fn name_of(&self, id: Uuid) -> Option<String>;
    /// Returns whether the topic exists and has this partition.
    fn has_partition(&self, name: &str, index: i32) -> bool;

    /// Checks that the client may use a topic. `name` is `None` for an unknown topic id. The default allows all.
    ///
    /// # Errors
    /// The authorization error for the topic's partitions.
    fn authorize(&self, _name: Option<&str>) -> Result<(), ErrorCode> {
        Ok(())
    }

    /// Returns whether the client may see a topic that it has not named. The default shows all.
    fn is_listed(&self, _name: &str) -> bool {
        true
    }
}

/// Returns the error of a partition, given the result of [`TopicView::authorize`] for its topic.
pub(super) fn partition_error(
    topics: &impl TopicView,
    allowed: Result<(), ErrorCode>,
    name: &str,
    index: i32,
) -> ErrorCode {
    match allowed {
        Err(error) => error,
        Ok(()) if topics.has_partition(name, index) => ErrorCode::None,
        Ok(()) => ErrorCode::UnknownTopicOrPartition,
    }
}

impl TopicView for MetadataImage {
    fn id_of(&self, name: &str) -> Option<Uuid> {
        self.topic(name).map(|topic| topic.id)
    }

    fn name_of(&self, id: Uuid) -> Option<String> {
        self.topic_by_id(id).map(|topic| topic.name.to_string())
    }

    fn has_partition(&self, name: &str, index: i32) -> bool {
        self.topic(name).is_some_and(|topic| (0..topic.partition_count()).contains(&index))
    }
}
