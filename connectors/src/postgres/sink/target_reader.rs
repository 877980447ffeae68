//! Reads the sink's tables for their comparison with its topics.
//!
//! The database converts the values of records to the types of their columns, as a write would, unless that would
//! round them. It then reduces a record and a row alike to the text of the key and a hash of the other values.

use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Connection, PgConnection, Row};
use tidemill_connect_api::{
    BoxFuture, ConnectorError, OpenTarget, Record, RowChange, TYPE_PARAMETER, TargetReader, TargetRow,
};

use super::catalog::CatalogError;
use super::column_text::ColumnKind;
use super::column_text::write_value;
use super::database::{SessionRole, begin, session_role};
use super::event::{EventField, RowEvent, RowOperation};
use super::execute::with_rows;
use super::options::SinkOptions;
use super::rounding::unrounded_type;
use super::row_text::add_length_prefixed;
use super::sql::texts;
use super::table::{TargetColumn, TargetTable};
use super::target::table_of;
use crate::postgres::connection::{ErrorClass, connect, execute, failure, quoted};

const FETCH: &str = "FETCH 5000 FROM rows";

/// A connection that compares one table at a time.
pub(super) struct TableComparer {
    options: SinkOptions,
    connection: PgConnection,
    role: SessionRole,
    open: Option<OpenTable>,
    has_cursor: bool,
}

struct OpenTable {
    /// The `FROM` item for the table's rows.
    rows: String,
    /// The compared fields with their columns, the key first.
    fields: Vec<(String, Option<TargetColumn>)>,
    keys: usize,
}

/// A row of a record that the database must reduce.
struct PendingRow {
    effect: RowEffect,
    /// The length-prefixed values of all compared fields, and of the key alone.
    values: Vec<u8>,
    key_end: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RowEffect {
    Put,
    /// Some of its values are unknown, or cannot be converted.
    PutPartial,
    Delete,
    Add,
    Remove,
    Clear,
}

impl TableComparer {
    pub(super) async fn connect(options: SinkOptions) -> Result<Self, ConnectorError> {
        let failed = |error| failure("connect to PostgreSQL", error);
        let mut connection = connect(&options.connection, &options.tls_files).await.map_err(failed)?;
        let role = session_role(&mut connection, &options).await.map_err(failed)?;
        Ok(Self { options, connection, role, open: None, has_cursor: false })
    }

