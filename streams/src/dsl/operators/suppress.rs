//! `suppress`: buffers the updates of a table until a time limit passes or their window closes.
//!
//! An update is emitted once the stream time reaches its buffer time plus the time limit. While the buffer is
//! over its size limit, the updates with the earliest buffer times are emitted early, or the task fails, as
//! configured.
//!
//! The latest update of each key is kept in a store, in the format of Kafka Streams' buffers
//! (`dsl/buffered`). An in-memory index finds the updates that are due.

use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::dsl::KTable;
use crate::dsl::buffered::{Buffered, BufferedSerde};
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{Lookup, TableValues, TableView};
use crate::operator::{Operator, OperatorContext};
use crate::operator::{ProcessError, TaskStores};
use crate::record::{Change, Data, Record};
use crate::serde::{Presence, Serde};
use crate::state::{Changes, KeyValueStore, StateError, StateStore, StoreKind, StoreSerdes, StoreSetup};
use crate::topology::{StoreSpec, TopologyError};
use crate::windows::{Windowed, saturating_ms};

/// The behaviour of a full buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WhenFull {
    /// The oldest update is emitted early.
    Emit,
    /// The task fails.
    Fail,
}

/// The limits and changelog setting of a suppression buffer.
#[derive(Debug, Clone, Copy)]
pub struct BufferConfig {
    max_records: usize,
    max_bytes: usize,
    when_full: WhenFull,
    logged: bool,
}

impl BufferConfig {
    /// Creates a buffer without limits.
    #[must_use]
    pub fn unbounded() -> Self {
        Self { max_records: usize::MAX, max_bytes: usize::MAX, when_full: WhenFull::Fail, logged: true }
    }

    /// Limits the buffer to this many keys.
    #[must_use]
    pub fn max_records(self, records: usize) -> Self {
        Self { max_records: records, ..self }
    }

    /// Limits the serialized size of the buffered keys, values and headers. As in Kafka Streams, an update includes the
    /// value that it replaces.
    #[must_use]
    pub fn max_bytes(self, bytes: usize) -> Self {
        Self { max_bytes: bytes, ..self }
    }

    /// Emits the oldest update early when the buffer is full, instead of failing the task.
    #[must_use]
    pub fn emit_early_when_full(self) -> Self {
        Self { when_full: WhenFull::Emit, ..self }
    }

    /// Disables the changelog, so buffered updates are lost when the task moves.
    #[must_use]
    pub fn logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }
}

/// Returns the buffer time of an update, given its key and timestamp.
type WaitsFor<K> = Arc<dyn Fn(&K, i64) -> i64 + Send + Sync>;

impl<K: Data, V: Data> KTable<K, V> {
    /// Emits the latest update of each key once `limit` of stream time has passed since its first buffered
    /// update (Java: `Suppressed.untilTimeLimit`).
    #[must_use]
    pub fn suppress_until_time_limit(&self, limit: Duration, buffer: BufferConfig) -> Self {
        let rule = SuppressRule { limit_ms: saturating_ms(limit), is_final: false, buffer };
        self.suppressed(Arc::new(|_, timestamp| timestamp), rule)
    }

    fn suppressed(&self, waits_for: WaitsFor<K>, rule: SuppressRule) -> Self {
        self.view.send_old_values(true);
        let mut graph = self.graph.borrow_mut();
        let (name, store_name) = match &self.next_name {
            Some(name) => (name.clone(), format!("{name}-store")),
            None => (graph.generate_name("KTABLE-SUPPRESS-"), graph.generate_store_name("KTABLE-SUPPRESS-")),
        };
        let (Some(key), Some(value)) = (self.key.clone(), self.value.clone()) else {
            graph.report(TopologyError::NoSerde { node: name, part: "keys or values" });
            drop(graph);
            return self.clone();
        };
        let value: Arc<dyn Serde<Buffered<V>>> = Arc::new(BufferedSerde(value));
        let serdes = StoreSerdes { key, value };
        let store = graph.add_store(StoreSpec {
            logged: rule.buffer.logged,
            // Without a changelog, only a disk keeps the waiting records.
            persistent: cfg!(feature = "rocksdb") || !rule.buffer.logged,
            ..StoreSpec::new(store_name, StoreKind::Buffer, serdes, SuppressBuffer::new)
        });
        let role = operator_role(vec![store], move |_| Suppress {
            store,
            waits_for: Arc::clone(&waits_for),
            rule,
            stream_time_ms: -1,
            types: std::marker::PhantomData::<fn(V)>,
        });
        let node = graph.add_node(name, role, &[self.node]);
        drop(graph);
        let view: Rc<dyn TableView<K, V>> = Rc::new(SuppressedView { parent: Rc::clone(&self.view), store });
        let serdes = KnownSerdes { key: self.key.clone(), value: self.value.clone() };
        Self::new(Rc::clone(&self.graph), node, serdes, Rc::clone(&self.sources), view)
    }
}

