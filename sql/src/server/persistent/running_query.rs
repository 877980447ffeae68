//! Runs the topology of one persistent query as a Streams application, and deletes its topics and group
//! afterwards.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::BlockingAdmin;
use tidemill_client::retention::BlockingLogInspector;
use tidemill_cuts::{CutFollower, application_cut_topic};
use tidemill_sql_ksql::engine::{MaterializedTable, Problems, QueryError, STORE, Tally, queryable_topology};
use tidemill_sql_views::View;
use tidemill_streams::{
    Application, ApplicationState, CHANGELOG_PURGE_KEY, EpochOptions, EpochStatus, OFFSET_BACKUP_KEY,
    StateHost, StreamsConfig, Topology, offset_backup_topic,
};

use super::first_keys::add_first_keys;
use super::partition_fit::{partitioned_topics, source_partitions};
use super::query_config::{application_id, pre_aggregates, skipped_topics, streams_config};
use super::query_errors;
use super::query_errors::QueryErrors;
use super::query_history::QueryHistory;
use super::query_topics::QueryTopics;
use super::takeover::Takeover;
use super::topic_offsets::{internal_topics, skip_to_end, topic_ids};
use super::withheld_rows::{self, RemoteReason};
use crate::responses::{QueryErrorInfo, QueryErrorKind};
use crate::server::Caller;
use crate::server::config::SqlServerConfig;
use crate::server::context::SharedResources;
use crate::server::statements::topics::{NeededTopic, find};
use crate::session::{Stage, StartedQuery};

/// How long a query may take to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The server that a query runs on.
pub(crate) struct QueryHost<'a> {
    pub(crate) config: &'a SqlServerConfig,
    /// The address at which other servers query this server's tables.
    pub(crate) address: &'a str,
    pub(crate) admin: &'a BlockingAdmin,
    pub(crate) inspector: &'a BlockingLogInspector,
    pub(crate) shared: &'a SharedResources,
    pub(crate) cuts: &'a Arc<CutFollower>,
}

/// A persistent query on this server, or the error that prevented it from starting.
pub(crate) struct RunningQuery {
    pub(crate) started: StartedQuery,
    config: Option<StreamsConfig>,
    application: Result<Application, QueryError>,
    /// The materialized table that pull queries read.
    kept: Option<MaterializedTable>,
    problems: Problems,
    /// The startup error and later failures.
    errors: QueryErrors,
    pub(super) topics: Arc<QueryTopics>,
    remote_withheld: RemoteReason,
    pub(crate) takeover: Takeover,
}

/// The warnings and topic ids of the run before a restart.
pub(super) struct EarlierRun {
    topics: Arc<QueryTopics>,
    problems: Problems,
}

/// Deletes the local state, internal topics and group of a terminated query.
pub(crate) fn clean_up(admin: &BlockingAdmin, config: &StreamsConfig) {
    if let Err(error) = Application::clean_up(config) {
        tracing::warn!(%error, "cannot delete the local state of a query");
    }
    let topics = internal_topics(admin, &config.application_id).unwrap_or_default();
    let topics: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
    if !topics.is_empty()
        && let Err(error) = admin.delete_topics(&topics)
    {
        tracing::warn!(%error, "cannot delete the internal topics of a query");
    }
    // The group may still have a member whose session has not expired. Its offsets expire in any case.
    if let Err(error) =
        admin.delete_groups(&[&config.application_id, &withheld_rows::group(&config.application_id)])
    {
        tracing::debug!(%error, "cannot delete the consumer group of a query");
    }
}

