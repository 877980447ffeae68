//! The limit on the memory that the expressions of one row may use.

use super::Value;

/// Maximum total size of one row's live intermediate and final values, in bytes.
pub const MAX_ROW_BYTES: usize = 32 << 20;

impl Value {
    /// Returns the size of the value's contents in bytes. Shared parts count once per reference, as in a
    /// serialised copy. Stops counting above `limit`.
    pub fn size_up_to(&self, limit: usize) -> usize {
        match self {
            Self::String(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            Self::Array(_) | Self::Struct(_) => sum(self.elements().iter(), limit),
            Self::Map(entries) => sum(entries.iter().flat_map(|(key, value)| [key, value]), limit),
            _ => 0,
        }
    }
}

fn sum<'a>(values: impl Iterator<Item = &'a Value>, limit: usize) -> usize {
    let mut bytes = 0;
    for value in values {
        bytes += size_of::<Value>() + value.size_up_to(limit - bytes);
        if bytes > limit {
            break;
        }
    }
    bytes
}
