//! The transaction state of a connection.
//!
//! Each statement takes effect at once, so only settings can be rolled back. Invariant: a client is never told of a rollback
//! over a statement that has changed something.

use pgwire::messages::response::TransactionStatus;

use super::error::{Error, Result};
use super::settings::{ISOLATION, Lifetime, READ_COMMITTED, READ_ONLY, Settings};
use super::sqlstate::{FAILED_TRANSACTION, INVALID_SAVEPOINT, LIMIT_EXCEEDED, NO_TRANSACTION, UNSUPPORTED};

const MAX_SAVEPOINTS: usize = 1_000;

/// The state to which a rollback returns.
struct Savepoint {
    name: String,
    settings: Settings,
    write_count: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// The statements of one Query message, or those up to a Sync, share an implicit transaction.
    #[default]
    Implicit,
    Block,
    FailedBlock,
}

#[derive(Default)]
pub(super) struct Transaction {
    phase: Phase,
    /// The first is the start of the transaction. Empty before its first statement.
    savepoints: Vec<Savepoint>,
    write_count: usize,
    read_count: usize,
    /// The first error of the block. A program that sees only the error of its rollback still learns the cause.
    failure: Option<String>,
}

fn taken_effect(count: usize) -> String {
    let statements = if count == 1 { "statement has" } else { "statements have" };
    format!("{count} {statements} already taken effect")
}

fn not_rolled_back(count: usize, failure: Option<&str>) -> Error {
    let cause =
        failure.map(|failure| format!(". The transaction has failed with: {failure}")).unwrap_or_default();
    Error::new(UNSUPPORTED, format!("cannot roll back: {}; use autocommit{cause}", taken_effect(count)))
}

impl Transaction {
    pub(super) fn status(&self) -> TransactionStatus {
        match self.phase {
            Phase::Implicit => TransactionStatus::Idle,
            Phase::Block => TransactionStatus::Transaction,
            Phase::FailedBlock => TransactionStatus::Error,
        }
    }

    pub(super) fn is_block(&self) -> bool {
        self.phase != Phase::Implicit
    }

    pub(super) fn has_failed(&self) -> bool {
        self.phase == Phase::FailedBlock
    }

    pub(super) fn check_not_failed(&self) -> Result {
        let message = "current transaction is aborted, commands ignored until end of transaction block";
        if self.has_failed() { Err(Error::new(FAILED_TRANSACTION, message)) } else { Ok(()) }
    }

    /// Starts the implicit transaction, unless one is open. A later change of the defaults does not affect it.
    pub(super) fn start(&mut self, settings: &mut Settings) -> Result {
        if self.savepoints.is_empty() {
            self.savepoints.push(Savepoint {
                name: String::new(),
                settings: settings.clone(),
                write_count: 0,
            });
            for name in [READ_ONLY, ISOLATION] {
                settings.set(name, None, Lifetime::Transaction)?;
            }
        }
        Ok(())
    }

    pub(super) fn begin(&mut self) {
        self.phase = Phase::Block;
    }

    pub(super) fn note_write(&mut self) {
        self.write_count += 1;
    }

    /// Returns the warning for the second query of a transaction that has asked for one snapshot.
    pub(super) fn note_read(&mut self, settings: &Settings) -> Option<String> {
        self.read_count += 1;
        let level = settings.value(ISOLATION);
        (self.read_count == 2 && ![READ_COMMITTED, "read uncommitted"].contains(&level)).then(|| {
            format!(
                "each query reads the current rows, so this transaction is read committed and not {level}"
            )
        })
    }

    pub(super) fn commit(&mut self, settings: &mut Settings) {
        *self = Self::default();
        settings.end_transaction();
    }

    /// Ends the transaction, also if it fails.
    pub(super) fn roll_back(&mut self, settings: &mut Settings) -> Result {
        let ended = std::mem::take(self);
        if let Some(start) = ended.savepoints.into_iter().next() {
            *settings = start.settings;
        }
        settings.end_transaction();
        if ended.write_count > 0 {
            Err(not_rolled_back(ended.write_count, ended.failure.as_deref()))
        } else {
            Ok(())
        }
    }

    /// Applies an error. Returns the warning if Postgres would now have rolled back a change.
    pub(super) fn fail(&mut self, error: &Error, settings: &mut Settings) -> Option<String> {
        let mut count = self.write_count;
        if self.is_block() {
            self.phase = Phase::FailedBlock;
            self.failure.get_or_insert_with(|| error.to_string());
            if let Some(savepoint) = self.savepoints.last() {
                count -= savepoint.write_count;
                *settings = savepoint.settings.clone();
            }
        } else {
            drop(self.roll_back(settings));
        }
        (count > 0)
            .then(|| format!("{} before this error, and no error rolls back a change", taken_effect(count)))
    }

    fn check_block(&self, statement: &str) -> Result {
        let message = format!("{statement} can only be used in transaction blocks");
        if self.is_block() { Ok(()) } else { Err(Error::new(NO_TRANSACTION, message)) }
    }

    pub(super) fn save(&mut self, name: &str, settings: &Settings) -> Result {
        self.check_block("SAVEPOINT")?;
        if self.savepoints.len() > MAX_SAVEPOINTS {
            return Err(Error::new(
                LIMIT_EXCEEDED,
                format!("a transaction may have {MAX_SAVEPOINTS} savepoints; release some"),
            ));
        }
        self.savepoints.push(Savepoint {
            name: name.to_owned(),
            settings: settings.clone(),
            write_count: self.write_count,
        });
        Ok(())
    }

    fn position(&self, name: &str) -> Result<usize> {
        let position = self
            .savepoints
            .iter()
            .rposition(|savepoint| savepoint.name == name)
            .filter(|position| *position > 0);
        position.ok_or_else(|| Error::new(INVALID_SAVEPOINT, format!("savepoint \"{name}\" does not exist")))
    }

    pub(super) fn release(&mut self, name: &str) -> Result {
        self.check_block("RELEASE SAVEPOINT")?;
        self.savepoints.truncate(self.position(name)?);
        Ok(())
    }

    pub(super) fn roll_back_to(&mut self, name: &str, settings: &mut Settings) -> Result {
        self.check_block("ROLLBACK TO SAVEPOINT")?;
        let position = self.position(name)?;
        let savepoint = &self.savepoints[position];
        if self.write_count > savepoint.write_count {
            return Err(not_rolled_back(self.write_count - savepoint.write_count, self.failure.as_deref()));
        }
        *settings = savepoint.settings.clone();
        self.savepoints.truncate(position + 1);
        self.phase = Phase::Block;
        self.failure = None;
        Ok(())
    }
}
