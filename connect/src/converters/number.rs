//! Converters for numbers and booleans, in the fixed-width, big-endian format of Kafka's serializers.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::{Converter, DataError, Datum, Schema, SchemaKind, Value};

use super::kind::ConverterKind;

macro_rules! kinds {
    ($($name:ident $class:literal $kind:ident $read:expr, $write:expr;)*) => {
        $(pub(super) const $name: ConverterKind = ConverterKind {
            class: concat!("org.apache.kafka.connect.converters.", $class),
            keys: &[],
            build: |_, _| Ok(Box::new(NumberConverter {
                class: $class,
                schema: Arc::new(Schema::new(SchemaKind::$kind).optional()),
                read: |bytes| Some(Value::$kind($read(bytes.try_into().ok()?))),
                write: |value| match value {
                    Value::$kind(value) => Some(Bytes::copy_from_slice(&$write(*value))),
                    _ => None,
                },
            })),
        };)*
    };
}

kinds! {
    BOOLEAN "BooleanConverter" Boolean |[byte]: [u8; 1]| byte != 0, |value: bool| [u8::from(value)];
    SHORT "ShortConverter" Int16 i16::from_be_bytes, i16::to_be_bytes;
    INTEGER "IntegerConverter" Int32 i32::from_be_bytes, i32::to_be_bytes;
    LONG "LongConverter" Int64 i64::from_be_bytes, i64::to_be_bytes;
    FLOAT "FloatConverter" Float32 f32::from_be_bytes, f32::to_be_bytes;
    DOUBLE "DoubleConverter" Float64 f64::from_be_bytes, f64::to_be_bytes;
}

struct NumberConverter {
    class: &'static str,
    schema: Arc<Schema>,
    read: fn(&[u8]) -> Option<Value>,
    write: fn(&Value) -> Option<Bytes>,
}

impl Converter for NumberConverter {
    fn write(&mut self, _topic: &str, datum: &Datum) -> Result<Option<Bytes>, DataError> {
        if datum.value.is_null() {
            return Ok(None);
        }
        let unfit = || DataError::Unfit {
            what: self.class,
            expected: self.schema.kind.name(),
            found: datum.value.kind_name().to_owned(),
        };
        (self.write)(&datum.value).map(Some).ok_or_else(unfit)
    }

    fn read(&mut self, _topic: &str, bytes: Option<&[u8]>) -> Result<Datum, DataError> {
        let read = |bytes: &[u8]| {
            let unreadable = || DataError::Unreadable {
                value: format!("a value of {} bytes", bytes.len()),
                expected: format!("a valid {}", self.schema.kind.name()),
            };
            (self.read)(bytes).ok_or_else(unreadable)
        };
        let value = bytes.map(read).transpose()?.unwrap_or(Value::Null);
        Ok(Datum::new(Arc::clone(&self.schema), value))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::Config;

    use super::super::build;
    use super::*;

    #[test]
    fn numbers_have_the_bytes_of_kafkas_serializers() {
        let cases: [(&str, Value, &[u8]); 4] = [
            ("BooleanConverter", Value::Boolean(true), &[1]),
            ("ShortConverter", Value::Int16(-2), &[0xFF, 0xFE]),
            ("LongConverter", Value::Int64(258), &[0, 0, 0, 0, 0, 0, 1, 2]),
            ("DoubleConverter", Value::Float64(1.0), &[0x3F, 0xF0, 0, 0, 0, 0, 0, 0]),
        ];
        for (class, value, bytes) in cases {
            let mut converter = build(class, &Config::new()).unwrap();
            let written = converter.write("t", &Datum::schemaless(value.clone())).unwrap();
            assert_eq!(written.as_deref(), Some(bytes), "{class}");
            assert_eq!(converter.read("t", Some(bytes)).unwrap().value, value);
        }
        let mut converter = build("IntegerConverter", &Config::new()).unwrap();
        assert_eq!(
            converter.read("t", Some(b"abc")).unwrap_err().to_string(),
            "a value of 3 bytes is not a valid int32"
        );
        assert!(converter.write("t", &Datum::schemaless(Value::Int64(1))).is_err());
    }
}
