//! Avro, Protobuf and JSON Schema, with the schemas in a Schema Registry.

use std::any::type_name;
use std::sync::Arc;

use tidemill_registry_client::{Destination, RecordError, SchemaSerde};

use super::{Presence, Serde, SerdeError, present};

/// A serde with a registered schema; see [`registered`].
#[derive(Debug)]
pub struct Registered<T> {
    serde: SchemaSerde<T>,
    /// Writes the records of `topic`.
    sink: SchemaSerde<T>,
    other_sinks: SchemaSerde<T>,
    topic: Arc<str>,
}

/// Reads and writes values in Confluent's wire format. Wrap it in [`nullable`](super::nullable) to receive tombstones.
///
/// `topic` determines the subject. Only a sink that writes to `topic` adds a version to an existing subject.
///
/// ```no_run
/// use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side};
/// use tidemill_streams::serde::{registered, string};
/// use tidemill_streams::{Consumed, StreamsBuilder};
///
/// #[derive(Clone, serde::Serialize, serde::Deserialize)]
/// struct Order {
///     item: String,
/// }
///
/// let schema = r#"{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}"#;
/// let config = SerdeConfig::for_url("http://127.0.0.1:8081")?;
/// let serde = SchemaSerde::<Order>::new(config, Side::Value, SchemaDefinition::new(SchemaType::Avro, schema))?;
/// let orders = StreamsBuilder::new().stream("orders", Consumed::with(string(), registered(serde, "orders")));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[must_use]
pub fn registered<T>(serde: SchemaSerde<T>, topic: &str) -> Registered<T> {
    Registered {
        serde: serde.for_processor(Destination::State),
        other_sinks: serde.for_processor(Destination::OtherTopic),
        sink: serde.for_processor(Destination::Topic),
        topic: topic.into(),
    }
}

impl<T> Clone for Registered<T> {
    fn clone(&self) -> Self {
        Self {
            serde: self.serde.clone(),
            sink: self.sink.clone(),
            other_sinks: self.other_sinks.clone(),
            topic: Arc::clone(&self.topic),
        }
    }
}

impl<T: 'static> Serde<T> for Registered<T> {
    fn serialize(&self, value: &T, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        self.serde.write(&self.topic, value, output).map(|()| Presence::Present).map_err(failed::<T>)
    }

    fn serialize_for(&self, topic: &str, value: &T, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        let serde = if *topic == *self.topic { &self.sink } else { &self.other_sinks };
        serde.write(&self.topic, value, output).map(|()| Presence::Present).map_err(failed::<T>)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<T, SerdeError> {
        self.serde.read(present(bytes, type_name::<T>())?).map_err(failed::<T>)
    }
}

fn failed<T>(error: RecordError) -> SerdeError {
    match error.is_unavailable() {
        true => SerdeError::unavailable(error),
        false => SerdeError::Invalid { type_name: type_name::<T>(), reason: error.to_string() },
    }
}
