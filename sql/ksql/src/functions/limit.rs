//! Enforces the per-row memory limit in functions. Unlike other function errors, exceeding it fails the
//! query.

use tidemill_sql_core::value::{MAX_ROW_BYTES, Value};

use super::signature::EvaluationError;

const TOO_LARGE: &str =
    "the values computed for one row need more than 32 MiB; generate shorter arrays or strings";

impl EvaluationError {
    pub(crate) fn too_large() -> Self {
        Self(TOO_LARGE.to_owned())
    }

    pub fn is_too_large(&self) -> bool {
        self.0 == TOO_LARGE
    }
}

/// Checks, before allocation, that `count` parts of `part_bytes` each fit the per-row limit.
pub(crate) fn check_size(count: usize, part_bytes: usize) -> Result<(), EvaluationError> {
    if count.saturating_mul(part_bytes) > MAX_ROW_BYTES { Err(EvaluationError::too_large()) } else { Ok(()) }
}

/// Collects an array of unknown length within the per-row limit.
pub(super) fn limited_array(elements: impl Iterator<Item = Value>) -> Result<Value, EvaluationError> {
    let elements: Vec<Value> = elements.take(MAX_ROW_BYTES / size_of::<Value>() + 1).collect();
    check_size(elements.len(), size_of::<Value>())?;
    Ok(Value::array(elements))
}
