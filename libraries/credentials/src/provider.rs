//! Selects the cryptography provider of rustls, without installing one for the process.

use rustls::crypto::CryptoProvider;

use crate::UnusableKey;

/// Returns the provider that the application has installed, or else the built-in one.
pub(crate) fn process_provider() -> Result<CryptoProvider, UnusableKey> {
    CryptoProvider::get_default().map_or_else(built_in, |installed| Ok(CryptoProvider::clone(installed)))
}

#[cfg(feature = "aws-lc-rs")]
fn built_in() -> Result<CryptoProvider, UnusableKey> {
    Ok(rustls::crypto::aws_lc_rs::default_provider())
}

#[cfg(not(feature = "aws-lc-rs"))]
fn built_in() -> Result<CryptoProvider, UnusableKey> {
    Err(UnusableKey::new(
        "ssl.provider",
        "TLS has no cryptography provider; first call install_default on a rustls CryptoProvider, or enable the Cargo \
         feature `aws-lc-rs`",
    ))
}
