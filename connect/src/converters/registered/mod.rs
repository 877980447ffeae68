//! `AvroConverter`, `ProtobufConverter` and `JsonSchemaConverter`, which keep their schemas in a Schema Registry.
//!
//! `tidemill-converters` has the type mappings, and `keys` the configuration.

mod keys;

use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::{ConfigProblem, Converter, DataError, Datum, Schema, Settings};
use tidemill_converters::{Decoder, Encoder, Options, export, scrubbed};
use tidemill_registry_client::CompatibilityLevel;
use tidemill_registry_client::{
    ParsedSchema, RecordError, RegistryError, SERDE_KEYS, SchemaCache, SchemaGuard, SchemaType, SerdeConfig,
    Side, wire,
};
use tidemill_schemas::{InvalidData, InvalidSchema};

use super::kind::{ConverterContext, ConverterKind};

pub(super) const AVRO: ConverterKind = ConverterKind {
    class: "io.confluent.connect.avro.AvroConverter",
    keys: keys::KEYS,
    build: |settings, setup| build(SchemaType::Avro, settings, setup),
};
pub(super) const PROTOBUF: ConverterKind = ConverterKind {
    class: "io.confluent.connect.protobuf.ProtobufConverter",
    keys: keys::KEYS,
    build: |settings, setup| build(SchemaType::Protobuf, settings, setup),
};
pub(super) const JSON_SCHEMA: ConverterKind = ConverterKind {
    class: "io.confluent.connect.json.JsonSchemaConverter",
    keys: keys::KEYS,
    build: |settings, setup| build(SchemaType::Json, settings, setup),
};

const URL: &str = "schema.registry.url";
/// The `expected` that marks an outage. [`DataError`] is exhaustive, so it cannot get a variant.
const RESPONSE: &str = "a response from the Schema Registry";
/// The `expected` that marks a denial, which a grant can end.
const PERMISSION: &str = "a permission";

/// Returns whether the registry caused an error, so that the record must be retried and never skipped.
pub(crate) fn is_outage(error: &DataError) -> bool {
    matches!(error, DataError::Unfit { expected: RESPONSE | PERMISSION, .. })
}

struct RegistryConverter {
    schema_type: SchemaType,
    side: Side,
    config: SerdeConfig,
    guard: Option<Arc<SchemaGuard>>,
    options: Options,
    scrubs_names: bool,
    accepts_incompatible: bool,
    /// Keyed by the topic and the schema's address, which stays valid because the entry holds the schema.
    writers: SchemaCache<(String, usize), Arc<SchemaEncoder>>,
    /// Keyed by the subject and the bytes before the value.
    decoders: SchemaCache<(String, Vec<u8>), Arc<Decoder>>,
}

struct SchemaEncoder {
    _schema: Arc<Schema>,
    /// The bytes before the value.
    header: Vec<u8>,
    encoder: Encoder,
}

fn build(
    schema_type: SchemaType,
    settings: &Settings,
    setup: &ConverterContext<'_>,
) -> Result<Box<dyn Converter>, ConfigProblem> {
    let mut properties = setup.config.clone();
    properties.retain(|key, _| SERDE_KEYS.find(key).is_some());
    // The worker's credentials go only to the worker's registry.
    if !properties.contains_key(URL) {
        if let Some(key) = properties.keys().find(|key| key.contains("auth.") || key.contains("ssl.")) {
            return Err(ConfigProblem::new(key, format!("{key} requires the converter's own {URL}")));
        }
        properties = setup.defaults.clone().into_iter().chain(properties).collect();
    }
    let config = SerdeConfig::from_properties(&properties)
        .map_err(|error| ConfigProblem::new(&error.key, error.to_string()))?;
    let capacity = settings.count("schemas.cache.config");
    Ok(Box::new(RegistryConverter {
        schema_type,
        side: setup.side,
        config,
        guard: setup.guard.clone(),
        options: keys::options(settings),
        scrubs_names: settings.is_set("scrub.invalid.names") && schema_type != SchemaType::Json,
        accepts_incompatible: settings.is_set("tidemill.accept.incompatible.schemas"),
        writers: SchemaCache::new(capacity),
        decoders: SchemaCache::new(capacity),
    }))
}

