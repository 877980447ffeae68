//! TLS and SASL for connections to brokers.
//!
//! `settings` validates the keys and caches the result. `sasl` runs the authentication
//! exchange, and `oauth` obtains the tokens for OAUTHBEARER.

#[cfg(feature = "oauth")]
mod oauth;
mod sasl;
mod settings;

#[cfg(feature = "oauth")]
pub use oauth::{OAuthToken, register_token_callback};
pub(crate) use sasl::Sasl;
pub(crate) use settings::{PROTOCOLS, Security};
