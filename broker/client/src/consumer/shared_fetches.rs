//! Deduplicates the fetches of consumers that share connections: identical Fetch requests get the same
//! response.
//!
//! The records at an offset never change, so a response is valid for any consumer. A request joins an
//! identical one in flight, or is served from a cache of recent responses. Empty responses are not cached. A
//! cached response that reached the end of the log may have a stale high watermark, so it is served only
//! while a fetch for the following offset is in flight.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_protocol::{ErrorCode, Uuid};
use tokio::sync::OnceCell;

use super::buffered::fetched_end;
use super::fetch_call::Answers;
use super::fetch_plan::FetchTarget;
use super::fetcher::FetchResult;
use crate::cluster::Metadata;
use crate::config::{ConsumerConfig, IsolationLevel};
use crate::connection::CallError;
use crate::network;

/// Limits on the size and the number of cached responses.
const MAX_CACHED_BYTES: usize = 32 * 1024 * 1024;
const MAX_CACHED_RESPONSES: usize = 256;
/// Cache size for each additional consumer. Few consumers drift apart less, and a single one needs no cache.
const CACHED_BYTES_PER_CONSUMER: usize = 4 * 1024 * 1024;
/// Maximum age of a cached response.
const MAX_AGE: Duration = Duration::from_secs(10);

/// All parameters that a Fetch response depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FetchKey {
    node: i32,
    partitions: Vec<PartitionKey>,
    isolation_level: IsolationLevel,
    /// `fetch.min.bytes`, `fetch.max.bytes` and `max.partition.fetch.bytes`.
    sizes: [u32; 3],
    max_wait: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct PartitionKey {
    topic_id: Uuid,
    /// The generation is zeroed, so that the targets of different consumers compare equal.
    target: FetchTarget,
}

/// The in-flight fetches and cached responses of one cluster.
#[derive(Debug, Default)]
pub(crate) struct SharedFetches {
    in_flight: Mutex<Vec<(FetchKey, Arc<SharedResponse>)>>,
    recent: Mutex<ResponseCache>,
    /// Each participating consumer holds a reference, so the reference count gives their number.
    readers: Arc<()>,
}

type SharedResponse = OnceCell<Result<Answers, CallError>>;

/// Cached responses, oldest first.
#[derive(Debug, Default)]
struct ResponseCache {
    answers: VecDeque<CachedResponse>,
    size_bytes: usize,
}

#[derive(Debug)]
struct CachedResponse {
    asked: PartitionKey,
    isolation_level: IsolationLevel,
    answer: FetchResult,
    /// The offset after the last record.
    end_offset: i64,
    fetched_at: Duration,
}

impl FetchKey {
    /// Creates the key of a fetch. Returns `None` if a topic has no id, because it could have been recreated
    /// with the same name.
    pub(super) fn new(
        config: &ConsumerConfig,
        view: &Metadata,
        node: i32,
        targets: &[FetchTarget],
        max_wait: Duration,
    ) -> Option<Self> {
        let partition = |target: &FetchTarget| {
            let topic_id = view.topic_id(&target.partition.topic);
            let target = FetchTarget { generation: 0, ..target.clone() };
            (!topic_id.is_zero()).then_some(PartitionKey { topic_id, target })
        };
        Some(Self {
            node,
            partitions: targets.iter().map(partition).collect::<Option<_>>()?,
            isolation_level: config.isolation_level,
            sizes: [config.fetch_min_bytes, config.fetch_max_bytes, config.max_partition_fetch_bytes],
            max_wait,
        })
    }

    /// Whether this fetch starts at the end of a cached response.
    fn follows(&self, known: &CachedResponse) -> bool {
        let is_behind = |asked: &PartitionKey| {
            asked.topic_id == known.asked.topic_id
                && asked.target.partition == known.asked.target.partition
                && asked.target.position.offset == known.end_offset
        };
        self.isolation_level == known.isolation_level && self.partitions.iter().any(is_behind)
    }
}

impl CachedResponse {
    /// Whether the log had more visible records when the response was received.
    fn has_more_records(&self) -> bool {
        let visible_end = match self.isolation_level {
            IsolationLevel::ReadUncommitted => self.answer.high_watermark,
            IsolationLevel::ReadCommitted => self.answer.last_stable_offset,
        };
        self.end_offset < visible_end
    }
}

impl SharedFetches {
    /// Registers a consumer until the returned reference is dropped.
    pub(super) fn reader(&self) -> Arc<()> {
        Arc::clone(&self.readers)
    }

