//! Adds the source column's name, type, length and scale to its schema, as the JDBC driver reports them
//! (`column.propagate.source.type`, `datatype.propagate.source.type`). Sinks use them to create columns.

use regex::RegexSet;
use tidemill_connect_api::{ConfigProblem, Schema, Settings};

use super::mapping::{ColumnType, ColumnTypes};
use crate::postgres::source::config::selection::{TableName, patterns};
use crate::postgres::source::events::table::ColumnDefinition;

/// Selects the columns to annotate, by column name or type name.
#[derive(Debug, Clone)]
pub(crate) struct SourceTypePropagation {
    columns: RegexSet,
    types: RegexSet,
}

impl SourceTypePropagation {
    /// Compiles both pattern lists.
    pub(crate) fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let read = |key| patterns(key, settings.list(key));
        Ok(Self {
            columns: read("column.propagate.source.type")?,
            types: read("datatype.propagate.source.type")?,
        })
    }

    /// Returns the type name to propagate for a column, or `None` if neither list selects the column.
    pub(crate) fn selected_type_name<'a>(
        &self,
        table: &TableName,
        column: &ColumnDefinition,
        types: &'a ColumnTypes,
    ) -> Option<&'a str> {
        let name = types.known.get(&column.type_id).map_or("", |known| &known.name);
        let is_counted = column.default.as_deref().is_some_and(|default| default.starts_with("nextval("));
        let name = match name {
            "int2" if is_counted => "smallserial",
            "int4" if is_counted => "serial",
            "int8" if is_counted => "bigserial",
            name => name,
        };
        let is_selected = self.columns.is_match(&format!("{table}.{}", column.name))
            || self.types.is_match(&format!("{table}.{name}"));
        is_selected.then_some(name)
    }
}

/// Adds the source type parameters to the schema of a column.
pub(crate) fn annotate(schema: Schema, column: &str, type_name: &str, column_type: &ColumnType) -> Schema {
    let (length, scale) = size(column_type.name.trim_start_matches('_'), column_type.modifier);
    schema
        .parameter("__debezium.source.column.type", type_name.to_uppercase())
        .parameter("__debezium.source.column.length", length)
        .parameter("__debezium.source.column.scale", scale)
        .parameter("__debezium.source.column.name", column)
}

/// Returns the length and scale of a column with this type name and modifier.
pub(crate) fn size(name: &str, modifier: i32) -> (i32, i32) {
    let digits = (modifier & 0xffff).min(6);
    // The decimal point counts towards the length.
    let with_seconds = |length| (if digits == 0 { length } else { length + 1 + digits }, digits);
    match name {
        "bool" | "char" => (1, 0),
        "int2" => (5, 0),
        "int4" | "oid" => (10, 0),
        "int8" => (19, 0),
        "float4" => (8, 8),
        "float8" => (17, 17),
        "numeric" if modifier < 4 => (131_089, 0),
        "numeric" => ((modifier - 4) >> 16, (modifier - 4) & 0xffff),
        "bpchar" | "varchar" if modifier >= 4 => (modifier - 4, 0),
        "bit" | "varbit" if modifier >= 0 => (modifier, 0),
        "date" => (13, 0),
        "time" => with_seconds(8),
        "timetz" => with_seconds(14),
        "timestamp" => with_seconds(22),
        "timestamptz" => with_seconds(28),
        "interval" => (49, digits),
        _ => (i32::MAX, 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_and_scales_match_the_jdbc_driver() {
        assert_eq!(size("numeric", (5 << 16 | 2) + 4), (5, 2));
        assert_eq!(size("varchar", 14), (10, 0));
        assert_eq!((size("timestamp", -1), size("timestamp", 0)), ((29, 6), (22, 0)));
        assert_eq!((size("interval", 0x7fff_0003), size("interval", -1)), ((49, 3), (49, 6)));
        assert_eq!((size("text", -1), size("varbit", -1)), ((i32::MAX, 0), (i32::MAX, 0)));
    }
}
