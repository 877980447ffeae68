//! Executes `INSERT`, `UPDATE`, `DELETE` and `TRUNCATE` on the tables that SQL owns.

use std::collections::HashSet;
use std::sync::Arc;

use tidemill_access::{Operation, Resource};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value, memory_bytes};
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::{Catalog, Source};
use tidemill_sql_ksql::parser::token_texts;
use tidemill_sql_standard::{
    AssignedColumn, ChangeKind, Conflict, DataChange, Description, EXCLUDED_ROWS, RETURNED_ROWS,
    StandardQuery, assigned,
};

use super::defaults::Defaults;
use super::row_writer::{Destination, RowWriter};
use super::topic_writer::TopicWriters;
use crate::server::request::{Request, RequestError};
use crate::server::statements::inserts::Inserts;
use crate::server::transient::batch::BatchQueries;
use crate::server::transient::scope::MemoryTable;

/// The verb and the table of a statement are within this many first bytes.
const MAX_HEAD_BYTES: usize = 64 << 10;

pub(crate) struct TableChanges {
    pub(crate) batch: Arc<BatchQueries>,
    pub(crate) inserts: Arc<Inserts>,
    pub(crate) writers: TopicWriters,
}

#[derive(Default)]
pub(crate) struct ChangeOutcome {
    /// The command tag, such as `UPDATE 3`.
    pub(crate) tag: String,
    pub(crate) has_written: bool,
    /// The result of `RETURNING`; no columns without that clause.
    pub(crate) columns: Vec<SelectedColumn>,
    pub(crate) rows: Vec<Row>,
}

/// The state of one attempt of a statement.
struct Execution<'a> {
    changes: &'a TableChanges,
    change: &'a DataChange,
    request: &'a Request,
    writer: RowWriter<'a>,
    changed_count: u64,
    /// The changed rows, if the statement returns them.
    changed: Vec<Row>,
    held_bytes: usize,
    reserve: Box<dyn Fn(usize) -> Result<(), tidemill_sql_ksql::engine::QueryError>>,
}

fn invalid(message: impl ToString) -> RequestError {
    RequestError::BadRequest(message.to_string())
}

/// Puts the values of a query into their columns of a row.
pub(super) fn assign(
    row: &mut [Value],
    columns: &[Column],
    targets: &[AssignedColumn],
    values: &[Value],
) -> Result<(), RequestError> {
    for (target, value) in targets.iter().zip(values) {
        let Some(position) = columns.iter().position(|column| column.name == target.name) else {
            return Err(invalid(format!("column \"{}\" cannot be written", field_name(&target.name))));
        };
        row[position] = assigned(value, &target.kind).map_err(invalid)?;
    }
    Ok(())
}

/// Returns the rows of a statement as a table, without a generated key.
fn memory_table(table: &Source, columns: &[Column], rows: &[Row]) -> MemoryTable {
    let declared = table.declared_columns();
    let positions: Vec<usize> =
        declared.iter().filter_map(|column| columns.iter().position(|own| own == *column)).collect();
    MemoryTable {
        columns: positions
            .iter()
            .map(|position| {
                Column::value(Arc::clone(&columns[*position].name), columns[*position].kind.clone())
            })
            .collect(),
        rows: rows
            .iter()
            .map(|row| positions.iter().map(|position| row[*position].clone()).collect())
            .collect(),
    }
}

impl TableChanges {
    /// Returns whether a statement is for this component. ksqlDB's `INSERT` writes the streams and the other tables.
    pub(crate) fn is_change(text: &str, catalog: &Catalog) -> bool {
        let first = token_texts(text.get(..text.floor_char_boundary(MAX_HEAD_BYTES)).unwrap_or_default())
            .first()
            .map(|(_, word)| *word);
        ["UPDATE", "DELETE", "TRUNCATE"]
            .iter()
            .any(|verb| first.is_some_and(|first| first.eq_ignore_ascii_case(verb)))
            || Self::insert_target(text, catalog).is_some_and(|table| table.is_some_and(Source::is_owned))
    }

