//! Exports Connect schemas, and encodes and decodes values, in any of the formats.

use std::sync::Arc;

use tidemill_connect_api::{Schema, Value};
#[cfg(feature = "avro")]
use tidemill_schemas::avro::{AvroSchema, Kind, Reader};
#[cfg(feature = "json-schema")]
use tidemill_schemas::limits::Budget;
#[cfg(feature = "protobuf")]
use tidemill_schemas::protobuf::prost_reflect::MessageDescriptor;
#[cfg(feature = "protobuf")]
use tidemill_schemas::protobuf::{decode_message, message_indexes};
use tidemill_schemas::{InvalidData, InvalidSchema, Json, ParsedSchema, SchemaDefinition, SchemaType};

#[cfg(feature = "avro")]
use crate::avro;
#[cfg(feature = "json-schema")]
use crate::json_schema;
#[cfg(feature = "protobuf")]
use crate::protobuf;

/// Variations of the mapping. Most are the converter keys that they name.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Options {
    /// `connect.meta.data=false`.
    pub omits_metadata: bool,
    /// `enhanced.avro.schema.support` and `enhanced.protobuf.schema.support`.
    pub is_enhanced: bool,
    /// `ignore.default.for.nullables`.
    pub ignores_defaults: bool,
    /// `optional.for.nullables`.
    pub optional_for_nullables: bool,
    /// `wrapper.for.nullables`.
    pub wrapper_for_nullables: bool,
    /// `decimal.format=NUMERIC`.
    pub numeric_decimals: bool,
    /// `object.additional.properties=false`.
    pub closed_objects: bool,
    /// `use.optional.for.nonrequired`.
    pub optional_for_nonrequired: bool,
    /// Decodes Protobuf and JSON decimals as strings, which keep the scale of each value. Encoders always accept them.
    pub decimals_as_text: bool,
    /// Decodes a Protobuf `uint64` above the range of `int64` as a string, instead of as a negative number.
    pub large_unsigned_as_text: bool,
    /// Gives Debezium's names to Avro's time types in micro- and nanoseconds, which Connect has no names for.
    pub names_time_units: bool,
    /// Adds the field `_ADDITIONAL_PROPERTIES` to a JSON object whose schema explicitly allows unnamed properties, or has
    /// no type. An encoder writes the field's JSON in their place; a decoder leaves it null.
    pub keeps_other_properties: bool,
    /// With `keeps_other_properties`, adds that field to every object that does not forbid other properties.
    pub keeps_undeclared_properties: bool,
    /// Gives the schema of an Avro field a parameter with its aliases.
    pub lists_aliases: bool,
    /// Gives the schema of a JSON value a parameter with the JSON of its default. A Connect default exists only beside a `type`.
    pub lists_defaults: bool,
    /// Omits the null of a JSON property that only a conditional subschema declares.
    #[cfg(feature = "json-schema")]
    pub(crate) omits_conditional_nulls: bool,
}

/// Derives a registry schema from a Connect schema.
///
/// # Errors
/// [`InvalidSchema`] if the format cannot represent one of its types. Names are checked only when the result is parsed.
pub fn export(
    schema: &Schema,
    schema_type: SchemaType,
    options: Options,
) -> Result<SchemaDefinition, InvalidSchema> {
    let text = match schema_type {
        #[cfg(feature = "protobuf")]
        SchemaType::Protobuf => protobuf::export(schema, options)?,
        #[cfg(feature = "json-schema")]
        SchemaType::Json => json_schema::export(schema, options).to_string(),
        #[cfg(feature = "avro")]
        SchemaType::Avro => avro::export(schema, options)?.to_string(),
        _ => return Err(schema_type.missing_feature()),
    };
    Ok(SchemaDefinition::new(schema_type, text))
}

/// A registry schema, with the message selected if it is Protobuf.
#[derive(Debug, Clone)]
enum CodecSchema {
    #[cfg(feature = "avro")]
    Avro(Arc<AvroSchema>),
    #[cfg(feature = "json-schema")]
    Json(Arc<tidemill_schemas::json_schema::JsonSchema>),
    #[cfg(feature = "protobuf")]
    Protobuf(MessageDescriptor),
}

impl CodecSchema {
    fn of(schema: &ParsedSchema, message: Option<&str>) -> Result<Self, InvalidSchema> {
        match schema {
            #[cfg(feature = "avro")]
            ParsedSchema::Avro(schema) => Ok(Self::Avro(Arc::clone(schema))),
            #[cfg(feature = "json-schema")]
            ParsedSchema::Json(schema) => Ok(Self::Json(Arc::clone(schema))),
            #[cfg(feature = "protobuf")]
            ParsedSchema::Protobuf(schema) => schema.message(message).map(Self::Protobuf),
            other => Err(other.schema_type().missing_feature()),
        }
    }
}

/// Decodes the payloads of one registry schema, or of one Protobuf message, to Connect values.
#[derive(Debug, Clone)]
pub struct Decoder {
    format: CodecSchema,
    schema: Arc<Schema>,
    options: Options,
}

impl Decoder {
    /// Imports a schema. `message` selects a Protobuf message; the default is the first.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the message does not exist or the schema exceeds a limit.
    pub fn new(
        schema: &ParsedSchema,
        message: Option<&str>,
        options: Options,
    ) -> Result<Self, InvalidSchema> {
        let format = CodecSchema::of(schema, message)?;
        let schema = match &format {
            #[cfg(feature = "avro")]
            CodecSchema::Avro(schema) => avro::import(schema, options)?,
            #[cfg(feature = "json-schema")]
            CodecSchema::Json(schema) => json_schema::import(schema.root(), options)?,
            #[cfg(feature = "protobuf")]
            CodecSchema::Protobuf(message) => protobuf::import(message, options)?,
        };
        Ok(Self { format, schema: Arc::new(schema), options })
    }

