//! One server of a service: it executes what the command log says, and runs the queries that come of it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, RwLock};
use serde_json::Value as Json;
use tidemill_access::Authorizer;
use tidemill_client::{Admin, AdminConfig, BlockingAdmin, BlockingProducer, Producer, Properties};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use super::cluster::membership::{TERMINATE, TERMINATED};
use super::commands::log::{self, Command, CommandLogError, CommandReader, CommandWriter, LoggedCommand};
use super::commands::status::CommandStatus;
use super::config::SqlServerConfig;
use super::keys::full_name;
use super::processing_log::{self, ProcessingLog};
use super::transient::executor::OpenQuery;
use super::persistent::rebuilds::CHANGE_OVER;
use super::request::{Request, RequestError};
use super::persistent::running_query::{Host, RunningQuery, Shared};
use crate::batch::History;
use crate::catalog::Source;
use crate::engine::{Session, SqlError, StartedQuery};

/// How long it is waited for the next command before something else is looked at.
const LOOK: Duration = Duration::from_millis(250);
/// The longest pause between two attempts to read commands; each is twice as long as the one before.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// How many looks without a command are between two attempts to start a query that failed to.
const LOOKS_BETWEEN_STARTS: u32 = 20;
/// How long it may take to execute a command.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long it is tried to ask the cluster for what an answer can do without.
const LITTLE_PATIENCE: Duration = Duration::from_secs(3);
/// How many statements may wait for topics at the same time: each has a thread of those that answer everybody.
const MAX_WAITING: usize = 16;
/// How many failures are remembered for those who wait for them.
const MAX_FAILURES: usize = 1_000;

/// What the commands come to that were executed so far.
struct Progress {
    /// Its properties are those that hold for a request without any of its own.
    session: Arc<Session>,
    /// How many rebuilds have changed over.
    change_overs: usize,
    /// The offset of the next command.
    next: i64,
    /// Why no more commands are read, for now or for good.
    problem: Option<String>,
    /// Whether it is for good.
    reads_no_more: bool,
    failures: BTreeMap<i64, SqlError>,
    /// What became of the last command with each id.
    statuses: BTreeMap<String, CommandStatus>,
}

impl Progress {
    /// Returns what became of the command at an offset once that is settled: what is in the log is executed as soon as it is read.
    fn outcome(&self, offset: i64) -> Option<Result<(), RequestError>> {
        match &self.problem {
            _ if self.next > offset => Some(Ok(())),
            Some(problem) if self.reads_no_more => Some(Err(RequestError::Failed(problem.clone()))),
            _ => None,
        }
    }
}

/// See the module.
pub(crate) struct Instance {
    pub(super) config: SqlServerConfig,
    /// Decides who may do what; `access` asks it.
    pub(super) authorizer: Authorizer,
    pub(super) admin: BlockingAdmin,
    /// The same with little patience.
    pub(super) hasty_admin: BlockingAdmin,
    pub(super) producer: BlockingProducer,
    cluster_id: String,
    /// Where other servers reach it.
    address: String,
    log: CommandWriter,
    /// Takes what goes wrong with single records.
    pub(super) problems: ProcessingLog,
    /// What its queries share.
    pub(super) shared: Shared,
    progress: Mutex<Progress>,
    advanced: Condvar,
    /// The queries that run, by id.
    pub(super) running: RwLock<BTreeMap<Arc<str>, Arc<RunningQuery>>>,
    /// The queries that answer somebody, by id.
    pub(super) open: Mutex<BTreeMap<String, Arc<OpenQuery>>>,
    /// Threads that close the topologies of finished push queries.
    pub(super) closing: Mutex<Vec<JoinHandle<()>>>,
    /// A place for each query that may go on at the same time.
    pub(super) places: Arc<Semaphore>,
    /// A place for each statement that may wait for a topic at the same time.
    pub(super) waiting: Semaphore,
    pub(super) is_stopping: AtomicBool,
    /// Answers queries in full SQL.
    pub(super) history: History,
}

