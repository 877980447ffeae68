//! Tracks the rows of a table whose last record cannot be read, in the table's store.
//!
//! A topic keeps the records from before a migration, which the table's current columns may not fit. Such a record
//! does no harm once a later one has replaced it. The query therefore continues, and is in the state `ERROR` for as long
//! as an unreadable record is the last of its key.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::TopicPartition;
use tidemill_sql_core::row_encoding::RowSerde;
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::serde::bytes;
use tidemill_streams::{ProcessError, ProcessorContext, StoreBuilder, StreamsBuilder};

use crate::catalog::Source;
use crate::engine::key::Key;
use crate::engine::problems::Problems;

/// Starts the store key of an unreadable row, and of no other entry.
const PREFIX: &[u8] = b"\xff\xffunreadable\0";
/// The number of entries that are removed at once.
const PAGE: usize = 1_000;

pub(super) type Context<'a, 'b> = ProcessorContext<'a, 'b, Key, Option<Row>>;

/// The store of one partition of a table.
#[derive(Clone)]
pub(super) struct TableStore {
    pub(super) name: String,
    source: Arc<Source>,
    problems: Problems,
    partition: i32,
    unreadable_rows: usize,
}

impl TableStore {
    /// Adds the store to a topology.
    pub(super) fn add(builder: &StreamsBuilder, source: &Arc<Source>, problems: &Problems) -> Self {
        let legal = |byte: u8| {
            if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("-{byte:02x}") }
        };
        let name = format!("last-rows-{}", source.name.bytes().map(legal).collect::<String>());
        builder.add_state_store(StoreBuilder::<Bytes, Row>::key_value(&name, bytes(), RowSerde));
        Self {
            name,
            source: Arc::clone(source),
            problems: problems.clone(),
            partition: 0,
            unreadable_rows: 0,
        }
    }

    /// Reports the unreadable rows that the store has.
    pub(super) fn open(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        self.partition = context.task_id().partition;
        self.unreadable_rows = 0;
        let mut reason = None;
        for entry in context.key_value_store::<Bytes, Row>(&self.name)?.prefix_scan(PREFIX) {
            self.unreadable_rows += 1;
            if let [Value::String(text)] = &*entry?.value {
                reason = Some(text.to_string());
            }
        }
        self.report(reason);
        Ok(())
    }

    pub(super) fn close(&self) {
        self.problems.tally().set_withheld(self.topic_partition(), None);
    }

    fn topic_partition(&self) -> TopicPartition {
        TopicPartition::new(Arc::clone(&self.source.topic.name), self.partition)
    }

    fn report(&self, reason: Option<String>) {
        let table = &self.source.name;
        let message = reason.map(|reason| {
            format!("{reason}. The row of {table} is outdated until it changes again. If the columns have changed, run: ALTER TABLE {} REFRESH;", tidemill_sql_core::schema::quoted(table))
        });
        self.problems.tally().set_withheld(self.topic_partition(), Some(message.unwrap_or_default()));
    }

    /// Notes that the last record of a row is unreadable. A query that nobody watches fails instead.
    pub(super) fn withhold(
        &mut self,
        row: &[u8],
        reason: String,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        if !self.problems.is_persistent() {
            return Err(ProcessError::user(reason));
        }
        let key = Bytes::from([PREFIX, row].concat());
        let now_ms = context.current_system_time_ms();
        let store = context.key_value_store::<Bytes, Row>(&self.name)?;
        self.unreadable_rows += usize::from(store.get(&key)?.is_none());
        store.put(&key, [Value::text(reason.as_str())].into(), now_ms)?;
        self.report(Some(reason));
        Ok(())
    }

    pub(super) fn has_unreadable_rows(&self) -> bool {
        self.unreadable_rows > 0
    }

    /// Notes that a readable record has replaced a row.
    pub(super) fn release(&mut self, row: &[u8], context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        if !self.has_unreadable_rows() {
            return Ok(());
        }
        let key = Bytes::from([PREFIX, row].concat());
        let now_ms = context.current_system_time_ms();
        let store = context.key_value_store::<Bytes, Row>(&self.name)?;
        if store.get(&key)?.is_some() {
            store.delete(&key, now_ms)?;
            self.unreadable_rows -= 1;
        }
        if self.unreadable_rows == 0 {
            self.report(None);
        }
        Ok(())
    }

    /// Empties the store, and passes each entry of a readable row to `removed`.
    pub(super) fn clear(
        &mut self,
        context: &mut Context<'_, '_>,
        mut removed: impl FnMut(&[u8], &Row, &mut Context<'_, '_>) -> Result<(), ProcessError>,
    ) -> Result<(), ProcessError> {
        let now_ms = context.current_system_time_ms();
        let last = Bytes::from([PREFIX, &[0xff; 64]].concat());
        let mut first = Bytes::from_static(&[0]);
        loop {
            let store = context.key_value_store::<Bytes, Row>(&self.name)?;
            let page = store.range(&first, &last)?.take(PAGE).collect::<Result<Vec<_>, _>>()?;
            if page.is_empty() {
                self.unreadable_rows = 0;
                self.report(None);
                return Ok(());
            }
            for entry in page {
                context.key_value_store::<Bytes, Row>(&self.name)?.delete(&entry.key, now_ms)?;
                if !entry.key.starts_with(PREFIX) {
                    removed(&entry.key, &entry.value, context)?;
                }
                first = entry.key;
            }
        }
    }
}
