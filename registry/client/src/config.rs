//! The configuration keys of the client and the serializers, which are those of Confluent's Java client.

use std::sync::LazyLock;

use tidemill_config::Catalog;

/// The keys of [`RegistryClient`](crate::RegistryClient).
pub static CLIENT_KEYS: LazyLock<Catalog> = LazyLock::new(|| Catalog::new(include_str!("client_keys.txt")));

/// The keys of [`SerdeConfig`](crate::SerdeConfig), which include the client's.
pub static SERDE_KEYS: LazyLock<Catalog> =
    LazyLock::new(|| Catalog::new(include_str!("serde_keys.txt")).including("", &CLIENT_KEYS));
