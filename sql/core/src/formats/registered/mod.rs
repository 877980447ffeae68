//! The formats with schemas in a Schema Registry: `AVRO`, `PROTOBUF`, `JSON_SR` and `DEBEZIUM_AVRO`.
//!
//! A record is decoded with the schema that it names, and its fields are matched to the columns by name. A query
//! therefore keeps running when the schema evolves. `reader` and `writer` convert records, and `inference` derives columns.
//! `reader` leaves `JSON_SR` to `json_rows`, and finds renamed fields in the subject's `versions`.

mod inference;
mod json_rows;
mod reader;
mod versions;
mod writer;

use tidemill_converters::Options;
use tidemill_registry_client::{ParsedSchema, RegistryClient, SchemaDefinition, SchemaType};
use tidemill_schemas::InvalidSchema;
use tokio::runtime::{Handle, RuntimeFlavor};

pub use inference::{Inference, holds_column, infer_columns};

use self::reader::RegisteredReader;
use self::writer::RegisteredWriter;
use super::{Features, Format, FormatError, FormatOptions, RowFormat, SchemaError, debezium, json, protobuf};
use crate::formats::{FormatInfo, Wrapping};
use crate::schema::{Column, Needed, SqlType};
use crate::value::{Value, nulls};

/// The format property with the name of the Avro record or Protobuf message.
pub const FULL_NAME: &str = "fullSchemaName";
/// The format property with the id of the schema to write with.
pub const SCHEMA_ID: &str = "schemaId";
/// The format property with the subject of written records. It is derived from the topic.
pub const SUBJECT: &str = "subject";

const WRAPS_OR_UNWRAPS: Features = json::FORMAT.features;
const ONLY_WRAPS: Features = Features { unwraps_single: false, ..WRAPS_OR_UNWRAPS };

pub(super) const AVRO: Format = Format {
    name: "AVRO",
    description: "an Avro record, with its schema in the [Schema Registry](schemas.md)",
    features: WRAPS_OR_UNWRAPS,
    properties: &[FULL_NAME, SCHEMA_ID, SUBJECT],
    check: check_avro,
    make: |columns, options| make(&AVRO, columns, options),
};
pub(super) const PROTOBUF: Format = Format {
    name: "PROTOBUF",
    description: "a Protobuf message, with its schema in the Schema Registry",
    features: ONLY_WRAPS,
    properties: &[FULL_NAME, SCHEMA_ID, SUBJECT, protobuf::NULLS],
    check: protobuf::FORMAT.check,
    make: |columns, options| make(&PROTOBUF, columns, options),
};
pub(super) const JSON_SR: Format = Format {
    name: "JSON_SR",
    description: "JSON, with its JSON schema in the Schema Registry",
    features: WRAPS_OR_UNWRAPS,
    properties: &[FULL_NAME, SCHEMA_ID, SUBJECT],
    check: json::FORMAT.check,
    make: |columns, options| make(&JSON_SR, columns, options),
};
pub(super) const DEBEZIUM_AVRO: Format = Format {
    name: debezium::AVRO_NAME,
    description: "Debezium's change events as `AvroConverter` writes them; see [CDC](cdc.md)",
    features: ONLY_WRAPS,
    properties: &[SUBJECT, debezium::COLUMN_TYPES, debezium::ENVELOPE],
    check: check_avro,
    make: |columns, options| make(&DEBEZIUM_AVRO, columns, options),
};

/// Returns the type of a format's schemas, if the format uses the registry.
pub fn schema_type(format: &str) -> Option<SchemaType> {
    match format {
        "AVRO" | debezium::AVRO_NAME => Some(SchemaType::Avro),
        "PROTOBUF" => Some(SchemaType::Protobuf),
        "JSON_SR" => Some(SchemaType::Json),
        _ => None,
    }
}

/// Returns the name of the format for schemas of a type.
pub fn format_name(schema_type: SchemaType) -> &'static str {
    if schema_type == SchemaType::Json { JSON_SR.name } else { schema_type.name() }
}

