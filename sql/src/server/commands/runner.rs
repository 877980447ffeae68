//! Applies the command log to the session in order, and lets requests wait for their commands.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tidemill_client::Properties;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::SqlError;

use super::log::{Command, CommandLogError, CommandReader, CommandWriter, LoggedCommand};
use super::status::status_of;
use crate::responses::CommandStatus;
use crate::server::cluster::membership::{TERMINATE, TERMINATED};
use crate::server::context::ServerContext;
use crate::server::keys::full_name;
use crate::server::persistent::rebuilds::CUTOVER_COMMAND;
use crate::server::processing_log;
use crate::server::request::{Request, RequestError};
use crate::session::{CommandDetails, QueryOrigin, Session};

/// The poll timeout for the command log, which bounds how long shutdown goes unnoticed.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);
/// The maximum backoff between attempts to read the log. The backoff doubles after each failure.
const MAX_BACKOFF: Duration = Duration::from_secs(2);
/// The number of empty polls between attempts to restart queries that failed to start.
const POLLS_BETWEEN_RESTARTS: u32 = 20;
/// How long a request waits for a command to be executed.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of command failures kept for waiting requests.
const MAX_FAILURES: usize = 1_000;

/// The state that results from the commands executed so far.
struct AppliedCommands {
    /// The session, with the properties of a request that overrides none.
    session: Arc<Session>,
    /// The number of rebuilds that have cut over.
    cutovers: usize,
    /// The offset of the next command.
    next: i64,
    /// The error that prevents reading the log, if any.
    problem: Option<String>,
    /// Whether that error is permanent.
    is_permanent: bool,
    failures: BTreeMap<i64, SqlError>,
    /// The status of the latest command with each id.
    statuses: BTreeMap<String, CommandStatus>,
}

impl AppliedCommands {
    /// Returns the outcome of the command at `offset`, or `None` while it is pending. A command that is in
    /// the log is executed as soon as it can be read, so only a permanent read error fails it.
    fn outcome(&self, offset: i64) -> Option<Result<(), RequestError>> {
        match &self.problem {
            _ if self.next > offset => Some(Ok(())),
            Some(problem) if self.is_permanent => Some(Err(RequestError::Failed(problem.clone()))),
            _ => None,
        }
    }
}

/// Owns the session that results from the commands applied so far.
pub(crate) struct CommandRunner {
    context: Arc<ServerContext>,
    log: CommandWriter,
    progress: Mutex<AppliedCommands>,
    /// Notified when commands were applied or could not be read.
    advanced: Condvar,
}

impl CommandRunner {
    /// Creates a runner whose session contains only the processing log stream.
    pub(crate) fn new(context: Arc<ServerContext>, log: CommandWriter) -> Self {
        let mut session = context.config.session();
        if let Some(stream) = processing_log::stream(&context.config)
            && let Err(error) = session.execute(&stream)
        {
            tracing::warn!(%error, "cannot create the processing log stream");
        }
        session.set_number(0);
        let progress = AppliedCommands {
            session: Arc::new(session),
            cutovers: 0,
            next: 0,
            problem: None,
            is_permanent: false,
            failures: BTreeMap::new(),
            statuses: BTreeMap::new(),
        };
        Self { context, log, progress: Mutex::new(progress), advanced: Condvar::new() }
    }

    /// Executes new commands until the server stops or a read fails permanently.
    pub(crate) fn follow(&self, reader: &mut CommandReader, on_session: impl Fn(&Session)) {
        let mut polls = 0;
        let mut pause = POLL_TIMEOUT;
        while !self.context.is_stopping.load(Ordering::Acquire) {
            let commands = match reader.read(POLL_TIMEOUT) {
                Ok(commands) => commands,
                Err(error) => {
                    self.record_read_error(&error);
                    if !error.is_retriable {
                        return;
                    }
                    std::thread::sleep(pause);
                    pause = (pause * 2).min(MAX_BACKOFF);
                    continue;
                }
            };
            pause = POLL_TIMEOUT;
            self.progress.lock().problem = None;
            polls += 1;
            if !commands.is_empty() || polls >= POLLS_BETWEEN_RESTARTS {
                polls = 0;
                self.execute_commands(commands, &on_session);
            }
        }
    }

