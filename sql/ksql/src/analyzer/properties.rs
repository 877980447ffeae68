//! Parses and validates the `WITH (..)` clause: the topic, formats, timestamp column and windows of a stream
//! or table.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_sql_core::formats::debezium::{self, ColumnTypes};
use tidemill_sql_core::formats::{self, FormatInfo, Wrapping, registered};
use tidemill_sql_core::schema::{Column, Schema};
use tidemill_sql_core::suggestion::word_suggestion;

use super::rekey::key_wrapping;
use crate::ast::{ExpressionKind, Properties, Span, name_suggestion};
use crate::catalog::{KeyFormat, TimestampColumn, ValueFormat, WindowInfo, WindowType};
use crate::expressions::AnalysisError;

/// The names of the `WITH` properties, with their descriptions for the SQL reference.
pub const PROPERTIES: &[(&str, &str)] = &[
    ("KAFKA_TOPIC", "the backing topic; default for `AS SELECT`: the name of the stream or table"),
    ("PARTITIONS", "the partition count of a new topic; default for `AS SELECT`: that of the source"),
    (
        "REPLICAS",
        "the replication factor of a new topic; default: that of the first source, or else the broker's",
    ),
    ("RETENTION_MS", "the retention of a new topic, in milliseconds; default: the broker's"),
    (
        "CLEANUP_POLICY",
        "the cleanup policy of a new topic: `delete`, `compact` or `compact,delete`; default: `compact` for tables, `compact,delete` for windowed tables",
    ),
    ("FORMAT", "sets both the key format and the value format"),
    ("KEY_FORMAT", "the key format; default: that of the source, or `KAFKA`"),
    ("VALUE_FORMAT", "the value format; default for `AS SELECT`: that of the source"),
    (
        "KEY_DELIMITER",
        "the column delimiter of a `DELIMITED` key: a character, `TAB` or `SPACE`; default: a comma",
    ),
    ("VALUE_DELIMITER", "like `KEY_DELIMITER`, for values"),
    ("WRAP_SINGLE_VALUE", "if `false`, a single value column is serialized without an enclosing object"),
    ("TIMESTAMP", "the column that holds the event time, which becomes `ROWTIME`"),
    ("TIMESTAMP_FORMAT", "the pattern of a `STRING` timestamp column, such as `yyyy-MM-dd HH:mm:ss`"),
    (
        "COLUMN_TYPES",
        "for change events, the columns that a sink connector creates as `JSON`, `UUID` or `TIMESTAMPTZ`: `details JSON, id UUID`; default: inferred, or the type of the selected column",
    ),
    (
        "KEY_PROTOBUF_NULLABLE_REPRESENTATION",
        "how Protobuf key fields represent null: `OPTIONAL` or `WRAPPER`",
    ),
    (
        "VALUE_PROTOBUF_NULLABLE_REPRESENTATION",
        "how Protobuf value fields represent null: `OPTIONAL` or `WRAPPER`",
    ),
    ("KEY_SCHEMA_FULL_NAME", "like `VALUE_SCHEMA_FULL_NAME`, for keys"),
    (
        "VALUE_SCHEMA_FULL_NAME",
        "the name of the generated Avro record or Protobuf message, or the message of a registered Protobuf schema",
    ),
    ("VALUE_AVRO_SCHEMA_FULL_NAME", "an older name of `VALUE_SCHEMA_FULL_NAME`"),
    ("KEY_SCHEMA_ID", "like `VALUE_SCHEMA_ID`, for keys"),
    (
        "VALUE_SCHEMA_ID",
        "the registered schema that gives the columns, with their case kept, and with which values are written",
    ),
];
/// The properties that only statements with a column list accept.
pub const PROPERTIES_OF_DEFINITIONS: &[(&str, &str)] = &[
    ("WINDOW_TYPE", "the window type of windowed keys: `TUMBLING`, `HOPPING` or `SESSION`"),
    ("WINDOW_SIZE", "the window size, such as `10 SECONDS`; not allowed for session windows"),
    (
        "ADDITIONAL_PROPERTIES",
        "if `true`, the columns that are inferred from a JSON schema also keep the properties that it does not declare",
    ),
    ("SOURCED_BY_CONNECTOR", "has no effect"),
];

