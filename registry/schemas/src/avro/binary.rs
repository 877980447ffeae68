//! The primitive values of Avro's binary encoding, read from a slice without copying.
//!
//! ```text
//! int, long       zigzag varint
//! bytes, string   length | bytes
//! array, map      (count | items..).. | 0     a negative count is followed by the block's length in bytes
//! ```

use super::{AvroSchema, Kind, NodeId};
use crate::InvalidData;
use crate::limits::Budget;
use crate::varint::{self, write_long};

/// A cursor over a payload. Its methods fail with [`InvalidData`] if the payload is malformed or exceeds a limit.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    budget: Budget,
}

#[cold]
fn truncated() -> InvalidData {
    InvalidData::new("the Avro payload is truncated")
}

/// Appends `bytes` or a `string`.
#[inline]
pub fn write_bytes(bytes: &[u8], output: &mut Vec<u8>) {
    write_long(bytes.len() as i64, output);
    output.extend_from_slice(bytes);
}

impl<'a> Reader<'a> {
    /// Starts at the beginning of a payload.
    #[must_use]
    #[inline]
    pub fn new(payload: &'a [u8]) -> Self {
        Self { rest: payload, budget: Budget::new(payload.len()) }
    }

    /// Reads a `long`.
    #[inline]
    pub fn long(&mut self) -> Result<i64, InvalidData> {
        if let Some(value) = varint::take_long(&mut self.rest) {
            return Ok(value);
        }
        Err(if self.rest.len() < varint::MAX_BYTES {
            truncated()
        } else {
            InvalidData::new("a number has more than 64 bits")
        })
    }

    /// Reads an `int`.
    #[inline]
    pub fn int(&mut self) -> Result<i32, InvalidData> {
        self.long()?.try_into().map_err(|_| InvalidData::new("an int has more than 32 bits"))
    }

    /// Reads a `boolean`.
    #[inline]
    pub fn boolean(&mut self) -> Result<bool, InvalidData> {
        match self.array()? {
            [byte @ (0 | 1)] => Ok(byte == 1),
            _ => Err(InvalidData::new("a boolean is neither 0 nor 1")),
        }
    }

    /// Reads the bytes of a `float` or a `double`, which are little-endian.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], InvalidData> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or_else(truncated)?;
        self.rest = rest;
        Ok(*bytes)
    }

    /// Reads a `fixed`.
    #[inline]
    pub fn fixed(&mut self, size: usize) -> Result<&'a [u8], InvalidData> {
        self.rest.split_off(..size).ok_or_else(truncated)
    }

    /// Reads `bytes`.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], InvalidData> {
        let length = self.long()?.try_into().map_err(|_| InvalidData::new("a length is negative"))?;
        self.fixed(length)
    }

    /// Reads a `string`.
    #[inline]
    pub fn string(&mut self) -> Result<&'a str, InvalidData> {
        std::str::from_utf8(self.bytes()?).map_err(|_| InvalidData::new("a string is not UTF-8"))
    }

    /// Reads the index of an enum symbol or a union branch, and returns that element of `choices`.
    #[inline]
    pub fn choice<'b, T>(&mut self, choices: &'b [T]) -> Result<&'b T, InvalidData> {
        let index = self.long()?;
        let found = usize::try_from(index).ok().and_then(|index| choices.get(index));
        found
            .ok_or_else(|| InvalidData::new(format!("the schema has no union branch or enum symbol {index}")))
    }

    /// Calls `read` for a record with `count` fields, within the limits.
    #[inline]
    pub fn record<T>(
        &mut self,
        count: usize,
        read: impl FnOnce(&mut Self) -> Result<T, InvalidData>,
    ) -> Result<T, InvalidData> {
        self.budget.spend(count)?;
        self.budget.enter()?;
        let value = read(self)?;
        self.budget.leave();
        Ok(value)
    }

    /// Calls `read` for each item of an array or map.
    pub fn items<T>(
        &mut self,
        mut read: impl FnMut(&mut Self) -> Result<T, InvalidData>,
    ) -> Result<Vec<T>, InvalidData> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            if count == 0 {
                return Ok(items);
            }
            if count < 0 {
                self.long()?;
            }
            let count = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
            self.record(count, |reader| {
                (0..count).try_for_each(|_| read(reader).map(|item| items.push(item)))
            })?;
        }
    }

    /// Reads past a value of a type, and validates it.
    pub fn skip(&mut self, schema: &AvroSchema, id: NodeId) -> Result<(), InvalidData> {
        match &schema.node(id).kind {
            Kind::Null => Ok(()),
            Kind::Boolean => self.boolean().map(drop),
            Kind::Int => self.int().map(drop),
            Kind::Long => self.long().map(drop),
            Kind::Float => self.fixed(4).map(drop),
            Kind::Double => self.fixed(8).map(drop),
            Kind::Fixed(size) => self.fixed(*size).map(drop),
            Kind::Bytes => self.bytes().map(drop),
            Kind::String => self.string().map(drop),
            Kind::Enum(symbols) => self.choice(symbols).map(drop),
            Kind::Union(branches) => self.choice(branches).and_then(|branch| self.skip(schema, *branch)),
            Kind::Array(items) => self.items(|reader| reader.skip(schema, *items)).map(drop),
            Kind::Map(values) => {
                self.items(|reader| reader.string().and_then(|_| reader.skip(schema, *values))).map(drop)
            }
            Kind::Record(fields) => self.record(fields.len(), |reader| {
                fields.iter().try_for_each(|field| {
                    reader.skip(schema, field.node).map_err(|error| error.in_field(&field.name))
                })
            }),
        }
    }

    /// Returns the bytes that have not been read.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Checks that the payload has been read to its end. Surplus bytes mean that it has another schema.
    #[inline]
    pub fn finish(self) -> Result<(), InvalidData> {
        match self.rest.len() {
            0 => Ok(()),
            count => {
                Err(InvalidData::new(format!("{count} bytes follow the Avro value; it has another schema")))
            }
        }
    }
}
