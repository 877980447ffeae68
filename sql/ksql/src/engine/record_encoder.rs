//! Serializes the rows that statements write to a stream or table.

use std::sync::Arc;

use tidemill_sql_core::formats::{FormatError, RowFormat};
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::Value;

use super::LoweringError;
use super::key::KeySerde;
use super::lowering::is_in_value;
use super::value_serde::ValueSerde;
use crate::catalog::Source;

/// A row has the values of [`Self::columns`].
pub struct RecordEncoder {
    key: Arc<dyn RowFormat>,
    value: Arc<dyn RowFormat>,
    columns: Vec<Column>,
    key_count: usize,
}

impl RecordEncoder {
    pub fn new(source: &Source) -> Result<Self, LoweringError> {
        let topic = source.topic_with_subjects();
        let values: Vec<Column> =
            source.schema.value().filter(|column| is_in_value(column)).cloned().collect();
        Ok(Self {
            key: KeySerde::new(&source.schema, &topic.key)?.format(),
            value: ValueSerde::new(&values, &topic.value)?.format(),
            key_count: source.schema.key().count(),
            columns: source.schema.key().cloned().chain(values).collect(),
        })
    }

    /// Returns the key columns, and then those of the value.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Replaces the content of `output`, and returns it unless the key is null.
    pub fn key<'a>(&self, row: &[Value], output: &'a mut Vec<u8>) -> Result<Option<&'a [u8]>, FormatError> {
        output.clear();
        let is_present = self.key_count > 0 && self.key.write(&row[..self.key_count], output)?;
        Ok(is_present.then_some(output))
    }

    /// As [`Self::key`].
    pub fn value<'a>(&self, row: &[Value], output: &'a mut Vec<u8>) -> Result<Option<&'a [u8]>, FormatError> {
        output.clear();
        Ok(self.value.write(&row[self.key_count..], output)?.then_some(output))
    }

    /// Returns the warnings about the values that the formats have changed so far.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for format in [&self.value, &self.key] {
            format.for_each_warning(&mut |warning| warnings.push(warning.to_owned()));
        }
        warnings.dedup();
        warnings
    }
}
