//! The `NONE` format, for sources without key columns.

use super::creation::listed;
use super::{Features, Format, FormatError, RowFormat, SchemaError};
use crate::value::Value;

pub(super) const FORMAT: Format = Format {
    name: "NONE",
    description: "no columns; the record's key is ignored",
    features: Features {
        for_keys: true,
        for_values: false,
        multiple_key_columns: false,
        wraps_single: false,
        unwraps_single: false,
    },
    properties: &[],
    check: |_| Err(SchemaError::NoneType),
    make: |columns, _| {
        if columns.is_empty() {
            Ok(Box::new(NoColumns))
        } else {
            Err(SchemaError::NoneColumns { columns: listed(columns) })
        }
    },
};

/// Ignores the bytes on read and writes null.
pub(super) struct NoColumns;

impl RowFormat for NoColumns {
    fn read(&self, _bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        Ok(None)
    }

    fn write(&self, _values: &[Value], _output: &mut Vec<u8>) -> Result<bool, FormatError> {
        Ok(false)
    }
}
