//! [`Application`], the counterpart of `KafkaStreams`: starts, monitors and stops a topology.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{Admin, BlockingAdmin, Consumer};
use tidemill_cuts::SourceMarks;
use tidemill_environment::SystemClock;

use super::alignment::AlignmentPlan;
use super::assignor::{Deployment, GroupView, StandbyRules};
use super::config::StreamsConfig;
use super::errors::kinds::{RunError, StartError, ThreadError};
use super::errors::undecodable::Undecodable;
use super::local_state::open_directory;
use super::metrics::collector::MetricsCollector;
use super::metrics::latencies::Latencies;
use super::metrics::node_counts::TopicRecords;
use super::restore::progress::{RestoreProgress, RestoringStore};
use super::startup::{PreparedTopics, check_definition, open_globals, prepare_topics, record_topology};
use super::status::{ApplicationState, Status};
use super::task::global_tables::GlobalTables;
use super::thread::global_thread::GlobalThread;
use super::thread::pool::{RunningThread, StreamThreads};
use super::thread::shared_context::SharedTaskContext;
use super::topics::deletions::watch_for_deletions;
use super::topics::guard::TopicGuard;
use super::topics::sources::SourceTopics;
use crate::async_runtime::unblock;
use crate::operator::task_metrics::TaskMetrics;
#[cfg(feature = "query-server")]
use crate::queries::Finder;
use crate::queries::Locations;
use crate::state::{EpochStatus, PublishedState, StateDirectory, StateError, StoreSnapshot};
use crate::task_id::TaskId;
use crate::topology::Topology;

/// A running topology. Dropping it closes it.
///
/// Its threads join the consumer group named by `application.id`, together with the threads of other
/// instances. [`ProcessingGuarantee`](crate::ProcessingGuarantee) determines whether a crash can duplicate
/// results.
///
/// ```no_run
/// use std::time::Duration;
/// use tidemill_streams::serde::string;
/// use tidemill_streams::{Application, Consumed, Grouped, Materialized, StreamsBuilder, StreamsConfig};
///
/// let builder = StreamsBuilder::new();
/// let words = builder.stream("words", Consumed::with(string(), string()));
/// words.group_by_key(Grouped::inherited()).count(Materialized::named("counts"));
///
/// let application = Application::start(&builder.build()?, &StreamsConfig::new("counting", "localhost:9092"))?;
/// let state = application.wait_until_running(Duration::from_secs(30));
/// let counts = application.key_value_store::<String, i64>("counts")?;
/// println!("{state:?}: {:?}", counts.get(&"tide".to_owned())?);
/// application.close(Duration::from_secs(30));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Application {
    topology: Topology,
    status: Arc<Status>,
    published: Arc<PublishedState>,
    locations: Arc<Locations>,
    #[cfg(feature = "query-server")]
    finder: Arc<Finder>,
    collector: Arc<MetricsCollector>,
    /// `None` after `close`, which releases the lock on the state directory.
    threads: Mutex<Option<Arc<StreamThreads>>>,
    running: Mutex<Vec<RunningThread>>,
    topology_warnings: Vec<String>,
    /// Set once [`run`](Self::run) has waited for the threads, so that a drop does not wait again.
    has_awaited_close: AtomicBool,
}

/// How long a drop or a shutdown waits for threads to commit and close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

impl Application {
    /// Starts `topology`: creates or checks its internal topics, locks its state directory and starts its threads.
    ///
    /// Returns before the tasks run; see [`wait_until_running`](Self::wait_until_running).
    ///
    /// # Errors
    /// [`StartError`] if the configuration is invalid, topics are missing or incompatible, the topology would
    /// misread the deployed state, or the state directory cannot be used.
    pub fn start(topology: &Topology, config: &StreamsConfig) -> Result<Self, StartError> {
        Self::open(topology, config, None)
    }

