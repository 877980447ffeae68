//! Deserializes a payload that is within the limits and has the reader's schema.

use apache_avro::Uuid;
use serde::de::value::SeqDeserializer;
use serde::de::{Deserializer, IntoDeserializer, Visitor};

use super::containers::{RemainingFields, RemainingItems, VariantReader};
use crate::InvalidData;
use crate::avro::json_values::decimal_text;
use crate::avro::{AvroSchema, Kind, Node, NodeId, Reader};

/// The form of a decimal for a type that takes any value.
#[derive(Clone, Copy)]
pub(super) enum DecimalForm {
    Bytes,
    List,
    Text,
    Float,
}

pub(super) struct Decoder<'a> {
    pub(super) schema: &'a AvroSchema,
    pub(super) input: Reader<'a>,
    /// Whether a type that takes any value gets bytes as a list of numbers.
    pub(super) bytes_as_lists: bool,
    pub(super) decimal_form: DecimalForm,
    pub(super) has_used_decimal_form: bool,
}

/// The next value of a payload. If its type is a union, the branch has been read.
pub(super) struct Datum<'d, 'a> {
    decoder: &'d mut Decoder<'a>,
    id: NodeId,
    node: &'a Node,
    /// The branches of that union, unless an enum has taken it.
    pub(super) branches: &'a [NodeId],
    /// Whether an `Option` has taken the union's null.
    is_in_option: bool,
}

impl<'a> Decoder<'a> {
    pub(super) fn value(&mut self, mut id: NodeId) -> Result<Datum<'_, 'a>, InvalidData> {
        let mut branches: &[NodeId] = &[];
        if let Kind::Union(all) = &self.schema.node(id).kind {
            branches = all;
            id = *self.input.choice(all)?;
        }
        Ok(Datum { node: self.schema.node(id), decoder: self, id, branches, is_in_option: false })
    }
}

