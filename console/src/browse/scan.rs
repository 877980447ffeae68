//! Reads ranges of offsets forwards, backwards or without end, and sends the selected records to the browser.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tidemill_client::{Consumer, ConsumerConfig, TopicPartition};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::ranking::{Ranking, TopicEnd};
use super::record::{Selection, Selector};
use crate::error::{ApiError, ApiResult, blocking};
use crate::session::User;

pub(super) type Ranges = BTreeMap<TopicPartition, Range<i64>>;

const SETTINGS: [(&str, &str); 6] = [
    ("isolation.level", "read_committed"),
    ("auto.offset.reset", "earliest"),
    ("allow.auto.create.topics", "false"),
    ("fetch.max.bytes", "1048576"),
    ("fetch.max.wait.ms", "100"),
    ("max.poll.records", "500"),
];
const POLL: Duration = Duration::from_millis(200);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);
/// A search ends after this time without progress, as it does before the records of an open transaction.
const PATIENCE: Duration = Duration::from_secs(5);
/// A live tail that is further behind skips to the end of the partition.
const MAX_LIVE_LAG: i64 = 10_000;

pub(super) struct Scan {
    consumer: Consumer,
    selector: Arc<Selector>,
    limit: usize,
    lines: mpsc::Sender<String>,
    /// The offsets that the current pass has yet to read.
    left: Ranges,
    /// Offsets, in all passes.
    scanned: i64,
    total: i64,
    skipped: i64,
    reported: Instant,
    advanced: Instant,
    /// Whether a pass has ended before its last offset.
    is_incomplete: bool,
}

impl Scan {
    pub(super) async fn connect(
        user: Arc<User>,
        selector: Selector,
        limit: usize,
        lines: mpsc::Sender<String>,
    ) -> ApiResult<Self> {
        let connect = move || {
            ConsumerConfig::from_properties(&user.properties(&SETTINGS))
                .and_then(Consumer::connect)
                .map_err(ApiError::upstream)
        };
        let consumer = blocking(connect).await?;
        let selector = Arc::new(selector);
        let now = Instant::now();
        let left = Ranges::new();
        Ok(Self {
            consumer,
            selector,
            limit,
            lines,
            left,
            scanned: 0,
            total: 0,
            skipped: 0,
            reported: now,
            advanced: now,
            is_incomplete: false,
        })
    }

    /// Sends the first matches.
    pub(super) async fn forward(&mut self, ranges: Ranges) -> ApiResult<()> {
        let mut ranking = Ranking::new(TopicEnd::Oldest, ranges.len(), self.limit);
        self.total = size(&ranges);
        self.begin(ranges)?;
        while self.goes_on() {
            ranking.add(self.poll().await?);
            let finished = self.left.extract_if(.., |partition, _| !ranking.needs(partition.partition));
            let finished: Vec<_> = finished.map(|(partition, _)| partition).collect();
            self.consumer.pause(&finished).map_err(ApiError::upstream)?;
            self.send_ranking(&mut ranking, false).await;
        }
        self.send_ranking(&mut ranking, true).await;
        Ok(())
    }

    /// Sends the last matches. It reads ever larger windows from the end of the partitions that may still have some.
    pub(super) async fn newest(&mut self, mut ranges: Ranges) -> ApiResult<()> {
        let mut ranking = Ranking::new(TopicEnd::Newest, ranges.len(), self.limit);
        let mut window = i64::try_from(self.limit).unwrap_or(i64::MAX);
        self.total = size(&ranges);
        while size(&ranges) > 0 {
            let take_last = |(partition, range): (&TopicPartition, &mut Range<i64>)| {
                let last = range.start.max(range.end.saturating_sub(window))..range.end;
                range.end = last.start;
                (partition.clone(), last)
            };
            self.begin(ranges.iter_mut().map(take_last).collect())?;
            while self.goes_on() {
                ranking.add(self.poll().await?);
                self.send_ranking(&mut ranking, false).await;
            }
            ranges.retain(|partition, _| ranking.needs(partition.partition));
            window = window.saturating_mul(4);
        }
        self.send_ranking(&mut ranking, true).await;
        Ok(())
    }