    /// Returns `None` for another statement than `INSERT`, and `Some(None)` if its target does not exist.
    pub(crate) fn insert_target<'a>(text: &str, catalog: &'a Catalog) -> Option<Option<&'a Source>> {
        let tokens = token_texts(text.get(..text.floor_char_boundary(MAX_HEAD_BYTES)).unwrap_or_default());
        let word = |position: usize| tokens.get(position).map_or("", |(_, token)| token);
        let name = word([2, 4, 6].into_iter().find(|position| word(position + 1) != ".").unwrap_or(2));
        let unquoted = name.trim_matches(['"', '`']);
        let as_written = catalog.source(unquoted).filter(|_| unquoted != name);
        word(0)
            .eq_ignore_ascii_case("INSERT")
            .then(|| as_written.or(catalog.source(&unquoted.to_uppercase())).map(|table| &**table))
    }

    /// Parses the statement of a request.
    pub(crate) fn read(&self, request: &Request) -> Result<DataChange, RequestError> {
        let session = self.batch.commands.session(request);
        let refused = |message: String| RequestError::Statement { message, text: request.text.clone() };
        let change =
            DataChange::read(&request.text, session.query_settings_for_postgres(), session.catalog());
        let change = change.map_err(|error| refused(error.to_string()))?;
        self.batch.context.access.authorize(
            &request.caller,
            Operation::Write,
            Resource::Topic(&change.table.topic.name),
        )?;
        Ok(change)
    }

    /// Finds the types of the parameters, and the columns of `RETURNING`.
    pub(crate) fn describe(&self, request: &Request) -> Result<Description, RequestError> {
        let change = self.read(request)?;
        let empty = || memory_table(&change.table, &change.table.schema.columns, &[]);
        let mut scope = request.scope.with_table(EXCLUDED_ROWS, empty()).with_table(RETURNED_ROWS, empty());
        let mut description = Description::default();
        for query in change.queries() {
            description = self
                .batch
                .describe(query.clone(), &Request { scope: Arc::new(scope.clone()), ..request.clone() })?;
            for (parameter, kind) in scope.parameters.iter_mut().zip(&description.parameters) {
                parameter.kind.clone_from(kind);
            }
        }
        if change.returning.is_none() {
            description.columns.clear();
        }
        Ok(description)
    }

    /// Executes a statement. It changes all its rows or none.
    pub(crate) fn execute(
        &self,
        change: &DataChange,
        request: &Request,
    ) -> Result<ChangeOutcome, RequestError> {
        let table = &change.table;
        if table.is_view() {
            return Err(invalid(format!("cannot change materialized view \"{}\"", field_name(&table.name))));
        }
        if !table.is_owned() {
            return Err(invalid(format!(
                "changing the rows of \"{}\" is not supported, because SQL does not own its topic; UPDATE, DELETE and TRUNCATE need \
                 a table from CREATE TABLE name (columns) without WITH, or from tidemill load --key",
                field_name(&table.name)
            )));
        }
        self.writers.transact_repeatedly(table, request, |transaction| {
            let mut execution = Execution {
                changes: self,
                change,
                request,
                writer: RowWriter::new(&change.table, Destination::Transaction(transaction))?,
                changed_count: 0,
                changed: Vec::new(),
                held_bytes: 0,
                reserve: Box::new(self.batch.engine.memory()),
            };
            let verb = execution.run()?;
            execution.outcome(verb)
        })
    }
}

