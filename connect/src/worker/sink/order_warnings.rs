//! Keeps a sink's warnings about the order between partitions, across its tasks and their restarts.

use serde::{Deserialize, Serialize};
use tidemill_connect_api::OrderWarning;

use super::checkpoint::PartitionCheckpoint;

/// The last [`OrderWarning`] of each kind for one partition, in the current epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct OrderWarnings {
    now: Option<String>,
    with_other_partitions: Option<String>,
}

impl OrderWarnings {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn note(&mut self, warning: Option<OrderWarning>) {
        match warning {
            Some(OrderWarning::Now(message)) => self.now = Some(message),
            Some(OrderWarning::WithOtherPartitions(message)) => self.with_other_partitions = Some(message),
            _ => {}
        }
    }
}

/// Returns a warning that applies to a topic, given the checkpoints of its partitions.
pub(super) fn order_warning(partitions: &[PartitionCheckpoint]) -> Option<String> {
    let read_partitions = partitions.iter().filter(|partition| partition.delivered_end > 0).count();
    partitions.iter().find_map(|partition| {
        let OrderWarnings { now, with_other_partitions } = &partition.order_warnings;
        now.clone().or_else(|| with_other_partitions.clone().filter(|_| read_partitions > 1))
    })
}