impl RunningQuery {
    /// Starts a query's topology. If that fails, the result holds the error, and the registry retries later.
    /// A restart keeps the warnings of the `earlier` run.
    pub(super) fn start(
        host: &QueryHost<'_>,
        id: &str,
        started: StartedQuery,
        problems: Problems,
        earlier: Option<&EarlierRun>,
    ) -> Self {
        let QueryHost { config, address, admin, shared, .. } = *host;
        let counts = source_partitions(admin, &started.query.plan);
        let topics = Arc::new(QueryTopics::new(id, &started, host, counts.clone()));
        if let Some(earlier) = earlier {
            topics.inherit(&earlier.topics);
            problems.tally().inherit_warnings(earlier.problems.tally());
        }
        let streams = streams_config(
            config,
            shared,
            application_id(config, id),
            &started.query.plan,
            &started.properties,
        );
        let mut partitioned = partitioned_topics(&started.query.plan, counts);
        add_first_keys(host, &started.query.plan, &mut partitioned);
        let problems = problems.with_partitioned_topics(partitioned).persistent();
        let fails_on_production_error = config.fails_on_production_error(&started.properties);
        let pre_aggregates =
            streams.as_ref().is_ok_and(|streams| pre_aggregates(fails_on_production_error, streams));
        let server = Some((&shared.rows, pre_aggregates));
        let made = queryable_topology(problems.clone(), &started.query, started.only_materializes, server);
        let errors = QueryErrors::default();
        let (topology, kept, streams) = match (made, streams) {
            (Ok((topology, kept)), Ok(mut streams)) => {
                // Other servers forward pull queries to this address.
                streams.application_server = Some(address.to_owned());
                for key in [OFFSET_BACKUP_KEY, CHANGELOG_PURGE_KEY] {
                    streams.client_properties.entry(key.to_owned()).or_insert_with(|| true.to_string());
                }
                let sink = &started.query.sink.topic.name;
                errors.watch(&mut streams, &problems, sink, fails_on_production_error);
                (topology, kept, streams)
            }
            (Err(error), _) => return Self::failed(started, problems, topics, error.into()),
            (_, Err(error)) => return Self::failed(started, problems, topics, error.into()),
        };
        let application = with_execution(topology, host, &started, &problems, kept.is_some())
            .and_then(|topology| run(&topology, &streams, host, &started, &topics))
            .map_err(|error| topics.note_start_error(error));
        match &application {
            Ok(application) if started.is_paused => application.pause(),
            Ok(_) => {}
            Err(error) => {
                tracing::warn!(query = id, %error, "cannot start a query");
                let is_permanent = matches!(error, QueryError::UnusableState { .. });
                let kind = if is_permanent { QueryErrorKind::User } else { QueryErrorKind::Unknown };
                errors.add(&error.to_string(), kind);
            }
        }
        Self {
            started,
            config: Some(streams),
            application,
            kept,
            problems,
            errors,
            topics,
            remote_withheld: RemoteReason::default(),
            takeover: Takeover::default(),
        }
    }

    fn failed(
        started: StartedQuery,
        problems: Problems,
        topics: Arc<QueryTopics>,
        error: QueryError,
    ) -> Self {
        let errors = QueryErrors::default();
        errors.add(&error.to_string(), QueryErrorKind::Unknown);
        Self {
            started,
            config: None,
            application: Err(error),
            kept: None,
            problems,
            errors,
            topics,
            remote_withheld: RemoteReason::default(),
            takeover: Takeover::default(),
        }
    }

    /// Returns whether this is the query that `started` describes, with the same settings.
    pub(crate) fn runs(&self, started: &StartedQuery) -> bool {
        Arc::ptr_eq(&started.query, &self.started.query)
            && started.skips_lost_records() == self.started.skips_lost_records()
    }

    /// Returns whether the query failed to start, has new partitions to read, or lacks an internal topic.
    pub(crate) fn needs_restart(&self) -> bool {
        self.application.is_err() || self.topics.needs_restart()
    }

    pub(super) fn as_earlier_run(&self) -> EarlierRun {
        EarlierRun { topics: Arc::clone(&self.topics), problems: self.problems.clone() }
    }