impl Execution<'_> {
    /// Writes the rows, and returns the start of the command tag.
    fn run(&mut self) -> Result<&'static str, RequestError> {
        let change = self.change;
        match &change.kind {
            ChangeKind::Insert { has_column_list, conflict } => {
                self.insert(*has_column_list, conflict).map(|()| "INSERT 0")
            }
            ChangeKind::Update => self.update(&change.rows, self.request).map(|()| "UPDATE"),
            ChangeKind::Delete => self.delete().map(|()| "DELETE"),
            ChangeKind::Truncate => self.delete().map(|()| "TRUNCATE TABLE"),
        }
    }

    /// Counts memory that the statement keeps until its end.
    fn hold(&mut self, bytes: usize) -> Result<(), RequestError> {
        self.held_bytes += bytes;
        (self.reserve)(self.held_bytes).map_err(invalid)
    }

    fn note_changed(&mut self, row: &[Value]) -> Result<(), RequestError> {
        self.changed_count += 1;
        if self.change.returning.is_some() {
            self.hold(memory_bytes(row))?;
            self.changed.push(row.into());
        }
        Ok(())
    }

    fn insert(&mut self, has_column_list: bool, conflict: &Conflict) -> Result<(), RequestError> {
        let Self { changes, change, request, .. } = *self;
        let targets = &change.rows.bindings.assigned;
        let mut defaults = Defaults::new(changes, &change.table, self.writer.columns(), request)?;
        let mut excluded = Vec::new();
        let mut excluded_keys = HashSet::new();
        changes.batch.for_each_row(change.rows.clone(), request, &mut |values| {
            if values.len() > targets.len() {
                return Err(invalid("INSERT has more expressions than target columns"));
            }
            if values.len() < targets.len() && has_column_list {
                return Err(invalid("INSERT has more target columns than expressions"));
            }
            let mut row = Vec::new();
            defaults.fill(&mut row)?;
            assign(&mut row, self.writer.columns(), targets, &values)?;
            match conflict {
                Conflict::Fail => self.writer.insert(&mut row)?,
                _ if self.writer.insert_if_new(&mut row)? => {}
                Conflict::Skip => return Ok(()),
                Conflict::Update(_) => {
                    if self.writer.has_written(&row)?
                        || !excluded_keys.insert(self.writer.key_of(&row)?.to_vec())
                    {
                        return Err(invalid("ON CONFLICT DO UPDATE command cannot affect row a second time"));
                    }
                    self.hold(2 * memory_bytes(&row))?;
                    excluded.push(row.into());
                    return Ok(());
                }
            }
            self.note_changed(&row)
        })?;
        match conflict {
            Conflict::Update(query) if !excluded.is_empty() => {
                let table = memory_table(&change.table, self.writer.columns(), &excluded);
                let scope = Arc::new(request.scope.with_table(EXCLUDED_ROWS, table));
                self.update(query, &Request { scope, ..request.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Returns whether a row occurs for the first time. A join can select it repeatedly, and it is changed once.
    fn is_first(&mut self, row: &[Value], seen: &mut HashSet<Vec<u8>>) -> Result<bool, RequestError> {
        let key = self.writer.key_of(row)?.to_vec();
        self.hold(key.len() + size_of::<Vec<u8>>() * 2)?;
        Ok(seen.insert(key))
    }

    /// Rows with a new key are written last, so that they can take each other's keys.
    fn update(&mut self, query: &StandardQuery, request: &Request) -> Result<(), RequestError> {
        let targets = &query.bindings.assigned;
        let key_count = self.change.table.schema.key().count();
        let mut seen = HashSet::new();
        let mut moved = Vec::new();
        let changes = self.changes;
        changes.batch.for_each_row(query.clone(), request, &mut |selected| {
            let (values, old) = selected.split_at(targets.len());
            if !self.is_first(old, &mut seen)? {
                return Ok(());
            }
            let mut row = old.to_vec();
            assign(&mut row, self.writer.columns(), targets, values)?;
            self.note_changed(&row)?;
            if row[..key_count] == old[..key_count] {
                return Ok(self.writer.replace(&row)?);
            }
            self.hold(memory_bytes(&row))?;
            moved.push(row);
            Ok(self.writer.delete(old)?)
        })?;
        Ok(moved.iter_mut().try_for_each(|row| self.writer.insert(row))?)
    }

    fn delete(&mut self) -> Result<(), RequestError> {
        let Self { changes, change, request, .. } = *self;
        let mut seen = HashSet::new();
        changes.batch.for_each_row(change.rows.clone(), request, &mut |row| {
            if self.is_first(&row, &mut seen)? {
                self.writer.delete(&row)?;
                self.note_changed(&row)?;
            }
            Ok(())
        })?;
        Ok(())
    }

    fn outcome(self, verb: &str) -> Result<ChangeOutcome, RequestError> {
        let has_count = !matches!(self.change.kind, ChangeKind::Truncate);
        let mut outcome = ChangeOutcome {
            tag: if has_count { format!("{verb} {}", self.changed_count) } else { verb.to_owned() },
            has_written: self.writer.record_count > 0,
            ..ChangeOutcome::default()
        };
        for warning in self.writer.warnings() {
            self.request.tally.note(&warning);
        }
        if let Some(query) = &self.change.returning {
            let table = memory_table(&self.change.table, self.writer.columns(), &self.changed);
            let request = Request {
                scope: Arc::new(self.request.scope.with_table(RETURNED_ROWS, table)),
                ..self.request.clone()
            };
            outcome.columns = self.changes.batch.for_each_row(query.clone(), &request, &mut |row| {
                outcome.rows.push(row);
                Ok(())
            })?;
        }
        Ok(outcome)
    }
}
