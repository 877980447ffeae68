//! Builds Debezium-format records: change events, tombstones, logical messages, heartbeats and transaction
//! metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::{CHANGE_POSITION_HEADER, DROPPED_TABLE_HEADER};
use tidemill_connect_api::{Datum, Header, Record, Schema, Value};

use super::envelope;
use super::row::RowValues;
use super::source_block::{ChangeOrigin, LastText, SourceBlocks};
use super::table::TableSchema;
use crate::change_event::TruncateOrder;
use crate::postgres::source::column_types::conversion::BinaryHandling;
use crate::postgres::source::column_types::mapping::binary_schema;
use crate::postgres::source::config::options::{RecordOptions, SourceOptions};

/// A row change.
#[derive(Debug)]
pub(crate) enum CapturedChange {
    /// A row read by a snapshot.
    Read(RowValues),
    Create(RowValues),
    Update {
        old: Option<RowValues>,
        new: RowValues,
    },
    Delete(RowValues),
}

/// The contents of one change event.
struct EventContents {
    operation: &'static str,
    before: Option<RowValues>,
    after: Option<RowValues>,
    header: Option<Header>,
}

/// Builds records and buffers them until they are taken.
pub(crate) struct RecordBuffer {
    options: RecordOptions,
    /// Whether a repair deletes the keys of a truncated table of the preset.
    pub(crate) deletes_truncated_keys: bool,
    sources: SourceBlocks,
    operation: LastText<&'static str>,
    prefix: Arc<str>,
    binary: BinaryHandling,
    message_schema: Arc<Schema>,
    message_topic: Arc<str>,
    transaction_topic: Arc<str>,
    /// Event counts of the current transaction; `None` before its first message.
    counts: Option<TransactionCounts>,
    /// The processing time, in epoch milliseconds.
    pub(crate) now_ms: i64,
    /// The commit LSN of the current transaction.
    pub(crate) commit_lsn: u64,
    /// The LSN of the last keyless change, and how many came before it at that LSN.
    keyless_position: (u64, u32),
    made: Vec<Record>,
}

#[derive(Default)]
struct TransactionCounts {
    total: i64,
    collections: BTreeMap<String, i64>,
}

impl RecordBuffer {
    pub(crate) fn new(options: &SourceOptions) -> Self {
        let binary = options.representation.binary;
        Self {
            options: options.records.clone(),
            deletes_truncated_keys: false,
            sources: SourceBlocks::new(options),
            operation: LastText::default(),
            prefix: options.prefix.as_str().into(),
            binary,
            message_schema: envelope::message(binary_schema(binary)),
            message_topic: format!("{}.message", options.prefix).into(),
            transaction_topic: options.records.transaction_topic.as_str().into(),
            counts: None,
            now_ms: 0,
            commit_lsn: 0,
            keyless_position: (0, 0),
            made: Vec::new(),
        }
    }

    /// Reserves capacity for `count` more records.
    pub(crate) fn reserve(&mut self, count: usize) {
        self.made.reserve(count);
    }

    /// Returns the number of buffered records.
    pub(crate) fn count(&self) -> usize {
        self.made.len()
    }

