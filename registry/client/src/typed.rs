//! Serializes Rust types with a registered schema.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tidemill_client::{Deserializer, RecordRef, SerializationError, Serializer};
#[cfg(feature = "protobuf")]
use tidemill_schemas::protobuf::{ProtobufSchema, message_indexes};
use tidemill_schemas::{InvalidData, Json, ParsedSchema, SchemaDefinition, SchemaType};

use crate::{
    Destination, RecordError, RegisteredSchema, RegistryError, SchemaCache, SerdeConfig, Side, Version, wire,
};

/// The number of topics whose schema ids a serializer remembers.
const MAX_TOPICS: usize = 1_000;
/// The formats of this crate's features. Another crate may have enabled more of them in the parser.
const FORMATS: &[SchemaType] = &[
    #[cfg(feature = "avro")]
    SchemaType::Avro,
    #[cfg(feature = "json-schema")]
    SchemaType::Json,
    #[cfg(feature = "protobuf")]
    SchemaType::Protobuf,
];

type Encode<T> = fn(&SchemaSerde<T>, &ParsedSchema, &T, &mut Vec<u8>) -> Result<(), InvalidData>;
type Decode<T> = fn(&SchemaSerde<T>, &ParsedSchema, &[u8]) -> Result<T, InvalidData>;

/// Serializes and deserializes `T` with an Avro, Protobuf or JSON schema. Clones share their caches.
///
/// The schema is the writer's schema when serializing, and the reader's when deserializing. Avro records of other
/// versions are resolved by the specification's rules, and Protobuf fields are matched by number.
///
/// With serde, a Protobuf message has the field names of the `.proto` file and the value forms of ProtoJSON: an enum
/// is its name, and bytes are base64.
pub struct SchemaSerde<T> {
    config: SerdeConfig,
    side: Side,
    definition: Arc<SchemaDefinition>,
    schema: ParsedSchema,
    /// The full name of the Protobuf message, if it is not the first.
    message: Option<String>,
    /// Set for the serde of a stream processor.
    destination: Option<Destination>,
    writers: Arc<Mutex<SchemaCache<String, RegisteredSchema>>>,
    encode: Encode<T>,
    decode: Decode<T>,
}

impl<T> Clone for SchemaSerde<T> {
    fn clone(&self) -> Self {
        Self {
            config: self.config.clone(),
            definition: Arc::clone(&self.definition),
            schema: self.schema.clone(),
            message: self.message.clone(),
            writers: Arc::clone(&self.writers),
            ..*self
        }
    }
}

impl<T> fmt::Debug for SchemaSerde<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "SchemaSerde<{}>", std::any::type_name::<T>())
    }
}

impl<T: Serialize + DeserializeOwned> SchemaSerde<T> {
    /// Creates the serde of a type that implements serde's traits. The schema is registered with the first value.
    ///
    /// # Errors
    /// [`RegistryError`] if the schema is invalid, or its references cannot be fetched.
    pub fn new(config: SerdeConfig, side: Side, schema: SchemaDefinition) -> Result<Self, RegistryError> {
        Self::with_codec(config, side, schema, Self::encode_serde, Self::decode_serde)
    }

    /// Creates a serde with the latest schema of the subject of `topic`, which it fetches once.
    ///
    /// # Errors
    /// [`RegistryError`] if the subject does not exist, or the subject name strategy needs a record's name.
    pub fn latest(config: SerdeConfig, side: Side, topic: &str) -> Result<Self, RegistryError> {
        let subject = config.subject(topic, side, None)?;
        let latest = config.client.version(&subject, Version::Latest, false)?;
        Self::new(config, side, latest.definition)
    }

    fn encode_serde(
        &self,
        writer: &ParsedSchema,
        value: &T,
        output: &mut Vec<u8>,
    ) -> Result<(), InvalidData> {
        #[cfg(feature = "avro")]
        if let ParsedSchema::Avro(writer) = writer {
            return writer.serialize(value, output);
        }
        let mut text = Vec::new();
        let written = match writer {
            #[cfg(feature = "json-schema")]
            ParsedSchema::Json(_) if self.destination == Some(Destination::State) => {
                tidemill_json::write(value, &mut text)
            }
            _ => tidemill_json::write_for_others(value, &mut text),
        };
        let json = written.and_then(|()| Json::parse(&text)).map_err(InvalidData::new)?;
        writer.json_to_payload(&json, self.message.as_deref(), output)
    }

