//! Restores unchanged TOASTed columns, which Postgres omits from the change event of an update.

use std::sync::Arc;

use tidemill_streams::{ProcessError, Processor, ProcessorContext, Record, StoreBuilder, StreamsBuilder};

use super::key::{Key, KeySerde};
use super::problems::Problems;
use super::row_serde::RowSerde;
use super::source::Stream;
use crate::ast::SourceKind;
use crate::catalog::Source;
use crate::formats::debezium::is_unavailable;
use crate::value::{Row, Value};

/// Replaces each unavailable value with that of the previous row of the same key. Without a previous row,
/// uses null and logs an error.
pub(super) fn fill(row: &mut Row, previous: Option<&Row>, problems: &Problems) {
    if !row.iter().any(is_unavailable) {
        return;
    }
    if previous.is_none() {
        let reason = "the change event omits an unchanged TOASTed value; set REPLICA IDENTITY FULL on the source table";
        problems.add_at("a column was set to null", None, &reason);
    }
    for (index, value) in Arc::make_mut(row).iter_mut().enumerate().filter(|(_, value)| is_unavailable(value))
    {
        *value = previous.and_then(|row| row.get(index)).cloned().unwrap_or(Value::Null);
    }
}

/// Adds the processor that restores omitted values. For a table, it stores the latest row of each key.
pub(super) fn restore(
    builder: &StreamsBuilder,
    stream: &Stream,
    source: &Source,
    key: KeySerde,
    problems: &Problems,
) -> Stream {
    let legal = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("-{byte:02x}") }
    };
    let store = format!("last-rows-{}", source.name.bytes().map(legal).collect::<String>());
    let store = (source.kind == SourceKind::Table).then_some(store);
    if let Some(name) = &store {
        builder.add_state_store(StoreBuilder::<Key, Row>::key_value(name, key.clone(), RowSerde));
    }
    let restorer = Restorer { store: store.clone(), problems: problems.clone() };
    stream.process_values(move || restorer.clone(), store.as_deref().as_slice()).key_serde(key)
}

#[derive(Clone)]
struct Restorer {
    store: Option<String>,
    problems: Problems,
}

impl Processor<Key, Option<Row>, Key, Option<Row>> for Restorer {
    fn process(
        &mut self,
        mut record: Record<Key, Option<Row>>,
        context: &mut ProcessorContext<'_, '_, Key, Option<Row>>,
    ) -> Result<(), ProcessError> {
        match (&self.store, &mut record.value) {
            (Some(name), Some(row)) => {
                let store = context.key_value_store::<Key, Row>(name)?;
                if row.iter().any(is_unavailable) {
                    fill(row, store.get(&record.key)?.as_ref(), &self.problems);
                }
                store.put(&record.key, Arc::clone(row), record.timestamp)?;
            }
            (Some(name), None) => {
                drop(context.key_value_store::<Key, Row>(name)?.delete(&record.key, record.timestamp)?)
            }
            (None, Some(row)) => fill(row, None, &self.problems),
            (None, None) => {}
        }
        context.forward(record);
        Ok(())
    }
}
