//! Rewrites a payload from its writer's schema to a reader's, by the specification's rules for schema resolution.
//!
//! The resolution in `apache-avro` works on decoded values, and so ignores aliases.

use super::resolution::{has_same_name, is_promoted};
use super::{AvroSchema, Field, Kind, Node, NodeId, Reader, write_bytes, write_long};
use crate::InvalidData;

/// Defaults can make a payload longer, by at most this much.
const MAX_GROWTH_BYTES: usize = 16 << 20;

struct Transcoder<'a> {
    reader: &'a AvroSchema,
    writer: &'a AvroSchema,
    /// The bytes that defaults may still add.
    room: usize,
}

impl AvroSchema {
    /// Returns the payload that this schema gives to a value that was written with `writer`.
    ///
    /// # Errors
    /// [`InvalidData`] if the payload is malformed, or its value has no representation in this schema.
    pub fn resolve_payload(&self, writer: &Self, payload: &[u8]) -> Result<Vec<u8>, InvalidData> {
        let mut input = Reader::new(payload);
        let mut output = Vec::with_capacity(payload.len());
        Transcoder { reader: self, writer, room: MAX_GROWTH_BYTES }.value(
            self.root(),
            writer.root(),
            &mut input,
            &mut output,
        )?;
        input.finish().map(|()| output)
    }
}

fn has_same_type(reader: &Node, writer: &Node) -> bool {
    reader.kind.name() == writer.kind.name() && has_same_name(reader, writer)
}

fn mismatch(reader: &Node, writer: &Node) -> InvalidData {
    InvalidData::new(format!("type {} cannot be read as type {}", writer.full_name(), reader.full_name()))
}

impl Transcoder<'_> {
    fn value(
        &mut self,
        own_id: NodeId,
        other_id: NodeId,
        input: &mut Reader<'_>,
        output: &mut Vec<u8>,
    ) -> Result<(), InvalidData> {
        let own = self.reader.node(own_id);
        let other = self.writer.node(other_id);
        match (&own.kind, &other.kind) {
            (_, Kind::Union(branches)) => self.value(own_id, *input.choice(branches)?, input, output)?,
            (Kind::Union(branches), _) => {
                let find = |matches: &dyn Fn(&Node) -> bool| {
                    branches.iter().position(|branch| matches(self.reader.node(*branch)))
                };
                let index = find(&|branch| branch.full_name() == other.full_name())
                    .or_else(|| find(&|branch| has_same_type(branch, other)))
                    .or_else(|| find(&|branch| is_promoted(&branch.kind, &other.kind)));
                let index = index.ok_or_else(|| mismatch(own, other))?;
                write_long(index as i64, output);
                self.value(branches[index], other_id, input, output)?;
            }
            _ if !has_same_type(own, other) && !is_promoted(&own.kind, &other.kind) => {
                return Err(mismatch(own, other));
            }
            (Kind::Fixed(size), Kind::Fixed(written)) if size != written => return Err(mismatch(own, other)),
            _ if own.decimal_scale().zip(other.decimal_scale()).is_some_and(|(own, other)| own != other) => {
                return Err(InvalidData::new("the decimal was written with another scale"));
            }
            (Kind::Float, Kind::Int | Kind::Long) => output.extend((input.long()? as f32).to_le_bytes()),
            (Kind::Double, Kind::Int | Kind::Long) => output.extend((input.long()? as f64).to_le_bytes()),
            (Kind::Double, Kind::Float) => {
                output.extend(f64::from(f32::from_le_bytes(input.array()?)).to_le_bytes())
            }
            (Kind::Enum(symbols), Kind::Enum(written)) => {
                let symbol = input.choice(written)?;
                let index = |symbol: &str| symbols.iter().position(|known| known == symbol);
                let index = index(symbol).or_else(|| index(own.attributes.text("default")?));
                write_long(
                    index.ok_or_else(|| InvalidData::new(format!("the enum has no symbol {symbol}")))? as i64,
                    output,
                );
            }
            (Kind::Array(items), Kind::Array(written)) | (Kind::Map(items), Kind::Map(written)) => {
                let mut block = Vec::new();
                let count = input
                    .items(|input| {
                        if matches!(own.kind, Kind::Map(_)) {
                            write_bytes(input.bytes()?, &mut block);
                        }
                        self.value(*items, *written, input, &mut block)
                    })?
                    .len();
                write_long(count as i64, output);
                output.extend(block);
                // A block with a count of 0 ends the items. An empty collection consists of that block alone.
                if count > 0 {
                    output.push(0);
                }
            }
            (Kind::Record(fields), Kind::Record(written)) => {
                input.record(written.len(), |input| self.record(fields, written, input, output))?
            }
            _ => {
                let start = input.rest();
                input.skip(self.writer, other_id)?;
                output.extend(&start[..start.len() - input.rest().len()]);
            }
        }
        Ok(())
    }

    fn record(
        &mut self,
        fields: &[Field],
        written: &[Field],
        input: &mut Reader<'_>,
        output: &mut Vec<u8>,
    ) -> Result<(), InvalidData> {
        let mut encoded: Vec<Option<Vec<u8>>> = vec![None; fields.len()];
        for Field { name, node, .. } in written {
            let by_alias = || {
                fields.iter().position(|field| {
                    field.aliases.contains(name) && written.iter().all(|other| other.name != field.name)
                })
            };
            let read = match fields.iter().position(|field| field.name == *name).or_else(by_alias) {
                Some(index) => {
                    self.value(fields[index].node, *node, input, encoded[index].insert(Vec::new()))
                }
                None => input.skip(self.writer, *node),
            };
            read.map_err(|error| error.in_field(name))?;
        }
        for (field, bytes) in fields.iter().zip(encoded) {
            match bytes {
                Some(bytes) => output.extend(bytes),
                None => self.default(field, output).map_err(|error| error.in_field(&field.name))?,
            }
        }
        Ok(())
    }

    fn default(&mut self, field: &Field, output: &mut Vec<u8>) -> Result<(), InvalidData> {
        let default = field
            .attributes
            .get("default")
            .ok_or_else(|| InvalidData::new("it is missing from the record and has no default"))?;
        let start = output.len();
        self.reader.write_json(field.node, default, output)?;
        let room = self.room.checked_sub(output.len() - start + 1);
        self.room = room.ok_or_else(|| {
            InvalidData::new(format!("defaults add more than {MAX_GROWTH_BYTES} bytes to the record"))
        })?;
        Ok(())
    }
}