    /// Returns the cache size limit for the current number of consumers.
    fn max_cached_bytes(&self) -> usize {
        // Excludes the requesting consumer and this struct's own reference.
        let others = Arc::strong_count(&self.readers).saturating_sub(2);
        others.saturating_mul(CACHED_BYTES_PER_CONSUMER).min(MAX_CACHED_BYTES)
    }

    /// Returns a cached response or joins an identical in-flight fetch, and otherwise awaits `ask`.
    pub(super) async fn fetch(
        &self,
        fetch_key: FetchKey,
        ask: impl Future<Output = Result<Answers, CallError>>,
    ) -> Result<Answers, CallError> {
        if let Some(known) = self.find(&fetch_key) {
            return Ok(known);
        }
        let answer = self.join(&fetch_key);
        let asking = async {
            let answered = ask.await;
            self.end(&fetch_key, &answered);
            answered
        };
        answer.get_or_init(|| asking).await.clone()
    }

    fn find(&self, fetch_key: &FetchKey) -> Option<Answers> {
        let in_flight = self.in_flight.lock();
        let is_last = |known: &CachedResponse| in_flight.iter().any(|(asked, _)| asked.follows(known));
        self.recent.lock().find(fetch_key, is_last, network::now().monotonic)
    }

    /// Returns the response cell that all identical fetches share until the response arrives.
    fn join(&self, fetch_key: &FetchKey) -> Arc<SharedResponse> {
        let mut in_flight = self.in_flight.lock();
        let known =
            in_flight.iter().find(|(asked, _)| asked == fetch_key).map(|(_, answer)| Arc::clone(answer));
        known.unwrap_or_else(|| {
            let answer = Arc::new(SharedResponse::new());
            in_flight.push((fetch_key.clone(), Arc::clone(&answer)));
            answer
        })
    }

    /// Caches a response and removes its fetch from the in-flight list.
    fn end(&self, fetch_key: &FetchKey, answered: &Result<Answers, CallError>) {
        if let Ok(answers) = answered {
            let max_bytes = self.max_cached_bytes();
            self.recent.lock().add(fetch_key, answers, network::now().monotonic, max_bytes);
        }
        self.in_flight.lock().retain(|(asked, _)| asked != fetch_key);
    }
}

impl ResponseCache {
    /// Returns cached responses only if all partitions of the fetch have one, because a time-ordered join
    /// would otherwise advance in one topic while the others appear empty. `is_last` tells whether a response
    /// still reaches the end of the log.
    fn find(
        &mut self,
        fetch_key: &FetchKey,
        is_last: impl Fn(&CachedResponse) -> bool,
        now: Duration,
    ) -> Option<Answers> {
        while self.answers.front().is_some_and(|oldest| now.saturating_sub(oldest.fetched_at) > MAX_AGE) {
            self.evict_oldest();
        }
        let answer = |asked: &PartitionKey| {
            let is_meant = |known: &&CachedResponse| {
                known.isolation_level == fetch_key.isolation_level && known.asked == *asked
            };
            let known = self.answers.iter().rev().find(is_meant)?;
            let is_current = known.has_more_records() || is_last(known);
            is_current.then(|| (asked.target.partition.clone(), known.answer.clone()))
        };
        fetch_key.partitions.iter().map(answer).collect()
    }

    /// Caches the responses that have records, and evicts down to `max_bytes`.
    fn add(&mut self, fetch_key: &FetchKey, answers: &Answers, fetched_at: Duration, max_bytes: usize) {
        for asked in &fetch_key.partitions {
            let Some(answer) = answers.get(&asked.target.partition) else { continue };
            if answer.code != ErrorCode::None || answer.diverging_end.is_some() {
                continue;
            }
            if let Ok(Some(end)) = fetched_end(&answer.records) {
                self.size_bytes += answer.records.len();
                self.answers.push_back(CachedResponse {
                    asked: asked.clone(),
                    isolation_level: fetch_key.isolation_level,
                    answer: answer.clone(),
                    end_offset: end.next_offset,
                    fetched_at,
                });
            }
        }
        while self.size_bytes > max_bytes || self.answers.len() > MAX_CACHED_RESPONSES {
            self.evict_oldest();
        }
    }

