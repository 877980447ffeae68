//! Deletes the records that an application no longer needs from internal topics with unlimited retention: the processed
//! records of repartition topics, and the expired rows of window changelogs.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{AdminError, BlockingAdmin, OffsetSpec, TopicPartition};
use tidemill_config::{Settings, warn};
use tidemill_recovery::{Recoverable, Recovery};

use crate::runtime::task::state::TaskState;
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::topology::Topology;

/// The configuration key that makes window changelogs expire by stream time.
pub const CHANGELOG_PURGE_KEY: &str = "tidemill.changelog.purge";
const RETENTION_KEYS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];
/// An expired record and its transaction marker stay in a changelog. They show a restore that it lacks only older ones.
const KEPT_EXPIRED_OFFSETS: i64 = 2;

/// Returns the stores whose changelogs the application purges, and how long each keeps its records, in milliseconds of
/// stream time. A changelog whose retention the topology configures is left to the broker.
pub(crate) fn purged_stores(topology: &Topology, settings: &Settings<'_>) -> BTreeMap<usize, i64> {
    let mut stores = BTreeMap::new();
    if !settings.boolean(CHANGELOG_PURGE_KEY) {
        return stores;
    }
    let additional_ms = settings.integer("windowstore.changelog.additional.retention.ms");
    for (index, store) in topology.stores().iter().enumerate() {
        let is_configured = RETENTION_KEYS.iter().any(|key| store.changelog_configs.contains_key(*key));
        if let Some(retention_ms) = store.kind.retention_ms().filter(|_| store.logged && !is_configured) {
            stores.insert(index, retention_ms.saturating_add(additional_ms));
        }
    }
    stores
}

/// The purge schedule of one thread, which deletes only records that its own tasks have committed.
pub(crate) struct Purge {
    context: Arc<SharedTaskContext>,
    admin: BlockingAdmin,
    interval: Duration,
    due: Duration,
    /// The time up to which each changelog was last purged. An idle changelog needs no request.
    purged_ms: HashMap<TopicPartition, i64>,
    has_warned: bool,
}

impl Purge {
    /// Creates a purge that is due for the first time after one interval.
    pub(crate) fn new(context: Arc<SharedTaskContext>, admin: BlockingAdmin, interval: Duration) -> Self {
        let due = context.clock.now().monotonic.saturating_add(interval);
        Self { context, admin, interval, due, purged_ms: HashMap::new(), has_warned: false }
    }

    /// Purges the topics of `tasks` if a purge is due. Their state must be that of the `committed` offsets. Failures are
    /// made up for by a later purge.
    pub(crate) fn run<'a>(
        &mut self,
        committed: &HashMap<TopicPartition, i64>,
        tasks: impl Iterator<Item = &'a TaskState>,
    ) {
        let now = self.context.clock.now();
        if now.monotonic < self.due {
            return;
        }
        let mut offsets = self.changelog_offsets(tasks, now.wall_ms);
        for (partition, offset) in committed {
            if self.context.repartition_topics.contains(&*partition.topic) {
                offsets.insert(partition.clone(), *offset);
            }
        }
        self.delete_before(&offsets);
        // A request can wait for a partition without a leader.
        self.due = self.context.clock.now().monotonic.saturating_add(self.interval);
    }

    fn delete_before(&mut self, offsets: &BTreeMap<TopicPartition, i64>) {
        if offsets.is_empty() {
            return;
        }
        let results = self.admin.delete_records(offsets).inspect_err(|error| self.report(error));
        for (_, result) in results.unwrap_or_default() {
            if let Err(error) = result {
                self.report(&error);
            }
        }
    }

    /// Returns an offset before which each window changelog of `tasks` has only expired rows.
    ///
    /// A row's timestamp is not before the start of its window. So the row has expired once the store's latest row is a
    /// retention past that timestamp. The clock bounds that time, so that no record goes sooner than a broker would delete it.
    fn changelog_offsets<'a>(
        &mut self,
        tasks: impl Iterator<Item = &'a TaskState>,
        now_ms: i64,
    ) -> BTreeMap<TopicPartition, i64> {
        let SharedTaskContext { topology, application_id, purged_stores, .. } = &*self.context;
        let mut first_needed = BTreeMap::new();
        for state in tasks {
            for (store, retention_ms) in purged_stores {
                let needed_from_ms =
                    state.times_of(*store).last_row_ms.min(now_ms).saturating_sub(*retention_ms);
                if needed_from_ms <= 0 {
                    continue;
                }
                let topic = topology.stores()[*store].changelog_topic(application_id);
                let changelog = TopicPartition::new(topic, state.task().partition);
                if self.purged_ms.insert(changelog.clone(), needed_from_ms) != Some(needed_from_ms) {
                    first_needed.insert(changelog, OffsetSpec::AtOrAfter(needed_from_ms));
                }
            }
        }
        let mut offsets = BTreeMap::new();
        if first_needed.is_empty() {
            return offsets;
        }
        let found = self.admin.list_offsets(&first_needed).inspect_err(|error| self.report(error));
        for (changelog, record) in found.unwrap_or_default() {
            match record {
                Ok(Some(record)) if record.offset > KEPT_EXPIRED_OFFSETS => {
                    offsets.insert(changelog, record.offset - KEPT_EXPIRED_OFFSETS);
                }
                Ok(_) => {}
                Err(error) => self.report(&error),
            }
        }
        offsets
    }

    /// Warns once about an error that a retry will not end, such as a missing permission.
    fn report(&mut self, error: &AdminError) {
        if self.has_warned || matches!(error.recovery(), Recovery::Retry | Recovery::Refresh) {
            tracing::debug!(%error, "cannot purge an internal topic; will retry");
            return;
        }
        self.has_warned = true;
        warn(&format_args!(
            "application {}: an internal topic keeps growing, because its old records cannot be deleted: {error}",
            self.context.application_id
        ));
    }
}
