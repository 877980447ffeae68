//! Generates the SQL statement for records with the same operation and fields, and encodes their rows for it.

use super::catalog::EventDestination;
use super::column_text::{ColumnKind, EncodeError, write_value};
use super::event::{RowEvent, RowOperation};
use super::evolution::ComparedFields;
use super::key_equality::TextEquality;
use super::options::{DeleteHandling, SinkOptions, WriteMode};
use super::row_text::{add_length_prefixed, add_to_line, end_line};
use super::sql::SqlBuilder;
use super::table::{RowCoupling, TargetColumn, TargetTable};
use super::table_name::TableName;
use super::unique_keys::{SourceIndexes, shared_special_indexes, shared_unique_keys};

/// What a statement does with its rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StatementAction {
    /// `COPY`, the fastest insert. Used only if the sink does not otherwise change the table, except by
    /// truncating it.
    Copy,
    Insert,
    Upsert,
    /// Updates only, because a `NOT NULL` column has a placeholder. The row is missing when a source replays an update that precedes
    /// a delete.
    PartialUpsert,
    Update,
    Delete,
    /// Updates or deletes one row of a table without a key.
    Replace,
    /// Has no rows.
    Truncate,
}

/// Which rows of a statement can be executed together with the same effect as one by one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Batching {
    /// Any rows. Rows with different keys may also be reordered.
    Free,
    /// Consecutive rows of different keys.
    Consecutive,
    /// One row per execution.
    Single,
}

/// The table definition from which a statement was generated.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct StatementBasis {
    pub(super) name: TableName,
    columns: Vec<TargetColumn>,
    coupling: RowCoupling,
    /// An SQL condition that must hold too.
    pub(super) condition: Option<String>,
}

impl StatementBasis {
    /// Returns whether the statement is still valid for the table's current definition.
    pub(super) fn holds_for(&self, table: &TargetTable) -> bool {
        let is_same = |old: &TargetColumn| {
            table.columns.iter().any(|new| {
                new.name == old.name && new.type_name == old.type_name && new.full_type == old.full_type
            })
        };
        table.coupling <= self.coupling && self.columns.iter().all(is_same)
    }
}

/// A generated statement and the record shape that it applies to.
#[derive(Debug, PartialEq)]
pub(super) struct Statement {
    /// The quoted table name.
    pub(super) table: String,
    pub(super) action: StatementAction,
    /// The statements to execute, in order, each with all rows.
    pub(super) sql: Vec<String>,
    /// Number of values per row.
    pub(super) columns: usize,
    pub(super) batching: Batching,
    /// The batching of a row whose key may equal one with another text.
    batching_of_other_keys: Batching,
    /// The table's name and the parts of its description that the SQL relies on.
    pub(super) basis: Option<StatementBasis>,
    is_partial: bool,
    compared: ComparedFields,
    source_indexes: SourceIndexes,
    operation: RowOperation,
    /// For each field of the primary key, whether it is NULL, and the equality of its column.
    null_keys: Vec<bool>,
    equalities: Vec<TextEquality>,
    /// Number of key fields.
    keys: usize,
    /// Each field's name and column kind. The kind is `None` for a generated column.
    fields: Vec<(String, Option<ColumnKind>)>,
}

