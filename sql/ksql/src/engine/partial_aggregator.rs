//! Pre-aggregates rows before the repartition topic, so that a group needs as little as one record there per
//! commit.
//!
//! ```text
//! rows -> buffer (per group: a single row, or a partial aggregate) -> repartition topic -> table state
//! ```
//!
//! Rows are buffered only while the input has a backlog. Every commit flushes the buffer, so it needs no
//! recovery.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tidemill_sql_core::row_encoding::write_all;
use tidemill_sql_core::value::{Row, memory_bytes};
use tidemill_streams::{Header, Headers, Record};

use super::aggregate::{Aggregator, GroupState};
use super::key::Key;

/// Larger rows are not pre-aggregated: a partial aggregate may hold values of several rows and exceed the
/// record size limit.
const LARGE_BYTES: usize = 64 * 1024;
/// After a flush in which few rows shared a group, this many rows bypass the buffer for each row that was
/// flushed. High-cardinality input therefore spends almost no time on lookups.
const BYPASS_ROWS: usize = 63;
/// A run (a batch of input records) with fewer rows indicates that there is no backlog, so the buffer is
/// flushed immediately.
const LONG_RUN: usize = 256;
/// Limit on one buffer, in bytes. Above it, the buffer is flushed at the end of the run.
const MAX_BYTES: usize = 8 << 20;
/// Process-wide limit on pre-aggregation buffers, in bytes. Above it, the next query to check flushes its
/// buffer.
const MAX_TOTAL_BYTES: usize = 64 << 20;

/// The total size of all pre-aggregation buffers in this process.
static TOTAL_BYTES: AtomicUsize = AtomicUsize::new(0);

struct BufferedGroup {
    /// Holds the first row of the group until a second one arrives.
    record: Record<Key, Row>,
    /// The partial aggregate, once the group has more than one row.
    state: Option<GroupState>,
    /// Memory used by the row or state, and the headers.
    size_bytes: usize,
}

/// The pre-aggregation buffer of one task.
pub(super) struct PartialAggregator {
    aggregator: Arc<Aggregator>,
    groups: Vec<BufferedGroup>,
    /// Indexes into `groups`, by serialized key.
    places: HashMap<Box<[u8]>, usize>,
    key_bytes: Vec<u8>,
    /// Rows added since the last flush.
    rows: usize,
    /// Rows added in the current run.
    run_rows: usize,
    /// Memory used by the buffer.
    size_bytes: usize,
    /// The part of `size_bytes` already included in the process-wide total.
    counted_bytes: usize,
    /// The number of further rows that bypass the buffer.
    bypass: usize,
}

impl PartialAggregator {
    pub(super) fn new(aggregator: Arc<Aggregator>) -> Self {
        Self {
            aggregator,
            groups: Vec::new(),
            places: HashMap::new(),
            key_bytes: Vec::new(),
            rows: 0,
            run_rows: 0,
            size_bytes: 0,
            counted_bytes: 0,
            bypass: 0,
        }
    }

    /// Buffers a row that has its grouping key, or returns it if the caller must forward it immediately.
    pub(super) fn take(&mut self, record: Record<Key, Row>) -> Option<Record<Key, Row>> {
        if self.bypass > 0 {
            self.bypass -= 1;
            return Some(record);
        }
        self.rows += 1;
        self.run_rows += 1;
        self.key_bytes.clear();
        write_all(record.key.columns.as_deref().unwrap_or_default(), &mut self.key_bytes);
        let row_bytes = memory_bytes(&record.value) + headers_bytes(&record.headers);
        let is_large = row_bytes > LARGE_BYTES;
        let place = self.places.get(self.key_bytes.as_slice()).copied().filter(|_| !is_large);
        let Some(place) = place else {
            // Rows after a large row start a new entry, which preserves the order within the group.
            if is_large {
                self.places.remove(self.key_bytes.as_slice());
            } else {
                self.places.insert(self.key_bytes.as_slice().into(), self.groups.len());
            }
            self.groups.push(BufferedGroup { record, state: None, size_bytes: row_bytes });
            self.size_bytes += size_of::<BufferedGroup>() + row_bytes + self.key_bytes.len();
            return None;
        };
        let BufferedGroup { record: group, state, size_bytes } = &mut self.groups[place];
        let before = match state.take() {
            Some(state) => state,
            // The partial aggregate replaces the first row.
            None => self.aggregator.add(&std::mem::take(&mut group.value), self.aggregator.initial()),
        };
        let partial = self.aggregator.add(&record.value, before);
        self.size_bytes -= *size_bytes;
        *size_bytes = memory_bytes(&partial) + headers_bytes(&record.headers);
        self.size_bytes += *size_bytes;
        *state = Some(partial);
        group.timestamp = group.timestamp.max(record.timestamp);
        // The result keeps the headers of the last row, as it does without pre-aggregation.
        group.headers = record.headers;
        None
    }

