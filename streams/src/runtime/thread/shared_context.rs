//! The settings and resources shared by all tasks of an application.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tidemill_environment::Clock;

use super::overlay_memory::OverlayMemory;
use crate::operator::failure_handlers::FailureHandlers;
use crate::runtime::alignment::AlignmentPlan;
use crate::runtime::assignor::StandbyRules;
use crate::runtime::errors::undecodable::Undecodable;
use crate::runtime::metrics::latencies::Latencies;
use crate::runtime::metrics::node_counts::AllNodeCounts;
use crate::runtime::status::Status;
use crate::runtime::task::global_tables::GlobalTables;
use crate::runtime::task::stream_task::TaskOptions;
use crate::runtime::topics::guard::TopicGuard;
use crate::runtime::topics::offset_backup::TopicIds;
use crate::runtime::topics::sources::SourceTopics;
use crate::state::{Emission, PublishedState, StateDirectory, StateMemory};
use crate::topology::Topology;

/// Created once per application and shared by its threads.
pub(crate) struct SharedTaskContext {
    pub(crate) topology: Topology,
    pub(crate) application_id: String,
    pub(crate) emission: Emission,
    pub(crate) max_run_records: usize,
    pub(crate) commit_interval: Duration,
    /// The cache budget of all threads together.
    pub(crate) overlays: Arc<OverlayMemory>,
    pub(crate) directory: Arc<StateDirectory>,
    pub(crate) memory: StateMemory,
    pub(crate) published: Arc<PublishedState>,
    pub(crate) node_counts: Arc<AllNodeCounts>,
    pub(crate) latencies: Latencies,
    /// Whether the topology is recorded on the cluster.
    pub(crate) has_topology_topic: AtomicBool,
    pub(crate) sources: Arc<SourceTopics>,
    /// The source topics that the application writes itself.
    pub(crate) repartition_topics: BTreeSet<String>,
    /// The stores whose changelogs the application purges, each with the retention of its records in milliseconds.
    pub(crate) purged_stores: BTreeMap<usize, i64>,
    /// The ids of the internal topics at the start; `None` if the application has no backup of its offsets.
    pub(crate) backup_topic_ids: Option<Arc<TopicIds>>,
    pub(crate) guard: Option<TopicGuard>,
    pub(crate) globals: Arc<GlobalTables>,
    pub(crate) max_task_idle: Option<Duration>,
    pub(crate) alignment: AlignmentPlan,
    pub(crate) undecodable: Undecodable,
    pub(crate) failure_handlers: FailureHandlers,
    pub(crate) standby_rules: StandbyRules,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) status: Arc<Status>,
}

impl SharedTaskContext {
    /// Returns the options for a new task that processes its first `one_by_one` records individually.
    pub(super) fn task_options(&self, one_by_one: u64) -> TaskOptions<'_> {
        TaskOptions {
            application_id: &self.application_id,
            emission: self.emission,
            wall_ms: self.clock.now().wall_ms,
            globals: self.globals.backend(),
            undecodable: &self.undecodable,
            failure_handlers: &self.failure_handlers,
            one_by_one,
        }
    }
}
