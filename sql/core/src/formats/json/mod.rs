//! The `JSON` format: an object with a field for each column, or the unwrapped value of a single column.
//!
//! `reader` tokenizes the text, `node` decodes typed values, and `problem` is the error type.

mod node;
mod problem;
mod reader;

use super::json_writer::{JsonWriter, write_list};
use super::{Features, Format, FormatError, RowFormat};
use crate::formats::SchemaError;
use crate::schema::{Column, Needed, SqlType};
use crate::value::Value;
use node::Fields;
pub(super) use reader::JsonCursor;

pub(super) const FORMAT: Format = Format {
    name: "JSON",
    description: "an object with a field for each column",
    features: Features {
        for_keys: true,
        for_values: true,
        multiple_key_columns: true,
        wraps_single: true,
        unwraps_single: true,
    },
    properties: &[],
    check,
    make: |columns, options| {
        columns.iter().try_for_each(|column| check(&column.kind))?;
        let fields = Fields::new(columns.iter().map(|column| (&column.name, &column.kind)));
        Ok(Box::new(JsonRows {
            fields,
            columns: columns.iter().map(WrittenColumn::new).collect(),
            is_unwrapped: options.is_unwrapped,
        }))
    },
};

fn check(kind: &SqlType) -> Result<(), SchemaError> {
    match kind {
        SqlType::Map(key, _) if **key != SqlType::String => Err(SchemaError::JsonMapKey),
        SqlType::Map(_, inside) | SqlType::Array(inside) => check(inside),
        SqlType::Struct(fields) => fields.iter().try_for_each(|field| check(&field.kind)),
        _ => Ok(()),
    }
}

struct JsonRows {
    fields: Fields,
    columns: Vec<WrittenColumn>,
    is_unwrapped: bool,
}

/// A column with its quoted name and colon, which every record repeats.
struct WrittenColumn {
    label: Vec<u8>,
    kind: SqlType,
}

impl WrittenColumn {
    fn new(column: &Column) -> Self {
        let label = format!("{}:", serde_json::Value::from(&*column.name));
        Self { label: label.into_bytes(), kind: column.kind.clone() }
    }
}

impl RowFormat for JsonRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        let mut values = vec![Value::Null; self.fields.fields.len()];
        Ok(self.read_into(bytes, &mut values)?.then_some(values))
    }

    fn read_into(&self, bytes: Option<&[u8]>, places: &mut [Value]) -> Result<bool, FormatError> {
        let Some(bytes) = bytes else { return Ok(false) };
        if bytes.first() == Some(&0) {
            let error = FormatError::InvalidJson { error: "the text starts with a zero byte".to_owned() };
            return Err(error.or_schema_id(bytes, "AVRO, PROTOBUF or JSON_SR"));
        }
        let text =
            simdutf8::compat::from_utf8(bytes).map_err(|error| FormatError::Data(error.to_string()))?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        // Kafka Connect's JsonConverter writes a deleted row like this.
        if !self.is_unwrapped && text.trim_ascii() == "null" {
            return Ok(false);
        }
        let mut reader = JsonCursor::new(text);
        match &*self.fields.fields {
            [only] if self.is_unwrapped => places[0] = only.read(&mut reader)?,
            _ => self.fields.read(&mut reader, places)?,
        }
        Ok(true)
    }

    fn need_only(&mut self, needed: &Needed) {
        self.fields.need_only(needed);
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        match (&*self.columns, values) {
            ([_], [Value::Null]) if self.is_unwrapped => return Ok(false),
            ([only], [value]) if self.is_unwrapped => JsonWriter::RECORD.write(value, &only.kind, output)?,
            _ => write_list(*b"{}", self.columns.iter().zip(values), output, |(column, value), output| {
                output.extend_from_slice(&column.label);
                JsonWriter::RECORD.write(value, &column.kind, output)
            })?,
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
