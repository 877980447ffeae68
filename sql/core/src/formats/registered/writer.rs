//! Encodes rows with a registered schema.

use std::sync::{Arc, OnceLock};

use tidemill_connect_api::{Schema, Value as ConnectValue};
use tidemill_converters::{Decoder, Encoder, Options, export, path_of_parsed_text, path_of_replaced_null};
use tidemill_registry_client::{
    ParsedSchema, RegisteredSchema, RegistryClient, RegistryError, SchemaDefinition, SchemaType, Version,
    found, wire,
};
use tidemill_schemas::InvalidSchema;

use super::{FULL_NAME, SCHEMA_ID, SUBJECT, reading, schema_type, with_registry};
use crate::formats::connect::{adapted, connect_schema, connect_struct, connect_value, without_dots};
use crate::formats::warnings::{FormatWarnings, WarningKind};
use crate::formats::{Format, FormatError, FormatOptions, SchemaError, debezium, protobuf, row_type};
use crate::schema::{Column, Namespace};
use crate::value::Value;

/// ksqlDB's name for an Avro record.
const DEFAULT_AVRO_NAME: &str = "io.confluent.ksql.avro_schemas.KsqlDataSourceSchema";

pub(super) struct RegisteredWriter {
    format: FormatOptions,
    options: Options,
    /// The schema that the columns generate, in Connect's form and in the registry's.
    schema: Arc<Schema>,
    pub(super) definition: SchemaDefinition,
    /// Whether rows are wrapped in change events.
    has_envelope: bool,
    /// Set by the first record.
    target: OnceLock<WriterSchema>,
    pub(super) warnings: FormatWarnings,
}

struct WriterSchema {
    header: Vec<u8>,
    schema: Arc<Schema>,
    encoder: Encoder,
    registered: ParsedSchema,
}

/// Names the value at a path of properties.
fn place_of(path: &[&str]) -> String {
    if path.is_empty() { "the record".to_owned() } else { format!("property {}", path.join(".")) }
}

impl RegisteredWriter {
    pub(super) fn new(
        format: &Format,
        columns: &[Column],
        options: &FormatOptions,
    ) -> Result<Self, SchemaError> {
        let schema_type = schema_type(format.name).unwrap_or_default();
        let name = options.properties.get(FULL_NAME);
        let kind = row_type(columns, options);
        let has_change_events = format.name == debezium::AVRO_NAME;
        let kind = if schema_type == SchemaType::Json { kind } else { without_dots(&kind) };
        let mut schema = match schema_type {
            _ if has_change_events => debezium::connect_schema(columns, options)?,
            SchemaType::Avro => connect_schema(&kind, Some(name.map_or(DEFAULT_AVRO_NAME, String::as_str))),
            SchemaType::Protobuf => {
                Schema { name: name.map(|name| name.as_str().into()), ..connect_schema(&kind, None) }
            }
            _ => connect_schema(&kind, None),
        };
        schema.is_optional = schema_type == SchemaType::Json && options.is_unwrapped;
        let writing = protobuf::writing(options);
        let is_key = columns.first().is_some_and(|column| column.namespace == Namespace::Key);
        Ok(Self {
            definition: export(&schema, schema_type, writing)?,
            format: options.clone(),
            options: writing,
            schema: Arc::new(schema),
            has_envelope: has_change_events && !is_key,
            target: OnceLock::new(),
            warnings: FormatWarnings::default(),
        })
    }

