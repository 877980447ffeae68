//! A raw Kafka protocol client, for requests and sequences that a well-behaved client would never send.
//!
//! * `connection`: framing of requests and responses;
//! * `topics`: creating, writing and reading topics;
//! * `coordinators`: group and transaction coordinators, and retries while they load.

mod connection;
mod coordinators;
mod topics;

pub use connection::{Wire, encode_request};
pub use coordinators::{until_done, until_settled};
pub use topics::{fetch_request, produce_request};