impl Statement {
    /// Generates the statement for events shaped like this one. Every field must have a column.
    pub(super) fn new(
        table: &TargetTable,
        event: &RowEvent<'_>,
        options: &SinkOptions,
        destination: EventDestination<'_>,
    ) -> Self {
        let is_written =
            |index: usize, column: &&TargetColumn| index < event.primary_keys() || !column.is_generated;
        let found = event.fields.iter().enumerate().map(|(index, field)| {
            (field.name, table.column(field.name).filter(|column| is_written(index, column)))
        });
        let found: Vec<(&str, Option<&TargetColumn>)> = found.collect();
        let columns: Vec<&TargetColumn> = found.iter().filter_map(|(_, column)| *column).collect();
        let is_missing = |column: &TargetColumn| {
            column.is_required && !columns.iter().any(|known| known.name == column.name)
        };
        let lacks_required = table.columns.iter().any(is_missing);
        let action = action(table, event, options, lacks_required);
        let name = table.name.to_string();
        let null_keys: Vec<bool> =
            event.fields[..event.primary_keys()].iter().map(|field| field.value.is_null()).collect();
        let keys = found[..event.keys].iter().filter(|(_, column)| column.is_some()).count();
        let stored_rows = table.rows(options);
        let text = SqlBuilder {
            table: &name,
            stored_rows: &stored_rows,
            columns: &columns,
            keys,
            null_keys: &null_keys,
        };
        let mut sql = Vec::new();
        if matches!(action, StatementAction::Upsert | StatementAction::PartialUpsert)
            && event.is_captured
            && let Some(condition) = destination.stale_if
        {
            sql.extend(stale_row_deletes(&text, table, event, condition));
        }
        sql.push(main_sql(action, &text, lacks_required, options));
        let fields =
            found.iter().map(|(name, column)| ((*name).to_owned(), column.map(|column| column.kind.clone())));
        let is_update = matches!(action, StatementAction::Update | StatementAction::PartialUpsert)
            || (action == StatementAction::Upsert && lacks_required);
        let batching = batching(table.coupling, action);
        Self {
            batching,
            // Postgres rejects an upsert with two equal keys, which is then split. An update would pick one of them.
            batching_of_other_keys: if is_update {
                Batching::Single
            } else {
                batching.max(Batching::Consecutive)
            },
            is_partial: event.is_partial,
            compared: ComparedFields::new(table, event, options),
            source_indexes: SourceIndexes::new(table, event),
            basis: Some(StatementBasis {
                name: table.name.clone(),
                columns: columns.iter().copied().cloned().collect(),
                coupling: table.coupling,
                condition: destination.valid_if.map(str::to_owned),
            }),
            fields: fields.collect(),
            operation: event.operation,
            equalities: columns[..null_keys.len()].iter().map(|column| column.equality).collect(),
            null_keys,
            keys: event.keys,
            columns: columns.len(),
            table: name,
            action,
            sql,
        }
    }

    /// Creates a stub for planner tests.
    #[cfg(test)]
    pub(super) fn of_action(action: StatementAction) -> Self {
        Self {
            table: String::new(),
            action,
            sql: Vec::new(),
            columns: 0,
            batching: Batching::Free,
            batching_of_other_keys: Batching::Consecutive,
            basis: None,
            is_partial: false,
            compared: ComparedFields::default(),
            source_indexes: SourceIndexes::default(),
            operation: RowOperation::Write,
            null_keys: Vec::new(),
            equalities: Vec::new(),
            keys: 1,
            fields: Vec::new(),
        }
    }

    /// Returns which other rows the row of an event can be executed with.
    pub(super) fn batching_of(&self, event: &RowEvent<'_>) -> Batching {
        let is_canonical = self
            .equalities
            .iter()
            .zip(&event.fields)
            .all(|(equality, field)| equality.is_canonical(&field.value));
        if is_canonical || self.action == StatementAction::Copy {
            self.batching
        } else {
            self.batching_of_other_keys
        }
    }

    /// Returns whether this statement applies to an event for its table.
    pub(super) fn fits(&self, event: &RowEvent<'_>) -> bool {
        self.operation == event.operation
            && self.keys == event.keys
            && self.is_partial == event.is_partial
            && self.fields.len() == event.fields.len()
            && self.fields.iter().zip(&event.fields).all(|((name, _), field)| name == field.name)
            && self
                .null_keys
                .iter()
                .zip(&event.fields)
                .all(|(is_null, field)| *is_null == field.value.is_null())
            && self.compared.cover(event)
            && self.source_indexes.are_those_of(event)
    }

