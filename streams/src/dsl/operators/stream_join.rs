//! Windowed stream-stream joins: `join`, `left_join` and `outer_join`.
//!
//! ```text
//! left  -> this-windowed  -> this-join  \
//!                                        merge
//! right -> other-windowed -> other-join /
//! ```
//!
//! A left record at time *l* and a right record at time *r* match if their keys are equal and
//! `l - before <= r <= l + after`. Each windowed node stores the records of its side, and each join node
//! probes the other side's store, so a pair is emitted once, by the record that is processed second.
//!
//! In a left or outer join, an unmatched record of an outer side waits in a shared store
//! (`outer_join_store`). A match removes the record; otherwise it is emitted null-padded after its window and
//! the grace period have passed. It is emitted immediately if its key is null, the stream time is already
//! past its window, or the windows are eager.

use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use super::join_names::StreamJoinNames;
use super::join_spec::{JoinRule, Joiner, OuterSides, StreamJoinSpec};
use super::outer_join_store::{OuterJoinStore, Side, SideValue, add_outer_store};
use super::self_join::add_self_join;
use crate::drop_reason::DropReason;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::{forwarding_role, operator_role};
use crate::dsl::{KStream, StreamJoined};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Data, Origin, Record};
use crate::serde::Serde;
use crate::state::SeriesStore;
use crate::topology::{NodeRole, TopologyError, TopologyGraph};
use crate::windows::JoinWindows;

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
        let outer = OuterSides { left: false, right: false };
        self.join_streams(other, JoinRule { joiner, windows, outer }, joined)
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
        let outer = OuterSides { left: true, right: false };
        self.join_streams(other, JoinRule { joiner, windows, outer }, joined)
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
        let outer = OuterSides { left: true, right: true };
        self.join_streams(other, JoinRule { joiner, windows, outer }, joined)
    }

    fn join_streams<V2: Data, R: Data>(
        &self,
        other: &KStream<K, V2>,
        rule: JoinRule<V, V2, R>,
        joined: StreamJoined<K, V, V2>,
    ) -> KStream<K, R> {
        let outer = rule.outer;
        let topic = |suffix: &str| joined.name.as_ref().map(|name| format!("{name}{suffix}"));
        let left = self.copartitioned(topic("-left"), joined.key.clone(), joined.value.clone());
        let right = other.copartitioned(topic("-right"), joined.key.clone(), joined.other_value.clone());
        let sources = left.join_sources(&right.sources);
        let key = joined.key.clone().or_else(|| left.key.clone()).or_else(|| right.key.clone());
        let left_values = joined.value.clone().or_else(|| left.value.clone());
        let right_values = joined.other_value.clone().or_else(|| right.value.clone());
        let mut graph = self.graph.borrow_mut();
        let names =
            StreamJoinNames::new(&mut graph, joined.name.as_deref(), joined.store_name.as_deref(), outer);
        let (Some(keys), Some(left_values), Some(right_values)) = (key, left_values, right_values) else {
            graph.report(TopologyError::NoSerde { node: names.merge, part: "keys or values" });
            return self.with_node(self.node, None);
        };
        let spec = StreamJoinSpec {
            rule,
            keys,
            left_values,
            right_values,
            persistent: joined.persistent,
            logged: joined.logged,
        };
        let first_store = graph.stores_mut().len();
        let merge = if graph.optimization().single_store_self_join && left.node == right.node {
            add_self_join(&mut graph, names, left.node, spec)
        } else {
            add_join(&mut graph, names, left.node, right.node, spec)
        };
        for store in &mut graph.stores_mut()[first_store..] {
            store.changelog_configs.clone_from(&joined.changelog_configs);
        }
        if outer.left {
            graph.use_null_keys(merge);
        }
        drop(graph);
        KStream::new(Rc::clone(&self.graph), merge, KnownSerdes { key: joined.key, value: None }, sources)
    }
}

