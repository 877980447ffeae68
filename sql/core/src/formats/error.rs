//! Errors of the serialization formats. Capitalised messages reproduce ksqlDB's.

use tidemill_registry_client::{RecordError, RegistryError, wire};
use tidemill_schemas::{InvalidData, InvalidSchema};
use tidemill_streams::serde::SerdeError;

use crate::schema::SqlType;
use crate::value::DecimalError;

const NO_COLUMNS: &str = "The 'NONE' format can only be used when no columns are defined.";

/// Why a format cannot be used with the given columns and options.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    #[error("Unknown format: {name}.{meant} Supported formats: {known}.")]
    UnknownFormat { name: String, meant: String, known: String },
    #[error("{format} does not support the following configs: [{properties}]")]
    UnsupportedProperties { format: &'static str, properties: String },
    #[error(
        "Map keys, including types that contain maps, are not supported as they may lead to unexpected behavior due to \
             inconsistent serialization. Key column name: {column}. Column type: {kind}. \
             See https://github.com/confluentinc/ksql/issues/6621 for more."
    )]
    MapKey { column: String, kind: SqlType },
    #[error(
        "{target} format does not support schema.\nformat: {format}\nschema: Persistence{{columns={columns}, features=[{features}]}}\n\
             reason: {reason}"
    )]
    UnsupportedSchema {
        target: &'static str,
        format: &'static str,
        columns: String,
        features: &'static str,
        reason: Box<SchemaError>,
    },
    #[error("'{text}' is not a column name followed by JSON, UUID or TIMESTAMPTZ")]
    ColumnType { text: String },
    #[error("The '{format}' format does not support type '{kind}'")]
    UnsupportedType { format: &'static str, kind: &'static str },
    #[error(
        "Delimiter cannot be empty, if you meant to have a tab or space for delimiter, \
         please use the special values 'TAB' or 'SPACE'\nExample valid value: ';'"
    )]
    EmptyDelimiter,
    #[error(
        "Invalid delimiter value: '{text}'. Delimiter must be a single character or TAB,SPACE\nExample valid value: ';'"
    )]
    InvalidDelimiter { text: String },
    #[error("JSON only supports MAP types with STRING keys")]
    JsonMapKey,
    #[error("Avro only supports MAPs with STRING keys")]
    AvroMapKey,
    #[error(transparent)]
    Invalid(#[from] InvalidSchema),
    #[error("Schema is not compatible with {format}: {reason}")]
    Names { format: &'static str, reason: InvalidSchema },
    #[error("{reason}")]
    Inference { reason: String },
    #[error("{reason}, column: {column}")]
    Column { column: String, reason: Box<SchemaError> },
    #[error("The 'KAFKA' format only supports a single field. Got: {columns}")]
    SeveralKafkaColumns { columns: String },
    #[error("{NO_COLUMNS}")]
    NoneType,
    #[error("{NO_COLUMNS} Got: {columns}")]
    NoneColumns { columns: String },
    #[error("PROTOBUF format does not support ARRAY and MAP types outside of a message")]
    ProtobufUnwrapped,
    #[error("PROTOBUF format only supports MAP types with STRING keys.")]
    ProtobufMapKey,
    #[error(
        "PROTOBUF format cannot nest ARRAY or MAP types directly; wrap the inner type in a STRUCT: {kind}"
    )]
    ProtobufNesting { kind: SqlType },
}

