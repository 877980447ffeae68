//! A validated schema of any type.

use std::sync::Arc;

#[cfg(feature = "avro")]
use crate::avro::AvroSchema;
#[cfg(feature = "json-schema")]
use crate::json_schema::JsonSchema;
use crate::limits::MAX_SCHEMA_BYTES;
#[cfg(feature = "protobuf")]
use crate::protobuf::ProtobufSchema;
use crate::{Dependency, Incompatibility, InvalidData, InvalidSchema, Json, SchemaType};

/// A validated schema with its references resolved. Clones share it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum ParsedSchema {
    /// An Avro schema.
    #[cfg(feature = "avro")]
    Avro(Arc<AvroSchema>),
    /// A JSON schema.
    #[cfg(feature = "json-schema")]
    Json(Arc<JsonSchema>),
    /// A Protobuf file.
    #[cfg(feature = "protobuf")]
    Protobuf(Arc<ProtobufSchema>),
}

impl ParsedSchema {
    /// Parses and validates a schema. Each of `dependencies` must precede its users.
    ///
    /// # Errors
    /// [`InvalidSchema`] if a schema is malformed, a reference is unresolved, or a limit is exceeded.
    pub fn parse(
        schema_type: SchemaType,
        text: &str,
        dependencies: &[Dependency],
    ) -> Result<Self, InvalidSchema> {
        let schema = Self::parse_stored(schema_type, text, dependencies)?;
        #[cfg(feature = "avro")]
        if let Self::Avro(schema) = &schema {
            schema.check_names()?;
        }
        Ok(schema)
    }

    /// Parses a schema that a registry already holds. The rule for the names of new Avro schemas does not apply.
    ///
    /// # Errors
    /// As [`parse`](Self::parse).
    pub fn parse_stored(
        schema_type: SchemaType,
        text: &str,
        dependencies: &[Dependency],
    ) -> Result<Self, InvalidSchema> {
        if text.len() > MAX_SCHEMA_BYTES {
            let reason = format!("the schema has {} bytes, and the limit is {MAX_SCHEMA_BYTES}", text.len());
            return Err(InvalidSchema::new(reason));
        }
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        if text.trim().is_empty() {
            return Err(InvalidSchema::new("the schema is empty"));
        }
        Ok(match schema_type {
            #[cfg(feature = "avro")]
            SchemaType::Avro => Self::Avro(Arc::new(AvroSchema::parse_stored(text, dependencies)?)),
            #[cfg(feature = "json-schema")]
            SchemaType::Json => Self::Json(Arc::new(JsonSchema::parse(text, dependencies)?)),
            #[cfg(feature = "protobuf")]
            SchemaType::Protobuf => Self::Protobuf(Arc::new(ProtobufSchema::parse(text, dependencies)?)),
            #[cfg(not(all(feature = "avro", feature = "json-schema", feature = "protobuf")))]
            _ => return Err(schema_type.missing_feature()),
        })
    }

    /// Returns the schema's type.
    #[must_use]
    pub fn schema_type(&self) -> SchemaType {
        match self {
            #[cfg(feature = "avro")]
            Self::Avro(_) => SchemaType::Avro,
            #[cfg(feature = "json-schema")]
            Self::Json(_) => SchemaType::Json,
            #[cfg(feature = "protobuf")]
            Self::Protobuf(_) => SchemaType::Protobuf,
        }
    }

    /// Returns the text that a registry stores, in which formatting does not matter.
    ///
    /// With `is_normalized`, neither does the order of properties, imports and options.
    #[must_use]
    pub fn canonical_text(&self, is_normalized: bool) -> String {
        match self {
            #[cfg(feature = "avro")]
            Self::Avro(schema) => schema.canonical(is_normalized).to_string(),
            #[cfg(feature = "json-schema")]
            Self::Json(schema) if is_normalized => schema.document().sorted().to_string(),
            #[cfg(feature = "json-schema")]
            Self::Json(schema) => schema.document().to_string(),
            #[cfg(feature = "protobuf")]
            Self::Protobuf(schema) => schema.canonical_text(is_normalized),
        }
    }

    /// Returns the name for the record name strategies: the full name of an Avro record or of the first Protobuf
    /// message, or the title of a JSON schema.
    #[must_use]
    pub fn record_name(&self) -> Option<String> {
        match self {
            #[cfg(feature = "avro")]
            Self::Avro(schema) => schema.node(schema.root()).name.clone(),
            #[cfg(feature = "json-schema")]
            Self::Json(schema) => schema.document().text("title").map(str::to_owned),
            #[cfg(feature = "protobuf")]
            Self::Protobuf(schema) => schema.message(None).ok().map(|message| message.full_name().to_owned()),
        }
    }

    /// Returns the reasons for which this schema cannot read data that was written with `writer`.
    #[must_use]
    pub fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        match (self, writer) {
            #[cfg(feature = "avro")]
            (Self::Avro(reader), Self::Avro(writer)) => reader.incompatibilities(writer),
            #[cfg(feature = "json-schema")]
            (Self::Json(reader), Self::Json(writer)) => reader.incompatibilities(writer),
            #[cfg(feature = "protobuf")]
            (Self::Protobuf(reader), Self::Protobuf(writer)) => reader.incompatibilities(writer),
            _ => {
                let reader = self.schema_type();
                let writer = writer.schema_type();
                let reason = format!("the reader has type {reader}, but the writer has type {writer}");
                vec![Incompatibility::new("SCHEMA_TYPE_CHANGED", reason)]
            }
        }
    }

    /// Decodes a payload, which is the part of a record after the schema id.
    ///
    /// # Errors
    /// [`InvalidData`] if the payload is malformed.
    pub fn payload_to_json(&self, payload: &[u8]) -> Result<Json, InvalidData> {
        match self {
            #[cfg(feature = "avro")]
            Self::Avro(schema) => schema.payload_to_json(payload),
            #[cfg(feature = "json-schema")]
            Self::Json(_) => {
                Json::parse(payload).map_err(|error| InvalidData::new(format!("invalid JSON: {error}")))
            }
            #[cfg(feature = "protobuf")]
            Self::Protobuf(schema) => crate::protobuf::to_json(&schema.decode(payload)?),
        }
    }

    /// Validates a value and appends its payload. `message` selects a Protobuf message; the default is the first.
    ///
    /// # Errors
    /// [`InvalidData`] names the field that does not match the schema.
    pub fn json_to_payload(
        &self,
        value: &Json,
        message: Option<&str>,
        output: &mut Vec<u8>,
    ) -> Result<(), InvalidData> {
        match self {
            #[cfg(feature = "avro")]
            Self::Avro(schema) => schema.json_to_payload(value, output),
            #[cfg(feature = "json-schema")]
            Self::Json(schema) => {
                schema.validate(&value.to_serde()).map(|()| output.extend(value.to_string().bytes()))
            }
            #[cfg(feature = "protobuf")]
            Self::Protobuf(schema) => {
                let descriptor = schema.message(message).map_err(InvalidData::new)?;
                crate::protobuf::encode(&crate::protobuf::from_json(descriptor, value)?, output);
                Ok(())
            }
        }
    }
}
