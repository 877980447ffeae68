//! Helpers for the unit tests of transforms.

use std::sync::Arc;

use tidemill_connect_api::{Config, ConfigProblem, DataError, Datum, Record, Settings, Transform, Value};

use super::ALL;

/// Creates a transform from its class name and configuration.
pub(super) fn try_build(
    class: &str,
    pairs: &[(&str, &str)],
) -> Result<Box<dyn Transform>, Vec<ConfigProblem>> {
    let config: Config = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let (kind, part) = ALL.iter().find_map(|kind| Some((kind, kind.part(class)?))).unwrap();
    kind.build(part, &Settings::read(kind.keys, &config)?).map_err(|problem| vec![problem])
}

/// Creates a transform, wrapped as a function from value to value.
pub(super) fn build(class: &str, pairs: &[(&str, &str)]) -> impl FnMut(Datum) -> Result<Datum, DataError> {
    let mut transform = try_build(class, pairs).unwrap();
    move |value| Ok(transform.apply(record(value))?.unwrap().value)
}

/// Creates a record for topic `t`.
pub(super) fn record(value: Datum) -> Record {
    Record::new(Arc::from("t"), value)
}

/// Creates a string value.
pub(super) fn text(text: &str) -> Value {
    Value::from(text)
}

/// Creates a schemaless map.
pub(super) fn map(entries: &[(&str, Value)]) -> Datum {
    Datum::schemaless(Value::Map(entries.iter().map(|(key, value)| (text(key), value.clone())).collect()))
}
