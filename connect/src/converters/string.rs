//! `StringConverter`: encodes strings as UTF-8, and formats other values as Kafka Connect does.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::{Converter, DataError, Datum, Schema, SchemaKind, Value};

use super::kind::ConverterKind;
use crate::date_format;

pub(super) const KIND: ConverterKind = ConverterKind {
    class: "org.apache.kafka.connect.storage.StringConverter",
    keys: &[],
    build: |_, _| Ok(Box::new(StringConverter(Arc::new(Schema::new(SchemaKind::String).optional())))),
};

/// Holds the schema of the values that it reads.
struct StringConverter(Arc<Schema>);

impl Converter for StringConverter {
    fn write(&mut self, _topic: &str, datum: &Datum) -> Result<Option<Bytes>, DataError> {
        Ok(match &datum.value {
            Value::Null => None,
            Value::String(text) => Some(Bytes::copy_from_slice(text.as_bytes())),
            _ => Some(date_format::text(datum).into()),
        })
    }

    fn read(&mut self, _topic: &str, bytes: Option<&[u8]>) -> Result<Datum, DataError> {
        // As in Java, invalid UTF-8 becomes replacement characters.
        let text = |bytes| Value::from(&*String::from_utf8_lossy(bytes));
        Ok(Datum::new(Arc::clone(&self.0), bytes.map_or(Value::Null, text)))
    }
}
