//! Tracks the transient queries that are streaming rows to clients, and closes them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_access::{Operation, Resource};
use tidemill_client::BlockingAdmin;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{AnswerRow, Tally};
use tidemill_streams::{Application, StreamsConfig};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};

use crate::server::access::Caller;
use crate::server::context::ServerContext;
use crate::server::describe::diagnostics::PushDiagnostics;
use crate::server::persistent::running_query::clean_up;
use crate::server::request::{Request, RequestError};

/// The number of rows buffered for a client.
pub(crate) const ROWS: usize = 1_000;
/// How long a query's topology may take to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// How a response ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResponseEnd {
    /// With its last row, as a pull query does.
    LastRow,
    /// With a `finalMessage`, as a push query does.
    FinalMessage,
}

/// The schema and row stream of a running transient query.
pub(crate) struct RowStream {
    pub(crate) id: String,
    pub(crate) columns: Vec<SelectedColumn>,
    /// Whether the schema marks the key columns.
    pub(crate) shows_keys: bool,
    /// Whether a row replaces the previous row with the same key.
    pub(crate) is_table: bool,
    pub(crate) limit: Option<u32>,
    pub(crate) end: ResponseEnd,
    pub(crate) rows: mpsc::Receiver<AnswerRow>,
    pub(crate) tally: Arc<Tally>,
    /// Notified when `/close-query`, a cutover or shutdown closes the query.
    pub(crate) closed: Arc<Notify>,
    /// Closes the query when dropped.
    _guard: OpenQueryGuard,
    /// The `ksql.max.push.queries` slot of a push query.
    _slot: Option<OwnedSemaphorePermit>,
}

impl RowStream {
    /// Keeps a push query slot until the row stream is dropped.
    pub(super) fn holding(self, slot: Option<OwnedSemaphorePermit>) -> Self {
        Self { _slot: slot, ..self }
    }
}

/// The streamed result of a query request.
pub(crate) enum QueryOutput {
    Rows(Box<RowStream>),
    /// The lines of `PRINT`.
    Lines(mpsc::Receiver<String>),
}

/// A transient query in progress.
#[derive(Default)]
pub(crate) struct OpenQuery {
    /// The caller that started the query.
    caller: Caller,
    tally: Arc<Tally>,
    /// The SQL text, or empty if `SHOW QUERIES` does not list the query.
    pub(crate) text: String,
    closed: Arc<Notify>,
    /// The temporary topology of a stateful push query.
    pub(crate) application: Option<(Application, StreamsConfig)>,
    /// The diagnostics of a push query.
    pub(crate) watch: Option<PushDiagnostics>,
}

impl OpenQuery {
    /// Creates the entry of a query without a topology or diagnostics.
    pub(crate) fn of(request: &Request) -> Self {
        Self { caller: request.caller.clone(), tally: Arc::clone(&request.tally), ..Self::default() }
    }

    /// Closes the query and deletes its state, internal topics and group.
    pub(crate) fn close(&self, admin: &BlockingAdmin) {
        self.closed.notify_one();
        if let Some((application, config)) = &self.application {
            application.close(CLOSE_TIMEOUT);
            clean_up(admin, config);
        }
    }
}

struct OpenQueryGuard {
    queries: Arc<OpenQueries>,
    id: String,
}

impl Drop for OpenQueryGuard {
    fn drop(&mut self) {
        // Locked first, so that a stopping server finds the query either open or closing.
        let mut closing = self.queries.closing.lock();
        let query = self.queries.open.lock().remove(&self.id);
        // A query without a topology stops when its row receiver is dropped.
        let Some(query) = query.filter(|query| query.application.is_some()) else { return };
        let queries = Arc::clone(&self.queries);
        // Closing a topology blocks, and this may run on a runtime thread.
        let ending = std::thread::Builder::new().name("close query".to_owned());
        closing.retain(|thread| !thread.is_finished());
        match ending.spawn(move || query.close(&queries.context.admin)) {
            Ok(thread) => closing.push(thread),
            Err(error) => tracing::warn!(%error, "cannot spawn a thread to close a push query"),
        }
    }
}

