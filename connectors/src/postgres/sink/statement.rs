//! Generates the SQL statement for records with the same operation and fields, and encodes their rows for it.

use std::fmt::Write as _;

use super::column_text::{ColumnKind, EncodeError, write_value};
use super::event::{Event, Operation};
use super::evolution::ComparedFields;
use super::options::{Deletes, Options, WriteMode};
use super::row_text::{add_length_prefixed, add_to_line, end_line};
use super::table::{Column, Coupling, Table};
use super::table_name::TableName;
use crate::postgres::connection::quoted;

/// What a statement does with its rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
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
    /// Has no rows.
    Truncate,
}

/// Which rows of a statement can be executed together with the same effect as one by one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
pub(super) struct Basis {
    pub(super) name: TableName,
    columns: Vec<Column>,
    coupling: Coupling,
}

impl Basis {
    /// Returns whether the statement is still valid for the table's current definition.
    pub(super) fn holds_for(&self, table: &Table) -> bool {
        let is_same = |old: &Column| {
            table.columns.iter().any(|new| (&new.name, &new.type_name) == (&old.name, &old.type_name))
        };
        table.coupling <= self.coupling && self.columns.iter().all(is_same)
    }
}

/// A generated statement and the record shape that it applies to.
#[derive(Debug, PartialEq)]
pub(super) struct Statement {
    /// The quoted table name.
    pub(super) table: String,
    pub(super) action: Action,
    pub(super) sql: String,
    /// Number of values per row.
    pub(super) columns: usize,
    pub(super) batching: Batching,
    /// The table's name and the parts of its description that the SQL relies on.
    pub(super) basis: Option<Basis>,
    is_partial: bool,
    compared: ComparedFields,
    operation: Operation,
    /// Number of key fields.
    keys: usize,
    /// Each field's name and column kind. The kind is `None` for a generated column.
    fields: Vec<(String, Option<ColumnKind>)>,
}

impl Statement {
    /// Generates the statement for events shaped like this one. Every field must have a column.
    pub(super) fn new(table: &Table, event: &Event<'_>, options: &Options) -> Self {
        let is_written = |index: usize, column: &&Column| index < event.keys || !column.is_generated;
        let found = event.fields.iter().enumerate().map(|(index, field)| {
            (field.name, table.column(field.name).filter(|column| is_written(index, column)))
        });
        let found: Vec<(&str, Option<&Column>)> = found.collect();
        let columns: Vec<&Column> = found.iter().filter_map(|(_, column)| *column).collect();
        let is_missing =
            |column: &Column| column.is_required && !columns.iter().any(|known| known.name == column.name);
        let lacks_required = table.columns.iter().any(is_missing);
        let action = match (event.operation, options.write) {
            (Operation::Truncate, _) => Action::Truncate,
            (Operation::Delete, _) => Action::Delete,
            (Operation::Write, WriteMode::Insert)
                if table.takes_copy && options.deletes != Deletes::Applied =>
            {
                Action::Copy
            }
            (Operation::Write, WriteMode::Insert) => Action::Insert,
            (Operation::Write, WriteMode::Upsert) if lacks_required && event.is_partial => {
                Action::PartialUpsert
            }
            (Operation::Write, WriteMode::Upsert) => Action::Upsert,
            (Operation::Write, WriteMode::Update) => Action::Update,
        };
        let name = table.name.to_string();
        let sql = Sql { table: &name, columns: &columns, keys: event.keys };
        let sql = match action {
            Action::Copy => format!("COPY {name} ({}) FROM STDIN", sql.names("")),
            Action::Insert => sql.insert(""),
            Action::Upsert if lacks_required => sql.update_or_insert(),
            Action::Upsert => sql.upsert(""),
            Action::Update | Action::PartialUpsert => sql.update(),
            Action::Delete => {
                format!("DELETE FROM {name} AS t USING {} WHERE {}", sql.rows(), sql.same_key())
            }
            Action::Truncate => format!("TRUNCATE {name}"),
        };
        let fields =
            found.iter().map(|(name, column)| ((*name).to_owned(), column.map(|column| column.kind.clone())));
        let batching = match (table.coupling, action) {
            (Coupling::None, _) => Batching::Free,
            (Coupling::Arbitrary, _)
            | (Coupling::Constraints, Action::Update | Action::Upsert | Action::PartialUpsert) => {
                Batching::Single
            }
            _ => Batching::Consecutive,
        };
        let used = columns.iter().copied().cloned().collect();
        Self {
            batching,
            is_partial: event.is_partial,
            compared: ComparedFields::new(table, event, options),
            basis: Some(Basis { name: table.name.clone(), columns: used, coupling: table.coupling }),
            fields: fields.collect(),
            operation: event.operation,
            keys: event.keys,
            columns: columns.len(),
            table: name,
            action,
            sql,
        }
    }

