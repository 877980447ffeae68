//! Queries that answer whoever asks: with what there is now, or with all that comes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_access::{Operation, Resource};
use tidemill_client::{BlockingAdmin, Consumer, Properties, TopicPartition};
use tidemill_streams::{Application, Emission, StreamsConfig, ThreadFailureHandler, ThreadFailureResponse};
use tokio::sync::{Notify, OwnedSemaphorePermit, mpsc};

use crate::server::access::{Caller, sources};
use super::batch::is_beyond_pull;
use crate::server::instance::Instance;
use crate::server::keys::MAX_LAG;
use crate::server::persistent::query_errors::is_lasting;
use crate::server::request::{Request, RequestError};
use crate::server::persistent::running_query::{application_id, ends, forget, keyed_topics, skip_to_end, skipped_topics, streams_config};
use crate::server::describe::diagnostics::Watch;
use crate::analyzer::{SelectedColumn, TransientQuery, admit_query, transient_query};
use crate::ast::{Query, SourceKind, Statement};
use crate::catalog::Source;
use crate::engine::{
    AnswerRow, Problems, PullRules, Session, SqlError, StartedQuery, Tally, TopicScan, check_pull,
    push_topology,
};
use crate::expressions::AnalysisError;
use crate::parser::ParsedStatement;
use crate::plan::Node;

/// How many rows wait for whoever asked.
pub(crate) const ROWS: usize = 1_000;
/// How long a query may take to end.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// How an answer ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnswerEnd {
    /// With its last row.
    Silent,
    /// With a message that says why.
    Spoken,
}

/// The rows of a query.
pub(crate) struct Answer {
    pub(crate) id: String,
    pub(crate) columns: Vec<SelectedColumn>,
    /// Whether the schema says which columns are of the key.
    pub(crate) shows_keys: bool,
    /// Whether a row takes the place of the one before with its key.
    pub(crate) is_table: bool,
    pub(crate) limit: Option<u32>,
    pub(crate) end: AnswerEnd,
    pub(crate) rows: mpsc::Receiver<AnswerRow>,
    pub(crate) tally: Arc<Tally>,
    /// Notified when somebody else ends the query.
    pub(crate) closed: Arc<Notify>,
    /// Dropped, it ends the query.
    _guard: Guard,
    /// Of a query that goes on.
    _place: Option<OwnedSemaphorePermit>,
}

/// What comes of a request that is answered bit by bit.
pub(crate) enum Answered {
    Rows(Box<Answer>),
    /// Of `PRINT`.
    Lines(mpsc::Receiver<String>),
}

/// A query that answers somebody.
#[derive(Default)]
pub(crate) struct OpenQuery {
    /// Who has asked it.
    caller: Caller,
    tally: Arc<Tally>,
    /// Empty if it is not worth a line among the queries that run.
    pub(crate) text: String,
    closed: Arc<Notify>,
    /// Of those that need more than single rows.
    pub(crate) application: Option<(Application, StreamsConfig)>,
    /// Of those that go on.
    pub(crate) watch: Option<Watch>,
}

impl OpenQuery {
    /// Makes one that ends by itself.
    pub(crate) fn of(request: &Request) -> Self {
        Self { caller: request.caller.clone(), tally: Arc::clone(&request.tally), ..Self::default() }
    }

    /// Ends it, and deletes what it has left on the cluster.
    pub(crate) fn close(&self, admin: &BlockingAdmin) {
        self.closed.notify_one();
        if let Some((application, config)) = &self.application {
            application.close(CLOSE_TIMEOUT);
            forget(admin, config);
        }
    }
}

struct Guard {
    instance: Arc<Instance>,
    id: String,
}

impl Drop for Guard {
    fn drop(&mut self) {
        // Locked first, so that a stopping server finds the query either open or closing.
        let mut closing = self.instance.closing.lock();
        let query = self.instance.open.lock().remove(&self.id);
        // Without a topology, a query ends when nobody takes its rows.
        let Some(query) = query.filter(|query| query.application.is_some()) else { return };
        let instance = Arc::clone(&self.instance);
        // To end a topology takes time that whoever drops this has not.
        let ending = std::thread::Builder::new().name("end of a query".to_owned());
        closing.retain(|thread| !thread.is_finished());
        match ending.spawn(move || query.close(&instance.admin)) {
            Ok(thread) => closing.push(thread),
            Err(error) => tracing::warn!(%error, "a query is not ended"),
        }
    }
}

