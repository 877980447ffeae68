//! Collects records into batches, with one open batch per partition.
//!
//! Application threads append directly to the open batch under the partition's lock, without allocating per
//! record. A batch is closed when the next record does not fit, on a flush, or when the sender takes it. The
//! sending task is woken for each new batch, not for each record.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tidemill_environment::{Random, SeededRandom};
use tidemill_protocol::records::{BatchBuilder, BatchOptions, HEADER_BYTES, HeaderRef};
use tokio::sync::Notify;

use super::batch::ClosedBatch;
use super::buffer_memory::{BufferMemory, BufferReservation};
use super::delivery::{BatchDelivery, Delivery, RecordPosition};
use super::effects::{BatchSource, Readiness, SlotId, TakenBatch};
use crate::TopicPartition;

/// Upper bound on a record's size in addition to its key, value and headers.
pub(super) const RECORD_OVERHEAD_BYTES: usize = 32;

/// The accumulator's part of the configuration.
#[derive(Debug, Clone)]
pub(super) struct AccumulatorOptions {
    pub(super) batch_size: usize,
    pub(super) linger: Duration,
    pub(super) batch: BatchOptions,
}

/// A record whose partition is chosen.
#[derive(Debug, Clone, Copy)]
pub(super) struct Appended<'a> {
    pub(super) timestamp: i64,
    pub(super) key: Option<&'a [u8]>,
    pub(super) value: Option<&'a [u8]>,
    pub(super) headers: &'a [HeaderRef<'a>],
    /// Upper bound on the record's encoded size.
    pub(super) size: usize,
}

/// Why a record was not appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NotAppended {
    /// The buffer has no room for another batch of this size.
    NoMemory { size: usize },
    /// The record needs a new batch, and the sticky partition has already received `batch.size` bytes.
    SwitchPartition,
    /// The producer was closed.
    Closed,
    /// No transaction is open.
    NoTransaction,
}

/// One partition.
#[derive(Debug)]
pub(super) struct Slot {
    id: SlotId,
    pub(super) partition: TopicPartition,
    queue: Mutex<SlotQueue>,
}

#[derive(Debug, Default)]
struct SlotQueue {
    closed: VecDeque<TakenBatch<Arc<ClosedBatch>>>,
    open: Option<OpenBatch>,
}

#[derive(Debug)]
struct OpenBatch {
    builder: BatchBuilder,
    delivery: Arc<BatchDelivery>,
    created: Duration,
    memory: BufferReservation,
}

impl OpenBatch {
    fn close(self) -> TakenBatch<Arc<ClosedBatch>> {
        let records = i32::try_from(self.builder.len()).expect("a batch counts its records in an i32");
        let payload = Arc::new(ClosedBatch::new(self.builder, self.delivery, self.memory));
        TakenBatch { payload, records, created: self.created }
    }
}

/// The partitions of one topic.
#[derive(Debug)]
pub(super) struct TopicSlots {
    pub(super) slots: Vec<Arc<Slot>>,
    sticky: Arc<StickyPartition>,
}

/// The current partition for keyless records, and the bytes that it has received.
#[derive(Debug)]
struct StickyPartition {
    partition: AtomicUsize,
    bytes: AtomicUsize,
    random: Mutex<SeededRandom>,
}

impl TopicSlots {
    /// Returns the sticky partition.
    pub(super) fn sticky_partition(&self) -> usize {
        self.sticky.partition.load(Ordering::Relaxed).min(self.slots.len().saturating_sub(1))
    }

    /// Switches to a sticky partition other than `current`, unless another thread already has.
    pub(super) fn switch_sticky(&self, current: usize) {
        let mut random = self.sticky.random.lock();
        self.sticky.bytes.store(0, Ordering::Relaxed);
        if self.sticky.partition.load(Ordering::Relaxed) != current || self.slots.len() < 2 {
            return;
        }
        let others = self.slots.len() as u64 - 1;
        let step = 1 + usize::try_from(random.below(others)).expect("below the number of partitions");
        self.sticky.partition.store((current + step) % self.slots.len(), Ordering::Relaxed);
    }
}

