//! The consumer's state machine for positions, offset resets and fetching.
//!
//! ```text
//!              committed offset          reset to an end or a time
//! assigned ──> AwaitCommitted ─────────> AwaitReset ──┐
//!                    │ found                          │ found
//!                    └────────────> Fetching <────────┘        OFFSET_OUT_OF_RANGE: back to AwaitReset
//! ```
//!
//! Each broker has at most one Fetch in flight, which includes every partition that it leads and whose buffer
//! has room. Fetching runs ahead of polling, so a partition has a poll position and, after the buffered
//! records, a fetch position. Requests carry the partition's generation; a seek starts a new generation, and
//! stale responses are dropped.
//!
//! An idle partition makes the broker hold the Fetch until a record arrives. A partition that was omitted
//! because its buffer is full could run empty meanwhile, so such a Fetch waits only for
//! [`MAX_WAIT_WITH_FULL_BUFFERS`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use tidemill_environment::{Now, SeededRandom};
use tidemill_protocol::ErrorCode;

use super::buffered::{AbortedTransaction, ReadOptions};
use super::errors::PollError;
use super::fetch_plan::{FetchEffect, FetchPlan};
use super::partition_state::{FetchPhase, PartitionState, Position, ResetTo};
use super::polled::ConsumedBatch;
use crate::cluster::Metadata;
use crate::config::{AutoOffsetReset, ConsumerConfig};
use crate::connection::Backoff;
use crate::list_offsets::{EARLIEST, LATEST};
use crate::{OffsetAndMetadata, TopicPartition};

/// Maximum wait of a Fetch that omits partitions with buffered records.
const MAX_WAIT_WITH_FULL_BUFFERS: Duration = Duration::from_millis(10);
/// Maximum number of errors queued for `poll`.
const MAX_WAITING_ERRORS: usize = 1_000;

/// The result for one partition of a Fetch response.
#[derive(Debug, Clone)]
pub(super) struct FetchResult {
    pub(super) code: ErrorCode,
    pub(super) high_watermark: i64,
    pub(super) last_stable_offset: i64,
    /// End offset of the position's leader epoch, if the log was truncated below the fetch position.
    pub(super) diverging_end: Option<i64>,
    pub(super) aborted: Vec<AbortedTransaction>,
    pub(super) records: Bytes,
}

/// Settings of the state machine.
#[derive(Debug, Clone)]
pub(super) struct FetcherSettings {
    pub(super) reset: AutoOffsetReset,
    pub(super) partition_bytes: usize,
    pub(super) buffer_bytes: usize,
    pub(super) max_wait: Duration,
    pub(super) read: ReadOptions,
    pub(super) backoff: Backoff,
}

impl FetcherSettings {
    /// Extracts the settings from a consumer configuration.
    pub(super) fn of(config: &ConsumerConfig, backoff: Backoff) -> Self {
        Self {
            reset: config.auto_offset_reset,
            partition_bytes: config.max_partition_fetch_bytes as usize,
            buffer_bytes: usize::try_from(config.fetch_buffer_bytes).unwrap_or(usize::MAX),
            max_wait: config.fetch_max_wait,
            read: ReadOptions { check_crcs: config.check_crcs, isolation_level: config.isolation_level },
            backoff,
        }
    }
}

/// The state machine.
#[derive(Debug)]
pub(super) struct Fetcher {
    pub(super) settings: FetcherSettings,
    pub(super) partitions: BTreeMap<TopicPartition, PartitionState>,
    pub(super) busy_nodes: BTreeSet<i32>,
    pub(super) next_generation: u64,
    /// Partitions in the order in which polls serve them.
    pub(super) turn: VecDeque<TopicPartition>,
    pub(super) errors: VecDeque<PollError>,
    pub(super) random: SeededRandom,
    /// See [`Consumer::report_lost_positions`](crate::Consumer::report_lost_positions).
    pub(super) reports_lost_positions: bool,
    /// Set when `take` removes bytes from a buffer, even those of an aborted transaction. More may then be fetched.
    pub(super) has_freed_room: bool,
}

impl Fetcher {
    /// Creates a fetcher without partitions.
    pub(super) fn new(settings: FetcherSettings, random: SeededRandom) -> Self {
        Self {
            settings,
            partitions: BTreeMap::new(),
            busy_nodes: BTreeSet::new(),
            next_generation: 0,
            turn: VecDeque::new(),
            errors: VecDeque::new(),
            random,
            reports_lost_positions: false,
            has_freed_room: false,
        }
    }

    /// Adds a partition; with `use_committed` its position is the committed offset, if there is one.
    pub(super) fn add(&mut self, partition: TopicPartition, use_committed: bool, held: bool) {
        if self.partitions.contains_key(&partition) {
            return;
        }
        let generation = self.new_generation();
        let phase = if use_committed { FetchPhase::AwaitCommitted } else { self.initial_reset(&partition) };
        self.turn.push_back(partition.clone());
        self.partitions.insert(partition, PartitionState::new(generation, phase, held));
    }