impl<K: Data, V: Data> KTable<Windowed<K>, V> {
    /// Emits only the final result of each window, when it closes (Java: `Suppressed.untilWindowCloses`).
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{BufferConfig, Consumed, Grouped, Materialized, Produced, StreamsBuilder};
    /// # use tidemill_streams::{TimeWindows, TopologyTestDriver, serde::{i64, string, time_windowed}};
    /// let ten = Duration::from_millis(10);
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("clicks", Consumed::with(string(), string()))
    ///     .group_by_key(Grouped::inherited())
    ///     .windowed_by(TimeWindows::of_size(ten))
    ///     .count(Materialized::named("clicks"))
    ///     .suppress_until_window_closes(BufferConfig::unbounded())
    ///     .to_stream()
    ///     .to("counts", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("clicks", string(), string());
    /// for timestamp in [1, 2, 3, 12] {
    ///     input.pipe("ada".to_owned(), "/".to_owned(), timestamp)?;
    /// }
    /// assert_eq!(driver.output_topic("counts", time_windowed(string(), ten), i64()).read_values()?, [3]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn suppress_until_window_closes(&self, buffer: BufferConfig) -> Self {
        let grace_ms = self.view.grace_ms();
        if grace_ms.is_none() {
            let mut graph = self.graph.borrow_mut();
            let node = graph.node_name(self.node).to_owned();
            graph.report(TopologyError::NoWindows { node });
        }
        let rule = SuppressRule { limit_ms: grace_ms.unwrap_or(0), is_final: true, buffer };
        self.suppressed(Arc::new(|key: &Windowed<K>, _| key.window.end_ms), rule)
    }
}

#[derive(Debug, Clone, Copy)]
struct SuppressRule {
    /// How long after its buffer time an update is emitted.
    limit_ms: i64,
    /// Whether only final results are emitted. Tombstones are then dropped, since downstream never saw the
    /// window.
    is_final: bool,
    buffer: BufferConfig,
}

struct Suppress<K, V> {
    store: usize,
    waits_for: WaitsFor<K>,
    rule: SuppressRule,
    stream_time_ms: i64,
    types: std::marker::PhantomData<fn(V)>,
}

impl<K: Data, V: Data> Operator for Suppress<K, V> {
    type InKey = K;
    type InValue = Change<V>;

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let buffer = context.stores.get::<SuppressBuffer<K, V>>(self.store);
        buffer.counts_values = self.rule.buffer.max_bytes != usize::MAX;
        Ok(buffer.find_waiting()?)
    }

    fn process(
        &mut self,
        run: Vec<Record<K, Change<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let BufferConfig { max_records, max_bytes, when_full, .. } = self.rule.buffer;
        let mut updates = Vec::new();
        for record in run {
            let (key, Change { new, old, .. }, timestamp, origin) = record.into_parts();
            self.stream_time_ms = self.stream_time_ms.max(timestamp);
            let time_ms = (self.waits_for)(&key, timestamp);
            let buffered = Buffered::new(new, timestamp, origin, time_ms, context);
            let buffered = Buffered { old: old.clone(), prior: old, ..buffered };
            let buffer = context.stores.get::<SuppressBuffer<K, V>>(self.store);
            buffer.put(&key, buffered)?;
            let due_ms = self.stream_time_ms.saturating_sub(self.rule.limit_ms);
            loop {
                let is_due = buffer.first_ms().is_some_and(|time_ms| time_ms <= due_ms);
                let is_full = buffer.waiting.len() > max_records || buffer.bytes > max_bytes;
                if !is_due && is_full && when_full == WhenFull::Fail {
                    let records = buffer.waiting.len();
                    let bytes = buffer.bytes;
                    return Err(ProcessError::BufferFull { records, bytes });
                }
                if !is_due && !is_full {
                    break;
                }
                let Some((key, buffered)) = buffer.pop()? else {
                    break;
                };
                let is_final = self.rule.is_final;
                updates.extend(buffered.into_record(key, |new, old| {
                    (new.is_some() || !is_final).then(|| Change::new(new, old))
                }));
            }
        }
        context.forward(updates);
        Ok(())
    }
}

/// The buffered updates, one per key.
struct SuppressBuffer<K, V> {
    records: KeyValueStore<K, Buffered<V>>,
    serdes: StoreSerdes<K, Buffered<V>>,
    /// Whether sizes include the values, which must be serialized for that.
    counts_values: bool,
    /// In emission order: buffer time, then serialized key.
    waiting: BTreeSet<(i64, Bytes)>,
    /// The size of the update of each serialized key.
    sizes: HashMap<Bytes, usize>,
    bytes: usize,
}

