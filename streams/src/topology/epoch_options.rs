//! The settings of a topology that runs in epochs.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_cuts::CutFollower;

/// How a topology runs in epochs; see [`Topology::in_epochs`](crate::Topology::in_epochs).
#[derive(Clone)]
#[non_exhaustive]
pub struct EpochOptions {
    /// Reads the cuts of the input topics.
    pub follower: Arc<CutFollower>,
    /// The key-value store of which [`Application::snapshot`](crate::Application::snapshot) returns snapshots.
    pub store: Option<String>,
    /// The output topics that the application's own cuts list.
    pub output: EpochOutput,
    /// The input topics whose writer is known to publish cuts. The status has a warning for each of them that has none.
    pub captured_topics: BTreeSet<Arc<str>>,
    /// Returns whether the output lacks the effect of a processed record. Such an epoch has no snapshot, and the readers of the
    /// output topic stay at an earlier cut. The stream thread calls it at each cut.
    pub is_output_incomplete: Arc<dyn Fn() -> bool + Send + Sync>,
}

/// The cuts that an application publishes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct EpochOutput {
    /// The topic that the topology writes.
    pub topic: Option<Arc<str>>,
    /// A topic that it will write after a later start. Once no other publisher lists that topic, its readers wait until then.
    pub announced_topic: Option<Arc<str>>,
}

impl EpochOptions {
    /// Creates options without snapshots and without output.
    #[must_use]
    pub fn new(follower: Arc<CutFollower>) -> Self {
        Self {
            follower,
            store: None,
            output: EpochOutput::default(),
            captured_topics: BTreeSet::new(),
            is_output_incomplete: Arc::new(|| false),
        }
    }
}