    /// Pauses or resumes the query. It stays paused while its topics stop it.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        let is_paused = is_paused || self.topics.failure().is_some();
        if let Ok(application) = &self.application
            && application.is_paused() != is_paused
        {
            if is_paused { application.pause() } else { application.resume() }
        }
    }

    /// Returns ksqlDB's name for the query's state.
    pub(crate) fn state(&self) -> &'static str {
        match &self.application {
            Err(_) => "ERROR",
            Ok(_) if self.topics.failure().is_some() => "ERROR",
            Ok(application) if application.is_paused() => "PAUSED",
            Ok(application) => match application.state() {
                ApplicationState::Failed => "ERROR",
                _ if application.is_failing() || self.withheld().is_some() => "ERROR",
                _ => "RUNNING",
            },
        }
    }

    /// Returns why the result is wrong until later records replace unreadable ones.
    fn withheld(&self) -> Option<String> {
        local_withheld(self.tally()).or_else(|| self.remote_withheld.get())
    }

    /// Exchanges the unreadable rows with the other servers of the query, if it has any.
    pub(super) fn share_withheld(&self, admin: &BlockingAdmin) {
        let has_tables = self.started.query.plan.sources().iter().any(|source| source.has_change_events());
        let Some(config) = self.config.as_ref().filter(|_| has_tables && self.hosts().len() > 1) else {
            return self.remote_withheld.clear();
        };
        if let Err(error) =
            self.remote_withheld.exchange(admin, &config.application_id, &self.tally().withheld())
        {
            tracing::debug!(%error, "cannot share the unreadable rows of a query");
        }
    }

    /// Returns the query's Streams application.
    ///
    /// # Errors
    /// The error that prevented the query from starting.
    pub(crate) fn application(&self) -> Result<&Application, &QueryError> {
        self.application.as_ref()
    }

    /// Returns the query's materialized table, if it has one, and its application.
    ///
    /// # Errors
    /// The error that prevented the query from starting.
    pub(crate) fn kept(&self) -> Result<Option<(&MaterializedTable, &Application)>, &QueryError> {
        let application = self.application()?;
        Ok(self.kept.as_ref().map(|kept| (kept, application)))
    }

    /// Returns the numbers of processed, dropped and failed records on this server.
    pub(crate) fn counts(&self) -> [u64; 3] {
        let metrics = self.application.as_ref().map(Application::metrics).unwrap_or_default();
        [metrics.processed_records, metrics.dropped_records, self.problems.count()]
    }

    /// Returns the record failures on this server since the query started.
    pub(crate) fn tally(&self) -> &Tally {
        self.problems.tally()
    }

    /// Returns the warnings about the query's records and topics.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let of_epochs = self.epoch_status().map(|status| status.warnings).unwrap_or_default();
        [self.tally().warnings(), self.topics.warnings(), of_epochs].concat()
    }

    /// Returns the progress of a view that runs in epochs on this server.
    pub(crate) fn epoch_status(&self) -> Option<EpochStatus> {
        self.application.as_ref().ok()?.epoch_status()
    }

    /// Returns the id of its consumer group; an empty one if its settings are invalid.
    pub(crate) fn application_id(&self) -> &str {
        self.config.as_ref().map_or("", |config| &config.application_id)
    }

    /// Describes the records that the query has continued without.
    pub(crate) fn skipped_gaps(&self) -> Vec<String> {
        self.topics.skipped_gaps()
    }

    pub(crate) fn topic_warnings(&self) -> Vec<String> {
        self.topics.warnings()
    }

    /// Returns the recent errors, oldest first.
    pub(crate) fn errors(&self) -> Vec<QueryErrorInfo> {
        let mut errors = self.errors.list();
        let failures = self.withheld().into_iter().chain(self.topics.failure());
        // A start error can be the same as the failure of a topic.
        let is_new = |failure: &String| errors.iter().all(|error| error.error_message != **failure);
        let failures: Vec<String> = failures.filter(is_new).collect();
        errors.extend(failures.iter().map(|failure| query_errors::entry(failure, QueryErrorKind::User)));
        errors
    }

    /// Returns the latest error while the query is failing with a permanent error, or at a record that it cannot decode.
    pub(crate) fn permanent_error(&self) -> Option<String> {
        let is_lasting =
            |error: &QueryErrorInfo| error.kind == QueryErrorKind::User || self.errors.is_at_record();
        let last = self.errors().pop().filter(|error| is_lasting(error) && self.state() == "ERROR")?;
        Some(last.error_message)
    }

    /// Returns the servers that run the query's tasks.
    pub(crate) fn hosts(&self) -> Vec<StateHost> {
        self.application.as_ref().map(Application::hosts).unwrap_or_default()
    }

    /// Stops the query. When restarted, it resumes from its committed offsets.
    pub(crate) fn close(&self) {
        if let Ok(application) = &self.application {
            application.close(CLOSE_TIMEOUT);
        }
    }

    /// Stops the query, and removes this server from its group.
    pub(super) fn close_and_leave(&self) {
        if let Ok(application) = &self.application {
            application.close_and_leave(CLOSE_TIMEOUT);
        }
    }

    /// Deletes the query's local state, internal topics and group.
    pub(crate) fn clean_up(&self, admin: &BlockingAdmin) {
        if let Some(config) = &self.config {
            clean_up(admin, config);
        }
    }
}

