//! Starts and stops persistent queries so that they match the session.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLock;
use tidemill_cuts::{CutFollower, application_cut_topic};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::Problems;
use tidemill_sql_ksql::plan::Node;

use super::query_config::application_id;
use super::query_topics::used_sources;
use super::running_query::{QueryHost, RunningQuery};
use super::topic_offsets::topic_ids;
use crate::responses::QueryErrorInfo;
use crate::server::context::ServerContext;
use crate::server::request::Request;
use crate::session::{Session, Stage, StartedQuery};

/// The persistent queries that run on this server.
pub(crate) struct PersistentQueries {
    context: Arc<ServerContext>,
    /// By query id.
    running: RwLock<BTreeMap<Arc<str>, Arc<RunningQuery>>>,
    /// The warnings about tables and views that do not follow their sources, by name.
    notices: RwLock<BTreeMap<Arc<str>, Vec<String>>>,
    /// Why the difference of a replacement could not be written, by query id.
    publication_errors: RwLock<BTreeMap<Arc<str>, String>>,
}

impl PersistentQueries {
    pub(crate) fn new(context: Arc<ServerContext>) -> Self {
        Self {
            context,
            running: RwLock::default(),
            notices: RwLock::default(),
            publication_errors: RwLock::default(),
        }
    }

    pub(super) fn cuts(&self) -> &CutFollower {
        &self.context.cuts
    }

    pub(super) fn set_notices(&self, notices: BTreeMap<Arc<str>, Vec<String>>) {
        let earlier = std::mem::replace(&mut *self.notices.write(), notices.clone());
        for (name, messages) in
            notices.iter().filter(|(name, messages)| earlier.get(*name) != Some(*messages))
        {
            messages.iter().for_each(|message| tracing::warn!(source = %name, "{message}"));
        }
    }

    pub(crate) fn notices(&self, name: &str) -> Vec<String> {
        let mut notices = self.notices.read().get(name).cloned().unwrap_or_default();
        notices.dedup();
        notices
    }

    pub(super) fn set_publication_error(&self, id: &Arc<str>, error: Option<String>) {
        match error {
            Some(error) => self.publication_errors.write().insert(Arc::clone(id), error),
            None => self.publication_errors.write().remove(id),
        };
    }

    pub(crate) fn publication_error(&self, id: &str) -> Option<String> {
        self.publication_errors.read().get(id).cloned()
    }

    pub(crate) fn run_queries(&self, session: &Session) {
        let wanted = session.started();
        let others: Vec<&StartedQuery> = wanted.values().collect();
        let is_closed = |started: &StartedQuery| started.stage() == Some(Stage::Handover);
        let cut_topic =
            |id: &str| Arc::from(application_cut_topic(&application_id(&self.context.config, id)));
        let publishers = wanted.iter().filter(|(_, started)| started.runs_in_epochs());
        let cut_topics =
            publishers.map(|(id, started)| (Arc::clone(&started.query.sink.topic.name), cut_topic(id)));
        self.context.cuts.expect_publishers(cut_topics.collect());
        let mut earlier_runs = BTreeMap::new();
        for (id, query) in self.running() {
            let started = wanted.get(&id).filter(|started| query.runs(started) && !is_closed(started));
            match started {
                Some(started) if !query.needs_restart() => query.set_paused(started.is_paused),
                // A query that failed to start keeps its error until the next attempt has ended.
                Some(_) if query.application().is_err() => {
                    earlier_runs.insert(Arc::clone(&id), query.as_earlier_run());
                }
                _ => {
                    self.running.write().remove(&id);
                    if started.is_some() {
                        earlier_runs.insert(Arc::clone(&id), query.as_earlier_run());
                    }
                    // A publisher waits until the group is empty.
                    if wanted.get(&id).is_none_or(is_closed) {
                        query.close_and_leave()
                    } else {
                        query.close()
                    }
                    if !wanted.contains_key(&id) {
                        query.clean_up(&self.context.admin);
                    }
                }
            }
        }
        for (id, started) in wanted {
            let must_start = earlier_runs.contains_key(id) || !self.running.read().contains_key(id);
            if must_start && !is_closed(started) {
                let guard = self.context.schema_guard(started.submitter.clone());
                let problems =
                    self.context.problems.problems(id, &started.query.plan, &others).with_schema_guard(guard);
                let ServerContext { config, admin, inspector, shared, cuts, .. } = &*self.context;
                let host = QueryHost {
                    config,
                    address: self.context.advertised_address(),
                    admin,
                    inspector,
                    shared,
                    cuts,
                };
                let query = RunningQuery::start(&host, id, started.clone(), problems, earlier_runs.get(id));
                self.running.write().insert(Arc::clone(id), Arc::new(query));
            }
        }
    }

