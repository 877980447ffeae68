//! Headers for the APIs that are newer than [`ApiKey`](crate::ApiKey). Programs match that enum exhaustively, so it cannot
//! grow. All versions of these APIs are flexible.

use bytes::Bytes;

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// The API key of AddRaftVoter (KIP-853).
pub const ADD_RAFT_VOTER: i16 = 80;
/// The API key of RemoveRaftVoter (KIP-853).
pub const REMOVE_RAFT_VOTER: i16 = 81;

/// The header of a request, without the client id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Header {
    /// The API.
    pub api_key: i16,
    /// The version of the body.
    pub api_version: i16,
    /// The id that the response echoes.
    pub correlation_id: i32,
}

impl Header {
    /// Creates a header.
    #[must_use]
    pub fn new(api_key: i16, api_version: i16, correlation_id: i32) -> Self {
        Self { api_key, api_version, correlation_id }
    }

    /// Reads a header; the body follows.
    ///
    /// # Errors
    /// [`DecodeError`] if the header is malformed.
    pub fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        const FIELD: &str = "RequestHeader";
        let header = Self::new(reader.read_i16(FIELD)?, reader.read_i16(FIELD)?, reader.read_i32(FIELD)?);
        reader.read_nullable_string(false, FIELD)?;
        reader.skip_tagged_fields(FIELD)?;
        Ok(header)
    }

    /// Encodes a request with this header, without the size of the frame.
    ///
    /// # Errors
    /// [`EncodeError`] if the version cannot express the request.
    pub fn encode_request(self, client_id: &str, request: &impl Message) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::new();
        writer.write_i16(self.api_key);
        writer.write_i16(self.api_version);
        writer.write_i32(self.correlation_id);
        writer.write_nullable_string(false, Some(client_id), "RequestHeader.client_id")?;
        self.finish(writer, request)
    }

    /// Encodes the response to this request, without the size of the frame.
    ///
    /// # Errors
    /// [`EncodeError`] if the version cannot express the response.
    pub fn encode_response(self, response: &impl Message) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::new();
        writer.write_i32(self.correlation_id);
        self.finish(writer, response)
    }

    fn finish(self, mut writer: Writer, body: &impl Message) -> Result<Bytes, EncodeError> {
        writer.write_no_tagged_fields();
        body.encode(&mut writer, self.api_version)?;
        Ok(writer.finish().0)
    }
}
