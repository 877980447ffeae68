//! Executes a stateless query by consuming its source topic directly, without a consumer group.
//!
//! A pull query reads up to the end offsets, and a push query until the client disconnects. A pull query on a
//! table that is not materialized returns no row until it has read the whole topic, because a later record
//! may update any row.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use smallvec::SmallVec;
use tidemill_client::{ConsumedBatch, Consumer, Polled, RecordRef, TopicPartition};
use tidemill_sql_core::value::{Row, memory_bytes};
use tokio::sync::mpsc;

use super::answer::AnswerRow;
use super::key::Key;
use super::key_partitions::KeyPartitions;
use super::problems::Problems;
use super::row_steps::RowSteps;
use super::source::RecordReader;
use super::unchanged_columns::fill;
use super::{LoweringError, QueryError};
use crate::analyzer::TransientQuery;

/// The poll timeout of a push query. A client disconnect interrupts the poll.
const POLL: Duration = Duration::from_secs(30);
/// The poll timeout when reading up to end offsets. It is short because the last offset may not be a data
/// record.
const POLL_NEAR_END: Duration = Duration::from_millis(50);
/// The backoff after a failed poll.
const PAUSE: Duration = Duration::from_secs(1);
/// A query that a client waits for fails after about a minute without the Schema Registry.
const MAX_REGISTRY_RETRIES: usize = 30;
const REGISTRY_PAUSE: Duration = Duration::from_secs(1);

/// A stateless query over a topic.
pub struct TopicScan {
    query: Arc<TransientQuery>,
    reader: RecordReader,
    steps: RowSteps,
    counts: Arc<ScanCounts>,
    problems: Problems,
}

/// The progress counters of a scan.
#[derive(Debug, Default)]
pub struct ScanCounts {
    /// Records read.
    pub read: AtomicU64,
    /// Rows decoded from those records.
    pub rows: AtomicU64,
    /// Rows that passed the `WHERE` clause, if any.
    pub kept: AtomicU64,
}

impl TopicScan {
    /// Creates the scan for a query. Returns `None` if the plan has a join, an aggregation, a key change or a keyless table.
    ///
    /// # Errors
    /// [`LoweringError`] if the plan is invalid; the analyzer should have rejected it.
    pub fn of(problems: &Problems, query: &Arc<TransientQuery>) -> Result<Option<Self>, LoweringError> {
        let Some(steps) = RowSteps::of(&query.plan, problems)? else { return Ok(None) };
        let source = query.plan.sources()[0];
        if source.is_keyless() {
            return Ok(None);
        }
        let reader = RecordReader::new(source, &query.plan.needed(), problems)?;
        Ok(Some(Self {
            query: Arc::clone(query),
            reader,
            steps,
            counts: Arc::default(),
            problems: problems.clone(),
        }))
    }

    /// Returns the live counters of the scan.
    pub fn counts(&self) -> Arc<ScanCounts> {
        Arc::clone(&self.counts)
    }

    /// Reads from the consumer's position up to `ends`, or indefinitely if that is `None`. Closes `rows` when
    /// it returns.
    pub async fn run(
        self,
        consumer: Consumer,
        mut ends: Option<BTreeMap<TopicPartition, i64>>,
        rows: mpsc::Sender<AnswerRow>,
    ) {
        let timeout = if ends.is_some() { POLL_NEAR_END } else { POLL };
        while ends.as_ref().is_none_or(|ends| !ends.is_empty()) {
            let polled = tokio::select! {
                polled = poll(&consumer, timeout) => polled,
                () = rows.closed() => return,
            };
            for batch in polled.batches() {
                let end =
                    ends.as_ref().map(|ends| ends.get(batch.topic_partition()).copied().unwrap_or_default());
                for record in records(batch, end.unwrap_or(i64::MAX)) {
                    let (key, row) = match self.read(batch, record).await {
                        Ok(Some(read)) => read,
                        Ok(None) => continue,
                        Err(error) => {
                            let _ = rows.send(AnswerRow::of_error(&error)).await;
                            return;
                        }
                    };
                    let results = self.rows(&key, row);
                    if let Some(reason) = self.problems.tally().failure() {
                        // The client may have disconnected.
                        let _ = rows.send(AnswerRow::failed(reason)).await;
                        return;
                    }
                    for row in results {
                        if rows.send(row).await.is_err() {
                            return;
                        }
                    }
                }
            }
            if let Some(ends) = &mut ends {
                remove_finished(&consumer, ends).await;
            }
        }
    }

