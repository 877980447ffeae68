//! The sliding-window aggregation: updates and creates the windows of a key for each record.
//!
//! ```text
//!        left window of t: [t - d, t]     right window of t: [t + 1, t + 1 + d]
//! ```
//!
//! Every record has a left window, and a right window once that contains another record. A new record is
//! added to the existing windows that cover it, and can create three new ones: its left window, its right
//! window (if records with later timestamps arrived earlier), and the right window of the preceding record.
//! Records earlier than the time difference *d* share the left window `[0, d]`. A new window's initial
//! content is taken from the aggregates of neighbouring windows.

use super::windowed_aggregate::{take_closed, window_at};
use crate::drop_reason::DropReason;
use crate::dsl::aggregation::Aggregation;
use crate::dsl::roles::operator_role;
use crate::operator::ProcessError;
use crate::operator::{DropLog, Operator, OperatorContext, TaskMetrics};
use crate::record::{Change, Data, Origin, Record};
use crate::state::{OldValues, RowTime, SeriesStore, Update, WindowUpdates};
use crate::topology::NodeRole;
use crate::windows::{SlidingWindows, Windowed};

/// Creates the role of a node that aggregates records into the sliding windows of a store.
pub(super) fn sliding_role<K: Data, V: Data, A: Data>(
    windows: SlidingWindows,
    store: usize,
    old_values: OldValues,
    aggregation: Aggregation<K, V, A>,
    emits_on_close: bool,
) -> NodeRole {
    operator_role(Vec::new(), move |_| SlidingAggregate {
        windows,
        emits_on_close,
        stream_time_ms: -1,
        store,
        old_values: old_values.clone(),
        aggregation: aggregation.clone(),
    })
}

struct SlidingAggregate<K, V, A> {
    windows: SlidingWindows,
    emits_on_close: bool,
    /// The greatest timestamp seen by this node; cogrouped nodes share the store.
    stream_time_ms: i64,
    store: usize,
    old_values: OldValues,
    aggregation: Aggregation<K, V, A>,
}

/// The stored content of a window.
#[derive(Clone)]
struct WindowContent<A> {
    aggregate: A,
    /// The greatest timestamp of the records in the window.
    last_ms: i64,
}

/// The existing windows around a record.
struct NearbyWindows<A> {
    /// The starts of the windows that were seen.
    starts: Vec<i64>,
    /// The timestamp of the preceding record.
    previous_ms: Option<i64>,
    /// The window that ended last before this record.
    before: Option<WindowContent<A>>,
    /// The last-starting window that covers this record; it contains all relevant later records.
    around: Option<WindowContent<A>>,
    /// The record's left window.
    left: Option<WindowContent<A>>,
}

/// The context for adding one record to the windows of its key.
struct SlidingUpdate<'a, K, V, A> {
    operator: &'a SlidingAggregate<K, V, A>,
    store: &'a mut SeriesStore<K, A>,
    metrics: &'a mut TaskMetrics,
    drops: &'a mut DropLog,
    updates: &'a mut WindowUpdates<K, A>,
    key: &'a K,
    value: &'a V,
    timestamp: i64,
    origin: &'a Origin,
    close_ms: i64,
}

