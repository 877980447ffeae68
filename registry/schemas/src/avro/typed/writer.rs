//! Encodes the tree of a Rust value, and rejects anything that the schema cannot hold exactly.
//!
//! In the tree, an `Option` is a union, a unit variant is a string, any other variant is a record of `type` and `value`, and
//! a `u64` is eight little-endian bytes.

use std::collections::BTreeMap;

use apache_avro::Uuid;
use apache_avro::types::Value;
use bigdecimal::BigDecimal;

use crate::InvalidData;
use crate::avro::json_values::{decimal_bytes, decimal_text};
use crate::avro::{AvroSchema, Field, Kind, Node, NodeId, write_bytes, write_long};

type MembersByName<'a> = BTreeMap<&'a str, &'a Value>;

pub(super) struct Encoder<'a> {
    pub(super) schema: &'a AvroSchema,
    pub(super) output: &'a mut Vec<u8>,
    /// Drops the fields that the schema lacks, and takes no fixed bytes for a `u64`. The caller must check the result.
    pub(super) is_lenient: bool,
}

/// A variant of a Rust enum that has data.
struct DataVariant<'a> {
    position: usize,
    name: &'a str,
    content: &'a Value,
}

impl<'a> DataVariant<'a> {
    fn of(value: &'a Value) -> Option<Self> {
        let Value::Record(fields) = value else { return None };
        let [(_, Value::Enum(position, name)), (_, content)] = &fields[..] else { return None };
        Some(Self { position: *position as usize, name, content })
    }
}