/// Returns the schema that is generated for these columns.
///
/// # Errors
/// [`SchemaError`] if the format cannot represent them.
pub fn definition(
    columns: &[Column],
    info: &FormatInfo,
    wrapping: Option<Wrapping>,
) -> Result<SchemaDefinition, SchemaError> {
    let as_text = super::exact_rows::as_text(columns);
    let columns = if super::debezium::is_format(&info.name) { columns } else { &as_text };
    let definition =
        RegisteredWriter::new(super::find(&info.name)?, columns, &FormatOptions::of(info, wrapping))?
            .definition;
    ParsedSchema::parse(definition.schema_type, &definition.schema, &[]).map_err(|reason| {
        let format =
            if definition.schema_type == SchemaType::Avro { "Avro" } else { definition.schema_type.name() };
        // The user has not seen the generated file, so its line is quoted instead of its position.
        let text = reason.to_string();
        let number =
            text.strip_prefix("line ").and_then(|rest| rest.split(':').next()?.parse::<usize>().ok());
        let line = number.and_then(|number| definition.schema.lines().nth(number.checked_sub(1)?));
        let quoted =
            line.map(|line| InvalidSchema::new(format!("invalid or repeated name in `{}`", line.trim())));
        SchemaError::Names { format, reason: quoted.unwrap_or(reason) }
    })?;
    Ok(definition)
}

/// Returns the options with which SQL decodes values.
pub fn reading() -> Options {
    let mut options = Options::default();
    options.wrapper_for_nullables = true;
    options.decimals_as_text = true;
    options.names_time_units = true;
    options.large_unsigned_as_text = true;
    options.keeps_other_properties = true;
    options.lists_aliases = true;
    options
}

fn check_avro(kind: &SqlType) -> Result<(), SchemaError> {
    (json::FORMAT.check)(kind).map_err(|_| SchemaError::AvroMapKey)
}

fn make(
    format: &'static Format,
    columns: &[Column],
    options: &FormatOptions,
) -> Result<Box<dyn RowFormat>, SchemaError> {
    columns.iter().try_for_each(|column| (format.check)(&column.kind))?;
    let writer = RegisteredWriter::new(format, columns, options)?;
    Ok(Box::new(RegisteredRows {
        reader: RegisteredReader::new(format, columns, options),
        writer,
        count: columns.len(),
    }))
}

/// Calls the registry. An async runtime's other tasks continue meanwhile.
pub fn with_registry<T, E: Into<FormatError>>(
    registry: Option<&RegistryClient>,
    call: impl FnOnce(&RegistryClient) -> Result<T, E>,
) -> Result<T, FormatError> {
    let registry = registry.ok_or_else(|| {
        FormatError::Unavailable("ksql.schema.registry.url is not set, or is invalid".to_owned())
    })?;
    let is_async =
        Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if is_async { tokio::task::block_in_place(|| call(registry)) } else { call(registry) }.map_err(Into::into)
}

struct RegisteredRows {
    reader: RegisteredReader,
    writer: RegisteredWriter,
    count: usize,
}

impl RowFormat for RegisteredRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        let mut values: Vec<Value> = nulls(self.count);
        Ok(self.read_into(bytes, &mut values)?.then_some(values))
    }

    fn read_into(&self, bytes: Option<&[u8]>, places: &mut [Value]) -> Result<bool, FormatError> {
        bytes.map_or(Ok(false), |bytes| self.reader.read(bytes, places))
    }

    fn has_schema_id(&self) -> bool {
        true
    }

    fn for_each_warning(&self, visit: &mut dyn FnMut(&str)) {
        self.reader.warnings.for_each(visit);
        self.writer.warnings.for_each(visit);
    }

    fn need_only(&mut self, needed: &Needed) {
        self.reader.needed = needed.clone();
    }

    fn validates_unneeded_columns(&self) -> bool {
        false
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        self.writer.write(values, output)
    }
}
