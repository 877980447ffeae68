//! The `DELIMITED` format: CSV with a configurable delimiter, quoted and parsed as in Commons CSV 1.4.

use std::borrow::Cow;

use base64::Engine;

use super::scalar::{BASE64, from_text};
use super::{Features, Format, FormatError, RowFormat, SchemaError};
use crate::schema::{Column, SqlType, quoted};
use crate::value::{Value, simple_text};

pub(super) const FORMAT: Format = Format {
    name: "DELIMITED",
    description: "delimiter-separated values, with commas by default; no `ARRAY`, `MAP` or `STRUCT`",
    features: Features {
        for_keys: true,
        for_values: true,
        multiple_key_columns: true,
        wraps_single: false,
        unwraps_single: true,
    },
    properties: &["delimiter"],
    check,
    make: |columns, options| {
        for column in columns {
            check(&column.kind).map_err(|error| SchemaError::Column {
                column: quoted(&column.name).to_string(),
                reason: Box::new(error),
            })?;
        }
        let delimiter = options.properties.get("delimiter").map_or(Ok(','), |text| delimiter(text))?;
        let kinds = columns.iter().map(|Column { kind, .. }| kind.clone()).collect();
        Ok(Box::new(DelimitedRows { kinds, delimiter }))
    },
};

fn check(kind: &SqlType) -> Result<(), SchemaError> {
    match kind {
        SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) => {
            Err(SchemaError::UnsupportedType { format: "DELIMITED", kind: kind.base_name() })
        }
        _ => Ok(()),
    }
}

/// Parses the delimiter property: one character, `TAB` or `SPACE`.
///
/// # Errors
/// Returns [`SchemaError`] for any other value.
pub(crate) fn delimiter(text: &str) -> Result<char, SchemaError> {
    match (text, text.chars().next()) {
        ("TAB", _) => Ok('\t'),
        ("SPACE", _) => Ok(' '),
        (_, Some(only)) if text.chars().count() == 1 && !only.is_whitespace() => Ok(only),
        _ if text.trim().is_empty() => Err(SchemaError::EmptyDelimiter),
        _ => Err(SchemaError::InvalidDelimiter { text: text.to_owned() }),
    }
}

struct DelimitedRows {
    kinds: Vec<SqlType>,
    delimiter: char,
}

impl RowFormat for DelimitedRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        let Some(bytes) = bytes else { return Ok(None) };
        let text = str::from_utf8(bytes)
            .map_err(|error| FormatError::Data(format!("the record is not UTF-8: {error}")))?;
        let fields = fields(text.trim_start_matches('\u{feff}'), self.delimiter)?;
        let expected = self.kinds.len();
        let got = fields.len();
        if expected != got {
            let message =
                format!("Column count mismatch on deserialization. expected: {expected}, got: {got}");
            return Err(FormatError::Data(message));
        }
        let value = |(field, kind): (&Cow<'_, str>, &SqlType)| match kind {
            _ if field.is_empty() => Ok(Value::Null),
            _ => from_text(kind, field),
        };
        fields.iter().zip(&self.kinds).map(value).collect::<Result<_, _>>().map(Some)
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        for (index, value) in values.iter().enumerate() {
            if index > 0 {
                output.extend(self.delimiter.encode_utf8(&mut [0; 4]).as_bytes());
            }
            let text = match value {
                Value::Null => continue,
                Value::Bytes(bytes) => BASE64.encode(bytes),
                Value::Time(number) | Value::Date(number) => number.to_string(),
                Value::Timestamp(number) => number.to_string(),
                _ => simple_text(value).ok_or_else(|| {
                    FormatError::Data("DELIMITED cannot serialize nested values".to_owned())
                })?,
            };
            if needs_quotes(&text, self.delimiter, index == 0) {
                output.extend(format!("\"{}\"", text.replace('"', "\"\"")).as_bytes());
            } else {
                output.extend(text.as_bytes());
            }
        }
        Ok(true)
    }
}

/// Returns whether Commons CSV quotes a field. Its rules are conservative, especially for the first field.
fn needs_quotes(text: &str, delimiter: char, is_first: bool) -> bool {
    let Some(first) = text.chars().next() else { return is_first };
    is_first && !first.is_ascii_alphanumeric()
        || first <= '#'
        || text.ends_with(|last| last <= ' ')
        || text.contains([delimiter, '\n', '\r', '"'])
}

/// Splits the record's single non-empty line into fields.
fn fields(text: &str, delimiter: char) -> Result<Vec<Cow<'_, str>>, FormatError> {
    let mut rest = text.trim_start_matches(['\r', '\n']);
    if rest.is_empty() {
        return Err(FormatError::EmptyLine);
    }
    let mut fields = Vec::new();
    loop {
        let is_end = |c: char| c == delimiter || matches!(c, '\r' | '\n');
        let end = if let Some(quoted) = rest.strip_prefix('"') {
            let length = quoted_length(quoted).ok_or(FormatError::UnclosedQuote)?;
            fields.push(Cow::Owned(quoted[..length].replace("\"\"", "\"")));
            rest = &quoted[length + 1..];
            let end = rest.find(is_end).unwrap_or(rest.len());
            if !rest[..end].trim().is_empty() {
                return Err(FormatError::TextAfterQuote);
            }
            end
        } else {
            let end = rest.find(is_end).unwrap_or(rest.len());
            fields.push(Cow::Borrowed(&rest[..end]));
            end
        };
        match rest[end..].strip_prefix(delimiter) {
            Some(next) => rest = next,
            None if rest[end..].trim().is_empty() => return Ok(fields),
            None => return Err(FormatError::SeveralLines),
        }
    }
}