    fn evict_oldest(&mut self) {
        if let Some(oldest) = self.answers.pop_front() {
            self.size_bytes -= oldest.answer.records.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use bytes::Bytes;
    use tidemill_protocol::records::{BatchBuilder, BatchOptions};

    use super::super::partition_state::Position;
    use super::*;
    use crate::TopicPartition;

    fn fetch_key(topic_id: u8, offset: i64) -> FetchKey {
        let target = FetchTarget {
            partition: TopicPartition::new("t", 0),
            generation: 0,
            position: Position { offset, epoch: -1 },
            leader_epoch: 0,
        };
        FetchKey {
            node: 1,
            partitions: vec![PartitionKey { topic_id: Uuid([topic_id; 16]), target }],
            isolation_level: IsolationLevel::ReadUncommitted,
            sizes: [1, 1_000, 1_000],
            max_wait: Duration::ZERO,
        }
    }

    /// A broker that counts how often it is asked and has a record or none.
    async fn ask(asked: &AtomicUsize, has_record: bool) -> Result<Answers, CallError> {
        asked.fetch_add(1, Ordering::Relaxed);
        tokio::task::yield_now().await;
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.try_append(0, None, Some(b"x"), &[]).unwrap();
        let answer = FetchResult {
            code: ErrorCode::None,
            high_watermark: 2,
            last_stable_offset: 2,
            diverging_end: None,
            aborted: Vec::new(),
            records: if has_record { builder.build().unwrap() } else { Bytes::new() },
        };
        Ok(Answers::from([(TopicPartition::new("t", 0), answer)]))
    }

    #[test]
    fn concurrent_identical_fetches_share_one_request() {
        let fetches = SharedFetches::default();
        let asked = AtomicUsize::new(0);
        let fetch = |topic_id, offset| fetches.fetch(fetch_key(topic_id, offset), ask(&asked, false));
        let answers =
            network::block_on(async { tokio::join!(fetch(1, 5), fetch(1, 5), fetch(1, 6), fetch(2, 5)) });
        assert!(answers.0.is_ok() && answers.1.is_ok() && answers.2.is_ok() && answers.3.is_ok());
        assert_eq!(asked.load(Ordering::Relaxed), 3);
        assert!(fetches.in_flight.lock().is_empty());
    }

    #[test]
    fn responses_with_records_are_cached_and_empty_ones_are_not() {
        let fetches = SharedFetches::default();
        let asked = AtomicUsize::new(0);
        let _readers = [(); 2].map(|()| fetches.reader());
        for (offset, has_record, expected) in [(5, true, 1), (5, true, 1), (6, false, 2), (6, false, 3)] {
            let fetched = fetches.fetch(fetch_key(1, offset), ask(&asked, has_record));
            let answers = network::block_on(fetched).unwrap();
            assert_eq!(answers.values().all(|answer| !answer.records.is_empty()), has_record);
            assert_eq!(asked.load(Ordering::Relaxed), expected, "at {offset}");
        }
    }

    #[test]
    fn nothing_is_cached_for_a_single_consumer() {
        let fetches = SharedFetches::default();
        let asked = AtomicUsize::new(0);
        let fetch = || network::block_on(fetches.fetch(fetch_key(1, 5), ask(&asked, true))).is_ok();
        let _one = fetches.reader();
        assert!(fetch() && fetch());
        assert_eq!(asked.load(Ordering::Relaxed), 2);
        let _other = fetches.reader();
        assert!(fetch() && fetch());
        assert_eq!(asked.load(Ordering::Relaxed), 3);
    }

    #[test]
    fn the_log_tail_is_served_only_while_the_next_fetch_is_in_flight() {
        let fetches = SharedFetches::default();
        let _readers = [(); 2].map(|()| fetches.reader());
        let mut answers = network::block_on(ask(&AtomicUsize::new(0), true)).unwrap();
        answers.values_mut().for_each(|answer| answer.high_watermark = 1);
        fetches.end(&fetch_key(1, 0), &Ok(answers));
        assert!(fetches.find(&fetch_key(1, 0)).is_none());
        drop(fetches.join(&fetch_key(1, 1)));
        assert!(fetches.find(&fetch_key(1, 0)).is_some());
    }

    #[test]
    fn the_cache_is_bounded_by_count_and_age() {
        let mut recent = ResponseCache::default();
        let answers = network::block_on(ask(&AtomicUsize::new(0), true)).unwrap();
        for offset in 0..=MAX_CACHED_RESPONSES as i64 {
            recent.add(&fetch_key(1, offset), &answers, Duration::ZERO, MAX_CACHED_BYTES);
        }
        assert_eq!(recent.answers.len(), MAX_CACHED_RESPONSES);
        let mut is_known = |offset, now| recent.find(&fetch_key(1, offset), |_| false, now).is_some();
        assert!(!is_known(0, Duration::ZERO));
        assert!(is_known(1, Duration::ZERO));
        assert!(!is_known(1, MAX_AGE * 2));
        assert_eq!(recent.size_bytes, 0);
    }
}
