//! Finds the rows of a table that a query keeps, as of its last commit: in a store of its topology. What the query does behind that
//! store is done with each row that is found.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::sync::Arc;

use tidemill_client::murmur2_partition;
use tidemill_streams::serde::Serde;
use tidemill_streams::{
    Application, Data, ReadOnlyKeyValueStore, StateError, StoreEntry, StoreScan, Window, Windowed,
};

use super::QueryError;
use super::key::{Key, KeySerde};
use super::ranges::{KeyRange, OrderedKey};
use crate::ast::{Expression, WindowClause, WindowKind};
use crate::plan::Aggregation;
use crate::schema::Column;
use crate::value::{Row, Value};

/// The name of the store; a query has one table at most.
pub(crate) const STORE: &str = "rows";
/// Entries of the store that make a page.
const PAGE: usize = 1_000;

type Step = Arc<dyn Fn(Row) -> Option<Row> + Send + Sync>;
/// Makes the row of a group.
type GroupResult = Arc<dyn Fn(&Vec<Value>, Option<Window>) -> Row + Send + Sync>;

/// What the store has.
#[derive(Clone)]
enum Stored {
    Rows,
    Groups(GroupResult),
    Windows(GroupResult),
    Sessions(GroupResult),
}

/// See the module.
#[derive(Clone)]
pub(crate) struct KeptTable {
    /// Writes the keys of the store.
    keys: KeySerde,
    stored: Stored,
    /// Whether the bytes of a key say for certain which partition it is in: the query has written the topic in front of the store.
    is_placed_by_key: bool,
    steps: Vec<Step>,
}

/// A row that was found.
pub(super) struct KeptRow {
    pub(super) key: Key,
    pub(super) row: Row,
    pub(super) timestamp: i64,
    pub(super) partition: i32,
}

/// Which rows are looked for.
pub(super) enum Wanted {
    /// Those of keys without windows. Their windows begin between these times, in milliseconds, both included.
    Keys { keys: Vec<Key>, window_starts: (i64, i64) },
    /// Those in parts of the store that have nothing in common.
    Ranges(Vec<KeyRange>),
}

/// What other servers may have of the rows that a query asks for.
pub(crate) struct Rest {
    /// With so many rows, wherever they come from, the answer is whole.
    pub(crate) whole: usize,
    /// The servers that have it if all who wrote the topic of the table chose partitions as Kafka's clients do.
    pub(crate) owners: BTreeSet<String>,
    /// The partitions that were read here.
    pub(crate) read: Vec<i32>,
}

/// Entries of the store, as rows.
type Entries = Box<dyn Iterator<Item = Result<KeptRow, StateError>> + Send>;
type WindowedEntry = StoreEntry<Windowed<Key>, Vec<Value>>;

fn rows<E>(
    entries: impl Iterator<Item = Result<E, StateError>> + Send + 'static,
    row: impl Fn(E) -> KeptRow + Send + 'static,
) -> Entries {
    Box::new(entries.map(move |entry| entry.map(&row)))
}

/// Finds rows in a store that has one for each key.
fn values<V: Data>(
    store: &ReadOnlyKeyValueStore<Key, V>,
    wanted: &Wanted,
    row: impl Fn(StoreEntry<Key, V>) -> KeptRow + Send + 'static,
) -> Result<Entries, StateError> {
    match wanted {
        Wanted::Keys { keys, .. } => {
            let found = keys.iter().filter_map(|key| store.get(key).transpose());
            Ok(rows(found.collect::<Result<Vec<_>, _>>()?.into_iter().map(Ok), row))
        }
        Wanted::Ranges(ranges) => {
            let scans = ranges.iter().map(|range| store.scan(&range.min, range.end.as_deref()));
            Ok(rows(scans.collect::<Result<Vec<_>, _>>()?.into_iter().flatten(), row))
        }
    }
}

