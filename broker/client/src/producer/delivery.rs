//! Delivery results: the records of a batch share one result cell, and each record knows its index in the
//! batch.

use std::fmt;
use std::future::Future;
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use parking_lot::{Condvar, Mutex};

use super::DeliveryError;
use crate::{RecordMetadata, TopicPartition};

/// The result of a successful write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Written {
    /// Offset of its first record; -1 if unknown.
    pub(super) base_offset: i64,
    /// The log append time; -1 if the records keep their create time.
    pub(super) append_time: i64,
}

type Callback = Box<dyn FnOnce(Result<RecordMetadata, DeliveryError>) + Send>;

/// The result of a batch, and its waiters.
pub(super) struct BatchDelivery {
    partition: TopicPartition,
    outcome: Mutex<DeliveryState>,
    finished: Condvar,
    /// The batch from which this one was split.
    whole: Weak<BatchDelivery>,
}

enum DeliveryState {
    Pending {
        wakers: Vec<Waker>,
        callbacks: Vec<(RecordPosition, Callback)>,
    },
    /// Callbacks are running. Waiters keep waiting, so that all callbacks have run when a flush returns.
    RunningCallbacks {
        wakers: Vec<Waker>,
        result: Result<Written, DeliveryError>,
    },
    Finished(Result<Written, DeliveryError>),
    /// The batch was split after MESSAGE_TOO_LARGE. Each part has its own result.
    Divided {
        first_records: i32,
        parts: [Arc<BatchDelivery>; 2],
    },
}

/// A record's position in its batch.
#[derive(Debug, Clone, Copy)]
pub(super) struct RecordPosition {
    /// Offset relative to the batch's first record.
    pub(super) offset_delta: i32,
    /// The record's own timestamp.
    pub(super) timestamp: i64,
}

impl fmt::Debug for BatchDelivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BatchDelivery({})", self.partition)
    }
}

impl BatchDelivery {
    /// Creates the result cell of a batch for `partition`.
    pub(super) fn new(partition: TopicPartition) -> Self {
        Self::part(partition, Weak::new())
    }

    fn part(partition: TopicPartition, whole: Weak<Self>) -> Self {
        let outcome = Mutex::new(DeliveryState::Pending { wakers: Vec::new(), callbacks: Vec::new() });
        Self { partition, outcome, finished: Condvar::new(), whole }
    }

    /// Splits the cell after the first `first_records` records. Returns `None` if the batch has already
    /// completed.
    pub(super) fn divide(self: &Arc<Self>, first_records: i32) -> Option<[Arc<Self>; 2]> {
        let mut outcome = self.outcome.lock();
        let DeliveryState::Pending { wakers, callbacks } = &mut *outcome else { return None };
        let wakers = std::mem::take(wakers);
        let callbacks = std::mem::take(callbacks);
        let parts = [0, 1].map(|_| Arc::new(Self::part(self.partition.clone(), Arc::downgrade(self))));
        for (place, callback) in callbacks {
            let (part, place) = part_of(&parts, first_records, place);
            part.on_finish(place, callback);
        }
        *outcome = DeliveryState::Divided { first_records, parts: parts.clone() };
        drop(outcome);
        self.finished.notify_all();
        wakers.into_iter().for_each(Waker::wake);
        Some(parts)
    }

    /// Returns the batch from which this one was split.
    pub(super) fn whole(&self) -> Option<Arc<Self>> {
        self.whole.upgrade()
    }

    /// Whether the outcome of every part is known.
    pub(super) fn is_finished(&self) -> bool {
        match &*self.outcome.lock() {
            DeliveryState::Pending { .. } | DeliveryState::RunningCallbacks { .. } => false,
            DeliveryState::Finished(_) => true,
            DeliveryState::Divided { parts, .. } => parts.iter().all(|part| part.is_finished()),
        }
    }

    /// Returns the batch's partition.
    pub(super) fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// Runs the callbacks, then wakes the waiters. Only the first result counts.
    pub(super) fn finish(&self, result: Result<Written, DeliveryError>) {
        let callbacks = {
            let mut outcome = self.outcome.lock();
            let DeliveryState::Pending { wakers, callbacks } = &mut *outcome else { return };
            let wakers = std::mem::take(wakers);
            let callbacks = std::mem::take(callbacks);
            *outcome = DeliveryState::RunningCallbacks { wakers, result: result.clone() };
            callbacks
        };
        for (place, callback) in callbacks {
            let told = panic::catch_unwind(AssertUnwindSafe(|| callback(self.metadata(&result, place))));
            if told.is_err() {
                tracing::error!(partition = %self.partition, "a delivery callback panicked");
            }
        }
        let before = std::mem::replace(&mut *self.outcome.lock(), DeliveryState::Finished(result));
        self.finished.notify_all();
        if let DeliveryState::RunningCallbacks { wakers, .. } = before {
            wakers.into_iter().for_each(Waker::wake);
        }
    }

