//! The columns of the system tables, and the conversion of their rows from JSON objects.

use std::sync::{Arc, LazyLock};

use serde_json::Value as Json;
use tidemill_sql_core::exact::type_oids::BUILTIN_TYPES;
use tidemill_sql_core::exact::{TimeZone, parse_text};
use tidemill_sql_core::schema::{Column, ExactType, SqlType};
use tidemill_sql_core::value::{Row, Value};

use super::relations::{RelationKind, Schema};
use crate::server::MemoryTable;

pub(super) static SYSTEM_TABLES: LazyLock<Vec<SystemTable>> = LazyLock::new(|| {
    let entries = include_str!("tables.txt").replace("\n  ", " ");
    entries
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(SystemTable::parse)
        .collect()
});

pub(super) struct SystemTable {
    pub(super) schema: Schema,
    pub(super) name: String,
    pub(super) oid: u32,
    pub(super) kind: RelationKind,
    pub(super) columns: Vec<SystemColumn>,
}

pub(super) struct SystemColumn {
    pub(super) name: String,
    pub(super) kind: SqlType,
    /// The value in a row that does not have the column.
    default: Value,
}

fn column_type(name: &str) -> SqlType {
    if let Some(element) = name.strip_prefix('_') {
        return SqlType::Array(Box::new(column_type(element)));
    }
    let builtin = BUILTIN_TYPES.iter().find(|known| known.name == name).and_then(|known| known.kind.clone());
    builtin.unwrap_or_else(|| SqlType::Exact(ExactType::Opaque(name.into())))
}

impl SystemColumn {
    /// The flags, numbers and codes of a table are never NULL. Those of a view are NULL where they do not apply.
    fn parse(entry: &str, table: RelationKind) -> Self {
        let (name, type_name) = entry.split_once(':').unwrap_or((entry, "text"));
        let kind = column_type(type_name);
        let default = match type_name {
            "bool" => Value::Boolean(false),
            _ if table == RelationKind::View => Value::Null,
            "char" => Value::text(""),
            "regproc" => Value::text("-"),
            "oid" | "int2" | "int4" | "float4" => value_of(&Json::from(0), &kind),
            _ => Value::Null,
        };
        Self { name: name.to_owned(), kind, default }
    }
}

fn value_of(json: &Json, kind: &SqlType) -> Value {
    match (json, kind) {
        (Json::Null, _) => Value::Null,
        (Json::String(text), _) => Value::text(text.as_str()),
        (Json::Array(items), SqlType::Array(element)) => {
            Value::Array(Arc::new(items.iter().map(|item| value_of(item, element)).collect()))
        }
        _ => parse_text(&json.to_string(), kind, &TimeZone::UTC)
            .expect("the rows have the types of tables.txt"),
    }
}

impl SystemTable {
    fn parse(entry: &str) -> Self {
        let words: Vec<&str> = entry.split_whitespace().collect();
        let (schema, name) = words[0].split_once('.').expect("an entry starts with a schema");
        let kind = if words[2] == "r" { RelationKind::Table } else { RelationKind::View };
        Self {
            schema: Schema::named(schema).expect("tables.txt has only known schemas"),
            name: name.to_owned(),
            oid: words[1].parse().expect("the second word of an entry is its OID"),
            kind,
            columns: words[3..].iter().map(|column| SystemColumn::parse(column, kind)).collect(),
        }
    }

    /// Finds a table by its name in a query, such as `PG_CLASS` or `INFORMATION_SCHEMA.TABLES`.
    pub(super) fn named(name: &str) -> Option<&'static Self> {
        let name = name.to_ascii_lowercase();
        let (schema, name) = name.split_once('.').unwrap_or((Schema::PgCatalog.name(), &name));
        SYSTEM_TABLES.iter().find(|table| table.name == name && table.schema.name() == schema)
    }

    /// Each row is an object whose members are some of the columns.
    pub(super) fn with_rows(&self, rows: &[Json]) -> MemoryTable {
        let row = |row: &Json| -> Row {
            debug_assert!(
                row.as_object()
                    .into_iter()
                    .flatten()
                    .all(|(name, _)| self.columns.iter().any(|column| column.name == *name)),
                "{} lacks a column of {row}",
                self.name
            );
            let value = |column: &SystemColumn| {
                row.get(&column.name).map_or(column.default.clone(), |json| value_of(json, &column.kind))
            };
            self.columns.iter().map(value).collect()
        };
        let column =
            |column: &SystemColumn| Column::value(column.name.to_ascii_uppercase(), column.kind.clone());
        MemoryTable {
            columns: self.columns.iter().map(column).collect(),
            rows: rows.iter().map(row).collect(),
        }
    }
}
