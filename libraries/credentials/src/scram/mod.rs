//! SCRAM (RFC 5802, RFC 7677). Like Kafka, it uses no channel binding and does not apply SASLprep to names or passwords.
//!
//! `credential` derives the keys, and `client` and `server` are the two sides of an exchange.

mod client;
mod credential;
mod server;

pub use client::{ScramClient, ScramError};
pub use credential::{SaltedPassword, ScramCredential, ScramHash};
pub use server::{ScramRequest, ScramServer};
