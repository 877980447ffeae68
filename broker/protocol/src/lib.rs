//! Encodes and decodes Kafka's wire protocol and record batches.
//!
//! The crate has no I/O, async code or clock; callers own the sockets and files. Decoding treats input as
//! untrusted: every length and count is checked against the remaining bytes before anything is allocated.
//!
//! Reading order: [`primitives`] (field types), [`frame`] and the headers (message framing), [`messages`]
//! (one module per API, generated from `schemas/`), [`records`] (record batches).

mod api_key;
mod error_code;
pub mod frame;
mod header;
mod message;
pub mod messages;
pub mod primitives;
pub mod records;
pub mod unlisted;
mod uuid;

pub use api_key::ApiKey;
pub use error_code::ErrorCode;
pub use header::{RequestHeader, ResponseHeader};
pub use message::{Message, Request};
pub use primitives::{DecodeError, DecodeErrorKind, EncodeError, EncodeErrorKind, Reader, Records, Writer};
pub use uuid::{ParseUuidError, Uuid};
