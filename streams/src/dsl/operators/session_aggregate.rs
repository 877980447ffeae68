//! `aggregate`, `reduce` and `count` of a session-windowed stream.
//!
//! A record at time *t* merges with every session of its key that overlaps `[t - gap, t + gap]`: those
//! sessions are deleted and the merged session is written. A record is late, and dropped, if the merged
//! session ends before `stream time - gap - grace period`.

use std::rc::Rc;
use std::sync::Arc;

use crate::drop_reason::DropReason;
use crate::dsl::aggregation::Aggregation;
use crate::dsl::grouped::{AggregationNames, skip_number_of_count};
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::TableView;
use crate::dsl::window_storage::{WindowStorage, WindowStoreSetup};
use crate::dsl::{EmitStrategy, KTable, Materialized, SessionWindowedKStream};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Change, Data, Headers, Origin, Record};
use crate::serde::{self, Serde, session_windowed};
use crate::state::{RowTime, SeriesStore, StoreKind, Update, WindowUpdates};
use crate::topology::NodeRole;
use crate::windows::{SessionWindows, Window, Windowed};

/// Combines the aggregates of two sessions; the first may be the initial aggregate.
pub(super) type Merger<K, A> = Arc<dyn Fn(&K, A, A) -> A + Send + Sync>;

impl<K: Data, V: Data> SessionWindowedKStream<K, V> {
    /// Aggregates the records of each key and session. `aggregator` computes the new aggregate from the key,
    /// the value and the old aggregate; `merger` combines the aggregates of two sessions that merge.
    ///
    /// Records with a null key, and late ones, are dropped and counted. The aggregate's timestamp is the end of the
    /// session.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, SessionWindows, StreamsBuilder};
    /// # use tidemill_streams::{TopologyTestDriver, serde::{i64, session_windowed, string}};
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("purchases", Consumed::with(string(), i64()))
    ///     .group_by_key(Grouped::inherited())
    ///     .windowed_by_session(SessionWindows::with_gap(Duration::from_millis(5)))
    ///     .aggregate(|| 0, |_, price, sum| sum + price, |_, one, other| one + other, Materialized::with(i64()))
    ///     .to_stream()
    ///     .flat_map_values(|sum| sum)
    ///     .to("sums", Produced::with(session_windowed(string()), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("purchases", string(), i64());
    /// for (price, timestamp) in [(3, 10), (4, 18), (1, 14)] {
    ///     input.pipe("ada".to_owned(), price, timestamp)?;
    /// }
    /// let sums = driver.output_topic("sums", session_windowed(string()), i64()).read_key_values()?;
    /// let lines: Vec<String> = sums.iter().map(|(key, sum)| format!("{key} {sum}")).collect();
    /// assert_eq!(lines, ["[ada@10/10] 3", "[ada@18/18] 4", "[ada@10/18] 8"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn aggregate<A, I, F, M>(
        &self,
        initializer: I,
        aggregator: F,
        merger: M,
        materialized: Materialized<A>,
    ) -> KTable<Windowed<K>, A>
    where
        A: Data,
        I: Fn() -> A + Send + Sync + 'static,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
        M: Fn(&K, A, A) -> A + Send + Sync + 'static,
    {
        let aggregation = Aggregation::aggregate(initializer, aggregator);
        self.add_aggregation("KSTREAM-AGGREGATE-", aggregation, Arc::new(merger), materialized)
    }

    /// Combines the values of each key and session with `reducer(aggregate, value)`. The first value becomes
    /// the aggregate.
    pub fn reduce<F>(&self, reducer: F, materialized: Materialized<V>) -> KTable<Windowed<K>, V>
    where
        F: Fn(V, &V) -> V + Send + Sync + 'static,
    {
        let reducer = Arc::new(reducer);
        let merger = Arc::clone(&reducer);
        let aggregation = Aggregation::reduce(move |old, new| reducer(old, new));
        let materialized = materialized.or_value_serde(self.grouped.value.clone());
        self.add_aggregation(
            "KSTREAM-REDUCE-",
            aggregation,
            Arc::new(move |_, one, other| merger(one, &other)),
            materialized,
        )
    }

    /// Counts the records of each key and session; see
    /// [`windowed_by_session`](crate::KGroupedStream::windowed_by_session).
    pub fn count(&self, materialized: Materialized<i64>) -> KTable<Windowed<K>, i64> {
        skip_number_of_count(&mut self.grouped.graph.borrow_mut(), &materialized);
        let materialized = materialized.or_value_serde(Some(Arc::new(serde::i64())));
        let merger = Arc::new(|_: &K, one: i64, other: i64| one + other);
        self.add_aggregation("KSTREAM-AGGREGATE-", Aggregation::count(), merger, materialized)
    }

    fn add_aggregation<A: Data>(
        &self,
        prefix: &str,
        aggregation: Aggregation<K, V, A>,
        merger: Merger<K, A>,
        materialized: Materialized<A>,
    ) -> KTable<Windowed<K>, A> {
        let grouped = &self.grouped;
        let mut graph = grouped.graph.borrow_mut();
        let names = AggregationNames::new(&mut graph, &materialized, grouped.next_name.as_deref(), prefix);
        let (parent, sources) = grouped.repartition_if_needed(&mut graph, &names.store);
        let emits_on_close = self.emit == EmitStrategy::OnWindowClose;
        let setup = session_store_setup(
            names.store,
            self.windows,
            &materialized,
            grouped.key.clone(),
            emits_on_close,
        );
        let storage = WindowStorage::add(&mut graph, setup);
        let aggregation = aggregation.over(grouped.value.clone());
        let role = session_role(self.windows, &storage, aggregation, merger, emits_on_close);
        let node = graph.add_node(names.node, role, &[parent]);
        drop(graph);
        storage.connect(&grouped.graph, node);
        let serdes = KnownSerdes { key: session_serde(grouped.key.clone()), value: materialized.value };
        let view: Rc<dyn TableView<Windowed<K>, A>> = storage;
        KTable::new(Rc::clone(&grouped.graph), node, serdes, sources, view)
    }
}