/// All accepted records that the sender has not taken yet.
#[derive(Debug)]
pub(super) struct Accumulator {
    options: AccumulatorOptions,
    pub(super) memory: Arc<BufferMemory>,
    /// By topic name. A producer has few topics.
    topics: RwLock<BTreeMap<Arc<str>, Arc<TopicSlots>>>,
    slots: RwLock<Vec<Arc<Slot>>>,
    woken: Mutex<Vec<SlotId>>,
    /// Wakes the sending task.
    pub(super) wake: Notify,
    unfinished: Mutex<HashMap<u64, Arc<BatchDelivery>>>,
    closed: AtomicBool,
    /// Set while a transactional producer has no open transaction.
    held: AtomicBool,
    random_seed: Mutex<SeededRandom>,
}

impl Accumulator {
    /// Creates an empty accumulator.
    pub(super) fn new(options: AccumulatorOptions, memory: Arc<BufferMemory>, random: SeededRandom) -> Self {
        Self {
            options,
            memory,
            topics: RwLock::new(BTreeMap::new()),
            slots: RwLock::new(Vec::new()),
            woken: Mutex::new(Vec::new()),
            wake: Notify::new(),
            unfinished: Mutex::new(HashMap::new()),
            closed: AtomicBool::new(false),
            held: AtomicBool::new(false),
            random_seed: Mutex::new(random),
        }
    }

    /// Returns the partitions of `topic` if they are known.
    pub(super) fn topic(&self, topic: &str) -> Option<Arc<TopicSlots>> {
        self.topics.read().get(topic).map(Arc::clone)
    }

    /// Grows `topic` to `count` partitions. Partitions are never removed.
    pub(super) fn set_partitions(&self, topic: &Arc<str>, count: usize) {
        let mut topics = self.topics.write();
        let known = topics.get(topic);
        let mut slots = known.map(|known| known.slots.clone()).unwrap_or_default();
        if slots.len() >= count {
            return;
        }
        let sticky = known.map(|known| Arc::clone(&known.sticky)).unwrap_or_else(|| {
            let mut random = SeededRandom::new(self.random_seed.lock().next_u64());
            let partition = usize::try_from(random.below(count as u64)).expect("below a usize");
            Arc::new(StickyPartition {
                partition: AtomicUsize::new(partition),
                bytes: AtomicUsize::new(0),
                random: Mutex::new(random),
            })
        });
        let mut all = self.slots.write();
        for partition in slots.len()..count {
            let partition = i32::try_from(partition).expect("partitions are numbered by an i32");
            let partition = TopicPartition { topic: Arc::clone(topic), partition };
            let slot = Arc::new(Slot { id: all.len(), partition, queue: Mutex::new(SlotQueue::default()) });
            all.push(Arc::clone(&slot));
            slots.push(slot);
        }
        topics.insert(Arc::clone(topic), Arc::new(TopicSlots { slots, sticky }));
    }

    /// Returns all partitions, indexed by slot id.
    pub(super) fn slots(&self) -> Vec<Arc<Slot>> {
        self.slots.read().clone()
    }

    /// Returns the number of partitions.
    pub(super) fn slot_count(&self) -> usize {
        self.slots.read().len()
    }

    /// Appends a record to `slot`; `sticky` is given when the sticky partition was chosen. The clock is read only
    /// if a batch is opened.
    pub(super) fn append(
        &self,
        slot: &Slot,
        record: &Appended<'_>,
        sticky: Option<&TopicSlots>,
        now: impl Fn() -> Duration,
    ) -> Result<Delivery, NotAppended> {
        let mut queue = slot.queue.lock();
        let (delivery, wakes_sender) = match self.append_to_open(&mut queue, record)? {
            Some(delivery) => (delivery, false),
            None if sticky.is_some_and(|topic| self.is_sticky_quota_used(topic, record.size)) => {
                return Err(NotAppended::SwitchPartition);
            }
            None => self.append_to_new(&mut queue, slot, record, now)?,
        };
        drop(queue);
        if let Some(topic) = sticky {
            topic.sticky.bytes.fetch_add(record.size, Ordering::Relaxed);
        }
        if wakes_sender {
            self.announce(slot);
        }
        Ok(delivery)
    }