impl Encoder<'_> {
    pub(super) fn write(&mut self, id: NodeId, wrapped: &Value) -> Result<(), InvalidData> {
        let node = self.schema.node(id);
        let value = unwrapped(wrapped);
        let invalid = || mismatch(node, value);
        match (&node.kind, value) {
            (Kind::Union(branches), _) => self.union(branches, wrapped)?,
            (Kind::Null, Value::Null) => {}
            (Kind::Boolean, Value::Boolean(value)) => self.output.push((*value).into()),
            (Kind::Int, _) => write_long(integer::<i32>(value).ok_or_else(invalid)?.into(), self.output),
            (Kind::Long, _) => write_long(integer(value).ok_or_else(invalid)?, self.output),
            (Kind::Float, _) => self.output.extend(float(value).ok_or_else(invalid)?.to_le_bytes()),
            (Kind::Double, _) => self.output.extend(double(value).ok_or_else(invalid)?.to_le_bytes()),
            (Kind::String, Value::String(text)) if node.logical_type() == Some("uuid") => {
                write_bytes(
                    Uuid::parse_str(text).map_err(|_| invalid())?.to_string().as_bytes(),
                    self.output,
                );
            }
            (Kind::String, Value::String(text) | Value::Enum(_, text)) => {
                write_bytes(text.as_bytes(), self.output)
            }
            (Kind::String, Value::Bytes(bytes) | Value::Fixed(_, bytes)) => {
                write_bytes(text_of(node, bytes).ok_or_else(invalid)?.as_bytes(), self.output);
            }
            (Kind::Bytes, _) => write_bytes(&bytes_of(node, value).ok_or_else(invalid)?, self.output),
            (Kind::Fixed(size), Value::Fixed(length, bytes)) if self.is_lenient && size == length => {
                self.output.extend(bytes)
            }
            (Kind::Fixed(size), _) => {
                self.output
                    .extend(bytes_of(node, value).filter(|bytes| bytes.len() == *size).ok_or_else(invalid)?);
            }
            (Kind::Enum(symbols), Value::String(symbol) | Value::Enum(_, symbol)) => {
                let index = symbols.iter().position(|known| known == symbol).ok_or_else(invalid)?;
                write_long(index as i64, self.output);
            }
            (Kind::Array(items), Value::Array(elements)) => {
                self.begin_block(elements.len());
                elements.iter().try_for_each(|element| self.write(*items, element))?;
                self.output.push(0);
            }
            (Kind::Map(values), _) => self.map(*values, &members(value).ok_or_else(invalid)?)?,
            (Kind::Record(fields), Value::String(name))
                if fields.is_empty() && name == node.simple_name() => {}
            (Kind::Record(fields), _) => self.record(fields, members(value).ok_or_else(invalid)?)?,
            _ => return Err(invalid()),
        }
        Ok(())
    }

    fn begin_block(&mut self, count: usize) {
        if count > 0 {
            write_long(count as i64, self.output);
        }
    }

    fn map(&mut self, values: NodeId, members: &MembersByName<'_>) -> Result<(), InvalidData> {
        self.begin_block(members.len());
        for (key, value) in members {
            write_bytes(key.as_bytes(), self.output);
            self.write(values, value).map_err(|error| error.in_field(key))?;
        }
        self.output.push(0);
        Ok(())
    }

    fn record(&mut self, fields: &[Field], mut members: MembersByName<'_>) -> Result<(), InvalidData> {
        let values: Vec<_> = fields.iter().map(|field| members.remove(field.name.as_str())).collect();
        if let Some((name, _)) =
            members.iter().find(|(_, value)| !self.is_lenient && *unwrapped(value) != Value::Null)
        {
            return Err(InvalidData::new("the schema has no such field").in_field(name));
        }
        for (field, value) in fields.iter().zip(values) {
            let written = match (value, field.attributes.get("default")) {
                (Some(value), _) => self.write(field.node, value),
                (None, Some(default)) => self.schema.write_json(field.node, default, self.output),
                (None, None) => Err(InvalidData::new("it is missing and has no default")),
            };
            written.map_err(|error| error.in_field(&field.name))?;
        }
        Ok(())
    }

    /// A variant goes to the branch of its name. Any other value goes to the first branch that holds it, and branches of its
    /// own type come first. A variant without such a branch goes to the branch at its position; an `Option` around it takes null.
    fn union(&mut self, branches: &[NodeId], wrapped: &Value) -> Result<(), InvalidData> {
        let schema = self.schema;
        let value = unwrapped(wrapped);
        let node_at = |index: &usize| schema.node(branches[*index]);
        let is_null = |index: &usize| matches!(node_at(index).kind, Kind::Null);
        let mut attempts: Vec<(usize, &Value)> = (0..branches.len()).map(|index| (index, value)).collect();
        let is_fixed =
            |index: &usize| matches!((&node_at(index).kind, value), (Kind::Fixed(_), Value::Fixed(..)));
        attempts
            .sort_by_key(|(index, _)| (!is_fixed(index), !has_type(node_at(index), value), is_null(index)));
        if let Some(DataVariant { position, name, content }) = DataVariant::of(value) {
            let is_optional = matches!(wrapped, Value::Union(..));
            let mut counted = (0..branches.len()).filter(|index| !(is_optional && is_null(index)));
            if let Some(named) = (0..branches.len()).find(|index| node_at(index).simple_name() == name) {
                attempts.insert(0, (named, content));
            } else if let Some(index) = counted.nth(position) {
                attempts.retain(|(index, _)| matches!(node_at(index).kind, Kind::Record(_)));
                attempts.push((index, content));
            }
        }
        let start = self.output.len();
        let mut first_error = None;
        for (index, value) in attempts {
            write_long(index as i64, self.output);
            let Err(error) = self.write(branches[index], value) else { return Ok(()) };
            self.output.truncate(start);
            first_error.get_or_insert(error);
        }
        Err(first_error.unwrap_or_else(|| InvalidData::new("the union has no branch")))
    }
}

fn unwrapped(value: &Value) -> &Value {
    if let Value::Union(_, inner) = value { unwrapped(inner) } else { value }
}

fn has_type(node: &Node, value: &Value) -> bool {
    matches!(
        (&node.kind, value),
        (Kind::Null, Value::Null)
            | (Kind::Int, Value::Int(_))
            | (Kind::Long, Value::Long(_) | Value::Fixed(8, _))
            | (Kind::Float, Value::Float(_))
            | (Kind::Double, Value::Double(_))
            | (Kind::String, Value::String(_))
            | (Kind::Bytes, Value::Bytes(_))
            | (Kind::Array(_), Value::Array(_))
            | (Kind::Map(_), Value::Map(_))
            | (Kind::Record(_), Value::Record(_) | Value::Map(_))
    )
}

