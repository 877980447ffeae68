//! Caches the sink's statements per table, and creates or alters tables (`auto.create`, `auto.evolve`).

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use sqlx::Connection as _;
use sqlx::postgres::{PgConnection, PgTransactionManager};
use sqlx_core::transaction::TransactionManager as _;

use super::column_text::{ColumnKind, write_value};
use super::column_type::column_type;
use super::database::Database;
use super::event::{EventField, RowEvent, RowOperation};
use super::evolution::alterations;
use super::evolution::label_additions;
use super::options::SinkOptions;
use super::statement::Statement;
use super::table::TargetTable;
use super::table_name::{NameProblem, TableName, fits};
use crate::postgres::connection::{execute, quoted};

/// Maximum number of cached statements per table.
const MAX_STATEMENTS: usize = 100;

/// Serializes DDL across tasks with an advisory lock, with a timeout. It runs in the same transaction as the
/// DDL.
pub(super) const DDL_LOCK: &str =
    "SET LOCAL lock_timeout = '10s'; SELECT pg_advisory_xact_lock(7453010373643110262)";

/// Why a record does not fit the database schema.
#[derive(Debug, thiserror::Error)]
pub(super) enum CatalogProblem {
    #[error(transparent)]
    Name(#[from] NameProblem),
    #[error("table {table} does not exist: create it, or set auto.create=true (schema.evolution=basic)")]
    NoTable { table: TableName },
    #[error(
        "table {table} has no column {field}: add it, set auto.evolve=true (schema.evolution=basic), or \
         exclude the field"
    )]
    NoColumn { table: TableName, field: String },
    #[error(
        "cannot create {what} because field {field} has no schema: create it manually, or send records with \
         schemas (for JSON, set value.converter.schemas.enable=true)"
    )]
    NoSchema { what: String, field: String },
    #[error(
        "field {field} is not a valid column name because it exceeds 63 bytes or contains NUL: rename it \
         with the transform ReplaceField"
    )]
    InvalidFieldName { field: String },
    #[error("table {table} is the table that the record was captured from: write to another database")]
    SourceTable { table: String },
    #[error(
        "table {table} also has rows of topic {other}{}, and a truncate event, a new key or rows without a key would \
         empty it: give the topic its own table, or, if the other one is no longer used, delete its row from \
         __connect_tables",
        if routed == other { String::new() } else { format!(" (routed to {routed})") }
    )]
    OtherTopicRows { table: String, other: String, routed: String },
    #[error(
        "table {table} has rows of several source tables, and a truncate event or a new key would empty it: give each \
         source table its own topic and target table, and remove this topic from the sink, or, if only one is left, set \
         has_several_sources to false and source_table to NULL in __connect_tables"
    )]
    OtherSourceRows { table: String },
    #[error(
        "a truncate event, a new key or rows without a key would empty table {table}, which would delete the rows of \
         its other writers: give the topic its own table, or, to allow that, remove tidemill.target.has.other.writers"
    )]
    OtherWritersRows { table: String },
    #[error(
        "a truncate event cannot be ordered among the rows of the topic's other partitions: set skipped.operations=t and \
         tidemill.drift.action=repair on the source, skip this event with a temporary errors.tolerance=all, and run tidemill \
         connector verify NAME --repair for the source and for this sink. A table without a key needs a topic with one \
         partition, or tidemill.PostgresSource"
    )]
    UnorderedTruncate,
    #[error(
        "the value has a schema and the key has none, so the sink cannot follow the table's primary key: create the table \
         and name its key in primary.key.fields. Or recreate the topic with key schemas: set \
         key.converter.schemas.enable=true on the source and this sink and delete the topic, or give a view another \
         KEY_FORMAT"
    )]
    SchemalessKey,
    #[error(
        "table {table} has no key and has no row in __connect_tables, so the sink cannot tell whether the topic will add \
         its rows again: drop the table, and the sink writes it again from the topic"
    )]
    UnregisteredRows { table: String },
    #[error(
        "column {column} of table {table} has the type {column_type} and its source {source_type}, and a conversion would \
         change the values of the table's other writers: change its type, or give the topic its own table"
    )]
    OtherType { table: String, column: String, column_type: String, source_type: String },
    #[error(
        "fields {other} and {field} both map to column {column} of table {table}: exclude or rename one with \
         the transform ReplaceField"
    )]
    SameColumn { table: String, column: String, field: String, other: String },
}