impl Instance {
    /// Executes all commands that there are, and returns with what reads those that follow. Queries in full SQL run on these threads.
    pub(super) fn open(
        config: SqlServerConfig,
        authorizer: Authorizer,
        address: SocketAddr,
        threads: Handle,
    ) -> Result<(Arc<Self>, CommandReader), CommandLogError> {
        let (log, mut reader) = log::open(&config)?;
        let failed = |error: &dyn std::fmt::Display| CommandLogError::client(&error.to_string());
        let admin = config.admin().and_then(Admin::connect).map_err(|error| failed(&error))?.blocking();
        let hasty = config.admin().map(|admin| AdminConfig { api_timeout: LITTLE_PATIENCE, ..admin });
        let hasty_admin = hasty.and_then(Admin::connect).map_err(|error| failed(&error))?.blocking();
        let producer =
            config.producer().and_then(Producer::connect).map_err(|error| failed(&error))?.blocking();
        let cluster_id = admin.describe_cluster().map_err(|error| failed(&error))?.cluster_id;
        let mut session = Session::new(&config.shared());
        if let Some(stream) = processing_log::stream(&config)
            && let Err(error) = session.execute(&stream)
        {
            tracing::warn!(%error, "there is no stream of the processing log");
        }
        session.set_number(0);
        let problems = ProcessingLog::open(&config, &admin, &producer);
        let progress = Progress {
            session: Arc::new(session),
            change_overs: 0,
            next: 0,
            problem: None,
            reads_no_more: false,
            failures: BTreeMap::new(),
            statuses: BTreeMap::new(),
        };
        let history = History::new(config.history, threads);
        let address = config.advertised.clone().unwrap_or_else(|| address.to_string());
        let instance = Arc::new(Self {
            places: Arc::new(Semaphore::new(config.max_push_queries)),
            waiting: Semaphore::new(MAX_WAITING),
            shared: Shared::new(&config),
            config,
            authorizer,
            admin,
            hasty_admin,
            producer,
            cluster_id,
            address,
            log,
            problems,
            progress: Mutex::new(progress),
            advanced: Condvar::new(),
            running: RwLock::default(),
            open: Mutex::default(),
            closing: Mutex::default(),
            is_stopping: AtomicBool::new(false),
            history,
        });
        let end = reader.end()?;
        let mut commands: Vec<LoggedCommand> = Vec::new();
        while commands.last().map_or(0, |last| last.offset + 1) < end {
            commands.extend(reader.read(LOOK)?);
        }
        instance.execute_commands(commands);
        Ok((instance, reader))
    }

    /// Executes commands as they come, until the server stops or one of them cannot be read.
    pub(super) fn follow(&self, reader: &mut CommandReader) {
        let (mut looks, mut pause) = (0, LOOK);
        while !self.is_stopping.load(Ordering::Acquire) {
            let commands = match reader.read(LOOK) {
                Ok(commands) => commands,
                Err(error) => {
                    self.note_unread(&error);
                    if !error.may_pass {
                        return;
                    }
                    std::thread::sleep(pause);
                    pause = (pause * 2).min(LONGEST_PAUSE);
                    continue;
                }
            };
            pause = LOOK;
            self.progress.lock().problem = None;
            looks += 1;
            if !commands.is_empty() || looks >= LOOKS_BETWEEN_STARTS {
                looks = 0;
                self.execute_commands(commands);
            }
        }
    }

    /// Has statements refused that would not be executed here, until commands are read again.
    fn note_unread(&self, error: &CommandLogError) {
        let problem = error.to_string();
        let mut progress = self.progress.lock();
        progress.reads_no_more = !error.may_pass;
        let known = progress.problem.replace(problem.clone());
        drop(progress);
        if known.as_ref() != Some(&problem) {
            tracing::error!(%error, "statements of this service are not followed");
        }
        self.advanced.notify_all();
    }

    /// Makes sure that commands are read: what is written would not be executed here otherwise.
    ///
    /// # Errors
    /// [`RequestError::Failed`] with what is in the way.
    pub(crate) fn check_commands(&self) -> Result<(), RequestError> {
        let problem = self.progress.lock().problem.clone();
        problem.map_or(Ok(()), |problem| Err(RequestError::Failed(problem)))
    }

