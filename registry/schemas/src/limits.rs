//! Limits on schemas and on decoded records.

use crate::InvalidData;

/// The maximum length of a schema's text.
pub const MAX_SCHEMA_BYTES: usize = 1 << 20;
/// The maximum number of schemas that one schema references, directly or indirectly.
pub const MAX_DEPENDENCIES: usize = 100;
/// The maximum total length of those schemas.
pub const MAX_DEPENDENCY_BYTES: usize = 8 << 20;
/// The maximum nesting depth of a schema or a record.
pub const MAX_DEPTH: usize = 128;
/// The maximum number of pairs of types that one compatibility check compares.
pub const MAX_COMPARISONS: usize = 1_000_000;
/// A record may decode to this many values, plus one for each of its bytes.
pub const MAX_VALUES: usize = 1_000_000;
/// The comparisons of a value with a subschema that a record may need, for each value that it may decode to.
pub const COMPARISONS_PER_VALUE: usize = 16;
/// The length of a text that counts as one more value.
const BYTES_PER_VALUE: usize = 32;

/// Counts the values and the depth of one record. Avro's nulls take no bytes, so the length alone is no bound.
#[derive(Debug)]
pub struct Budget {
    values: usize,
    comparisons: usize,
    depth: usize,
}

impl Budget {
    /// Creates the budget of a payload of this length.
    #[must_use]
    pub fn new(payload_bytes: usize) -> Self {
        let values = MAX_VALUES.saturating_add(payload_bytes);
        Self { values, comparisons: values.saturating_mul(COMPARISONS_PER_VALUE), depth: MAX_DEPTH }
    }

    /// Accounts for comparisons of a value with subschemas, such as the branches of a union. A failure exhausts the budget.
    ///
    /// # Errors
    /// [`InvalidData`] if the record exceeds [`COMPARISONS_PER_VALUE`].
    #[inline]
    pub fn compare(&mut self, count: usize) -> Result<(), InvalidData> {
        self.comparisons = self.comparisons.saturating_sub(count);
        if self.comparisons == 0 { Err(too_many_comparisons()) } else { Ok(()) }
    }

    /// Accounts for a container of `count` values. A failure exhausts the budget.
    ///
    /// # Errors
    /// [`InvalidData`] if the record exceeds [`MAX_VALUES`].
    #[inline]
    pub fn spend(&mut self, count: usize) -> Result<(), InvalidData> {
        let Some(left) = self.values.checked_sub(count) else {
            self.values = 0;
            return Err(too_many_values());
        };
        self.values = left;
        Ok(())
    }

    /// Accounts for a copy of a text, which may come from the schema and not from the record.
    ///
    /// # Errors
    /// [`InvalidData`] if the record exceeds [`MAX_VALUES`].
    pub fn spend_text(&mut self, text: &str) -> Result<(), InvalidData> {
        self.spend(text.len() / BYTES_PER_VALUE)
    }

    /// Checks that the budget is not exhausted. A decoder that tries several branches calls it last, because it ignores their errors.
    ///
    /// # Errors
    /// [`InvalidData`] if the budget is exhausted.
    pub fn check(&self) -> Result<(), InvalidData> {
        if self.comparisons == 0 {
            return Err(too_many_comparisons());
        }
        if self.values == 0 { Err(too_many_values()) } else { Ok(()) }
    }

    /// Descends one level. Call [`leave`](Self::leave) afterwards.
    ///
    /// # Errors
    /// [`InvalidData`] if the record exceeds [`MAX_DEPTH`].
    #[inline]
    pub fn enter(&mut self) -> Result<(), InvalidData> {
        let left = self.depth.checked_sub(1);
        self.depth = left.ok_or_else(|| InvalidData::new(too_deep("record")))?;
        Ok(())
    }

    /// Ascends one level.
    #[inline]
    pub fn leave(&mut self) {
        self.depth += 1;
    }
}

fn too_many_values() -> InvalidData {
    InvalidData::new(format!("the record decodes to more than {MAX_VALUES} values beyond its length"))
}

fn too_many_comparisons() -> InvalidData {
    InvalidData::new(format!(
        "matching the record and its defaults with the schema's alternatives takes more than {} comparisons",
        MAX_VALUES * COMPARISONS_PER_VALUE
    ))
}

/// Returns the message for a schema or record that exceeds [`MAX_DEPTH`].
#[must_use]
pub fn too_deep(subject: &str) -> String {
    format!("the {subject} is nested more than {MAX_DEPTH} levels deep")
}