impl Instance {
    pub(crate) fn rules(&self, properties: &Properties) -> PullRules {
        let is_on = |name: &str| properties.get(name).is_none_or(|value| value.eq_ignore_ascii_case("true"));
        PullRules {
            allows_scans: is_on("ksql.query.pull.table.scan.enabled"),
            allows_ranges: is_on("ksql.query.pull.range.scan.enabled"),
            allows_limits: is_on("ksql.query.pull.limit.clause.enabled"),
            has_partitions: self.config.answers_full_sql,
            reads_copies: properties
                .get("ksql.query.pull.enable.standby.reads")
                .is_some_and(|value| value.eq_ignore_ascii_case("true")),
            max_lag: properties.get(MAX_LAG).map_or(i64::MAX, |lag| lag.trim().parse().unwrap_or_default()),
        }
    }

    /// Begins to answer a query.
    ///
    /// # Errors
    /// [`RequestError`] if the request is no query, or one that cannot be answered.
    pub(crate) fn query(self: &Arc<Self>, request: &Request) -> Result<Answered, RequestError> {
        if let Some(after) = request.after {
            self.wait_for(after)?;
        }
        let change_overs = self.change_overs();
        let answered = self.query_now(request);
        if self.change_overs() == change_overs {
            return answered;
        }
        // It may read what was there before: that ends, or nothing more comes there.
        drop(answered);
        self.query_now(request)
    }

    fn query_now(self: &Arc<Self>, request: &Request) -> Result<Answered, RequestError> {
        let session = self.session(request);
        let (text, statements) = match session.parsed(&request.text) {
            Ok(parsed) => parsed,
            Err(error) => {
                let refused = RequestError::statement(error, &request.text);
                return self.in_full_sql(session, request, refused, false);
            }
        };
        let [parsed] = &statements[..] else {
            let message = format!("Expected exactly one KSQL statement; found {} instead", statements.len());
            return Err(RequestError::BadRequest(message));
        };
        match &parsed.statement {
            Statement::Query(query) => {
                self.authorize_topics(&request.caller, Operation::Read, sources(query), &session)?;
                match self.answer(query, parsed, (&session, &text), request) {
                    Err(refused) if is_beyond_pull(query) => {
                        self.in_full_sql(session, request, refused, true)
                    }
                    answered => answered.map(|answer| Answered::Rows(Box::new(answer))),
                }
            }
            Statement::Print(print) => {
                self.authorize(&request.caller, Operation::Read, Resource::Topic(&print.topic))?;
                let printed = self.print(print, &parsed.text, session.properties()).map(Answered::Lines);
                printed.map_err(|error| error.at(parsed.subject, &text, &parsed.text))
            }
            _ => Err(RequestError::Endpoint {
                message: "Only queries are answered here: other statements go to /ksql.".to_owned(),
                text: parsed.text.to_string(),
            }),
        }
    }

    /// Begins to answer a query that was read of a text.
    ///
    /// # Errors
    /// [`RequestError`] if it cannot be answered.
    pub(crate) fn answer(
        self: &Arc<Self>,
        query: &Query,
        parsed: &ParsedStatement,
        (session, text): (&Session, &str),
        request: &Request,
    ) -> Result<Answer, RequestError> {
        let refused = |error: &AnalysisError| {
            RequestError::statement(SqlError::in_text(error, text, &parsed.text), &parsed.text)
        };
        admit_query(query).map_err(|error| refused(&error))?;
        let properties = session.properties();
        let source = session.catalog().source(&query.from.name).cloned();
        if query.emit.is_none() {
            check_pull(query, source.as_deref(), self.rules(properties)).map_err(|error| refused(&error))?;
        }
        let planned = transient_query(query, session.catalog()).map_err(|error| {
            // What is wrong with a condition is followed by the condition.
            let condition =
                query.filter.as_ref().filter(|_| error.message.starts_with("Error in WHERE expression"));
            match condition {
                Some(condition) => {
                    let message = format!("{}\nStatement: {condition}", error.message);
                    refused(&AnalysisError { message, ..error })
                }
                None => refused(&error),
            }
        })?;
        let planned = Arc::new(planned);
        let place = query.emit.is_some().then(|| Arc::clone(&self.places).try_acquire_owned()).transpose();
        let place = place.map_err(|_| RequestError::TooManyQueries)?;
        let failed = |message: String| refused(&AnalysisError::new(message));
        match source {
            Some(source) if query.emit.is_none() && source.kind == SourceKind::Table => {
                self.pull(&planned, &source, (properties, request)).map_err(failed)
            }
            _ => {
                let asked = (&*parsed.text, request);
                let answer = self.read(&planned, query.emit.is_none(), properties, asked);
                answer.map(|answer| Answer { _place: place, ..answer }).map_err(failed)
            }
        }
    }

