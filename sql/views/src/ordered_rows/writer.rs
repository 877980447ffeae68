//! Writes the rows of a view with their index entries, and builds and drops indexes while the view advances.
//!
//! An index that has a marker and is not being dropped has an entry for every row that was written since the marker, and for
//! no other row than a stored one. A build adds the entries of the earlier rows. Dropped entries are not maintained, so an
//! index that is created again waits until they are gone.

use std::collections::BTreeMap;

use bytes::Bytes;
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::{KeyValueStore, ProcessError};

use super::{ENTRIES, MARKERS, ROWS, after, index_prefix, row_key};
use crate::encoding::{self, Reader};
use crate::operators::corrupt;

/// The number of rows or entries that one step of a build or a drop visits.
const STEP_ENTRIES: usize = 2_000;

type Store = KeyValueStore<Bytes, Row>;

#[derive(Clone, PartialEq, Eq)]
enum IndexState {
    Complete,
    /// The rows from this key on may lack their entries.
    Building(Bytes),
    /// The entries from this key on remain.
    Dropping(Bytes),
}

impl IndexState {
    fn read(marker: &[Value]) -> Option<Self> {
        match marker {
            [] => Some(Self::Complete),
            [Value::Boolean(true), Value::Bytes(cursor)] => {
                Some(Self::Building(Bytes::copy_from_slice(cursor)))
            }
            [Value::Boolean(false), Value::Bytes(cursor)] => {
                Some(Self::Dropping(Bytes::copy_from_slice(cursor)))
            }
            _ => None,
        }
    }

    fn marker(&self) -> Row {
        match self {
            Self::Complete => Row::from([]),
            Self::Building(cursor) | Self::Dropping(cursor) => Row::from([
                Value::Boolean(matches!(self, Self::Building(_))),
                Value::Bytes(cursor.to_vec().into()),
            ]),
        }
    }
}

#[derive(Clone)]
pub(crate) struct OrderedWriter {
    /// The columns of the indexes that the view should have.
    wanted: Vec<Vec<usize>>,
    /// The markers in the store, by their columns; `None` until they are read.
    states: Option<BTreeMap<Vec<usize>, IndexState>>,
}

#[derive(Clone, Copy)]
pub(crate) struct RowChange<'a> {
    pub(crate) key: &'a [Value],
    /// The stored row, and the one that replaces it.
    pub(crate) before: Option<&'a Row>,
    pub(crate) row: Option<&'a Row>,
}

fn entry_key(columns: &[usize], row_key: &[u8], row: &[Value]) -> Bytes {
    let mut bytes = index_prefix(ENTRIES, columns);
    encoding::write_all(columns.iter().map(|column| &row[*column]), &mut bytes);
    bytes.extend_from_slice(&row_key[1..]);
    bytes.into()
}

fn read_markers(store: &mut Store) -> Result<BTreeMap<Vec<usize>, IndexState>, ProcessError> {
    let mut states = BTreeMap::new();
    for marker in store.range(&Bytes::from_static(&[MARKERS]), &after(&[MARKERS]).into())? {
        let marker = marker?;
        let mut reader = Reader(&marker.key[1..]);
        let count: usize = reader.integer().ok_or_else(corrupt)?;
        let columns = (0..count).map(|_| reader.integer()).collect::<Option<_>>().ok_or_else(corrupt)?;
        states.insert(columns, IndexState::read(&marker.value).ok_or_else(corrupt)?);
    }
    Ok(states)
}

/// The entries that one step visits.
struct StepEntries {
    entries: Vec<(Bytes, Row)>,
    /// The key of the next one.
    rest: Option<Bytes>,
}

/// Returns the next entries from `cursor` on that start with `prefix`.
fn next_step(store: &mut Store, cursor: &Bytes, prefix: &[u8]) -> Result<StepEntries, ProcessError> {
    let mut entries = Vec::new();
    for entry in store.range(cursor, &after(prefix).into())? {
        let entry = entry?;
        if entries.len() == STEP_ENTRIES {
            return Ok(StepEntries { entries, rest: Some(entry.key) });
        }
        entries.push((entry.key, entry.value));
    }
    Ok(StepEntries { entries, rest: None })
}

impl OrderedWriter {
    pub(crate) fn new(wanted: Vec<Vec<usize>>) -> Self {
        Self { wanted, states: None }
    }