    /// Checks the topics of all queries, and pauses or resumes them accordingly. `session` returns the current session.
    pub(crate) fn check_topics(&self, session: impl FnOnce() -> Arc<Session>) {
        let running = self.running();
        let sources = running.values().flat_map(|query| used_sources(&query.started));
        let topics: Vec<&str> = sources.map(|source| &*source.topic.name).collect();
        let logs = match self.context.inspector.describe(&topics) {
            Ok(logs) => logs,
            Err(error) => return tracing::debug!(%error, "cannot check the topics of the queries"),
        };
        let mut lost_deletes = BTreeMap::new();
        for (topic, log) in &logs {
            match self.context.inspector.lost_deletes_ms(log) {
                Ok(Some(time_ms)) => drop(lost_deletes.insert(topic.as_str(), time_ms)),
                Ok(None) => {}
                Err(error) => tracing::debug!(topic, %error, "cannot read the marks of a topic"),
            }
        }
        let internal: Vec<String> =
            running.values().flat_map(|query| query.topics.internal_topics().into_keys()).collect();
        let internal = topic_ids(&self.context.admin, &internal)
            .inspect_err(|error| tracing::debug!(%error, "cannot check the internal topics of the queries"));
        let session = session();
        for (id, query) in &running {
            if let Some(started) = session.started().get(id) {
                query.topics.check_logs(&logs, &lost_deletes);
                if let Ok(internal) = &internal {
                    query.topics.check_internal_topics(internal);
                }
                query.share_withheld(&self.context.admin);
                query.set_paused(started.is_paused);
            }
        }
    }

    /// Returns the running queries, by id.
    pub(crate) fn running(&self) -> BTreeMap<Arc<str>, Arc<RunningQuery>> {
        self.running.read().clone()
    }

    /// Returns the query that maintains a table. During a rebuild there are two, which the topic tells apart.
    pub(crate) fn maintainer(&self, source: &Source) -> Option<Arc<RunningQuery>> {
        let keeps = |running: &&Arc<RunningQuery>| {
            let sink = &running.started.query.sink;
            sink.name == source.name && sink.topic.name == source.topic.name
        };
        self.running.read().values().find(keeps).cloned()
    }

    /// Returns the collector of a transient query's record failures.
    pub(crate) fn problems_of(&self, query: &str, plan: &Node, request: &Request) -> Problems {
        let running = self.running();
        let others: Vec<&StartedQuery> = running.values().map(|other| &other.started).collect();
        let guard = self.context.schema_guard(request.caller.submitter());
        self.context
            .problems
            .problems(query, plan, &others)
            .with_tally(&request.tally)
            .with_schema_guard(guard)
    }

    /// Returns ksqlDB's name for the state of a query on this server.
    pub(crate) fn query_state(&self, id: &str) -> &'static str {
        let running = self.get(id);
        // A query that is not registered yet is about to start.
        running.map_or("RUNNING", |running| running.state())
    }

    /// Returns the recent errors of a query on this server.
    pub(crate) fn query_errors(&self, id: &str) -> Vec<QueryErrorInfo> {
        let running = self.get(id);
        running.map(|running| running.errors()).unwrap_or_default()
    }

    /// Returns a query, or `None` if it has not been started here yet.
    pub(crate) fn get(&self, id: &str) -> Option<Arc<RunningQuery>> {
        self.running.read().get(id).cloned()
    }

    /// Closes all queries concurrently, since each waits for its last commit.
    pub(crate) fn stop(&self) {
        let running = std::mem::take(&mut *self.running.write());
        std::thread::scope(|scope| {
            running.values().for_each(|query| drop(scope.spawn(move || query.close())))
        });
    }
}