    /// Creates a stub for planner tests.
    #[cfg(test)]
    pub(super) fn of_action(action: Action) -> Self {
        let (table, sql, operation) = (String::new(), String::new(), Operation::Write);
        Self {
            table,
            action,
            sql,
            columns: 0,
            batching: Batching::Free,
            basis: None,
            is_partial: false,
            compared: ComparedFields::default(),
            operation,
            keys: 1,
            fields: Vec::new(),
        }
    }

    /// Returns whether this statement applies to an event for its table.
    pub(super) fn fits(&self, event: &Event<'_>) -> bool {
        self.operation == event.operation
            && self.keys == event.keys
            && self.is_partial == event.is_partial
            && self.fields.len() == event.fields.len()
            && self.fields.iter().zip(&event.fields).all(|((name, _), field)| name == field.name)
            && self.compared.cover(event)
    }

    /// Encodes an event's row for this statement's action, and returns the end of its key. `COPY` rows have
    /// no key. An error names the field.
    pub(super) fn write_row(
        &self,
        event: &Event<'_>,
        text: &mut Vec<u8>,
    ) -> Result<usize, (String, EncodeError)> {
        let mut key_end = text.len();
        for (index, ((name, kind), field)) in self.fields.iter().zip(&event.fields).enumerate() {
            let Some(kind) = kind else { continue };
            let write = |text: &mut Vec<u8>| {
                write_value(text, &field.value, field.schema, kind).map_err(|unfit| (name.clone(), unfit))
            };
            if self.action == Action::Copy {
                add_to_line(text, write)?;
            } else {
                add_length_prefixed(text, write)?;
                if index < self.keys {
                    key_end = text.len();
                }
            }
        }
        if self.action == Action::Copy {
            end_line(text);
        }
        Ok(key_end)
    }
}

/// Builds SQL fragments. Rows are passed as one text array per column.
struct Sql<'a> {
    table: &'a str,
    columns: &'a [&'a Column],
    keys: usize,
}

impl Sql<'_> {
    fn list(columns: &[&Column], between: &str, write: impl Fn(usize, &Column) -> String) -> String {
        columns
            .iter()
            .enumerate()
            .map(|(index, column)| write(index, column))
            .collect::<Vec<_>>()
            .join(between)
    }

    fn names(&self, prefix: &str) -> String {
        Self::list(self.columns, ", ", |_, column| format!("{prefix}{}", quoted(&column.name)))
    }

    /// A subquery that yields the rows, with column names and types.
    fn rows(&self) -> String {
        let values = Self::list(self.columns, ", ", |index, column| {
            format!("c{index}::{} AS {}", column.type_name, quoted(&column.name))
        });
        let arrays = Self::list(self.columns, ", ", |index, _| format!("${}::text[]", index + 1));
        let texts = Self::list(self.columns, ", ", |index, _| format!("c{index}"));
        format!("(SELECT {values} FROM unnest({arrays}) AS texts({texts})) AS r")
    }

    fn same_key(&self) -> String {
        Self::list(&self.columns[..self.keys], " AND ", |_, column| {
            let name = quoted(&column.name);
            format!("t.{name} = r.{name}")
        })
    }

    fn insert(&self, condition: &str) -> String {
        let (table, names, rows) = (self.table, self.names(""), self.rows());
        format!(
            "INSERT INTO {table} ({names}) OVERRIDING SYSTEM VALUE SELECT {} FROM {rows}{condition}",
            self.names("r.")
        )
    }

    fn updatable(&self) -> Vec<&Column> {
        self.columns[self.keys..].iter().copied().filter(|column| !column.is_identity).collect()
    }

    fn assignments(&self, from: &str) -> String {
        let rest = self.updatable();
        let columns = if rest.is_empty() { &self.columns[..self.keys] } else { &rest };
        Self::list(columns, ", ", |_, column| {
            let name = quoted(&column.name);
            format!("{name} = {from}.{name}")
        })
    }

    fn upsert(&self, condition: &str) -> String {
        let keys = Self::list(&self.columns[..self.keys], ", ", |_, column| quoted(&column.name));
        let mut sql = format!("{} ON CONFLICT ({keys}) DO ", self.insert(condition));
        if self.updatable().is_empty() {
            sql.push_str("NOTHING");
        } else {
            write!(sql, "UPDATE SET {}", self.assignments("EXCLUDED"))
                .expect("writing to a String cannot fail");
        }
        sql
    }

    fn update(&self) -> String {
        format!(
            "UPDATE {} AS t SET {} FROM {} WHERE {}",
            self.table,
            self.assignments("r"),
            self.rows(),
            self.same_key()
        )
    }

    /// `ON CONFLICT` checks `NOT NULL` before it looks for a conflict, so rows that lack a required column
    /// are updated first.
    fn update_or_insert(&self) -> String {
        let keys =
            Self::list(&self.columns[..self.keys], ", ", |_, column| format!("t.{}", quoted(&column.name)));
        let condition = format!(" WHERE NOT EXISTS (SELECT FROM updated AS t WHERE {})", self.same_key());
        format!("WITH updated AS ({} RETURNING {keys}) {}", self.update(), self.upsert(&condition))
    }
}
