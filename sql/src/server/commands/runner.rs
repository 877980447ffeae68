//! Applies the command log to the session in order, and lets requests wait for their commands.

use super::log::{Command, CommandLogError, CommandReader, CommandWriter, LoggedCommand};
use super::status::CommandStatus;
use crate::catalog::Source;
use crate::engine::{Session, SqlError, StartedQuery};
use crate::server::cluster::membership::{TERMINATE, TERMINATED};
use crate::server::context::ServerContext;
use crate::server::keys::full_name;
use crate::server::persistent::rebuilds::CHANGE_OVER;
use crate::server::processing_log;
use crate::server::request::{Request, RequestError};
use parking_lot::{Condvar, Mutex};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tidemill_client::Properties;

/// How long it is waited for the next command before something else is looked at.
const LOOK: Duration = Duration::from_millis(250);
/// The longest pause between two attempts to read commands; each is twice as long as the one before.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// How many looks without a command are between two attempts to start a query that failed to.
const LOOKS_BETWEEN_STARTS: u32 = 20;
/// How long it may take to execute a command.
const PATIENCE: Duration = Duration::from_secs(60);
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

/// Owns the session that results from the commands applied so far.
pub(crate) struct CommandRunner {
    context: Arc<ServerContext>,
    log: CommandWriter,
    progress: Mutex<Progress>,
    /// Notified when commands were applied or could not be read.
    advanced: Condvar,
}

impl CommandRunner {
    /// Creates a runner whose session contains only the processing log stream.
    pub(crate) fn new(context: Arc<ServerContext>, log: CommandWriter) -> Self {
        let mut session = Session::new(&context.config.shared());
        if let Some(stream) = processing_log::stream(&context.config)
            && let Err(error) = session.execute(&stream)
        {
            tracing::warn!(%error, "cannot create the processing log stream");
        }
        session.set_number(0);
        let progress = Progress {
            session: Arc::new(session),
            change_overs: 0,
            next: 0,
            problem: None,
            reads_no_more: false,
            failures: BTreeMap::new(),
            statuses: BTreeMap::new(),
        };
        Self { context, log, progress: Mutex::new(progress), advanced: Condvar::new() }
    }

    /// Executes commands as they come, until the server stops or one of them cannot be read.
    pub(crate) fn follow(&self, reader: &mut CommandReader, on_session: impl Fn(&Session)) {
        let (mut looks, mut pause) = (0, LOOK);
        while !self.context.is_stopping.load(Ordering::Acquire) {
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
                self.execute_commands(commands, &on_session);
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

    /// Applies commands, and passes the new session to `on_session` before it wakes the waiting requests.
    fn execute_commands(&self, commands: Vec<LoggedCommand>, on_session: impl Fn(&Session)) {
        // Only one thread does this: nobody else changes the session.
        let mut session = Session::clone(&self.progress.lock().session);
        let (mut next, mut failures, mut statuses, mut change_overs) = (None, Vec::new(), Vec::new(), 0);
        for LoggedCommand { offset, id, command } in commands {
            let is_end = command.statement == TERMINATE;
            session = if is_end {
                Session::new(&self.context.config.shared())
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
        let mut properties = self.context.config.shared();
        properties.extend(session.system().iter().map(|(name, value)| (full_name(name), value.clone())));
        let session = Arc::new(session.with_properties(&properties));
        // Before queries end: whoever is answered from now on asks those that stay.
        let mut progress = self.progress.lock();
        progress.session = Arc::clone(&session);
        progress.change_overs += change_overs;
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

    /// Writes a command, and returns its offset once it was executed here.
    ///
    /// # Errors
    /// [`RequestError`] if it is not written, or another command came before it and it has no effect.
    pub(crate) fn submit(&self, id: &str, command: &Command) -> Result<i64, RequestError> {
        self.check_commands()?;
        let offset = self.log.write(id, command)?;
        self.wait_for(offset)?;
        match self.progress.lock().failures.remove(&offset) {
            Some(error) => Err(RequestError::statement(error, &command.statement)),
            None => Ok(offset),
        }
    }

    /// Waits until the command at an offset was executed.
    pub(crate) fn wait_for(&self, offset: i64) -> Result<(), RequestError> {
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
    pub(crate) fn session(&self, request: &Request) -> Arc<Session> {
        let session = Arc::clone(&self.progress.lock().session);
        if request.properties.is_empty() && request.variables.is_empty() {
            return session;
        }
        let own = Session::clone(&session).with_properties(&self.properties(&request.properties));
        Arc::new(own.with_variables(&request.variables))
    }

    /// Returns what holds for a request: its own properties above those of `ALTER SYSTEM` and those of the server.
    pub(crate) fn properties(&self, own: &Properties) -> Properties {
        let mut properties = self.progress.lock().session.properties().clone();
        properties.extend(own.clone());
        properties
    }

    /// Returns the queries that rebuild something, by id.
    pub(crate) fn rebuilds(&self) -> BTreeMap<Arc<str>, StartedQuery> {
        let progress = self.progress.lock();
        progress.session.rebuilds().map(|(id, started, _)| (Arc::clone(id), started.clone())).collect()
    }

    /// Returns how many rebuilds have changed over since the server began.
    pub(crate) fn change_overs(&self) -> usize {
        self.progress.lock().change_overs
    }

    /// Says whether a stream or table is in another topic by now.
    pub(crate) fn has_moved(&self, source: &Source) -> bool {
        let progress = self.progress.lock();
        let known = progress.session.catalog().source(&source.name);
        known.is_some_and(|known| known.topic.name != source.topic.name)
    }

    /// Returns what became of the last command with each id.
    pub(crate) fn statuses(&self) -> BTreeMap<String, &'static str> {
        self.progress.lock().statuses.iter().map(|(id, status)| (id.clone(), status.status)).collect()
    }

    /// Returns the same in full for one id.
    pub(crate) fn command_status(&self, id: &str) -> Option<Json> {
        self.progress.lock().statuses.get(id).map(CommandStatus::json)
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
            commands.extend(reader.read(LOOK)?);
        }
        self.execute_commands(commands, on_session);
        Ok(())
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
