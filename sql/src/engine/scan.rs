//! Answers a query by reading the topic of its source: to its end, or as long as somebody listens. It has no state and no group. Of a
//! table that nobody keeps, all of the topic is read before there is an answer: what comes later may change any row.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use smallvec::SmallVec;
use tidemill_client::{ConsumedBatch, Consumer, Polled, TopicPartition};
use tokio::sync::mpsc;

use super::answer::AnswerRow;
use super::key::Key;
use super::problems::Problems;
use super::row_steps::RowSteps;
use super::source::RecordReader;
use super::unchanged_columns::fill;
use super::{LoweringError, QueryError};
use crate::analyzer::TransientQuery;
use crate::value::{Row, memory_bytes};

/// How long a poll waits for records; who has enough is noticed at once.
const POLL: Duration = Duration::from_secs(30);
/// How long a poll waits near the end of a topic, which may end with something else than a record.
const POLL_NEAR_END: Duration = Duration::from_millis(50);
/// How long it is waited after the topic could not be read.
const PAUSE: Duration = Duration::from_secs(1);

/// See the module.
pub(crate) struct TopicScan {
    query: Arc<TransientQuery>,
    reader: RecordReader,
    steps: RowSteps,
    counts: Arc<ScanCounts>,
    problems: Problems,
}

/// What a scan has counted so far.
#[derive(Debug, Default)]
pub(crate) struct ScanCounts {
    /// Records that were read.
    pub(crate) read: AtomicU64,
    /// Rows that were made of them.
    pub(crate) rows: AtomicU64,
    /// Those of the rows for which the condition holds, if there is one.
    pub(crate) kept: AtomicU64,
}

impl TopicScan {
    /// Makes the scan for a query; nothing if it needs more than single rows.
    ///
    /// # Errors
    /// What the analyser should have refused.
    pub(crate) fn of(
        problems: &Problems,
        query: &Arc<TransientQuery>,
    ) -> Result<Option<Self>, LoweringError> {
        let Some(steps) = RowSteps::of(&query.plan, problems)? else { return Ok(None) };
        let source = query.plan.sources()[0];
        let reader = RecordReader::new(source, &query.plan.needed(), problems)?;
        Ok(Some(Self {
            query: Arc::clone(query),
            reader,
            steps,
            counts: Arc::default(),
            problems: problems.clone(),
        }))
    }

    /// Returns what it counts, as it goes on.
    pub(crate) fn counts(&self) -> Arc<ScanCounts> {
        Arc::clone(&self.counts)
    }

    /// Reads from where the consumer is, up to these offsets if there are any. The rows end when it does.
    pub(crate) async fn run(
        self,
        consumer: Consumer,
        mut ends: Option<BTreeMap<TopicPartition, i64>>,
        rows: mpsc::Sender<AnswerRow>,
    ) {
        let patience = if ends.is_some() { POLL_NEAR_END } else { POLL };
        while ends.as_ref().is_none_or(|ends| !ends.is_empty()) {
            let polled = tokio::select! {
                polled = poll(&consumer, patience) => polled,
                () = rows.closed() => return,
            };
            for batch in polled.batches() {
                let end =
                    ends.as_ref().map(|ends| ends.get(batch.topic_partition()).copied().unwrap_or_default());
                for (key, row) in self.records(batch, end.unwrap_or(i64::MAX)) {
                    let results = self.rows(&key, row);
                    if let Some(reason) = self.problems.tally().failure() {
                        // The client may have gone.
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
                forget_read(&consumer, ends).await;
            }
        }
    }

    /// Reads a table from where the consumer is up to these offsets, and returns the last row of each key, in the order of the keys.
    /// `take_memory` is told how many bytes they take by now.
    ///
    /// # Errors
    /// What `take_memory` says if there is no place for them.
    pub(crate) async fn latest(
        self,
        consumer: Consumer,
        mut ends: BTreeMap<TopicPartition, i64>,
        take_memory: &impl Fn(usize) -> Result<(), QueryError>,
    ) -> Result<Vec<AnswerRow>, QueryError> {
        let mut latest: BTreeMap<(i32, Vec<u8>), Row> = BTreeMap::new();
        let mut bytes = 0;
        // A change event may need columns of the row before it.
        let keeps_whole_rows = self.query.plan.sources()[0].has_change_events();
        while !ends.is_empty() {
            for batch in poll(&consumer, POLL_NEAR_END).await.batches() {
                let end = ends.get(batch.topic_partition()).copied().unwrap_or_default();
                for (key, row) in self.records(batch, end) {
                    let place = (batch.partition(), self.reader.key_bytes(&key)?);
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
                    take_memory(bytes)?;
                }
            }
            take_memory(bytes)?;
            forget_read(&consumer, &mut ends).await;
        }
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

    fn rows(&self, key: &Key, row: Option<Row>) -> SmallVec<[AnswerRow; 1]> {
        let mut rows = SmallVec::new();
        if let Some(mut row) = row {
            fill(&mut row, None, &self.problems);
            let is_kept = self.steps.apply(row, &mut |row| rows.push(AnswerRow::Values(row)));
            self.counts.rows.fetch_add(1, Ordering::Relaxed);
            self.counts.kept.fetch_add(is_kept.into(), Ordering::Relaxed);
        }
        if rows.is_empty() {
            // Without a result, a row of a stream is left out, and one of a table is gone.
            rows.extend(AnswerRow::of(&self.query, key, None));
        }
        rows
    }

    /// Reads the records of a batch that lie before an offset.
    fn records(&self, batch: &ConsumedBatch, end: i64) -> impl Iterator<Item = (Key, Option<Row>)> {
        let readable = batch.records().map_while(move |record| match record {
            Ok(record) if record.offset < end => Some(record),
            Ok(_) => None,
            Err(error) => {
                tracing::warn!(%error, partition = %batch.topic_partition(), "a batch is damaged: a query goes on behind it");
                None
            }
        });
        readable.filter_map(move |record| {
            self.counts.read.fetch_add(1, Ordering::Relaxed);
            self.reader.read(batch.partition(), record)
        })
    }
}

/// Waits for records. There are none if the topic cannot be read at the moment.
async fn poll(consumer: &Consumer, patience: Duration) -> Polled {
    match consumer.poll(patience).await {
        Ok(polled) => polled,
        Err(error) => {
            tracing::warn!(%error, "a topic cannot be read for a query");
            tokio::time::sleep(PAUSE).await;
            Polled::default()
        }
    }
}

/// Removes the partitions that were read up to their ends.
async fn forget_read(consumer: &Consumer, ends: &mut BTreeMap<TopicPartition, i64>) {
    let partitions: Vec<TopicPartition> = ends.keys().cloned().collect();
    for partition in partitions {
        if let Ok(position) = consumer.position(&partition).await
            && position >= ends[&partition]
        {
            ends.remove(&partition);
        }
    }
}
