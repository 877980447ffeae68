//! Decodes Avro payloads to Connect values.

use bytes::Bytes;
use tidemill_connect_api::{Schema, SchemaKind, Value};
use tidemill_schemas::InvalidData;
use tidemill_schemas::avro::{AvroSchema, Kind, NodeId, Reader};

use super::import::entry_fields;
use crate::mapping::{AVRO_UNION, integer};

/// Like [`decode`], with the usual types of top-level fields inlined.
#[inline]
pub(crate) fn decode_field(
    avro: &AvroSchema,
    mut id: NodeId,
    schema: &Schema,
    reader: &mut Reader<'_>,
) -> Result<Value, InvalidData> {
    if let Kind::Union(branches) = &avro.node(id).kind
        && !matches!(schema.kind, SchemaKind::Struct(_))
    {
        id = *reader.choice(branches)?;
    }
    match avro.node(id).kind {
        Kind::Null => Ok(Value::Null),
        Kind::Long => reader.long().map(Value::Int64),
        Kind::String => reader.string().map(|text| Value::String(text.into())),
        _ => decode(avro, id, schema, reader),
    }
}

/// Reads a value of the type `id`. `schema` is the import of that type.
pub(crate) fn decode(
    avro: &AvroSchema,
    id: NodeId,
    schema: &Schema,
    reader: &mut Reader<'_>,
) -> Result<Value, InvalidData> {
    Ok(match (&avro.node(id).kind, &schema.kind) {
        (Kind::Null, _) => Value::Null,
        (Kind::Boolean, _) => Value::Boolean(reader.boolean()?),
        (Kind::Int, kind) => integer(reader.int()?.into(), kind)?,
        (Kind::Long, _) => Value::Int64(reader.long()?),
        (Kind::Float, _) => Value::Float32(f32::from_le_bytes(reader.array()?)),
        (Kind::Double, _) => Value::Float64(f64::from_le_bytes(reader.array()?)),
        (Kind::String, _) => reader.string()?.into(),
        (Kind::Bytes, _) => Value::Bytes(Bytes::copy_from_slice(reader.bytes()?)),
        (Kind::Fixed(size), _) => Value::Bytes(Bytes::copy_from_slice(reader.fixed(*size)?)),
        (Kind::Enum(symbols), _) => reader.choice(symbols)?.as_str().into(),
        (Kind::Union(branches), _) => return union(avro, branches, schema, reader),
        _ => return container(avro, id, schema, reader),
    })
}

#[inline]
fn union(
    avro: &AvroSchema,
    branches: &[NodeId],
    schema: &Schema,
    reader: &mut Reader<'_>,
) -> Result<Value, InvalidData> {
    let is_member = |branch: &&NodeId| !matches!(avro.node(**branch).kind, Kind::Null);
    let chosen = reader.choice(branches)?;
    if !is_member(&chosen) {
        return Ok(Value::Null);
    }
    // A record may also have the name of the union struct.
    if !schema.is_named(AVRO_UNION) || branches.iter().filter(is_member).count() == 1 {
        return decode(avro, *chosen, schema, reader);
    }
    let members = branches.iter().filter(is_member).zip(schema.fields());
    let member = |(branch, field): (&NodeId, &tidemill_connect_api::Field)| match std::ptr::eq(branch, chosen)
    {
        true => decode(avro, *branch, &field.schema, reader),
        false => Ok(Value::Null),
    };
    members.map(member).collect::<Result<_, _>>().map(Value::Struct)
}

fn container(
    avro: &AvroSchema,
    id: NodeId,
    schema: &Schema,
    reader: &mut Reader<'_>,
) -> Result<Value, InvalidData> {
    match (&avro.node(id).kind, &schema.kind) {
        (Kind::Array(items), SchemaKind::Array(element)) => {
            reader.items(|reader| decode(avro, *items, element, reader)).map(Value::Array)
        }
        (Kind::Map(values), SchemaKind::Map(_, element)) => reader
            .items(|reader| Ok((reader.string()?.into(), decode(avro, *values, element, reader)?)))
            .map(Value::Map),
        (Kind::Array(items), SchemaKind::Map(of_keys, of_values)) => {
            let [key, value] =
                entry_fields(avro.node(*items)).ok_or_else(|| InvalidData::new("the array is not a map"))?;
            let entries = reader.items(|reader| {
                Ok((decode(avro, key.node, of_keys, reader)?, decode(avro, value.node, of_values, reader)?))
            });
            entries.map(Value::Map)
        }
        (Kind::Record(fields), SchemaKind::Struct(imported)) => reader.record(fields.len(), |reader| {
            let mut values = Vec::with_capacity(fields.len());
            for (field, imported) in fields.iter().zip(imported) {
                values.push(
                    decode(avro, field.node, &imported.schema, reader)
                        .map_err(|error| error.in_field(&field.name))?,
                );
            }
            Ok(Value::Struct(values))
        }),
        // The type is recursive.
        _ => Ok(avro.read_json(id, reader)?.to_string().into()),
    }
}