    /// Sends the matches among the last few records, and then all that arrive.
    pub(super) async fn live(&mut self, ranges: Ranges) -> ApiResult<()> {
        let recent = i64::try_from(self.limit.div_ceil(ranges.len())).unwrap_or_default();
        self.begin(
            ranges
                .into_iter()
                .map(|(partition, range)| (partition, range.start.max(range.end - recent)..i64::MAX))
                .collect(),
        )?;
        loop {
            let found = self.poll().await?.matches;
            if !found.is_empty() {
                // Paces the browser's rendering.
                tokio::time::sleep(POLL / 4).await;
            }
            self.send(found.into_iter().map(|record| record.line).collect(), false).await;
            for (partition, range) in &mut self.left {
                if let Some(lag) = self.consumer.lag(partition).filter(|lag| *lag > MAX_LIVE_LAG) {
                    range.start += lag;
                    self.skipped += lag;
                    self.consumer.seek(partition, range.start).map_err(ApiError::upstream)?;
                }
            }
        }
    }

    fn begin(&mut self, mut ranges: Ranges) -> ApiResult<()> {
        ranges.retain(|_, range| !range.is_empty());
        let partitions: Vec<_> = ranges.keys().cloned().collect();
        self.consumer.assign(partitions.clone()).map_err(ApiError::upstream)?;
        ranges
            .iter()
            .try_for_each(|(partition, range)| self.consumer.seek(partition, range.start))
            .map_err(ApiError::upstream)?;
        self.left = ranges;
        self.advanced = Instant::now();
        self.consumer.resume(&partitions).map_err(ApiError::upstream)
    }

    fn goes_on(&mut self) -> bool {
        let is_stuck = !self.left.is_empty() && self.advanced.elapsed() > PATIENCE;
        self.is_incomplete |= is_stuck;
        !self.left.is_empty() && !is_stuck
    }

    /// Returns the matches among the next records.
    async fn poll(&mut self) -> ApiResult<Selection> {
        let batches = self.consumer.poll(POLL).await.map_err(ApiError::upstream)?.into_batches();
        let batches: Vec<_> = batches
            .into_iter()
            .filter_map(|batch| Some((self.left.get(batch.topic_partition())?.end, batch)))
            .collect();
        let selector = Arc::clone(&self.selector);
        let select = move || {
            let mut selection = Selection::default();
            batches.iter().try_for_each(|(end, batch)| selector.select(batch, *end, &mut selection))?;
            Ok(selection)
        };
        let found = blocking(select).await?;
        let before = self.scanned;
        for (partition, range) in &mut self.left {
            // The position also passes transaction markers and compacted offsets.
            let position = self
                .consumer
                .position(partition)
                .await
                .map_err(ApiError::upstream)?
                .clamp(range.start, range.end);
            self.scanned += position - std::mem::replace(&mut range.start, position);
            if position == range.end {
                self.consumer.pause(std::slice::from_ref(partition)).map_err(ApiError::upstream)?;
            }
        }
        self.left.retain(|_, range| !range.is_empty());
        if self.scanned > before {
            self.advanced = Instant::now();
        }
        Ok(found)
    }

    /// Sends the matches so far, together with each report of progress.
    async fn send_ranking(&mut self, ranking: &mut Ranking, is_done: bool) {
        if is_done || self.reported.elapsed() >= PROGRESS_INTERVAL {
            let change =
                ranking.take_change().map(|lines| format!("{}\n{lines}", json!({ "replace": true })));
            self.send(change.unwrap_or_default(), is_done).await;
        }
    }

    /// Waits until the browser has taken the previous lines.
    async fn send(&mut self, mut lines: String, is_done: bool) {
        if is_done || self.reported.elapsed() >= PROGRESS_INTERVAL {
            let [scanned, total, skipped] =
                [self.scanned, self.total, self.skipped].map(|count| count.to_string());
            let progress = json!({ "scanned": scanned, "total": total, "skipped": skipped, "isDone": is_done, "isIncomplete": self.is_incomplete });
            lines.push_str(&format!("{}\n", json!({ "progress": progress })));
            self.reported = Instant::now();
        }
        if !lines.is_empty() {
            let begun = Instant::now();
            // The task ends when the channel is closed.
            drop(self.lines.send(lines).await);
            // A slow browser does not use up the patience.
            self.advanced += begun.elapsed();
        }
    }
}

fn size(ranges: &Ranges) -> i64 {
    ranges.values().map(|range| range.end - range.start).fold(0, i64::saturating_add)
}
