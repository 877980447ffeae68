//! A connection to one broker.
//!
//! * `address`, `backoff`: broker addresses and retry delays;
//! * `handshake`, `versions`: connection setup and API version negotiation;
//! * `channel`: pipelined requests and responses;
//! * `unsent`: a frame in several buffers, for vectored writes;
//! * `call_error`: transport errors.

mod address;
mod backoff;
mod call_error;
mod channel;
mod handshake;
mod unsent;
mod versions;

pub(crate) use address::BrokerAddress;
pub(crate) use backoff::Backoff;
pub use call_error::CallError;
pub(crate) use channel::Channel;
pub(crate) use handshake::open;
pub(crate) use versions::SupportedVersions;