/// The keys are sorted, so that equal maps have equal bytes.
fn members(value: &Value) -> Option<MembersByName<'_>> {
    match value {
        Value::Record(fields) => Some(fields.iter().map(|(name, value)| (name.as_str(), value)).collect()),
        Value::Map(entries) => Some(entries.iter().map(|(name, value)| (name.as_str(), value)).collect()),
        _ => None,
    }
}

fn integer<T: TryFrom<i128>>(value: &Value) -> Option<T> {
    let number: i128 = match value {
        Value::Int(number) => (*number).into(),
        Value::Long(number) => (*number).into(),
        Value::Fixed(_, bytes) => u64::from_le_bytes(bytes[..].try_into().ok()?).into(),
        _ => return None,
    };
    number.try_into().ok()
}

fn double(value: &Value) -> Option<f64> {
    match value {
        Value::Float(number) => Some((*number).into()),
        Value::Double(number) => Some(*number),
        _ => integer::<i128>(value)
            .filter(|number| *number as f64 as i128 == *number)
            .map(|number| number as f64),
    }
}

fn float(value: &Value) -> Option<f32> {
    double(value)
        .filter(|number| number.is_nan() || f64::from(*number as f32) == *number)
        .map(|number| number as f32)
}

/// Returns a number in decimal notation, or a string as it is.
fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) | Value::Enum(_, text) => Some(text.clone()),
        Value::Float(number) => Some(number.to_string()),
        Value::Double(number) => Some(number.to_string()),
        _ => integer::<i128>(value).map(|number| number.to_string()),
    }
}

fn text_of(node: &Node, bytes: &[u8]) -> Option<String> {
    match node.logical_type() {
        Some("uuid") => Uuid::from_slice(bytes).ok().map(|uuid| uuid.to_string()),
        _ => String::from_utf8(bytes.to_vec()).ok(),
    }
}

fn bytes_of(node: &Node, value: &Value) -> Option<Vec<u8>> {
    match (value, node.decimal_scale(), node.logical_type()) {
        (Value::Bytes(bytes), ..) => within_precision(node, bytes.clone()),
        (Value::Array(elements), ..) => {
            within_precision(node, elements.iter().map(integer::<u8>).collect::<Option<_>>()?)
        }
        (_, Some(scale), _) => decimal_bytes(node, &scalar_text(value)?, scale),
        (_, _, Some("big-decimal")) => {
            let (unscaled, scale) = scalar_text(value)?.parse::<BigDecimal>().ok()?.into_bigint_and_scale();
            let mut bytes = Vec::new();
            write_bytes(&unscaled.to_signed_bytes_be(), &mut bytes);
            write_long(scale, &mut bytes);
            Some(bytes)
        }
        (Value::String(text), _, Some("uuid")) => Some(Uuid::parse_str(text).ok()?.as_bytes().to_vec()),
        (Value::String(text), ..) => Some(text.clone().into_bytes()),
        (Value::Fixed(_, bytes), ..) => Some(bytes.clone()),
        _ => None,
    }
}

/// Returns the bytes, unless they are a decimal with too many digits.
fn within_precision(node: &Node, bytes: Vec<u8>) -> Option<Vec<u8>> {
    if let Some(scale) = node.decimal_scale() {
        decimal_bytes(node, &decimal_text(&bytes, scale).ok()?, scale)?;
    }
    Some(bytes)
}

fn mismatch(node: &Node, value: &Value) -> InvalidData {
    let found = match scalar_text(value) {
        Some(text) => text.chars().take(60).collect(),
        None if *value == Value::Null => "null".to_owned(),
        None => "the value".to_owned(),
    };
    let expected = match (&node.kind, node.decimal_scale()) {
        (_, Some(scale)) => format!("a decimal of this precision and the scale {scale}"),
        (Kind::Enum(symbols), _) => format!("one of {}", symbols.join(", ")),
        _ => format!("the type {}", node.logical_type().unwrap_or(node.full_name())),
    };
    InvalidData::new(format!("{found} cannot be written exactly as {expected}"))
}
