//! Windowed stream-stream joins: `join`, `left_join` and `outer_join`.
//!
//! ```text
//! left  -> this-windowed  -> this-join  \
//!                                        merge
//! right -> other-windowed -> other-join /
//! ```
//!
//! Each windowed node stores the records of its side, and each join node searches the other side's store.
//! Unmatched records wait in a shared store (`outer_join_store`) until their window closes.

use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use super::join_names::Names;
use super::outer_join_store::{OuterJoinStore, Side, SideValue, add_outer_store};
use super::self_join::add_self_join;
use crate::drop_reason::DropReason;
use crate::dsl::roles::{forwarding_role, operator_role};
use crate::dsl::{KStream, StreamJoined};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Data, Origin, Record};
use crate::serde::Serde;
use crate::state::{SeriesStore, StoreKind, StoreSerdes};
use crate::topology::{StoreSpec, TopologyError, TopologyGraph};
use crate::windows::JoinWindows;

/// Joins two values; one may be absent in a left or outer join.
pub(super) type Joiner<V, V2, R> = Arc<dyn Fn(Option<&V>, Option<&V2>) -> Option<R> + Send + Sync>;

/// The serdes of the key and of both sides' values.
pub(super) type JoinSerdes<K, V, V2> = (Arc<dyn Serde<K>>, Arc<dyn Serde<V>>, Arc<dyn Serde<V2>>);

/// Which sides emit unmatched records.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outer {
    pub(super) left: bool,
    pub(super) right: bool,
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Inner-joins records of both streams that have the same key and fall within `windows` (Java:
    /// `join(KStream, ..)`).
    ///
    /// The result has the greater timestamp of the two.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, JoinWindows, Produced, StreamJoined, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::string;
    /// let builder = StreamsBuilder::new();
    /// let views = builder.stream("views", Consumed::with(string(), string()));
    /// let clicks = builder.stream("clicks", Consumed::with(string(), string()));
    /// let windows = JoinWindows::of_time_difference(Duration::from_millis(10));
    /// views
    ///     .join(&clicks, |view, click| format!("{view} {click}"), windows, StreamJoined::inherited())
    ///     .to("pairs", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("views", string(), string()).pipe("ada".to_owned(), "home".to_owned(), 0)?;
    /// let clicks = driver.input_topic("clicks", string(), string());
    /// clicks.pipe("ada".to_owned(), "buy".to_owned(), 10)?;
    /// clicks.pipe("ada".to_owned(), "leave".to_owned(), 11)?;
    /// assert_eq!(driver.output_topic("pairs", string(), string()).read_values()?, ["home buy"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn join<V2, R, J>(
        &self,
        other: &KStream<K, V2>,
        joiner: J,
        windows: JoinWindows,
        joined: StreamJoined<K, V, V2>,
    ) -> KStream<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, &V2) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |left: Option<&V>, right: Option<&V2>| Some(joiner(left?, right?)));
        self.join_streams(other, joiner, (windows, Outer { left: false, right: false }), joined)
    }

    /// Like [`join`](Self::join), but also emits each unmatched record of this stream when its window closes.
    pub fn left_join<V2, R, J>(
        &self,
        other: &KStream<K, V2>,
        joiner: J,
        windows: JoinWindows,
        joined: StreamJoined<K, V, V2>,
    ) -> KStream<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |left: Option<&V>, right: Option<&V2>| Some(joiner(left?, right)));
        self.join_streams(other, joiner, (windows, Outer { left: true, right: false }), joined)
    }

    /// Like [`join`](Self::join), but also emits each unmatched record of either stream when its window
    /// closes.
    pub fn outer_join<V2, R, J>(
        &self,
        other: &KStream<K, V2>,
        joiner: J,
        windows: JoinWindows,
        joined: StreamJoined<K, V, V2>,
    ) -> KStream<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |left: Option<&V>, right: Option<&V2>| Some(joiner(left, right)));
        self.join_streams(other, joiner, (windows, Outer { left: true, right: true }), joined)
    }

    fn join_streams<V2: Data, R: Data>(
        &self,
        other: &KStream<K, V2>,
        joiner: Joiner<V, V2, R>,
        (windows, outer): (JoinWindows, Outer),
        joined: StreamJoined<K, V, V2>,
    ) -> KStream<K, R> {
        let topic = |suffix: &str| joined.name.as_ref().map(|name| format!("{name}{suffix}"));
        let left = self.copartitioned(topic("-left"), joined.key.clone(), joined.value.clone());
        let right = other.copartitioned(topic("-right"), joined.key.clone(), joined.other_value.clone());
        let sources = left.join_sources(&right.sources);
        let key = joined.key.clone().or_else(|| left.key.clone()).or_else(|| right.key.clone());
        let values = (
            joined.value.clone().or_else(|| left.value.clone()),
            joined.other_value.clone().or_else(|| right.value.clone()),
        );
        let mut graph = self.graph.borrow_mut();
        let names = Names::new(&mut graph, joined.name.as_deref(), joined.store_name.as_deref(), outer);
        let (Some(keys), (Some(left_values), Some(right_values))) = (key, values) else {
            graph.report(TopologyError::NoSerde { node: names.merge, part: "keys or values" });
            return self.with_node(self.node, None);
        };
        let options = (windows, joined.persistent, joined.logged);
        let serdes = (keys, left_values, right_values);
        let first_store = graph.stores_mut().len();
        let merge = if graph.optimization().single_store_self_join && left.node == right.node {
            add_self_join(&mut graph, names, left.node, serdes, (joiner, options))
        } else {
            add_join(&mut graph, names, [left.node, right.node], serdes, (joiner, outer, options))
        };
        for store in &mut graph.stores_mut()[first_store..] {
            store.changelog_configs.clone_from(&joined.changelog_configs);
        }
        if outer.left {
            graph.use_null_keys(merge);
        }
        drop(graph);
        KStream::new(Rc::clone(&self.graph), merge, (joined.key, None), sources)
    }
}

