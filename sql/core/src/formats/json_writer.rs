//! Writes SQL values as JSON, for records, change events, responses and `TO_JSON_STRING`.
//!
//! Their notations differ in details, and each is fixed: the bytes of a key decide its partition, and clients expect
//! ksqlDB's text. In all of them, bytes are Base64, and NaN and the infinities are strings.

use std::borrow::Cow;
use std::fmt;
use std::io::Write;

use tidemill_connect_api::decimal_bytes;
use tidemill_connect_api::json::{write_bytes, write_text};
use tidemill_text::NumberText;

use super::FormatError;
use super::debezium::field_name;
use crate::exact::{iso_text, shortest_double};
use crate::schema::{ExactType, SqlType};
use crate::value::{Rounding, Value, simple_text, time_text};

/// The notation of one use of JSON.
#[derive(Debug, Clone, Copy)]
pub struct JsonWriter {
    doubles: DoubleNotation,
    /// Whether a decimal is the Base64 of its unscaled value, as in Connect, instead of a number.
    has_binary_decimals: bool,
    /// Whether dates and times are ISO 8601 strings, instead of counts of days and milliseconds.
    has_text_times: bool,
    /// Whether field names in upper case are written in lower case.
    folds_names: bool,
    /// Whether the members of an object are sorted by name.
    sorts_members: bool,
    /// The name for a map key that has no text, such as NULL.
    missing_key: &'static str,
}

/// The notation of a finite double.
#[derive(Debug, Clone, Copy)]
enum DoubleNotation {
    /// `0.00001`
    SerdeJson,
    /// `1e-5`
    Rust,
    /// `1.0E-5`
    Java,
}

impl JsonWriter {
    /// The `JSON` format.
    pub(super) const RECORD: Self = Self {
        doubles: DoubleNotation::SerdeJson,
        has_binary_decimals: false,
        has_text_times: false,
        folds_names: false,
        sorts_members: false,
        missing_key: "null",
    };
    /// The payload of `DEBEZIUM_JSON`.
    pub(super) const CHANGE_EVENT: Self =
        Self { doubles: DoubleNotation::Rust, has_binary_decimals: true, folds_names: true, ..Self::RECORD };
    /// The rows of a query's response.
    const RESPONSE: Self = Self { doubles: DoubleNotation::Java, has_text_times: true, ..Self::RECORD };
    /// The result of `TO_JSON_STRING`.
    pub const FUNCTION: Self = Self { sorts_members: true, missing_key: "", ..Self::RESPONSE };

    /// Returns the JSON of a value.
    ///
    /// # Errors
    /// [`FormatError`] if the value does not have the type `kind`.
    pub fn text(&self, value: &Value, kind: &SqlType) -> Result<String, FormatError> {
        let mut json = Vec::new();
        self.write(value, kind, &mut json)?;
        Ok(String::from_utf8(json).expect("JSON is written as UTF-8"))
    }

    pub(super) fn write(
        &self,
        value: &Value,
        kind: &SqlType,
        output: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let mismatch = || FormatError::WrongValue { kind: kind.clone() };
        match (value, kind) {
            (Value::Null, _) => output.extend_from_slice(b"null"),
            (_, SqlType::Exact(exact)) => self.write_exact(value, exact, output)?,
            (Value::String(text), _) => write_text(output, text),
            (Value::Boolean(value), _) => write_serialized(value, output),
            (Value::Time(_) | Value::Date(_) | Value::Timestamp(_), _) if self.has_text_times => {
                write_text(output, &time_text(value).ok_or_else(mismatch)?);
            }
            (Value::Integer(number) | Value::Time(number) | Value::Date(number), _) => {
                write_serialized(number, output)
            }
            (Value::Bigint(number) | Value::Timestamp(number), _) => write_serialized(number, output),
            (Value::Double(number), _) => self.write_double(*number, output),
            (Value::Decimal(number), _) if !self.has_binary_decimals => {
                write_formatted(format_args!("{number}"), output)
            }
            (Value::Decimal(number), SqlType::Decimal { scale, .. }) => {
                write_bytes(output, &decimal_bytes(number.with_scale(*scale, Rounding::HalfUp)?.unscaled()));
            }
            (Value::Bytes(bytes), _) => write_bytes(output, bytes),
            (Value::Array(elements), SqlType::Array(kind)) => {
                write_list(*b"[]", elements.iter(), output, |element, output| {
                    self.write(element, kind, output)
                })?;
            }
            (Value::Map(entries), SqlType::Map(_, kind)) => {
                let members =
                    entries.iter().map(|(key, value)| Member { name: self.key_name(key), value, kind });
                self.write_members(members, output)?;
            }
            (Value::Struct(values), SqlType::Struct(fields)) => {
                self.write_struct(fields.iter().map(|field| (&*field.name, &field.kind)), values, output)?;
            }
            _ => return Err(mismatch()),
        }
        Ok(())
    }

    /// A `numeric` is a number, and a time or interval is a string in ISO 8601.
    fn write_exact(&self, value: &Value, exact: &ExactType, output: &mut Vec<u8>) -> Result<(), FormatError> {
        match (value, exact, iso_text(value, exact)) {
            (_, _, Some(text)) => write_text(output, &text),
            (Value::String(text), ExactType::Numeric, _)
                if text.ends_with(|last: char| last.is_ascii_digit()) =>
            {
                output.extend(text.bytes());
            }
            (_, ExactType::Real, _) => self.write(&shortest_double(value), &SqlType::Double, output)?,
            _ => self.write(value, &exact.stored(), output)?,
        }
        Ok(())
    }

