//! The columns of a result, and the text and binary forms of their values.
//!
//! In the `ksqldb` dialect, arrays, maps and structs are `json`. In the `postgres` dialect, only maps and structs are.

use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::data::{FieldDescription, RowDescription};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::binary::to_binary;
use tidemill_sql_core::exact::{self, TimeZone, ValueError, in_ksqldb, to_text, type_oids};
use tidemill_sql_core::formats::debezium::field_name;
use tidemill_sql_core::formats::response_json;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::analyzer::SelectedColumn;

use super::frontend::Formats;
use super::statement::Sql;

/// The column that a push query over a table gains. The protocol has no other way to mark a tombstone.
const DELETED: &str = "_deleted";
const OID_ARRAY: u32 = 1_028;

/// Returns whether a type is a struct with named fields, or an array of one. A row constructor names them `F1`, `F2`, ...
fn has_named_fields(kind: &SqlType) -> bool {
    match kind {
        SqlType::Array(element) => has_named_fields(element),
        SqlType::Struct(fields) => {
            !exact::opaque::is_point(fields) && fields.first().is_some_and(|first| &*first.name != "F1")
        }
        _ => false,
    }
}

pub(super) fn described_oid(kind: &SqlType, has_oid_arrays: bool) -> u32 {
    match kind {
        SqlType::Array(element) if has_oid_arrays && **element == SqlType::Bigint => OID_ARRAY,
        _ => type_oids::oid_of(kind),
    }
}

/// An `oid[]` has the binary form of an `integer[]`, except for the type of its elements in the third word.
fn binary_oids(items: &[Value], zone: &TimeZone) -> Result<Option<Vec<u8>>, ValueError> {
    let as_integer = |item: &Value| match item {
        Value::Bigint(oid) => u32::try_from(*oid)
            .map(|oid| Value::Integer(oid.cast_signed()))
            .map_err(|_| ValueError::OutOfRange("OID")),
        _ => Ok(Value::Null),
    };
    let integers = Value::array(items.iter().map(as_integer).collect::<Result<_, _>>()?);
    let mut bytes = to_binary(&integers, &SqlType::Array(Box::new(SqlType::Integer)), zone);
    bytes.iter_mut().for_each(|bytes| bytes[8..12].copy_from_slice(&type_oids::OID.to_be_bytes()));
    Ok(bytes)
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct ResultColumn {
    pub(super) name: String,
    /// The type in which its values arrive.
    pub(super) kind: SqlType,
    /// With `ksqldb`, the values are converted to ksqlDB's types.
    dialect: Dialect,
    /// See [`Sql::has_oid_arrays`].
    has_oid_arrays: bool,
}

impl ResultColumn {
    pub(super) fn new(name: &str, kind: SqlType, dialect: Dialect) -> Self {
        // A `STRUCT` is JSON in both dialects, because a record would lose the names of its fields.
        let dialect = if has_named_fields(&kind) { Dialect::Ksqldb } else { dialect };
        Self { name: name.to_owned(), kind, dialect, has_oid_arrays: false }
    }

    pub(super) fn text(name: &str) -> Self {
        Self::new(name, SqlType::String, Dialect::Postgres)
    }

    /// Returns the columns of a query.
    pub(super) fn all(columns: &[SelectedColumn], sql: &Sql, marks_deletes: bool) -> Vec<Self> {
        let Sql { dialect, has_oid_arrays, .. } = *sql;
        let column = |column: &SelectedColumn| {
            let name = if column.keeps_case { column.name.to_string() } else { field_name(&column.name) };
            let plain = Self { has_oid_arrays, ..Self::new(&name, column.kind.clone(), dialect) };
            if column.has_rows { Self { dialect, ..plain } } else { plain }
        };
        let marker = marks_deletes.then(|| Self::new(DELETED, SqlType::Boolean, dialect));
        columns.iter().map(column).chain(marker).collect()
    }

    /// Returns the columns of `RETURNING`, which has the `postgres` dialect on any connection.
    pub(super) fn returned(columns: &[SelectedColumn]) -> Vec<Self> {
        Self::all(columns, &Sql::generated(String::new(), Dialect::Postgres), false)
    }

    /// Returns the type that the client gets.
    pub(super) fn shown_kind(&self) -> SqlType {
        match &self.kind {
            SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) if self.dialect.is_ksqldb() => {
                SqlType::JSON
            }
            kind if self.dialect.is_ksqldb() => kind.in_ksqldb(),
            kind => kind.clone(),
        }
    }

    pub(super) fn oid(&self) -> u32 {
        described_oid(&self.shown_kind(), self.has_oid_arrays)
    }

    /// Returns the name of the type for `DESCRIBE`.
    pub(super) fn type_name(&self) -> String {
        match self.shown_kind() {
            SqlType::JSON | SqlType::Map(..) if self.kind != SqlType::JSON => format!("json ({})", self.kind),
            shown => exact::type_name(&shown),
        }
    }

    /// Returns `None` for NULL.
    pub(super) fn encode(
        &self,
        value: &Value,
        is_binary: bool,
        zone: &TimeZone,
    ) -> Result<Option<Vec<u8>>, ValueError> {
        let encoded = |value: &Value, kind: &SqlType| match value {
            _ if is_binary => to_binary(value, kind, zone),
            _ => to_text(value, kind, zone).map(String::into_bytes),
        };
        if let Value::Array(items) = value
            && is_binary
            && self.oid() == OID_ARRAY
        {
            return binary_oids(items, zone);
        }
        if !self.dialect.is_ksqldb() {
            return Ok(encoded(value, &self.kind));
        }
        let kind = self.kind.in_ksqldb();
        Ok(match in_ksqldb(value, &self.kind)? {
            value @ (Value::Array(_) | Value::Map(_) | Value::Struct(_)) => {
                Some(response_json(&value, &kind).into_bytes())
            }
            // A result of a ksqlDB function can have another scale than its type.
            Value::Decimal(number) if !is_binary => Some(number.to_string().into_bytes()),
            Value::Double(number) if !is_binary => {
                Some(format!("{number:?}").trim_end_matches(".0").replace("inf", "Infinity").into_bytes())
            }
            value => encoded(&value, &kind),
        })
    }
}

pub(super) fn row_description(columns: &[ResultColumn], formats: &Formats) -> Backend {
    let field = |(index, column): (usize, &ResultColumn)| {
        let oid = column.oid();
        let modifier = type_oids::modifier_of(&column.shown_kind());
        let name = column.name.replace('\0', "\\0");
        FieldDescription::new(
            name,
            0,
            0,
            oid,
            type_oids::length_of(oid),
            modifier,
            formats.is_binary(index).into(),
        )
    };
    Backend::RowDescription(RowDescription::new(columns.iter().enumerate().map(field).collect()))
}
