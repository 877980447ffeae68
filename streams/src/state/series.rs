//! The overlay (write-back cache) of a store whose rows are keyed by key and time.
//!
//! ```text
//! key -> rows by time -> position in `entries`
//!        [ on disk only | complete_from_ms ... all rows in memory ... ]
//! ```
//!
//! Recent rows, which windows and joins read repeatedly, are found without the backend. For each cached key,
//! all rows from `complete_from_ms` on are in memory. A key that is not cached has no rows on disk from
//! `disk_end_ms` on.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hashbrown::HashMap;

use super::StateError;
use super::backend::StateBackend;
use super::backend_range::BackendRange;
use super::changes::Changes;
use super::entries::{ChangeRule, Changed, Entries, HeldBackUpdate};
use super::merged_range::MergedRange;
use super::row::{RowFormat, RowTime};
use crate::record::Origin;
use crate::serde::Serde;

/// Estimated bytes of a key that is in memory, with or without rows.
const SERIES_BYTES: usize = 128;

/// The cached rows of a store, indexed by key and ordered by time.
pub(super) struct SeriesOverlay<V> {
    backend: Arc<dyn StateBackend>,
    entries: Entries<V>,
    format: RowFormat,
    series: HashMap<Vec<u8>, Series>,
    disk_end_ms: i64,
}

/// The rows of one key that are in memory.
struct Series {
    /// In the order of time; positions in the entries.
    rows: VecDeque<(RowTime, usize)>,
    /// All rows from this time on are cached.
    complete_from_ms: i64,
}

impl Series {
    fn find(&self, row: RowTime) -> Result<usize, usize> {
        // New rows are almost always the latest.
        match self.rows.back() {
            Some((last, _)) if *last < row => Err(self.rows.len()),
            _ => self.rows.binary_search_by_key(&row, |(row, _)| *row),
        }
    }

    fn between(&self, min_ms: i64, last_ms: i64) -> Range<usize> {
        let start = self.rows.partition_point(|(row, _)| row.time_ms < min_ms);
        let end = self.rows.partition_point(|(row, _)| row.time_ms <= last_ms);
        start..end.max(start)
    }
}

