//! A sink task's database connection. Each batch is written in one transaction; a rejected batch is bisected
//! to isolate the bad record. Within a group, these transactions are savepoints of one that lasts until the flush.
//!
//! Every parameterised statement runs in a transaction, and no setting outlives one, because a pooler in
//! transaction mode may switch the server connection between transactions.

use std::collections::{BTreeSet, HashMap};
use std::iter;
use std::ops::Range;

use sqlx::postgres::{PgConnection, PgDatabaseError, PgTransaction, PgTransactionManager};
use sqlx::{AssertSqlSafe, Connection, Row as _, SqlStr};
use sqlx_core::transaction::TransactionManager as _;
use tidemill_connect_api::{ConnectorError, ErrantRecords, Origin, TaskContext};

use super::batch::Batch;
use super::execute;
use super::offsets::{OffsetOwner, OffsetStore};
use super::options::ReplicaRole;
use super::options::SinkOptions;
use super::plan::{PlanStep, steps};
use super::table::TargetTable;
use crate::postgres::connection::{DescribedError, ErrorClass, connect, failure, has_sqlstate, place};

/// The role in which a transaction writes (`session_replication_role`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SessionRole {
    /// The session's default, which the sink does not set.
    Origin,
    /// Ordinary triggers do not fire, so foreign keys are not checked.
    Replica,
}

/// Returns the start of a writing transaction. The timeout keeps the session of a dead task from holding locks
/// indefinitely.
fn begin_statement(role: SessionRole) -> &'static str {
    match role {
        SessionRole::Replica => {
            "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '5min'; SET LOCAL session_replication_role = replica"
        }
        SessionRole::Origin => "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '5min'",
    }
}

/// Begins a writing transaction, or a savepoint within that of a group.
pub(super) async fn begin(
    connection: &mut PgConnection,
    role: SessionRole,
) -> Result<PgTransaction<'_>, sqlx::Error> {
    if connection.is_in_transaction() {
        connection.begin().await
    } else {
        connection.begin_with(begin_statement(role)).await
    }
}

/// Returns whether the user may set `session_replication_role`.
pub(super) async fn may_act_as_replica(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let mut transaction = connection.begin().await?;
    let set = sqlx::raw_sql("SET LOCAL session_replication_role = replica").execute(&mut *transaction).await;
    transaction.rollback().await.map(|()| set.is_ok())
}

/// Returns the role in which a connection writes.
pub(super) async fn session_role(
    connection: &mut PgConnection,
    options: &SinkOptions,
) -> Result<SessionRole, sqlx::Error> {
    let is_replica = match options.replica_role {
        ReplicaRole::IfPermitted => may_act_as_replica(connection).await?,
        role => role == ReplicaRole::Always,
    };
    Ok(if is_replica { SessionRole::Replica } else { SessionRole::Origin })
}

/// The connection and its per-session state.
pub(super) struct Database {
    pub(super) connection: PgConnection,
    /// Present if `tidemill.exactly.once` is enabled.
    pub(super) offsets: Option<OffsetStore>,
    pub(super) role: SessionRole,
    /// The version and definition of each table that was written.
    tables: HashMap<String, (String, TargetTable)>,
    /// Whether the batches until the next flush share a transaction, which the first write begins.
    is_grouping: bool,
}

/// Why a transaction was not committed.
#[derive(Debug, thiserror::Error)]
enum AbortReason {
    #[error("this task was fenced because another task owns its partitions; no rows were duplicated")]
    Fenced,
    #[error("table {0} was altered; the task restarts to read its new definition")]
    Altered(String),
}