/// The transient queries in progress on this server.
pub(crate) struct OpenQueries {
    context: Arc<ServerContext>,
    /// By query id.
    open: Mutex<BTreeMap<String, Arc<OpenQuery>>>,
    /// Threads that close the topologies of finished push queries.
    closing: Mutex<Vec<JoinHandle<()>>>,
    push_slots: Arc<Semaphore>,
}

impl OpenQueries {
    pub(crate) fn new(context: Arc<ServerContext>) -> Self {
        let push_slots = Arc::new(Semaphore::new(context.config.max_push_queries));
        Self { context, open: Mutex::default(), closing: Mutex::default(), push_slots }
    }

    pub(crate) fn register(
        self: &Arc<Self>,
        id: String,
        columns: Vec<SelectedColumn>,
        rows: mpsc::Receiver<AnswerRow>,
        open: OpenQuery,
    ) -> RowStream {
        let closed = Arc::clone(&open.closed);
        let tally = Arc::clone(&open.tally);
        self.open.lock().insert(id.clone(), Arc::new(open));
        RowStream {
            columns,
            shows_keys: false,
            is_table: false,
            limit: None,
            end: ResponseEnd::FinalMessage,
            rows,
            tally,
            closed,
            _guard: OpenQueryGuard { queries: Arc::clone(self), id: id.clone() },
            _slot: None,
            id,
        }
    }

    /// Closes the push queries whose source has moved to a new topic after a rebuild. The old topic gets no
    /// more records. The same applies to a view or table that was replaced with other columns.
    pub(crate) fn end_outdated(&self, has_moved: impl Fn(&Source) -> bool) {
        let is_outdated = |watch: &PushDiagnostics| {
            let sources = watch.query.plan.sources();
            sources.into_iter().any(|source| has_moved(source))
        };
        let open = self.open.lock();
        let outdated = open.values().filter(|query| query.watch.as_ref().is_some_and(is_outdated));
        outdated.for_each(|query| query.closed.notify_one());
    }

    /// Closes a transient query, and returns whether it existed.
    ///
    /// # Errors
    /// [`RequestError::Forbidden`] if another caller started the query and this one may not alter the server.
    pub(crate) fn close_query(&self, caller: &Caller, id: &str) -> Result<bool, RequestError> {
        let query = self.open.lock().get(id).cloned();
        let Some(query) = query else { return Ok(false) };
        if !query.caller.is_same_as(caller) {
            self.context.access.authorize(caller, Operation::Alter, Resource::Server)?;
        }
        query.closed.notify_one();
        Ok(true)
    }

    /// Reserves one of the `ksql.max.push.queries` slots.
    pub(crate) fn reserve_push_slot(&self) -> Result<OwnedSemaphorePermit, RequestError> {
        Arc::clone(&self.push_slots).try_acquire_owned().map_err(|_| RequestError::TooManyQueries)
    }

    pub(crate) fn get(&self, id: &str) -> Option<Arc<OpenQuery>> {
        self.open.lock().get(id).cloned()
    }

    pub(crate) fn all(&self) -> BTreeMap<String, Arc<OpenQuery>> {
        self.open.lock().clone()
    }

    /// Closes all queries, and waits for those that are already closing.
    pub(crate) fn stop(&self) {
        let open = std::mem::take(&mut *self.open.lock());
        std::thread::scope(|scope| {
            open.values().for_each(|query| drop(scope.spawn(move || query.close(&self.context.admin))));
        });
        // A process that exits while RocksDB is in use may abort, and would leave the query's internal topics behind.
        let closing = std::mem::take(&mut *self.closing.lock());
        for thread in closing {
            if thread.join().is_err() {
                tracing::error!("a thread panicked while closing a push query");
            }
        }
    }
}