impl<V: Clone + 'static> SeriesOverlay<V> {
    /// Creates an overlay over `store` of `backend`, which has no row after `last_time_ms`.
    pub(super) fn new(
        entries: Entries<V>,
        backend: Arc<dyn StateBackend>,
        format: RowFormat,
        last_time_ms: i64,
    ) -> Self {
        let disk_end_ms = last_time_ms.saturating_add(1);
        Self { backend, entries, format, series: HashMap::new(), disk_end_ms }
    }

    /// Creates an overlay's entries.
    pub(super) fn entries(name: Arc<str>, store: usize, values: Arc<dyn Serde<V>>) -> Entries<V> {
        Entries::new(name, store, values)
    }

    /// Returns the cached rows of `key`, and a loader for the others.
    fn series(&mut self, key: &[u8]) -> (&mut Series, RowLoader<'_, V>) {
        let complete_from_ms = self.disk_end_ms;
        let new = || Series { rows: VecDeque::new(), complete_from_ms };
        let series = self.series.entry_ref(key).or_insert_with(new);
        (
            series,
            RowLoader { backend: self.backend.as_ref(), entries: &mut self.entries, format: self.format },
        )
    }

    /// Returns the position of a row, which is read if it is not in memory.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn locate(&mut self, key: &[u8], row: RowTime) -> Result<usize, StateError> {
        let (series, mut rows) = self.series(key);
        match series.find(row) {
            Ok(place) => Ok(series.rows[place].1),
            Err(place) => rows.add(series, key, row, place),
        }
    }

    /// Appends a row after any with the same key and time, and returns its row time and position.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn add(&mut self, key: &[u8], time_ms: i64) -> Result<(RowTime, usize), StateError> {
        let (series, mut rows) = self.series(key);
        rows.load(series, key, time_ms)?;
        let place = series.rows.partition_point(|(row, _)| row.time_ms <= time_ms);
        let last = place.checked_sub(1).map(|last| series.rows[last].0).filter(|row| row.time_ms == time_ms);
        let row = RowTime { time_ms, number: last.map_or(0, |last| last.number) + 1 };
        Ok((row, rows.add(series, key, row, place)?))
    }

    /// Returns row time, value and timestamp of the rows of `key` with `min_ms <= time <= last_ms`, in time
    /// order. Rows before `min_live_ms` are evicted, even if they were never written.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn fetch(
        &mut self,
        key: &[u8],
        min_ms: i64,
        last_ms: i64,
        min_live_ms: i64,
    ) -> Result<impl DoubleEndedIterator<Item = (RowTime, &V, i64)>, StateError> {
        let (series, mut rows) = self.series(key);
        rows.expire(series, min_live_ms);
        rows.load(series, key, min_ms)?;
        let entries = &*rows.entries;
        let found = series.rows.range(series.between(min_ms, last_ms));
        Ok(found.filter_map(move |(row, position)| {
            entries.value(*position).map(|(value, timestamp)| (*row, value, timestamp))
        }))
    }

    /// Returns the rows of all keys in the order of their stored keys: stored key, value, timestamp.
    pub(super) fn all(&self) -> impl Iterator<Item = Result<(Bytes, V, i64), StateError>> {
        let entries = &self.entries;
        let changed = entries.dirty().iter().filter(|position| entries.is_dirty(**position));
        let mut changed: Vec<_> =
            changed.map(|position| (Bytes::copy_from_slice(entries.key(*position)), *position)).collect();
        changed.sort_unstable();
        let stored = BackendRange::new(self.backend.as_ref(), entries.store(), &[], None);
        MergedRange::new(entries, changed.into_iter(), stored)
    }

    /// Returns the name of the store.
    pub(super) fn name(&self) -> &Arc<str> {
        self.entries.name()
    }

    /// Changes the value at a position, see [`Entries::change`].
    pub(super) fn change<F>(
        &mut self,
        position: usize,
        rule: ChangeRule,
        origin: &Origin,
        change: F,
    ) -> Changed<'_, V>
    where
        F: FnOnce(Option<V>, i64) -> (Option<V>, i64),
    {
        self.entries.change(position, rule, origin, change)
    }

    /// See [`Entries::held_back_count`].
    pub(super) fn held_back_count(&self) -> usize {
        self.entries.held_back_count()
    }

    /// See [`Entries::take_held_back`].
    ///
    /// # Errors
    /// The first error of `take`.
    pub(super) fn take_held_back<E>(
        &mut self,
        take: impl FnMut(HeldBackUpdate<'_, V>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.entries.take_held_back(take)
    }

    /// See [`Entries::stage`]; rows before `min_live_ms` are not written.
    ///
    /// # Errors
    /// [`StateError::Serde`] if a value cannot be serialized.
    pub(super) fn stage(&mut self, changes: &mut Changes, min_live_ms: i64) -> Result<(), StateError> {
        let format = self.format;
        self.entries.stage(changes, |key| format.time_of(key).is_none_or(|time| time >= min_live_ms))
    }

    /// Returns the estimated size of the overlay in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.entries.size_bytes() + self.series.len() * SERIES_BYTES
    }

    /// Evicts the rows before `min_ms`. Call it only right after a commit.
    pub(super) fn evict(&mut self, min_ms: i64) {
        let entries = &mut self.entries;
        self.series.retain(|_, series| {
            while let Some((_, position)) = series.rows.pop_front_if(|(row, _)| row.time_ms < min_ms) {
                entries.forget(position);
            }
            series.complete_from_ms = series.complete_from_ms.max(min_ms);
            !series.rows.is_empty()
        });
        self.disk_end_ms = self.disk_end_ms.max(min_ms);
    }
}

/// Loads rows from the backend into the series of a key.
struct RowLoader<'a, V> {
    backend: &'a dyn StateBackend,
    entries: &'a mut Entries<V>,
    format: RowFormat,
}

impl<V: Clone + 'static> RowLoader<'_, V> {
    /// Inserts a row at `place`, loading its stored value if there is one.
    fn add(
        &mut self,
        series: &mut Series,
        key: &[u8],
        row: RowTime,
        place: usize,
    ) -> Result<usize, StateError> {
        let mut stored_key = Vec::with_capacity(key.len() + 2 * size_of::<i64>());
        stored_key.extend_from_slice(key);
        self.format.write(row, &mut stored_key);
        let may_be_stored = row.time_ms < series.complete_from_ms;
        let stored = if may_be_stored { self.backend.get(self.entries.store(), &stored_key)? } else { None };
        let position = self.entries.add(&stored_key);
        if let Some(stored) = stored {
            self.entries.fill(position, &stored)?;
        }
        series.rows.insert(place, (row, position));
        Ok(position)
    }

    /// Loads all rows of `key` from `min_ms` on.
    fn load(&mut self, series: &mut Series, key: &[u8], min_ms: i64) -> Result<(), StateError> {
        if min_ms >= series.complete_from_ms {
            return Ok(());
        }
        let bound = |time: i64| {
            let mut bytes = key.to_vec();
            self.format.write(RowTime::at(time.max(0)), &mut bytes);
            bytes
        };
        let min = bound(min_ms);
        let end = bound(series.complete_from_ms);
        for entry in BackendRange::new(self.backend, self.entries.store(), &min, Some(&end)) {
            let (stored_key, stored) = entry?;
            // Longer keys with this key as prefix can sort between its rows. Cached rows are newer than
            // stored ones.
            if let Some((found_key, row)) = self.format.read(&stored_key)
                && found_key == key
                && let Err(place) = series.find(row)
            {
                let position = self.entries.add(&stored_key);
                self.entries.fill(position, &stored)?;
                series.rows.insert(place, (row, position));
            }
        }
        series.complete_from_ms = min_ms;
        Ok(())
    }