    /// Runs `callback` when the outcome is known.
    pub(super) fn on_finish(&self, place: RecordPosition, callback: Callback) {
        let result = match &mut *self.outcome.lock() {
            DeliveryState::Pending { callbacks, .. } => {
                callbacks.push((place, callback));
                return;
            }
            DeliveryState::Divided { first_records, parts } => {
                let (part, place) = part_of(parts, *first_records, place);
                return part.on_finish(place, callback);
            }
            DeliveryState::RunningCallbacks { result, .. } | DeliveryState::Finished(result) => {
                result.clone()
            }
        };
        callback(self.metadata(&result, place));
    }

    /// Blocks until the record at `place` has a result.
    fn wait(&self, place: RecordPosition) -> Result<RecordMetadata, DeliveryError> {
        let mut outcome = self.outcome.lock();
        loop {
            match &*outcome {
                DeliveryState::Finished(result) => return self.metadata(result, place),
                DeliveryState::Divided { first_records, parts } => {
                    let (part, place) = part_of(parts, *first_records, place);
                    let part = Arc::clone(part);
                    drop(outcome);
                    return part.wait(place);
                }
                DeliveryState::Pending { .. } | DeliveryState::RunningCallbacks { .. } => {
                    self.finished.wait(&mut outcome)
                }
            }
        }
    }

    /// Blocks until all records have a result.
    fn wait_for_all(&self) -> Result<(), DeliveryError> {
        let mut outcome = self.outcome.lock();
        let parts = loop {
            match &*outcome {
                DeliveryState::Finished(result) => return result.as_ref().map(|_| ()).map_err(Clone::clone),
                DeliveryState::Divided { parts, .. } => break parts.clone(),
                DeliveryState::Pending { .. } | DeliveryState::RunningCallbacks { .. } => {
                    self.finished.wait(&mut outcome)
                }
            }
        };
        drop(outcome);
        let [first, second] = parts.map(|part| part.wait_for_all());
        first.and(second)
    }

    /// Returns the result of the record at `place`, or registers the waker.
    fn poll_record(
        &self,
        place: RecordPosition,
        context: &Context<'_>,
    ) -> Poll<Result<RecordMetadata, DeliveryError>> {
        let part = match &*self.outcome.lock() {
            DeliveryState::Divided { first_records, parts } => {
                let (part, place) = part_of(parts, *first_records, place);
                Some((Arc::clone(part), place))
            }
            _ => None,
        };
        match part {
            Some((part, place)) => part.poll_record(place, context),
            None => self.poll(context).map(|result| self.metadata(&result, place)),
        }
    }

    /// Returns the result of the batch, or registers the waker.
    pub(super) fn poll(&self, context: &Context<'_>) -> Poll<Result<Written, DeliveryError>> {
        match &mut *self.outcome.lock() {
            DeliveryState::Finished(result) => Poll::Ready(result.clone()),
            DeliveryState::Pending { wakers, .. } | DeliveryState::RunningCallbacks { wakers, .. } => {
                if !wakers.iter().any(|known| known.will_wake(context.waker())) {
                    wakers.push(context.waker().clone());
                }
                Poll::Pending
            }
            DeliveryState::Divided { parts, .. } => {
                // Poll both parts, so that both register the waker.
                let [first, second] = parts.each_ref().map(|part| part.poll(context));
                match (first, second) {
                    (Poll::Ready(first), Poll::Ready(second)) => Poll::Ready(second.and(first)),
                    _ => Poll::Pending,
                }
            }
        }
    }

    fn metadata(
        &self,
        result: &Result<Written, DeliveryError>,
        place: RecordPosition,
    ) -> Result<RecordMetadata, DeliveryError> {
        let written = result.as_ref().map_err(Clone::clone)?;
        let known = written.base_offset >= 0;
        Ok(RecordMetadata {
            topic: Arc::clone(&self.partition.topic),
            partition: self.partition.partition,
            offset: if known { written.base_offset + i64::from(place.offset_delta) } else { -1 },
            timestamp: if written.append_time >= 0 { written.append_time } else { place.timestamp },
        })
    }
}

