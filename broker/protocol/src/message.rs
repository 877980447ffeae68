//! The `Message` and `Request` traits, which the generated message types implement.

use std::ops::RangeInclusive;

use crate::{ApiKey, DecodeError, EncodeError, Reader, Writer};

/// A request, a response, or an embedded structure such as a consumer subscription or a coordinator record.
pub trait Message: Sized {
    /// The supported versions, as in Kafka 4.3.
    const VERSIONS: RangeInclusive<i16>;

    /// Decodes the message. The caller handles trailing bytes (see [`Reader::finish`]).
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are malformed or `version` is outside [`Message::VERSIONS`].
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError>;

    /// Appends the message to `writer`. After an error, the writer's content must be discarded.
    ///
    /// Fields that do not exist in `version` are omitted if Kafka marks them as ignorable.
    ///
    /// # Errors
    /// [`EncodeError`] if `version` is outside [`Message::VERSIONS`] or cannot express a field.
    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError>;
}

/// A request of an API.
pub trait Request: Message {
    /// The API.
    const API_KEY: ApiKey;
    /// First version with compact lengths and tagged fields (KIP-482); `i16::MAX` if there is none.
    const FLEXIBLE_SINCE: i16;
    /// The response type.
    type Response: Message;
}