/// Adds the join of the streams at `parents` and returns the node that forwards its results.
fn add_join<K: Data, V: Data, V2: Data, R: Data>(
    graph: &mut TopologyGraph,
    names: Names,
    parents: [usize; 2],
    (keys, left_values, right_values): JoinSerdes<K, V, V2>,
    (joiner, outer, options): (Joiner<V, V2, R>, Outer, StoreOptions),
) -> usize {
    let left_windowed = add_windowed(
        graph,
        (names.left_windowed, names.left_store, parents[0]),
        (Arc::clone(&keys), Arc::clone(&left_values)),
        options,
    );
    let right_windowed = add_windowed(
        graph,
        (names.right_windowed, names.right_store, parents[1]),
        (Arc::clone(&keys), Arc::clone(&right_values)),
        options,
    );
    let unmatched = (outer.left && !options.0.is_eager()).then(|| {
        let values = (Arc::clone(&left_values), Arc::clone(&right_values));
        add_outer_store(graph, names.outer_store, Arc::clone(&keys), values, (options.1, options.2))
    });
    let left_side = JoinSide::<LeftSide, K, V, V2, R> {
        other_store: right_windowed.store,
        unmatched,
        windows: options.0,
        is_outer: outer.left,
        joiner: Arc::clone(&joiner),
        keys: Arc::clone(&keys),
        values: left_values,
    };
    let right_side = JoinSide::<RightSide, K, V, V2, R> {
        other_store: left_windowed.store,
        unmatched,
        windows: options.0,
        is_outer: outer.right,
        joiner,
        keys,
        values: right_values,
    };
    let stores = |other: usize| std::iter::once(other).chain(unmatched).collect::<Vec<usize>>();
    let role = operator_role(stores(right_windowed.store), move |_| left_side.clone());
    let left_join = graph.add_node(names.left_join, role, &[left_windowed.node]);
    let role = operator_role(stores(left_windowed.store), move |_| right_side.clone());
    let right_join = graph.add_node(names.right_join, role, &[right_windowed.node]);
    graph.add_node(names.merge, forwarding_role::<K, R>(), &[left_join, right_join])
}

/// The join windows, whether the store is persistent, and whether it is logged.
pub(super) type StoreOptions = (JoinWindows, bool, bool);

/// Adds the store of the records of one side.
pub(super) fn add_window_store<K: Data, V: Data>(
    graph: &mut TopologyGraph,
    name: String,
    serdes: StoreSerdes<K, V>,
    (windows, persistent, logged): StoreOptions,
) -> usize {
    let kind = StoreKind::JoinWindow { retention_ms: windows.retention_ms() };
    graph.add_store(StoreSpec {
        persistent,
        logged,
        window_size_ms: Some(windows.before_ms().saturating_add(windows.after_ms())),
        ..StoreSpec::new(name, kind, serdes, SeriesStore::new)
    })
}

