//! TLS and SASL for connections to brokers.
//!
//! `settings` validates the keys and caches the result. `sasl` runs the authentication
//! exchange, and `oauth` obtains the tokens for OAUTHBEARER.

mod oauth;
mod sasl;
mod settings;

pub use oauth::{OAuthToken, register_token_callback};
pub(crate) use sasl::Sasl;
pub(crate) use settings::{PROTOCOLS, Security};
pub(crate) use tidemill_credentials::explain_tls_error;
