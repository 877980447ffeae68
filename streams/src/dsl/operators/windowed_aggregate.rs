//! `aggregate`, `reduce` and `count` of a time-windowed stream, and the operator for tumbling and hopping
//! windows.
//!
//! A record belongs to every window that contains its timestamp. A window closes once stream time (the
//! greatest timestamp seen) reaches its end plus the grace period. A late record is counted once per closed
//! window.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::sliding_aggregate::sliding_role;
use crate::drop_reason::DropReason;
use crate::dsl::aggregation::Aggregation;
use crate::dsl::grouped::{AggregationNames, TimeOrSliding, skip_number_of_count};
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::TableView;
use crate::dsl::window_storage::{WindowStorage, WindowStoreSetup};
use crate::dsl::{EmitStrategy, KTable, Materialized, TimeWindowedKStream};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Change, Data, Origin, Record};
use crate::serde::{self, Serde, time_windowed};
use crate::state::{OldValues, RowTime, SeriesStore, StateError, StoreKind, Update, WindowUpdates};
use crate::topology::NodeRole;
use crate::windows::{TimeWindows, Window, Windowed};

impl<K: Data, V: Data> TimeWindowedKStream<K, V> {
    /// Aggregates the records of each key and window. `aggregator` computes the new aggregate from the key,
    /// the value and the old aggregate; `initializer` supplies the initial aggregate.
    ///
    /// Late records and records with a null key are dropped and counted. The aggregate has the greatest
    /// timestamp of its records.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::{TimeWindows, serde::{i64, string, time_windowed}};
    /// let second = Duration::from_secs(1);
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("deposits", Consumed::with(string(), i64()))
    ///     .group_by_key(Grouped::inherited())
    ///     .windowed_by(TimeWindows::of_size(second))
    ///     .aggregate(|| 0, |_, amount, sum| sum + amount, Materialized::with(i64()))
    ///     .to_stream()
    ///     .to("sums", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("deposits", string(), i64());
    /// for (amount, timestamp) in [(5, 0), (7, 999), (1, 1_000), (9, 500)] {
    ///     input.pipe("ada".to_owned(), amount, timestamp)?;
    /// }
    /// assert_eq!(driver.output_topic("sums", time_windowed(string(), second), i64()).read_values()?, [5, 12, 1]);
    /// assert_eq!(driver.metrics().late_records, 1);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn aggregate<A, I, F>(
        &self,
        initializer: I,
        aggregator: F,
        materialized: Materialized<A>,
    ) -> KTable<Windowed<K>, A>
    where
        A: Data,
        I: Fn() -> A + Send + Sync + 'static,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
    {
        self.add_aggregation(
            "KSTREAM-AGGREGATE-",
            Aggregation::aggregate(initializer, aggregator),
            materialized,
        )
    }

    /// Combines the values of each key and window with `reducer(aggregate, value)`. The first value becomes
    /// the aggregate.
    pub fn reduce<F>(&self, reducer: F, materialized: Materialized<V>) -> KTable<Windowed<K>, V>
    where
        F: Fn(V, &V) -> V + Send + Sync + 'static,
    {
        let materialized = materialized.or_value_serde(self.grouped.value.clone());
        self.add_aggregation("KSTREAM-REDUCE-", Aggregation::reduce(reducer), materialized)
    }

    /// Counts the records of each key and window; see [`windowed_by`](crate::KGroupedStream::windowed_by).
    pub fn count(&self, materialized: Materialized<i64>) -> KTable<Windowed<K>, i64> {
        if let TimeOrSliding::Time(_) = self.windows {
            skip_number_of_count(&mut self.grouped.graph.borrow_mut(), &materialized);
        }
        let materialized = materialized.or_value_serde(Some(Arc::new(serde::i64())));
        self.add_aggregation("KSTREAM-AGGREGATE-", Aggregation::count(), materialized)
    }

    fn add_aggregation<A: Data>(
        &self,
        prefix: &str,
        aggregation: Aggregation<K, V, A>,
        materialized: Materialized<A>,
    ) -> KTable<Windowed<K>, A> {
        let grouped = &self.grouped;
        let mut graph = grouped.graph.borrow_mut();
        let names = AggregationNames::new(&mut graph, &materialized, grouped.next_name.as_deref(), prefix);
        let (parent, sources) = grouped.repartition_if_needed(&mut graph, &names.store);
        let emits_on_close = self.emit == EmitStrategy::OnWindowClose;
        let setup =
            time_store_setup(names.store, self.windows, &materialized, grouped.key.clone(), emits_on_close);
        let storage = WindowStorage::add(&mut graph, setup);
        let aggregation = aggregation.over(grouped.value.clone());
        let node = graph.add_node(
            names.node,
            time_role(self.windows, &storage, aggregation, emits_on_close),
            &[parent],
        );
        drop(graph);
        storage.connect(&grouped.graph, node);
        let key = windowed_serde(grouped.key.clone(), self.windows);
        let serdes = KnownSerdes { key, value: materialized.value };
        let view: Rc<dyn TableView<Windowed<K>, A>> = storage;
        KTable::new(Rc::clone(&grouped.graph), node, serdes, sources, view)
    }
}