    /// Writes values as an object with these fields.
    pub(super) fn write_struct<'a>(
        &self,
        fields: impl Iterator<Item = (&'a str, &'a SqlType)>,
        values: &'a [Value],
        output: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let members = fields.zip(values).map(|((name, kind), value)| {
            let name = if self.folds_names { field_name(name).into() } else { name.into() };
            Member { name, value, kind }
        });
        self.write_members(members, output)
    }

    fn write_members<'a>(
        &self,
        members: impl Iterator<Item = Member<'a>>,
        output: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        if !self.sorts_members {
            return write_list(*b"{}", members, output, |member, output| {
                write_name(&member.name, output);
                self.write(member.value, member.kind, output)
            });
        }
        // Different keys of a map can have one name, so the values break ties.
        let written = members.map(|member| Ok((member.name, self.text(member.value, member.kind)?)));
        let mut written = written.collect::<Result<Vec<_>, FormatError>>()?;
        written.sort();
        write_list(*b"{}", written.into_iter(), output, |(name, json), output| {
            write_name(&name, output);
            output.extend_from_slice(json.as_bytes());
            Ok(())
        })
    }

    fn key_name<'a>(&self, key: &'a Value) -> Cow<'a, str> {
        match key {
            Value::String(text) => Cow::Borrowed(text),
            _ => simple_text(key)
                .or_else(|| time_text(key))
                .map_or(Cow::Borrowed(self.missing_key), Cow::Owned),
        }
    }

    fn write_double(&self, number: f64, output: &mut Vec<u8>) {
        match self.doubles {
            _ if !number.is_finite() => write_text(output, &NumberText(number).to_string()),
            DoubleNotation::SerdeJson => write_serialized(&number, output),
            DoubleNotation::Rust => write_formatted(format_args!("{number:?}"), output),
            DoubleNotation::Java => write_formatted(format_args!("{}", NumberText(number)), output),
        }
    }
}

/// A field of a struct, or an entry of a map.
struct Member<'a> {
    name: Cow<'a, str>,
    value: &'a Value,
    kind: &'a SqlType,
}

/// Returns the JSON of a value in a response. A value that does not have its column's type is shown as a string.
pub fn response_json(value: &Value, kind: &SqlType) -> String {
    let text = JsonWriter::RESPONSE.text(value, kind);
    text.unwrap_or_else(|_| serde_json::Value::from(format!("{value:?}")).to_string())
}

/// Writes comma-separated items between a pair of brackets.
pub(super) fn write_list<T>(
    brackets: [u8; 2],
    items: impl Iterator<Item = T>,
    output: &mut Vec<u8>,
    mut write_item: impl FnMut(T, &mut Vec<u8>) -> Result<(), FormatError>,
) -> Result<(), FormatError> {
    output.push(brackets[0]);
    for (index, item) in items.enumerate() {
        if index > 0 {
            output.push(b',');
        }
        write_item(item, output)?;
    }
    output.push(brackets[1]);
    Ok(())
}

fn write_name(name: &str, output: &mut Vec<u8>) {
    write_text(output, name);
    output.push(b':');
}

fn write_serialized(scalar: &impl serde::Serialize, output: &mut Vec<u8>) {
    serde_json::to_writer(output, scalar).expect("a scalar serializes to JSON in memory");
}

fn write_formatted(text: fmt::Arguments<'_>, output: &mut Vec<u8>) {
    output.write_fmt(text).expect("writing to a Vec cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::StructField;

    #[test]
    fn each_notation_keeps_its_bytes() {
        let map = SqlType::Map(Box::new(SqlType::String), Box::new(SqlType::Double));
        let fields = [
            ("X", SqlType::Double),
            ("D", SqlType::Decimal { precision: 4, scale: 2 }),
            ("T", SqlType::Date),
            ("M", map),
        ];
        let kind = SqlType::Struct(fields.map(|(name, kind)| StructField { name: name.into(), kind }).into());
        let row = Value::structure(vec![
            Value::Double(1e-5),
            Value::Decimal("1.50".parse().unwrap()),
            Value::Date(1),
            Value::Map(vec![(Value::Null, Value::Double(f64::NEG_INFINITY))].into()),
        ]);
        for (writer, expected) in [
            (JsonWriter::RECORD, r#"{"X":0.00001,"D":1.50,"T":1,"M":{"null":"-Infinity"}}"#),
            (JsonWriter::CHANGE_EVENT, r#"{"x":1e-5,"d":"AJY=","t":1,"m":{"null":"-Infinity"}}"#),
            (JsonWriter::RESPONSE, r#"{"X":1.0E-5,"D":1.50,"T":"1970-01-02","M":{"null":"-Infinity"}}"#),
            (JsonWriter::FUNCTION, r#"{"D":1.50,"M":{"":"-Infinity"},"T":"1970-01-02","X":1.0E-5}"#),
        ] {
            assert_eq!(writer.text(&row, &kind).unwrap(), expected);
        }
    }

    #[test]
    fn members_with_one_name_are_sorted_by_value() {
        let kind = SqlType::Map(Box::new(SqlType::String), Box::new(SqlType::Integer));
        let map =
            Value::Map(vec![(Value::Null, Value::Integer(2)), (Value::text(""), Value::Integer(1))].into());
        assert_eq!(JsonWriter::FUNCTION.text(&map, &kind).unwrap(), r#"{"":1,"":2}"#);
    }
}