    /// Executes commands, then has the queries run that there are now.
    fn execute_commands(&self, commands: Vec<LoggedCommand>) {
        // Only one thread does this: nobody else changes the session.
        let mut session = Session::clone(&self.progress.lock().session);
        let (mut next, mut failures, mut statuses, mut change_overs) = (None, Vec::new(), Vec::new(), 0);
        for LoggedCommand { offset, id, command } in commands {
            let is_end = command.statement == TERMINATE;
            session = if is_end {
                Session::new(&self.config.shared())
            } else {
                session.with_properties(&command.properties)
            };
            session.set_number(usize::try_from(offset).unwrap_or_default());
            let executed = match command.statement.strip_prefix(CHANGE_OVER) {
                _ if is_end => Ok(CommandStatus::done(TERMINATED, None)),
                Some(id) => {
                    session.change_over(id);
                    change_overs += 1;
                    Ok(CommandStatus::done("Query has caught up and changed over.", Some(id.into())))
                }
                None => session
                    .execute_again(&command.statement)
                    .map(|statement| CommandStatus::of(&statement, &session, offset)),
            };
            let status = executed.unwrap_or_else(|error| {
                tracing::warn!(offset, %error, "a statement was overtaken by another and has no effect");
                let status = CommandStatus::failed(&error);
                failures.push((offset, error));
                status
            });
            statuses.push((id, status));
            next = Some(offset + 1);
        }
        let mut properties = self.config.shared();
        properties.extend(session.system().iter().map(|(name, value)| (full_name(name), value.clone())));
        let session = Arc::new(session.with_properties(&properties));
        // Before queries end: whoever is answered from now on asks those that stay.
        let mut progress = self.progress.lock();
        progress.session = Arc::clone(&session);
        progress.change_overs += change_overs;
        drop(progress);
        self.end_outdated();
        self.run_queries(&session);
        let mut progress = self.progress.lock();
        progress.next = next.unwrap_or(progress.next);
        progress.failures.extend(failures);
        progress.statuses.extend(statuses);
        while progress.failures.len() > MAX_FAILURES {
            progress.failures.pop_first();
        }
        drop(progress);
        self.advanced.notify_all();
    }

    fn run_queries(&self, session: &Session) {
        let wanted = session.started();
        let others: Vec<&StartedQuery> = wanted.values().collect();
        for (id, query) in self.running() {
            let started = wanted.get(&id).filter(|started| Arc::ptr_eq(&started.query, &query.started.query));
            match started {
                Some(started) if !query.is_failed() => query.set_paused(started.is_paused),
                _ => {
                    self.running.write().remove(&id);
                    query.close();
                    if !wanted.contains_key(&id) {
                        query.forget(&self.admin);
                    }
                }
            }
        }
        for (id, started) in wanted {
            if !self.running.read().contains_key(id) {
                let problems = self.problems.problems(id, &started.query.plan, &others);
                let (address, config) = (self.listens_at(), &self.config);
                let host = Host { config, address, admin: &self.admin, shared: &self.shared };
                let query = RunningQuery::start(&host, id, started.clone(), problems);
                self.running.write().insert(Arc::clone(id), Arc::new(query));
            }
        }
    }

    /// Writes a command, and returns its offset once it was executed here.
    ///
    /// # Errors
    /// [`RequestError`] if it is not written, or another command came before it and it has no effect.
    pub(super) fn submit(&self, id: &str, command: &Command) -> Result<i64, RequestError> {
        self.check_commands()?;
        let offset = self.log.write(id, command)?;
        self.wait_for(offset)?;
        match self.progress.lock().failures.remove(&offset) {
            Some(error) => Err(RequestError::statement(error, &command.statement)),
            None => Ok(offset),
        }
    }

