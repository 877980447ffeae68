//! Decodes the table rows that a batch query receives. Tables are read through a pull query on every server,
//! so that key conditions become lookups instead of scans.
//!
//! Rows from servers of release 0.2 or earlier arrive in the JSON format of query responses.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;
use tidemill_sql_core::formats::FormatError;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Row, Value, parse_time_text};
use tidemill_sql_ksql::engine::{AnswerRow, QueryError};

/// Returns the values of a row, or `None` for a tombstone.
///
/// # Errors
/// [`QueryError`] if the pull query failed or another server's row is malformed.
pub fn values(row: AnswerRow, kinds: &[SqlType]) -> Result<Option<Row>, QueryError> {
    match row {
        AnswerRow::Values(values) => Ok(Some(values)),
        AnswerRow::Tombstone(_) => Ok(None),
        AnswerRow::Written(text) => written(&text, kinds)
            .map(Some)
            .map_err(|error| QueryError::InvalidRemoteRow { text: text.clone(), error }),
        AnswerRow::Failed(failure) => Err(failure.into()),
    }
}

fn written(text: &str, kinds: &[SqlType]) -> Result<Row, FormatError> {
    let parts: Vec<&RawValue> = json(text)?;
    if parts.len() != kinds.len() {
        return Err(FormatError::ColumnCount { expected: kinds.len() });
    }
    parts.iter().zip(kinds).map(|(part, kind)| value(part.get(), kind)).collect()
}

fn json<'a, T: serde::Deserialize<'a>>(text: &'a str) -> Result<T, FormatError> {
    serde_json::from_str(text).map_err(|error| FormatError::Data(error.to_string()))
}

/// Parses a value in the JSON format of query responses.
fn value(text: &str, kind: &SqlType) -> Result<Value, FormatError> {
    if text == "null" {
        return Ok(Value::Null);
    }
    Ok(match kind {
        SqlType::Exact(_) => {
            return Err(FormatError::Data(format!("an earlier release cannot have sent a {kind}")));
        }
        SqlType::Boolean => Value::Boolean(json(text)?),
        SqlType::Integer => Value::Integer(json(text)?),
        SqlType::Bigint => Value::Bigint(json(text)?),
        // Non-finite values are strings, such as "NaN".
        SqlType::Double => {
            let number = text.trim_matches('"').parse::<f64>();
            Value::Double(number.map_err(|error| FormatError::Data(error.to_string()))?)
        }
        SqlType::Decimal { .. } => {
            Value::Decimal(text.parse::<Decimal>().map_err(|error| FormatError::Data(error.to_string()))?)
        }
        SqlType::String => Value::text(json::<String>(text)?),
        SqlType::Bytes => {
            let bytes = STANDARD
                .decode(json::<String>(text)?)
                .map_err(|error| FormatError::Data(error.to_string()))?;
            Value::Bytes(bytes.into())
        }
        SqlType::Time | SqlType::Date | SqlType::Timestamp => {
            parse_time_text(&json::<String>(text)?, kind)
                .map_err(|error| FormatError::Data(error.to_string()))?
        }
        SqlType::Array(kind) => {
            let elements: Vec<&RawValue> = json(text)?;
            let elements = elements.iter().map(|element| value(element.get(), kind));
            Value::array(elements.collect::<Result<_, _>>()?)
        }
        SqlType::Map(key, kind) => {
            let entries: BTreeMap<String, &RawValue> = json(text)?;
            let entry = |(name, mapped): (&String, &&RawValue)| -> Result<(Value, Value), FormatError> {
                let name =
                    if **key == SqlType::String { Value::text(name.as_str()) } else { value(name, key)? };
                Ok((name, value(mapped.get(), kind)?))
            };
            Value::map(entries.iter().map(entry).collect::<Result<_, _>>()?)
        }
        SqlType::Struct(fields) => {
            let members: BTreeMap<String, &RawValue> = json(text)?;
            let member = |name: &str| members.get(name).map_or("null", |member| member.get());
            let members = fields.iter().map(|field| value(member(&field.name), &field.kind));
            Value::structure(members.collect::<Result<_, _>>()?)
        }
    })
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::schema::StructField;

    use super::*;

    #[test]
    fn json_rows_of_other_servers_are_decoded_exactly() {
        let numbers = SqlType::Map(Box::new(SqlType::Integer), Box::new(SqlType::Double));
        let decimal = Value::Decimal("12345678901234567890.5".parse().unwrap());
        let list = Value::array(vec![Value::Boolean(true), Value::Null]);
        let cases = [
            (SqlType::Bigint, "9007199254740993", Value::Bigint(9_007_199_254_740_993)),
            (SqlType::Double, "\"NaN\"", Value::Double(f64::NAN)),
            (SqlType::Decimal { precision: 30, scale: 1 }, "12345678901234567890.5", decimal),
            (SqlType::String, r#""a\"\n""#, Value::text("a\"\n")),
            (SqlType::Bytes, "\"AP8=\"", Value::Bytes([0, 255].into())),
            (SqlType::Timestamp, "\"2020-01-02T03:04:05.678\"", Value::Timestamp(1_577_934_245_678)),
            (SqlType::Array(Box::new(SqlType::Boolean)), "[true,null]", list),
            (numbers, r#"{"7":0.5}"#, Value::map(vec![(Value::Integer(7), Value::Double(0.5))])),
            (
                SqlType::Struct(vec![StructField { name: "A".into(), kind: SqlType::Date }]),
                r#"{"A":"2020-05-26"}"#,
                Value::structure(vec![Value::Date(18_408)]),
            ),
        ];
        let kinds: Vec<SqlType> = cases.iter().map(|(kind, ..)| kind.clone()).collect();
        let text = cases.iter().map(|(_, json, _)| *json).collect::<Vec<_>>().join(",");
        let read = values(AnswerRow::Written(format!("[{text}]")), &kinds).unwrap().unwrap();
        for (value, (_, json, expected)) in read.iter().zip(&cases) {
            assert_eq!(format!("{value:?}"), format!("{expected:?}"), "{json}");
        }
        assert!(values(AnswerRow::Written("[1]".to_owned()), &kinds).is_err());
    }
}