/// Returns the number of bytes before the closing quote.
fn quoted_length(text: &str) -> Option<usize> {
    let mut position = 0;
    loop {
        position += text[position..].find('"')?;
        if !text[position + 1..].starts_with('"') {
            return Some(position);
        }
        position += 2;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::{FormatOptions, create};

    fn rows(kinds: &[SqlType], delimiter: &str) -> Box<dyn RowFormat> {
        let columns: Vec<Column> = kinds.iter().map(|kind| Column::value("V", kind.clone())).collect();
        let properties = [("delimiter".to_owned(), delimiter.to_owned())].into();
        create(&FORMAT, &columns, &FormatOptions { properties, ..FormatOptions::default() }).unwrap()
    }

    fn texts(delimiter: &str, values: &[&str]) -> String {
        let values: Vec<Value> = values.iter().map(|value| Value::text(*value)).collect();
        let mut output = Vec::new();
        let format = rows(&vec![SqlType::String; values.len()], delimiter);
        assert!(format.write(&values, &mut output).unwrap());
        let empty_is_null = |value| if value == Value::text("") { Value::Null } else { value };
        assert_eq!(
            format.read(Some(&output)).unwrap().unwrap(),
            values.into_iter().map(empty_is_null).collect::<Vec<_>>()
        );
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn fields_are_quoted_as_in_commons_csv() {
        assert_eq!(
            texts(",", &["a b", "c,d", "e\"f", "#g", "-h", "", "i ", "é"]),
            "a b,\"c,d\",\"e\"\"f\",\"#g\",-h,,\"i \",é"
        );
        assert_eq!(texts(",", &["-1"]), "\"-1\"");
        assert_eq!(texts(",", &["", "a\nb"]), "\"\",\"a\nb\"");
        assert_eq!(texts("SPACE", &["a b", "c,d"]), "\"a b\" c,d");
        assert_eq!(texts("TAB", &["a", "b"]), "a\tb");
    }

    #[test]
    fn every_scalar_type_round_trips() {
        let kinds = [
            (SqlType::Boolean, Value::Boolean(true)),
            (SqlType::Integer, Value::Integer(-5)),
            (SqlType::Bigint, Value::Bigint(7)),
            (SqlType::Double, Value::Double(1e10)),
            (SqlType::Decimal { precision: 4, scale: 2 }, Value::Decimal("1.50".parse().unwrap())),
            (SqlType::Bytes, Value::Bytes(b"!".as_slice().into())),
            (SqlType::Time, Value::Time(1000)),
            (SqlType::Date, Value::Date(-10)),
            (SqlType::Timestamp, Value::Timestamp(12)),
            (SqlType::String, Value::Null),
        ];
        let (kinds, values): (Vec<SqlType>, Vec<Value>) = kinds.into_iter().unzip();
        let format = rows(&kinds, ",");
        let mut output = Vec::new();
        format.write(&values, &mut output).unwrap();
        assert_eq!(output, b"true,-5,7,1.0E10,1.50,IQ==,1000,-10,12,");
        assert_eq!(format.read(Some(&output)).unwrap(), Some(values));
    }

    #[test]
    fn invalid_records_are_rejected() {
        let problem = |kind: SqlType, text: &str| {
            rows(&[kind], ",").read(Some(text.as_bytes())).unwrap_err().to_string()
        };
        assert_eq!(problem(SqlType::Integer, ""), "No fields in record");
        assert_eq!(
            problem(SqlType::Integer, "1,2"),
            "Column count mismatch on deserialization. expected: 1, got: 2"
        );
        assert_eq!(problem(SqlType::Integer, "x"), "Can't coerce string to type. targetType: INTEGER");
        assert_eq!(problem(SqlType::String, "\"a"), "EOF reached before encapsulated token finished");
        assert_eq!(
            problem(SqlType::String, "\"a\"b"),
            "invalid char between encapsulated token and delimiter"
        );
        let decimal = SqlType::Decimal { precision: 3, scale: 1 };
        assert!(
            problem(decimal.clone(), "1.25")
                .contains("Cannot fit decimal '1.25' into DECIMAL(3, 1) without rounding")
        );
        assert!(problem(decimal, "100").contains("must round to an absolute value less than 10^2. Got 100"));
        assert!(delimiter(" ").unwrap_err().to_string().starts_with("Delimiter cannot be empty"));
        assert!(delimiter(",,").unwrap_err().to_string().starts_with("Invalid delimiter value: ',,'"));
    }
}
