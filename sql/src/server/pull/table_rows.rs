//! Reads the current rows of a table from all servers. Each server reads a snapshot of its own partitions.
//!
//! The response starts once the first local rows have been read and the other servers have started to
//! respond, because most errors are known by then. The remaining rows are read as the client consumes them.
//!
//! A table that no query materializes, such as a plain `CREATE TABLE` over a topic, is read from its topic by
//! the receiving server. ksqlDB rejects such queries. So is a view that only appends.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{Consumer, IsolationLevel, Properties};
use tidemill_sql_ksql::analyzer::TransientQuery;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{AnswerRow, KeyPartitions, Pages, TopicScan};
use tidemill_sql_ksql::engine::{PullRules, QueryError};
use tidemill_sql_standard::{BatchEngine, Offsets};
use tidemill_streams::{ApplicationState, StateError};
use tokio::sync::mpsc;
use tokio::task::{block_in_place, spawn_blocking};
use tokio::time::error::Elapsed;
use tokio::time::timeout;

use super::epochs::ViewRead;
use super::routing::SharedTable;
use crate::server::cluster::forwarding;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::keys::MAX_LAG;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::running_query::RunningQuery;
use crate::server::persistent::topic_offsets::ends;
use crate::server::request::Request;
use crate::server::statements::table_logs::note_lost_rows;
use crate::server::transient::open_queries::ROWS;
use crate::server::transient::push::begin;
use crate::session::Stage;

/// How long a pull query waits for the table's query to start running.
const START_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the client may take to accept a row. The store snapshot occupies disk space until the last row is
/// sent.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);

/// How often, and at what interval, a read is tried while one query takes over from another.
const MAX_RETRIES: usize = 300;
const PAUSE: Duration = Duration::from_millis(50);

/// The query that holds the rows of a table.
struct ServingQuery {
    id: Arc<str>,
    /// `None` if the table is read from its topic.
    maintainer: Option<Arc<RunningQuery>>,
    /// What all servers must agree on: the topic, or the id of a query that has replaced another on the same topic.
    revision: Arc<str>,
    /// Whether other servers may be at another stage of a replacement.
    is_changing: bool,
}

/// A result whose first rows have been read.
#[derive(Default)]
pub(super) struct StartedRead {
    rows: Vec<AnswerRow>,
    /// The unread pages of each server.
    rest: Vec<Pages>,
}

impl StartedRead {
    /// Reads the first page of one server.
    pub(crate) fn of(pages: Pages) -> Result<Self, QueryError> {
        let mut pages = pages.peekable();
        let mut begun = Self { rows: pages.next().transpose()?.unwrap_or_default(), rest: Vec::new() };
        if pages.peek().is_some() {
            begun.rest.push(Box::new(pages));
        }
        Ok(begun)
    }

    /// Defers reading all pages of one server until the client consumes them.
    pub(crate) fn later(pages: Pages) -> Self {
        Self { rows: Vec::new(), rest: vec![pages] }
    }

    /// Appends the result of another server.
    pub(crate) fn add(&mut self, other: Self) {
        self.rows.extend(other.rows);
        self.rest.extend(other.rest);
    }

    /// Returns the number of rows read so far.
    pub(crate) fn count(&self) -> usize {
        self.rows.len()
    }

    fn stream_rows(self) -> mpsc::Receiver<AnswerRow> {
        let least = if self.rest.is_empty() { 1 } else { ROWS };
        let (sender, receiver) = mpsc::channel(self.rows.len().max(least));
        for row in self.rows {
            // The channel has capacity for every row.
            let _ = sender.try_send(row);
        }
        for pages in self.rest {
            tokio::spawn(stream_rows(pages, sender.clone()));
        }
        receiver
    }
}

/// Sends a page of rows, and returns whether the receiver is still open.
///
/// # Errors
/// [`Elapsed`] if the receiver does not accept a row in time.
async fn send(rows: &mpsc::Sender<AnswerRow>, page: Vec<AnswerRow>) -> Result<bool, Elapsed> {
    for row in page {
        // Most rows fit immediately and need no timer.
        let Err(left) = rows.try_send(row) else { continue };
        if timeout(SEND_TIMEOUT, rows.send(left.into_inner())).await?.is_err() {
            return Ok(false);
        }
    }
    Ok(!rows.is_closed())
}