/// The rows of a table, in pages; steps may leave nothing of one.
pub(super) struct KeptRows {
    entries: Peekable<Entries>,
    steps: Vec<Step>,
    /// How many entries were read so far, whatever steps leave of them.
    count: usize,
    /// The partitions that are read.
    partitions: Vec<i32>,
}

impl Iterator for KeptRows {
    type Item = Result<Vec<KeptRow>, QueryError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.entries.peek()?;
        let mut page = Vec::new();
        for entry in self.entries.by_ref().take(PAGE) {
            self.count += 1;
            let found = match entry {
                Ok(found) => found,
                Err(StateError::NotOpen { .. }) => return Some(Err(QueryError::PartitionMoved)),
                Err(error) => return Some(Err(error.into())),
            };
            let row = self.steps.iter().try_fold(found.row, |row, step| step(row));
            page.extend(row.map(|row| KeptRow { row, ..found }));
        }
        Some(Ok(page))
    }
}

impl KeptTable {
    /// Makes the table of a store that has its rows.
    pub(super) fn of_rows(keys: KeySerde) -> Self {
        Self { keys, stored: Stored::Rows, is_placed_by_key: false, steps: Vec::new() }
    }

    /// Makes the table of a store that has what groups remember.
    pub(super) fn of_groups(
        keys: KeySerde,
        step: &Aggregation,
        result: impl Fn(&Vec<Value>, Option<Window>) -> Row + Send + Sync + 'static,
    ) -> Self {
        let result: GroupResult = Arc::new(result);
        let stored = match step.window {
            None => Stored::Groups(result),
            Some(WindowClause { kind: WindowKind::Session { .. }, .. }) => Stored::Sessions(result),
            Some(_) => Stored::Windows(result),
        };
        Self { keys, stored, is_placed_by_key: !step.is_keyed, steps: Vec::new() }
    }

    /// Adds a step; a row for which it returns nothing is not part of the table.
    pub(super) fn then(&mut self, step: impl Fn(Row) -> Option<Row> + Send + Sync + 'static) {
        self.steps.push(Arc::new(step));
    }

    /// Returns the parts of the store that have all rows for which a condition can hold; `columns` are those of the key.
    pub(super) fn ranges(&self, condition: &Expression, columns: &[Column]) -> Vec<KeyRange> {
        let ordered = OrderedKey::new(columns, &self.keys);
        ordered.map_or_else(|| vec![KeyRange::ALL], |key| key.ranges(condition))
    }

    /// Returns the rows that are wanted, as far as they are here; if there are `copies`, of these partitions, which others may use.
    ///
    /// # Errors
    /// Why they cannot be read.
    pub(super) fn find(
        &self,
        application: &Application,
        wanted: &Wanted,
        copies: &BTreeSet<i32>,
    ) -> Result<KeptRows, QueryError> {
        let is_copy = !copies.is_empty();
        let asked: Vec<i32> =
            if is_copy { copies.iter().copied().collect() } else { application.open_partitions(STORE) };
        let (mut parts, mut partitions) = (Vec::new(), Vec::new());
        for partition in asked {
            match self.entries(application, (partition, is_copy), wanted) {
                // Another server has it since a moment ago.
                Err(StateError::NotOpen { .. }) if !is_copy => {}
                found => {
                    parts.push(found?);
                    partitions.push(partition);
                }
            }
        }
        let entries: Entries = Box::new(parts.into_iter().flatten());
        Ok(KeptRows { entries: entries.peekable(), steps: self.steps.clone(), count: 0, partitions })
    }

