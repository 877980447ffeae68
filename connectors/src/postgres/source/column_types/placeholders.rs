//! Substitutes for missing values: column defaults, and the placeholder for unchanged TOAST values.

use std::sync::LazyLock;

use regex::Regex;
use tidemill_connect_api::{Placeholder, Schema, Value};

use super::conversion::ColumnConversion;
use super::mapping::ColumnType;

/// Types whose defaults are included in the schema, in addition to enums and intervals.
const WITH_DEFAULT: [&str; 20] = [
    "bit",
    "varbit",
    "bool",
    "bpchar",
    "varchar",
    "text",
    "numeric",
    "float4",
    "float8",
    "int2",
    "int4",
    "int8",
    "json",
    "jsonb",
    "xml",
    "uuid",
    "date",
    "time",
    "timestamp",
    "timestamptz",
];

/// Returns the default of a column, from the expression in the server's catalog, such as `'a'::text` or `now()`.
///
/// A function call yields the type's zero value.
pub(crate) fn default_value(column: &ColumnType, expression: &str) -> Option<Value> {
    static FUNCTION: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^\(?[A-Za-z0-9_.]+\(.*\)|^(?i:current_|local)(?i:timestamp|time|date)$")
            .expect("the pattern is valid")
    });
    static LITERAL: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("'((?:[^']|'')*)'").expect("the pattern is valid"));
    let is_enum = column.schema.is_named("io.debezium.data.Enum");
    let has_default = is_enum || WITH_DEFAULT.contains(&&*column.name) || column.name == "interval";
    if !has_default || expression.starts_with("NULL::") {
        return None;
    }
    let value = if FUNCTION.is_match(expression) {
        if is_enum {
            return None;
        }
        column.conversion.read(match &*column.name {
            "json" | "jsonb" => "{}",
            "uuid" => "00000000-0000-0000-0000-000000000000",
            _ => column.conversion.zero(),
        })
    } else if let Some(literal) = LITERAL.captures(expression) {
        column.conversion.read(&literal[1].replace("''", "'"))
    } else {
        let text = if column.name == "bool" { &expression[..1.min(expression.len())] } else { expression };
        column.conversion.read(text)
    };
    // Kafka Connect cannot validate a struct as a default value (KAFKA-12694).
    value.filter(|value| !matches!(value, Value::Struct(_)) && value.check(&column.schema).is_ok())
}

/// Returns the placeholder for an unchanged TOAST value, which Postgres omits from the change.
pub(crate) fn unchanged(conversion: &ColumnConversion, schema: &Schema, placeholder: &Placeholder) -> Value {
    if *conversion == ColumnConversion::PairsText { placeholder.of_pairs() } else { placeholder.of(schema) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::column_types::mapping::{PostgresType, TypeKind};
    use crate::postgres::source::fixtures::types;

    #[test]
    fn defaults_are_read_from_the_expressions_of_the_catalog() {
        let types = types();
        let default = |id, expression| {
            default_value(&types.resolve(id, -1).unwrap(), expression).map(|value| match value {
                Value::String(text) => text.to_string(),
                value => tidemill_connect_api::Datum::schemaless(value).to_string(),
            })
        };
        let some = |text: &str| Some(text.to_owned());
        assert_eq!(default(23, "nextval('t_id_seq'::regclass)"), some("0"));
        assert_eq!(default(23, "'-5'::integer"), some("-5"));
        assert_eq!(default(25, "'it''s'::text"), some("it's"));
        assert_eq!(default(25, "NULL::character varying"), None);
        assert_eq!(default(16, "true"), some("true"));
        assert_eq!(default(1184, "now()"), some("1970-01-01T00:00:00.000000Z"));
        assert_eq!(default(1114, "CURRENT_TIMESTAMP"), some("0"));
        assert_eq!(default(23, "(1 + 2)"), None);
        assert_eq!(default(1700, "0"), None);
    }

    #[test]
    fn toast_placeholders_conform_to_the_schema() {
        let placeholder = Placeholder::new("__debezium_unavailable_value");
        let mut types = types();
        let kind = TypeKind::Array { element: 23, delimiter: ',' };
        types.known.insert(1007, PostgresType { name: "_int4".to_owned(), kind });
        for id in [23, 25, 1700, 1007] {
            let ColumnType { schema, conversion, .. } = types.resolve(id, -1).unwrap();
            assert_eq!(unchanged(&conversion, &schema, &placeholder).check(&schema), Ok(()), "{id}");
        }
    }
}
