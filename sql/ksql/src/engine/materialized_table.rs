//! Reads a materialized table from the state store of its query, as of the last commit.
//!
//! The steps that follow the store in the query, such as `HAVING` and the projection, are applied to each row
//! that is read.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::murmur2_partition;
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::serde::Serde;
use tidemill_streams::{
    Application, Data, ReadOnlyKeyValueStore, StateError, StoreEntry, StoreScan, StoreSnapshot, Window,
    Windowed,
};

use super::QueryError;
use super::key::{Key, KeySerde};
use super::ordered_rows::{OrderedRows, WantedRows};
use super::ranges::{KeyRange, OrderedKey};
use crate::ast::{Expression, WindowClause, WindowKind};
use crate::plan::Aggregation;

/// The name of the store. A query materializes at most one table.
pub const STORE: &str = "rows";
/// The number of store entries per page.
const PAGE: usize = 1_000;

type RowTransform = Arc<dyn Fn(Row) -> Option<Row> + Send + Sync>;
/// Converts the state of a group to its output row.
type GroupResult = Arc<dyn Fn(&Vec<Value>, Option<Window>) -> Row + Send + Sync>;

/// The contents of the store.
#[derive(Clone)]
enum StoreContents {
    Rows,
    Ordered(Arc<dyn OrderedRows>),
    Groups(GroupResult),
    Windows(GroupResult),
    Sessions(GroupResult),
}

/// Describes how to read the rows of a table from its store.
#[derive(Clone)]
pub struct MaterializedTable {
    /// The key serde of the store.
    keys: KeySerde,
    stored: StoreContents,
    /// Whether the hash of a key reliably identifies its partition, which holds if the query itself
    /// repartitions before the store.
    is_placed_by_key: bool,
    steps: Vec<RowTransform>,
}

/// The state of a store that a pull query reads on this server.
#[derive(Clone)]
pub enum TableState {
    LastCommit,
    /// The state of a view at an epoch, and any description of the rows that are needed.
    Snapshot {
        snapshot: Arc<StoreSnapshot>,
        seek: Option<String>,
    },
    /// The view has no epoch here.
    Absent,
}

/// A row read from the store.
pub(super) struct MaterializedRow {
    pub(super) key: Key,
    pub(super) row: Row,
    pub(super) timestamp: i64,
    pub(super) partition: i32,
}

#[derive(Clone, Copy)]
struct ReadPartition {
    partition: i32,
    /// Whether its store may be a standby replica.
    is_standby: bool,
}

/// The rows to read.
pub(super) enum RowLookup {
    /// Point lookups by unwindowed key. `window_starts` bounds the window start times, inclusive, in
    /// milliseconds.
    Keys { keys: Vec<Key>, window_starts: (i64, i64) },
    /// Scans of disjoint key ranges.
    Ranges(Vec<KeyRange>),
}

/// Describes the rows of a pull query that other servers may hold.
pub struct RemoteRows {
    /// The result is complete once it has this many rows, from any server.
    pub whole: usize,
    /// The servers that own the missing keys, if all producers of the table's topic used Kafka's default
    /// partitioner.
    pub owners: BTreeSet<String>,
    /// The partitions that were read locally.
    pub read: Vec<i32>,
}

/// Store entries, converted to rows.
type Entries = Box<dyn Iterator<Item = Result<MaterializedRow, StateError>> + Send>;
type WindowedEntry = StoreEntry<Windowed<Key>, Vec<Value>>;

fn rows<E>(
    entries: impl Iterator<Item = Result<E, StateError>> + Send + 'static,
    row: impl Fn(E) -> MaterializedRow + Send + 'static,
) -> Entries {
    Box::new(entries.map(move |entry| entry.map(&row)))
}

/// Reads rows from a key-value store.
fn values<V: Data>(
    store: &ReadOnlyKeyValueStore<Key, V>,
    wanted: &RowLookup,
    row: impl Fn(StoreEntry<Key, V>) -> MaterializedRow + Send + 'static,
) -> Result<Entries, StateError> {
    match wanted {
        RowLookup::Keys { keys, .. } => {
            let found = keys.iter().filter_map(|key| store.get(key).transpose());
            Ok(rows(found.collect::<Result<Vec<_>, _>>()?.into_iter().map(Ok), row))
        }
        RowLookup::Ranges(ranges) => {
            let scans = ranges.iter().map(|range| store.scan(&range.min, range.end.as_deref()));
            Ok(rows(scans.collect::<Result<Vec<_>, _>>()?.into_iter().flatten(), row))
        }
    }
}

