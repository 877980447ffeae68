//! The store for values keyed by key and time: windows, sessions and the records of stream-stream joins.
//!
//! ```text
//! key: see `row`                     value: i64 big-endian timestamp | serialized value
//! ```
//!
//! The caller first selects a key, and later calls apply to that key's rows. Rows past the retention are
//! neither visible nor stored. As in Kafka's stores, retention is measured from the latest row that the store
//! has seen.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;

use super::StateError;
use super::backend::StateBackend;
use super::changes::Changes;
use super::entries::{ChangeRule, Changed};
use super::row::{RowFormat, RowTime};
use super::series::SeriesOverlay;
use super::store::{StateStore, StoreSerdes, StoreSetup, StoreTimes, Update};
use crate::record::{Change, Data, Origin, Record};
use crate::serde::{Presence, Serde};
use crate::windows::{Window, Windowed};

/// A changelog record expires by its timestamp, by default one day after a row of that time.
const MAX_TIMESTAMP_LEAD_MS: i64 = 24 * 60 * 60 * 1_000;

/// Updates of the rows of a windowed table.
pub(crate) type WindowUpdates<K, V> = Vec<Record<Windowed<K>, Change<V>>>;

/// A window, session or join store of one task.
pub(crate) struct SeriesStore<K, V> {
    keys: Arc<dyn Serde<K>>,
    rows: SeriesOverlay<V>,
    format: RowFormat,
    rule: ChangeRule,
    retention_ms: i64,
    times: StoreTimes,
    /// The serialized key that was selected.
    selected: Vec<u8>,
    /// The rows in time order, if an operator uses `take_due`.
    waiting: Option<BTreeSet<WaitingRow>>,
    backend: Arc<dyn StateBackend>,
    index: usize,
    /// Whether a value whose changelog record can expire before its row has been reported.
    has_warned: bool,
}

/// The sort key of a waiting row, in the order of Kafka Streams' stores: time, session start, key, sequence
/// number.
type WaitingRow = (i64, i64, Bytes, i64);

/// A row returned by `take_due`.
pub(crate) struct DueRow<K, V> {
    /// The key.
    pub(crate) key: K,
    /// The row time.
    pub(crate) row: RowTime,
    /// The value.
    pub(crate) value: V,
    /// The value's timestamp, milliseconds.
    pub(crate) timestamp: i64,
}

impl<K: Data, V: Data> SeriesStore<K, V> {
    /// Creates the store that `setup` describes.
    pub(crate) fn new(setup: StoreSetup, serdes: StoreSerdes<K, V>) -> Self {
        let format = setup.kind.row_format().expect("a series store has a kind with timed rows");
        let rule = setup.rule();
        let entries = SeriesOverlay::entries(setup.name, setup.index, serdes.value);
        let times = setup.checkpoint.times;
        Self {
            keys: serdes.key,
            backend: Arc::clone(&setup.backend),
            index: setup.index,
            rows: SeriesOverlay::new(entries, setup.backend, format, times.last_row_ms),
            format,
            rule,
            retention_ms: setup.kind.retention_ms().unwrap_or(i64::MAX),
            times,
            selected: Vec::new(),
            waiting: None,
            has_warned: false,
        }
    }

    /// Returns the greatest record timestamp seen so far.
    pub(crate) fn stream_time_ms(&self) -> i64 {
        self.times.stream_time_ms
    }