/// Returns the part of a split batch that holds the record at `place`, and the record's position in it.
fn part_of(
    parts: &[Arc<BatchDelivery>; 2],
    first_records: i32,
    place: RecordPosition,
) -> (&Arc<BatchDelivery>, RecordPosition) {
    let [first, second] = parts;
    if place.offset_delta < first_records {
        return (first, place);
    }
    (second, RecordPosition { offset_delta: place.offset_delta - first_records, ..place })
}

/// The pending acknowledgement of one record, as a future. Dropping it does not cancel the send.
#[derive(Debug, Clone)]
#[must_use = "a record is not known to be written until its delivery succeeds"]
pub struct Delivery {
    batch: Arc<BatchDelivery>,
    place: RecordPosition,
}

impl Delivery {
    pub(super) fn new(batch: Arc<BatchDelivery>, place: RecordPosition) -> Self {
        Self { batch, place }
    }

    /// Blocks until the record is acknowledged.
    ///
    /// # Errors
    /// [`DeliveryError`] if the record was rejected or not acknowledged in time.
    pub fn wait(&self) -> Result<RecordMetadata, DeliveryError> {
        self.batch.wait(self.place)
    }

    /// Blocks until all records of the batch are acknowledged.
    ///
    /// # Errors
    /// [`DeliveryError`] if any of them failed. An oversized batch is split, and its parts succeed or fail
    /// separately.
    pub fn wait_for_batch(&self) -> Result<(), DeliveryError> {
        self.batch.wait_for_all()
    }

    /// Returns the partition to which the record is sent.
    #[must_use]
    pub fn partition(&self) -> &TopicPartition {
        &self.batch.partition
    }

    /// Whether both records are in the same batch. They then succeed or fail together, unless the batch is
    /// split.
    #[must_use]
    pub fn shares_batch(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.batch, &other.batch)
    }

    /// Runs `callback` on a network thread when the outcome is known; it must not block.
    pub(super) fn on_finish(self, callback: Callback) {
        self.batch.on_finish(self.place, callback);
    }
}

impl Future for Delivery {
    type Output = Result<RecordMetadata, DeliveryError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.batch.poll_record(self.place, context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_delivery_reports_the_offset_of_its_record() {
        let batch = Arc::new(BatchDelivery::new(TopicPartition::new("t", 3)));
        let place = |offset_delta| RecordPosition { offset_delta, timestamp: 7 };
        let seen = Arc::new(Mutex::new(Vec::new()));
        let sink = Arc::clone(&seen);
        batch.on_finish(place(4), Box::new(move |result| sink.lock().push(result.unwrap().offset)));
        batch.finish(Ok(Written { base_offset: 100, append_time: -1 }));
        batch.finish(Err(DeliveryError::Closed { partition: TopicPartition::new("t", 3) }));
        let metadata = Delivery::new(Arc::clone(&batch), place(2)).wait().unwrap();
        assert_eq!((metadata.offset, metadata.partition, metadata.timestamp), (102, 3, 7));
        assert_eq!(*seen.lock(), [104]);
    }

    #[test]
    fn a_divided_batch_is_written_only_if_both_parts_are() {
        let batch = Arc::new(BatchDelivery::new(TopicPartition::new("t", 3)));
        let last = Delivery::new(Arc::clone(&batch), RecordPosition { offset_delta: 1, timestamp: 7 });
        let [first_part, second_part] = batch.divide(1).unwrap();
        first_part.finish(Err(DeliveryError::Closed { partition: TopicPartition::new("t", 3) }));
        second_part.finish(Ok(Written { base_offset: 0, append_time: -1 }));
        assert!(last.wait().is_ok() && last.wait_for_batch().is_err());
    }

    #[test]
    fn callbacks_run_before_futures_complete_and_their_panics_are_isolated() {
        let batch = Arc::new(BatchDelivery::new(TopicPartition::new("t", 3)));
        let place = RecordPosition { offset_delta: 0, timestamp: 7 };
        batch.on_finish(place, Box::new(|_| panic!("a callback of the user's")));
        let inside = Arc::clone(&batch);
        let was_pending = Arc::new(Mutex::new(None));
        let sink = Arc::clone(&was_pending);
        batch.on_finish(
            place,
            Box::new(move |_| {
                let context = Context::from_waker(Waker::noop());
                *sink.lock() = Some(inside.poll(&context).is_pending());
            }),
        );
        batch.finish(Ok(Written { base_offset: 1, append_time: -1 }));
        assert_eq!(*was_pending.lock(), Some(true));
        assert!(Delivery::new(batch, place).wait().is_ok());
    }
}