    pub(super) fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        if self.format.is_unwrapped && matches!(values, [Value::Null]) {
            return Ok(false);
        }
        let target = match self.target.get() {
            Some(target) => target,
            None => {
                let target = with_registry(self.format.registry.as_ref(), |registry| self.choose(registry))?;
                self.target.get_or_init(|| target)
            }
        };
        output.extend_from_slice(&target.header);
        let schema = &target.schema;
        let is_protobuf = self.definition.schema_type == SchemaType::Protobuf;
        let value = match values {
            [only] if self.format.is_unwrapped => connect_value(only, schema, is_protobuf)?,
            _ if self.has_envelope => connect_value(&debezium::envelope(values), schema, is_protobuf)?,
            _ => connect_struct(values, schema, is_protobuf)?,
        };
        let payload_start = output.len();
        target.encoder.encode(&value, output)?;
        // A generated schema gives every field a type.
        if self.definition.schema_type == SchemaType::Json && !Arc::ptr_eq(schema, &self.schema) {
            self.warn_of_parsed_text(&value, schema);
            self.warn_of_replaced_null(&value, target, &output[payload_start..]);
        }
        Ok(true)
    }

    /// A `STRING` holds both the JSON string `"123"` and the number as `123`, so the writer cannot tell which is meant.
    fn warn_of_parsed_text(&self, value: &ConnectValue, schema: &Schema) {
        if self.warnings.has(WarningKind::TextAsJson) {
            return;
        }
        let Some(path) = path_of_parsed_text(value, schema) else { return };
        let place = place_of(&path);
        self.warnings.add(WarningKind::TextAsJson, || {
            format!(
                "the text of {place} is valid JSON, so it is written as that JSON value: 123 as a number, and quoted text \
                 without its quotes. That is right for JSON text, such as an object or the result of TO_JSON_STRING. To write \
                 other text unchanged, pass it through TO_JSON_STRING, or give each such property the type string in the schema"
            )
        });
    }

    fn warn_of_replaced_null(&self, value: &ConnectValue, target: &WriterSchema, payload: &[u8]) {
        if self.warnings.has(WarningKind::ReplacedNull) {
            return;
        }
        let ParsedSchema::Json(registered) = &target.registered else { return };
        let Some(path) = path_of_replaced_null(value, &target.schema, payload, registered) else { return };
        let place = place_of(&path);
        self.warnings.add(WarningKind::ReplacedNull, || {
            format!(
                "{place} cannot be null in the registered schema, so readers get its default in place of a NULL; to keep \
                 the NULL, add the type null to the property"
            )
        });
    }

    /// Chooses the schema with the given id, or the generated one if the subject has it. Otherwise the subject's latest
    /// version is kept if it has all columns, so that inserting into a producer's topic does not change its schema.
    fn choose(&self, registry: &RegistryClient) -> Result<WriterSchema, RegistryError> {
        if let Some(id) = self.format.properties.get(SCHEMA_ID).and_then(|id| id.parse().ok()) {
            return Ok(self.adapted_to(&registry.schema(id)?.for_writing()?)?);
        }
        let subject = self
            .format
            .properties
            .get(SUBJECT)
            .ok_or_else(|| InvalidSchema::new("the records have no subject"))?;
        let own = match registry.lookup(subject, &self.definition, false) {
            // Columns that are inferred from a stored schema can have names that no new schema may have.
            Err(RegistryError::Rejected { status: 422, .. }) => None,
            own => found(own)?,
        };
        let id = match own {
            Some(own) => own.id,
            None => {
                let latest = found(registry.version(subject, Version::Latest, false))?
                    .map(|latest| registry.schema_of(&latest)?.for_writing());
                if let Some(target) = latest.transpose()?.and_then(|latest| self.adapted_to(&latest).ok()) {
                    return Ok(target);
                }
                registry.register(subject, &self.definition, false)?
            }
        };
        Ok(self.target_of(&registry.schema(id)?.for_writing()?, Arc::clone(&self.schema), None)?)
    }

    fn adapted_to(&self, registered: &RegisteredSchema) -> Result<WriterSchema, InvalidSchema> {
        let id = registered.id;
        let found = registered.schema.schema_type();
        let own = self.definition.schema_type;
        if found != own {
            return Err(InvalidSchema::new(format!("schema {id} has type {found}, not {own}")));
        }
        let message = self
            .format
            .properties
            .get(FULL_NAME)
            .map(String::as_str)
            .filter(|_| matches!(registered.schema, ParsedSchema::Protobuf(_)));
        let mut options = reading();
        options.keeps_undeclared_properties = true;
        options.lists_defaults = true;
        let decoder = Decoder::new(&registered.schema, message, options)?;
        let schema = adapted(&self.schema, decoder.schema()).map_err(|name| {
            InvalidSchema::new(format!("Schema from Schema Registry misses field with name: {name}"))
        })?;
        self.target_of(registered, Arc::new(schema), message)
    }

    fn target_of(
        &self,
        registered: &RegisteredSchema,
        schema: Arc<Schema>,
        message: Option<&str>,
    ) -> Result<WriterSchema, InvalidSchema> {
        let encoder = Encoder::new(Arc::clone(&schema), &registered.schema, message, self.options)?;
        Ok(WriterSchema {
            header: [&wire::header(registered.id)[..], &encoder.prefix()].concat(),
            schema,
            encoder,
            registered: registered.schema.clone(),
        })
    }
}