    /// Evicts leading rows that are expired or deleted, unless their updates are still held back.
    fn expire(&mut self, series: &mut Series, min_live_ms: i64) {
        let entries = &mut *self.entries;
        let is_expired = |(row, position): &mut (RowTime, usize)| {
            (row.time_ms < min_live_ms || entries.is_gone(*position)) && !entries.is_held_back(*position)
        };
        let mut expired = Vec::new();
        while let Some((_, position)) = series.rows.pop_front_if(is_expired) {
            expired.push(position);
        }
        expired.into_iter().for_each(|position| entries.forget(position));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::{Strategy, prop_assert_eq, prop_oneof, proptest};

    use super::*;
    use crate::serde::i64;
    use crate::state::MemoryBackend;

    const IMMEDIATE: ChangeRule = ChangeRule::SILENT;

    #[derive(Debug, Clone)]
    enum Step {
        Put(&'static [u8], i64, Option<i64>),
        Fetch(&'static [u8], i64, i64),
        Commit,
        Shed(i64),
        Reopen,
    }

    fn step() -> impl Strategy<Value = Step> {
        // One key is a prefix of the other, whose next byte looks like the start of a timestamp.
        let key = || {
            prop_oneof![
                proptest::strategy::Just(b"a".as_slice()),
                proptest::strategy::Just(b"a\0".as_slice())
            ]
        };
        prop_oneof![
            6 => (key(), 0_i64..20, proptest::option::weighted(0.8, 0_i64..100)).prop_map(|(key, time, value)| Step::Put(key, time, value)),
            6 => (key(), 0_i64..20, 0_i64..20).prop_map(|(key, min, last)| Step::Fetch(key, min, last)),
            2 => proptest::strategy::Just(Step::Commit),
            1 => (0_i64..25).prop_map(Step::Shed),
            1 => proptest::strategy::Just(Step::Reopen),
        ]
    }

    fn open(backend: &Arc<MemoryBackend>, last_time_ms: i64) -> SeriesOverlay<i64> {
        let entries = SeriesOverlay::entries("windows".into(), 0, Arc::new(i64()));
        SeriesOverlay::new(
            entries,
            Arc::clone(backend) as Arc<dyn StateBackend>,
            RowFormat::Window,
            last_time_ms,
        )
    }

    fn commit(overlay: &mut SeriesOverlay<i64>, backend: &MemoryBackend) {
        let mut changes = Changes::default();
        overlay.stage(&mut changes, i64::MIN).unwrap();
        backend.apply(&changes, &[]).unwrap();
    }

    proptest! {
        #[test]
        fn fetches_match_a_model_across_commits_evictions_and_reopens(steps in proptest::collection::vec(step(), 1..60)) {
            let backend = Arc::new(MemoryBackend::new(Vec::new()));
            let mut overlay = open(&backend, -1);
            let mut model: BTreeMap<(&[u8], i64), i64> = BTreeMap::new();
            for step in steps {
                match step {
                    Step::Put(key, time, value) => {
                        let position = overlay.locate(key, RowTime::at(time)).unwrap();
                        let found = overlay.entries.value(position).map(|(value, _)| *value);
                        prop_assert_eq!(found, model.get(&(key, time)).copied());
                        overlay.change(position, IMMEDIATE, &Origin::default(), |_, _| (value, time));
                        match value {
                            Some(value) => model.insert((key, time), value),
                            None => model.remove(&(key, time)),
                        };
                    }
                    Step::Fetch(key, min, last) => {
                        let fetched: Vec<(i64, i64)> =
                            overlay.fetch(key, min, last, i64::MIN).unwrap().map(|(row, value, _)| (row.time_ms, *value)).collect();
                        let expected: Vec<(i64, i64)> = model
                            .iter()
                            .filter(|((other, time), _)| *other == key && (min..=last).contains(time))
                            .map(|((_, time), value)| (*time, *value))
                            .collect();
                        prop_assert_eq!(fetched, expected);
                    }
                    Step::Commit => commit(&mut overlay, &backend),
                    Step::Shed(min) => {
                        commit(&mut overlay, &backend);
                        overlay.evict(min);
                    }
                    Step::Reopen => {
                        commit(&mut overlay, &backend);
                        overlay = open(&backend, model.keys().map(|(_, time)| *time).max().unwrap_or(-1));
                    }
                }
            }
        }
    }
}