/// An error caused by one record, or by the database.
#[derive(Debug)]
pub(super) enum CatalogError {
    Record(CatalogProblem),
    Database(sqlx::Error),
    /// A table of the preset cannot be altered to follow its source.
    Migration(sqlx::Error),
}

impl From<CatalogProblem> for CatalogError {
    fn from(problem: CatalogProblem) -> Self {
        Self::Record(problem)
    }
}

impl From<sqlx::Error> for CatalogError {
    fn from(error: sqlx::Error) -> Self {
        Self::Database(error)
    }
}

/// Where an event goes.
#[derive(Clone, Copy)]
pub(super) struct EventDestination<'a> {
    /// The unparsed table name.
    pub(super) table: &'a str,
    /// The SQL condition under which a row that conflicts with an upsert is stale; `None` if it never is.
    pub(super) stale_if: Option<&'a str>,
    /// The SQL condition without which the event must not be written; `None` if no other task can end it.
    pub(super) valid_if: Option<&'a str>,
}

/// The statement cache.
#[derive(Default)]
pub(super) struct StatementCache {
    /// Keyed by the unparsed table name.
    statements: HashMap<String, Vec<Arc<Statement>>>,
}

impl StatementCache {
    /// Returns the cached statement that fits an event, if any.
    pub(super) fn known(&self, table: &str, event: &RowEvent<'_>) -> Option<&Arc<Statement>> {
        self.statements.get(table)?.iter().rev().find(|statement| statement.fits(event))
    }

    /// Discards the statements for a table that was altered.
    pub(super) fn forget(&mut self, table: &str) {
        self.statements.remove(table);
    }

    /// Builds the statement for an event, creating or altering the table if needed. Returns `None` for a
    /// delete or truncate of a table that does not exist yet.
    pub(super) async fn prepare(
        &mut self,
        database: &mut Database,
        target: EventDestination<'_>,
        event: &RowEvent<'_>,
        options: &SinkOptions,
    ) -> Result<Option<&Arc<Statement>>, CatalogError> {
        let table = target.table;
        let name = options.tables.parse(table).map_err(CatalogProblem::from)?;
        let Some(found) = prepare(database, &name, event, options).await? else { return Ok(None) };
        let column = |field: &EventField<'_>| found.column(field.name).map(|column| column.name.clone());
        check_columns(&name, event, column)?;
        let known = self.statements.entry(table.to_owned()).or_default();
        known.retain(|statement| statement.basis.as_ref().is_some_and(|basis| basis.holds_for(&found)));
        if known.len() == MAX_STATEMENTS {
            known.remove(0);
        }
        known.push(Arc::new(Statement::new(&found, event, options, target)));
        Ok(known.last())
    }
}

/// Executes DDL under the advisory lock.
pub(super) async fn change(connection: &mut PgConnection, sql: &str) -> Result<(), sqlx::Error> {
    execute(connection, format!("{DDL_LOCK}; {sql}")).await
}

/// Returns a table that has a column for each field.
async fn prepare(
    Database { connection, role, .. }: &mut Database,
    name: &TableName,
    event: &RowEvent<'_>,
    options: &SinkOptions,
) -> Result<Option<TargetTable>, CatalogError> {
    let mut table = TargetTable::read(connection, name, *role).await?;
    let additions = table.as_ref().map(|table| label_additions(table, event, options)).unwrap_or_default();
    if !additions.is_empty() {
        tracing::info!(table = %name, ?additions, "adding enum labels");
        // Postgres accepts a new label only after the transaction that has added it.
        let was_in_group = connection.is_in_transaction();
        PgTransactionManager::rollback(connection).await?;
        change(connection, &additions.join("; ")).await.map_err(CatalogError::Migration)?;
        if was_in_group {
            let cause = "a new enum label was added, so the task restarts and repeats the source transaction";
            return Err(sqlx::Error::Io(io::Error::new(io::ErrorKind::Interrupted, cause)).into());
        }
        table = TargetTable::read(connection, name, *role).await?;
    }
    let missing: Vec<&EventField<'_>> = match &table {
        Some(table) => event.fields.iter().filter(|field| table.column(field.name).is_none()).collect(),
        None if !options.creates_tables => return Err(CatalogProblem::NoTable { table: name.clone() }.into()),
        None if event.operation != RowOperation::Write => return Ok(None),
        None => event.fields.iter().collect(),
    };
    let altered = table.as_ref().map(|table| alterations(table, event, options)).unwrap_or_default();
    let sql = match (&table, missing.first()) {
        (Some(_), None) if !altered.is_empty() => format!("ALTER TABLE {name} {}", altered.join(", ")),
        (Some(_), None) => return Ok(table),
        (Some(_), Some(field)) if !options.adds_columns => {
            return Err(CatalogProblem::NoColumn { table: name.clone(), field: field.name.to_owned() }.into());
        }
        (Some(_), Some(_)) => {
            let columns = missing.iter().map(|field| {
                column(
                    name,
                    field,
                    options,
                    ColumnPurpose { is_new_table: false, is_captured: event.is_captured },
                )
            });
            let columns = columns.collect::<Result<Vec<_>, _>>()?;
            let added = columns.iter().map(|column| format!("ADD COLUMN IF NOT EXISTS {column}"));
            format!("ALTER TABLE {name} {}", added.chain(altered).collect::<Vec<_>>().join(", "))
        }
        (None, _) => create(name, event, options)?,
    };
    tracing::info!(table = %name, sql, "creating or altering table");
    change(connection, &sql).await.map_err(CatalogError::Database)?;
    TargetTable::read(connection, name, *role).await.map_err(CatalogError::Database)
}

