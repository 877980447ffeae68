//! The protocol's primitive field types.
//!
//! Reading order: `varint` (variable-length integers), `records` (fields that hold record batches), `reader`
//! and `writer` (all other field types), `decode_error` and `encode_error`.

mod decode_error;
mod encode_error;
mod reader;
mod records;
pub mod varint;
mod writer;

pub use decode_error::{DecodeError, DecodeErrorKind};
pub use encode_error::{EncodeError, EncodeErrorKind};
pub use reader::{ALLOCATION_FACTOR, Reader};
pub use records::Records;
pub use writer::{Hole, Writer};
