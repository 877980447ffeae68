//! Encodes Connect values with an Avro schema.

use tidemill_connect_api::{DECIMAL, Schema, SchemaKind, Value, decimal_scale};
use tidemill_schemas::avro::{AvroSchema, Field, Kind, Node, NodeId, write_bytes, write_long};
use tidemill_schemas::{InvalidData, Json};

use super::import::{entry_fields, member_name};
use crate::Options;
use crate::mapping::{digits, is_union, mismatch, or_default, parse_json, union_member, unscaled};

pub(crate) struct AvroWriter<'a> {
    pub(crate) target: &'a AvroSchema,
    pub(crate) options: &'a Options,
    pub(crate) output: &'a mut Vec<u8>,
}

/// Returns the bytes of a `bytes` or `fixed` value, with a decimal at the target's scale.
fn bytes_of(node: &Node, schema: &Schema, value: &Value) -> Result<bytes::Bytes, InvalidData> {
    let scale = node.decimal_scale().map(i32::from).filter(|_| schema.is_named(DECIMAL));
    let bytes = match (value, scale) {
        (Value::Bytes(bytes), _) if scale.is_none_or(|scale| scale == decimal_scale(schema)) => bytes.clone(),
        (_, Some(scale)) => {
            unscaled(&digits(schema, value).ok_or_else(|| mismatch(value, "a decimal"))?, scale)?
        }
        _ => return Err(mismatch(value, node.full_name())),
    };
    match node.kind {
        Kind::Fixed(size) if scale.is_some() && (bytes.len()..1 << 16).contains(&size) => {
            let sign = if bytes.first().is_some_and(|byte| *byte >= 0x80) { 0xFF } else { 0 };
            Ok([&vec![sign; size - bytes.len()][..], &bytes].concat().into())
        }
        Kind::Fixed(size) if size != bytes.len() => {
            Err(InvalidData::new(format!("{} needs {size} bytes", node.full_name())))
        }
        _ => Ok(bytes),
    }
}

