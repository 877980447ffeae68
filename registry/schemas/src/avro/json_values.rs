//! Converts between Avro payloads and JSON.
//!
//! The JSON is Avro's JSON encoding, except that a decimal is a number and a union is its bare value. On input, a
//! union may also have Avro's form `{"type name": value}`.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;

use super::{AvroSchema, Field, Kind, Node, NodeId, Reader, write_bytes, write_long};
use crate::limits::Budget;
use crate::{InvalidData, Json};

/// Decimals with more bytes or a larger exponent are rejected, because conversion takes quadratic time.
const MAX_DECIMAL_DIGITS: usize = 10_000;

impl AvroSchema {
    /// Returns whether a payload is the value itself: Confluent's serializers omit the length of top-level bytes.
    #[must_use]
    pub fn is_raw_bytes(&self) -> bool {
        matches!(self.node(self.root()).kind, Kind::Bytes)
    }

    pub(crate) fn payload_to_json(&self, payload: &[u8]) -> Result<Json, InvalidData> {
        if self.is_raw_bytes() {
            return bytes_to_json(self.node(self.root()), payload);
        }
        let mut reader = Reader::new(payload);
        let json = read(self, self.root(), &mut reader)?;
        reader.finish().map(|()| json)
    }

    pub(crate) fn json_to_payload(&self, value: &Json, output: &mut Vec<u8>) -> Result<(), InvalidData> {
        if self.is_raw_bytes() {
            return json_to_bytes(self.node(self.root()), value).map(|bytes| output.extend(bytes));
        }
        self.write_json(self.root(), value, output)
    }

    /// Reads one value of a type as JSON.
    ///
    /// # Errors
    /// [`InvalidData`] if the payload is malformed.
    pub fn read_json(&self, id: NodeId, reader: &mut Reader<'_>) -> Result<Json, InvalidData> {
        read(self, id, reader)
    }

    /// Appends the encoding of a JSON value, such as a field's default.
    ///
    /// # Errors
    /// [`InvalidData`] if the value does not have the type.
    pub fn write_json(&self, id: NodeId, value: &Json, output: &mut Vec<u8>) -> Result<(), InvalidData> {
        self.write_json_within(id, value, output, &mut Budget::new(value.to_string().len()))
    }

    /// Like [`write_json`](Self::write_json), with a budget that several values share.
    ///
    /// # Errors
    /// [`InvalidData`] if the value does not have the type, or exceeds the budget.
    pub fn write_json_within(
        &self,
        id: NodeId,
        value: &Json,
        output: &mut Vec<u8>,
        budget: &mut Budget,
    ) -> Result<(), InvalidData> {
        JsonValueEncoder { schema: self, output, budget }.write(id, value)
    }
}

fn read(schema: &AvroSchema, id: NodeId, reader: &mut Reader<'_>) -> Result<Json, InvalidData> {
    let node = schema.node(id);
    Ok(match &node.kind {
        Kind::Null => Json::Null,
        Kind::Boolean => Json::Boolean(reader.boolean()?),
        Kind::Int => Json::number(reader.int()?),
        Kind::Long => Json::number(reader.long()?),
        Kind::Float => Json::float(f32::from_le_bytes(reader.array()?)),
        Kind::Double => Json::float(f64::from_le_bytes(reader.array()?)),
        Kind::Bytes => bytes_to_json(node, reader.bytes()?)?,
        Kind::Fixed(size) => bytes_to_json(node, reader.fixed(*size)?)?,
        Kind::String => reader.string()?.into(),
        Kind::Enum(symbols) => reader.choice(symbols)?.as_str().into(),
        Kind::Union(branches) => read(schema, *reader.choice(branches)?, reader)?,
        Kind::Array(items) => Json::Array(reader.items(|reader| read(schema, *items, reader))?),
        Kind::Map(values) => Json::Object(
            reader.items(|reader| Ok((reader.string()?.to_owned(), read(schema, *values, reader)?)))?,
        ),
        Kind::Record(fields) => Json::Object(reader.record(fields.len(), |reader| {
            let member = |Field { name, node, .. }: &Field| {
                Ok((name.clone(), read(schema, *node, reader).map_err(|error| error.in_field(name))?))
            };
            fields.iter().map(member).collect()
        })?),
    })
}

fn bytes_to_json(node: &Node, bytes: &[u8]) -> Result<Json, InvalidData> {
    match node.decimal_scale() {
        Some(scale) => decimal_text(bytes, scale).map(Json::Number),
        None => Ok(Json::String(bytes.iter().copied().map(char::from).collect())),
    }
}

pub(super) fn decimal_text(unscaled: &[u8], scale: i16) -> Result<String, InvalidData> {
    if unscaled.len() > MAX_DECIMAL_DIGITS {
        return Err(InvalidData::new("a decimal has too many digits"));
    }
    let unscaled = BigInt::from_signed_bytes_be(unscaled);
    // Zero with a negative scale would be printed with leading zeros, which JSON forbids.
    let scale = if unscaled == BigInt::ZERO { scale.max(0) } else { scale };
    Ok(BigDecimal::new(unscaled, scale.into()).to_plain_string())
}

fn json_to_bytes(node: &Node, value: &Json) -> Result<Vec<u8>, InvalidData> {
    let bytes = match (value, node.decimal_scale()) {
        (Json::Number(text), Some(scale)) => decimal_bytes(node, text, scale),
        (Json::String(text), _) => text.chars().map(|symbol| u8::try_from(symbol).ok()).collect(),
        _ => None,
    };
    let fits = |bytes: &Vec<u8>| !matches!(node.kind, Kind::Fixed(size) if size != bytes.len());
    bytes.filter(fits).ok_or_else(|| mismatch(node, value))
}