impl<'a> Datum<'_, 'a> {
    fn is_binary(&self) -> bool {
        matches!(self.node.kind, Kind::Bytes | Kind::Fixed(_))
    }

    fn is_decimal(&self) -> bool {
        self.is_binary()
            && (self.node.decimal_scale().is_some() || self.node.logical_type() == Some("big-decimal"))
    }

    fn is_uuid(&self) -> bool {
        self.node.logical_type() == Some("uuid")
    }

    /// Returns whether the value has no data.
    pub(super) fn is_unit(&self) -> bool {
        matches!(&self.node.kind, Kind::Null)
            || matches!(&self.node.kind, Kind::Record(fields) if fields.is_empty())
    }

    fn bytes(&mut self) -> Result<&'a [u8], InvalidData> {
        match self.node.kind {
            Kind::Fixed(size) => self.decoder.input.fixed(size),
            _ => self.decoder.input.bytes(),
        }
    }

    fn decimal(&mut self) -> Result<String, InvalidData> {
        let bytes = self.bytes()?;
        if let Some(scale) = self.node.decimal_scale() {
            return decimal_text(bytes, scale);
        }
        let mut parts = Reader::new(bytes);
        decimal_text(
            parts.bytes()?,
            parts.long()?.try_into().map_err(|_| InvalidData::new("the scale is out of range"))?,
        )
    }

    /// Reads a decimal without a fraction.
    fn integral_decimal(&mut self) -> Result<i128, InvalidData> {
        let text = self.decimal()?;
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
        let integer = whole.parse().ok().filter(|_| fraction.bytes().all(|digit| digit == b'0'));
        integer.ok_or_else(|| {
            InvalidData::new(format!("the decimal {text} does not fit an integer; read it as a String"))
        })
    }

    fn symbol(&mut self) -> Result<&'a str, InvalidData> {
        match &self.node.kind {
            Kind::Enum(symbols) => self.decoder.input.choice(symbols).map(String::as_str),
            Kind::String => self.decoder.input.string(),
            _ => {
                Err(InvalidData::new(format!("the type {} cannot be read as an enum", self.node.full_name())))
            }
        }
    }

    /// Returns the variant that stands for the branch of a union: the one of its name, or else the one at its position.
    /// Returns `None` if the value itself names the variant.
    fn variant_of_branch(&self, variants: &[&'static str]) -> Option<&'static str> {
        let is_null = |id: &&NodeId| matches!(self.decoder.schema.node(**id).kind, Kind::Null);
        let counted = || self.branches.iter().filter(|id| !(self.is_in_option && is_null(id)));
        let position = counted().position(|id| *id == self.id)?;
        let named = variants.iter().find(|variant| **variant == self.node.simple_name());
        let names_variant = match &self.node.kind {
            Kind::Enum(symbols) => symbols.iter().any(|symbol| variants.contains(&symbol.as_str())),
            Kind::String => counted().count() == 1 || counted().count() != variants.len(),
            _ => counted().count() == 1 && named.is_none(),
        };
        named.or(variants.get(position)).copied().filter(|_| !names_variant)
    }
}

impl<'de> Deserializer<'de> for Datum<'_, 'de> {
    type Error = InvalidData;

    fn is_human_readable(&self) -> bool {
        // This returns the setting with which `apache-avro` serializes, and changes no earlier choice.
        apache_avro::util::set_serde_human_readable(apache_avro::util::DEFAULT_SERDE_HUMAN_READABLE)
    }

    fn deserialize_any<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, InvalidData> {
        let input = &mut self.decoder.input;
        match &self.node.kind {
            Kind::Null => visitor.visit_unit(),
            Kind::Boolean => visitor.visit_bool(input.boolean()?),
            Kind::Int => visitor.visit_i32(input.int()?),
            Kind::Long => visitor.visit_i64(input.long()?),
            Kind::Float => visitor.visit_f32(f32::from_le_bytes(input.array()?)),
            Kind::Double => visitor.visit_f64(f64::from_le_bytes(input.array()?)),
            Kind::String | Kind::Enum(_) => visitor.visit_borrowed_str(self.symbol()?),
            Kind::Array(items) => {
                RemainingItems::visit(self.decoder, *items, |items| visitor.visit_seq(items))
            }
            Kind::Map(values) => {
                RemainingItems::visit(self.decoder, *values, |entries| visitor.visit_map(entries))
            }
            Kind::Record(fields) => RemainingFields::visit(self.decoder, fields, visitor),
            Kind::Union(_) => Err(InvalidData::new("a union contains a union")),
            _ if self.node.decimal_scale().is_some() => {
                self.decoder.has_used_decimal_form = true;
                match self.decoder.decimal_form {
                    DecimalForm::Bytes => self.deserialize_bytes(visitor),
                    DecimalForm::List => self.deserialize_seq(visitor),
                    DecimalForm::Text => self.deserialize_str(visitor),
                    DecimalForm::Float => self.deserialize_f64(visitor),
                }
            }
            _ if self.is_decimal() => visitor.visit_string(self.decimal()?),
            _ if self.is_uuid() => {
                visitor.visit_string(Uuid::from_slice(self.bytes()?).map_err(InvalidData::new)?.to_string())
            }
            _ if self.decoder.bytes_as_lists => self.deserialize_seq(visitor),
            Kind::Bytes | Kind::Fixed(_) => self.deserialize_bytes(visitor),
        }
    }

    fn deserialize_i64<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, InvalidData> {
        if !self.is_decimal() {
            return self.deserialize_any(visitor);
        }
        let number = self.integral_decimal()?;
        match (i64::try_from(number), u64::try_from(number)) {
            (Ok(number), _) => visitor.visit_i64(number),
            (_, Ok(number)) => visitor.visit_u64(number),
            _ => visitor.visit_i128(number),
        }
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        match self.node.kind {
            Kind::Fixed(8) if !self.is_decimal() => {
                visitor.visit_u64(u64::from_le_bytes(self.decoder.input.array()?))
            }
            _ => self.deserialize_i64(visitor),
        }
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        match self.node.kind {
            Kind::Fixed(16) if !self.is_decimal() => {
                visitor.visit_i128(i128::from_le_bytes(self.decoder.input.array()?))
            }
            _ => self.deserialize_i64(visitor),
        }
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        match self.node.kind {
            Kind::Fixed(16) if !self.is_decimal() => {
                visitor.visit_u128(u128::from_le_bytes(self.decoder.input.array()?))
            }
            _ => self.deserialize_i64(visitor),
        }
    }

    fn deserialize_f64<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, InvalidData> {
        match self.is_decimal() {
            true => visitor.visit_f64(self.decimal()?.parse().map_err(InvalidData::new)?),
            false => self.deserialize_any(visitor),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, InvalidData> {
        if self.is_decimal() {
            return visitor.visit_string(self.decimal()?);
        }
        match self.is_binary() && !self.is_uuid() {
            true => visitor.visit_borrowed_str(std::str::from_utf8(self.bytes()?).map_err(InvalidData::new)?),
            false => self.deserialize_any(visitor),
        }
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        let Kind::Fixed(4) = self.node.kind else { return self.deserialize_str(visitor) };
        visitor
            .visit_char(u32::from_le_bytes(self.decoder.input.array()?).try_into().map_err(InvalidData::new)?)
    }

    fn deserialize_bytes<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, InvalidData> {
        match self.node.kind {
            Kind::String if self.is_uuid() => {
                visitor.visit_bytes(Uuid::parse_str(self.symbol()?).map_err(InvalidData::new)?.as_bytes())
            }
            Kind::String | Kind::Bytes | Kind::Fixed(_) => visitor.visit_borrowed_bytes(self.bytes()?),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        match self.node.kind {
            Kind::Null => visitor.visit_none(),
            _ => visitor.visit_some(Self { is_in_option: true, ..self }),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, InvalidData> {
        let bytes = match self.node.kind {
            Kind::Null => &[],
            Kind::Bytes | Kind::Fixed(_) => self.bytes()?,
            _ => return self.deserialize_any(visitor),
        };
        SeqDeserializer::new(bytes.iter().copied()).deserialize_any(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        match self.node.kind {
            Kind::Null => RemainingFields::visit(self.decoder, &[], visitor),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        mut self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        if let Some(name) = self.variant_of_branch(variants) {
            return visitor.visit_enum(VariantReader::of_branch(name, self));
        }
        match &self.node.kind {
            Kind::Record(fields) if fields.first().is_some_and(|field| field.name == "type") => {
                let name = self.decoder.value(fields[0].node)?.symbol()?;
                let value = match fields.get(1) {
                    Some(content) => {
                        visitor.visit_enum(VariantReader::tagged(name, self.decoder.value(content.node)?))?
                    }
                    None => visitor.visit_enum(name.into_deserializer())?,
                };
                fields
                    .iter()
                    .skip(2)
                    .try_for_each(|field| self.decoder.input.skip(self.decoder.schema, field.node))?;
                Ok(value)
            }
            _ => visitor.visit_enum(self.symbol()?.into_deserializer()),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.decoder.input.skip(self.decoder.schema, self.id)?;
        visitor.visit_unit()
    }

    fn deserialize_i8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_i16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_u16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_f64(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_str(visitor)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, InvalidData> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        self.deserialize_seq(visitor)
    }

    serde::forward_to_deserialize_any! { bool unit unit_struct map identifier }
}