    async fn open_table(
        &mut self,
        newest: &Record,
        last_target: Option<&str>,
    ) -> Result<OpenTarget, CatalogError> {
        let options = &self.options;
        let event = RowEvent::read(newest, options).ok().flatten();
        // The preset has a registry of its tables instead.
        let last_table = || options.tables.parse(last_target.filter(|_| !options.is_preset)?).ok();
        let name = table_of(&mut self.connection, newest, options).await?.or_else(last_table);
        let table = match &name {
            Some(name) => TargetTable::read(&mut self.connection, name, SessionRole::Origin).await?,
            None => None,
        };
        let name = name.map_or_else(|| format!("(the table of {})", newest.topic), |name| name.to_string());
        let rows = table.as_ref().map_or_else(|| name.clone(), |table| table.rows(options));
        let column = |field: &str| table.as_ref()?.column(field).cloned();
        let open = match &event {
            Some(event) => {
                let row = if event.operation == RowOperation::Replace {
                    &event.fields[event.keys..]
                } else {
                    &event.fields
                };
                // The key must identify the row that a write has created. Without a key, all values do.
                let compared = |index: usize, field: &EventField<'_>| {
                    let column = column(field.name)?;
                    let identifies_row = index < event.primary_keys() || event.primary_keys() == 0;
                    Some(if identifies_row { column } else { unrounded(column, field) })
                };
                // The sink does not write a generated column. Only the exact records of a source always have its value.
                let is_compared = |index: usize, field: &EventField<'_>| {
                    index < event.primary_keys()
                        || exact_type(field).is_some()
                        || !column(field.name).is_some_and(|column| column.is_generated)
                };
                let fields = row
                    .iter()
                    .enumerate()
                    .filter(|(index, field)| is_compared(*index, field))
                    .map(|(index, field)| (field.name.to_owned(), compared(index, field)))
                    .collect();
                OpenTable { rows, fields, keys: event.primary_keys() }
            }
            // The topic has no rows, so every row of the table is extra.
            None => {
                let key = table.iter().flat_map(|table| table.unique_keys.first()).flatten();
                let fields: Vec<_> = key.map(|name| (name.clone(), column(name))).collect();
                OpenTable { rows, keys: fields.len(), fields }
            }
        };
        self.open = Some(open);
        Ok(OpenTarget::new(name, options.kind(), table.is_some()))
    }

    async fn reduce(&mut self, records: &[Record]) -> Result<Vec<RowChange>, sqlx::Error> {
        let Some(open) = &self.open else { return Ok(Vec::new()) };
        let events = records.iter().filter_map(|record| RowEvent::read(record, &self.options).ok().flatten());
        let mut rows: Vec<PendingRow> = events.flat_map(|event| open.pending_rows(&event)).collect();
        let [key, digest] = open.expressions(|index, column| {
            format!("c{index}::{}", column.map_or("text", |column| &column.full_type))
        });
        let sql = format!("SELECT {key}, {digest} FROM {}", texts(open.fields.len().max(1)));
        let mut changes = Vec::new();
        // A value of an older type may not convert. Such a row is isolated, and then counts only with its key.
        let mut parts = Vec::from_iter(Some(0..rows.len()).filter(|part| !part.is_empty()));
        while let Some(part) = parts.pop() {
            let values = rows[part.clone()].iter().map(|row| row.values.as_slice()).collect();
            let mut transaction = self.connection.begin().await?;
            let reduced =
                with_rows(&sql, values, open.fields.len().max(1)).fetch_all(&mut *transaction).await;
            transaction.rollback().await?;
            match reduced {
                Ok(reduced) => {
                    changes.extend(rows[part].iter().zip(&reduced).map(|(row, reduced)| row.change(reduced)))
                }
                Err(error) if ErrorClass::of(&error) != ErrorClass::Refused => return Err(error),
                Err(_) if part.len() > 1 => {
                    let middle = part.start + part.len() / 2;
                    parts.extend([middle..part.end, part.start..middle]);
                }
                Err(_) if rows[part.start].effect == RowEffect::Put => {
                    rows[part.start].keep_key(open.fields.len() - open.keys);
                    parts.push(part);
                }
                Err(_) => {}
            }
        }
        Ok(changes)
    }

    async fn fetch(&mut self) -> Result<Vec<TargetRow>, sqlx::Error> {
        let Some(open) = &self.open else { return Ok(Vec::new()) };
        if !std::mem::replace(&mut self.has_cursor, true) {
            let [key, digest] =
                open.expressions(|_, column| column.map_or_else(|| "NULL::text".to_owned(), stored_value));
            let select =
                format!("SELECT {key}, {digest}, concat_ws(' ', tableoid, ctid, xmin) FROM {}", open.rows);
            execute(
                &mut self.connection,
                format!("BEGIN READ ONLY; DECLARE rows NO SCROLL CURSOR FOR {select}"),
            )
            .await?;
        }
        let rows = sqlx::raw_sql(FETCH).fetch_all(&mut self.connection).await?;
        if rows.is_empty() {
            self.has_cursor = false;
            execute(&mut self.connection, "COMMIT".to_owned()).await?;
        }
        Ok(rows.iter().map(|row| TargetRow::new(row.get(0), digest_of(row), row.get(2))).collect())
    }

    async fn delete_rows(&mut self, rows: &[TargetRow]) -> Result<(), sqlx::Error> {
        let Some(open) = &self.open else { return Ok(()) };
        let sql = format!(
            "DELETE FROM {} WHERE ctid = ANY ($1::text[]::tid[]) AND concat_ws(' ', tableoid, ctid, xmin) = ANY ($2)",
            open.rows
        );
        let versions: Vec<&str> = rows.iter().map(|row| row.version.as_str()).collect();
        let places: Vec<&str> = versions.iter().filter_map(|version| version.split(' ').nth(1)).collect();
        let mut transaction = begin(&mut self.connection, self.role).await?;
        sqlx::query(AssertSqlSafe(sql)).bind(places).bind(versions).execute(&mut *transaction).await?;
        transaction.commit().await
    }
}

impl OpenTable {
    /// Returns the expressions for the text of the key and for the hash of the row. Without a key, the text is the
    /// start of the row and its hash.
    fn expressions(&self, value: impl Fn(usize, Option<&TargetColumn>) -> String) -> [String; 2] {
        let mut values = Vec::new();
        for (index, (_, column)) in self.fields.iter().enumerate() {
            let value = value(index, column.as_ref());
            // 2.5 and 2.50 are the same number.
            let has_any_scale = column.as_ref().is_some_and(|column| column.full_type == "numeric");
            values.push(if has_any_scale { without_trailing_zeros(&value) } else { value });
        }
        let row = format!("ROW({})::text", values.join(", "));
        let key = match self.keys {
            0 => format!("left({row}, 60) || ' #' || left(md5({row}), 16)"),
            keys => format!("ROW({})::text", values[..keys].join(", ")),
        };
        [key, format!("md5({row})")]
    }

    fn pending_rows(&self, event: &RowEvent<'_>) -> Vec<PendingRow> {
        let (old, new) = event.fields.split_at(event.keys);
        let has_key = event.primary_keys() == self.keys
            && self.fields[..self.keys].iter().all(|(name, _)| old.iter().any(|field| field.name == name));
        let parts = match event.operation {
            RowOperation::Truncate => vec![(RowEffect::Clear, new)],
            _ if !has_key => Vec::new(),
            RowOperation::Delete => vec![(RowEffect::Delete, old)],
            RowOperation::Replace if new.is_empty() => vec![(RowEffect::Remove, old)],
            RowOperation::Replace => vec![(RowEffect::Remove, old), (RowEffect::Add, new)],
            RowOperation::Write if self.keys == 0 => vec![(RowEffect::Add, new)],
            RowOperation::Write if event.is_partial => vec![(RowEffect::PutPartial, old)],
            RowOperation::Write => vec![(RowEffect::Put, &event.fields[..])],
        };
        parts.into_iter().map(|(effect, fields)| self.encode(effect, fields)).collect()
    }

