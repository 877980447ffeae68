//! A connection to one broker.
//!
//! * `address`, `backoff`: broker addresses and retry delays;
//! * `handshake`, `versions`: connection setup and API version negotiation;
//! * `transport`, `session`: the TCP or TLS socket, and SASL re-authentication;
//! * `channel`: pipelined requests and responses;
//! * `unsent`: a frame in several buffers, for vectored writes;
//! * `call_error`: transport errors.

mod address;
mod backoff;
mod call_error;
mod channel;
mod handshake;
mod session;
mod transport;
mod unsent;
mod versions;

pub(crate) use address::BrokerAddress;
pub(crate) use backoff::Backoff;
pub(crate) use call_error::AUTHENTICATION_FAILED;
pub use call_error::CallError;
pub(crate) use channel::Channel;
pub(crate) use handshake::{check_sasl_is_not_required, open};
#[cfg(test)]
pub(crate) use transport::Transport;
pub(crate) use versions::SupportedVersions;
