//! Credential formats of Kafka's TLS and SASL, without network I/O.
//!
//! * `store` reads certificates and keys from PEM, PKCS12 and JKS.
//! * `jaas` parses `sasl.jaas.config`.
//! * `scram` is the client side of a SCRAM exchange.
//!
//! No error or `Debug` output of this crate contains a password or a key.

mod jaas;
mod scram;
mod store;

pub use jaas::{JaasEntry, JaasError};
pub use scram::{ScramClient, ScramError, ScramHash};
pub use store::{StoreError, read_certificates, read_private_key};
