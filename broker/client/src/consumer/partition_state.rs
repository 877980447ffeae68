//! The fetcher's state for one partition: positions, phase and buffered records.

use std::time::Duration;

use tidemill_protocol::Uuid;

use super::buffered::Buffered;
use crate::OffsetAndMetadata;

/// A position in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    /// Offset of the next record.
    pub(super) offset: i64,
    /// Epoch of the leader that wrote the record before it; -1 if unknown.
    pub(super) epoch: i32,
}

/// The target of an offset reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResetTo {
    /// The first record at or after this timestamp, or `EARLIEST` or `LATEST`.
    Timestamp(i64),
    /// The first record that is at most this old when the request is sent.
    Age(Duration),
}

/// The result that a partition is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FetchPhase {
    /// The group's committed offset.
    AwaitCommitted,
    /// The target offset of a reset.
    AwaitReset(ResetTo),
    /// Records.
    Fetching,
    /// An error was reported to the caller. A seek restarts the partition.
    Stopped,
}

/// One partition.
#[derive(Debug)]
pub(super) struct PartitionState {
    /// Changes with each seek. Responses to requests of an older generation are dropped.
    pub(super) generation: u64,
    pub(super) phase: FetchPhase,
    /// The next record to return from `poll`.
    pub(super) position: Position,
    /// The next record to fetch, after the buffered ones.
    pub(super) fetch: Position,
    /// A request is in flight.
    pub(super) asking: bool,
    /// The next fetch must wait until the buffer is empty.
    pub(super) only_when_drained: bool,
    pub(super) not_before: Duration,
    pub(super) failures: u32,
    pub(super) paused: bool,
    /// Assigned, but the rebalance listener has not been called yet.
    pub(super) held: bool,
    pub(super) buffered: Buffered,
    pub(super) high_watermark: Option<i64>,
    pub(super) last_stable_offset: Option<i64>,
    /// The id of the topic that the position belongs to; zero until it is known.
    pub(super) topic_id: Uuid,
    /// The high watermark of the last fetch since the last seek in which an offset had no record.
    pub(super) compaction_end: Option<i64>,
}

impl Position {
    /// No position yet.
    pub(super) const UNKNOWN: Self = Self { offset: -1, epoch: -1 };

    /// Converts the position into an offset to commit.
    pub(super) fn committable(self) -> OffsetAndMetadata {
        OffsetAndMetadata {
            offset: self.offset,
            leader_epoch: (self.epoch >= 0).then_some(self.epoch),
            metadata: String::new(),
        }
    }
}

impl PartitionState {
    /// Creates a partition without a position.
    pub(super) fn new(generation: u64, phase: FetchPhase, held: bool) -> Self {
        Self {
            generation,
            phase,
            position: Position::UNKNOWN,
            fetch: Position::UNKNOWN,
            asking: false,
            only_when_drained: false,
            not_before: Duration::ZERO,
            failures: 0,
            paused: false,
            held,
            buffered: Buffered::default(),
            high_watermark: None,
            last_stable_offset: None,
            topic_id: Uuid::ZERO,
            compaction_end: None,
        }
    }

    /// Whether the partition may be fetched, given a buffer limit of `limit` bytes.
    pub(super) fn has_room(&self, limit: usize) -> bool {
        !self.paused
            && self.buffered.size_bytes() < limit
            && (!self.only_when_drained || self.buffered.is_empty())
    }

    /// Whether the partition needs a request now. A Fetch is allowed only if `may_fetch`.
    pub(super) fn may_ask(&self, may_fetch: bool) -> bool {
        let waits = match self.phase {
            FetchPhase::Stopped => false,
            FetchPhase::Fetching => may_fetch,
            FetchPhase::AwaitCommitted | FetchPhase::AwaitReset(_) => true,
        };
        waits && !self.asking && !self.held
    }

    /// Begins to fetch at `position`.
    pub(super) fn start_at(&mut self, position: Position) {
        self.phase = FetchPhase::Fetching;
        self.position = position;
        self.fetch = position;
        self.failures = 0;
        self.only_when_drained = false;
    }

    /// Discards buffered records and in-flight requests, and restarts at `position`.
    pub(super) fn restart(&mut self, generation: u64, phase: FetchPhase, position: Position) {
        self.start_at(position);
        self.generation = generation;
        self.phase = phase;
        self.asking = false;
        self.not_before = Duration::ZERO;
        self.topic_id = Uuid::ZERO;
        self.compaction_end = None;
        self.buffered.clear();
    }
}
