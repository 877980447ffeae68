//! Finds the keys of a topic whose last record precedes the marks of a repair.
//!
//! ```text
//! read the topic -> sort (partition, key hash, offset) -> keep the last of each key, if it is before the marks
//!                -> sort (partition, offset) -> read those records -> the task's thread writes their deletes
//! ```
//!
//! The scan runs on its own thread while the task keeps writing. A delete must not follow a record that the scan has
//! missed, so the task's thread notes the keys that it writes in a Bloom filter, and skips those. A key can be in the
//! filter by chance, so a scan that has skipped one is repeated with another filter.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::mpsc::{self, Receiver, SyncSender, TryRecvError};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::sort::Sorter;

use crate::worker::scan::TopicScan;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// 8 MiB, which a million keys fill to 3 %.
const FILTER_BITS: usize = 1 << 26;
/// A portion of stale records is complete at this size.
const PORTION_BYTES: usize = 512 * 1024;
/// The length of a partition and a key hash at the start of a sorted entry.
const KEY_BYTES: usize = 4 + 16;

/// The end offsets of a topic before a repair sent its rows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RepairMarks {
    /// The topic after transforms.
    pub(super) topic: String,
    pub(super) topic_id: Option<String>,
    pub(super) offsets: BTreeMap<i32, i64>,
    /// `TableCheckpoint::losses` at that time.
    pub(super) losses: u32,
}

impl RepairMarks {
    pub(super) fn is_at_start(&self) -> bool {
        self.offsets.values().all(|offset| *offset == 0)
    }
}

/// The last record of a key that was not written again.
pub(super) struct StaleRecord {
    pub(super) partition: i32,
    pub(super) key: Bytes,
    /// `None` for a tombstone.
    pub(super) value: Option<Bytes>,
}

/// The result of asking a scan for records.
pub(super) enum ScanResult {
    Records(Vec<StaleRecord>),
    Nothing,
    /// The scan has ended. It is complete unless it has skipped a key.
    End {
        is_complete: bool,
    },
}

/// A running scan, which ends when this value is dropped.
pub(super) struct StaleKeyScan {
    portions: Receiver<Result<Option<Vec<StaleRecord>>, TaskError>>,
    hasher: RandomState,
    written: Vec<u64>,
    has_skipped: bool,
    _is_wanted: Arc<()>,
}

impl StaleKeyScan {
    /// Starts to scan a log. The producer must have been flushed before it was described.
    pub(super) fn start(
        job: &TaskJob,
        log: TopicLog,
        marks: &RepairMarks,
        finds_tombstones: bool,
    ) -> Result<Self, TaskError> {
        let is_wanted = Arc::new(());
        let wanted: Weak<()> = Arc::downgrade(&is_wanted);
        let topic = TopicScan::new(job, move || wanted.strong_count() == 0)?;
        let (sender, portions) = mpsc::sync_channel(4);
        let search = ScanWorker { topic, log, marks: marks.offsets.clone(), finds_tombstones, sender };
        let run = move || {
            let outcome = search.run().map(|()| None);
            // The receiver is gone if the task has stopped.
            drop(search.sender.send(outcome));
        };
        std::thread::Builder::new().name("connect-sweep".to_owned()).spawn(run).map_err(TaskError::Thread)?;
        let written = vec![0; FILTER_BITS / 64];
        Ok(Self { portions, hasher: RandomState::new(), written, has_skipped: false, _is_wanted: is_wanted })
    }

    /// Notes a key that the task has written to the topic. Without a partition, the producer chooses one.
    pub(super) fn note_written(&mut self, partition: Option<i32>, key: &[u8]) {
        for bit in self.bits(partition, key) {
            self.written[bit / 64] |= 1 << (bit % 64);
        }
    }

    fn may_be_written(&self, record: &StaleRecord) -> bool {
        let is_set = |bit: &usize| self.written[bit / 64] & (1 << (bit % 64)) != 0;
        [Some(record.partition), None]
            .into_iter()
            .any(|partition| self.bits(partition, &record.key).iter().all(is_set))
    }

    fn bits(&self, partition: Option<i32>, key: &[u8]) -> [usize; 2] {
        let hash = self.hasher.hash_one((partition, key));
        [hash, hash >> 32]
            .map(|half| usize::try_from(half % FILTER_BITS as u64).expect("the filter fits in memory"))
    }

