//! The rows that a table has now, wherever they are: each server reads its own, as they were when it began.
//!
//! There is an answer when the first rows are read that are here, and other servers have begun to answer: what is wrong is mostly known by
//! then. The others are read as they are taken.
//!
//! A table that no query keeps, made by `CREATE TABLE` over a topic, is read from there, whichever server is asked. ksqlDB refuses that.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{Consumer, Properties};
use tidemill_streams::ApplicationState;
use tokio::sync::mpsc;
use tokio::task::{block_in_place, spawn_blocking};
use tokio::time::error::Elapsed;
use tokio::time::timeout;

use super::routing::SharedTable;
use crate::analyzer::TransientQuery;
use crate::batch::History;
use crate::catalog::Source;
use crate::engine::{AnswerRow, Pages, TopicScan};
use crate::engine::{PullRules, QueryError};
use crate::server::cluster::forwarding;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::keys::MAX_LAG;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::running_query::ends;
use crate::server::request::Request;
use crate::server::transient::open_queries::ROWS;
use crate::server::transient::push::begin;

/// How long a query that was just started may take until its table can be asked.
const START_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a row may wait to be taken: until the last one is, the disk has what the table was.
const PATIENCE: Duration = Duration::from_secs(60);

/// What was read so far.
#[derive(Default)]
pub(super) struct Begun {
    rows: Vec<AnswerRow>,
    /// What servers have yet.
    rest: Vec<Pages>,
}

impl Begun {
    /// Reads the first rows of a server.
    pub(crate) fn of(pages: Pages) -> Result<Self, QueryError> {
        let mut pages = pages.peekable();
        let mut begun = Self { rows: pages.next().transpose()?.unwrap_or_default(), rest: Vec::new() };
        if pages.peek().is_some() {
            begun.rest.push(Box::new(pages));
        }
        Ok(begun)
    }

    /// Leaves all rows of a server to be read as they are taken.
    pub(crate) fn later(pages: Pages) -> Self {
        Self { rows: Vec::new(), rest: vec![pages] }
    }

    /// Adds what was read of another one.
    pub(crate) fn add(&mut self, other: Self) {
        self.rows.extend(other.rows);
        self.rest.extend(other.rest);
    }

    /// Returns how many rows were read.
    pub(crate) fn count(&self) -> usize {
        self.rows.len()
    }

    fn hand_out(self) -> mpsc::Receiver<AnswerRow> {
        let least = if self.rest.is_empty() { 1 } else { ROWS };
        let (sender, receiver) = mpsc::channel(self.rows.len().max(least));
        for row in self.rows {
            // There is a place for each.
            let _ = sender.try_send(row);
        }
        for pages in self.rest {
            tokio::spawn(hand_out(pages, sender.clone()));
        }
        receiver
    }
}

/// Sends rows; says whether somebody takes them.
///
/// # Errors
/// That one of them waits for too long.
async fn send(rows: &mpsc::Sender<AnswerRow>, page: Vec<AnswerRow>) -> Result<bool, Elapsed> {
    for row in page {
        // Most have a place at once, and need no timer.
        let Err(left) = rows.try_send(row) else { continue };
        if timeout(PATIENCE, rows.send(left.into_inner())).await?.is_err() {
            return Ok(false);
        }
    }
    Ok(!rows.is_closed())
}

/// Reads the rows of one server as they are taken.
async fn hand_out(mut pages: Pages, rows: mpsc::Sender<AnswerRow>) {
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
                break format!("nobody has taken the next rows for {PATIENCE:?}");
            }
        }
    };
    // Nobody may listen any more.
    let _ = rows.send(AnswerRow::failed(&failure)).await;
}

/// Reads the current rows of tables.
pub(crate) struct PullQueries {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) engine: Arc<History>,
}

impl PullQueries {
    /// Returns the rows that a table has now, wherever they are. A thread that serves everybody has another take its place before it waits.
    ///
    /// # Errors
    /// Why it cannot be asked, in the words of ksqlDB.
    pub(crate) fn table_rows(
        &self,
        query: &Arc<TransientQuery>,
        source: &Source,
        (properties, request): (&Properties, &Request),
    ) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let moved = || QueryError::CuttingOver { name: source.name.to_string() };
        let asked_topic = forwarding::asked_topic(request);
        if asked_topic.is_some_and(|topic| *topic != *source.topic.name) {
            return Err(moved());
        }
        let keeper = self.persistent.keeper(source);
        let kept = keeper.as_ref().map(|running| running.kept()).transpose();
        let kept = kept.map_err(|error| QueryError::NotStarted { reason: error.to_string() })?.flatten();
        let rules = self.rules(properties);
        // Other servers ask for parts of tables that are kept.
        let may_read_topic = self.context.config.answers_full_sql && rules.allows_scans;
        if kept.is_none() && asked_topic.is_none() && may_read_topic && !request.must_not_wait {
            return Ok(Begun::of(self.latest_rows(query, source, request)?)?.hand_out());
        }
        let (kept, application) = kept.ok_or_else(|| {
            let name = &source.name;
            QueryError::NotQueryable { name: name.to_string() }
        })?;
        if let Some(keeper) = &keeper {
            let name = &source.name;
            if let Some(error) = keeper.lasting_error() {
                let message = QueryError::MaintainerFailing { name: name.to_string(), error };
                // Its state would pass for a current copy of the database, or is not open.
                if source.has_change_events() || application.state() == ApplicationState::Starting {
                    return Err(message);
                }
                request.inherited.note(&message.to_string());
            }
            for warning in keeper.tally().warnings() {
                request.inherited.note(&format!("in the query that maintains `{name}`, {warning}"));
            }
        }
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
            request,
            topic: &source.topic.name,
            rules,
            own: self.context.listens_at(),
        };
        let begun = table.begin()?;
        // A query that has ended meanwhile may have had no rows any more.
        if self.commands.has_moved(source) {
            return Err(moved());
        }
        Ok(begun.hand_out())
    }

    /// Reads the last row of each key from the topic of a table, as long as somebody waits for them.
    fn latest_rows(
        &self,
        query: &Arc<TransientQuery>,
        source: &Source,
        request: &Request,
    ) -> Result<Pages, QueryError> {
        let problems = self.persistent.problems_of("pull query", &query.plan, request);
        let scan = TopicScan::of(&problems, query)?.ok_or(QueryError::UnsupportedPull)?;
        let mut ends = ends(&self.context.admin, &[&*source.topic.name])?;
        let consumer = self
            .context
            .config
            .consumer(&self.commands.properties(&request.properties))
            .and_then(Consumer::connect)?;
        begin(&consumer, &ends, false)?;
        ends.retain(|_, end| *end > 0);
        let memory = self.engine.memory();
        let take_memory = |bytes: usize| {
            if request.is_abandoned() { Err(QueryError::Abandoned) } else { memory(bytes) }
        };
        let latest = self.engine.wait_for(scan.latest(consumer, ends, &take_memory));
        let latest = latest.map_err(|reason| QueryError::TopicScan {
            name: source.name.to_string(),
            reason: Box::new(reason),
        })?;
        let mut rows = latest.into_iter();
        Ok(Box::new(std::iter::from_fn(move || {
            // The memory is taken until there are no more rows.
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
            has_partitions: self.context.config.answers_full_sql,
            reads_copies: properties
                .get("ksql.query.pull.enable.standby.reads")
                .is_some_and(|value| value.eq_ignore_ascii_case("true")),
            max_lag: properties.get(MAX_LAG).map_or(i64::MAX, |lag| lag.trim().parse().unwrap_or_default()),
        }
    }
}
