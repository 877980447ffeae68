//! The definition of `__consumer_offsets`, the compacted topic that stores groups and their offsets.

use std::collections::BTreeMap;

use crate::catalog::topics::NewTopic;
use crate::config::broker_config::GroupCoordinatorConfig;

pub(crate) const TOPIC: &str = "__consumer_offsets";

/// Returns the topic to create.
pub(crate) fn topic(config: &GroupCoordinatorConfig) -> NewTopic {
    let overrides = [
        ("cleanup.policy", "compact".to_owned()),
        ("compression.type", "producer".to_owned()),
        ("segment.bytes", config.offsets_topic_segment_bytes.to_string()),
    ];
    NewTopic {
        name: TOPIC.to_owned(),
        partitions: Some(config.offsets_topic_partitions),
        replication_factor: Some(config.offsets_topic_replication_factor),
        assignments: BTreeMap::new(),
        overrides: overrides.map(|(key, value)| (key.to_owned(), value)).into(),
    }
}
