//! Deletes the records that an application no longer needs from internal topics with unlimited retention: the processed
//! records of repartition topics, and the expired rows of window changelogs.
//!
//! The requests have their own thread and connections. A broker holds DeleteRecords until all in-sync replicas have
//! deleted the records, which takes a whole request timeout after a follower has died.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tidemill_client::{Admin, AdminConfig, AdminError, OffsetSpec, TopicPartition, park_until};
use tidemill_config::{Settings, warn};
use tidemill_recovery::{Recoverable, Recovery};
use tokio::sync::watch;

use crate::runtime::task::state::TaskState;
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::topology::Topology;

/// The configuration key that makes window changelogs expire by stream time.
pub const CHANGELOG_PURGE_KEY: &str = "tidemill.changelog.purge";
const RETENTION_KEYS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];
/// An expired record and its transaction marker stay in a changelog. They show a restore that it lacks only older ones.
const KEPT_EXPIRED_OFFSETS: i64 = 2;
const MAX_SILENT_FAILURES: u32 = 10;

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

/// The first record that each partition must keep.
#[derive(Debug, Clone, Default)]
struct PurgeBounds {
    /// By offset, for repartition topics.
    offsets: BTreeMap<TopicPartition, i64>,
    /// By timestamp in milliseconds, for changelogs.
    times_ms: BTreeMap<TopicPartition, i64>,
}

/// The purge schedule of one thread, which deletes only records that its own tasks have committed. Dropping it abandons
/// the running purge.
pub(crate) struct Purge {
    context: Arc<SharedTaskContext>,
    admin_config: AdminConfig,
    interval: Duration,
    due: Duration,
    /// Passes the latest bounds to the purge thread. `None` until there is something to purge.
    bounds: Option<watch::Sender<PurgeBounds>>,
}

impl Purge {
    /// Creates a purge that is due for the first time after one interval.
    pub(crate) fn new(
        context: Arc<SharedTaskContext>,
        mut admin_config: AdminConfig,
        interval: Duration,
    ) -> Self {
        // The application's own admin client has reported them.
        admin_config.warnings.clear();
        let due = context.clock.now().monotonic.saturating_add(interval);
        Self { context, admin_config, interval, due, bounds: None }
    }

    /// Starts to purge the topics of `tasks` if a purge is due. Their state must be that of the `committed` offsets. Failures are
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
        self.due = now.monotonic.saturating_add(self.interval);
        let mut bounds =
            PurgeBounds { times_ms: self.changelog_times(tasks, now.wall_ms), ..PurgeBounds::default() };
        for (partition, offset) in committed {
            if self.context.repartition_topics.contains(&*partition.topic) {
                bounds.offsets.insert(partition.clone(), *offset);
            }
        }
        if self.bounds.is_none() && !(bounds.offsets.is_empty() && bounds.times_ms.is_empty()) {
            let started = self.start_thread();
            self.bounds =
                started.inspect_err(|error| tracing::warn!(%error, "cannot start a purge; will retry")).ok();
        }
        if let Some(sender) = &self.bounds {
            sender.send_replace(bounds);
        }
    }

    fn start_thread(&self) -> Result<watch::Sender<PurgeBounds>, Box<dyn std::error::Error>> {
        let purger = Purger {
            application_id: self.context.application_id.to_string(),
            admin: Admin::connect(self.admin_config.clone())?,
            purged_ms: HashMap::new(),
            failed_purges: 0,
            has_warned: false,
        };
        let (sender, receiver) = watch::channel(PurgeBounds::default());
        thread::Builder::new()
            .name("tidemill-purge".to_owned())
            .spawn(move || park_until(purger.run(receiver)))?;
        Ok(sender)
    }

    /// Returns a time before which each window changelog of `tasks` has only expired rows.
    ///
    /// A row's timestamp is not before the start of its window. So the row has expired once the store's latest row is a
    /// retention past that timestamp. The clock bounds that time, so that no record goes sooner than a broker would delete it.
    fn changelog_times<'a>(
        &self,
        tasks: impl Iterator<Item = &'a TaskState>,
        now_ms: i64,
    ) -> BTreeMap<TopicPartition, i64> {
        let SharedTaskContext { topology, application_id, purged_stores, .. } = &*self.context;
        let mut times_ms = BTreeMap::new();
        for state in tasks {
            for (store, retention_ms) in purged_stores {
                let needed_from_ms =
                    state.times_of(*store).last_row_ms.min(now_ms).saturating_sub(*retention_ms);
                if needed_from_ms > 0 {
                    let topic = topology.stores()[*store].changelog_topic(application_id);
                    times_ms.insert(TopicPartition::new(topic, state.task().partition), needed_from_ms);
                }
            }
        }
        times_ms
    }
}

/// The state of the purge thread.
struct Purger {
    application_id: String,
    admin: Admin,
    /// The time up to which each changelog was last purged. An idle changelog needs no request.
    purged_ms: HashMap<TopicPartition, i64>,
    /// The number of consecutive purges that have failed.
    failed_purges: u32,
    has_warned: bool,
}

impl Purger {
    /// Purges up to the latest bounds, one request at a time, until their sender is dropped.
    async fn run(mut self, mut bounds: watch::Receiver<PurgeBounds>) {
        let mut sender_watch = bounds.clone();
        let purging = async {
            while bounds.changed().await.is_ok() {
                let latest = bounds.borrow_and_update().clone();
                self.purge(latest).await;
            }
        };
        // A retry must not outlive the application, whose topics may then be deleted and created again.
        tokio::select! {
            () = purging => {}
            _ = sender_watch.wait_for(|_| false) => {}
        }
    }

    async fn purge(&mut self, bounds: PurgeBounds) {
        let mut offsets = self.changelog_offsets(bounds.times_ms).await;
        offsets.extend(bounds.offsets);
        if offsets.is_empty() {
            return;
        }
        let results = self.admin.delete_records(&offsets).await.inspect_err(|error| self.report(error));
        let has_succeeded =
            results.as_ref().is_ok_and(|results| results.iter().all(|(_, result)| result.is_ok()));
        self.failed_purges = if has_succeeded { 0 } else { self.failed_purges.saturating_add(1) };
        for (_, result) in results.unwrap_or_default() {
            if let Err(error) = result {
                self.report(&error);
            }
        }
    }

    /// Converts the times that have changed since the last purge to offsets.
    async fn changelog_offsets(
        &mut self,
        times_ms: BTreeMap<TopicPartition, i64>,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut first_needed = BTreeMap::new();
        for (changelog, needed_from_ms) in times_ms {
            if self.purged_ms.insert(changelog.clone(), needed_from_ms) != Some(needed_from_ms) {
                first_needed.insert(changelog, OffsetSpec::AtOrAfter(needed_from_ms));
            }
        }
        let mut offsets = BTreeMap::new();
        if first_needed.is_empty() {
            return offsets;
        }
        let found = self.admin.list_offsets(&first_needed).await.inspect_err(|error| self.report(error));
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

    /// Warns once about an error that a retry will not end, such as a missing permission, or that has lasted.
    fn report(&mut self, error: &AdminError) {
        let may_end = matches!(error.recovery(), Recovery::Retry | Recovery::Refresh);
        if self.has_warned || (may_end && self.failed_purges < MAX_SILENT_FAILURES) {
            tracing::debug!(%error, "cannot purge an internal topic; will retry");
            return;
        }
        self.has_warned = true;
        warn(&format_args!(
            "application {}: an internal topic keeps growing, because its old records cannot be deleted: {error}",
            self.application_id
        ));
    }
}