/// Describes the store of sessions.
pub(super) fn session_store_setup<K, A>(
    name: String,
    windows: SessionWindows,
    materialized: &Materialized<A>,
    key: Option<Arc<dyn Serde<K>>>,
    emits_on_close: bool,
) -> WindowStoreSetup<'_, K, A> {
    let retention_ms = materialized.retention_ms.unwrap_or(0).max(windows.retention_ms());
    let kind = StoreKind::Session { retention_ms };
    // A session closes only after both the gap and the grace period.
    let grace_ms = windows.closes_after_ms();
    WindowStoreSetup {
        name,
        kind,
        size_ms: None,
        advance_ms: None,
        grace_ms,
        materialized,
        key,
        emits_on_close,
    }
}

/// Returns the serde of the table's keys.
pub(super) fn session_serde<K: Data>(key: Option<Arc<dyn Serde<K>>>) -> Option<Arc<dyn Serde<Windowed<K>>>> {
    key.map(|key| -> Arc<dyn Serde<Windowed<K>>> { Arc::new(session_windowed(key)) })
}

/// Creates the role of a node that aggregates records into the sessions of `storage`.
pub(super) fn session_role<K: Data, V: Data, A: Data>(
    windows: SessionWindows,
    storage: &WindowStorage,
    aggregation: Aggregation<K, V, A>,
    merger: Merger<K, A>,
    emits_on_close: bool,
) -> NodeRole {
    let store = storage.store;
    operator_role(Vec::new(), move |_| SessionAggregate {
        windows,
        emits_on_close,
        stream_time_ms: -1,
        store,
        aggregation: aggregation.clone(),
        merger: Arc::clone(&merger),
    })
}

struct SessionAggregate<K, V, A> {
    windows: SessionWindows,
    emits_on_close: bool,
    /// The greatest timestamp seen by this node; cogrouped nodes share the store.
    stream_time_ms: i64,
    store: usize,
    aggregation: Aggregation<K, V, A>,
    merger: Merger<K, A>,
}