    /// Starts tracking rows for [`take_due`](Self::take_due), including the stored ones from `min_ms` on.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(crate) fn await_time(&mut self, min_ms: i64) -> Result<(), StateError> {
        let mut waiting = BTreeSet::new();
        let format = self.format;
        self.backend.scan(self.index, &[], None, &mut |stored_key, _| {
            if let Some((key, row)) = format.read(stored_key).filter(|(_, row)| row.time_ms >= min_ms) {
                waiting.insert(waiting_row(format, row, key));
            }
            ControlFlow::Continue(())
        })?;
        self.waiting = Some(waiting);
        Ok(())
    }

    /// Returns the waiting rows up to `last_ms`, in the order of their times and then of their serialized keys.
    ///
    /// # Errors
    /// [`StateError`] if a row cannot be read.
    pub(crate) fn take_due(&mut self, last_ms: i64) -> Result<Vec<DueRow<K, V>>, StateError> {
        let serde_error = self.serde_error();
        let mut due = Vec::new();
        while let Some(waiting) = &mut self.waiting
            && waiting.first().is_some_and(|waiting| waiting.0 <= last_ms)
            && let Some((time_ms, start_ms, key, number)) = waiting.pop_first()
        {
            let row = RowTime { time_ms, number: start_ms.max(number) };
            let mut rows = self.rows.fetch(&key, time_ms, time_ms, i64::MIN)?;
            if let Some((_, value, timestamp)) = rows.find(|(found, _, _)| *found == row) {
                let value = value.clone();
                let key = self.keys.deserialize(Some(&key)).map_err(&serde_error)?;
                due.push(DueRow { key, row, value, timestamp });
            }
        }
        Ok(due)
    }

    /// Advances the stream time to a record's timestamp if that is greater, and returns the stream time.
    pub(crate) fn observe(&mut self, timestamp: i64) -> i64 {
        self.times.stream_time_ms = self.times.stream_time_ms.max(timestamp);
        self.times.stream_time_ms
    }

    /// Selects the key for the following calls; returns false if it is null.
    ///
    /// # Errors
    /// [`StateError::Serde`] if the key cannot be serialized.
    pub(crate) fn select(&mut self, key: &K) -> Result<bool, StateError> {
        self.selected.clear();
        let presence = self.keys.serialize(key, &mut self.selected).map_err(self.serde_error())?;
        Ok(presence == Presence::Present)
    }

    /// Selects a key that must not be null.
    ///
    /// # Errors
    /// [`StateError`] if the key is null or cannot be serialized.
    pub(super) fn select_present(&mut self, key: &K) -> Result<(), StateError> {
        if self.select(key)? {
            return Ok(());
        }
        Err(StateError::NullKey { store: self.rows.name().to_string() })
    }

    fn serde_error(&self) -> impl Fn(crate::serde::SerdeError) -> StateError + use<K, V> {
        let name = Arc::clone(self.rows.name());
        move |source| StateError::Serde { store: name.to_string(), source }
    }

    /// Returns the earliest row time within the retention, in milliseconds.
    pub(crate) fn min_live_ms(&self) -> i64 {
        self.times.last_row_ms.saturating_sub(self.retention_ms).saturating_add(1)
    }

    /// Returns the earliest row time that must be kept. Waiting rows are needed until they are due, even past
    /// the retention.
    fn min_needed_ms(&self) -> i64 {
        if self.waiting.is_some() { i64::MIN } else { self.min_live_ms() }
    }

    /// Returns row time, value and timestamp of the rows with `min_ms <= time <= last_ms`, in time order.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(crate) fn fetch(
        &mut self,
        min_ms: i64,
        last_ms: i64,
    ) -> Result<impl DoubleEndedIterator<Item = (RowTime, &V, i64)>, StateError> {
        let min_ms = min_ms.max(self.min_live_ms()).max(0);
        self.rows.fetch(&self.selected, min_ms, last_ms, self.min_needed_ms())
    }

    /// Returns key, row time, value and timestamp of all rows with `min_ms <= time <= last_ms`, ordered by
    /// serialized key and time.
    pub(super) fn fetch_all(
        &self,
        min_ms: i64,
        last_ms: i64,
    ) -> impl Iterator<Item = Result<(K, RowTime, V, i64), StateError>> {
        let format = self.format;
        let keys = &self.keys;
        let serde_error = self.serde_error();
        let times = min_ms.max(self.min_live_ms())..=last_ms;
        self.rows.all().filter_map(move |entry| {
            let (stored_key, value, timestamp) = match entry {
                Ok(entry) => entry,
                Err(error) => return Some(Err(error)),
            };
            let (key, row) = format.read(&stored_key).filter(|(_, row)| times.contains(&row.time_ms))?;
            let key = keys.deserialize(Some(key)).map_err(&serde_error);
            Some(key.map(|key| (key, row, value, timestamp)))
        })
    }

    /// Replaces the value and timestamp of a row with the result of `change`, which receives the old ones
    /// (`None` and -1 for a new row). Returns `None` for a row past the retention.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(crate) fn update<F>(
        &mut self,
        row: RowTime,
        origin: &Origin,
        change: F,
    ) -> Result<Option<Update<V>>, StateError>
    where
        F: FnOnce(Option<V>, i64) -> (Option<V>, i64),
    {
        let rule = self.rule;
        Ok(self.change(row, rule, origin, change)?.map(|changed| Update::new(rule, changed)))
    }

    /// Stores or removes a row without forwarding an update. Returns false for a row past the retention.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn set(&mut self, row: RowTime, value: Option<V>, timestamp: i64) -> Result<bool, StateError> {
        if value.is_some()
            && row.time_ms.saturating_sub(timestamp) > MAX_TIMESTAMP_LEAD_MS
            && !self.has_warned
        {
            self.has_warned = true;
            tidemill_config::warn(&format_args!(
                "store {}: a value has timestamp {timestamp}, over a day before its window at {}. If the store has a \
                 changelog, a restore can lack that value; use a timestamp within the window, or the end of a session",
                self.rows.name(),
                row.time_ms
            ));
        }
        let changed = self.change(row, ChangeRule::SILENT, &Origin::default(), |_, _| (value, timestamp))?;
        Ok(changed.is_some())
    }

    fn change<F>(
        &mut self,
        row: RowTime,
        rule: ChangeRule,
        origin: &Origin,
        change: F,
    ) -> Result<Option<Changed<'_, V>>, StateError>
    where
        F: FnOnce(Option<V>, i64) -> (Option<V>, i64),
    {
        self.times.last_row_ms = self.times.last_row_ms.max(row.time_ms);
        if row.time_ms < self.min_live_ms().max(0) {
            return Ok(None);
        }
        let position = self.rows.locate(&self.selected, row)?;
        let changed = self.rows.change(position, rule, origin, change);
        if let Some(waiting) = &mut self.waiting {
            let row = waiting_row(self.format, row, &self.selected);
            if changed.new.is_some() {
                waiting.insert(row)
            } else {
                waiting.remove(&row)
            };
        }
        Ok(Some(changed))
    }

    /// Appends a row, keeping any others with the same key and time.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(crate) fn add(&mut self, time_ms: i64, value: V) -> Result<(), StateError> {
        self.times.last_row_ms = self.times.last_row_ms.max(time_ms);
        if time_ms >= self.min_live_ms() {
            let (row, position) = self.rows.add(&self.selected, time_ms)?;
            if let Some(waiting) = &mut self.waiting {
                waiting.insert(waiting_row(self.format, row, &self.selected));
            }
            self.rows.change(position, ChangeRule::SILENT, &Origin::default(), |_, _| (Some(value), time_ms));
        }
        Ok(())
    }

    /// Returns the held-back updates, in the order of each row's last update. `window` maps a row to its
    /// window.
    ///
    /// # Errors
    /// [`StateError`] if a stored key cannot be read back.
    pub(crate) fn take_held_back(
        &mut self,
        window: impl Fn(RowTime) -> Window,
    ) -> Result<WindowUpdates<K, V>, StateError> {
        let serde_error = self.serde_error();
        let keys = &self.keys;
        let format = self.format;
        let mut records = Vec::with_capacity(self.rows.held_back_count());
        self.rows.take_held_back(|update| {
            let (key, row) = format.read(update.key).expect("rows were written by this store");
            let key =
                Windowed { key: keys.deserialize(Some(key)).map_err(&serde_error)?, window: window(row) };
            let change = Change::new(update.new, update.old);
            records.push(Record::caused_by(update.origin, key, change, update.timestamp));
            Ok(())
        })?;
        Ok(records)
    }
}

fn waiting_row(format: RowFormat, row: RowTime, key: &[u8]) -> WaitingRow {
    let key = Bytes::copy_from_slice(key);
    match format {
        RowFormat::Session => (row.time_ms, row.number, key, 0),
        RowFormat::Window | RowFormat::Version => (row.time_ms, 0, key, row.number),
    }
}

impl<K: Data, V: Data> StateStore for SeriesStore<K, V> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.rows.stage(changes, self.min_needed_ms())
    }

    fn times(&self) -> StoreTimes {
        self.times
    }

    fn size_bytes(&self) -> usize {
        self.rows.size_bytes()
    }

    fn evict(&mut self, limit_bytes: usize) {
        // Evict the oldest rows first, since recent ones are read most often.
        for kept_ms in [self.retention_ms, self.retention_ms / 4, self.retention_ms / 16, 0] {
            if self.rows.size_bytes() > limit_bytes {
                self.rows.evict(self.times.last_row_ms.saturating_sub(kept_ms).saturating_add(1));
            }
        }
    }
}
