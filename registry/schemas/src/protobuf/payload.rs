//! The payload of a Protobuf record: the position of its message in the file, and then the message.
//!
//! ```text
//! count | index.. | message     zigzag varints, outermost message first; the path [0] is the single byte 0
//! ```

use prost::Message as _;
use prost_reflect::{DynamicMessage, MessageDescriptor, ReflectMessage as _, SerializeOptions};

use super::ProtobufSchema;
use crate::avro::{Reader, write_long};
use crate::limits::MAX_DEPTH;
use crate::{InvalidData, Json};

/// Map entries have no declaration in the text, so they do not count.
fn declared(messages: impl Iterator<Item = MessageDescriptor>) -> impl Iterator<Item = MessageDescriptor> {
    messages.filter(|message| !message.is_map_entry())
}

/// Returns the bytes that precede a message of this type.
#[must_use]
pub fn message_indexes(message: &MessageDescriptor) -> Vec<u8> {
    let index = |message: MessageDescriptor| match message.parent_message() {
        Some(parent) => declared(parent.child_messages()).position(|child| child == message),
        None => message.parent_file().messages().position(|known| known == message),
    };
    let enclosing = std::iter::successors(Some(message.clone()), MessageDescriptor::parent_message);
    let path: Vec<usize> = enclosing.filter_map(index).collect();
    if path == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    [path.len()].iter().chain(path.iter().rev()).for_each(|number| write_long(*number as i64, &mut bytes));
    bytes
}

/// Appends the payload of a message.
pub fn encode(message: &DynamicMessage, output: &mut Vec<u8>) {
    output.extend(message_indexes(&message.descriptor()));
    output.extend(message.encode_to_vec());
}

/// Decodes a message without indexes.
///
/// # Errors
/// [`InvalidData`] if the bytes are malformed or nested more than 100 levels deep.
pub fn decode_message(message: MessageDescriptor, bytes: &[u8]) -> Result<DynamicMessage, InvalidData> {
    DynamicMessage::decode(message, bytes).map_err(InvalidData::new)
}

impl ProtobufSchema {
    /// Returns the type of the message in a payload, and the message's bytes.
    ///
    /// # Errors
    /// [`InvalidData`] if the indexes are malformed or denote no message.
    pub fn split<'a>(&self, payload: &'a [u8]) -> Result<(MessageDescriptor, &'a [u8]), InvalidData> {
        let mut reader = Reader::new(payload);
        let mut next = || usize::try_from(reader.long().ok()?).ok();
        let mut find = || {
            let count = next().filter(|count| *count <= MAX_DEPTH)?;
            let outermost = self.file().messages().nth(if count == 0 { 0 } else { next()? })?;
            (1..count).try_fold(outermost, |message, _| declared(message.child_messages()).nth(next()?))
        };
        let message =
            find().ok_or_else(|| InvalidData::new("the message indexes denote no message of the schema"))?;
        Ok((message, reader.rest()))
    }

    /// Decodes a payload.
    ///
    /// # Errors
    /// [`InvalidData`] if it is malformed.
    pub fn decode(&self, payload: &[u8]) -> Result<DynamicMessage, InvalidData> {
        self.split(payload).and_then(|(message, bytes)| decode_message(message, bytes))
    }
}

/// Converts a message by the ProtoJSON rules, with the declared field names and with default values.
pub(crate) fn to_json(message: &DynamicMessage) -> Result<Json, InvalidData> {
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(false)
        .stringify_64_bit_integers(false);
    let mut serializer = serde_json::Serializer::new(Vec::new());
    message.serialize_with_options(&mut serializer, &options).map_err(InvalidData::new)?;
    Json::parse(&serializer.into_inner()).map_err(InvalidData::new)
}

pub(crate) fn from_json(message: MessageDescriptor, value: &Json) -> Result<DynamicMessage, InvalidData> {
    DynamicMessage::deserialize(message, &mut serde_json::Deserializer::from_str(&value.to_string()))
        .map_err(InvalidData::new)
}
