//! The `KAFKA` format: one column, encoded as by Kafka's standard serializers. Numbers are big-endian.

use super::creation::listed;
use super::none::NoColumns;
use super::{ByteOrder, Features, Format, FormatError, RowFormat, SchemaError};
use crate::schema::SqlType;
use crate::value::Value;

pub(super) const FORMAT: Format = Format {
    name: "KAFKA",
    description: "one `INTEGER`, `BIGINT`, `DOUBLE`, `STRING` or `BYTES`, as Kafka's serializers write it",
    features: Features {
        for_keys: true,
        for_values: true,
        multiple_key_columns: false,
        wraps_single: false,
        unwraps_single: true,
    },
    properties: &[],
    check,
    make: |columns, _| match columns {
        [] => Ok(Box::new(NoColumns)),
        [column] => {
            check(&column.kind)?;
            Ok(Box::new(KafkaRows { kind: column.kind.clone() }))
        }
        _ => Err(SchemaError::SeveralKafkaColumns { columns: listed(columns) }),
    },
};

fn check(kind: &SqlType) -> Result<(), SchemaError> {
    match kind {
        SqlType::Integer | SqlType::Bigint | SqlType::Double | SqlType::String | SqlType::Bytes => Ok(()),
        _ => Err(SchemaError::UnsupportedType { format: "KAFKA", kind: kind.base_name() }),
    }
}

struct KafkaRows {
    kind: SqlType,
}

impl RowFormat for KafkaRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        let Some(bytes) = bytes else { return Ok(None) };
        let value = match self.kind {
            SqlType::Integer => bytes.try_into().ok().map(i32::from_be_bytes).map(Value::Integer),
            SqlType::Bigint => bytes.try_into().ok().map(i64::from_be_bytes).map(Value::Bigint),
            SqlType::Double => bytes.try_into().ok().map(f64::from_be_bytes).map(Value::Double),
            SqlType::Bytes => Some(Value::Bytes(bytes.into())),
            _ => Some(Value::text(String::from_utf8_lossy(bytes))),
        };
        let error = || FormatError::Data(format!("cannot read {} bytes as {}", bytes.len(), self.kind));
        value.map(|value| Some(vec![value])).ok_or_else(error)
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        match values {
            [Value::Null] => return Ok(false),
            [Value::Integer(value)] => output.extend(value.to_be_bytes()),
            [Value::Bigint(value)] => output.extend(value.to_be_bytes()),
            [Value::Double(value)] => output.extend(value.to_be_bytes()),
            [Value::String(value)] => output.extend(value.as_bytes()),
            [Value::Bytes(value)] => output.extend(&**value),
            _ => return Err(FormatError::Data(format!("expected a single {} value", self.kind))),
        }
        Ok(true)
    }

    fn byte_order(&self) -> Option<ByteOrder> {
        match self.kind {
            SqlType::String | SqlType::Bytes => Some(ByteOrder::OfValues),
            SqlType::Integer | SqlType::Bigint => Some(ByteOrder::NegativesLast),
            // Negative doubles sort in reverse order.
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::{FormatOptions, create};
    use crate::schema::Column;

    #[test]
    fn encoding_matches_the_kafka_serializers() {
        let values: [(SqlType, Value, &[u8]); 5] = [
            (SqlType::Integer, Value::Integer(-2), &[255, 255, 255, 254]),
            (SqlType::Bigint, Value::Bigint(258), &[0, 0, 0, 0, 0, 0, 1, 2]),
            (SqlType::Double, Value::Double(1.0), &[63, 240, 0, 0, 0, 0, 0, 0]),
            (SqlType::String, Value::text("é"), "é".as_bytes()),
            (SqlType::Bytes, Value::Bytes([0, 255].into()), &[0, 255]),
        ];
        for (kind, value, bytes) in values {
            let format =
                create(&FORMAT, &[Column::key("K", kind.clone())], &FormatOptions::default()).unwrap();
            let mut written = Vec::new();
            assert!(format.write(std::slice::from_ref(&value), &mut written).unwrap());
            assert_eq!(written, bytes, "{kind}");
            assert_eq!(format.read(Some(bytes)).unwrap(), Some(vec![value]), "{kind}");
            assert!(!format.write(&[Value::Null], &mut written).unwrap(), "a null has no bytes");
            assert_eq!(format.read(None).unwrap(), None);
        }
        let format =
            create(&FORMAT, &[Column::key("K", SqlType::Integer)], &FormatOptions::default()).unwrap();
        assert_eq!(
            format.read(Some(b"123")),
            Err(FormatError::Data("cannot read 3 bytes as INTEGER".into()))
        );
    }
}