impl<K: Data, V: Data, A: Data> Operator for SlidingAggregate<K, V, A> {
    type InKey = K;
    type InValue = V;

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        self.stream_time_ms = store.stream_time_ms();
        if self.emits_on_close {
            let closed_ms = store.stream_time_ms().saturating_sub(self.windows.grace_ms());
            store.await_time(closed_ms.saturating_sub(self.windows.difference_ms()))?;
        }
        context.metrics.note_window_time(self.stream_time_ms);
        Ok(())
    }

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let difference_ms = self.windows.difference_ms();
        let mut updates = Vec::new();
        for record in run {
            let (key, value, timestamp, origin) = record.into_parts();
            let store = context.stores.get::<SeriesStore<K, A>>(self.store);
            if self.aggregation.is_null(&value) || !store.select(&key)? {
                let reason = if self.aggregation.is_null(&value) {
                    DropReason::NullValue
                } else {
                    DropReason::NullKey
                };
                context.drops.add(context.metrics, reason, origin.offset);
                continue;
            }
            self.stream_time_ms = self.stream_time_ms.max(timestamp);
            store.observe(timestamp);
            let close_ms = self.stream_time_ms.saturating_sub(self.windows.grace_ms());
            if timestamp.saturating_add(difference_ms) < close_ms {
                context.drops.add(context.metrics, DropReason::Late { timestamp, close_ms }, origin.offset);
                continue;
            }
            let mut entering = SlidingUpdate {
                operator: self,
                store,
                metrics: context.metrics,
                drops: context.drops,
                updates: &mut updates,
                key: &key,
                value: &value,
                timestamp,
                origin: &origin,
                close_ms,
            };
            entering.enter()?;
            if self.emits_on_close && timestamp >= difference_ms {
                let last_ms = close_ms.saturating_sub(difference_ms).saturating_sub(1);
                updates.extend(take_closed(store, last_ms, difference_ms, &origin)?);
            }
        }
        context.metrics.note_window_time(self.stream_time_ms);
        context.forward(updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let difference_ms = self.windows.difference_ms();
        let store = context.stores.get::<SeriesStore<K, A>>(self.store);
        let updates = store.take_held_back(|row| window_at(row.time_ms, difference_ms))?;
        context.forward(updates);
        Ok(())
    }
}

