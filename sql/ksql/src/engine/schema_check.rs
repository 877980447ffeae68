//! Applies a [`SchemaGuard`] to the keys or values of one topic.

use std::sync::Arc;

use tidemill_registry_client::{RegistryClient, SchemaGuard, Side};
use tidemill_sql_core::formats::FormatError;
use tidemill_sql_core::formats::registered::with_registry;

use crate::catalog::Topic;

/// Checks the schemas of a source's keys or values before they are decoded.
pub(super) struct SchemaCheck {
    guard: Arc<SchemaGuard>,
    registry: RegistryClient,
    topic: Arc<str>,
    side: Side,
}

impl SchemaCheck {
    /// Returns `None` if the query has no guard, or the format has no registered schemas.
    pub(super) fn of(guard: Option<&Arc<SchemaGuard>>, topic: &Topic, side: Side) -> Option<Self> {
        let format = if side == Side::Key { &topic.key.info } else { &topic.value.info };
        Some(Self {
            guard: Arc::clone(guard?),
            registry: format.registry.clone()?,
            topic: Arc::clone(&topic.name),
            side,
        })
    }

    /// Checks bytes in the wire format.
    ///
    /// # Errors
    /// [`FormatError::ForbiddenSchema`], or the reason why the schema cannot be fetched.
    pub(super) fn check(&self, bytes: Option<&[u8]>) -> Result<(), FormatError> {
        let Some(bytes) = bytes.filter(|bytes| !self.guard.has_permitted(&self.topic, self.side, bytes))
        else {
            return Ok(());
        };
        with_registry(Some(&self.registry), |registry| {
            self.guard.check(registry, &self.topic, self.side, bytes)
        })
    }
}