    /// Takes the records.
    pub(crate) fn take(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.made)
    }

    /// Emits the records of a change. A delete adds a tombstone, and a key change becomes a delete and a
    /// create.
    pub(crate) fn change(&mut self, table: &TableSchema, origin: &ChangeOrigin, change: CapturedChange) {
        let event = |operation| EventContents { operation, before: None, after: None, header: None };
        match change {
            CapturedChange::Read(row) => {
                self.push(table, origin, EventContents { after: Some(row), ..event("r") })
            }
            CapturedChange::Create(row) => {
                self.push(table, origin, EventContents { after: Some(row), ..event("c") })
            }
            CapturedChange::Delete(row) => {
                self.push(table, origin, EventContents { before: Some(row), ..event("d") })
            }

            CapturedChange::Update { old: Some(old), new } if old.key != new.key => {
                let [old_key, new_key] =
                    [("oldkey", &old), ("newkey", &new)].map(|(name, row)| key_header(table, name, row));
                self.push(
                    table,
                    origin,
                    EventContents { before: Some(old), header: Some(new_key), ..event("d") },
                );
                self.push(
                    table,
                    origin,
                    EventContents { after: Some(new), header: Some(old_key), ..event("c") },
                );
            }
            CapturedChange::Update { old: Some(old), new }
                if self.options.skips_unchanged && old.fields == new.fields => {}
            CapturedChange::Update { old: before, new } => {
                self.push(table, origin, EventContents { before, after: Some(new), ..event("u") });
            }
        }
    }

    /// Emits a truncate event, whatever `skipped.operations` says. Nothing else removes the rows of a keyless table.
    pub(crate) fn clear(&mut self, table: &TableSchema, origin: &ChangeOrigin) {
        let order = if !table.has_key() {
            TruncateOrder::Keyless
        } else if self.deletes_truncated_keys {
            TruncateOrder::DeletesFollow
        } else {
            TruncateOrder::Unknown
        };
        self.emit_truncate(table, origin, order, None);
    }

    /// Like [`Self::clear`], for a table that no longer exists.
    pub(crate) fn clear_dropped(&mut self, table: &TableSchema, origin: &ChangeOrigin) {
        self.emit_truncate(table, origin, TruncateOrder::Keyless, Some(empty_header(DROPPED_TABLE_HEADER)));
    }

    /// Emits a truncate event for the rows that a table had before it gained its key.
    pub(crate) fn clear_keyless_rows(&mut self, table: &TableSchema, origin: &ChangeOrigin) {
        self.emit_truncate(table, origin, TruncateOrder::KeyGained, None);
    }

    fn emit_truncate(
        &mut self,
        table: &TableSchema,
        origin: &ChangeOrigin,
        order: TruncateOrder,
        header: Option<Header>,
    ) {
        self.emit(table, origin, EventContents { operation: "t", before: None, after: None, header });
        if let Some(event) = self.made.last_mut().filter(|_| table.is_exact) {
            event.headers.extend(order.header().map(empty_header));
            // A comparison reads partition 0 first, so an event there hides no later row of another partition.
            event.partition = Some(0);
        }
    }

    fn push(&mut self, table: &TableSchema, origin: &ChangeOrigin, event: EventContents) {
        if self.options.emits(event.operation) {
            self.emit(table, origin, event);
        }
    }

    /// Returns the header from which the worker recognises a repeated change of a keyless table.
    fn position_header(&mut self, origin: &ChangeOrigin) -> Header {
        let (lsn, earlier) = self.keyless_position;
        let number = if lsn == origin.lsn { earlier + 1 } else { 0 };
        self.keyless_position = (origin.lsn, number);
        let position = format!("p{:016x}{:016x}{number:08x}", self.commit_lsn, origin.lsn);
        Header { key: CHANGE_POSITION_HEADER.to_owned(), datum: Datum::schemaless(position.into()) }
    }

    fn emit(&mut self, table: &TableSchema, origin: &ChangeOrigin, event: EventContents) {
        let EventContents { operation, before, after, mut header } = event;
        let is_ordered = table.is_exact && !table.has_key();
        if is_ordered && origin.transaction.is_some() {
            header = Some(self.position_header(origin));
        }
        let variant = after.as_ref().or(before.as_ref()).and_then(|row| row.envelope.clone());
        let parts = |row: Option<RowValues>| {
            row.map_or((None, Value::Null), |row| (Some(row.key), Value::Struct(row.fields)))
        };
        let (old_key, before) = parts(before);
        let (new_key, after) = parts(after);
        let key = new_key.or(old_key).zip(table.key_schema.as_ref());
        let key = key.map_or(Datum::NULL, |(key, schema)| Datum::new(Arc::clone(schema), Value::Struct(key)));
        let value = Value::Struct(vec![
            before,
            after,
            self.sources.block(&table.name_texts, origin),
            self.transaction(|| table.name.to_string(), origin),
            self.operation.get(operation, |operation| (*operation).into()),
            Value::Int64(self.now_ms),
            Value::Int64(self.now_ms * 1000),
            Value::Int64(self.now_ms * 1_000_000),
        ]);
        let value = Datum::new(variant.unwrap_or_else(|| Arc::clone(&table.envelope)), value);
        let headers = header.into_iter().collect();
        let partition = is_ordered.then_some(0);
        let record = Record { key, headers, partition, ..Record::new(Arc::clone(&table.topic), value) };
        let has_tombstone = operation == "d" && self.options.has_tombstones && !is_ordered;
        let tombstone = has_tombstone.then(|| Record { value: Datum::NULL, ..record.clone() });
        self.made.push(record);
        self.made.extend(tombstone);
    }

    /// Emits a logical decoding message.
    pub(crate) fn message(&mut self, origin: &ChangeOrigin, prefix: &str, content: Bytes) {
        let is_wanted =
            |(patterns, are_wanted): &(regex::RegexSet, bool)| patterns.is_match(prefix) == *are_wanted;
        if !self.options.messages.as_ref().is_none_or(is_wanted) {
            return;
        }
        let no_table = <[Arc<str>; 2]>::default();
        let text = |text: &str| Value::from(text);
        let value = Value::Struct(vec![
            text("m"),
            Value::Int64(self.now_ms),
            self.sources.block(&no_table, origin),
            self.transaction(|| "LOGICAL_DECODING_MESSAGE".to_owned(), origin),
            Value::Struct(vec![text(prefix), self.binary.value(content)]),
        ]);
        let value = Datum::new(Arc::clone(&self.message_schema), value);
        let key = Datum::new(Arc::clone(&envelope::MESSAGE_KEY), Value::Struct(vec![text(prefix)]));
        self.made.push(Record { key, ..Record::new(Arc::clone(&self.message_topic), value) });
    }

    /// Emits a heartbeat.
    pub(crate) fn heartbeat(&mut self) {
        let key = Value::Struct(vec![Value::String(Arc::clone(&self.prefix))]);
        let value = Value::Struct(vec![Value::Int64(self.now_ms)]);
        let record = Record::new(
            self.options.heartbeat_topic.as_str().into(),
            Datum::new(Arc::clone(&envelope::HEARTBEAT), value),
        );
        let key = Datum::new(Arc::clone(&envelope::HEARTBEAT_KEY), key);
        self.made.push(Record { key, partition: Some(0), ..record });
    }

    /// Called for each message of a transaction. Emits the `BEGIN` record before the first one, if
    /// transaction metadata is enabled.
    pub(crate) fn begin_transaction(&mut self, origin: &ChangeOrigin) {
        let (true, None, Some(id)) = (self.options.has_transactions, &self.counts, origin.transaction) else {
            return;
        };
        self.counts = Some(TransactionCounts::default());
        self.push_transaction("BEGIN", &format!("{id}:{}", origin.lsn), origin, [Value::Null, Value::Null]);
    }

    /// Counts an event and returns its `transaction` block.
    fn transaction(&mut self, collection: impl FnOnce() -> String, origin: &ChangeOrigin) -> Value {
        let Some((counts, id)) = self.counts.as_mut().zip(origin.transaction) else { return Value::Null };
        counts.total += 1;
        let of_collection = counts.collections.entry(collection()).or_default();
        *of_collection += 1;
        let id = Value::from(format!("{id}:{}", origin.lsn));
        Value::Struct(vec![id, Value::Int64(counts.total), Value::Int64(*of_collection)])
    }

    /// Emits the `END` record, if the transaction had a `BEGIN` record.
    pub(crate) fn end_transaction(&mut self, origin: &ChangeOrigin) {
        let Some((TransactionCounts { total, collections }, id)) = self.counts.take().zip(origin.transaction)
        else {
            return;
        };
        let count = |(name, count): (String, _)| Value::Struct(vec![Value::from(name), Value::Int64(count)]);
        let counts = Value::Array(collections.into_iter().map(count).collect());
        self.push_transaction("END", &format!("{id}:{}", origin.lsn), origin, [Value::Int64(total), counts]);
    }

    fn push_transaction(
        &mut self,
        status: &str,
        id: &str,
        origin: &ChangeOrigin,
        [total, counts]: [Value; 2],
    ) {
        let text = |text: &str| Value::from(text);
        let time = Value::Int64(origin.timestamp_us.div_euclid(1000));
        let value = Value::Struct(vec![text(status), text(id), total, counts, time]);
        let value = Datum::new(Arc::clone(&envelope::TRANSACTION_VALUE), value);
        let key = Datum::new(Arc::clone(&envelope::TRANSACTION_KEY), Value::Struct(vec![text(id)]));
        self.made.push(Record { key, ..Record::new(Arc::clone(&self.transaction_topic), value) });
    }
}