impl<K: Data, V: Data, A: Data> SlidingUpdate<'_, K, V, A> {
    fn enter(&mut self) -> Result<(), ProcessError> {
        let timestamp = self.timestamp;
        let difference_ms = self.operator.windows.difference_ms();
        let is_early = timestamp < difference_ms;
        let Some(found) = (if is_early { self.enter_early()? } else { self.enter_existing()? }) else {
            return Ok(());
        };
        let right_exists = found.starts.contains(&(timestamp + 1));
        let right = found.around.filter(|around| !right_exists && around.last_ms > timestamp);
        let previous_right = found.previous_ms.map(|previous_ms| previous_ms + 1).filter(|start_ms| {
            !found.starts.contains(start_ms) && start_ms.saturating_add(difference_ms) >= timestamp
        });
        let left_start_ms = (timestamp - difference_ms).max(0);
        let left = match found.left {
            Some(left) => Some(left),
            // The preceding window contains all records that belong in the left window.
            None => found
                .before
                .filter(|_| found.previous_ms.is_some_and(|previous_ms| previous_ms >= left_start_ms)),
        };
        if is_early {
            self.begin_right(right)?;
            self.begin_previous_right(previous_right)?;
            self.update(left_start_ms, left)
        } else {
            self.begin_previous_right(previous_right)?;
            if !found.starts.contains(&left_start_ms) {
                self.update(left_start_ms, left)?;
            }
            self.begin_right(right)
        }
    }

    fn rows(&mut self, min_ms: i64) -> Result<Vec<(i64, WindowContent<A>)>, ProcessError> {
        let rows = self.store.fetch(min_ms.max(0), self.timestamp + 1)?;
        Ok(rows
            .map(|(row, value, last_ms)| (row.time_ms, WindowContent { aggregate: value.clone(), last_ms }))
            .collect())
    }

    /// Updates the windows that cover the record, latest first. Returns `None` if a record with the same
    /// timestamp exists, because all its windows exist too.
    fn enter_existing(&mut self) -> Result<Option<NearbyWindows<A>>, ProcessError> {
        let timestamp = self.timestamp;
        let difference_ms = self.operator.windows.difference_ms();
        let mut found =
            NearbyWindows { starts: Vec::new(), previous_ms: None, before: None, around: None, left: None };
        for (start_ms, content) in self.rows(timestamp - 2 * difference_ms)?.into_iter().rev() {
            found.starts.push(start_ms);
            let end_ms = start_ms + difference_ms;
            if start_ms > timestamp {
                continue;
            }
            if end_ms < timestamp {
                found.previous_ms = Some(content.last_ms);
                found.before = Some(content);
                break;
            }
            let last_ms = content.last_ms;
            if end_ms > timestamp && found.around.is_none() {
                found.around = Some(content.clone());
            }
            self.update(start_ms, Some(content))?;
            if end_ms == timestamp {
                if last_ms >= timestamp {
                    return Ok(None);
                }
                found.previous_ms = Some(last_ms);
            }
        }
        Ok(Some(found))
    }

    /// Updates the windows that cover an early record, except the shared window `[0, d]`.
    fn enter_early(&mut self) -> Result<Option<NearbyWindows<A>>, ProcessError> {
        let timestamp = self.timestamp;
        let mut found =
            NearbyWindows { starts: Vec::new(), previous_ms: None, before: None, around: None, left: None };
        for (start_ms, content) in self.rows(0)? {
            found.starts.push(start_ms);
            if start_ms == 0 {
                found.previous_ms = Some(content.last_ms).filter(|last_ms| *last_ms < timestamp);
                found.left = Some(content);
            } else if start_ms <= timestamp {
                found.around = Some(content.clone());
                self.update(start_ms, Some(content))?;
            }
        }
        if found.around.is_none() {
            found.around = found.left.clone();
        }
        Ok(Some(found))
    }

    /// Creates the right window of the preceding record, containing only this record.
    fn begin_previous_right(&mut self, start_ms: Option<i64>) -> Result<(), ProcessError> {
        start_ms.map_or(Ok(()), |start_ms| self.update(start_ms, None))
    }

    /// Creates the record's right window from the later records.
    fn begin_right(&mut self, later: Option<WindowContent<A>>) -> Result<(), ProcessError> {
        let Some(WindowContent { aggregate, last_ms }) = later else {
            return Ok(());
        };
        let start_ms = self.timestamp + 1;
        let update =
            self.store.update(RowTime::at(start_ms), self.origin, |_, _| (Some(aggregate), last_ms))?;
        self.forward(start_ms, update, None);
        Ok(())
    }

    /// Adds the record to `held`, the content of the window at `start_ms`; `None` is an empty window.
    fn update(&mut self, start_ms: i64, held: Option<WindowContent<A>>) -> Result<(), ProcessError> {
        if start_ms.saturating_add(self.operator.windows.difference_ms()) < self.close_ms {
            let reason = DropReason::Late { timestamp: self.timestamp, close_ms: self.close_ms };
            self.drops.add(self.metrics, reason, self.origin.offset);
            return Ok(());
        }
        let aggregation = &self.operator.aggregation;
        let (old, last_ms) = held.map_or((None, -1), |held| (Some(held.aggregate), held.last_ms));
        let base = if self.operator.old_values.are_wanted() {
            old.clone().or_else(|| aggregation.initial())
        } else {
            None
        };
        let new = (aggregation.aggregator)(self.key, self.value, old);
        let last_ms = last_ms.max(self.timestamp);
        let update = self.store.update(RowTime::at(start_ms), self.origin, |_, _| (Some(new), last_ms))?;
        self.forward(start_ms, update, base);
        Ok(())
    }

    fn forward(&mut self, start_ms: i64, update: Option<Update<A>>, old: Option<A>) {
        if let Some(Update::Forward { change, timestamp }) = update
            && !self.operator.emits_on_close
        {
            let window = window_at(start_ms, self.operator.windows.difference_ms());
            let key = Windowed { key: self.key.clone(), window };
            let change = Change { old, ..change };
            self.updates.push(Record::caused_by(self.origin.clone(), key, change, timestamp));
        }
    }
}
