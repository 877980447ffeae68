//! The Processor API: the trait for custom processors, and their context with stores, punctuations and
//! forwarding.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::TopicPartition;

use crate::operator::ProcessError;
use crate::operator::{OperatorContext, PunctuationId, PunctuationType};
use crate::record::{Data, Record};
use crate::state::{
    CustomStateStore, CustomStore, KeyValueStore, SeriesStore, SessionStore, StateError, StateStore,
    StoreKind, TableStore, VersionedKeyValueStore, WindowStore,
};
use crate::task_id::TaskId;

/// A custom stream processor. Each task has its own instance, and its methods are never called concurrently.
pub trait Processor<K: Data, V: Data, K2: Data, V2: Data>: Send + 'static {
    /// Called once, after the task's state is restored. Schedule punctuations here.
    ///
    /// # Errors
    /// Any error fails the task.
    fn init(&mut self, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Called for each record, in order.
    ///
    /// # Errors
    /// Any error fails the task, unless
    /// [`processing_exceptions`](crate::StreamsConfig::processing_exceptions) skips the record. The records
    /// forwarded for it are then discarded, but store writes remain. Create errors with
    /// [`ProcessError::user`].
    fn process(
        &mut self,
        record: Record<K, V>,
        context: &mut ProcessorContext<'_, '_, K2, V2>,
    ) -> Result<(), ProcessError>;

    /// Called after the last record of a run, for example to forward a result for the whole run. A run is a
    /// batch of consecutive records that are processed together; its size depends on the backlog and may be
    /// one.
    ///
    /// It is not called after a failed record: either that record was a run of its own, or the task restarts
    /// from its last commit.
    ///
    /// # Errors
    /// As for [`process`](Self::process).
    fn end_run(&mut self, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Called before each commit, as the last chance to forward buffered results. Anything that the processor
    /// keeps only in memory past a commit is lost when the task closes.
    ///
    /// # Errors
    /// Any error fails the task.
    fn flush(&mut self, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Called when a punctuation is due. `timestamp` is the current stream or wall-clock time, in
    /// milliseconds.
    ///
    /// # Errors
    /// Any error fails the task.
    fn punctuate(
        &mut self,
        _punctuation: PunctuationId,
        _timestamp: i64,
        _context: &mut ProcessorContext<'_, '_, K2, V2>,
    ) -> Result<(), ProcessError> {
        Ok(())
    }

    /// Returns whether it has effects of its input left that only a punctuation emits. A topology that runs
    /// [in epochs](crate::Topology::in_epochs) does not end an epoch before.
    fn has_unfinished_work(&self) -> bool {
        false
    }

    /// Called once when the task closes, unless it failed.
    fn close(&mut self) {}
}

/// The source position of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordMetadata {
    /// The source topic, by its name on the cluster.
    pub topic: Arc<str>,
    /// Its partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

/// A store that a node is connected with.
#[derive(Debug, Clone, Copy)]
pub(super) struct ConnectedStore {
    /// Its position in the topology's list.
    pub(super) index: usize,
    /// Its kind.
    pub(super) kind: StoreKind,
    /// The size of its windows, if it has windows of one size.
    pub(super) window_size_ms: i64,
}

/// A processor's access to its stores, its child nodes, punctuations and record metadata.
pub struct ProcessorContext<'a, 'b, K2, V2> {
    inner: &'a mut OperatorContext<'b>,
    stores: &'a HashMap<String, ConnectedStore>,
    /// The offset of the record that is processed; -1 if there is none.
    offset: i64,
    /// The records to forward next, and their child node; `None` means all children.
    pending: (Option<usize>, Vec<Record<K2, V2>>),
}

impl<'a, 'b, K2: Data, V2: Data> ProcessorContext<'a, 'b, K2, V2> {
    /// Creates the context of a call; `stores` are those that the node is connected with, by name.
    pub(super) fn new(
        inner: &'a mut OperatorContext<'b>,
        stores: &'a HashMap<String, ConnectedStore>,
    ) -> Self {
        Self { inner, stores, offset: -1, pending: (None, Vec::new()) }
    }

    /// Reserves space for the expected number of forwarded records.
    pub(super) fn expect(&mut self, records: usize) {
        self.pending.1.reserve(records);
    }

    /// Sets the offset of the current record; -1 for none.
    pub(super) fn begin(&mut self, offset: i64) {
        self.offset = offset;
    }

    /// Passes the pending records to the task.
    pub(super) fn finish(&mut self) {
        let (child, records) = std::mem::take(&mut self.pending);
        match child {
            Some(child) => self.inner.forward_to(child, records),
            None => self.inner.forward(records),
        }
    }

    fn push(&mut self, child: Option<usize>, record: Record<K2, V2>) {
        if self.pending.0 != child {
            self.finish();
            self.pending.0 = child;
        }
        self.pending.1.push(record);
    }

    /// Forwards a record to all child nodes.
    pub fn forward(&mut self, record: Record<K2, V2>) {
        self.push(None, record);
    }

    /// Forwards a record to the named child node.
    ///
    /// # Errors
    /// [`ProcessError::UnknownChild`] if there is none.
    pub fn forward_to(&mut self, child: &str, record: Record<K2, V2>) -> Result<(), ProcessError> {
        let position = self.inner.child(child);
        let position = position.ok_or_else(|| ProcessError::UnknownChild { child: child.to_owned() })?;
        self.push(Some(position), record);
        Ok(())
    }

    /// Returns a connected key-value store.
    ///
    /// # Errors
    /// [`StateError`] if no such store is connected, or its types differ.
    pub fn key_value_store<K: Data, V: Data>(
        &mut self,
        name: &str,
    ) -> Result<&mut KeyValueStore<K, V>, ProcessError> {
        let is_kind = |kind| kind == StoreKind::KeyValue;
        match self.find::<TableStore<K, V>, (K, V)>(name, "key-value", is_kind)?.0 {
            TableStore::Latest(store) => Ok(store),
            TableStore::Versioned(_) => Err(unknown_store(name, "key-value")),
        }
    }

    /// Returns a connected window store.
    ///
    /// # Errors
    /// [`StateError`] if no such store is connected, or its types differ.
    pub fn window_store<K: Data, V: Data>(
        &mut self,
        name: &str,
    ) -> Result<WindowStore<'_, K, V>, ProcessError> {
        let (rows, connected) =
            self.find::<SeriesStore<K, V>, (K, V)>(name, "window", StoreKind::is_window)?;
        Ok(WindowStore::new(rows, connected.window_size_ms))
    }

    /// Returns a connected session store.
    ///
    /// # Errors
    /// [`StateError`] if no such store is connected, or its types differ.
    pub fn session_store<K: Data, V: Data>(
        &mut self,
        name: &str,
    ) -> Result<SessionStore<'_, K, V>, ProcessError> {
        let found = self.find::<SeriesStore<K, V>, (K, V)>(name, "session", StoreKind::is_session)?;
        Ok(SessionStore::new(found.0))
    }

    /// Returns a connected versioned store.
    ///
    /// # Errors
    /// [`StateError`] if no such store is connected, or its types differ.
    pub fn versioned_store<K: Data, V: Data>(
        &mut self,
        name: &str,
    ) -> Result<VersionedKeyValueStore<'_, K, V>, ProcessError> {
        let is_kind = |kind| matches!(kind, StoreKind::Versioned { .. });
        match self.find::<TableStore<K, V>, (K, V)>(name, "versioned", is_kind)?.0 {
            TableStore::Versioned(store) => Ok(VersionedKeyValueStore::new(store)),
            TableStore::Latest(_) => Err(unknown_store(name, "versioned")),
        }
    }

    /// Returns a connected [`CustomStore`].
    ///
    /// # Errors
    /// [`StateError`] if no such store is connected, its type differs, or its committed entries cannot be
    /// loaded.
    pub fn custom_store<S: CustomStore>(&mut self, name: &str) -> Result<&mut S, ProcessError> {
        // Before the first record there is no stream time.
        let time_ms = match self.current_stream_time_ms() {
            -1 => self.current_system_time_ms(),
            time_ms => time_ms,
        };
        let is_kind = |kind| kind == StoreKind::KeyValue;
        Ok(self.find::<CustomStateStore<S>, S>(name, "custom", is_kind)?.0.open(time_ms)?)
    }

    /// Returns a connected store of type `S`. `T` names the requested types in the error.
    fn find<S: StateStore, T>(
        &mut self,
        name: &str,
        kind: &'static str,
        is_kind: fn(StoreKind) -> bool,
    ) -> Result<(&mut S, ConnectedStore), ProcessError> {
        let connected = self.stores.get(name).filter(|store| is_kind(store.kind));
        let connected = *connected.ok_or_else(|| unknown_store(name, kind))?;
        let store = self.inner.stores.find::<S>(connected.index);
        let asked = std::any::type_name::<T>();
        let store = store.ok_or_else(|| StateError::WrongType { store: name.to_owned(), asked })?;
        Ok((store, connected))
    }

    /// Schedules a call of [`Processor::punctuate`] every `interval` of stream or wall-clock time.
    pub fn schedule(&mut self, interval: Duration, kind: PunctuationType) -> PunctuationId {
        self.inner.schedule(interval, kind)
    }

    /// Cancels a punctuation.
    pub fn cancel(&mut self, punctuation: PunctuationId) {
        self.inner.cancel(punctuation);
    }

    /// Requests a commit as soon as possible.
    pub fn commit(&mut self) {
        *self.inner.commit_requested = true;
    }

    /// Returns the source position of the current record; `None` in a punctuation, at the end of a run and in
    /// a flush.
    #[must_use]
    pub fn record_metadata(&self) -> Option<RecordMetadata> {
        let (partition, offset) = self.record_position()?;
        Some(RecordMetadata { topic: Arc::clone(self.inner.topic?), partition, offset })
    }

    /// Returns the partition and the offset of the record, as [`record_metadata`](Self::record_metadata) does.
    #[must_use]
    pub fn record_position(&self) -> Option<(i32, i64)> {
        (self.inner.topic.is_some() && self.offset >= 0).then_some((self.inner.partition, self.offset))
    }

    /// Returns the greatest timestamp that the task has processed, the current record's included; -1 before the first.
    #[must_use]
    pub fn current_stream_time_ms(&self) -> i64 {
        self.inner.stream_time_at(self.offset)
    }

    /// Returns the wall-clock time, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn current_system_time_ms(&self) -> i64 {
        self.inner.time.wall_ms
    }

    /// Returns whether the task has processed its input partitions to their ends, as far as its consumer knows. This tells an
    /// idle input from a slow one. It is current only in a wall-clock punctuation.
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        self.inner.time.is_caught_up
    }

    /// Returns the partitions because of which the task is not [caught up](Self::is_caught_up).
    #[must_use]
    pub fn lagging_partitions(&self) -> &Arc<[TopicPartition]> {
        self.inner.lagging
    }

    /// Returns the source partition of the current run, also for a record that a processor has created. It is the partition of
    /// the task, unless the topology runs [in epochs](crate::Topology::in_epochs).
    #[must_use]
    pub fn input_partition(&self) -> i32 {
        self.inner.partition
    }

    /// Returns the id of the task.
    #[must_use]
    pub fn task_id(&self) -> TaskId {
        self.inner.task
    }
}

fn unknown_store(name: &str, kind: &'static str) -> ProcessError {
    StateError::UnknownStore { store: name.to_owned(), kind }.into()
}