    /// Loads the rows with these encoded keys together.
    pub(crate) fn prefetch<'k>(
        store: &mut Store,
        keys: impl Iterator<Item = &'k [u8]>,
    ) -> Result<(), ProcessError> {
        let keys: Vec<Vec<u8>> = keys.map(|key| [&[ROWS], key].concat()).collect();
        Ok(store.prefetch(keys.iter().map(Vec::as_slice))?)
    }

    pub(crate) fn get(store: &mut Store, key: &[Value]) -> Result<Option<Row>, ProcessError> {
        Ok(store.get(&row_key(key))?)
    }

    /// Replaces the row of a key.
    pub(crate) fn write(
        &mut self,
        store: &mut Store,
        change: RowChange<'_>,
        now_ms: i64,
    ) -> Result<(), ProcessError> {
        let RowChange { key, before, row } = change;
        let key = row_key(key);
        for (columns, state) in self.states(store, now_ms)? {
            let old_entry = before.map(|row| entry_key(columns, &key, row));
            let new_entry = row.map(|row| entry_key(columns, &key, row));
            if old_entry == new_entry || matches!(state, IndexState::Dropping(_)) {
                continue;
            }
            if let Some(entry) = old_entry {
                store.delete(&entry, now_ms)?;
            }
            if let Some(entry) = new_entry {
                store.put(&entry, Row::from([]), now_ms)?;
            }
        }
        match row {
            Some(row) => store.put(&key, row.clone(), now_ms)?,
            None => drop(store.delete(&key, now_ms)?),
        }
        Ok(())
    }

    /// Returns the markers. The first call marks the indexes that are new or no longer wanted.
    fn states(
        &mut self,
        store: &mut Store,
        now_ms: i64,
    ) -> Result<&mut BTreeMap<Vec<usize>, IndexState>, ProcessError> {
        if self.states.is_none() {
            let stored = read_markers(store)?;
            let mut states = stored.clone();
            for (columns, state) in &mut states {
                if !self.wanted.contains(columns) && !matches!(state, IndexState::Dropping(_)) {
                    *state = IndexState::Dropping(index_prefix(ENTRIES, columns).into());
                }
            }
            for columns in &self.wanted {
                states.entry(columns.clone()).or_insert(IndexState::Building(Bytes::from_static(&[ROWS])));
            }
            for (columns, state) in
                states.iter().filter(|(columns, state)| stored.get(*columns) != Some(state))
            {
                store.put(&index_prefix(MARKERS, columns).into(), state.marker(), now_ms)?;
            }
            self.states = Some(states);
        }
        Ok(self.states.get_or_insert_default())
    }

    /// Does one step of a build or a drop. Returns whether there was one to do.
    pub(crate) fn maintain(&mut self, store: &mut Store, now_ms: i64) -> Result<bool, ProcessError> {
        let unfinished =
            self.states(store, now_ms)?.iter().find(|(_, state)| **state != IndexState::Complete);
        let Some((columns, state)) = unfinished.map(|(columns, state)| (columns.clone(), state.clone()))
        else {
            return Ok(false);
        };
        let next = match state {
            IndexState::Building(cursor) => {
                let StepEntries { entries: rows, rest } = next_step(store, &cursor, &[ROWS])?;
                for (key, row) in rows {
                    store.put(&entry_key(&columns, &key, &row), Row::from([]), now_ms)?;
                }
                Some(rest.map_or(IndexState::Complete, IndexState::Building))
            }
            IndexState::Dropping(cursor) => {
                let StepEntries { entries, rest } =
                    next_step(store, &cursor, &index_prefix(ENTRIES, &columns))?;
                for (key, _) in entries {
                    store.delete(&key, now_ms)?;
                }
                let rebuild = self
                    .wanted
                    .contains(&columns)
                    .then_some(IndexState::Building(Bytes::from_static(&[ROWS])));
                rest.map(IndexState::Dropping).or(rebuild)
            }
            IndexState::Complete => return Ok(false),
        };
        let marker_key = index_prefix(MARKERS, &columns).into();
        let states = self.states(store, now_ms)?;
        if let Some(state) = next {
            store.put(&marker_key, state.marker(), now_ms)?;
            states.insert(columns, state);
        } else {
            store.delete(&marker_key, now_ms)?;
            states.remove(&columns);
        }
        Ok(true)
    }
}