    /// Returns the schema of the decoded values.
    #[must_use]
    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// Decodes a payload. For Protobuf, it is the message without its indexes.
    ///
    /// # Errors
    /// [`InvalidData`] if the payload is malformed or does not match the schema.
    pub fn decode(&self, payload: &[u8]) -> Result<Value, InvalidData> {
        match &self.format {
            #[cfg(feature = "avro")]
            CodecSchema::Avro(schema) if schema.is_raw_bytes() => Ok(Value::Bytes(payload.to_vec().into())),
            #[cfg(feature = "avro")]
            CodecSchema::Avro(schema) => {
                let mut reader = Reader::new(payload);
                let value = avro::decode(schema, schema.root(), &self.schema, &mut reader)?;
                reader.finish().map(|()| value)
            }
            #[cfg(feature = "json-schema")]
            CodecSchema::Json(_) => {
                let json = Json::parse(payload)
                    .map_err(|error| InvalidData::new(format!("invalid JSON: {error}")))?;
                json_schema::decode(&json, &self.schema, &self.options, &mut Budget::new(payload.len()))
            }
            #[cfg(feature = "protobuf")]
            CodecSchema::Protobuf(message) => {
                protobuf::decode(&decode_message(message.clone(), payload)?, &self.schema, &self.options)
            }
        }
    }

    /// Decodes the fields of a struct for which `wanted` has an element, and passes each with that element to `accept`.
    /// The other fields are only validated. Returns false if the payload is null.
    ///
    /// # Errors
    /// As [`decode`](Self::decode), or the error of `accept`.
    #[inline]
    pub fn decode_fields<T, E: From<InvalidData>>(
        &self,
        payload: &[u8],
        wanted: &[Option<T>],
        mut accept: impl FnMut(&T, Value) -> Result<(), E>,
    ) -> Result<bool, E> {
        #[cfg(feature = "avro")]
        if let CodecSchema::Avro(avro) = &self.format
            && let Kind::Record(fields) = &avro.node(avro.root()).kind
        {
            let mut reader = Reader::new(payload);
            for ((field, imported), wanted) in fields.iter().zip(self.schema.fields()).zip(wanted) {
                let in_field = |error: InvalidData| error.in_field(&field.name);
                match wanted {
                    Some(wanted) => accept(
                        wanted,
                        avro::decode_field(avro, field.node, &imported.schema, &mut reader)
                            .map_err(in_field)?,
                    )?,
                    None => reader.skip(avro, field.node).map_err(in_field)?,
                }
            }
            return Ok(reader.finish().map(|()| true)?);
        }
        let Value::Struct(values) = self.decode(payload)? else { return Ok(false) };
        wanted
            .iter()
            .zip(values)
            .try_for_each(|(wanted, value)| wanted.as_ref().map_or(Ok(()), |wanted| accept(wanted, value)))?;
        Ok(true)
    }
}

/// Encodes the values of one Connect schema with a registry schema. Fields are matched by name.
#[derive(Debug, Clone)]
pub struct Encoder {
    format: CodecSchema,
    schema: Arc<Schema>,
    options: Options,
    /// Whether `format` is the export of `schema`, so that JSON needs no validation.
    is_derived: bool,
}

impl Encoder {
    /// Creates an encoder for values of `schema`. `message` selects a Protobuf message of `target`; the default is the first.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the message does not exist.
    pub fn new(
        schema: Arc<Schema>,
        target: &ParsedSchema,
        message: Option<&str>,
        options: Options,
    ) -> Result<Self, InvalidSchema> {
        let format = CodecSchema::of(target, message)?;
        let is_derived = match &format {
            #[cfg(feature = "json-schema")]
            CodecSchema::Json(target) => *target.document() == json_schema::export(&schema, options),
            _ => false,
        };
        Ok(Self { format, schema, options, is_derived })
    }

    /// Returns the bytes between the schema id and an encoded value: Protobuf's message indexes.
    #[must_use]
    pub fn prefix(&self) -> Vec<u8> {
        match &self.format {
            #[cfg(feature = "protobuf")]
            CodecSchema::Protobuf(message) => message_indexes(message),
            _ => Vec::new(),
        }
    }

    /// Appends a value.
    ///
    /// # Errors
    /// [`InvalidData`] names the field that the registry schema lacks or cannot represent.
    pub fn encode(&self, value: &Value, output: &mut Vec<u8>) -> Result<(), InvalidData> {
        match (&self.format, value) {
            #[cfg(feature = "avro")]
            (CodecSchema::Avro(target), Value::Bytes(bytes)) if target.is_raw_bytes() => {
                output.extend_from_slice(bytes)
            }
            #[cfg(feature = "avro")]
            (CodecSchema::Avro(target), _) => {
                avro::AvroWriter { target, options: &self.options, output }.write(
                    target.root(),
                    &self.schema,
                    value,
                )?;
            }
            #[cfg(feature = "protobuf")]
            (CodecSchema::Protobuf(message), _) => {
                protobuf::encode(message, &self.schema, value, &self.options, output)?
            }
            #[cfg(feature = "json-schema")]
            (CodecSchema::Json(target), _) => {
                let json = if self.is_derived {
                    json_schema::encode(value, &self.schema, &self.options)?
                } else {
                    json_schema::encode_valid(value, &self.schema, &self.options, target)?
                };
                output.extend(json.to_string().bytes());
            }
        }
        Ok(())
    }
}