impl<K: Data, V: Data> SuppressBuffer<K, V> {
    fn new(setup: StoreSetup, serdes: StoreSerdes<K, Buffered<V>>) -> Self {
        let records = KeyValueStore::new(setup, serdes.clone());
        Self {
            records,
            serdes,
            counts_values: false,
            waiting: BTreeSet::new(),
            sizes: HashMap::new(),
            bytes: 0,
        }
    }

    /// Rebuilds the index from the store after a restart.
    fn find_waiting(&mut self) -> Result<(), StateError> {
        let keys = self.records.all().map(|entry| Ok(entry?.key)).collect::<Result<Vec<K>, StateError>>()?;
        for key in keys {
            if let Some(buffered) = self.records.get(&key)? {
                self.wait(self.serialized(&key)?, &buffered)?;
            }
        }
        Ok(())
    }

    fn serialized(&self, key: &K) -> Result<Bytes, StateError> {
        let mut bytes = Vec::new();
        match self.serdes.key.serialize(key, &mut bytes) {
            Ok(Presence::Present) => Ok(bytes.into()),
            Ok(Presence::Null) => Err(StateError::NullKey { store: self.records.name().to_owned() }),
            Err(source) => Err(StateError::Serde { store: self.records.name().to_owned(), source }),
        }
    }

    /// Adds an update to the index, in place of an earlier one with the same key and buffer time.
    fn wait(&mut self, key: Bytes, buffered: &Buffered<V>) -> Result<(), StateError> {
        let mut value = Vec::new();
        if self.counts_values {
            let serialized = self.serdes.value.serialize(buffered, &mut value);
            serialized
                .map_err(|source| StateError::Serde { store: self.records.name().to_owned(), source })?;
        }
        let size = key.len() + value.len();
        self.bytes += size;
        match self.sizes.insert(key.clone(), size) {
            Some(replaced_size) => self.bytes -= replaced_size,
            None => drop(self.waiting.insert((buffered.time_ms, key))),
        }
        Ok(())
    }

    /// Buffers an update. It replaces an earlier update of the same key, but keeps that one's buffer time.
    fn put(&mut self, key: &K, mut buffered: Buffered<V>) -> Result<(), StateError> {
        let bytes = self.serialized(key)?;
        let timestamp = buffered.timestamp;
        if self.sizes.contains_key(&bytes)
            && let Some(held) = self.records.get(key)?
        {
            buffered.prior = held.prior;
            buffered.time_ms = held.time_ms;
        }
        self.wait(bytes, &buffered)?;
        self.records.put(key, buffered, timestamp)
    }

    fn first_ms(&self) -> Option<i64> {
        self.waiting.first().map(|(time_ms, _)| *time_ms)
    }

    /// Removes and returns the update with the earliest buffer time.
    fn pop(&mut self) -> Result<Option<(K, Buffered<V>)>, StateError> {
        let Some((time_ms, bytes)) = self.waiting.pop_first() else {
            return Ok(None);
        };
        if let Some(size) = self.sizes.remove(&bytes) {
            self.bytes -= size;
        }
        let key = self
            .serdes
            .key
            .deserialize(Some(&bytes))
            .map_err(|source| StateError::Serde { store: self.records.name().to_owned(), source })?;
        let buffered = self.records.delete(&key, time_ms)?;
        Ok(buffered.map(|buffered| (key, buffered)))
    }
}

impl<K: Data, V: Data> StateStore for SuppressBuffer<K, V> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.records.stage(changes)
    }

    fn size_bytes(&self) -> usize {
        self.records.size_bytes()
    }

    fn evict(&mut self, limit_bytes: usize) {
        self.records.evict(limit_bytes);
    }
}

/// The view of a suppressed table: for a buffered key, lookups return the last emitted value.
struct SuppressedView<K, V> {
    parent: Rc<dyn TableView<K, V>>,
    store: usize,
}

impl<K: Data, V: Data> TableView<K, V> for SuppressedView<K, V> {
    fn values(&self) -> TableValues<K, V> {
        let TableValues { mut stores, lookup } = self.parent.values();
        stores.push(self.store);
        TableValues { stores, lookup: Arc::new(SuppressedValues { parent: lookup, store: self.store }) }
    }

    fn send_old_values(&self, force: bool) -> bool {
        self.parent.send_old_values(force)
    }

    fn is_versioned(&self) -> bool {
        false
    }
}

struct SuppressedValues<K, V> {
    parent: Arc<dyn Lookup<K, V>>,
    store: usize,
}

impl<K: Data, V: Data> Lookup<K, V> for SuppressedValues<K, V> {
    fn get(&self, stores: &mut TaskStores, key: &K) -> Result<Option<(V, i64)>, StateError> {
        let buffer = stores.get::<SuppressBuffer<K, V>>(self.store);
        match buffer.records.get(key)? {
            Some(held) => Ok(held.prior.map(|prior| (prior, -1))),
            None => self.parent.get(stores, key),
        }
    }
}
