//! Converts decoded Protobuf messages to Connect values.

use tidemill_connect_api::{Schema, SchemaKind, Value};
use tidemill_schemas::InvalidData;
use tidemill_schemas::protobuf::prost_reflect::{
    DynamicMessage, FieldDescriptor, ReflectMessage as _, Value as Reflected,
};
use tidemill_schemas::protobuf::to_json;

use super::import::{entry_fields, oneofs, plain_fields};
use super::well_known::{self, is_wrapper, logical};
use crate::Options;
use crate::mapping::integer;

/// Converts a message. `schema` is the import of its type.
pub(crate) fn decode(
    message: &DynamicMessage,
    schema: &Schema,
    options: &Options,
) -> Result<Value, InvalidData> {
    let descriptor = message.descriptor();
    let SchemaKind::Struct(fields) = &schema.kind else {
        return match (logical(&descriptor), descriptor.get_field(1).filter(|_| is_wrapper(&descriptor))) {
            (Some(logical), _) => well_known::decode(logical, message, schema, options),
            (None, Some(wrapped)) => value(&message.get_field(&wrapped), &wrapped, schema, options),
            (None, None) => Ok(to_json(message)?.to_string().into()),
        };
    };
    let of = |field: FieldDescriptor, schema: &Schema| match field.supports_presence()
        && !message.has_field(&field)
    {
        true => Ok(Value::Null),
        false => value(&message.get_field(&field), &field, schema, options)
            .map_err(|error| error.in_field(field.name())),
    };
    let mut values = Vec::with_capacity(fields.len());
    for (oneof, imported) in oneofs(&descriptor).zip(fields) {
        let members =
            oneof.fields().zip(imported.schema.fields()).map(|(field, member)| of(field, &member.schema));
        let members: Vec<Value> = members.collect::<Result<_, _>>()?;
        values.push(if members.iter().all(Value::is_null) { Value::Null } else { Value::Struct(members) });
    }
    for (field, imported) in plain_fields(&descriptor).zip(&fields[values.len()..]) {
        values.push(of(field, &imported.schema)?);
    }
    Ok(Value::Struct(values))
}

fn value(
    reflected: &Reflected,
    field: &FieldDescriptor,
    schema: &Schema,
    options: &Options,
) -> Result<Value, InvalidData> {
    Ok(match (reflected, &schema.kind) {
        (Reflected::Bool(value), _) => Value::Boolean(*value),
        (Reflected::I32(value), kind) => integer((*value).into(), kind)?,
        (Reflected::I64(value), _) => Value::Int64(*value),
        (Reflected::U32(value), _) => Value::Int64((*value).into()),
        (Reflected::U64(value), _) if options.large_unsigned_as_text && i64::try_from(*value).is_err() => {
            value.to_string().into()
        }
        // As in Java, the upper half of the range becomes negative.
        (Reflected::U64(value), _) => Value::Int64(value.cast_signed()),
        (Reflected::F32(value), _) => Value::Float32(*value),
        (Reflected::F64(value), _) => Value::Float64(*value),
        (Reflected::String(text), _) => text.as_str().into(),
        (Reflected::Bytes(bytes), _) => Value::Bytes(bytes.clone()),
        (Reflected::EnumNumber(number), _) => {
            let constant = field.kind().as_enum().and_then(|known| known.get_value(*number));
            constant.map_or_else(|| number.to_string(), |constant| constant.name().to_owned()).into()
        }
        (Reflected::Message(message), _) => decode(message, schema, options)?,
        (Reflected::List(elements), SchemaKind::Array(element)) => Value::Array(
            elements
                .iter()
                .map(|reflected| value(reflected, field, element, options))
                .collect::<Result<_, _>>()?,
        ),
        (_, SchemaKind::Map(of_keys, of_values)) => map(reflected, field, [of_keys, of_values], options)?,
        _ => return Err(InvalidData::new("a map that contains itself is not supported")),
    })
}

/// Converts a map or a list of entries. A missing key or value has its type's default, even if it is a message.
fn map(
    reflected: &Reflected,
    field: &FieldDescriptor,
    schemas: [&Schema; 2],
    options: &Options,
) -> Result<Value, InvalidData> {
    let [key, element] = entry_fields(field).ok_or_else(|| InvalidData::new("the field is not a map"))?;
    let entry = |name: &Reflected, content: &Reflected| {
        Ok((value(name, &key, schemas[0], options)?, value(content, &element, schemas[1], options)?))
    };
    let mut native: Vec<_> = reflected.as_map().into_iter().flatten().collect();
    native.sort_by_key(|(name, _)| *name);
    let native = native.into_iter().map(|(name, content)| entry(&name.clone().into(), content));
    let listed = reflected.as_list().unwrap_or_default().iter().filter_map(Reflected::as_message);
    let listed = listed.map(|message| entry(&message.get_field(&key), &message.get_field(&element)));
    native.chain(listed).collect::<Result<_, InvalidData>>().map(Value::Map)
}
