//! Caches the compiled form of a string argument that rarely changes, such as a pattern or time zone.

use std::sync::{Arc, OnceLock};

use super::signature::EvaluationError;

/// Caches the result for the first string that a call site sees, which is nearly always a constant of the
/// statement.
pub(super) struct ArgumentCache<T> {
    make: fn(&str) -> Result<T, EvaluationError>,
    first: OnceLock<(Arc<str>, Result<T, EvaluationError>)>,
}

impl<T> ArgumentCache<T> {
    pub(super) fn new(make: fn(&str) -> Result<T, EvaluationError>) -> Self {
        Self { make, first: OnceLock::new() }
    }

    /// Calls `action` with the compiled form of `text`.
    pub(super) fn with<R>(
        &self,
        text: &Arc<str>,
        action: impl FnOnce(&T) -> Result<R, EvaluationError>,
    ) -> Result<R, EvaluationError> {
        let (first, made) = self.first.get_or_init(|| (Arc::clone(text), (self.make)(text)));
        if first == text { action(made.as_ref().map_err(Clone::clone)?) } else { action(&(self.make)(text)?) }
    }
}