    /// Ends a run and returns whether the buffer must be flushed now.
    pub(super) fn should_flush(&mut self) -> bool {
        let is_short = std::mem::take(&mut self.run_rows) < LONG_RUN;
        is_short || self.size_bytes > MAX_BYTES || self.count_bytes() > MAX_TOTAL_BYTES
    }

    /// Adds the current size of the buffer to the process-wide total, and returns that total.
    fn count_bytes(&mut self) -> usize {
        let before = std::mem::replace(&mut self.counted_bytes, self.size_bytes);
        let total = TOTAL_BYTES.fetch_add(self.size_bytes, Ordering::Relaxed) + self.size_bytes;
        TOTAL_BYTES.fetch_sub(before, Ordering::Relaxed);
        total - before
    }

    /// Drains the buffer, in the order of each group's first row.
    pub(super) fn take_groups(&mut self) -> impl Iterator<Item = Record<Key, Row>> {
        if self.groups.len() * 4 > self.rows * 3 {
            self.bypass = self.rows * BYPASS_ROWS;
        }
        self.rows = 0;
        self.size_bytes = 0;
        self.count_bytes();
        // Replacing the map frees its memory.
        self.places = HashMap::new();
        let aggregator = &self.aggregator;
        std::mem::take(&mut self.groups).into_iter().map(move |BufferedGroup { record, state, .. }| {
            match state {
                Some(state) => record.with_value(aggregator.encode_partial(state)),
                None => record,
            }
        })
    }
}

impl Drop for PartialAggregator {
    fn drop(&mut self) {
        self.size_bytes = 0;
        self.count_bytes();
    }
}