impl<K: Data, V: Data, A: Data> SessionAggregate<K, V, A> {
    /// Adds the record to its session and returns the updates, or `None` if it is late.
    fn enter(
        &self,
        store: &mut SeriesStore<K, A>,
        record: &Record<K, V>,
        close_ms: i64,
    ) -> Result<Option<WindowUpdates<K, A>>, ProcessError> {
        let key = &record.key;
        let timestamp = record.timestamp;
        let gap_ms = self.windows.gap_ms();
        let near = store.fetch(timestamp.saturating_sub(gap_ms), i64::MAX)?;
        let merged: Vec<(Window, A)> = near
            .filter(|(row, _, _)| row.session().start_ms <= timestamp.saturating_add(gap_ms))
            .map(|(row, aggregate, _)| (row.session(), aggregate.clone()))
            .collect();
        let own = Window { start_ms: timestamp, end_ms: timestamp };
        let mut session = own;
        let mut aggregate = self.aggregation.initial();
        for (window, other) in &merged {
            session.start_ms = session.start_ms.min(window.start_ms);
            session.end_ms = session.end_ms.max(window.end_ms);
            aggregate = Some(match aggregate {
                Some(aggregate) => (self.merger)(key, aggregate, other.clone()),
                None => other.clone(),
            });
        }
        if session.end_ms < close_ms {
            return Ok(None);
        }
        // Call the aggregator before changing the store, because it may panic.
        let aggregate = (self.aggregation.aggregator)(key, &record.value, aggregate);
        let mut updates = Vec::new();
        let mut update = |store: &mut SeriesStore<K, A>, window: Window, aggregate: Option<A>| {
            let row = RowTime::of_session(window);
            // Kafka Streams sends the updates of sessions without headers.
            let origin =
                Origin { headers: Headers::default(), offset: record.offset(), timestamp: window.end_ms };
            let updated = store.update(row, &origin, |_, _| (aggregate, window.end_ms))?;
            if let Some(Update::Forward { change, timestamp }) = updated {
                let key = Windowed { key: key.clone(), window };
                updates.push(Record::caused_by(origin, key, change, timestamp));
            }
            Ok::<(), ProcessError>(())
        };
        if session != own {
            merged.iter().try_for_each(|(window, _)| update(store, *window, None))?;
        }
        update(store, session, Some(aggregate))?;
        Ok(Some(updates))
    }
}

impl<K: Data, V: Data, A: Data> Operator for SessionAggregate<K, V, A> {
    type InKey = K;
    type InValue = V;

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        self.stream_time_ms = store.stream_time_ms();
        if self.emits_on_close {
            let closed_ms = store.stream_time_ms().saturating_sub(self.windows.closes_after_ms());
            store.await_time(closed_ms)?;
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
        let mut updates = Vec::new();
        for record in run {
            let timestamp = record.timestamp;
            if !store.select(&record.key)? {
                context.drops.add(context.metrics, DropReason::NullKey, record.offset());
                continue;
            }
            self.stream_time_ms = self.stream_time_ms.max(timestamp);
            store.observe(timestamp);
            let close_ms = self.stream_time_ms.saturating_sub(self.windows.closes_after_ms());
            match self.enter(store, &record, close_ms)? {
                Some(entered) if !self.emits_on_close => updates.extend(entered),
                Some(_) => {}
                None => {
                    context.drops.add(
                        context.metrics,
                        DropReason::Late { timestamp, close_ms },
                        record.offset(),
                    );
                }
            }
            if self.emits_on_close {
                let (_, _, _, origin) = record.into_parts();
                for due in store.take_due(close_ms.saturating_sub(1))? {
                    let window = due.row.session();
                    let key = Windowed { key: due.key, window };
                    let change = Change::new(Some(due.value), None);
                    updates.push(Record::caused_by(origin.clone(), key, change, window.end_ms));
                }
            }
        }
        context.metrics.note_window_time(self.stream_time_ms);
        context.forward(updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        let updates = store.take_held_back(RowTime::session)?;
        context.forward(updates);
        Ok(())
    }
}