    /// Records a read error. New statements are rejected until the log is readable again.
    fn record_read_error(&self, error: &CommandLogError) {
        let problem = error.to_string();
        let mut progress = self.progress.lock();
        progress.is_permanent = !error.is_retriable;
        let known = progress.problem.replace(problem.clone());
        drop(progress);
        if known.as_ref() != Some(&problem) {
            tracing::error!(%error, "cannot read the command topic; new statements are rejected");
        }
        self.advanced.notify_all();
    }

    /// Checks that the log is being read. Otherwise this server would not execute a command that it writes.
    ///
    /// # Errors
    /// [`RequestError::Failed`] with the read error.
    pub(crate) fn check_commands(&self) -> Result<(), RequestError> {
        let problem = self.progress.lock().problem.clone();
        problem.map_or(Ok(()), |problem| Err(RequestError::Failed(problem)))
    }

    /// Applies commands, and passes the new session to `on_session` before it wakes the waiting requests.
    fn execute_commands(&self, commands: Vec<LoggedCommand>, on_session: impl Fn(&Session)) {
        // Only this thread changes the session, so it can work on a copy without the lock.
        let mut session = Session::clone(&self.progress.lock().session);
        let mut next = None;
        let mut failures = Vec::new();
        let mut statuses = Vec::new();
        let mut cutovers = 0;
        for LoggedCommand { offset, id, time_ms, command } in commands {
            let is_end = command.statement == TERMINATE;
            session = if is_end {
                self.context.config.session()
            } else {
                session.with_properties(&command.properties)
            };
            session.set_number(usize::try_from(offset).unwrap_or_default());
            session.set_stored_plan(command.plan);
            session.set_origin(QueryOrigin { time_ms, topic_ids: command.topic_ids });
            let transition = command.details.transition;
            session.set_details(command.details);
            let executed = match command.statement.strip_prefix(CUTOVER_COMMAND) {
                _ if let Some(transition) = transition => {
                    session.advance(&command.statement, transition);
                    Ok(CommandStatus::done("The replacement has advanced.", Some(command.statement)))
                }
                _ if is_end => Ok(CommandStatus::done(TERMINATED, None)),
                Some(id) => {
                    session.cut_over(id);
                    cutovers += 1;
                    Ok(CommandStatus::done("Query has caught up and cut over.", Some(id.into())))
                }
                None => session
                    .execute_again(&command.statement)
                    .map(|statement| status_of(&statement, &session, offset)),
            };
            let status = executed.unwrap_or_else(|error| {
                tracing::warn!(offset, %error, "a command conflicts with an earlier one and has no effect");
                let status = CommandStatus::failed(error.to_string());
                failures.push((offset, error));
                status
            });
            statuses.push((id, status));
            next = Some(offset + 1);
        }
        session.set_details(CommandDetails::default());
        session.set_stored_plan(None);
        let mut properties = self.context.config.shared();
        properties.extend(session.system().iter().map(|(name, value)| (full_name(name), value.clone())));
        let session = Arc::new(session.with_properties(&properties));
        // Publish the session before stopping queries, so that new requests use only the queries that remain.
        let mut progress = self.progress.lock();
        progress.session = Arc::clone(&session);
        progress.cutovers += cutovers;
        drop(progress);
        on_session(&session);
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

    /// Writes a command, waits until this server has executed it, and returns its offset.
    ///
    /// # Errors
    /// [`RequestError`] if the write fails, or the command conflicts with one that was logged before it.
    pub(crate) fn submit(&self, id: &str, command: &Command) -> Result<i64, RequestError> {
        self.check_commands()?;
        let offset = self.log.write(id, command)?;
        self.wait_for(offset)?;
        match self.progress.lock().failures.remove(&offset) {
            Some(error) => Err(RequestError::statement(error, &command.statement)),
            None => Ok(offset),
        }
    }

    /// Waits until the command at `offset` has been executed.
    pub(crate) fn wait_for(&self, offset: i64) -> Result<(), RequestError> {
        let mut progress = self.progress.lock();
        // Wake-ups without progress do not restart the timeout.
        let is_awaited = |progress: &mut AppliedCommands| progress.outcome(offset).is_none();
        self.advanced.wait_while_for(&mut progress, is_awaited, COMMAND_TIMEOUT);
        progress.outcome(offset).unwrap_or_else(|| {
            Err(RequestError::Behind(format!(
                "Timed out while waiting for a previous command to execute. command sequence number: {offset}"
            )))
        })
    }

    /// Returns the session after all commands that any server has written so far.
    pub(crate) fn latest(&self) -> Result<Arc<Session>, RequestError> {
        self.wait_for(self.log.end(&self.context.admin)? - 1).map(|()| self.current())
    }

    /// Returns the session for a request. Requests without properties or variables share one session.
    pub(crate) fn session(&self, request: &Request) -> Arc<Session> {
        let session = Arc::clone(&self.progress.lock().session);
        if request.properties.is_empty() && request.variables.is_empty() {
            return session;
        }
        let own = Session::clone(&session).with_properties(&self.properties(&request.properties));
        Arc::new(own.with_variables(&request.variables))
    }

    /// Returns the effective properties of a request: its own override those of `ALTER SYSTEM` and of the
    /// server.
    pub(crate) fn properties(&self, own: &Properties) -> Properties {
        let mut properties = self.progress.lock().session.properties().clone();
        properties.extend(own.clone());
        properties
    }

    /// Returns the session without the overrides of a request.
    pub(crate) fn current(&self) -> Arc<Session> {
        Arc::clone(&self.progress.lock().session)
    }

    /// Returns the number of rebuilds that have cut over since the server started.
    pub(crate) fn cutovers(&self) -> usize {
        self.progress.lock().cutovers
    }

    /// Returns whether a stream or table has since moved to another topic, or been replaced with other columns.
    pub(crate) fn has_moved(&self, source: &Source) -> bool {
        let progress = self.progress.lock();
        let known = progress.session.catalog().source(&source.name);
        known.is_some_and(|known| {
            known.topic.name != source.topic.name || (known.is_read_only && known.schema != source.schema)
        })
    }

    /// Returns the status name of the latest command with each id.
    pub(crate) fn statuses(&self) -> BTreeMap<String, String> {
        self.progress.lock().statuses.iter().map(|(id, status)| (id.clone(), status.status.clone())).collect()
    }

    /// Returns the full status of the latest command with this id.
    pub(crate) fn command_status(&self, id: &str) -> Option<CommandStatus> {
        self.progress.lock().statuses.get(id).cloned()
    }

    /// Applies the commands that are already in the log.
    pub(crate) fn replay(
        &self,
        reader: &mut CommandReader,
        on_session: impl Fn(&Session),
    ) -> Result<(), CommandLogError> {
        let end = reader.end()?;
        let mut commands: Vec<LoggedCommand> = Vec::new();
        while commands.last().map_or(0, |last| last.offset + 1) < end {
            commands.extend(reader.read(POLL_TIMEOUT)?);
        }
        self.execute_commands(commands, on_session);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_command_fails_only_on_a_permanent_read_error() {
        let mut progress = AppliedCommands {
            session: Arc::new(Session::new(&Properties::new())),
            cutovers: 0,
            next: 7,
            problem: Some("the topic cannot be read".to_owned()),
            is_permanent: false,
            failures: BTreeMap::new(),
            statuses: BTreeMap::new(),
        };
        assert!(matches!(progress.outcome(6), Some(Ok(()))));
        assert!(progress.outcome(7).is_none(), "it may be read later");
        progress.is_permanent = true;
        assert!(matches!(progress.outcome(7), Some(Err(RequestError::Failed(_)))));
    }
}
