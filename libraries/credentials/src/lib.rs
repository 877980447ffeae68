//! Credential formats and checks of Kafka's TLS and SASL, without network I/O.
//!
//! * `store` reads certificates and keys from PEM, PKCS12 and `jks`, and `tls_keys` finds them in a configuration.
//! * `tls_client` and `pinned` verify servers.
//! * `tls_server` configures a listener, and `principal_rules` names its clients.
//! * `jaas` parses `sasl.jaas.config` and JAAS files.
//! * `sasl` and `scram` implement the mechanisms' messages, and `secret` creates and compares secrets.
//!
//! No error or `Debug` output of this crate contains a password or a key.

mod jaas;
mod jks;
mod pinned;
mod principal_rules;
mod sasl;
mod scram;
mod secret;
mod store;
mod tls_client;
mod tls_keys;
mod tls_server;

pub use jaas::{JaasEntry, JaasError};
pub use principal_rules::PrincipalRules;
pub use sasl::{BearerRequest, PlainRequest, SaslError};
pub use scram::{
    SaltedPassword, ScramClient, ScramCredential, ScramError, ScramHash, ScramRequest, ScramServer,
};
pub use secret::{is_same_secret, random_secret};
pub use store::{StoreError, read_certificates, read_private_key};
pub use tls_client::{VERIFY_CERTIFICATE, client_config, explain_tls_error};
pub use tls_keys::{TlsKeys, UnusableKey};
pub use tls_server::{explain_handshake_error, server_config};
