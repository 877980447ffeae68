//! One request on the wire: decodes its header and body, and encodes its response.

use std::ops::RangeInclusive;

use bytes::Bytes;
use tidemill_protocol::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, RequestHeader, ResponseHeader, frame,
};

use crate::network::response_writer::EncodedResponse;

/// A request failure that has no protocol response. As in Kafka, the connection is closed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// The frame does not begin with a request header of an API that exists.
    #[error("cannot decode the request header")]
    Header(#[source] DecodeError),
    /// The API or version is not supported.
    #[error("api key {api_key} version {api_version} is not supported")]
    Unsupported { api_key: i16, api_version: i16 },
    /// The body is malformed.
    #[error("cannot decode {api:?} version {version}")]
    Decode { api: ApiKey, version: i16, source: DecodeError },
    /// The response cannot be encoded in the request's version. This is a handler bug.
    #[error("cannot encode the response to {api:?} version {version}")]
    Encode { api: ApiKey, version: i16, source: EncodeError },
    /// A Produce request with acks=0 failed. Closing the connection is the only way to signal it.
    #[error("produce with acks=0 failed")]
    UnacknowledgedProduce,
}

/// A request whose header was read.
pub(crate) struct Call {
    pub(crate) api: ApiKey,
    pub(crate) version: i16,
    header: RequestHeader,
    body: Reader,
}

impl Call {
    pub(crate) fn read(frame: Bytes) -> Result<Self, RequestError> {
        let mut body = Reader::new(frame);
        let header = RequestHeader::decode(&mut body).map_err(RequestError::Header)?;
        Ok(Self { api: header.api_key, version: header.api_version, header, body })
    }

    pub(super) fn client_id(&self) -> Option<&str> {
        self.header.client_id.as_deref()
    }

    /// Releases the request body, so that the connection can reuse its buffer once the batches are written.
    pub(super) fn forget_body(&mut self) {
        self.body = Reader::new(Bytes::new());
    }

    pub(crate) fn decode<R: Request>(&self) -> Result<R, RequestError> {
        self.decode_in::<R>(&R::VERSIONS)
    }

    pub(super) fn decode_in<R: Request>(&self, served: &RangeInclusive<i16>) -> Result<R, RequestError> {
        if !served.contains(&self.version) {
            return Err(self.unsupported());
        }
        let mut reader = self.body.clone();
        // Trailing bytes are ignored, as in Kafka. librdkafka sends some with Metadata version 13.
        R::decode(&mut reader, self.version).map_err(|source| RequestError::Decode {
            api: self.api,
            version: self.version,
            source,
        })
    }

    pub(crate) fn encode<R: Message>(
        &self,
        response: &R,
        fillings: Vec<Vec<tidemill_log::Chunk>>,
    ) -> Result<EncodedResponse, RequestError> {
        self.encode_as(response, self.version, fillings)
    }

    pub(super) fn encode_as<R: Message>(
        &self,
        response: &R,
        version: i16,
        fillings: Vec<Vec<tidemill_log::Chunk>>,
    ) -> Result<EncodedResponse, RequestError> {
        let header = ResponseHeader { correlation_id: self.header.correlation_id };
        let frame = frame::encode_response(header, self.api, version, response)
            .map_err(|source| RequestError::Encode { api: self.api, version, source })?;
        Ok(EncodedResponse { frame, fillings })
    }

    pub(super) fn unsupported(&self) -> RequestError {
        RequestError::Unsupported { api_key: self.api.code(), api_version: self.version }
    }
}
