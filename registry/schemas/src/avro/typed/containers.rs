//! Gives serde the contents of arrays, maps, records and enum variants.

use serde::de::value::BorrowedStrDeserializer;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, IgnoredAny, MapAccess, SeqAccess, VariantAccess, Visitor,
};

use super::reader::{Datum, Decoder};
use crate::InvalidData;
use crate::avro::{Field, NodeId};

/// The items of an array or the entries of a map. The encoder and the transcoder write them as one block.
pub(super) struct RemainingItems<'d, 'a> {
    decoder: &'d mut Decoder<'a>,
    id: NodeId,
    remaining: i64,
}

impl<'d, 'a> RemainingItems<'d, 'a> {
    pub(super) fn visit<T>(
        decoder: &'d mut Decoder<'a>,
        id: NodeId,
        visit: impl FnOnce(&mut Self) -> Result<T, InvalidData>,
    ) -> Result<T, InvalidData> {
        let count = decoder.input.long()?;
        let mut items = Self { decoder, id, remaining: count };
        let value = visit(&mut items)?;
        if items.remaining > 0 {
            return Err(InvalidData::new(format!("{count} items are too many for the Rust type")));
        }
        if count > 0 {
            // The empty block at the end.
            items.decoder.input.long()?;
        }
        Ok(value)
    }
}

impl<'de> SeqAccess<'de> for RemainingItems<'_, 'de> {
    type Error = InvalidData;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, InvalidData> {
        (self.remaining > 0).then(|| self.next_value_seed(seed)).transpose()
    }
}

impl<'de> MapAccess<'de> for RemainingItems<'_, 'de> {
    type Error = InvalidData;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, InvalidData> {
        (self.remaining > 0).then(|| seed.deserialize(MapKey(self.decoder.input.string()?))).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, InvalidData> {
        self.remaining -= 1;
        seed.deserialize(self.decoder.value(self.id)?)
    }
}

/// The key of a map, which may be a string, a unit variant, or a newtype of either.
struct MapKey<'a>(&'a str);

impl<'de> Deserializer<'de> for MapKey<'de> {
    type Error = InvalidData;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, InvalidData> {
        visitor.visit_borrowed_str(self.0)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        visitor.visit_enum(BorrowedStrDeserializer::new(self.0))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct seq tuple
        tuple_struct map struct identifier ignored_any
    }
}

/// The fields of a record that have not been read.
pub(super) struct RemainingFields<'d, 'a> {
    decoder: &'d mut Decoder<'a>,
    remaining: &'a [Field],
}

impl<'d, 'a> RemainingFields<'d, 'a> {
    pub(super) fn visit<V: Visitor<'a>>(
        decoder: &'d mut Decoder<'a>,
        fields: &'a [Field],
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        let mut fields = Self { decoder, remaining: fields };
        let value = visitor.visit_map(&mut fields)?;
        while !fields.remaining.is_empty() {
            fields.next_value::<IgnoredAny>()?;
        }
        Ok(value)
    }
}

impl<'de> MapAccess<'de> for RemainingFields<'_, 'de> {
    type Error = InvalidData;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, InvalidData> {
        self.remaining.first().map(|field| seed.deserialize(MapKey(&field.name))).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, InvalidData> {
        let field = self
            .remaining
            .split_off_first()
            .ok_or_else(|| InvalidData::new("the record has no more fields"))?;
        seed.deserialize(self.decoder.value(field.node)?).map_err(|error| error.in_field(&field.name))
    }
}

/// A variant of a Rust enum, and the value that holds its data.
pub(super) struct VariantReader<'d, 'a> {
    name: &'a str,
    content: Datum<'d, 'a>,
    /// Whether the payload names the variant, so that a unit variant may ignore the content.
    is_tagged: bool,
}

impl<'d, 'a> VariantReader<'d, 'a> {
    /// Creates the variant that stands for the branch of a union.
    pub(super) fn of_branch(name: &'a str, mut content: Datum<'d, 'a>) -> Self {
        content.branches = &[];
        Self { name, content, is_tagged: false }
    }

    /// Creates the variant of a record of `type` and `value`.
    pub(super) fn tagged(name: &'a str, content: Datum<'d, 'a>) -> Self {
        Self { name, content, is_tagged: true }
    }
}

impl<'de> EnumAccess<'de> for VariantReader<'_, 'de> {
    type Error = InvalidData;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), InvalidData> {
        Ok((seed.deserialize(MapKey(self.name))?, self))
    }
}

impl<'de> VariantAccess<'de> for VariantReader<'_, 'de> {
    type Error = InvalidData;

    fn unit_variant(self) -> Result<(), InvalidData> {
        if !self.is_tagged && !self.content.is_unit() {
            return Err(InvalidData::new(format!(
                "the variant {} has no data, but its branch has",
                self.name
            )));
        }
        self.content.deserialize_ignored_any(IgnoredAny).map(drop)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, InvalidData> {
        seed.deserialize(self.content)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, InvalidData> {
        self.content.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, InvalidData> {
        self.content.deserialize_struct("", fields, visitor)
    }
}