/// The properties of a statement as strings, with their spans.
#[derive(Debug, Default)]
pub struct With(BTreeMap<String, (String, Span)>);

impl With {
    /// Parses the properties of a statement. `is_definition` also allows `PROPERTIES_OF_DEFINITIONS`.
    pub fn new(properties: &Properties, is_definition: bool) -> Result<Self, AnalysisError> {
        let of_definitions = PROPERTIES_OF_DEFINITIONS.iter().filter(|_| is_definition);
        let known: Vec<&str> = PROPERTIES.iter().chain(of_definitions).map(|(name, _)| *name).collect();
        let mut texts = BTreeMap::new();
        for (name, value) in properties {
            let name = name.to_ascii_uppercase();
            if !known.contains(&&*name) {
                let meant = word_suggestion(&name, known);
                let message = format!("Invalid config variable(s) in the WITH clause: {name}.{meant}");
                return Err(AnalysisError::at(value.span, message));
            }
            let text = match &value.kind {
                ExpressionKind::String(text) => text.to_string(),
                _ => value.to_string(),
            };
            texts.insert(name, (text, value.span));
        }
        let with = Self(texts);
        for key in ["KEY_FORMAT", "VALUE_FORMAT"] {
            if with.get("FORMAT").is_some() && with.get(key).is_some() {
                let message = format!(
                    "Cannot supply both '{key}' and 'FORMAT' properties, as 'FORMAT' sets both key and value formats. Either use just \
                     'FORMAT', or use 'KEY_FORMAT' and 'VALUE_FORMAT'."
                );
                return Err(AnalysisError::at(with.span(key), message));
            }
        }
        for key in ["KEY_DELIMITER", "VALUE_DELIMITER"] {
            if let Some(delimiter) = with.get(key) {
                check_delimiter(key, delimiter).map_err(|error| error.or_at(with.span(key)))?;
            }
        }
        with.check_additional_properties()?;
        Ok(with)
    }