/// Adds the join of the streams at both parents and returns the node that forwards its results.
fn add_join<K: Data, V: Data, V2: Data, R: Data>(
    graph: &mut TopologyGraph,
    names: StreamJoinNames,
    left_parent: usize,
    right_parent: usize,
    spec: StreamJoinSpec<K, V, V2, R>,
) -> usize {
    let windows = spec.rule.windows;
    let outer = spec.rule.outer;
    let left_store = spec.add_window_store(graph, names.left_store, &spec.left_values);
    let role = windowed_role::<K, V>(left_store, Arc::clone(&spec.left_values));
    let left_windowed = graph.add_node(names.left_windowed, role, &[left_parent]);
    let right_store = spec.add_window_store(graph, names.right_store, &spec.right_values);
    let role = windowed_role::<K, V2>(right_store, Arc::clone(&spec.right_values));
    let right_windowed = graph.add_node(names.right_windowed, role, &[right_parent]);
    let unmatched =
        (outer.left && !windows.is_eager()).then(|| add_outer_store(graph, names.outer_store, &spec));
    let StreamJoinSpec { rule: JoinRule { joiner, .. }, keys, left_values, right_values, .. } = spec;
    let left_side = JoinSide::<LeftSide, K, V, V2, R> {
        other_store: right_store,
        unmatched,
        windows,
        is_outer: outer.left,
        joiner: Arc::clone(&joiner),
        keys: Arc::clone(&keys),
        values: left_values,
    };
    let right_side = JoinSide::<RightSide, K, V, V2, R> {
        other_store: left_store,
        unmatched,
        windows,
        is_outer: outer.right,
        joiner,
        keys,
        values: right_values,
    };
    let stores = |other: usize| std::iter::once(other).chain(unmatched).collect::<Vec<usize>>();
    let role = operator_role(stores(right_store), move |_| left_side.clone());
    let left_join = graph.add_node(names.left_join, role, &[left_windowed]);
    let role = operator_role(stores(left_store), move |_| right_side.clone());
    let right_join = graph.add_node(names.right_join, role, &[right_windowed]);
    graph.add_node(names.merge, forwarding_role::<K, R>(), &[left_join, right_join])
}

/// Creates the role of the node that writes the records of one side to `store`.
fn windowed_role<K: Data, V: Data>(store: usize, values: Arc<dyn Serde<V>>) -> NodeRole {
    operator_role(vec![store], move |_| JoinStoreWriter {
        store,
        values: Arc::clone(&values),
        types: PhantomData::<fn(K)>,
    })
}

/// Stores the records of one side. Only the other side reads them, so it does not matter that they are stored
/// before being forwarded.
struct JoinStoreWriter<K, V> {
    store: usize,
    values: Arc<dyn Serde<V>>,
    types: PhantomData<fn(K)>,
}

impl<K: Data, V: Data> Operator for JoinStoreWriter<K, V> {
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
    fn unmatched_result(&self, own: &S::Own, key: K, timestamp: i64, origin: Origin) -> Option<Record<K, R>> {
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
                results.extend(self.unmatched_result(&value, key, timestamp, origin));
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
            let mut is_unmatched = true;
            let mut matched = Vec::new();
            for (row, other, _) in others
                .fetch(timestamp.saturating_sub(before_ms).max(0), timestamp.saturating_add(after_ms))?
            {
                let joined = self.join(Some(&value), Some(other));
                let latest = timestamp.max(row.time_ms);
                results.extend(
                    joined.map(|joined| Record::caused_by(origin.clone(), key.clone(), joined, latest)),
                );
                is_unmatched = false;
                if self.unmatched.is_some() {
                    matched.push(row.time_ms);
                }
            }
            let Some(unmatched) = self.unmatched else {
                if is_unmatched && self.is_outer {
                    results.extend(self.unmatched_result(&value, key, timestamp, origin));
                }
                continue;
            };
            let store = context.stores.get::<OuterJoinStore<K, VL, VR>>(unmatched);
            for other_ms in &matched {
                store.remove(&key, *other_ms, S::SIDE.other())?;
            }
            if is_unmatched && self.is_outer {
                if timestamp.saturating_add(after_ms) < stream_time_ms {
                    results.extend(self.unmatched_result(&value, key, timestamp, origin));
                } else {
                    store.add(key, timestamp, S::SIDE, S::unmatched(value))?;
                }
            }
        }
        context.forward(results);
        Ok(())
    }
}
