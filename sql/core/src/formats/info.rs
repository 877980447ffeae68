//! The format of a key or value, as a statement has chosen it.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_registry_client::RegistryClient;

use super::registered;

/// A format and its properties, such as a delimiter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormatInfo {
    /// In upper case.
    pub name: Arc<str>,
    pub properties: BTreeMap<String, String>,
    /// The server's registry, if the format uses one.
    pub registry: Option<RegistryClient>,
}

impl FormatInfo {
    /// Creates a format without properties.
    pub fn new(name: &str) -> Self {
        Self { name: name.into(), properties: BTreeMap::new(), registry: None }
    }

    /// Returns whether the format keeps its schemas in a registry.
    pub fn is_registered(&self) -> bool {
        registered::schema_type(&self.name).is_some()
    }
}

/// Whether a single column is serialized inside an object or as a bare value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wrapping {
    Wrapped,
    Unwrapped,
}