impl Database {
    /// Connects to the database.
    pub(super) async fn open(options: &SinkOptions, context: &TaskContext) -> Result<Self, ConnectorError> {
        let TaskContext { id, cluster_id, .. } = context;
        let named = options.connection.clone().application_name(&format!("tidemill {id}"));
        let failed =
            |error| failure(format!("connect to PostgreSQL at {}", place(&options.connection)), error);
        let mut connection = connect(&named, &options.tls_files).await.map_err(failed)?;
        let connector = id.rsplit_once('-').map_or(id.as_str(), |(connector, _)| connector);
        let offsets = if options.is_exactly_once {
            let owner = OffsetOwner { cluster: cluster_id.clone(), connector: connector.to_owned() };
            let opened = OffsetStore::open(&mut connection, owner).await;
            let action = "prepare table __connect_offsets (not needed with tidemill.exactly.once=false)";
            Some(opened.map_err(|error| failure(action, error))?)
        } else {
            None
        };
        let role = session_role(&mut connection, options).await.map_err(failed)?;
        Ok(Self { connection, offsets, role, tables: HashMap::new(), is_grouping: false })
    }

    pub(super) fn begin_group(&mut self) {
        self.is_grouping = true;
    }

    /// Makes the next statements part of the group, if there is one.
    pub(super) async fn join_group(&mut self) -> Result<(), sqlx::Error> {
        if !self.is_grouping || self.connection.is_in_transaction() {
            return Ok(());
        }
        PgTransactionManager::begin(
            &mut self.connection,
            Some(SqlStr::from_static(begin_statement(self.role))),
        )
        .await
    }

    /// Commits the transaction of a group, if there is one.
    pub(super) async fn commit_group(&mut self) -> Result<(), ConnectorError> {
        self.is_grouping = false;
        let committed = PgTransactionManager::commit(&mut self.connection).await;
        committed.map_err(|error| failure("commit the rows of a source transaction", error))
    }

    /// Writes records in order. A rejected record is reported only after all earlier records are committed.
    pub(super) async fn write(
        &mut self,
        mut batch: Batch,
        errant: &dyn ErrantRecords,
    ) -> Result<(), ConnectorError> {
        // A stack of the ranges that remain to be written.
        let mut parts: Vec<Range<usize>> = iter::once(0..batch.len()).collect();
        while let Some(part) = parts.pop() {
            let error = match self.transaction(&batch, part.clone()).await {
                Ok(None) => continue,
                Ok(Some(reason)) => return Err(ConnectorError::retriable("write rows", reason)),
                Err(error) => error,
            };
            let has_rows = batch.changes(part.clone()).next().is_some();
            let verdict = ErrorClass::of(&error);
            let is_about_a_row = (verdict == ErrorClass::Refused || violates_policy(&error)) && has_rows;
            // A permanent error may concern only one of the tables.
            let is_about_a_table = verdict == ErrorClass::Fatal && has_rows && !is_outdated(&error);
            if part.len() > 1 && (is_about_a_row || is_about_a_table || is_timeout(&error)) {
                let middle = part.start + part.len() / 2;
                parts.extend([middle..part.end, part.start..middle]);
                continue;
            }
            if is_outdated(&error) {
                return Err(ConnectorError::retriable("write rows", DescribedError(error)));
            }
            if !is_about_a_row {
                let error = failure("write rows", error);
                return Err(if is_about_a_table {
                    error.of_topic(&batch.origin(part.start).partition.topic)
                } else {
                    error
                });
            }
            let steps = steps(batch.changes(part.clone()));
            let altered = self.find_altered(&steps).await;
            if let Some(reason) = altered.map_err(|error| failure("read the definition of a table", error))? {
                return Err(ConnectorError::retriable("write rows", reason));
            }
            let table = steps.first().map_or("", |step| &step.statement.table);
            report(errant, batch.origin(part.start), format!("table {table}: {}", DescribedError(error)))
                .await?;
            // Its offset must still be committed.
            batch.drop_row(part.start);
            parts.push(part);
        }
        Ok(())
    }