    fn encode(&self, effect: RowEffect, fields: &[EventField<'_>]) -> PendingRow {
        let mut row = PendingRow { effect, values: Vec::new(), key_end: 0 };
        for index in 0..self.fields.len().max(1) {
            let compared = self.fields.get(index);
            let field = compared.and_then(|(name, _)| fields.iter().find(|field| field.name == name));
            let kind = compared
                .and_then(|(_, column)| column.as_ref())
                .map_or(&ColumnKind::Other, |column| &column.kind);
            let start = row.values.len();
            let write = |text: &mut Vec<u8>| {
                field.map_or(Ok(false), |field| write_value(text, &field.value, field.schema, kind))
            };
            if add_length_prefixed(&mut row.values, write).is_err() {
                row.values.truncate(start);
                row.add_null();
            }
            if index < self.keys {
                row.key_end = row.values.len();
            }
        }
        row
    }
}

impl PendingRow {
    fn add_null(&mut self) {
        let Ok(()) = add_length_prefixed(&mut self.values, |_| Ok::<bool, Infallible>(false));
    }

    fn keep_key(&mut self, other_fields: usize) {
        self.effect = RowEffect::PutPartial;
        self.values.truncate(self.key_end);
        (0..other_fields).for_each(|_| self.add_null());
    }

    fn change(&self, reduced: &PgRow) -> RowChange {
        let key = reduced.get(0);
        match self.effect {
            RowEffect::Put => RowChange::Put { key, digest: Some(digest_of(reduced)) },
            RowEffect::PutPartial => RowChange::Put { key, digest: None },
            RowEffect::Delete => RowChange::Delete(key),
            RowEffect::Add => RowChange::Add(key),
            RowEffect::Remove => RowChange::Remove(key),
            RowEffect::Clear => RowChange::Clear,
        }
    }
}

/// Returns the type that the column of a field has in its source.
fn exact_type<'a>(field: &EventField<'a>) -> Option<&'a String> {
    field.row_schema?.parameters.get(TYPE_PARAMETER)
}

/// Returns a column with a type that keeps the digits of its field.
fn unrounded(column: TargetColumn, field: &EventField<'_>) -> TargetColumn {
    match exact_type(field).and_then(|exact_type| unrounded_type(exact_type, &column)) {
        Some(wide) => {
            let kind = match wide.strip_suffix("[]") {
                Some(element) => ColumnKind::Array(Box::new(ColumnKind::of(element))),
                None => ColumnKind::of(&wide),
            };
            TargetColumn { full_type: wide, kind, ..column }
        }
        None => column,
    }
}

/// Returns an expression for the value of a column, in the type in which it is compared.
fn stored_value(column: &TargetColumn) -> String {
    let is_through_text = column.is_float() && column.full_type.starts_with("numeric");
    let text = if is_through_text { "::text" } else { "" };
    format!("{}{text}::{}", quoted(&column.name), column.full_type)
}

/// Returns an expression for the shortest text of a number. Postgres 12 lacks `trim_scale`.
fn without_trailing_zeros(number: &str) -> String {
    format!(
        "CASE WHEN scale({number}) > 0 THEN rtrim(rtrim({number}::text, '0'), '.') ELSE {number}::text END"
    )
}

fn digest_of(reduced: &PgRow) -> u64 {
    let mut hasher = DefaultHasher::new();
    reduced.get::<&str, _>(1).hash(&mut hasher);
    hasher.finish()
}

impl TargetReader for TableComparer {
    fn open<'a>(
        &'a mut self,
        newest: &'a Record,
        last_target: Option<&'a str>,
    ) -> BoxFuture<'a, Result<OpenTarget, ConnectorError>> {
        Box::pin(async move {
            let action = format!("find the table of topic {}", newest.topic);
            self.open_table(newest, last_target).await.map_err(|error| match error {
                CatalogError::Record(problem) => ConnectorError::failed(action, problem),
                CatalogError::Database(error) | CatalogError::Migration(error) => failure(action, error),
            })
        })
    }

    fn changes<'a>(
        &'a mut self,
        records: &'a [Record],
    ) -> BoxFuture<'a, Result<Vec<RowChange>, ConnectorError>> {
        Box::pin(async {
            self.reduce(records).await.map_err(|error| failure("convert records to rows", error))
        })
    }

    fn rows(&mut self) -> BoxFuture<'_, Result<Vec<TargetRow>, ConnectorError>> {
        Box::pin(async { self.fetch().await.map_err(|error| failure("read the rows of a table", error)) })
    }

    fn delete<'a>(&'a mut self, rows: &'a [TargetRow]) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async { self.delete_rows(rows).await.map_err(|error| failure("delete extra rows", error)) })
    }
}