    fn decode_serde(&self, writer: &ParsedSchema, payload: &[u8]) -> Result<T, InvalidData> {
        match (writer, &self.schema) {
            #[cfg(feature = "avro")]
            (ParsedSchema::Avro(writer), ParsedSchema::Avro(reader)) => reader.deserialize(writer, payload),
            #[cfg(feature = "protobuf")]
            (ParsedSchema::Protobuf(writer), ParsedSchema::Protobuf(reader)) => {
                let own = reader.message(self.message.as_deref()).map_err(InvalidData::new)?;
                let payload = [&message_indexes(&own), self.message_bytes(writer, payload)?].concat();
                serde_json::from_str(&self.schema.payload_to_json(&payload)?.to_string())
                    .map_err(InvalidData::new)
            }
            #[cfg(feature = "json-schema")]
            (ParsedSchema::Json(writer), _) if self.config.validates_json_input => {
                let value = serde_json::from_slice(payload).map_err(InvalidData::new)?;
                writer
                    .validate(&value)
                    .and_then(|()| serde_json::from_slice(payload).map_err(InvalidData::new))
            }
            _ => serde_json::from_slice(payload).map_err(InvalidData::new),
        }
    }
}

#[cfg(feature = "protobuf")]
impl<T: prost::Message + Default> SchemaSerde<T> {
    /// Creates the serde of a type that `prost` has generated from this Protobuf schema.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn for_prost(
        config: SerdeConfig,
        side: Side,
        schema: SchemaDefinition,
    ) -> Result<Self, RegistryError> {
        fn protobuf(schema: &ParsedSchema) -> Result<&ProtobufSchema, InvalidData> {
            let ParsedSchema::Protobuf(schema) = schema else {
                return Err(InvalidData::new("prost needs a Protobuf schema"));
            };
            Ok(schema)
        }
        let encode: Encode<T> = |serde, writer, value, output| {
            let message = protobuf(writer)?.message(serde.message.as_deref()).map_err(InvalidData::new)?;
            output.extend(message_indexes(&message));
            value.encode(output).map_err(InvalidData::new)
        };
        let decode: Decode<T> = |serde, writer, payload| {
            T::decode(serde.message_bytes(protobuf(writer)?, payload)?).map_err(InvalidData::new)
        };
        Self::with_codec(config, side, schema, encode, decode)
    }
}

impl<T> SchemaSerde<T> {
    fn with_codec(
        config: SerdeConfig,
        side: Side,
        definition: SchemaDefinition,
        encode: Encode<T>,
        decode: Decode<T>,
    ) -> Result<Self, RegistryError> {
        if !FORMATS.contains(&definition.schema_type) {
            return Err(definition.schema_type.missing_feature().into());
        }
        let schema = config.client.parse(&definition)?;
        let writers = Arc::new(Mutex::new(SchemaCache::new(MAX_TOPICS)));
        Ok(Self {
            config,
            side,
            definition: Arc::new(definition),
            schema,
            message: None,
            destination: None,
            writers,
            encode,
            decode,
        })
    }

    /// Returns its schema.
    #[must_use]
    pub fn definition(&self) -> &SchemaDefinition {
        &self.definition
    }

    /// Returns a hash of its schema that does not depend on the layout of the text.
    #[must_use]
    pub fn schema_hash(&self) -> i32 {
        crate::derived::schema_hash(&self.schema)
    }

    /// Selects a Protobuf message other than the first, by its full or simple name.
    ///
    /// # Errors
    /// [`RegistryError::InvalidSchema`] if the schema has no such message.
    #[cfg(feature = "protobuf")]
    pub fn with_message(self, name: &str) -> Result<Self, RegistryError> {
        let ParsedSchema::Protobuf(schema) = &self.schema else {
            return Err(tidemill_schemas::InvalidSchema::new("only a Protobuf schema has messages").into());
        };
        let message = Some(schema.message(Some(name))?.full_name().to_owned());
        Ok(Self { message, writers: Arc::new(Mutex::new(SchemaCache::new(MAX_TOPICS))), ..self })
    }

    /// Returns the serde for a stream processor, which serializes again what it has read. An Avro key then takes the id of a
    /// registered version that differs only in attributes.
    #[must_use]
    pub fn for_processor(&self, destination: Destination) -> Self {
        let writers = Arc::new(Mutex::new(SchemaCache::new(MAX_TOPICS)));
        Self { destination: Some(destination), writers, ..self.clone() }
    }

