//! Keeps the last row of each key of a table of change events, to restore TOASTed values and to apply TRUNCATE.
//!
//! An unchanged TOASTed column takes its value from the stored row. TRUNCATE emits a tombstone for each
//! stored row, and is applied only if the topic has one partition. An unreadable record does not change the
//! stored row, unless it is a delete.
//!
//! If the reader of the table keeps the rows, the store has only the unreadable ones.

use bytes::Bytes;
use tidemill_sql_core::formats::FormatError;
use tidemill_sql_core::formats::debezium::is_unavailable;
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::serde::Serde;
use tidemill_streams::{KStream, ProcessError, Processor, ProcessorContext, Record, StreamsBuilder};

use super::withheld::{Context, TableStore};
use super::{RowExtender, Stream, record_position};
use crate::engine::key::{Key, KeySerde};
use crate::engine::problems::Problems;
use crate::engine::unchanged_columns::fill;
use crate::engine::value_serde::Read;

/// The effect of a record.
#[derive(Debug, Clone)]
enum RowChange {
    Row(Option<Row>),
    Truncate,
    Unreadable(String),
}

/// Adds the two steps that turn records into rows. `keys` is the serde of the store.
pub(crate) fn read(
    builder: &StreamsBuilder,
    records: &KStream<Key, Read>,
    extension: RowExtender,
    keys: KeySerde,
    stores_rows: bool,
) -> Stream {
    let store = TableStore::add(builder, &extension.source, &extension.problems);
    let name = store.name.clone();
    let rows = LastRows { store, keys: keys.clone(), problems: extension.problems.clone(), stores_rows };
    let events = records.process_values(move || ChangeClassifier(extension.clone()), &[]);
    events.process_values(move || rows.clone(), &[&name]).key_serde(keys)
}

/// Converts each record to its effect on the table.
struct ChangeClassifier(RowExtender);

impl Processor<Key, Read, Key, RowChange> for ChangeClassifier {
    fn process(
        &mut self,
        mut record: Record<Key, Read>,
        context: &mut ProcessorContext<'_, '_, Key, RowChange>,
    ) -> Result<(), ProcessError> {
        let Self(extension) = self;
        let position = record_position(context);
        let is_truncate = matches!(record.value, Err(FormatError::Truncate));
        let is_delete = matches!(record.value, Ok(None));
        let event = match extension.unreadable(&record, position) {
            // The table had no key at that time.
            _ if extension.source.origin.is_preset && record.key.is_null() => None,
            _ if is_truncate && extension.problems.has_one_partition(&extension.source.topic.name) => {
                Some(RowChange::Truncate)
            }
            Some(_) if is_delete && extension.problems.is_persistent() => Some(RowChange::Row(None)),
            Some(reason) => Some(RowChange::Unreadable(reason)),
            None => extension.checked_row(&mut record, position)?.map(RowChange::Row),
        };
        if let Some(event) = event {
            context.forward(record.with_value(event));
        }
        Ok(())
    }

    fn flush(&mut self, _: &mut ProcessorContext<'_, '_, Key, RowChange>) -> Result<(), ProcessError> {
        self.0.check_not_failed()
    }
}

#[derive(Clone)]
struct LastRows {
    store: TableStore,
    keys: KeySerde,
    problems: Problems,
    stores_rows: bool,
}

impl LastRows {
    fn truncate(&mut self, time: i64, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        if !self.stores_rows {
            context.forward(Record::new(Key::NULL, None, time));
        }
        self.store.clear(context, |key, _, context| {
            let key: Key = self.keys.deserialize(Some(key)).map_err(ProcessError::user)?;
            context.forward(Record::new(key, None, time));
            Ok(())
        })
    }

    /// Restores the unchanged columns of a row, and stores it.
    fn store_row(
        &self,
        record: &mut Record<Key, Option<Row>>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let key = self.store_key(&record.key)?;
        let store = context.key_value_store::<Bytes, Row>(&self.store.name)?;
        if let Some(row) = record.value.as_mut().filter(|row| row.iter().any(is_unavailable)) {
            fill(row, store.get(&key)?.as_ref(), &self.problems);
        }
        Ok(store.overwrite_serialized(&key, record.value.clone(), record.timestamp)?)
    }

    fn store_key(&self, key: &Key) -> Result<Bytes, ProcessError> {
        let mut bytes = Vec::new();
        match key.columns.as_deref() {
            Some([Value::Bytes(serialized)]) if key.problem.is_some() => bytes.extend_from_slice(serialized),
            _ => drop(self.keys.serialize(key, &mut bytes).map_err(ProcessError::user)?),
        }
        Ok(bytes.into())
    }
}

impl Processor<Key, RowChange, Key, Option<Row>> for LastRows {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        self.store.open(context)
    }

    fn process(
        &mut self,
        mut record: Record<Key, RowChange>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let row = match std::mem::replace(&mut record.value, RowChange::Truncate) {
            RowChange::Row(row) => row,
            RowChange::Unreadable(reason) => {
                return self.store.withhold(&self.store_key(&record.key)?, reason, context);
            }
            RowChange::Truncate => return self.truncate(record.timestamp, context),
        };
        if self.store.has_unreadable_rows() {
            self.store.release(&self.store_key(&record.key)?, context)?;
        }
        if record.key.problem.is_some() {
            return Ok(());
        }
        let mut record = record.with_value(row);
        if self.stores_rows {
            self.store_row(&mut record, context)?;
        }
        context.forward(record);
        Ok(())
    }

    fn close(&mut self) {
        self.store.close();
    }
}