impl AvroWriter<'_> {
    pub(crate) fn write(&mut self, id: NodeId, schema: &Schema, value: &Value) -> Result<(), InvalidData> {
        let node = self.target.node(id);
        let invalid = || mismatch(value, node.full_name());
        match (&node.kind, value) {
            (Kind::Union(branches), _) => return self.union(branches, schema, value),
            (Kind::Null, Value::Null) => {}
            (Kind::Boolean, Value::Boolean(value)) => self.output.push((*value).into()),
            (Kind::Int, _) => write_long(
                value.as_integer().filter(|number| i32::try_from(*number).is_ok()).ok_or_else(invalid)?,
                self.output,
            ),
            (Kind::Long, _) => write_long(value.as_integer().ok_or_else(invalid)?, self.output),
            (Kind::Float, Value::Float32(value)) => self.output.extend(value.to_le_bytes()),
            (Kind::Float, Value::Float64(value)) => self.output.extend((*value as f32).to_le_bytes()),
            (Kind::Double, Value::Float32(value)) => self.output.extend(f64::from(*value).to_le_bytes()),
            (Kind::Double, Value::Float64(value)) => self.output.extend(value.to_le_bytes()),
            (Kind::String, Value::String(text)) => write_bytes(text.as_bytes(), self.output),
            (Kind::Bytes, _) => write_bytes(&bytes_of(node, schema, value)?, self.output),
            (Kind::Fixed(_), _) => self.output.extend(bytes_of(node, schema, value)?),
            (Kind::Enum(_), Value::String(symbol)) => {
                self.target.write_json(id, &Json::from(&**symbol), self.output)?
            }
            (Kind::Record(fields), Value::Struct(values)) => self.record(fields, schema, values)?,
            (Kind::Record(_), Value::String(text)) => {
                self.target.write_json(id, &parse_json(text)?, self.output)?
            }
            _ => self.collection(node, schema, value)?,
        }
        Ok(())
    }

    fn collection(&mut self, node: &Node, schema: &Schema, value: &Value) -> Result<(), InvalidData> {
        let invalid = || mismatch(value, node.full_name());
        match (&node.kind, &schema.kind, value) {
            (Kind::Array(items), SchemaKind::Array(element), Value::Array(values)) => {
                self.block(values, |writer, value| writer.write(*items, element, value))
            }
            (Kind::Map(values), SchemaKind::Map(_, element), Value::Map(entries)) => {
                self.block(entries, |writer, (key, value)| {
                    write_bytes(
                        key.as_text().ok_or_else(|| mismatch(key, "a map key"))?.as_bytes(),
                        writer.output,
                    );
                    writer.write(*values, element, value)
                })
            }
            (Kind::Array(items), SchemaKind::Map(of_keys, of_values), Value::Map(entries)) => {
                let [key, value] = entry_fields(self.target.node(*items)).ok_or_else(invalid)?;
                self.block(entries, |writer, entry| {
                    writer.write(key.node, of_keys, &entry.0)?;
                    writer.write(value.node, of_values, &entry.1)
                })
            }
            _ => Err(invalid()),
        }
    }

    fn block<T>(
        &mut self,
        items: &[T],
        write: impl Fn(&mut Self, &T) -> Result<(), InvalidData>,
    ) -> Result<(), InvalidData> {
        if !items.is_empty() {
            write_long(items.len() as i64, self.output);
        }
        items.iter().try_for_each(|item| write(self, item))?;
        self.output.push(0);
        Ok(())
    }

    fn record(&mut self, fields: &[Field], schema: &Schema, values: &[Value]) -> Result<(), InvalidData> {
        let own = schema.fields();
        let mut written = 0;
        for (index, field) in fields.iter().enumerate() {
            let is_in_place = own.get(index).is_some_and(|own| *own.name == *field.name);
            let position = if is_in_place { Some(index) } else { schema.position(&field.name) };
            let default = || field.attributes.get("default");
            let outcome =
                match position.and_then(|position| Some((&own[position].schema, values.get(position)?))) {
                    Some((schema, value)) => {
                        written += 1;
                        let is_nullable = matches!(self.target.node(field.node).kind, Kind::Union(_));
                        match (value.is_null() && !is_nullable).then(default).flatten() {
                            Some(default) => self.target.write_json(field.node, default, self.output),
                            None => self.write(field.node, schema, or_default(value, schema, self.options)),
                        }
                    }
                    None => {
                        let default = default().unwrap_or(&Json::Null);
                        self.target
                            .write_json(field.node, default, self.output)
                            .map_err(|_| InvalidData::new("it is missing and has no default"))
                    }
                };
            outcome.map_err(|error| error.in_field(&field.name))?;
        }
        if written == own.len() {
            return Ok(());
        }
        let lost = own.iter().find(|own| fields.iter().all(|field| *field.name != *own.name));
        Err(InvalidData::new("the registered schema has no such field")
            .in_field(lost.map_or("", |field| &field.name)))
    }

    fn union(&mut self, branches: &[NodeId], schema: &Schema, value: &Value) -> Result<(), InvalidData> {
        // Most unions only make a scalar nullable.
        if let [null, other] = *branches
            && matches!(self.target.node(null).kind, Kind::Null)
            && !matches!(value, Value::Struct(_))
        {
            write_long((!value.is_null()).into(), self.output);
            return if value.is_null() { Ok(()) } else { self.write(other, schema, value) };
        }
        let member = if is_union(schema) { union_member(schema, value) } else { None };
        let (schema, value) = match member {
            Some((field, value)) => (&*field.schema, value),
            None if is_union(schema) => (schema, &Value::Null),
            None => (schema, value),
        };
        let target = self.target;
        let options = self.options;
        let is_named = |branch: &NodeId| {
            member.is_some_and(|(field, _)| {
                member_name(target, branches, *branch, options).eq_ignore_ascii_case(&field.name)
            })
        };
        let has_named = branches.iter().any(is_named);
        let is_candidate = |branch: &NodeId| {
            if has_named {
                is_named(branch)
            } else {
                matches!(target.node(*branch).kind, Kind::Null) == value.is_null()
            }
        };
        let start = self.output.len();
        let mut first_error = None;
        for (index, branch) in (0..).zip(branches).filter(|(_, branch)| is_candidate(branch)) {
            write_long(index, self.output);
            let Err(error) = self.write(*branch, schema, value) else { return Ok(()) };
            self.output.truncate(start);
            first_error.get_or_insert(error);
        }
        Err(first_error.unwrap_or_else(|| mismatch(value, "this union")))
    }
}