/// Streams the pages of one server as the client consumes them.
async fn stream_rows(mut pages: Pages, rows: mpsc::Sender<AnswerRow>) {
    let failure = loop {
        let page = match spawn_blocking(move || (pages.next(), pages)).await {
            Ok((None, _)) => return,
            Ok((Some(Ok(page)), rest)) => {
                pages = rest;
                page
            }
            Ok((Some(Err(reason)), _)) => break reason.to_string(),
            Err(error) => break error.to_string(),
        };
        match send(&rows, page).await {
            Ok(true) => {}
            Ok(false) => return,
            Err(_) => {
                drop(pages);
                break format!("the client has not read any rows for {} seconds", SEND_TIMEOUT.as_secs());
            }
        }
    };
    // The client may have disconnected.
    let _ = rows.send(AnswerRow::failed(&failure)).await;
}

/// Reads the current rows of tables.
pub(crate) struct PullQueries {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) engine: Arc<BatchEngine>,
}

impl PullQueries {
    /// Returns the current rows of a table from all servers. Blocking calls use `block_in_place`, so a
    /// runtime thread may call it.
    ///
    /// # Errors
    /// [`QueryError`] if the table is not queryable or is temporarily unavailable.
    pub(crate) fn table_rows(
        &self,
        query: &Arc<TransientQuery>,
        source: &Source,
        properties: &Properties,
        request: &Request,
    ) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let mut retries = 0;
        loop {
            let server = self.serving(source, request)?;
            let rows = self.read(query, &server, properties, request);
            // A query that was replaced meanwhile has stopped, so its rows may be incomplete.
            let is_current = |running: &Arc<RunningQuery>| {
                self.persistent.get(&server.id).is_some_and(|now| Arc::ptr_eq(&now, running))
            };
            let has_stopped = source.is_read_only && !server.maintainer.as_ref().is_none_or(is_current);
            if !has_stopped && !matches!(rows, Err(QueryError::RemoteServer { .. }) if server.is_changing) {
                return rows;
            }
            if retries == MAX_RETRIES / 5 || request.must_not_wait || self.commands.has_moved(source) {
                return rows.and(Err(QueryError::CuttingOver { name: source.name.to_string() }));
            }
            retries += 1;
            block_in_place(|| std::thread::sleep(PAUSE));
        }
    }

    /// Returns the query of a view that runs in epochs, and waits for one that restarts. Returns `None` for any other name.
    pub(super) fn view_in_epochs(
        &self,
        name: &str,
        request: &Request,
    ) -> Result<Option<Arc<RunningQuery>>, QueryError> {
        let session = self.commands.current();
        let runs_in_epochs = session.serving_query(name).is_some_and(|(_, started)| started.runs_in_epochs());
        match session.catalog().source(name).filter(|_| runs_in_epochs) {
            Some(view) => Ok(self.serving(view, request)?.maintainer),
            None => Ok(None),
        }
    }

    /// Finds the query that holds the rows of a table, and waits for one that is being handed over.
    fn serving(&self, source: &Source, request: &Request) -> Result<ServingQuery, QueryError> {
        let name = || source.name.to_string();
        for _ in 0..MAX_RETRIES {
            let session = self.commands.current();
            let Some((id, started)) = session.serving_query(&source.name).filter(|_| source.is_read_only)
            else {
                let maintainer = self.persistent.maintainer(source);
                return Ok(ServingQuery {
                    id: "".into(),
                    maintainer,
                    revision: Arc::clone(&source.topic.name),
                    is_changing: false,
                });
            };
            let running = self.persistent.get(id).filter(|running| running.runs(started));
            let revision = Arc::clone(if started.is_successor { id } else { &source.topic.name });
            let is_changing = started.is_successor || session.replacement_of(&source.name).is_some();
            let serving = |maintainer| ServingQuery {
                id: Arc::clone(id),
                maintainer,
                revision: Arc::clone(&revision),
                is_changing,
            };
            match started.stage() {
                _ if self.commands.has_moved(source) => return Err(QueryError::CuttingOver { name: name() }),
                // The table is read from its topic meanwhile, unless its query has to report an error.
                Some(Stage::Loading)
                    if !source.is_keyless()
                        && running.as_ref().is_none_or(|running| running.state() != "ERROR") =>
                {
                    return Ok(serving(None));
                }
                Some(Stage::Loading)
                    if running.as_ref().is_some_and(|running| running.state() == "ERROR") =>
                {
                    return Ok(serving(running));
                }
                Some(Stage::Handover | Stage::Loading) => {}
                // The topic of a view in epochs can end within an epoch.
                _ if running.is_some() || !(started.is_successor || started.runs_in_epochs()) => {
                    return Ok(serving(running));
                }
                _ => {}
            }
            if request.must_not_wait {
                break;
            }
            block_in_place(|| std::thread::sleep(PAUSE));
        }
        Err(QueryError::Restoring { name: name() })
    }

    fn read(
        &self,
        query: &Arc<TransientQuery>,
        server: &ServingQuery,
        properties: &Properties,
        request: &Request,
    ) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let source = &**query.plan.sources()[0];
        let moved = || QueryError::CuttingOver { name: source.name.to_string() };
        let forwarded_topic = forwarding::forwarded_topic(request);
        if forwarded_topic.is_some_and(|topic| *topic != *server.revision) {
            return Err(moved());
        }
        let maintainer = &server.maintainer;
        for notice in self.persistent.notices(&source.name) {
            request.inherited.note(&notice);
        }
        let kept = maintainer.as_ref().map(|running| running.kept()).transpose();
        let kept = kept.map_err(|error| QueryError::NotStarted { reason: error.to_string() })?.flatten();
        let rules = self.rules(properties);
        // A forwarded query reads only materialized partitions, never the topic.
        let may_scan = (self.context.config.batch_enabled || source.is_view()) && rules.allows_scans;
        let may_read_topic = may_scan && forwarded_topic.is_none() && !request.must_not_wait;
        if let Some(maintainer) =
            maintainer.as_ref().filter(|_| kept.is_some() || (may_read_topic && source.is_view()))
        {
            let is_starting =
                kept.is_some_and(|(_, application)| application.state() == ApplicationState::Starting);
            self.inherit_error(maintainer, is_starting, source, request)?;
        }
        let view = maintainer.as_ref().map(|running| ViewRead::of(self, running, properties, request));
        let view = view.transpose()?.flatten();
        let inherit_warnings =
            || maintainer.iter().for_each(|running| self.inherit_warnings(running, request));
        let Some((kept, application)) = kept else {
            return match (may_read_topic, maintainer.is_some() && source.is_view()) {
                (true, true) => {
                    self.appended_rows(query, view.as_ref(), request).inspect(|_| inherit_warnings())
                }
                (true, false) => {
                    Ok(StartedRead::of(self.latest_rows(query, source, request)?)?.stream_rows())
                }
                (false, _) => Err(QueryError::NotQueryable { name: source.name.to_string() }),
            };
        };
        let mut state = application.state();
        if state == ApplicationState::Starting && !request.must_not_wait {
            state = block_in_place(|| application.wait_until_running(START_TIMEOUT));
        }
        if state == ApplicationState::Starting {
            return Err(QueryError::Restoring { name: source.name.to_string() });
        }
        let table = SharedTable {
            query,
            kept,
            application,
            view,
            request,
            topic: &server.revision,
            rules,
            own: self.context.advertised_address(),
            http: &self.context.config.http,
        };
        // A store that closes during the read belongs to a query that restarts.
        let begun = table.begin().map_err(|error| match error {
            QueryError::State(StateError::NotOpen { .. }) => {
                QueryError::Restoring { name: source.name.to_string() }
            }
            other => other,
        })?;
        inherit_warnings();
        // If a rebuild cut over meanwhile, the old query has stopped and its rows may be incomplete.
        if self.commands.has_moved(source) {
            return Err(moved());
        }
        Ok(begun.stream_rows())
    }

    /// Prepares a scan of a table's topic, and returns it with its consumer and its end offsets.
    fn topic_scan(
        &self,
        query: &Arc<TransientQuery>,
        source: &Source,
        request: &Request,
    ) -> Result<(TopicScan, Consumer, Offsets), QueryError> {
        let problems = self.persistent.problems_of("pull query", &query.plan, request);
        let scan = TopicScan::of(&problems, query)?.ok_or(QueryError::UnsupportedPull)?;
        note_lost_rows(&self.context.inspector, source, &request.tally)?;
        let mut ends = ends(&self.context.admin, &[&*source.topic.name])?;
        let mut config = self.context.config.consumer(&self.commands.properties(&request.properties))?;
        if source.has_transactions() {
            config.isolation_level = IsolationLevel::ReadCommitted;
        }
        let consumer = Consumer::connect(config)?;
        if source.is_owned() {
            // A reader does not wait for the open transaction of a writer, which may be its own statement.
            let partitions: Vec<_> = ends.keys().cloned().collect();
            ends = block_in_place(|| consumer.blocking().end_offsets(&partitions))?.into_iter().collect();
        }
        begin(&consumer, &ends, false)?;
        ends.retain(|_, end| *end > 0);
        Ok((scan, consumer, ends))
    }

    /// Streams the rows of a view that only appends, so that no record replaces another.
    fn appended_rows(
        &self,
        query: &Arc<TransientQuery>,
        view: Option<&ViewRead<'_>>,
        request: &Request,
    ) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let cut = view.map(ViewRead::topic_ends).transpose()?;
        let (scan, consumer, mut ends) = self.topic_scan(query, query.plan.sources()[0], request)?;
        if let Some(cut) = cut {
            ends.iter_mut().for_each(|(partition, end)| *end = cut.offset(partition.partition).min(*end));
            ends.retain(|_, end| *end > 0);
        }
        let (sender, rows) = mpsc::channel(ROWS);
        tokio::spawn(scan.run(consumer, Some(ends), sender));
        Ok(rows)
    }

    /// Reads the latest row of each key from a table's topic. Stops if the client disconnects.
    fn latest_rows(
        &self,
        query: &Arc<TransientQuery>,
        source: &Source,
        request: &Request,
    ) -> Result<Pages, QueryError> {
        let (scan, consumer, ends) = self.topic_scan(query, source, request)?;
        let key_check = KeyPartitions::of(source, consumer.assignment().len())?;
        let memory = self.engine.memory();
        let take_memory = |bytes: usize| {
            if request.is_abandoned() { Err(QueryError::Abandoned) } else { memory(bytes) }
        };
        let latest = self.engine.wait_for(scan.latest(consumer, ends, key_check, &take_memory));
        let latest = latest.map_err(|reason| QueryError::TopicScan {
            name: source.name.to_string(),
            reason: Box::new(reason),
        })?;
        let mut rows = latest.into_iter();
        Ok(Box::new(std::iter::from_fn(move || {
            // The iterator holds the memory reservation until it is dropped.
            let _ = &memory;
            let page: Vec<AnswerRow> = rows.by_ref().take(ROWS).collect();
            (!page.is_empty()).then_some(Ok(page))
        })))
    }

    pub(crate) fn rules(&self, properties: &Properties) -> PullRules {
        let is_on = |name: &str| properties.get(name).is_none_or(|value| value.eq_ignore_ascii_case("true"));
        PullRules {
            allows_scans: is_on("ksql.query.pull.table.scan.enabled"),
            allows_ranges: is_on("ksql.query.pull.range.scan.enabled"),
            allows_limits: is_on("ksql.query.pull.limit.clause.enabled"),
            has_partitions: self.context.config.batch_enabled,
            reads_standbys: properties
                .get("ksql.query.pull.enable.standby.reads")
                .is_some_and(|value| value.eq_ignore_ascii_case("true")),
            max_lag: properties.get(MAX_LAG).map_or(i64::MAX, |lag| lag.trim().parse().unwrap_or_default()),
        }
    }
}