/// The rows of a table, in pages. A page is empty if the steps filter out all of its rows.
pub(super) struct MaterializedRows {
    entries: Peekable<Entries>,
    steps: Vec<RowTransform>,
    /// The number of entries read so far, including filtered ones.
    count: usize,
    /// The partitions that are read.
    partitions: Vec<i32>,
}

impl Iterator for MaterializedRows {
    type Item = Result<Vec<MaterializedRow>, QueryError>;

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
            page.extend(row.map(|row| MaterializedRow { row, ..found }));
        }
        Some(Ok(page))
    }
}

impl MaterializedTable {
    /// Creates a table whose store holds rows.
    pub fn of_rows(keys: KeySerde) -> Self {
        Self { keys, stored: StoreContents::Rows, is_placed_by_key: false, steps: Vec::new() }
    }

    /// Creates a table whose store has the layout of a view in epochs. `keys` serializes the keys of its topic.
    pub fn of_ordered_rows(keys: KeySerde, rows: Arc<dyn OrderedRows>) -> Self {
        Self { stored: StoreContents::Ordered(rows), ..Self::of_rows(keys) }
    }

    /// Creates a table whose store holds aggregation state.
    pub(super) fn of_groups(
        keys: KeySerde,
        step: &Aggregation,
        result: impl Fn(&Vec<Value>, Option<Window>) -> Row + Send + Sync + 'static,
    ) -> Self {
        let result: GroupResult = Arc::new(result);
        let stored = match step.window {
            None => StoreContents::Groups(result),
            Some(WindowClause { kind: WindowKind::Session { .. }, .. }) => StoreContents::Sessions(result),
            Some(_) => StoreContents::Windows(result),
        };
        Self { keys, stored, is_placed_by_key: !step.is_keyed, steps: Vec::new() }
    }

    /// Appends a step. A row for which it returns `None` is not part of the table.
    pub(super) fn then(&mut self, step: impl Fn(Row) -> Option<Row> + Send + Sync + 'static) {
        self.steps.push(Arc::new(step));
    }

    /// Returns key ranges that cover all rows that can match `condition`. `columns` are the key columns.
    pub(super) fn ranges(&self, condition: &Expression, columns: &[Column]) -> Vec<KeyRange> {
        let ordered = OrderedKey::new(columns, &self.keys);
        ordered.map_or_else(|| vec![KeyRange::ALL], |key| key.ranges(condition))
    }

    /// Returns the wanted rows of the local active partitions. If `standbys` is not empty, reads those
    /// partitions instead, which may be standby replicas.
    ///
    /// # Errors
    /// [`QueryError`] if the store cannot be read.
    pub(super) fn find(
        &self,
        application: &Application,
        state: &TableState,
        wanted: &RowLookup,
        standbys: &BTreeSet<i32>,
    ) -> Result<MaterializedRows, QueryError> {
        let is_standby = !standbys.is_empty();
        let asked: Vec<i32> =
            if is_standby { standbys.iter().copied().collect() } else { application.open_partitions(STORE) };
        let mut parts = Vec::new();
        let mut partitions = Vec::new();
        for partition in asked {
            match self.entries(application, state, ReadPartition { partition, is_standby }, wanted) {
                // The partition has just moved to another server.
                Err(StateError::NotOpen { .. }) if !is_standby => {}
                found => {
                    parts.push(found?);
                    partitions.push(partition);
                }
            }
        }
        let entries: Entries = Box::new(parts.into_iter().flatten());
        Ok(MaterializedRows { entries: entries.peekable(), steps: self.steps.clone(), count: 0, partitions })
    }