    /// Answers with the rows that a table has now.
    fn pull(
        self: &Arc<Self>,
        query: &Arc<TransientQuery>,
        source: &Source,
        asked: (&Properties, &Request),
    ) -> Result<Answer, String> {
        let rows = self.table_rows(query, source, asked)?;
        let id = format!("query_{}", rand::random::<u64>());
        let open = OpenQuery::of(asked.1);
        let answer = self.answer_of(id, query.columns.clone(), rows, open);
        Ok(Answer { limit: query.limit, shows_keys: true, end: AnswerEnd::Silent, ..answer })
    }

    /// Answers with what topics have now, or with what comes.
    fn read(
        self: &Arc<Self>,
        query: &Arc<TransientQuery>,
        ends_now: bool,
        properties: &Properties,
        (text, request): (&str, &Request),
    ) -> Result<Answer, String> {
        let topics = query.plan.topics();
        let skipped = skipped_topics(&query.plan, properties);
        let at_end = !skipped.is_empty() && !ends_now;
        // A table of change events needs a store for the columns that an update leaves out.
        let first = query.plan.sources()[0];
        let needs_store = first.has_change_events() && first.kind == SourceKind::Table && !ends_now;
        let number = rand::random::<u64>();
        let (sender, receiver) = mpsc::channel(query.plan.batch_limit().unwrap_or(ROWS));
        let mut id = format!("transient_{}_{number}", query.plan.sources()[0].name);
        let (problems, mut scanned) = (self.problems_of(&id, &query.plan, request), Arc::default());
        let application = match TopicScan::of(&problems, query)?.filter(|_| !needs_store) {
            Some(scan) => {
                scanned = scan.counts();
                if at_end
                    && properties
                        .get("ksql.query.push.v2.enabled")
                        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
                {
                    id = format!("SCALABLE_PUSH_QUERY_{number}");
                }
                let ends = ends(&self.admin, &topics).map_err(|error| error.to_string())?;
                let consumer = self
                    .config
                    .consumer(properties)
                    .and_then(Consumer::connect)
                    .map_err(|error| error.to_string())?;
                begin(&consumer, &ends, at_end)?;
                let open = |(partition, end): (TopicPartition, i64)| (end > 0).then_some((partition, end));
                let ends = ends_now.then(|| ends.into_iter().filter_map(open).collect());
                tokio::spawn(scan.run(consumer, ends, sender));
                None
            }
            None => {
                if ends_now {
                    return Err("Pull queries don't support this.".to_owned());
                }
                let config = self.push_config(&id, &query.plan, properties, &sender)?;
                let problems = problems.clone().with_keyed_topics(keyed_topics(&self.admin, &query.plan));
                let topology = push_topology(problems, query, properties, sender)?;
                if at_end {
                    skip_to_end(&self.admin, &config.application_id, &skipped)
                        .map_err(|error| error.to_string())?;
                }
                Some((Application::start(&topology, &config).map_err(|error| error.to_string())?, config))
            }
        };
        let watch = (!ends_now).then(|| Watch { query: Arc::clone(query), at_end, scanned, problems });
        let open = OpenQuery { text: text.to_owned(), application, watch, ..OpenQuery::of(request) };
        let answer = self.answer_of(id, query.columns.clone(), receiver, open);
        Ok(Answer { limit: query.limit, is_table: query.is_table(), ..answer })
    }