/// A node that stores the records of one side, and its store.
struct Windowed {
    node: usize,
    store: usize,
}

fn add_windowed<K: Data, V: Data>(
    graph: &mut TopologyGraph,
    (name, store_name, parent): (String, String, usize),
    (key, value): (Arc<dyn Serde<K>>, Arc<dyn Serde<V>>),
    options: StoreOptions,
) -> Windowed {
    let values = Arc::clone(&value);
    let store = add_window_store(graph, store_name, StoreSerdes { key, value }, options);
    let role = operator_role(vec![store], move |_| Keep {
        store,
        values: Arc::clone(&values),
        types: PhantomData::<fn(K)>,
    });
    Windowed { node: graph.add_node(name, role, &[parent]), store }
}

/// Stores the records of one side. Only the other side reads them, so it does not matter that they are stored
/// before being forwarded.
struct Keep<K, V> {
    store: usize,
    values: Arc<dyn Serde<V>>,
    types: PhantomData<fn(K)>,
}

impl<K: Data, V: Data> Operator for Keep<K, V> {
    type InKey = K;
    type InValue = V;

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, V>>(self.store);
        for record in run.iter().filter(|record| !self.values.is_null(&record.value)) {
            if store.select(&record.key)? {
                store.add(record.timestamp, record.value.clone())?;
            }
        }
        context.forward(run);
        Ok(())
    }
}

/// One side of a join: which of the two value types is its own.
trait SideTypes<VL, VR>: Send + 'static {
    type Own: Data;
    type Other: Data;
    const SIDE: Side;

    fn own<'v>(
        own: Option<&'v Self::Own>,
        other: Option<&'v Self::Other>,
    ) -> (Option<&'v VL>, Option<&'v VR>);
    fn unmatched(own: Self::Own) -> SideValue<VL, VR>;
}

struct LeftSide;
struct RightSide;

impl<VL: Data, VR: Data> SideTypes<VL, VR> for LeftSide {
    type Own = VL;
    type Other = VR;
    const SIDE: Side = Side::Left;

    fn own<'v>(own: Option<&'v VL>, other: Option<&'v VR>) -> (Option<&'v VL>, Option<&'v VR>) {
        (own, other)
    }

    fn unmatched(own: VL) -> SideValue<VL, VR> {
        SideValue::Left(own)
    }
}

impl<VL: Data, VR: Data> SideTypes<VL, VR> for RightSide {
    type Own = VR;
    type Other = VL;
    const SIDE: Side = Side::Right;

    fn own<'v>(own: Option<&'v VR>, other: Option<&'v VL>) -> (Option<&'v VL>, Option<&'v VR>) {
        (other, own)
    }

    fn unmatched(own: VR) -> SideValue<VL, VR> {
        SideValue::Right(own)
    }
}

/// Joins the records of one side with the stored records of the other.
struct JoinSide<S: SideTypes<VL, VR>, K, VL, VR, R> {
    other_store: usize,
    /// The shared store of unmatched records; `None` for inner and eager joins.
    unmatched: Option<usize>,
    windows: JoinWindows,
    is_outer: bool,
    joiner: Joiner<VL, VR, R>,
    keys: Arc<dyn Serde<K>>,
    values: Arc<dyn Serde<S::Own>>,
}

impl<S: SideTypes<VL, VR>, K, VL, VR, R> Clone for JoinSide<S, K, VL, VR, R> {
    fn clone(&self) -> Self {
        Self {
            other_store: self.other_store,
            unmatched: self.unmatched,
            windows: self.windows,
            is_outer: self.is_outer,
            joiner: Arc::clone(&self.joiner),
            keys: Arc::clone(&self.keys),
            values: Arc::clone(&self.values),
        }
    }
}