/// Describes the store of time or sliding windows.
pub(super) fn time_store_setup<K, A>(
    name: String,
    windows: TimeOrSliding,
    materialized: &Materialized<A>,
    key: Option<Arc<dyn Serde<K>>>,
    emits_on_close: bool,
) -> WindowStoreSetup<'_, K, A> {
    let (size_ms, grace_ms, least_ms) = match windows {
        TimeOrSliding::Time(windows) => (windows.size_ms(), windows.grace_ms(), windows.retention_ms()),
        TimeOrSliding::Sliding(windows) => {
            (windows.difference_ms(), windows.grace_ms(), windows.retention_ms())
        }
    };
    let retention_ms = materialized.retention_ms.unwrap_or(0).max(least_ms);
    let kind = StoreKind::Window { retention_ms };
    let advance_ms = match windows {
        TimeOrSliding::Time(windows) => Some(windows.advance_ms()),
        TimeOrSliding::Sliding(_) => None,
    };
    WindowStoreSetup {
        name,
        kind,
        size_ms: Some(size_ms),
        advance_ms,
        grace_ms,
        materialized,
        key,
        emits_on_close,
    }
}

/// Creates the role of a node that aggregates records into the windows of `storage`.
pub(super) fn time_role<K: Data, V: Data, A: Data>(
    windows: TimeOrSliding,
    storage: &WindowStorage,
    aggregation: Aggregation<K, V, A>,
    emits_on_close: bool,
) -> NodeRole {
    let store = storage.store;
    let old_values = storage.old_values.clone();
    match windows {
        TimeOrSliding::Time(windows) => operator_role(Vec::new(), move |_| WindowedAggregate {
            windows,
            emits_on_close,
            stream_time_ms: -1,
            store,
            old_values: old_values.clone(),
            aggregation: aggregation.clone(),
        }),
        TimeOrSliding::Sliding(windows) => {
            sliding_role(windows, store, old_values, aggregation, emits_on_close)
        }
    }
}

/// Returns the serde of the table's keys.
pub(super) fn windowed_serde<K: Data>(
    key: Option<Arc<dyn Serde<K>>>,
    windows: TimeOrSliding,
) -> Option<Arc<dyn Serde<Windowed<K>>>> {
    let size_ms = match windows {
        TimeOrSliding::Time(windows) => windows.size_ms(),
        TimeOrSliding::Sliding(windows) => windows.difference_ms(),
    };
    let size = Duration::from_millis(size_ms.unsigned_abs());
    key.map(|key| -> Arc<dyn Serde<Windowed<K>>> { Arc::new(time_windowed(key, size)) })
}

struct WindowedAggregate<K, V, A> {
    windows: TimeWindows,
    emits_on_close: bool,
    /// The greatest timestamp seen by this node; cogrouped nodes share the store.
    stream_time_ms: i64,
    store: usize,
    old_values: OldValues,
    aggregation: Aggregation<K, V, A>,
}

impl<K: Data, V: Data, A: Data> Operator for WindowedAggregate<K, V, A> {
    type InKey = K;
    type InValue = V;

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        self.stream_time_ms = store.stream_time_ms();
        if self.emits_on_close {
            let closed_ms = store.stream_time_ms().saturating_sub(self.windows.grace_ms());
            // Windows that end later have not been emitted yet.
            store.await_time(closed_ms.saturating_sub(self.windows.size_ms()).saturating_add(1))?;
        }
        context.metrics.note_window_time(self.stream_time_ms);
        Ok(())
    }

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        let sends_old_values = self.old_values.are_wanted();
        let mut updates = Vec::new();
        for record in run {
            let (key, value, timestamp, origin) = record.into_parts();
            if !store.select(&key)? {
                context.drops.add(context.metrics, DropReason::NullKey, origin.offset);
                continue;
            }
            self.stream_time_ms = self.stream_time_ms.max(timestamp);
            store.observe(timestamp);
            let close_ms = self.stream_time_ms.saturating_sub(self.windows.grace_ms());
            for window in self.windows.windows_for(timestamp) {
                if window.end_ms <= close_ms {
                    context.drops.add(
                        context.metrics,
                        DropReason::Late { timestamp, close_ms },
                        origin.offset,
                    );
                    continue;
                }
                let update = store.update(RowTime::at(window.start_ms), &origin, |old, old_timestamp| {
                    (Some((self.aggregation.aggregator)(&key, &value, old)), timestamp.max(old_timestamp))
                })?;
                if let Some(Update::Forward { mut change, timestamp }) = update
                    && !self.emits_on_close
                {
                    if sends_old_values && change.old.is_none() {
                        change.old = self.aggregation.initial();
                    }
                    let key = Windowed { key: key.clone(), window };
                    updates.push(Record::caused_by(origin.clone(), key, change, timestamp));
                }
            }
            if self.emits_on_close {
                let size_ms = self.windows.size_ms();
                updates.extend(take_closed(store, close_ms.saturating_sub(size_ms), size_ms, &origin)?);
            }
        }
        context.metrics.note_window_time(self.stream_time_ms);
        context.forward(updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let size_ms = self.windows.size_ms();
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        let updates = store.take_held_back(|row| window_at(row.time_ms, size_ms))?;
        context.forward(updates);
        Ok(())
    }
}

/// Returns the final results of the windows that start at or before `last_ms`, as updates derived from
/// `origin`.
pub(super) fn take_closed<K: Data, A: Data>(
    store: &mut SeriesStore<K, A>,
    last_ms: i64,
    size_ms: i64,
    origin: &Origin,
) -> Result<WindowUpdates<K, A>, StateError> {
    let due = store.take_due(last_ms)?.into_iter();
    let updates = due.map(|due| {
        let key = Windowed { key: due.key, window: window_at(due.row.time_ms, size_ms) };
        Record::caused_by(origin.clone(), key, Change::new(Some(due.value), None), due.timestamp)
    });
    Ok(updates.collect())
}

/// Returns the window that starts at `start_ms`.
pub(super) fn window_at(start_ms: i64, size_ms: i64) -> Window {
    Window { start_ms, end_ms: start_ms.saturating_add(size_ms) }
}