    /// Like [`start`](Self::start), but without blocking the caller's thread. Any executor can poll it.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub async fn start_async(topology: &Topology, config: &StreamsConfig) -> Result<Self, StartError> {
        let topology = topology.clone();
        let config = config.clone();
        unblock(move || Self::start(&topology, &config)).await
    }

    /// Runs until `shutdown` completes or the application stops, then commits and closes. Any executor can poll it.
    ///
    /// ```no_run
    /// # use tidemill_streams::prelude::*;
    /// # async fn serve(topology: Topology, config: StreamsConfig) -> Result<(), Box<dyn std::error::Error>> {
    /// let application = Application::start_async(&topology, &config).await?;
    /// application.run(tokio::signal::ctrl_c()).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`RunError`] if a thread has failed, or the threads do not close within 30 seconds.
    pub async fn run(&self, shutdown: impl Future) -> Result<(), RunError> {
        tokio::select! {
            _ = shutdown => {}
            _ = self.stopped() => {}
        }
        let state = self.close_async(CLOSE_TIMEOUT).await;
        self.has_awaited_close.store(true, Ordering::Relaxed);
        match self.failure() {
            Some(failure) => Err(RunError::Failed(failure)),
            None if state == ApplicationState::Stopped => Ok(()),
            None => Err(RunError::CloseTimeout(CLOSE_TIMEOUT)),
        }
    }

    /// Starts `topology` with a guard, which takes the place of `auto.offset.reset` for positions that are out of
    /// range.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub fn start_guarded(
        topology: &Topology,
        config: &StreamsConfig,
        guard: TopicGuard,
    ) -> Result<Self, StartError> {
        Self::open(topology, config, Some(guard))
    }

    fn open(
        topology: &Topology,
        config: &StreamsConfig,
        guard: Option<TopicGuard>,
    ) -> Result<Self, StartError> {
        check_definition(topology, config)?;
        let settings = config.extra_settings().map_err(StartError::Config)?;
        let admin = config.admin().and_then(Admin::connect).map_err(StartError::Config)?;
        let PreparedTopics { sources, plan, purged_stores, backup_topic_ids, checked } =
            prepare_topics(topology, config, &admin.blocking(), &settings, guard.as_ref())?;
        let directory = open_directory(topology, config, &admin.blocking())?;
        let memory = config.databases();
        let globals = open_globals(topology, config, &directory, &memory).map_err(StartError::State)?;
        let published = Arc::<PublishedState>::default();
        globals.publish(&published);
        let status = Arc::new(Status::new());
        let alignment = AlignmentPlan::new(topology, &plan, config, &settings);
        let context = Arc::new(SharedTaskContext {
            topology: topology.clone(),
            application_id: config.application_id.clone(),
            emission: config.emission,
            max_run_records: config.max_run_records,
            commit_interval: config.commit_interval,
            overlays: config.overlays(),
            directory,
            memory,
            published: Arc::clone(&published),
            node_counts: Arc::default(),
            latencies: Latencies::default(),
            has_topology_topic: AtomicBool::new(false),
            sources: Arc::clone(&sources),
            repartition_topics: plan.repartition_topics(),
            purged_stores,
            backup_topic_ids,
            guard,
            globals: Arc::clone(&globals),
            max_task_idle: config.max_task_idle.filter(|_| topology.epochs().is_none()),
            alignment,
            undecodable: Undecodable::from(&config.deserialization_exceptions),
            failure_handlers: config.failure_handlers(),
            standby_rules: StandbyRules::from(config),
            clock: Arc::new(SystemClock::new()),
            status: Arc::clone(&status),
        });
        let deployment = Deployment::new(topology, &plan, config);
        let group = Arc::new(GroupView::new(config.application_server.as_deref(), deployment));
        let locations = Arc::new(Locations::new(topology, &plan, Arc::clone(&group)));
        let task_timeout = settings.millis("task.timeout.ms");
        let collector = collector_of(&context);
        let threads =
            StreamThreads::new(config.clone(), Arc::clone(&context), admin.clone(), group, task_timeout);
        let mut application = Self {
            topology: topology.clone(),
            status,
            #[cfg(feature = "query-server")]
            finder: Arc::new(Finder::new(Arc::clone(&published), Arc::clone(&locations), config)?),
            published,
            locations,
            collector: Arc::new(collector),
            threads: Mutex::new(Some(Arc::new(threads))),
            running: Mutex::default(),
            topology_warnings: Vec::new(),
            has_awaited_close: AtomicBool::new(false),
        };
        application.start_global_thread(config, globals, &admin.blocking(), &sources)?;
        application.topology_warnings = record_topology(checked, config, &admin.blocking(), &context)?;
        watch_for_deletions(&admin, &context, &config.thread_failures)?;
        application.with_stream_threads(config.threads.max(1))
    }

    /// Starts the stream threads. An error drops the application, which stops the threads that run already.
    fn with_stream_threads(self, count: usize) -> Result<Self, StartError> {
        for _ in 0..count {
            self.add_stream_thread()?;
        }
        Ok(self)
    }

    /// Starts one more thread, which takes over its share of the tasks (KIP-663).
    ///
    /// # Errors
    /// [`StartError`] if the application has stopped or the thread cannot be started.
    pub fn add_stream_thread(&self) -> Result<(), StartError> {
        let threads = self.threads.lock().clone().ok_or(StartError::Stopped)?;
        let number = self.status.add_thread();
        let started = threads.start(number);
        let started = started.inspect_err(|_| self.status.note_stopped(number, TaskMetrics::default()));
        self.running.lock().push(started?);
        Ok(())
    }

    /// Stops one thread, which commits and hands over its tasks. Returns false, and stops nothing, if only
    /// one thread is left.
    pub fn remove_stream_thread(&self) -> bool {
        self.status.remove_thread().is_some()
    }

    /// Reads any global tables to their end offsets, then starts the thread that keeps them up to date.
    fn start_global_thread(
        &self,
        config: &StreamsConfig,
        globals: Arc<GlobalTables>,
        admin: &BlockingAdmin,
        sources: &SourceTopics,
    ) -> Result<(), StartError> {
        if globals.topics().next().is_none() {
            return Ok(());
        }
        let partitions_of = |topic: &str| sources.partitions_of(topic);
        let consumer =
            config.global_consumer().and_then(Consumer::connect).map_err(StartError::Config)?.blocking();
        let failed = |error| StartError::Global(Arc::new(error));
        let mut thread = GlobalThread::new(globals, consumer, admin, partitions_of).map_err(failed)?;
        thread.catch_up().map_err(failed)?;
        let status = Arc::clone(&self.status);
        let run = move || {
            if let Err(error) = thread.run(&status) {
                tracing::error!(%error, "global table thread failed");
                status.fail(error);
            }
        };
        let name = format!("{}-global", config.application_id);
        let handle =
            thread::Builder::new().name(name).spawn(run).map_err(|source| StartError::Thread { source })?;
        self.running.lock().push(RunningThread::Own(handle));
        Ok(())
    }

    /// Returns the logged warnings about state that this topology loses, compared with the deployed one.
    #[must_use]
    pub fn topology_warnings(&self) -> &[String] {
        &self.topology_warnings
    }

    /// Returns the lifecycle state.
    #[must_use]
    pub fn state(&self) -> ApplicationState {
        self.status.state()
    }

    /// Returns the error that stopped the application, if any.
    #[must_use]
    pub fn failure(&self) -> Option<Arc<ThreadError>> {
        self.status.failure()
    }

    /// Returns whether a thread failed and its replacement has not committed yet, or the cluster is
    /// unreachable.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        self.status.is_failing()
    }

    /// Waits at most for `timeout` until every task runs, and returns the state reached.
    #[must_use]
    pub fn wait_until_running(&self, timeout: Duration) -> ApplicationState {
        self.status.wait_for(timeout, |state| state != ApplicationState::Starting)
    }

    /// Waits at most for `timeout` until the application has stopped or failed, and returns the state reached.
    #[must_use]
    pub fn wait_until_stopped(&self, timeout: Duration) -> ApplicationState {
        self.status
            .wait_for(timeout, |state| matches!(state, ApplicationState::Stopped | ApplicationState::Failed))
    }

    /// Completes when every task runs or the application has ended, and returns that state. Any executor can poll it.
    pub async fn running(&self) -> ApplicationState {
        // The end of an outage is not notified.
        while self.state() == ApplicationState::Starting {
            tokio::select! {
                () = self.status.until(|| self.state() != ApplicationState::Starting) => {}
                () = tidemill_client::sleep(Duration::from_secs(1)) => {}
            }
        }
        self.state()
    }

    /// Completes when the application has stopped or failed, and returns that state. Any executor can poll it.
    pub async fn stopped(&self) -> ApplicationState {
        let has_ended = || matches!(self.state(), ApplicationState::Stopped | ApplicationState::Failed);
        self.status.until(has_ended).await;
        self.state()
    }

    /// Like [`close`](Self::close), but without blocking the caller's thread. Any executor can poll it.
    pub async fn close_async(&self, timeout: Duration) -> ApplicationState {
        self.status.stop();
        tokio::select! {
            () = self.status.until(|| self.status.wait_for_threads(Duration::ZERO)) => {}
            () = tidemill_client::sleep(timeout) => {}
        }
        self.close(Duration::ZERO)
    }

    /// Pauses processing until [`resume`](Self::resume). Tasks stay assigned and continue to restore their
    /// state (KIP-834).
    pub fn pause(&self) {
        self.status.pause(true);
    }

    /// Resumes processing after [`pause`](Self::pause).
    pub fn resume(&self) {
        self.status.pause(false);
    }

    /// Returns whether processing is paused.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.status.is_paused()
    }

    /// Deletes the local state of the stopped application that `config` names. The next start restores it
    /// from the changelogs.
    ///
    /// # Errors
    /// [`StateError::Locked`] if the application is running, [`StateError::Directory`] if a file cannot be
    /// deleted.
    pub fn clean_up(config: &StreamsConfig) -> Result<(), StateError> {
        StateDirectory::open(&config.state_dir, &config.application_id)?.delete_state()
    }

    /// Commits, closes every task and ends the threads, waiting at most for `timeout`; returns the state reached.
    pub fn close(&self, timeout: Duration) -> ApplicationState {
        self.status.stop();
        if self.status.wait_for_threads(timeout) {
            self.running.lock().drain(..).for_each(RunningThread::join);
            self.threads.lock().take();
        }
        self.state()
    }

    /// Like [`close`](Self::close), but static members leave the group too, so that their tasks move at once.
    pub fn close_and_leave(&self, timeout: Duration) -> ApplicationState {
        self.status.leave_group();
        self.status.stop();
        let threads = self.threads.lock().clone();
        let remaining = threads.map_or(timeout, |threads| threads.remove_abandoned_members(timeout));
        self.close(remaining)
    }

    /// Returns the latest state of [`EpochOptions::store`](crate::EpochOptions::store) at which the sources have the `wanted`
    /// positions. Returns `None` if the task is on another instance, or has not been at such a cut recently.
    #[must_use]
    pub fn snapshot(&self, wanted: &SourceMarks) -> Option<Arc<StoreSnapshot>> {
        self.published.snapshot(wanted)
    }

    /// Returns the positions for which [`snapshot`](Self::snapshot) has a result, latest first.
    #[must_use]
    pub fn recent_epochs(&self) -> Vec<SourceMarks> {
        self.published.recent_epochs()
    }

    /// Returns the progress of a topology that runs in epochs, if its task runs on this instance.
    #[must_use]
    pub fn epoch_status(&self) -> Option<EpochStatus> {
        self.published.epoch_status()
    }

    /// Returns the counters summed over all tasks since the start.
    #[must_use]
    pub fn metrics(&self) -> TaskMetrics {
        self.status.metrics()
    }

    /// Returns the input and output record counts of the operator with [this
    /// label](crate::KStream::counted_as), summed over the tasks of this process. The output count is the
    /// input count of its first child. Returns `None` for an unknown label.
    #[must_use]
    pub fn node_records(&self, label: &str) -> Option<[u64; 2]> {
        let nodes = self.topology.nodes();
        let node = nodes.iter().position(|node| node.label == Some(label))?;
        let next = nodes[node].children.first().copied();
        let counts = self.collector.node_counts.all();
        let given = |wanted: Option<usize>| -> u64 {
            let own = counts.iter().filter(|(_, node, _)| Some(*node) == wanted);
            own.map(|(_, _, count)| count).sum()
        };
        Some([given(Some(node)), given(next)])
    }

    /// Returns the numbers of records read and written. They never decrease.
    #[must_use]
    pub fn topic_records(&self) -> TopicRecords {
        self.collector.node_counts.topic_records(&self.topology)
    }

    /// Returns the changelog lag, in records, of each task with state in this process: active, standby or no
    /// longer assigned (Kafka Streams: `allLocalStorePartitionLags`). Transaction markers count as records.
    ///
    /// # Errors
    /// [`StartError::Stopped`] after `close`, [`StartError::Admin`] if the cluster does not respond.
    pub fn changelog_lags(&self) -> Result<BTreeMap<TaskId, i64>, StartError> {
        let threads = self.threads.lock().clone().ok_or(StartError::Stopped)?;
        threads.changelog_lags().map_err(StartError::admin("list changelog end offsets"))
    }

    /// Returns the progress of state restoration for active tasks.
    #[must_use]
    pub fn restore_progress(&self) -> RestoreProgress {
        self.status.restore_progress()
    }

    /// Returns the position of each store partition that an active task is restoring.
    #[must_use]
    pub fn restoring_stores(&self) -> Vec<RestoringStore> {
        self.status.restoring_stores()
    }

    /// Returns the metrics in the Prometheus text format. A [`QueryServer`](crate::QueryServer) serves the
    /// same text.
    ///
    /// # Errors
    /// Never fails, because writing to a string cannot fail.
    pub fn prometheus_metrics(&self) -> Result<String, fmt::Error> {
        self.collector.render()
    }

    #[cfg(feature = "query-server")]
    pub(crate) fn metrics_collector(&self) -> Arc<MetricsCollector> {
        Arc::clone(&self.collector)
    }

    /// Returns the store lookup for interactive queries.
    #[cfg(feature = "query-server")]
    pub(crate) fn finder(&self) -> Arc<Finder> {
        Arc::clone(&self.finder)
    }

    pub(crate) fn locations(&self) -> &Locations {
        &self.locations
    }

    pub(crate) fn topology(&self) -> &Topology {
        &self.topology
    }

    /// Returns the stores of this process that queries can read.
    pub(crate) fn published(&self) -> Arc<PublishedState> {
        Arc::clone(&self.published)
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        let timeout = if *self.has_awaited_close.get_mut() { Duration::ZERO } else { CLOSE_TIMEOUT };
        self.close(timeout);
    }
}

fn collector_of(context: &SharedTaskContext) -> MetricsCollector {
    MetricsCollector {
        application_id: context.application_id.clone(),
        topology: context.topology.clone(),
        node_counts: Arc::clone(&context.node_counts),
        latencies: context.latencies.clone(),
        status: Arc::clone(&context.status),
        published: Arc::clone(&context.published),
    }
}