impl<S, K, VL, VR, R> JoinSide<S, K, VL, VR, R>
where
    S: SideTypes<VL, VR>,
    K: Data,
    VL: Data,
    VR: Data,
    R: Data,
{
    fn join(&self, own: Option<&S::Own>, other: Option<&S::Other>) -> Option<R> {
        let (left, right) = S::own(own, other);
        (self.joiner)(left, right)
    }

    /// Returns the join result of an unmatched record.
    fn alone(&self, own: &S::Own, (key, timestamp): (K, i64), origin: Origin) -> Option<Record<K, R>> {
        self.join(Some(own), None).map(|joined| Record::caused_by(origin, key, joined, timestamp))
    }

    /// Returns the results of records whose windows have closed without a match.
    fn take_unmatched(
        &self,
        unmatched: usize,
        origin: &Origin,
        results: &mut Vec<Record<K, R>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let after_ms = match S::SIDE {
            Side::Left => self.windows.after_ms(),
            Side::Right => self.windows.before_ms(),
        };
        let store = context.stores.get::<OuterJoinStore<K, VL, VR>>(unmatched);
        for (key, timestamp, value) in store.take_closed(after_ms, self.windows)? {
            // The record's source offset is no longer known.
            let joined = context.attempt(-1, |_| {
                Ok(match &value {
                    SideValue::Left(left) => (self.joiner)(Some(left), None),
                    SideValue::Right(right) => (self.joiner)(None, Some(right)),
                })
            })?;
            results.extend(joined.map(|joined| Record::caused_by(origin.clone(), key, joined, timestamp)));
        }
        Ok(())
    }
}

impl<S, K, VL, VR, R> Operator for JoinSide<S, K, VL, VR, R>
where
    S: SideTypes<VL, VR>,
    K: Data,
    VL: Data,
    VR: Data,
    R: Data,
{
    type InKey = K;
    type InValue = S::Own;

    fn process(
        &mut self,
        run: Vec<Record<K, S::Own>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let (before_ms, after_ms) = match S::SIDE {
            Side::Left => (self.windows.before_ms(), self.windows.after_ms()),
            Side::Right => (self.windows.after_ms(), self.windows.before_ms()),
        };
        let mut results = Vec::new();
        for record in run {
            let (key, value, timestamp, origin) = record.into_parts();
            let mut stream_time_ms = timestamp;
            if let Some(unmatched) = self.unmatched {
                let store = context.stores.get::<OuterJoinStore<K, VL, VR>>(unmatched);
                stream_time_ms = store.observe(timestamp);
            }
            let no_key = self.keys.is_null(&key);
            let no_value = self.values.is_null(&value);
            if no_key && !no_value && self.is_outer {
                // A null key can never match, so emit the record immediately.
                results.extend(self.alone(&value, (key, timestamp), origin));
                continue;
            }
            if no_key || no_value {
                let reason = if no_key { DropReason::NullKey } else { DropReason::NullValue };
                context.drops.add(context.metrics, reason, origin.offset);
                continue;
            }
            if let Some(unmatched) = self.unmatched
                && timestamp == stream_time_ms
            {
                self.take_unmatched(unmatched, &origin, &mut results, context)?;
            }
            let others = context.stores.get::<SeriesStore<K, S::Other>>(self.other_store);
            others.select(&key)?;
            let mut is_alone = true;
            let mut matched = Vec::new();
            for (row, other, _) in others
                .fetch(timestamp.saturating_sub(before_ms).max(0), timestamp.saturating_add(after_ms))?
            {
                let joined = self.join(Some(&value), Some(other));
                let latest = timestamp.max(row.0);
                results.extend(
                    joined.map(|joined| Record::caused_by(origin.clone(), key.clone(), joined, latest)),
                );
                is_alone = false;
                if self.unmatched.is_some() {
                    matched.push(row.0);
                }
            }
            let Some(unmatched) = self.unmatched else {
                if is_alone && self.is_outer {
                    results.extend(self.alone(&value, (key, timestamp), origin));
                }
                continue;
            };
            let store = context.stores.get::<OuterJoinStore<K, VL, VR>>(unmatched);
            for other_ms in &matched {
                store.remove(&key, *other_ms, S::SIDE.other())?;
            }
            if is_alone && self.is_outer {
                if timestamp.saturating_add(after_ms) < stream_time_ms {
                    results.extend(self.alone(&value, (key, timestamp), origin));
                } else {
                    store.add(key, timestamp, S::SIDE, S::unmatched(value))?;
                }
            }
        }
        context.forward(results);
        Ok(())
    }
}