    /// Appends records to `slot` contiguously until one is rejected. Returns the number appended and the
    /// rejection. `deliveries` receives the delivery of the last record of each batch.
    pub(super) fn append_run<'a>(
        &self,
        slot: &Slot,
        records: impl Iterator<Item = Appended<'a>>,
        deliveries: &mut Vec<Delivery>,
        now: impl Fn() -> Duration,
    ) -> (usize, Result<(), NotAppended>) {
        let mut count = 0;
        let mut wakes_sender = false;
        let mut outcome = Ok(());
        let mut queue = slot.queue.lock();
        for record in records {
            let appended = self.append_to_open(&mut queue, &record).and_then(|in_open| match in_open {
                Some(delivery) => Ok((delivery, false)),
                None => self.append_to_new(&mut queue, slot, &record, &now),
            });
            match appended {
                Ok((delivery, news)) => {
                    count += 1;
                    wakes_sender = wakes_sender || news;
                    match deliveries.last_mut() {
                        Some(last) if last.shares_batch(&delivery) => *last = delivery,
                        _ => deliveries.push(delivery),
                    }
                }
                Err(refusal) => {
                    outcome = Err(refusal);
                    break;
                }
            }
        }
        drop(queue);
        if wakes_sender {
            self.announce(slot);
        }
        (count, outcome)
    }

    /// Appends a record to the open batch. Returns `None` if there is no open batch with room.
    fn append_to_open(
        &self,
        queue: &mut SlotQueue,
        record: &Appended<'_>,
    ) -> Result<Option<Delivery>, NotAppended> {
        // Checked under the lock, so that `is_empty`, which decides when the sending task ends, sees every
        // accepted record.
        if self.is_closed() {
            return Err(NotAppended::Closed);
        }
        if self.held.load(Ordering::Acquire) {
            return Err(NotAppended::NoTransaction);
        }
        Ok(queue.open.as_mut().and_then(|open| open.append(record)))
    }

    /// Opens a batch with a record. Also returns whether the sender must be woken.
    fn append_to_new(
        &self,
        queue: &mut SlotQueue,
        slot: &Slot,
        record: &Appended<'_>,
        now: impl Fn() -> Duration,
    ) -> Result<(Delivery, bool), NotAppended> {
        let size = self.options.batch_size.max(record.size + HEADER_BYTES);
        let memory = self.memory.try_reserve(size).ok_or(NotAppended::NoMemory { size })?;
        // If a closed batch is already queued, the sender knows about this partition.
        let wakes_sender = queue.closed.is_empty();
        if let Some(full) = queue.open.take() {
            queue.closed.push_back(full.close());
        }
        let mut open = self.open(slot, memory, now());
        let delivery = open.append(record).expect("an empty batch accepts a record of any size");
        self.unfinished.lock().insert(delivery_key(&open.delivery), Arc::clone(&open.delivery));
        queue.open = Some(open);
        Ok((delivery, wakes_sender))
    }

    /// Notifies the sender that `slot` has a new batch.
    fn announce(&self, slot: &Slot) {
        self.woken.lock().push(slot.id);
        self.wake.notify_one();
    }

    fn open(&self, slot: &Slot, memory: BufferReservation, now: Duration) -> OpenBatch {
        OpenBatch {
            builder: BatchBuilder::new(self.options.batch.clone()),
            delivery: Arc::new(BatchDelivery::new(slot.partition.clone())),
            created: now,
            memory,
        }
    }

    fn is_sticky_quota_used(&self, topic: &TopicSlots, size: usize) -> bool {
        let used = topic.sticky.bytes.load(Ordering::Relaxed);
        // A partition takes at least one record; otherwise a record above `batch.size` would fit nowhere.
        used > 0 && topic.slots.len() > 1 && used + size + HEADER_BYTES >= self.options.batch_size
    }

    /// Removes a completed batch from the unacknowledged set.
    pub(super) fn finished(&self, delivery: &Arc<BatchDelivery>) {
        self.unfinished.lock().remove(&delivery_key(delivery));
        // A split batch is complete when both halves are.
        if let Some(whole) = delivery.whole().filter(|whole| whole.is_finished()) {
            self.finished(&whole);
        }
    }

    /// Sends all open batches, and returns the unacknowledged ones.
    pub(super) fn flush(&self) -> Vec<Arc<BatchDelivery>> {
        self.end_linger();
        self.unfinished.lock().values().map(Arc::clone).collect()
    }

    /// Closes all open batches so that they are sent immediately.
    pub(super) fn end_linger(&self) {
        for slot in self.slots() {
            let mut queue = slot.queue.lock();
            if let Some(open) = queue.open.take() {
                queue.closed.push_back(open.close());
                self.woken.lock().push(slot.id);
            }
        }
        self.wake.notify_one();
    }

    /// Enables or disables appends for a transactional producer. A rejected record never enters a batch.
    pub(super) fn accept(&self, accepted: bool) {
        self.held.store(!accepted, Ordering::Release);
    }

    /// Rejects all further records.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.wake.notify_one();
    }

    /// Whether the producer was closed.
    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Whether all batches have been taken. Once this is true after [`Self::close`], it stays true.
    pub(super) fn is_empty(&self) -> bool {
        self.slots.read().iter().all(|slot| {
            let queue = slot.queue.lock();
            queue.open.is_none() && queue.closed.is_empty()
        })
    }

    /// Returns the partitions that have had a new batch since the last call.
    pub(super) fn take_woken(&self) -> Vec<SlotId> {
        std::mem::take(&mut *self.woken.lock())
    }
}