/// Estimates the memory used by headers, in bytes.
fn headers_bytes(headers: &Headers) -> usize {
    let header_bytes = |header: &Header| {
        size_of::<Header>() + header.key.len() + header.value.as_ref().map_or(0, |value| value.len())
    };
    headers.as_slice().iter().map(header_bytes).sum()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;
    use serde_json::json;
    use tidemill_streams::serde::{bytes, nullable};
    use tidemill_streams::{RunSize, TestDriverOptions, TopologyTestDriver};

    use super::*;
    use crate::analyzer::testing::first_query;
    use crate::engine::{Problems, queryable_topology};

    const SOURCE: &str =
        "CREATE STREAM s (b STRING, a BIGINT, d DOUBLE) WITH (kafka_topic='s', value_format='JSON');";
    const COUNT: &str = "CREATE TABLE t AS SELECT b, COUNT(*) AS n FROM s GROUP BY b;";
    const ALL: &str = "CREATE TABLE t AS SELECT b, COUNT(*) AS n, COUNT(a) AS known, COUNT_DISTINCT(a) AS different, SUM(a) AS total, \
         MIN(a) AS least, MAX(a) AS most, AVG(a) AS mean, EARLIEST_BY_OFFSET(a) AS earliest, LATEST_BY_OFFSET(a, FALSE) AS latest \
         FROM s GROUP BY b;";

    /// Columns `b` and `a`, and a timestamp.
    type Given = (Option<String>, Option<i64>, i64);

    /// Runs a query over the rows of each commit in turn. Returns the records of its sink topic, sorted by
    /// key, and the number of records in its repartition topic.
    fn run(
        query: &str,
        pre_aggregates: bool,
        commits: &[Vec<Given>],
        run_size: RunSize,
    ) -> (Vec<String>, usize) {
        let query = first_query(&format!("{SOURCE} {query}"));
        let shared = Arc::default();
        let server = Some((&shared, pre_aggregates));
        let (topology, _) = queryable_topology(Problems::of("CTAS_T_1"), &query, false, server).unwrap();
        let options = TestDriverOptions { run_size, ..TestDriverOptions::default() };
        let driver = TopologyTestDriver::with_options(&topology, options).unwrap();
        let record = |(b, a, timestamp): &Given| {
            let value = json!({ "B": b, "A": a, "D": a }).to_string();
            let headers = Headers::default().with("row", format!("{a:?}@{timestamp}"));
            Record::new(None::<Bytes>, Some(Bytes::from(value)), *timestamp).with_headers(headers)
        };
        for rows in commits {
            let input = driver.input_topic("s", nullable(bytes()), nullable(bytes()));
            input.pipe_queued(rows.iter().map(record).collect()).unwrap();
        }
        let read = |topic: &str| -> Vec<Record<Option<Bytes>, Option<Bytes>>> {
            driver.output_topic(topic, nullable(bytes()), nullable(bytes())).read_records().unwrap()
        };
        let text = |record: Record<Option<Bytes>, Option<Bytes>>| {
            format!("{:?} {:?} @{} {:?}", record.key, record.value, record.timestamp, record.headers)
        };
        let mut table: Vec<String> = read("T").into_iter().map(text).collect();
        table.sort_unstable();
        (table, read("test-driver-rows-repartition").len())
    }

    fn of_group(group: &str, count: i64) -> Vec<Given> {
        (0..count).map(|number| (Some(group.to_owned()), Some(number), number)).collect()
    }

    #[test]
    fn rows_are_pre_aggregated_only_if_the_result_is_unaffected() {
        let cases = [
            (COUNT, true, 1),
            (ALL, true, 1),
            (COUNT, false, 5),
            ("CREATE TABLE t AS SELECT b, COUNT(*) AS n, SUM(d) AS total FROM s GROUP BY b;", true, 5),
            (
                "CREATE TABLE t AS SELECT b, COUNT(*) AS n FROM s WINDOW SESSION (1 SECOND) GROUP BY b;",
                true,
                5,
            ),
        ];
        for (query, pre_aggregates, expected) in cases {
            let (_, records) = run(query, pre_aggregates, &[of_group("x", 5)], RunSize::AtMost(100));
            assert_eq!(records, expected, "{query} {pre_aggregates}");
        }
    }

    #[test]
    fn buffer_is_kept_across_long_runs_within_the_memory_limit() {
        let twice = |group: fn(usize) -> String| -> Vec<Given> {
            (0..2 * LONG_RUN).map(|number| (Some(group(number % LONG_RUN)), None, 0)).collect()
        };
        let few_bytes = twice(|number| number.to_string());
        let many_bytes = twice(|number| format!("{number:>32768}"));
        for (rows, run_size, expected) in [
            (&few_bytes, LONG_RUN, LONG_RUN),
            (&few_bytes, LONG_RUN - 1, 2 * LONG_RUN),
            (&many_bytes, LONG_RUN, 2 * LONG_RUN),
        ] {
            let commits = std::slice::from_ref(rows);
            let (_, records) = run(COUNT, true, commits, RunSize::AtMost(run_size));
            assert_eq!(records, expected, "in runs of {run_size}");
        }
    }

    #[test]
    fn buffer_spanning_several_runs_is_flushed_at_each_commit() {
        const GROUPS: usize = 100;
        let rows = (0..4 * LONG_RUN).zip(0..);
        let rows = rows.map(|(row, number)| (Some((row % GROUPS).to_string()), Some(number), number % 7));
        let rows: Vec<Given> = rows.collect();
        let commits = [rows.clone(), rows];
        let (table, records) = run(ALL, true, &commits, RunSize::AtMost(LONG_RUN));
        assert_eq!(records, 2 * GROUPS);
        assert_eq!(table, run(ALL, false, &commits, RunSize::AtMost(1)).0);
    }

    #[test]
    fn rows_bypass_the_buffer_after_a_flush_of_distinct_groups() {
        let different = ["v", "w", "x", "y"].map(|group| of_group(group, 1)).concat();
        let commits = [different, of_group("x", 300)];
        let (table, records) = run(COUNT, true, &commits, RunSize::AtMost(1_000));
        assert_eq!(records, 4 + 4 * BYPASS_ROWS + 1);
        assert_eq!(table, run(COUNT, false, &commits, RunSize::AtMost(1)).0);
    }

    #[test]
    fn large_rows_are_not_pre_aggregated() {
        const LATEST: &str = "CREATE TABLE t AS SELECT SUBSTRING(b, 1, 1) AS x, LATEST_BY_OFFSET(a) \
             AS latest FROM s GROUP BY SUBSTRING(b, 1, 1);";
        let rows = [1, 1, LARGE_BYTES, 1, 1].into_iter().zip(0..);
        let rows = rows.map(|(length, number)| (Some("x".repeat(length)), Some(number), number));
        let commits = [rows.collect::<Vec<Given>>()];
        let (table, records) = run(LATEST, true, &commits, RunSize::AtMost(1_000));
        assert_eq!(records, 3, "rows after the large row must not merge with rows before it");
        assert_eq!(table, run(LATEST, false, &commits, RunSize::AtMost(1)).0);
    }

    fn rows() -> impl Strategy<Value = Vec<Given>> {
        let group = prop::option::weighted(0.9, "[abc]");
        prop::collection::vec((group, prop::option::weighted(0.8, -9_i64..9), 0_i64..50), 1..60)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn pre_aggregation_does_not_change_the_table(first in rows(), second in rows(), seed in any::<u64>()) {
            let commits = [first, second];
            let (expected, _) = run(ALL, false, &commits, RunSize::AtMost(1));
            let (table, _) = run(ALL, true, &commits, RunSize::Random(seed));
            prop_assert_eq!(table, expected);
        }
    }
}
