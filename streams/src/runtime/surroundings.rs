//! What the tasks of every thread share.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::Clock;

use super::alignment::AlignmentPlan;
use super::assignor::StandbyRules;
use super::failure_handlers::FailureHandlers;
use super::global_tables::GlobalTables;
use super::node_counts::AllNodeCounts;
use super::overlay_memory::OverlayMemory;
use super::source_topics::SourceTopics;
use super::status::Status;
use super::task::TaskOptions;
use super::undecodable::Undecodable;
use crate::state::{Emission, PublishedState, StateDirectory, StateMemory};
use crate::topology::Topology;

/// See the module.
pub(super) struct TaskSurroundings {
    pub(super) topology: Topology,
    pub(super) application_id: String,
    pub(super) emission: Emission,
    pub(super) max_run_records: usize,
    pub(super) commit_interval: Duration,
    /// Of all threads together.
    pub(super) overlays: Arc<OverlayMemory>,
    pub(super) directory: Arc<StateDirectory>,
    pub(super) memory: StateMemory,
    pub(super) published: Arc<PublishedState>,
    pub(super) node_counts: Arc<AllNodeCounts>,
    pub(super) sources: Arc<SourceTopics>,
    /// The source topics that the application writes itself.
    pub(super) repartition_topics: BTreeSet<String>,
    pub(super) globals: Arc<GlobalTables>,
    pub(super) max_task_idle: Option<Duration>,
    pub(super) alignment: AlignmentPlan,
    pub(super) undecodable: Undecodable,
    pub(super) failure_handlers: FailureHandlers,
    pub(super) standby_rules: StandbyRules,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) status: Arc<Status>,
}

impl TaskSurroundings {
    /// Returns how a task begins of which so many records are processed one by one.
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
