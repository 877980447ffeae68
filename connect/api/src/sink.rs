//! The API for sink tasks, which write records to an external system.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::connector::{BoxFuture, ConnectorError, TaskContext};
use crate::record::{Origin, Record, TopicPartition};
use crate::target::SinkTarget;

/// The records that a sink has written durably, whose offsets the worker may commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SafeOffsets {
    /// All records passed to [`SinkTask::put`].
    All,
    /// For each partition, the records before this offset.
    Before(BTreeMap<TopicPartition, i64>),
}

/// Accepts individual records that a sink cannot write, so that it can continue with the others (KIP-610).
pub trait ErrantRecords: Send + Sync {
    /// Reports a record, and completes once it is skipped and, if there is a dead letter queue, written to
    /// it.
    ///
    /// # Errors
    /// [`ConnectorError`] if the connector does not tolerate errors or the report fails. The task should
    /// return this error.
    fn report(&self, record: Origin, error: ConnectorError) -> BoxFuture<'_, Result<(), ConnectorError>>;
}

/// A task of a sink connector.
///
/// The worker calls one method at a time and awaits its completion. It drops a future or the task only to end
/// the task; records put since the last [`flush`](Self::flush) are then delivered again. Futures that the
/// task spawns on the runtime keep running between calls.
pub trait SinkTask: Send {
    /// Connects to the external system.
    fn start(
        &mut self,
        context: TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>>;

    /// Called when partitions are assigned. Returns the start offsets of partitions whose offsets the sink
    /// stores in the target system; the others resume from the consumer group's offsets.
    fn open<'a>(
        &'a mut self,
        _partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, i64>, ConnectorError>> {
        Box::pin(std::future::ready(Ok(BTreeMap::new())))
    }

    /// Accepts records, in offset order within each partition. The task may buffer them until the next flush.
    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>>;

    /// Writes some or all buffered records durably, and returns the offsets that are safe to commit.
    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>>;

    /// Called when partitions are revoked (after a flush) or lost.
    fn close<'a>(
        &'a mut self,
        _partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns the task's targets, if they are tables or indexes. Otherwise the worker treats every topic as a stream.
    fn target(&mut self) -> Option<&mut dyn SinkTarget> {
        None
    }

    /// Returns the problems to show in the task's status, each with its table, its cause and its remedy.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Releases all resources after the last flush. No method is called afterwards.
    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