/// Identifies a batch while it lives.
fn delivery_key(delivery: &Arc<BatchDelivery>) -> u64 {
    Arc::as_ptr(delivery).addr() as u64
}

impl OpenBatch {
    fn append(&mut self, record: &Appended<'_>) -> Option<Delivery> {
        let offset_delta =
            self.builder.try_append(record.timestamp, record.key, record.value, record.headers)?;
        let place = RecordPosition { offset_delta, timestamp: record.timestamp };
        Some(Delivery::new(Arc::clone(&self.delivery), place))
    }
}

impl BatchSource<Arc<ClosedBatch>> for &Accumulator {
    fn readiness(&mut self, slot: SlotId, now: Duration) -> Readiness {
        let slots = self.slots.read();
        let queue = slots[slot].queue.lock();
        match &queue.open {
            _ if !queue.closed.is_empty() => Readiness::Ready,
            None => Readiness::Empty,
            Some(_) if self.is_closed() || self.memory.is_short() => Readiness::Ready,
            Some(open) if open.created + self.options.linger <= now => Readiness::Ready,
            Some(open) => Readiness::At(open.created + self.options.linger),
        }
    }

    fn peek(&mut self, slot: SlotId) -> Option<(usize, Duration)> {
        let slots = self.slots.read();
        let queue = slots[slot].queue.lock();
        match queue.closed.front() {
            // Closed batches are at most this large, unless one record alone is larger.
            Some(batch) => Some((self.options.batch_size, batch.created)),
            None => queue.open.as_ref().map(|open| (open.builder.size_bytes(), open.created)),
        }
    }

    fn take(&mut self, slot: SlotId) -> Option<TakenBatch<Arc<ClosedBatch>>> {
        let slots = self.slots.read();
        let mut queue = slots[slot].queue.lock();
        queue.closed.pop_front().or_else(|| queue.open.take().map(OpenBatch::close))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_accumulator_rejects_appends_and_keeps_its_batches_until_drained() {
        let batch = BatchOptions::default();
        let options = AccumulatorOptions { batch_size: 1_024, linger: Duration::from_secs(60), batch };
        let accumulator = Accumulator::new(options, BufferMemory::new(1 << 20), SeededRandom::new(1));
        accumulator.set_partitions(&Arc::from("orders"), 1);
        let slot = Arc::clone(&accumulator.slots()[0]);
        let record = Appended { timestamp: 1, key: None, value: Some(b"v"), headers: &[], size: 64 };
        let append = || accumulator.append(&slot, &record, None, || Duration::ZERO).map(drop);
        assert_eq!(append(), Ok(()));
        accumulator.close();
        assert_eq!(append(), Err(NotAppended::Closed));
        assert!(!accumulator.is_empty(), "a batch that lingers was accepted and must be sent");
        assert!((&accumulator).take(0).is_some());
        assert!(accumulator.is_empty());
    }
}