    /// Waits until the command at an offset was executed.
    pub(super) fn wait_for(&self, offset: i64) -> Result<(), RequestError> {
        let mut progress = self.progress.lock();
        // It is woken up now and then without a command: the time counts from here all the same.
        let is_awaited = |progress: &mut Progress| progress.outcome(offset).is_none();
        self.advanced.wait_while_for(&mut progress, is_awaited, PATIENCE);
        progress.outcome(offset).unwrap_or_else(|| {
            Err(RequestError::Behind(format!(
                "Timed out while waiting for a previous command to execute. command sequence number: {offset}"
            )))
        })
    }

    /// Returns the session as a request sees it. Most have nothing of their own, and share one.
    pub(super) fn session(&self, request: &Request) -> Arc<Session> {
        let session = Arc::clone(&self.progress.lock().session);
        if request.properties.is_empty() && request.variables.is_empty() {
            return session;
        }
        let own = Session::clone(&session).with_properties(&self.properties(&request.properties));
        Arc::new(own.with_variables(&request.variables))
    }

    /// Returns what holds for a request: its own properties above those of `ALTER SYSTEM` and those of the server.
    pub(super) fn properties(&self, own: &Properties) -> Properties {
        let mut properties = self.progress.lock().session.properties().clone();
        properties.extend(own.clone());
        properties
    }

    /// Returns the queries that rebuild something, by id.
    pub(super) fn rebuilds(&self) -> BTreeMap<Arc<str>, StartedQuery> {
        let progress = self.progress.lock();
        progress.session.rebuilds().map(|(id, started, _)| (Arc::clone(id), started.clone())).collect()
    }

    /// Returns how many rebuilds have changed over since the server began.
    pub(super) fn change_overs(&self) -> usize {
        self.progress.lock().change_overs
    }

    /// Says whether a stream or table is in another topic by now.
    pub(super) fn has_moved(&self, source: &Source) -> bool {
        let progress = self.progress.lock();
        let known = progress.session.catalog().source(&source.name);
        known.is_some_and(|known| known.topic.name != source.topic.name)
    }

    /// Returns the queries that run.
    pub(super) fn running(&self) -> BTreeMap<Arc<str>, Arc<RunningQuery>> {
        self.running.read().clone()
    }

    /// Returns the id of the cluster.
    pub(crate) fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Returns `ksql.service.id`.
    pub(crate) fn service_id(&self) -> &str {
        &self.config.service_id
    }

    /// Returns where other servers reach it.
    pub(crate) fn listens_at(&self) -> &str {
        &self.address
    }

    /// Returns what became of the last command with each id.
    pub(crate) fn statuses(&self) -> BTreeMap<String, &'static str> {
        self.progress.lock().statuses.iter().map(|(id, status)| (id.clone(), status.status)).collect()
    }

    /// Returns the same in full for one id.
    pub(crate) fn command_status(&self, id: &str) -> Option<Json> {
        self.progress.lock().statuses.get(id).map(CommandStatus::json)
    }

    /// Says whether the cluster answers.
    pub(crate) fn reaches_cluster(&self) -> bool {
        self.admin.describe_cluster().is_ok()
    }

    /// Ends all queries. They go on when a server of the service starts.
    pub(super) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Release);
        let open = std::mem::take(&mut *self.open.lock());
        let running = std::mem::take(&mut *self.running.write());
        // Each waits for its last commit: together they take as long as one.
        std::thread::scope(|scope| {
            open.values().for_each(|query| drop(scope.spawn(move || query.close(&self.admin))));
            running.values().for_each(|query| drop(scope.spawn(move || query.close())));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_fails_only_if_it_is_never_read() {
        let mut progress = Progress {
            session: Arc::new(Session::new(&Properties::new())),
            change_overs: 0,
            next: 7,
            problem: Some("the topic cannot be read".to_owned()),
            reads_no_more: false,
            failures: BTreeMap::new(),
            statuses: BTreeMap::new(),
        };
        assert!(matches!(progress.outcome(6), Some(Ok(()))));
        assert!(progress.outcome(7).is_none(), "it may be read later");
        progress.reads_no_more = true;
        assert!(matches!(progress.outcome(7), Some(Err(RequestError::Failed(_)))));
    }
}