    fn check_additional_properties(&self) -> Result<(), AnalysisError> {
        const KEY: &str = "ADDITIONAL_PROPERTIES";
        let Some(value) = self.get(KEY) else { return Ok(()) };
        let is_boolean = ["true", "false"].iter().any(|word| value.eq_ignore_ascii_case(word));
        let format = self.get(&self.format_key("VALUE"));
        if is_boolean && format.is_none_or(|format| format.eq_ignore_ascii_case("JSON_SR")) {
            return Ok(());
        }
        Err(AnalysisError::at(
            self.span(KEY),
            format!("{KEY} must be true or false, and needs the value format JSON_SR"),
        ))
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|(text, _)| text.as_str())
    }

    /// Returns the span of a property, or an empty span if it is not set.
    pub(super) fn span(&self, key: &str) -> Span {
        self.0.get(key).map(|(_, span)| *span).unwrap_or_default()
    }

    /// Returns the property that names the format of keys or values.
    fn format_key(&self, side: &str) -> String {
        if self.get("FORMAT").is_some() { "FORMAT".to_owned() } else { format!("{side}_FORMAT") }
    }

    /// Returns an error that points at the key or value format property.
    pub fn wrong_format(&self, side: &str, message: impl Into<String>) -> AnalysisError {
        AnalysisError::at(self.span(&self.format_key(side)), message)
    }

    /// Returns the key or value format (`side` is `KEY` or `VALUE`), falling back to `inherited`.
    pub fn format(
        &self,
        side: &str,
        inherited: Option<&FormatInfo>,
    ) -> Result<Option<FormatInfo>, AnalysisError> {
        let named = self.get(&self.format_key(side)).map(str::to_ascii_uppercase);
        let Some(name) = named.or_else(|| inherited.map(|format| format.name.to_string())) else {
            return Ok(None);
        };
        formats::find(&name).map_err(|error| self.wrong_format(side, error.to_string()))?;
        let mut properties = match inherited {
            Some(inherited) if *inherited.name == *name => inherited.properties.clone(),
            _ => BTreeMap::new(),
        };
        // The columns of a query differ from those of its source's schema.
        properties.retain(|key, _| {
            key != registered::SCHEMA_ID && (key != registered::FULL_NAME || name == "PROTOBUF")
        });
        if let Some(delimiter) = self.get(&format!("{side}_DELIMITER")) {
            properties.insert("delimiter".to_owned(), delimiter.to_owned());
        }
        if let Some(representation) = self.nullable_representation(side, &name)? {
            properties.insert("nullableRepresentation".to_owned(), representation);
        }
        let mut info = FormatInfo { properties, ..FormatInfo::new(&name) };
        self.add_schema_properties(side, &mut info)?;
        Ok(Some(info))
    }

    /// Adds the schema's full name and id to a format that accepts them.
    fn add_schema_properties(&self, side: &str, info: &mut FormatInfo) -> Result<(), AnalysisError> {
        let accepts = formats::find(&info.name)?.properties.contains(&registered::FULL_NAME);
        for key in [format!("{side}_AVRO_SCHEMA_FULL_NAME"), format!("{side}_SCHEMA_FULL_NAME")] {
            let Some(name) = self.get(&key) else { continue };
            if !accepts {
                return Err(AnalysisError::at(
                    self.span(&key),
                    format!("{} does not support the following configs: [fullSchemaName]", info.name),
                ));
            }
            info.properties.insert(registered::FULL_NAME.to_owned(), name.trim().to_owned());
        }
        // Other formats ignore the id, because stored statements may have one.
        let key = format!("{side}_SCHEMA_ID");
        if let Some(id) = self.get(&key).filter(|_| accepts) {
            id.parse::<i32>().map_err(|_| {
                AnalysisError::at(
                    self.span(&key),
                    format!("Invalid value {id} for property {key}: it is not an integer"),
                )
            })?;
            info.properties.insert(registered::SCHEMA_ID.to_owned(), id.to_owned());
        }
        Ok(())
    }

    /// Returns the key or value format, which is `default` unless the statement names one.
    pub(super) fn format_or(&self, side: &str, default: &FormatInfo) -> Result<FormatInfo, AnalysisError> {
        let is_implied = self.get(&self.format_key(side)).is_none();
        // For a key or a default without a registry, the other properties apply only together with the format.
        if is_implied && !default.is_registered() {
            return Ok(default.clone());
        }
        Ok(self.format(side, Some(default))?.unwrap_or_else(|| default.clone()))
    }

    /// Returns how Protobuf fields represent null.
    fn nullable_representation(&self, side: &str, format: &str) -> Result<Option<String>, AnalysisError> {
        let key = format!("{side}_PROTOBUF_NULLABLE_REPRESENTATION");
        let Some(text) = self.get(&key) else { return Ok(None) };
        if !format.starts_with("PROTOBUF") {
            let message = format!("Property {key} can only be enabled with protobuf format");
            return Err(AnalysisError::at(self.span(&key), message));
        }
        let representation = text.to_ascii_lowercase();
        if !["optional", "wrapper"].contains(&&*representation) {
            let message = format!(
                "Invalid value {text} for configuration {key}: String must be one of (case insensitive): OPTIONAL, WRAPPER"
            );
            return Err(AnalysisError::at(self.span(&key), message));
        }
        Ok(Some(representation))
    }

    /// Returns the value format, including whether a single column is wrapped.
    pub fn value_format(
        &self,
        info: FormatInfo,
        schema: &Schema,
        wraps: Option<bool>,
    ) -> Result<ValueFormat, AnalysisError> {
        let is_single = schema.value().count() == 1;
        let features = formats::find(&info.name).map(|format| format.features).ok();
        let can = |wraps| {
            features
                .is_some_and(|features| if wraps { features.wraps_single } else { features.unwraps_single })
        };
        let explicit = self.get("WRAP_SINGLE_VALUE").map(|text| text.eq_ignore_ascii_case("true"));
        if let Some(wraps) = explicit {
            let span = self.span("WRAP_SINGLE_VALUE");
            if !can(wraps) {
                let message =
                    format!("Format '{}' does not support 'WRAP_SINGLE_VALUE' set to '{wraps}'.", info.name);
                return Err(AnalysisError::at(span, message));
            }
            if !is_single {
                let message = "'WRAP_SINGLE_VALUE' is only valid for single-field value schemas";
                return Err(AnalysisError::at(span, message));
            }
        }
        let wraps = explicit.or(wraps.filter(|wraps| is_single && can(*wraps)));
        let wrapping = wraps.map(|wraps| if wraps { Wrapping::Wrapped } else { Wrapping::Unwrapped });
        Ok(ValueFormat { info, wrapping })
    }

    /// Returns the event time column.
    pub(super) fn timestamp(&self, schema: &Schema) -> Result<Option<TimestampColumn>, AnalysisError> {
        let Some(text) = self.get("TIMESTAMP").filter(|name| !name.is_empty()) else { return Ok(None) };
        let name = column_name(text);
        if schema.find(&name).is_none() {
            let meant = name_suggestion(&name, schema.columns.iter().map(|column| &*column.name));
            let message = format!(
                "The TIMESTAMP column set in the WITH clause does not exist in the schema: '{name}'.{meant}"
            );
            return Err(AnalysisError::at(self.span("TIMESTAMP"), message));
        }
        Ok(Some(TimestampColumn {
            name: name.into(),
            format: self.get("TIMESTAMP_FORMAT").map(str::to_owned),
        }))
    }

    /// Returns the logical types that the statement gives to columns.
    pub fn column_types(&self, schema: &Schema, value: &ValueFormat) -> Result<ColumnTypes, AnalysisError> {
        let Some(text) = self.get("COLUMN_TYPES") else { return Ok(ColumnTypes::new()) };
        let invalid = |reason: String| {
            AnalysisError::at(self.span("COLUMN_TYPES"), format!("Invalid COLUMN_TYPES: {reason}."))
        };
        if !debezium::is_format(&value.info.name) {
            return Err(invalid(format!(
                "it requires the {} format, or {}",
                debezium::NAME,
                debezium::AVRO_NAME
            )));
        }
        let types = debezium::read_column_types(text).map_err(|error| invalid(error.to_string()))?;
        match types.iter().find(|(name, logical)| {
            !schema.find(name).is_some_and(|column| debezium::fits(**logical, &column.kind))
        }) {
            Some((name, _)) => Err(invalid(format!(
                "`{name}` must be a STRING column for JSON or UUID, or a TIMESTAMP column for TIMESTAMPTZ"
            ))),
            None => Ok(types),
        }
    }

    /// Returns the window type and size of windowed keys.
    pub(super) fn window(&self) -> Result<Option<WindowInfo>, AnalysisError> {
        let size = self.get("WINDOW_SIZE").map(duration).transpose();
        let size = size.map_err(|error| error.or_at(self.span("WINDOW_SIZE")))?;
        let Some(name) = self.get("WINDOW_TYPE") else { return Ok(None) };
        let refused = |message: String| Err(AnalysisError::at(self.span("WINDOW_TYPE"), message));
        let kind = match name.to_ascii_uppercase().as_str() {
            "TUMBLING" => WindowType::Tumbling,
            "HOPPING" => WindowType::Hopping,
            "SESSION" => WindowType::Session,
            _ => {
                return refused(format!(
                    "Error in WITH clause property 'WINDOW_TYPE': Unknown window type: '{name}' Valid values are: SESSION, HOPPING, \
                     TUMBLING"
                ));
            }
        };
        match (kind, size) {
            (WindowType::Session, Some(_)) => Err(AnalysisError::at(
                self.span("WINDOW_SIZE"),
                "'WINDOW_SIZE' should not be set for SESSION windows.",
            )),
            (WindowType::Session, None) | (_, Some(_)) => Ok(Some(WindowInfo { kind, size })),
            (_, None) => refused(format!(
                "{} windows require 'WINDOW_SIZE' to be provided in the WITH clause. For example: 'WINDOW_SIZE'='10 SECONDS'",
                name.to_ascii_uppercase()
            )),
        }
    }
}