impl RegistryConverter {
    fn writer(&mut self, topic: &str, schema: &Arc<Schema>) -> Result<Arc<SchemaEncoder>, RecordError> {
        let key = (topic.to_owned(), Arc::as_ptr(schema).addr());
        if let Some(writer) = self.writers.get(&key) {
            return Ok(writer);
        }
        let own = if self.scrubs_names { Arc::new(scrubbed(schema)) } else { Arc::clone(schema) };
        let definition = export(&own, self.schema_type, self.options)?;
        let parsed = ParsedSchema::parse(self.schema_type, &definition.schema, &[]).map_err(|error| {
            InvalidSchema::new(format!(
                "{error}; for invalid characters in names, set scrub.invalid.names=true on the converter, or \
                 schema.name.adjustment.mode=avro and field.name.adjustment.mode=avro on a Debezium source"
            ))
        })?;
        let subject = self.config.subject(topic, self.side, parsed.record_name().as_deref())?;
        let target = match self.config.writer_schema(&subject, &definition) {
            Err(error @ RegistryError::Rejected { status: 409, .. }) if self.accepts_incompatible => {
                tracing::warn!(
                    subject,
                    "setting the compatibility to NONE, because the table has changed: {error}"
                );
                self.config.client.set_compatibility(Some(&subject), CompatibilityLevel::None)?;
                self.config.writer_schema(&subject, &definition)?
            }
            target => target?,
        };
        let encoder =
            Encoder::new(Arc::clone(&own), &target.schema, parsed.record_name().as_deref(), self.options)
                .or_else(|_| Encoder::new(own, &target.schema, None, self.options))?;
        let header = [&wire::header(target.id)[..], &encoder.prefix()].concat();
        let writer = Arc::new(SchemaEncoder { _schema: Arc::clone(schema), header, encoder });
        self.writers.insert(key, Arc::clone(&writer), target.text_bytes);
        Ok(writer)
    }

    fn encode(&mut self, topic: &str, datum: &Datum) -> Result<Bytes, RecordError> {
        let schema = datum.schema.as_ref().ok_or_else(|| {
            InvalidData::new("the value has no schema; use JsonConverter for schemaless data")
        })?;
        let writer = self.writer(topic, schema)?;
        let mut output = writer.header.clone();
        writer.encoder.encode(&datum.value, &mut output)?;
        Ok(output.into())
    }

    fn decode(&mut self, topic: &str, bytes: &[u8]) -> Result<Datum, RecordError> {
        if let Some(guard) = &self.guard {
            guard.check(&self.config.client, topic, self.side, bytes)?;
        }
        let subject = self.side.subject(topic);
        let (writer, mut payload) =
            self.config.client.writer_in(Some(&subject), bytes, Some(self.schema_type))?;
        let mut message = None;
        match &writer.schema {
            ParsedSchema::Protobuf(schema) => {
                let (descriptor, rest) = schema.split(payload)?;
                message = Some(descriptor);
                payload = rest;
            }
            ParsedSchema::Json(schema) if self.config.validates_json_input => {
                schema.validate(&serde_json::from_slice(payload).map_err(InvalidData::new)?)?;
            }
            _ => {}
        }
        let key = (subject, bytes[..bytes.len() - payload.len()].to_vec());
        let decoder = match self.decoders.get(&key) {
            Some(decoder) => decoder,
            None => {
                let message = message.as_ref().map(|message| message.full_name());
                let decoder = Decoder::new(&writer.schema, message, self.options)
                    .map(Arc::new)
                    .map_err(|error| RecordError::unreadable_schema(writer.id, error))?;
                self.decoders.insert(key, Arc::clone(&decoder), writer.text_bytes);
                decoder
            }
        };
        Ok(Datum::new(Arc::clone(decoder.schema()), decoder.decode(payload)?))
    }

    /// Converts an error. `quality` is `readable` or `writable`.
    fn failed(&self, quality: &str, error: &RecordError) -> DataError {
        if error.is_unavailable() {
            let is_denied = matches!(error, RecordError::ForbiddenSchema { .. });
            return DataError::Unfit {
                what: "the converter",
                expected: if is_denied { PERMISSION } else { RESPONSE },
                found: format!("none: {error}"),
            };
        }
        let advice = match error {
            RecordError::Registry(RegistryError::Rejected { status: 409, .. }) => {
                ". Every record with this schema will fail. To accept it, run `tidemill schema compatibility SUBJECT \
                 --set NONE` and restart the task"
            }
            _ => "",
        };
        DataError::Unreadable {
            value: format!("the {}", self.side),
            expected: format!("{quality} as {}: {error}{advice}", self.schema_type),
        }
    }
}

impl Converter for RegistryConverter {
    fn read(&mut self, topic: &str, bytes: Option<&[u8]>) -> Result<Datum, DataError> {
        self.read_with_schema_header(topic, bytes, None)
    }

    fn read_with_schema_header(
        &mut self,
        topic: &str,
        bytes: Option<&[u8]>,
        schema_header: Option<&[u8]>,
    ) -> Result<Datum, DataError> {
        let Some(bytes) = bytes else { return Ok(Datum::NULL) };
        let decoded = wire::prefixed(schema_header, bytes).and_then(|bytes| self.decode(topic, &bytes));
        decoded.map_err(|error| self.failed("readable", &error))
    }

    fn write(&mut self, topic: &str, datum: &Datum) -> Result<Option<Bytes>, DataError> {
        if datum.value.is_null() {
            return Ok(None);
        }
        self.encode(topic, datum).map(Some).map_err(|error| self.failed("writable", &error))
    }
}