    /// Appends the key or value of a record of `topic`.
    ///
    /// # Errors
    /// [`RecordError`] if the value does not match the schema, or the schema cannot be registered.
    pub fn write(&self, topic: &str, value: &T, output: &mut Vec<u8>) -> Result<(), RecordError> {
        let cached = self.writers.lock().get(topic);
        let writer = cached.map_or_else(|| self.writer_for(topic), Ok)?;
        output.extend(wire::header(writer.id));
        Ok((self.encode)(self, &writer.schema, value, output)?)
    }

    fn writer_for(&self, topic: &str) -> Result<RegisteredSchema, RegistryError> {
        let subject = self.config.subject(topic, self.side, self.record_name().as_deref())?;
        let writer = match self.destination {
            Some(destination) => {
                self.config.processor_schema(&subject, &self.definition, self.side, destination)?
            }
            None => self.config.writer_schema(&subject, &self.definition)?,
        };
        self.writers.lock().insert(topic.to_owned(), writer.clone(), writer.text_bytes);
        Ok(writer)
    }

    /// Deserializes a key or value that starts with its schema id. See also [`read_from`](Self::read_from).
    ///
    /// # Errors
    /// [`RecordError`]. If [`is_unavailable`](RecordError::is_unavailable) holds, retry the record later.
    pub fn read(&self, bytes: &[u8]) -> Result<T, RecordError> {
        self.read_in(None, bytes)
    }

    /// Deserializes a key or value of `topic`. `schema_header` is the value of the record's header
    /// [`Side::schema_header`], if it has one.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    pub fn read_from(
        &self,
        topic: &str,
        schema_header: Option<&[u8]>,
        bytes: &[u8],
    ) -> Result<T, RecordError> {
        self.read_in(Some(&self.side.subject(topic)), &wire::prefixed(schema_header, bytes)?)
    }

    fn read_in(&self, subject: Option<&str>, bytes: &[u8]) -> Result<T, RecordError> {
        let expected = Some(self.definition.schema_type);
        let (writer, payload) = self.config.client.writer_in(subject, bytes, expected)?;
        Ok((self.decode)(self, &writer.schema, payload)?)
    }

    fn record_name(&self) -> Option<String> {
        self.message.clone().or_else(|| self.schema.record_name())
    }

    /// Returns the message in a payload, if it has the expected type.
    #[cfg(feature = "protobuf")]
    fn message_bytes<'a>(&self, writer: &ProtobufSchema, payload: &'a [u8]) -> Result<&'a [u8], InvalidData> {
        let (message, bytes) = writer.split(payload)?;
        let expected = self.record_name().unwrap_or_default();
        // In a file with one message, another name is a renaming and not another type.
        let is_only = writer.file().messages().len() == 1 && message.parent_message().is_none();
        if is_only || expected.rsplit('.').next() == Some(message.name()) {
            return Ok(bytes);
        }
        Err(InvalidData::new(format!("the record has the message {}, not {expected}", message.full_name())))
    }
}

fn client_error(topic: &str, reason: impl fmt::Display) -> SerializationError {
    SerializationError { reason: format!("topic {topic}: {reason}") }
}

impl<T> Serializer<T> for SchemaSerde<T> {
    fn serialize(&self, topic: &str, value: &T) -> Result<Option<Bytes>, SerializationError> {
        let mut output = Vec::new();
        self.write(topic, value, &mut output).map_err(|error| client_error(topic, error))?;
        Ok(Some(output.into()))
    }
}

impl<T> Deserializer<T> for SchemaSerde<T> {
    fn deserialize(&self, topic: &str, bytes: Option<&[u8]>) -> Result<T, SerializationError> {
        self.read_from(topic, None, present(topic, bytes)?).map_err(|error| client_error(topic, error))
    }

    fn deserialize_part(
        &self,
        topic: &str,
        record: &RecordRef<'_>,
        bytes: Option<&[u8]>,
    ) -> Result<T, SerializationError> {
        self.read_from(topic, wire::schema_header(record, self.side), present(topic, bytes)?)
            .map_err(|error| client_error(topic, error))
    }
}

fn present<'a>(topic: &str, bytes: Option<&'a [u8]>) -> Result<&'a [u8], SerializationError> {
    bytes.ok_or_else(|| client_error(topic, "unexpected null; use Nullable to accept nulls"))
}
