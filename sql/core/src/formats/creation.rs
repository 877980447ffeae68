//! Looks up formats and creates their row codecs, rejecting unsupported schemas with ksqlDB's messages.

use super::exact_rows;
use super::{ALL, Format, FormatOptions, RowFormat, SchemaError};
use crate::formats::{FormatInfo, Wrapping};
use crate::schema::{Column, Namespace, Schema, SqlType, quoted};
use crate::suggestion::word_suggestion;

/// Finds a format by name, ignoring case.
///
/// # Errors
/// Returns [`SchemaError`] if the format is unknown.
pub fn find(name: &str) -> Result<&'static Format, SchemaError> {
    let found = ALL.into_iter().find(|format| format.name.eq_ignore_ascii_case(name));
    found.ok_or_else(|| {
        let name = name.to_uppercase();
        let known = ALL.map(|format| format.name);
        let meant = word_suggestion(&name, known);
        SchemaError::UnknownFormat { name, meant, known: known.join(", ") }
    })
}

/// Creates the codec for all key columns or all value columns of a source.
///
/// # Errors
/// Returns [`SchemaError`] if the format is unknown or does not support the columns.
pub fn rows(
    columns: &[Column],
    info: &FormatInfo,
    wrapping: Option<Wrapping>,
) -> Result<Box<dyn RowFormat>, SchemaError> {
    create(find(&info.name)?, columns, &FormatOptions::of(info, wrapping))
}

/// Validates the options and columns, and creates the codec.
///
/// # Errors
/// Returns [`SchemaError`] if the format does not support them.
pub(super) fn create(
    format: &Format,
    columns: &[Column],
    options: &FormatOptions,
) -> Result<Box<dyn RowFormat>, SchemaError> {
    let is_unknown = |name: &&String| !format.properties.contains(&name.as_str());
    let unknown: Vec<&str> = options.properties.keys().filter(is_unknown).map(String::as_str).collect();
    if !unknown.is_empty() {
        return Err(SchemaError::UnsupportedProperties {
            format: format.name,
            properties: unknown.join(", "),
        });
    }
    let is_key = columns.first().is_some_and(|column| column.namespace == Namespace::Key);
    if let Some(Column { name, kind, .. }) = columns.iter().find(|column| is_key && has_map(&column.kind)) {
        return Err(SchemaError::MapKey { column: quoted(name).to_string(), kind: kind.clone() });
    }
    exact_rows::make(format, columns, options).map_err(|reason| {
        let target = if is_key { "Key" } else { "Value" };
        // Report the feature only for formats in which unwrapping is optional.
        let is_chosen = options.is_unwrapped && format.features.wraps_single;
        let features = if is_chosen { "UNWRAP_SINGLES" } else { "" };
        SchemaError::UnsupportedSchema {
            target,
            format: format.name,
            columns: listed(columns),
            features,
            reason: Box::new(reason),
        }
    })
}

/// Formats columns as a bracketed list.
pub(super) fn listed(columns: &[Column]) -> String {
    format!("[{}]", Schema { columns: columns.to_vec() })
}

fn has_map(kind: &SqlType) -> bool {
    match kind {
        SqlType::Map(..) => true,
        SqlType::Array(element) => has_map(element),
        SqlType::Struct(fields) => fields.iter().any(|field| has_map(&field.kind)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(format: &str, columns: &[Column]) -> String {
        create(find(format).unwrap(), columns, &FormatOptions::default())
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    }

    #[test]
    fn unsupported_schema_errors_match_ksqldb() {
        let map = SqlType::Map(Box::new(SqlType::Integer), Box::new(SqlType::Double));
        let array = SqlType::Array(Box::new(SqlType::Double));
        let texts = [
            (
                problem("kafka", &[Column::key("K", SqlType::Decimal { precision: 2, scale: 1 })]),
                "Key format does not support schema.\nformat: KAFKA\nschema: Persistence{columns=[`K` DECIMAL(2, 1) KEY], \
                 features=[]}\nreason: The 'KAFKA' format does not support type 'DECIMAL'",
            ),
            (
                problem(
                    "KAFKA",
                    &[Column::value("V0", SqlType::Integer), Column::value("V1", SqlType::String)],
                ),
                "The 'KAFKA' format only supports a single field. Got: [`V0` INTEGER, `V1` STRING]",
            ),
            (
                problem("DELIMITED", &[Column::key("K", array)]),
                "reason: The 'DELIMITED' format does not support type 'ARRAY', column: `K`",
            ),
            (
                problem("NONE", &[Column::key("K", SqlType::Integer)]),
                "The 'NONE' format can only be used when no columns are defined. Got: [`K` INTEGER KEY]",
            ),
            (
                problem("JSON", &[Column::value("V", map.clone())]),
                "JSON only supports MAP types with STRING keys",
            ),
            (
                problem("JSON", &[Column::key("K", map)]),
                "Map keys, including types that contain maps, are not supported as they may lead to unexpected behavior \
                 due to inconsistent serialization. Key column name: `K`. Column type: MAP<INTEGER, DOUBLE>.",
            ),
            (
                find("jsn").err().unwrap().to_string(),
                "Unknown format: JSN. Did you mean JSON? Supported formats: AVRO, DEBEZIUM_AVRO, DEBEZIUM_JSON, DELIMITED, \
                 JSON, JSON_SR, KAFKA, NONE, PROTOBUF, PROTOBUF_NOSR.",
            ),
        ];
        for (problem, expected) in texts {
            assert!(problem.contains(expected), "{problem}");
        }
        let options = FormatOptions {
            properties: [("fullSchemaName".to_owned(), "x".to_owned())].into(),
            ..FormatOptions::default()
        };
        let problem = create(find("JSON").unwrap(), &[], &options).err().unwrap();
        assert_eq!(problem.to_string(), "JSON does not support the following configs: [fullSchemaName]");
    }
}
