//! Tracks the transient queries that are streaming rows to clients, and closes them.

use crate::analyzer::SelectedColumn;
use crate::catalog::Source;
use crate::engine::{AnswerRow, Tally};
use crate::server::access::Caller;
use crate::server::context::ServerContext;
use crate::server::describe::diagnostics::Watch;
use crate::server::persistent::running_query::forget;
use crate::server::request::{Request, RequestError};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tidemill_access::{Operation, Resource};
use tidemill_client::BlockingAdmin;
use tidemill_streams::{Application, StreamsConfig};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};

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

impl Answer {
    /// Keeps a push query slot until the answer is dropped.
    pub(super) fn holding(self, slot: Option<OwnedSemaphorePermit>) -> Self {
        Self { _place: slot, ..self }
    }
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
    queries: Arc<OpenQueries>,
    id: String,
}

impl Drop for Guard {
    fn drop(&mut self) {
        // Locked first, so that a stopping server finds the query either open or closing.
        let mut closing = self.queries.closing.lock();
        let query = self.queries.open.lock().remove(&self.id);
        // Without a topology, a query ends when nobody takes its rows.
        let Some(query) = query.filter(|query| query.application.is_some()) else { return };
        let queries = Arc::clone(&self.queries);
        // To end a topology takes time that whoever drops this has not.
        let ending = std::thread::Builder::new().name("end of a query".to_owned());
        closing.retain(|thread| !thread.is_finished());
        match ending.spawn(move || query.close(&queries.context.admin)) {
            Ok(thread) => closing.push(thread),
            Err(error) => tracing::warn!(%error, "a query is not ended"),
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

    pub(crate) fn answer_of(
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
            _guard: Guard { queries: Arc::clone(self), id: id.clone() },
            _place: None,
            id,
        }
    }

    /// Ends the queries that go on with a topic that its stream or table has left after a rebuild: nothing comes there any more.
    pub(crate) fn end_outdated(&self, has_moved: impl Fn(&Source) -> bool) {
        let is_outdated = |watch: &Watch| {
            let sources = watch.query.plan.sources();
            sources.into_iter().any(|source| has_moved(source))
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