    /// Reads a table from the consumer's position up to `ends`, and returns the latest row of each key,
    /// ordered by partition and serialized key. `take_memory` is called with the current size of the rows, in
    /// bytes.
    ///
    /// # Errors
    /// The error of `take_memory` if the rows exceed the memory limit.
    pub async fn latest(
        self,
        consumer: Consumer,
        mut ends: BTreeMap<TopicPartition, i64>,
        mut key_check: Option<KeyPartitions>,
        take_memory: &impl Fn(usize) -> Result<(), QueryError>,
    ) -> Result<Vec<AnswerRow>, QueryError> {
        let mut latest: BTreeMap<(i32, Vec<u8>), Row> = BTreeMap::new();
        let mut bytes = 0;
        let table = self.query.plan.sources()[0];
        let reserve = |key_check: &mut Option<KeyPartitions>, bytes| match key_check {
            Some(check) => check.reserve(bytes, take_memory),
            None => take_memory(bytes),
        };
        // A change event may need columns of the previous row.
        let keeps_whole_rows = table.has_change_events();
        while !ends.is_empty() {
            for batch in poll(&consumer, POLL_NEAR_END).await.batches() {
                let end = ends.get(batch.topic_partition()).copied().unwrap_or_default();
                for record in records(batch, end) {
                    let original_key = record.key.unwrap_or_default();
                    let Some((key, row)) = self.read(batch, record).await? else { continue };
                    let place = (batch.partition(), self.reader.key_bytes(&key)?);
                    if let Some(check) = &mut key_check {
                        check.note(key, original_key, &place.1, batch.partition());
                    }
                    let result = row.and_then(|mut row| {
                        fill(&mut row, latest.get(&place), &self.problems);
                        if keeps_whole_rows { Some(row) } else { self.result(row) }
                    });
                    let size = |row: &Row| size_of_val(&place) + place.1.len() + memory_bytes(row);
                    bytes += result.as_ref().map_or(0, size);
                    bytes -= latest.get(&place).map_or(0, size);
                    match result {
                        Some(row) => latest.insert(place, row),
                        None => latest.remove(&place),
                    };
                    reserve(&mut key_check, bytes)?;
                }
            }
            reserve(&mut key_check, bytes)?;
            remove_finished(&consumer, &mut ends).await;
        }
        if let Some(check) = key_check {
            check.finish(table, self.problems.tally());
        }
        take_memory(bytes)?;
        let mut results = Vec::new();
        for row in latest.into_values() {
            if !keeps_whole_rows {
                results.push(AnswerRow::Values(row));
            } else if let Some(result) = self.result(Arc::clone(&row)) {
                bytes += memory_bytes(&result).saturating_sub(memory_bytes(&row));
                take_memory(bytes)?;
                results.push(AnswerRow::Values(result));
            }
        }
        Ok(results)
    }

    fn result(&self, row: Row) -> Option<Row> {
        let mut result = None;
        self.steps.apply(row, &mut |row| result = Some(row));
        result
    }

    fn rows(&self, key: &Key, row: Option<Row>) -> SmallVec<AnswerRow, 1> {
        let mut rows = SmallVec::new();
        if let Some(mut row) = row {
            fill(&mut row, None, &self.problems);
            let is_kept = self.steps.apply(row, &mut |row| rows.push(AnswerRow::Values(row)));
            self.counts.rows.fetch_add(1, Ordering::Relaxed);
            self.counts.kept.fetch_add(is_kept.into(), Ordering::Relaxed);
        }
        if rows.is_empty() {
            // A filtered row is dropped from a stream, and becomes a tombstone in a table.
            rows.extend(AnswerRow::of(&self.query, key, None));
        }
        rows
    }

    /// Decodes a record, or returns `None` if it is skipped. It waits for a Schema Registry that is unavailable.
    async fn read(
        &self,
        batch: &ConsumedBatch,
        record: RecordRef<'_>,
    ) -> Result<Option<(Key, Option<Row>)>, QueryError> {
        self.counts.read.fetch_add(1, Ordering::Relaxed);
        let mut retries = 0;
        loop {
            match self.reader.read(batch.partition(), record.clone()) {
                Ok(read) => return Ok(read),
                Err(error) if self.problems.has_forbidden_schema() => {
                    return Err(QueryError::ForbiddenSchema { message: error.to_string() });
                }
                Err(error) if retries == MAX_REGISTRY_RETRIES => return Err(error.into()),
                Err(error) => tracing::warn!(%error, "query cannot decode a record; retrying"),
            }
            retries += 1;
            tokio::time::sleep(REGISTRY_PAUSE).await;
        }
    }
}

/// Returns the records of a batch below the offset `end`.
fn records(batch: &ConsumedBatch, end: i64) -> impl Iterator<Item = RecordRef<'_>> {
    batch.records().map_while(move |record| match record {
        Ok(record) if record.offset < end => Some(record),
        Ok(_) => None,
        Err(error) => {
            tracing::warn!(%error, partition = %batch.topic_partition(), "query skips the rest of a corrupt batch");
            None
        }
    })
}

/// Polls for records. After an error, logs it, backs off and returns no records.
async fn poll(consumer: &Consumer, timeout: Duration) -> Polled {
    match consumer.poll(timeout).await {
        Ok(polled) => polled,
        Err(error) => {
            tracing::warn!(%error, "query cannot read its source topic; retrying");
            tokio::time::sleep(PAUSE).await;
            Polled::default()
        }
    }
}

/// Removes the partitions that have reached their end offsets.
async fn remove_finished(consumer: &Consumer, ends: &mut BTreeMap<TopicPartition, i64>) {
    let partitions: Vec<TopicPartition> = ends.keys().cloned().collect();
    for partition in partitions {
        if let Ok(position) = consumer.position(&partition).await
            && position >= ends[&partition]
        {
            ends.remove(&partition);
        }
    }
}