    /// Removes a partition.
    pub(super) fn remove(&mut self, partition: &TopicPartition) {
        self.partitions.remove(partition);
        self.turn.retain(|known| known != partition);
        self.forget_position_errors(partition);
    }

    /// Allows fetching of newly assigned partitions, after the rebalance listener has seen them.
    pub(super) fn release_held(&mut self) {
        self.partitions.values_mut().for_each(|partition| partition.held = false);
    }

    /// Returns the partitions.
    pub(super) fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions.keys()
    }

    /// Sets the position.
    pub(super) fn seek(&mut self, partition: &TopicPartition, position: Position) -> bool {
        self.restart(partition, FetchPhase::Fetching, position)
    }

    /// Sets the position to the offset of `timestamp` (or one of Kafka's special values).
    pub(super) fn seek_to_time(&mut self, partition: &TopicPartition, timestamp: i64) -> bool {
        self.restart(partition, FetchPhase::AwaitReset(ResetTo::Timestamp(timestamp)), Position::UNKNOWN)
    }

    /// Pauses or resumes.
    pub(super) fn set_paused(&mut self, partition: &TopicPartition, paused: bool) -> bool {
        self.partitions.get_mut(partition).map(|state| state.paused = paused).is_some()
    }

    /// Returns the paused partitions.
    pub(super) fn paused(&self) -> Vec<TopicPartition> {
        let paused = self.partitions.iter().filter(|(_, state)| state.paused);
        paused.map(|(partition, _)| partition.clone()).collect()
    }

    /// Returns the position; `Some(None)` if it is not known yet, `None` if the partition is not assigned.
    pub(super) fn position(&self, partition: &TopicPartition) -> Option<Option<Position>> {
        let state = self.partitions.get(partition)?;
        Some((state.position.offset >= 0).then_some(state.position))
    }

    /// Returns the offsets to commit for all polled records.
    pub(super) fn consumed(&self) -> BTreeMap<TopicPartition, OffsetAndMetadata> {
        let known = self.partitions.iter().filter(|(_, state)| state.position.offset >= 0);
        known.map(|(partition, state)| (partition.clone(), state.position.committable())).collect()
    }

    /// Returns the high watermark or, with `read_committed`, the last stable offset, as of the last fetch.
    pub(super) fn visible_end(&self, partition: &TopicPartition) -> Option<i64> {
        let state = self.partitions.get(partition)?;
        match self.settings.read.isolation_level {
            crate::IsolationLevel::ReadUncommitted => state.high_watermark,
            crate::IsolationLevel::ReadCommitted => state.last_stable_offset,
        }
    }

    /// Removes the oldest queued error.
    pub(super) fn take_error(&mut self) -> Option<PollError> {
        self.errors.pop_front()
    }

    /// Queues an error for `poll`.
    pub(super) fn report(&mut self, error: PollError) {
        if self.errors.len() < MAX_WAITING_ERRORS {
            self.errors.push_back(error);
        }
    }

    /// Returns the requests to send now, and the time at which to drain again at the latest.
    pub(super) fn drain(&mut self, now: Now, view: &Metadata) -> (Vec<FetchEffect>, Option<Duration>) {
        if self.reports_lost_positions {
            self.stop_recreated_topics(view);
        }
        let max_wait = self.settings.max_wait;
        let mut plan = FetchPlan { now_ms: now.wall_ms, max_wait, ..FetchPlan::default() };
        let is_below_limit = |is_counted: fn(&&PartitionState) -> bool| {
            let counted = self.partitions.values().filter(is_counted);
            counted.map(|state| state.buffered.size_bytes()).sum::<usize>() < self.settings.buffer_bytes
        };
        let has_room = is_below_limit(|_| true);
        let has_room_without_paused = has_room || is_below_limit(|state| !state.paused && !state.held);
        for (partition, state) in &mut self.partitions {
            // The records of paused partitions, which no poll takes, must not starve one with an empty buffer.
            let fits = has_room || (has_room_without_paused && state.buffered.is_empty());
            let may_fetch = fits && state.has_room(self.settings.partition_bytes);
            if !state.may_ask(may_fetch) {
                if !state.asking && !state.buffered.is_empty() {
                    plan.max_wait = max_wait.min(MAX_WAIT_WITH_FULL_BUFFERS);
                }
                continue;
            }
            if state.not_before > now.monotonic {
                plan.wake_no_later_than(state.not_before);
                continue;
            }
            plan.add(partition, state, view, &self.busy_nodes);
        }
        for targets in plan.fetches.values() {
            self.mark_asking(targets.iter().map(|target| &target.partition));
        }
        for targets in plan.resets.values() {
            self.mark_asking(targets.iter().map(|target| &target.partition));
        }
        self.mark_asking(plan.committed.iter().map(|(partition, _)| partition));
        self.busy_nodes.extend(plan.fetches.keys());
        (plan.effects(), plan.wake_at)
    }

    /// Stops each partition whose position belongs to an earlier topic of the same name.
    fn stop_recreated_topics(&mut self, view: &Metadata) {
        let mut recreated = Vec::new();
        for (partition, state) in &mut self.partitions {
            let id = view.topic_id(&partition.topic);
            if state.phase != FetchPhase::Fetching || id.is_zero() {
                continue;
            }
            if state.topic_id.is_zero() {
                state.topic_id = id;
            } else if state.topic_id != id {
                recreated.push((partition.clone(), state.position));
            }
        }
        for (partition, position) in recreated {
            self.restart(&partition, FetchPhase::Stopped, position);
            self.report(PollError::OffsetOutOfRange { partition, offset: position.offset });
        }
    }

    /// Takes at most `max_records` buffered records, in whole batches where possible.
    pub(super) fn take(&mut self, max_records: usize) -> Result<Vec<ConsumedBatch>, PollError> {
        let mut batches = Vec::new();
        let mut left = max_records;
        for _ in 0..self.turn.len() {
            let Some(partition) = self.turn.front().cloned() else {
                break;
            };
            self.take_from(&partition, &mut left, &mut batches)?;
            self.turn.rotate_left(1);
            if left == 0 {
                break;
            }
        }
        Ok(batches)
    }

    fn take_from(
        &mut self,
        partition: &TopicPartition,
        left: &mut usize,
        batches: &mut Vec<ConsumedBatch>,
    ) -> Result<(), PollError> {
        let read = self.settings.read;
        let Some(state) = self.partitions.get_mut(partition) else {
            return Ok(());
        };
        if state.paused || state.held || state.phase != FetchPhase::Fetching {
            return Ok(());
        }
        while *left > 0 && !state.buffered.is_empty() {
            self.has_freed_room = true;
            match state.buffered.take(partition, state.position.offset, *left, read) {
                Ok(None) => break,
                Ok(Some(batch)) => {
                    state.position = Position { offset: batch.end_offset, epoch: batch.leader_epoch };
                    *left -= batch.len().min(*left);
                    if !batch.is_empty() {
                        batches.push(batch);
                    }
                }
                Err(source) => {
                    // Invalidate the in-flight fetch, which would return records after the corrupt batch.
                    let position = state.position;
                    self.restart(partition, FetchPhase::Fetching, position);
                    if !batches.is_empty() {
                        // Return the valid records first. The next poll reports the corruption.
                        return Ok(());
                    }
                    let partition = partition.clone();
                    let offset = position.offset;
                    return Err(PollError::Corrupt { partition, offset, source });
                }
            }
        }
        Ok(())
    }

    fn restart(&mut self, partition: &TopicPartition, phase: FetchPhase, position: Position) -> bool {
        let generation = self.new_generation();
        let Some(state) = self.partitions.get_mut(partition) else {
            return false;
        };
        state.restart(generation, phase, position);
        self.forget_position_errors(partition);
        true
    }

    /// Drops the queued errors about a position that the partition no longer has.
    fn forget_position_errors(&mut self, partition: &TopicPartition) {
        self.errors.retain(|error| error.invalid_position() != Some(partition));
    }

    fn mark_asking<'a>(&mut self, partitions: impl Iterator<Item = &'a TopicPartition>) {
        for partition in partitions {
            if let Some(state) = self.partitions.get_mut(partition) {
                state.asking = true;
            }
        }
    }

    fn new_generation(&mut self) -> u64 {
        self.next_generation += 1;
        self.next_generation
    }

    fn initial_reset(&mut self, partition: &TopicPartition) -> FetchPhase {
        self.initial_reset_phase().unwrap_or_else(|| {
            self.report(PollError::NoOffset { partition: partition.clone() });
            FetchPhase::Stopped
        })
    }

    /// Returns the phase that `auto.offset.reset` selects, or `None` for `none`.
    pub(super) fn initial_reset_phase(&self) -> Option<FetchPhase> {
        match self.settings.reset {
            AutoOffsetReset::Earliest => Some(FetchPhase::AwaitReset(ResetTo::Timestamp(EARLIEST))),
            AutoOffsetReset::Latest => Some(FetchPhase::AwaitReset(ResetTo::Timestamp(LATEST))),
            AutoOffsetReset::ByDuration(age) => Some(FetchPhase::AwaitReset(ResetTo::Age(age))),
            AutoOffsetReset::None => None,
        }
    }
}