/// Returns why a row of a partition on this server is outdated.
fn local_withheld(tally: &Tally) -> Option<String> {
    tally.withheld().into_values().find(|reason| !reason.is_empty())
}

/// Makes the topology of a view run in epochs, if its plan says so.
fn with_execution(
    topology: Topology,
    host: &QueryHost<'_>,
    started: &StartedQuery,
    problems: &Problems,
    has_store: bool,
) -> Result<Topology, QueryError> {
    if !started.runs_in_epochs() {
        return Ok(topology);
    }
    let mut options = EpochOptions::new(Arc::clone(host.cuts));
    options.store = has_store.then(|| STORE.to_owned());
    options.output.topic = Some(Arc::clone(&started.query.sink.topic.name));
    let captured = started.query.plan.sources().into_iter().filter(|source| source.origin.is_preset);
    options.captured_topics = captured.map(|source| Arc::clone(&source.topic.name)).collect();
    let problems = problems.clone();
    options.is_output_incomplete = Arc::new(move || local_withheld(problems.tally()).is_some());
    // The readers of a view that has had cuts do not see the difference being written.
    if let Some(replacement) = &started.replacement {
        let replaced = application_cut_topic(&application_id(host.config, &replacement.replaced));
        if replacement.stage != Stage::Building || find(host.admin, &replaced)?.is_some() {
            options.output.announced_topic = Some(Arc::clone(&replacement.view.topic.name));
        }
    }
    Ok(topology.in_epochs(options))
}

fn run(
    topology: &Topology,
    streams: &StreamsConfig,
    host: &QueryHost<'_>,
    started: &StartedQuery,
    topics: &Arc<QueryTopics>,
) -> Result<Application, QueryError> {
    let plan = &started.query.plan;
    let sink = &started.query.sink;
    let admin = host.admin;
    let history = QueryHistory::read(host, streams, started)?;
    let is_new = !history.has_offsets();
    let mut internal = topology.internal_topics(&streams.application_id);
    let mut skipped = Vec::new();
    let loss = if is_new {
        // All records of a recreated topic are newer than the query.
        let sources = topics.without_recreated(plan.topics())?;
        // A source table is always read from the beginning of its topic.
        if !started.only_materializes {
            skipped = skipped_topics(plan, &started.properties);
            skipped.retain(|topic| sources.contains(topic));
        }
        history.find_lost_offsets(&sources, &skipped)?
    } else {
        history.find_lost_state(&internal, &topics.internal_topics())?
    };
    if let Some(loss) = loss {
        topics.note_loss(&loss)?;
    }
    if let Some(rebuild) = &started.rebuild {
        // A rebuild's topic name contains the command's offset, so it could not be created before the command
        // was logged.
        let topic = NeededTopic::of(sink, &rebuild.properties, plan.sources().first().copied());
        topic
            .create_if_missing(admin, &Caller::Server, &started.text)
            .map_err(|error| QueryError::SinkTopic { reason: error.to_string() })?;
    }
    // A new staging topic would lack the rows that the query has already written.
    if let Some(replacement) = started.replacement.as_ref().filter(|_| !started.only_materializes)
        && is_new
    {
        let view = Arc::new(replacement.view.clone());
        let mut topic = NeededTopic::of(sink, &replacement.properties, Some(&view));
        if let (None, Some(view)) = (find(admin, &view.topic.name)?, View::of(plan)) {
            topic = topic.with_default_partitions(view.plan.partitions);
        }
        topic
            .create_if_missing(admin, &Caller::Server, &started.text)
            .map_err(|error| QueryError::SinkTopic { reason: error.to_string() })?;
    }
    if !skipped.is_empty() {
        skip_to_end(admin, &streams.application_id, &skipped)?;
    }
    let application = Application::start_guarded(topology, streams, topics.guard())?;
    internal.insert(offset_backup_topic(&streams.application_id));
    if started.runs_in_epochs() {
        internal.insert(application_cut_topic(&streams.application_id));
    }
    match topic_ids(admin, &internal) {
        Ok(ids) => topics.set_internal_topics(ids),
        Err(error) => {
            tracing::warn!(%error, "cannot look up the internal topics of a query; their deletion goes unnoticed until it restarts")
        }
    }
    Ok(application)
}