fn empty_header(key: &str) -> Header {
    Header { key: key.to_owned(), datum: Datum::schemaless("".into()) }
}

/// Returns the header that links the delete and create events of a key change.
fn key_header(table: &TableSchema, name: &str, row: &RowValues) -> Header {
    let schema = table.key_schema.clone();
    let datum = schema.map_or(Datum::NULL, |schema| Datum::new(schema, Value::Struct(row.key.clone())));
    Header { key: format!("__debezium.{name}"), datum }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::fixtures::{settings, table};

    fn topics(records: &mut RecordBuffer) -> Vec<(String, bool)> {
        let shape = |record: &Record| (record.topic.to_string(), record.value.value.is_null());
        records.take().iter().map(shape).collect()
    }

    #[test]
    fn a_delete_has_a_tombstone_also_in_a_table_without_a_key() {
        let options = SourceOptions::read(&settings(&[])).unwrap();
        let table = table(&[("name", 25)], false, &options);
        let mut records = RecordBuffer::new(&options);
        records.change(&table, &ChangeOrigin::default(), CapturedChange::Delete(RowValues::default()));
        let topic = || "x.public.people".to_owned();
        assert_eq!(topics(&mut records), [(topic(), false), (topic(), true)]);
    }

    #[test]
    fn begin_and_end_are_emitted_even_without_captured_changes() {
        let options = SourceOptions::read(&settings(&[("provide.transaction.metadata", "true")])).unwrap();
        let mut records = RecordBuffer::new(&options);
        let origin = ChangeOrigin { transaction: Some(7), lsn: 9, ..ChangeOrigin::default() };
        records.begin_transaction(&origin);
        records.begin_transaction(&origin);
        records.end_transaction(&origin);
        records.end_transaction(&origin);
        assert_eq!(
            topics(&mut records),
            [("x.transaction".to_owned(), false), ("x.transaction".to_owned(), false)]
        );
    }
}