    /// Encodes an event's row for this statement's action, and returns the end of its key. `COPY` rows have
    /// no key. An error names the field.
    pub(super) fn write_row(
        &self,
        event: &RowEvent<'_>,
        text: &mut Vec<u8>,
    ) -> Result<usize, (String, EncodeError)> {
        let mut key_end = text.len();
        for (index, ((name, kind), field)) in self.fields.iter().zip(&event.fields).enumerate() {
            let Some(kind) = kind else { continue };
            let write = |text: &mut Vec<u8>| {
                write_value(text, &field.value, field.schema, kind).map_err(|unfit| (name.clone(), unfit))
            };
            if self.action == StatementAction::Copy {
                add_to_line(text, write)?;
            } else {
                add_length_prefixed(text, write)?;
                if index < self.null_keys.len() {
                    key_end = text.len();
                }
            }
        }
        if self.action == StatementAction::Copy {
            end_line(text);
        }
        Ok(key_end)
    }
}

/// Returns the statements that delete the stale rows with which an upsert would collide, while `condition` holds.
fn stale_row_deletes(
    text: &SqlBuilder<'_>,
    table: &TargetTable,
    event: &RowEvent<'_>,
    condition: &str,
) -> Vec<String> {
    let plain = text.delete_conflicts(&shared_unique_keys(table, event), condition);
    let special_indexes = shared_special_indexes(table, event);
    let special = special_indexes.iter().filter_map(|index| text.delete_special_conflicts(index, condition));
    plain.into_iter().chain(special).collect()
}

fn action(
    table: &TargetTable,
    event: &RowEvent<'_>,
    options: &SinkOptions,
    lacks_required: bool,
) -> StatementAction {
    match (event.operation, options.write) {
        (RowOperation::Truncate, _) => StatementAction::Truncate,
        (RowOperation::Delete, _) => StatementAction::Delete,
        (RowOperation::Replace, _) => StatementAction::Replace,
        (RowOperation::Write, WriteMode::Insert)
            if table.takes_copy && options.deletes != DeleteHandling::Applied =>
        {
            StatementAction::Copy
        }
        (RowOperation::Write, WriteMode::Insert) => StatementAction::Insert,
        (RowOperation::Write, _) if event.keys == 0 => StatementAction::Insert,
        (RowOperation::Write, WriteMode::Upsert) if lacks_required && event.is_partial => {
            StatementAction::PartialUpsert
        }
        (RowOperation::Write, WriteMode::Upsert) => StatementAction::Upsert,
        (RowOperation::Write, WriteMode::Update) => StatementAction::Update,
    }
}

fn batching(coupling: RowCoupling, action: StatementAction) -> Batching {
    match (coupling, action) {
        (_, StatementAction::Replace) | (RowCoupling::Arbitrary, _) => Batching::Single,
        (
            RowCoupling::Constraints,
            StatementAction::Update | StatementAction::Upsert | StatementAction::PartialUpsert,
        ) => Batching::Single,
        (RowCoupling::None, _) => Batching::Free,
        _ => Batching::Consecutive,
    }
}

/// Returns the statement that performs an action.
fn main_sql(
    action: StatementAction,
    text: &SqlBuilder<'_>,
    lacks_required: bool,
    options: &SinkOptions,
) -> String {
    match action {
        StatementAction::Copy => format!("COPY {} ({}) FROM STDIN", text.table, text.names("")),
        StatementAction::Insert => text.insert(""),
        StatementAction::Upsert if lacks_required => text.update_or_insert(),
        StatementAction::Upsert => text.upsert(""),
        StatementAction::Update | StatementAction::PartialUpsert => text.update(),
        StatementAction::Delete => text.delete(),
        StatementAction::Replace => text.replace(),
        // TRUNCATE fails for a table that a foreign key references, even in the replica role.
        StatementAction::Truncate if options.is_preset => format!("DELETE FROM {}", text.stored_rows),
        StatementAction::Truncate => format!("TRUNCATE {}", text.stored_rows),
    }
}