fn check_delimiter(key: &str, delimiter: &str) -> Result<(), AnalysisError> {
    let is_named = ["TAB", "SPACE"].iter().any(|name| delimiter.eq_ignore_ascii_case(name));
    let problem = match delimiter.trim() {
        "" => {
            "Delimiter cannot be empty, if you meant to have a tab or space for delimiter, please use the special values 'TAB' or \
             'SPACE'"
        }
        text if text.chars().count() > 1 && !is_named => "Only single characters are supported.",
        _ => return Ok(()),
    };
    Err(AnalysisError::new(format!(
        "Failed to prepare statement: Configuration {key} is invalid: {problem}\nExample valid value: ';'"
    )))
}

/// Normalizes a column name given as a string: converts it to upper case unless it is quoted.
fn column_name(text: &str) -> String {
    let text = text.trim();
    let quoted = ['`', '"'].iter().find_map(|quote| text.strip_prefix(*quote)?.strip_suffix(*quote));
    quoted.map_or_else(|| text.to_ascii_uppercase(), str::to_owned)
}

/// Parses a duration such as `10 SECONDS`.
fn duration(text: &str) -> Result<Duration, AnalysisError> {
    let read = || {
        let (number, unit) = text.trim().split_once(' ')?;
        let number: u64 = number.parse().ok()?;
        let milliseconds = match unit.trim().to_ascii_uppercase().trim_end_matches('S') {
            "MILLISECOND" => 1,
            "SECOND" => 1_000,
            "MINUTE" => 60_000,
            "HOUR" => 3_600_000,
            "DAY" => 86_400_000,
            _ => return None,
        };
        number.checked_mul(milliseconds).map(Duration::from_millis)
    };
    read().ok_or_else(|| {
        AnalysisError::new(format!(
            "Error in WITH clause property 'WINDOW_SIZE': Invalid duration: '{text}'\nExample valid value: '10 SECONDS'"
        ))
    })
}

/// Returns the key format of a schema, including its wrapping and window.
pub(super) fn key_format(info: FormatInfo, schema: &Schema, window: Option<WindowInfo>) -> KeyFormat {
    KeyFormat { wrapping: key_wrapping(&info.name, schema.key().count()), info, window }
}

/// Checks that the key and value formats support the columns. `with` provides the spans for errors.
pub fn check_formats(
    schema: &Schema,
    key: &KeyFormat,
    value: &ValueFormat,
    with: &With,
) -> Result<(), AnalysisError> {
    let check =
        |columns: Vec<Column>, info: &FormatInfo, wrapping| formats::rows(&columns, info, wrapping).map(drop);
    let keys = schema.record_key();
    if !keys.is_empty() {
        check(keys, &key.info, key.wrapping).map_err(|error| with.wrong_format("KEY", error.to_string()))?;
    }
    check(schema.value().cloned().collect(), &value.info, value.wrapping)
        .map_err(|error| with.wrong_format("VALUE", error.to_string()))
}
