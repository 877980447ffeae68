//! `ByteArrayConverter`: passes bytes through unchanged.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::{Converter, DataError, Datum, Schema, SchemaKind, Value};

use super::kind::ConverterKind;

pub(super) const KIND: ConverterKind = ConverterKind {
    class: "org.apache.kafka.connect.converters.ByteArrayConverter",
    keys: &[],
    build: |_, _| Ok(Box::new(ByteArrayConverter(Arc::new(Schema::new(SchemaKind::Bytes).optional())))),
};

/// Holds the schema of the values that it reads.
struct ByteArrayConverter(Arc<Schema>);

impl Converter for ByteArrayConverter {
    fn write(&mut self, _topic: &str, datum: &Datum) -> Result<Option<Bytes>, DataError> {
        match &datum.value {
            Value::Null => Ok(None),
            Value::Bytes(bytes) => Ok(Some(bytes.clone())),
            other => {
                let found = other.kind_name().to_owned();
                Err(DataError::Unfit { what: "ByteArrayConverter", expected: "bytes", found })
            }
        }
    }

    fn read(&mut self, _topic: &str, bytes: Option<&[u8]>) -> Result<Datum, DataError> {
        let value = bytes.map_or(Value::Null, |bytes| Value::Bytes(Bytes::copy_from_slice(bytes)));
        Ok(Datum::new(Arc::clone(&self.0), value))
    }
}