    /// Returns the next stale records without waiting. The caller must delete them before it writes anything else.
    pub(super) fn next(&mut self) -> Result<ScanResult, TaskError> {
        let portion = match self.portions.try_recv() {
            Ok(portion) => portion?,
            Err(TryRecvError::Empty) => return Ok(ScanResult::Nothing),
            Err(TryRecvError::Disconnected) => {
                return Err(TaskError::Panicked {
                    message: "the scan of a topic has ended early".to_owned(),
                });
            }
        };
        let Some(mut records) = portion else {
            return Ok(ScanResult::End { is_complete: !self.has_skipped });
        };
        let count = records.len();
        records.retain(|record| record.value.is_none() || !self.may_be_written(record));
        self.has_skipped |= records.len() < count;
        Ok(ScanResult::Records(records))
    }
}

/// The work of the scanning thread.
struct ScanWorker {
    topic: TopicScan,
    log: TopicLog,
    marks: BTreeMap<i32, i64>,
    finds_tombstones: bool,
    sender: SyncSender<Result<Option<Vec<StaleRecord>>, TaskError>>,
}

impl ScanWorker {
    fn run(&self) -> Result<(), TaskError> {
        let mut stale = self.stale_offsets()?.sorted()?;
        for (&partition, &mark) in &self.marks {
            let place = |entry: &[u8]| entry.strip_prefix(&partition.to_be_bytes()).map(offset_of);
            let Some(first) = stale.peek().and_then(place) else { continue };
            let mut portion = Vec::new();
            let mut size = 0;
            self.topic.read(&self.log, partition, first..mark, |record| {
                let offset = record.origin.offset;
                // Compaction or retention may have removed a record since the first pass.
                while stale.peek().and_then(place).is_some_and(|next| next < offset) {
                    stale.next_entry()?;
                }
                let is_stale = stale.peek().and_then(place) == Some(offset);
                let Some(key) = record.key.filter(|_| is_stale) else { return Ok(()) };
                size += key.len() + record.value.map_or(0, <[u8]>::len);
                portion.push(StaleRecord {
                    partition,
                    key: Bytes::copy_from_slice(key),
                    value: record.value.map(Bytes::copy_from_slice),
                });
                if size >= PORTION_BYTES {
                    size = 0;
                    self.send(std::mem::take(&mut portion))?;
                }
                Ok(())
            })?;
            self.send(portion)?;
            while stale.peek().and_then(place).is_some() {
                stale.next_entry()?;
            }
        }
        Ok(())
    }

    fn send(&self, portion: Vec<StaleRecord>) -> Result<(), TaskError> {
        self.sender.send(Ok(Some(portion))).map_err(|_| TaskError::Stopped)
    }

    /// Returns the partition and offset of each last record of a key that precedes the marks. Tombstones count only
    /// with `finds_tombstones`.
    fn stale_offsets(&self) -> Result<Sorter, TaskError> {
        let hashers = [RandomState::new(), RandomState::new()];
        let mut records = Sorter::default();
        for (&partition, &mark) in &self.marks {
            let range = self.log.range(partition);
            let offsets = if range.start < mark { range } else { 0..0 };
            self.topic.read(&self.log, partition, offsets, |record| {
                let Some(key) = record.key else { return Ok(()) };
                let offset = record.origin.offset;
                let [high, low] = hashers.each_ref().map(|hasher| hasher.hash_one(key).to_be_bytes());
                let is_stale = u8::from((record.value.is_some() || self.finds_tombstones) && offset < mark);
                Ok(records.push(&[
                    &partition.to_be_bytes(),
                    &high,
                    &low,
                    &offset.to_be_bytes(),
                    &[is_stale],
                ])?)
            })?;
        }
        let mut records = records.sorted()?;
        let mut stale = Sorter::default();
        while let Some(entry) = records.next_entry()? {
            let (key, rest) = entry.split_at(KEY_BYTES);
            let is_last = !records.peek().is_some_and(|next| next.starts_with(key));
            if is_last && rest.ends_with(&[1]) {
                stale.push(&[&key[..4], &rest[..8]])?;
            }
        }
        Ok(stale)
    }
}

fn offset_of(bytes: &[u8]) -> i64 {
    i64::from_be_bytes(bytes.try_into().expect("an entry ends with an offset"))
}