/// Returns `None` if the number needs rounding or has too many digits.
pub(super) fn decimal_bytes(node: &Node, text: &str, scale: i16) -> Option<Vec<u8>> {
    let number: BigDecimal = Some(text).filter(|text| text.len() <= MAX_DECIMAL_DIGITS)?.parse().ok()?;
    let is_moderate = number.fractional_digit_count().unsigned_abs() <= MAX_DECIMAL_DIGITS as u64;
    let scaled = is_moderate.then(|| number.with_scale(scale.into())).filter(|scaled| *scaled == number)?;
    let precision = node.attributes.get("precision").and_then(Json::as_number).unwrap_or(u64::MAX);
    let bytes =
        (scaled.digits() <= precision).then(|| scaled.into_bigint_and_scale().0.to_signed_bytes_be())?;
    let Kind::Fixed(size) = node.kind else { return Some(bytes) };
    let sign = if bytes.first().is_some_and(|byte| *byte >= 0x80) { 0xFF } else { 0 };
    let padding = size.checked_sub(bytes.len()).filter(|padding| *padding <= MAX_DECIMAL_DIGITS)?;
    Some([vec![sign; padding], bytes].concat())
}

fn mismatch(node: &Node, value: &Json) -> InvalidData {
    let found: String = value.to_string().chars().take(60).collect();
    InvalidData::new(format!("{found} is not a valid {}", node.logical_type().unwrap_or(node.full_name())))
}

struct JsonValueEncoder<'a> {
    schema: &'a AvroSchema,
    output: &'a mut Vec<u8>,
    budget: &'a mut Budget,
}

impl JsonValueEncoder<'_> {
    fn write(&mut self, id: NodeId, value: &Json) -> Result<(), InvalidData> {
        self.budget.spend(1)?;
        self.budget.spend_text(value.as_str().unwrap_or_default())?;
        self.budget.enter()?;
        let written = self.write_value(self.schema.node(id), value);
        self.budget.leave();
        written
    }

    fn write_value(&mut self, node: &Node, value: &Json) -> Result<(), InvalidData> {
        let invalid = || mismatch(node, value);
        match (&node.kind, value) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Boolean(value)) => self.output.push((*value).into()),
            (Kind::Int, _) => write_long(value.as_number::<i32>().ok_or_else(invalid)?.into(), self.output),
            (Kind::Long, _) => write_long(value.as_number().ok_or_else(invalid)?, self.output),
            (Kind::Float, _) => {
                self.output.extend(value.as_float::<f32>().ok_or_else(invalid)?.to_le_bytes())
            }
            (Kind::Double, _) => {
                self.output.extend(value.as_float::<f64>().ok_or_else(invalid)?.to_le_bytes())
            }
            (Kind::String, Json::String(text)) => write_bytes(text.as_bytes(), self.output),
            (Kind::Bytes, _) => write_bytes(&json_to_bytes(node, value)?, self.output),
            (Kind::Fixed(_), _) => self.output.extend(json_to_bytes(node, value)?),
            (Kind::Enum(symbols), Json::String(symbol)) => {
                let index = symbols.iter().position(|known| known == symbol).ok_or_else(invalid)?;
                write_long(index as i64, self.output);
            }
            (Kind::Array(items), Json::Array(elements)) => {
                self.block(elements, |writer, element| writer.write(*items, element))?;
            }
            (Kind::Map(values), Json::Object(members)) => self.block(members, |writer, (key, value)| {
                write_bytes(key.as_bytes(), writer.output);
                writer.write(*values, value)
            })?,
            (Kind::Record(fields), Json::Object(_)) => self.record(fields, value)?,
            (Kind::Union(branches), _) => self.union(branches, value)?,
            _ => return Err(invalid()),
        }
        Ok(())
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

    fn record(&mut self, fields: &[Field], value: &Json) -> Result<(), InvalidData> {
        if let Some((name, _)) =
            value.members().iter().find(|(name, _)| fields.iter().all(|field| field.name != *name))
        {
            return Err(InvalidData::new("the schema has no such field").in_field(name));
        }
        fields.iter().try_for_each(|field| {
            let written = match value.get(&field.name).or_else(|| field.attributes.get("default")) {
                Some(value) => self.write(field.node, value),
                None => self
                    .write(field.node, &Json::Null)
                    .map_err(|_| InvalidData::new("it is missing and has no default")),
            };
            written.map_err(|error| error.in_field(&field.name))
        })
    }

    fn union(&mut self, branches: &[NodeId], value: &Json) -> Result<(), InvalidData> {
        let schema = self.schema;
        let named = (0..).zip(branches).filter_map(|(index, branch)| match value.members() {
            [(name, inner)] if name == schema.node(*branch).full_name() => Some((index, *branch, inner)),
            _ => None,
        });
        let bare = (0..).zip(branches).map(|(index, branch)| (index, *branch, value));
        let start = self.output.len();
        let mut first_error = None;
        for (index, branch, value) in named.chain(bare) {
            write_long(index, self.output);
            let Err(error) = self.write(branch, value) else { return Ok(()) };
            self.output.truncate(start);
            if !matches!(schema.node(branch).kind, Kind::Null) {
                first_error.get_or_insert(error);
            }
        }
        Err(first_error.unwrap_or_else(|| InvalidData::new("no branch of the union has this type")))
    }
}