    async fn find_altered(&mut self, steps: &[PlanStep<'_>]) -> Result<Option<AbortReason>, sqlx::Error> {
        let mut transaction = self.connection.begin().await?;
        let found = altered(&mut transaction, &mut self.tables, steps, self.role).await?;
        transaction.commit().await.map(|()| found)
    }

    /// Writes rows and offsets atomically. Returns the reason if the transaction was rolled back.
    async fn transaction(
        &mut self,
        batch: &Batch,
        part: Range<usize>,
    ) -> Result<Option<AbortReason>, sqlx::Error> {
        let steps = steps(batch.changes(part.clone()));
        if part.is_empty() || (steps.is_empty() && self.offsets.is_none()) {
            return Ok(None);
        }
        self.join_group().await?;
        let mut transaction = begin(&mut self.connection, self.role).await?;
        for step in &steps {
            execute::run(&mut transaction, step, batch.text()).await?;
        }
        // Check after the statements, whose locks block DDL until the commit.
        if let Some(reason) = altered(&mut transaction, &mut self.tables, &steps, self.role).await? {
            return Ok(Some(reason));
        }
        if let Some(offsets) = &self.offsets
            && !offsets.store(&mut transaction, &batch.next_offsets(part)).await?
        {
            return Ok(Some(AbortReason::Fenced));
        }
        transaction.commit().await?;
        Ok(None)
    }
}

/// Finds a table that no longer fits a statement: its casts would convert values through a column's old type, or
/// it would find rows by an old key.
async fn altered(
    connection: &mut PgConnection,
    tables: &mut HashMap<String, (String, TargetTable)>,
    steps: &[PlanStep<'_>],
    role: SessionRole,
) -> Result<Option<AbortReason>, sqlx::Error> {
    let mut checked = BTreeSet::new();
    let mut checked_conditions = BTreeSet::new();
    for PlanStep { statement, .. } in steps {
        let (name, Some(basis)) = (&statement.table, &statement.basis) else { continue };
        if checked.insert(name) {
            let version = TargetTable::version(connection, name).await?;
            if tables.get(name).is_none_or(|(known, _)| *known != version) {
                tables.remove(name);
                tables.extend(
                    TargetTable::read(connection, &basis.name, role)
                        .await?
                        .map(|table| (name.clone(), (version, table))),
                );
            }
        }
        if !tables.get(name).is_some_and(|(_, table)| basis.holds_for(table)) {
            return Ok(Some(AbortReason::Altered(name.clone())));
        }
        if let Some(condition) =
            basis.condition.as_ref().filter(|condition| checked_conditions.insert(*condition))
        {
            let holds = sqlx::raw_sql(AssertSqlSafe(format!("SELECT {condition}")))
                .fetch_one(&mut *connection)
                .await?;
            if !holds.get::<bool, _>(0) {
                return Ok(Some(AbortReason::Altered(name.clone())));
            }
        }
    }
    Ok(None)
}

/// Returns whether `statement_timeout` cancelled a statement, which a smaller batch may avoid.
fn is_timeout(error: &sqlx::Error) -> bool {
    has_sqlstate(error, &["57014"])
}

/// Row-level security rejects a row with the SQLSTATE of a missing privilege, but from another routine.
fn violates_policy(error: &sqlx::Error) -> bool {
    let error = error.as_database_error().and_then(|error| error.try_downcast_ref::<PgDatabaseError>());
    error.is_some_and(|error| error.routine() == Some("ExecWithCheckOptions"))
}

/// Returns whether a table or column was dropped or changed its type. A task restart rereads the catalog.
fn is_outdated(error: &sqlx::Error) -> bool {
    has_sqlstate(error, &["42P01", "42703", "42804"])
}

/// Reports a bad record and waits until it has been handled. An error fails the task.
pub(super) async fn report(
    errant: &dyn ErrantRecords,
    origin: Origin,
    problem: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> Result<(), ConnectorError> {
    let error = ConnectorError::failed(format!("write the record of {origin}"), problem);
    errant.report(origin, error).await
}
