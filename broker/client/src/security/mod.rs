//! TLS and SASL for connections to brokers.
//!
//! `settings` validates the keys and caches the result. `tls` and `pinned` verify brokers, `sasl` runs the
//! authentication exchange, and `oauth` obtains the tokens for OAUTHBEARER.

mod oauth;
mod pinned;
mod sasl;
mod settings;
mod tls;

pub use oauth::{OAuthToken, register_token_callback};
pub(crate) use sasl::Sasl;
pub(crate) use settings::{PROTOCOLS, Security};
pub(crate) use tls::explain_tls_error;