    /// Returns how the topology of a push query runs. A lasting error ends the answer.
    fn push_config(
        &self,
        id: &str,
        plan: &Node,
        properties: &Properties,
        rows: &mpsc::Sender<AnswerRow>,
    ) -> Result<StreamsConfig, String> {
        let config =
            streams_config((&self.config, &self.shared), application_id(&self.config, id), plan, properties);
        let mut config = config.map_err(|error| error.to_string())?;
        config.static_membership = false;
        let given = self.config.streams_properties(properties);
        if !given.contains_key("statestore.cache.max.bytes") && !given.contains_key("tidemill.emission") {
            config.emission = Emission::EveryUpdate;
        }
        let rows = rows.clone();
        config.thread_failures = ThreadFailureHandler::new(move |error| {
            tracing::warn!(%error, "a push query failed");
            if !is_lasting(error) {
                return ThreadFailureResponse::ReplaceThread;
            }
            let (rows, failure) = (rows.clone(), AnswerRow::failed(&error.to_string()));
            // The queue may be full, and the caller must not wait for the client.
            std::thread::spawn(move || rows.blocking_send(failure));
            ThreadFailureResponse::ShutDownClient
        });
        Ok(config)
    }

    /// Returns the collector of the problems of a transient query.
    pub(crate) fn problems_of(&self, query: &str, plan: &Node, request: &Request) -> Problems {
        let running = self.running();
        let others: Vec<&StartedQuery> = running.values().map(|other| &other.started).collect();
        self.problems.problems(query, plan, &others).with_tally(&request.tally)
    }

    pub(super) fn answer_of(
        self: &Arc<Self>,
        id: String,
        columns: Vec<SelectedColumn>,
        rows: mpsc::Receiver<AnswerRow>,
        open: OpenQuery,
    ) -> Answer {
        let (closed, tally) = (Arc::clone(&open.closed), Arc::clone(&open.tally));
        self.open.lock().insert(id.clone(), Arc::new(open));
        Answer {
            columns,
            shows_keys: false,
            is_table: false,
            limit: None,
            end: AnswerEnd::Spoken,
            rows,
            tally,
            closed,
            _guard: Guard { instance: Arc::clone(self), id: id.clone() },
            _place: None,
            id,
        }
    }

    /// Ends the queries that go on with a topic that its stream or table has left after a rebuild: nothing comes there any more.
    pub(crate) fn end_outdated(&self) {
        let is_outdated = |watch: &Watch| {
            let sources = watch.query.plan.sources();
            sources.into_iter().any(|source| self.has_moved(source))
        };
        let open = self.open.lock();
        let outdated = open.values().filter(|query| query.watch.as_ref().is_some_and(is_outdated));
        outdated.for_each(|query| query.closed.notify_one());
    }

    /// Ends a query that answers somebody; says whether there is such a one.
    ///
    /// # Errors
    /// [`RequestError::Forbidden`] if somebody else has asked it, and the caller may not alter the server.
    pub(crate) fn close_query(&self, caller: &Caller, id: &str) -> Result<bool, RequestError> {
        let query = self.open.lock().get(id).cloned();
        let Some(query) = query else { return Ok(false) };
        if query.caller != *caller {
            self.authorize(caller, Operation::Alter, Resource::Server)?;
        }
        query.closed.notify_one();
        Ok(true)
    }
}

/// Has a consumer begin with the first records, or with what comes next.
pub(crate) fn begin(
    consumer: &Consumer,
    ends: &BTreeMap<TopicPartition, i64>,
    at_end: bool,
) -> Result<(), String> {
    let partitions: Vec<TopicPartition> = ends.keys().cloned().collect();
    consumer.assign(partitions.clone()).map_err(|error| error.to_string())?;
    if !at_end {
        return consumer.seek_to_beginning(&partitions).map_err(|error| error.to_string());
    }
    ends.iter()
        .try_for_each(|(partition, end)| consumer.seek(partition, *end))
        .map_err(|error| error.to_string())
}