/// Why a record cannot be deserialized or serialized.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    #[error("No fields in record")]
    EmptyLine,
    #[error("EOF reached before encapsulated token finished")]
    UnclosedQuote,
    #[error("invalid char between encapsulated token and delimiter")]
    TextAfterQuote,
    #[error("the record has more than one line; produce each line as a record")]
    SeveralLines,
    #[error("invalid JSON: {error}")]
    InvalidJson { error: String },
    #[error("expected a JSON object")]
    NotAnObject,
    #[error("the key has no field {name}; it has {known}")]
    MissingKeyField { name: String, known: String },
    #[error(
        "key column {name} has more digits than {kind} keeps, so different rows could merge; declare it as STRING"
    )]
    KeyPrecision { name: String, kind: SqlType },
    #[error(
        "a TRUNCATE event applies only to a table whose topic has one partition; use tidemill.PostgresSource, or tidemill.drift.action=repair with skipped.operations=t"
    )]
    Truncate,
    #[error(
        "the key has the fields {known}; declare all of them as key columns, or different rows would merge"
    )]
    UndeclaredKeyField { known: String },
    #[error("the change event has no row in `after`")]
    MissingRow,
    #[error("column {name}: {reason}")]
    Column { name: String, reason: Box<FormatError> },
    #[error("the {found} value does not fit the type {kind}")]
    TypeMismatch { found: String, kind: SqlType },
    #[error(
        "{text} does not fit DECIMAL({precision}, {scale}); declare the column with more digits, or as DOUBLE or STRING"
    )]
    DecimalTooWide { text: String, precision: u32, scale: u32 },
    #[error("{text} could be {readings}; set schemas.enable=true for the source's converters")]
    Ambiguous { text: String, readings: &'static str },
    #[error("invalid Connect schema: {error}")]
    InvalidSchema { error: String },
    #[error(
        "its records carry no schema; declare the columns, or set schemas.enable=true for the source's converters"
    )]
    MissingSchema,
    #[error(transparent)]
    Decimal(#[from] DecimalError),
    #[error("a value does not match its column's type {kind}")]
    WrongValue { kind: SqlType },
    #[error("the number has more than 38 digits")]
    TooManyDigits,
    /// The registry is at fault, so the record must be retried and never skipped.
    #[error("{0}")]
    Unavailable(String),
    /// The submitter may not read the record's schema. A grant can change that, so the record is never skipped.
    #[error("{0}")]
    ForbiddenSchema(String),
    #[error("the record starts with the schema id {id}, so it is not plain JSON; use the format {formats}")]
    HasSchemaId { id: i32, formats: &'static str },
    #[error("Value is not a valid Base64 encoded string")]
    InvalidBase64,
    #[error("Can't coerce string to type. targetType: {kind}")]
    InvalidString { kind: &'static str },
    #[error("{number} is out of range for {kind}; declare the column as BIGINT")]
    OutOfRange { number: i64, kind: SqlType },
    #[error("{number} could be days since 1970 or yyyyMMdd; declare the column as STRING and use PARSE_DATE")]
    AmbiguousDate { number: i64 },
    #[error("Time values must use number of milliseconds greater than 0 and less than {max_ms}.")]
    TimeOutOfRange { max_ms: i64 },
    #[error("Can't convert type. sourceType: NUMBER, requiredType: {kind}")]
    UnexpectedNumber { kind: SqlType },
    #[error("'{text}' is not a decimal number of at most 38 digits")]
    InvalidDecimal { text: String },
    #[error(
        "Cannot fit decimal '{number}' into DECIMAL({precision}, {scale}) without rounding. (Requires {needed_precision},{needed_scale})"
    )]
    DecimalRounding { number: String, precision: u32, scale: u32, needed_precision: u32, needed_scale: u32 },
    #[error(
        "Numeric field overflow: A field with precision {precision} and scale {scale} \
             must round to an absolute value less than 10^{digits}. Got {number}"
    )]
    DecimalOverflow { number: String, precision: u32, scale: u32, digits: u32 },
    /// An error message from one of the codecs.
    #[error("{0}")]
    Data(String),
    #[error("expected {expected} columns")]
    ColumnCount { expected: usize },
}

impl FormatError {
    /// Replaces the error of a JSON format if the record appears to need one of the registry's `formats`.
    pub(super) fn or_schema_id(self, bytes: &[u8], formats: &'static str) -> Self {
        wire::apparent_id(bytes).map_or(self, |id| Self::HasSchemaId { id, formats })
    }

    /// Returns whether the record may become readable, so that it must not be skipped.
    pub fn is_retriable(&self) -> bool {
        matches!(self, Self::Unavailable(_) | Self::ForbiddenSchema(_))
    }

    /// Converts the error for Streams. `type_name` describes the expected data.
    pub fn into_serde(self, type_name: &'static str) -> SerdeError {
        if self.is_retriable() {
            SerdeError::unavailable(self)
        } else {
            SerdeError::Invalid { type_name, reason: self.to_string() }
        }
    }
}

impl From<InvalidData> for FormatError {
    fn from(error: InvalidData) -> Self {
        Self::Data(error.to_string())
    }
}

impl From<RecordError> for FormatError {
    fn from(error: RecordError) -> Self {
        match error {
            RecordError::ForbiddenSchema { .. } => Self::ForbiddenSchema(error.to_string()),
            _ if error.is_unavailable() => Self::Unavailable(error.to_string()),
            RecordError::WrongType { found, .. } => {
                Self::Data(format!("{error}; use the format {}", super::registered::format_name(found)))
            }
            _ => Self::Data(error.to_string()),
        }
    }
}

impl From<RegistryError> for FormatError {
    fn from(error: RegistryError) -> Self {
        RecordError::from(error).into()
    }
}