    /// Says what others may have of the rows that are wanted, once the first page was read of those that are here.
    ///
    /// # Errors
    /// Why nobody knows.
    pub(super) fn rest(
        &self,
        application: &Application,
        wanted: &Wanted,
        found: &KeptRows,
    ) -> Result<Rest, QueryError> {
        let read = found.partitions.clone();
        let Wanted::Keys { keys, .. } = wanted else {
            return Ok(Rest { whole: usize::MAX, owners: BTreeSet::new(), read });
        };
        // A key is in one partition, with all of its windows; without windows it has one row.
        let is_counted = keys.len() == 1 || matches!(self.stored, Stored::Rows | Stored::Groups(_));
        let whole = if is_counted { keys.len() } else { usize::MAX };
        if found.count >= whole {
            return Ok(Rest { whole: 0, owners: BTreeSet::new(), read });
        }
        let locations = application.store_locations(STORE)?;
        let count = i32::try_from(locations.len()).unwrap_or(i32::MAX);
        let mut missing = BTreeSet::new();
        for key in keys {
            let mut bytes = Vec::new();
            self.keys.serialize(key, &mut bytes)?;
            let partition = murmur2_partition(&bytes, count);
            if !found.partitions.contains(&partition) {
                missing.insert(partition);
            }
        }
        let is_here = self.is_placed_by_key && missing.is_empty();
        let owners = locations.into_iter().filter(|location| missing.contains(&location.partition));
        Ok(Rest {
            whole: if is_here { 0 } else { whole },
            owners: owners.filter_map(|location| location.host).collect(),
            read,
        })
    }

    /// Returns the rows that are wanted of a partition, as they are stored. Others may use it if it is a copy.
    fn entries(
        &self,
        application: &Application,
        (partition, is_copy): (i32, bool),
        wanted: &Wanted,
    ) -> Result<Entries, StateError> {
        let windowed = |result: &GroupResult, scans: Result<Vec<StoreScan<WindowedEntry>>, StateError>| {
            let result = Arc::clone(result);
            let row = move |StoreEntry { key, value, timestamp }: WindowedEntry| {
                let row = result(&value, Some(key.window));
                KeptRow { key: Key::windowed(key), row, timestamp, partition }
            };
            Ok(rows(scans?.into_iter().flatten(), row))
        };
        match &self.stored {
            Stored::Rows => {
                let store = application.key_value_store::<Key, Row>(STORE)?.with_partition(partition);
                let store = if is_copy { store.with_copies() } else { store };
                values(&store, wanted, move |StoreEntry { key, value, timestamp }| KeptRow {
                    key,
                    row: value,
                    timestamp,
                    partition,
                })
            }
            Stored::Groups(result) => {
                let store = application.key_value_store::<Key, Vec<Value>>(STORE)?.with_partition(partition);
                let store = if is_copy { store.with_copies() } else { store };
                let result = Arc::clone(result);
                values(&store, wanted, move |StoreEntry { key, value, timestamp }| KeptRow {
                    key,
                    row: result(&value, None),
                    timestamp,
                    partition,
                })
            }
            Stored::Windows(result) => {
                let store = application.window_store::<Key, Vec<Value>>(STORE)?.with_partition(partition);
                let store = if is_copy { store.with_copies() } else { store };
                let scans = match wanted {
                    Wanted::Keys { keys, window_starts: (min, last) } => {
                        keys.iter().map(|key| store.scan_key(key, *min, *last)).collect()
                    }
                    Wanted::Ranges(ranges) => {
                        ranges.iter().map(|range| store.scan(&range.min, range.end.as_deref())).collect()
                    }
                };
                windowed(result, scans)
            }
            Stored::Sessions(result) => {
                let store = application.session_store::<Key, Vec<Value>>(STORE)?.with_partition(partition);
                let store = if is_copy { store.with_copies() } else { store };
                let scans = match wanted {
                    Wanted::Keys { keys, .. } => keys.iter().map(|key| store.scan_key(key)).collect(),
                    Wanted::Ranges(ranges) => {
                        ranges.iter().map(|range| store.scan(&range.min, range.end.as_deref())).collect()
                    }
                };
                windowed(result, scans)
            }
        }
    }

    /// Says whether the keys of the store have windows in them, so that a key alone finds nothing.
    pub(super) fn has_windows_in_keys(&self, is_windowed: bool) -> bool {
        is_windowed && matches!(self.stored, Stored::Rows)
    }
}