/// Rejects two fields that map to the same column because their names differ only in case.
fn check_columns(
    table: &TableName,
    event: &RowEvent<'_>,
    column_of: impl Fn(&EventField<'_>) -> Option<String>,
) -> Result<(), CatalogProblem> {
    let mut fields = HashMap::new();
    // The two rows of a replacement have the same fields.
    let row =
        if event.operation == RowOperation::Replace { &event.fields[..event.keys] } else { &event.fields };
    for field in row {
        let Some(column) = column_of(field) else { continue };
        if let Some(other) = fields.insert(column.clone(), field.name) {
            let field = field.name.to_owned();
            let other = other.to_owned();
            return Err(CatalogProblem::SameColumn { table: table.to_string(), column, field, other });
        }
    }
    Ok(())
}

fn create(name: &TableName, event: &RowEvent<'_>, options: &SinkOptions) -> Result<String, CatalogProblem> {
    check_columns(name, event, |field| Some(options.tables.cased(field.name).into_owned()))?;
    let columns = event.fields.iter().map(|field| {
        column(name, field, options, ColumnPurpose { is_new_table: true, is_captured: event.is_captured })
    });
    let mut parts = columns.collect::<Result<Vec<_>, _>>()?;
    if event.keys > 0 {
        let keys = event.fields[..event.keys].iter().map(|field| quoted(&options.tables.cased(field.name)));
        parts.push(format!("PRIMARY KEY ({})", keys.collect::<Vec<_>>().join(", ")));
    }
    Ok(format!("CREATE TABLE IF NOT EXISTS {name} ({})", parts.join(", ")))
}

#[derive(Clone, Copy)]
struct ColumnPurpose {
    is_new_table: bool,
    is_captured: bool,
}

/// Returns a column definition. A column added to an existing table is nullable, because existing rows have
/// no value. A captured column gets no default: its schema has today's default or a placeholder, and neither is the
/// value of the rows that lack the field.
fn column(
    table: &TableName,
    field: &EventField<'_>,
    options: &SinkOptions,
    ColumnPurpose { is_new_table, is_captured }: ColumnPurpose,
) -> Result<String, CatalogProblem> {
    if !fits(field.name) {
        return Err(CatalogProblem::InvalidFieldName { field: field.name.to_owned() });
    }
    let Some(schema) = field.schema else {
        let what = if is_new_table { format!("table {table}") } else { format!("a column of table {table}") };
        return Err(CatalogProblem::NoSchema { what, field: field.name.to_owned() });
    };
    let type_name = column_type(schema);
    let mut sql = format!("{} {type_name}", quoted(&options.tables.cased(field.name)));
    let kind = match type_name.as_str() {
        "jsonb" => ColumnKind::Json,
        array if array.ends_with("[]") => ColumnKind::Array(Box::new(ColumnKind::Other)),
        _ => ColumnKind::Other,
    };
    let mut default = Vec::new();
    let write = |value| write_value(&mut default, value, Some(schema), &kind).unwrap_or(false);
    if !is_captured && schema.default.as_ref().is_some_and(write) {
        sql.push_str(&format!(" DEFAULT '{}'", String::from_utf8_lossy(&default).replace('\'', "''")));
    } else if is_new_table && !schema.is_optional && schema.default.is_none() {
        sql.push_str(" NOT NULL");
    }
    Ok(sql)
}
