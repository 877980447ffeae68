//! Encodes Connect values with a Protobuf message's descriptor.
//!
//! It calls `prost`'s field encoders, because a `DynamicMessage` drops -0.0 and writes maps in random order. Equal keys
//! must have equal bytes.

use prost::Message as _;
use prost::encoding as wire;
use tidemill_connect_api::{Schema, SchemaKind, Value};
use tidemill_schemas::InvalidData;
use tidemill_schemas::protobuf::from_json;
use tidemill_schemas::protobuf::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::import::entry_fields;
use super::well_known::{self, is_wrapper, logical};
use crate::Options;
use crate::mapping::{is_union, mismatch, or_default, parse_json, union_member};

/// Appends the fields of a message, in the order of their numbers.
pub(crate) fn encode(
    message: &MessageDescriptor,
    schema: &Schema,
    value: &Value,
    options: &Options,
    output: &mut Vec<u8>,
) -> Result<(), InvalidData> {
    let Value::Struct(values) = value else {
        return match (logical(message), message.get_field(1).filter(|_| is_wrapper(message)), value) {
            (Some(logical), ..) => well_known::encode(logical, schema, value, output),
            (None, Some(wrapped), _) => field(&wrapped, schema, value, options, output),
            (None, None, Value::String(text)) => {
                from_json(message.clone(), &parse_json(text)?)?.encode(output).map_err(InvalidData::new)
            }
            _ => Err(mismatch(value, message.full_name())),
        };
    };
    let mut present = Vec::with_capacity(values.len());
    for (own, value) in schema.fields().iter().zip(values) {
        let is_oneof = is_union(&own.schema) && message.get_field_by_name(&own.name).is_none();
        let Some((own, value)) =
            (if is_oneof { union_member(&own.schema, value) } else { Some((own, value)) })
        else {
            continue;
        };
        let target = message.get_field_by_name(&own.name);
        let target = target
            .ok_or_else(|| InvalidData::new("the registered schema has no such field").in_field(&own.name))?;
        present.push((target, &own.schema, or_default(value, &own.schema, options)));
    }
    let is_set = |wanted: &FieldDescriptor| {
        present.iter().any(|(target, _, value)| target == wanted && !value.is_null())
    };
    if let Some(missing) = message.fields().find(|target| target.is_required() && !is_set(target)) {
        return Err(InvalidData::new("it is required, but has no value").in_field(missing.name()));
    }
    present.sort_by_key(|(target, ..)| target.number());
    present.iter().try_for_each(|(target, schema, value)| {
        field(target, schema, value, options, output).map_err(|error| error.in_field(target.name()))
    })
}

fn field(
    target: &FieldDescriptor,
    schema: &Schema,
    value: &Value,
    options: &Options,
    output: &mut Vec<u8>,
) -> Result<(), InvalidData> {
    match (value, &schema.kind) {
        (Value::Null, _) => Ok(()),
        (Value::Map(entries), SchemaKind::Map(of_keys, of_values)) => {
            let [key, element] =
                entry_fields(target).ok_or_else(|| mismatch(value, "a field that is not a map"))?;
            entries.iter().try_for_each(|(name, content)| {
                let mut entry = Vec::new();
                field(&key, of_keys, name, options, &mut entry)?;
                field(&element, of_values, content, options, &mut entry)?;
                wire::bytes::encode(target.number(), &entry, output);
                Ok(())
            })
        }
        (Value::Array(values), _) if values.iter().any(Value::is_null) => {
            Err(InvalidData::new("a Protobuf repeated field cannot contain NULL"))
        }
        (Value::Array(values), SchemaKind::Array(element)) if target.is_list() => {
            elements(target, element, values, options, output)
        }
        _ if !target.supports_presence() && !target.is_list() && is_default(target, value) => Ok(()),
        _ => elements(target, schema, std::slice::from_ref(value), options, output),
    }
}

fn is_default(target: &FieldDescriptor, value: &Value) -> bool {
    match (value, target.kind()) {
        (Value::String(symbol), Kind::Enum(known)) => known.default_value().name() == &**symbol,
        (Value::String(text), _) => text.is_empty(),
        (Value::Bytes(bytes), _) => bytes.is_empty(),
        (Value::Boolean(value), _) => !value,
        (Value::Float32(value), _) => value.to_bits() == 0,
        (Value::Float64(value), _) => value.to_bits() == 0,
        _ => value.as_integer() == Some(0),
    }
}

/// Appends the occurrences of a field, packed if the field is.
fn elements(
    target: &FieldDescriptor,
    schema: &Schema,
    values: &[Value],
    options: &Options,
    output: &mut Vec<u8>,
) -> Result<(), InvalidData> {
    let kind = target.kind();
    let number = target.number();
    let invalid = |value: &Value| mismatch(value, &format!("{kind:?}"));
    macro_rules! scalars {
        ($encoding:ident, $convert:expr) => {{
            let converted: Vec<_> = values
                .iter()
                .map(|value| $convert(value).ok_or_else(|| invalid(value)))
                .collect::<Result<_, _>>()?;
            match target.is_packed() {
                true => wire::$encoding::encode_packed(number, &converted, output),
                false => wire::$encoding::encode_repeated(number, &converted, output),
            }
        }};
    }
    match &kind {
        Kind::Bool => scalars!(bool, |value: &Value| if let Value::Boolean(value) = value {
            Some(*value)
        } else {
            None
        }),
        Kind::Int32 => scalars!(int32, narrowed),
        Kind::Sint32 => scalars!(sint32, narrowed),
        Kind::Sfixed32 => scalars!(sfixed32, narrowed),
        Kind::Uint32 => scalars!(uint32, narrowed),
        Kind::Fixed32 => scalars!(fixed32, narrowed),
        Kind::Int64 => scalars!(int64, Value::as_integer),
        Kind::Sint64 => scalars!(sint64, Value::as_integer),
        Kind::Sfixed64 => scalars!(sfixed64, Value::as_integer),
        Kind::Uint64 => scalars!(uint64, |value: &Value| value.as_integer().map(i64::cast_unsigned)),
        Kind::Fixed64 => scalars!(fixed64, |value: &Value| value.as_integer().map(i64::cast_unsigned)),
        Kind::Float => scalars!(float, |value: &Value| as_double(value).map(|value| value as f32)),
        Kind::Double => scalars!(double, as_double),
        Kind::Enum(known) => scalars!(int32, |value: &Value| {
            let symbol = value.as_text()?;
            known.get_value_by_name(symbol).map(|constant| constant.number()).or_else(|| symbol.parse().ok())
        }),
        Kind::String | Kind::Bytes | Kind::Message(_) => {
            for value in values {
                let mut bytes = Vec::new();
                match (&kind, value) {
                    (Kind::Message(message), _) if !target.is_group() => {
                        encode(message, schema, value, options, &mut bytes)?
                    }
                    (Kind::String, Value::String(text)) => bytes.extend(text.bytes()),
                    (Kind::Bytes, Value::Bytes(own)) => bytes.extend(own),
                    _ => return Err(invalid(value)),
                }
                wire::bytes::encode(number, &bytes, output);
            }
        }
    }
    Ok(())
}

fn narrowed<T: TryFrom<i64>>(value: &Value) -> Option<T> {
    value.as_integer()?.try_into().ok()
}

fn as_double(value: &Value) -> Option<f64> {
    match value {
        Value::Float32(value) => Some((*value).into()),
        Value::Float64(value) => Some(*value),
        _ => None,
    }
}