    /// Determines which of the wanted rows other servers may hold. Call it after reading the first page of
    /// `found`.
    ///
    /// # Errors
    /// [`QueryError`] if the store locations are unavailable or a key cannot be serialized.
    pub(super) fn rest(
        &self,
        application: &Application,
        wanted: &RowLookup,
        found: &MaterializedRows,
    ) -> Result<RemoteRows, QueryError> {
        let read = found.partitions.clone();
        let RowLookup::Keys { keys, .. } = wanted else {
            return Ok(RemoteRows { whole: usize::MAX, owners: BTreeSet::new(), read });
        };
        // A key and all its windows are in one partition. Without windows, a key has one row.
        let is_counted = keys.len() == 1
            || matches!(
                self.stored,
                StoreContents::Rows | StoreContents::Ordered(_) | StoreContents::Groups(_)
            );
        let whole = if is_counted { keys.len() } else { usize::MAX };
        if found.count >= whole {
            return Ok(RemoteRows { whole: 0, owners: BTreeSet::new(), read });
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
        Ok(RemoteRows {
            whole: if is_here { 0 } else { whole },
            owners: owners.filter_map(|location| location.host).collect(),
            read,
        })
    }

    /// Returns the wanted rows of one partition, before any steps.
    fn entries(
        &self,
        application: &Application,
        state: &TableState,
        read: ReadPartition,
        wanted: &RowLookup,
    ) -> Result<Entries, StateError> {
        let ReadPartition { partition, is_standby } = read;
        let windowed = |result: &GroupResult, scans: Result<Vec<StoreScan<WindowedEntry>>, StateError>| {
            let result = Arc::clone(result);
            let row = move |StoreEntry { key, value, timestamp }: WindowedEntry| {
                let row = result(&value, Some(key.window));
                MaterializedRow { key: Key::windowed(key), row, timestamp, partition }
            };
            Ok(rows(scans?.into_iter().flatten(), row))
        };
        let plain_row = move |StoreEntry { key, value, timestamp }| MaterializedRow {
            key,
            row: value,
            timestamp,
            partition,
        };
        match &self.stored {
            StoreContents::Rows => {
                let store = application.key_value_store::<Key, Row>(STORE)?.with_partition(partition);
                values(&if is_standby { store.with_stale_stores() } else { store }, wanted, plain_row)
            }
            StoreContents::Ordered(ordered) => {
                let store = application.key_value_store::<Bytes, Row>(STORE)?.with_partition(partition);
                let wanted = match (state, wanted) {
                    (TableState::Snapshot { seek: Some(seek), .. }, _) => WantedRows::Seek(seek),
                    (_, RowLookup::Keys { keys, .. }) => WantedRows::Keys(keys),
                    (_, RowLookup::Ranges(_)) => WantedRows::All,
                };
                let store = match state {
                    TableState::Snapshot { snapshot, .. } => store.at(Arc::clone(snapshot)),
                    TableState::Absent => return Err(StateError::NotOpen { store: STORE.to_owned() }),
                    TableState::LastCommit if is_standby => store.with_stale_stores(),
                    TableState::LastCommit => store,
                };
                Ok(rows(ordered.read(store, wanted)?, plain_row))
            }
            StoreContents::Groups(result) => {
                let store = application.key_value_store::<Key, Vec<Value>>(STORE)?.with_partition(partition);
                let store = if is_standby { store.with_stale_stores() } else { store };
                let result = Arc::clone(result);
                values(&store, wanted, move |StoreEntry { key, value, timestamp }| MaterializedRow {
                    key,
                    row: result(&value, None),
                    timestamp,
                    partition,
                })
            }
            StoreContents::Windows(result) => {
                let store = application.window_store::<Key, Vec<Value>>(STORE)?.with_partition(partition);
                let store = if is_standby { store.with_stale_stores() } else { store };
                let scans = match wanted {
                    RowLookup::Keys { keys, window_starts: (min, last) } => {
                        keys.iter().map(|key| store.scan_key(key, *min, *last)).collect()
                    }
                    RowLookup::Ranges(ranges) => {
                        ranges.iter().map(|range| store.scan(&range.min, range.end.as_deref())).collect()
                    }
                };
                windowed(result, scans)
            }
            StoreContents::Sessions(result) => {
                let store = application.session_store::<Key, Vec<Value>>(STORE)?.with_partition(partition);
                let store = if is_standby { store.with_stale_stores() } else { store };
                let scans = match wanted {
                    RowLookup::Keys { keys, .. } => keys.iter().map(|key| store.scan_key(key)).collect(),
                    RowLookup::Ranges(ranges) => {
                        ranges.iter().map(|range| store.scan(&range.min, range.end.as_deref())).collect()
                    }
                };
                windowed(result, scans)
            }
        }
    }

    /// Returns whether the keys of a key-value store include their window, which rules out lookups by key
    /// alone.
    pub(super) fn has_windows_in_keys(&self, is_windowed: bool) -> bool {
        is_windowed && matches!(self.stored, StoreContents::Rows)
    }
}
