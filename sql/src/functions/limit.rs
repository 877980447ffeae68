//! The error of a row that needs too much memory. Unlike other errors of functions, it fails the query.

use super::signature::EvaluationError;
use crate::value::{MAX_ROW_BYTES, Value};

const TOO_LARGE: &str =
    "the values computed for one row need more than 32 MiB; generate shorter arrays or texts";

impl EvaluationError {
    pub(crate) fn too_large() -> Self {
        Self(TOO_LARGE.to_owned())
    }

    pub(crate) fn is_too_large(&self) -> bool {
        self.0 == TOO_LARGE
    }
}

/// Fails before a result of `count` parts of `part_bytes` each is allocated that no row may hold.
pub(crate) fn check_size(count: usize, part_bytes: usize) -> Result<(), EvaluationError> {
    if count.saturating_mul(part_bytes) > MAX_ROW_BYTES { Err(EvaluationError::too_large()) } else { Ok(()) }
}

/// Collects the elements of an array whose length is not known beforehand.
pub(super) fn limited_array(elements: impl Iterator<Item = Value>) -> Result<Value, EvaluationError> {
    let elements: Vec<Value> = elements.take(MAX_ROW_BYTES / size_of::<Value>() + 1).collect();
    check_size(elements.len(), size_of::<Value>())?;
    Ok(Value::array(elements))
}
