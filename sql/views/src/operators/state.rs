//! The ordered key-value store of one operator in one task.
//!
//! ```text
//! key     chosen by the operator
//! value   version | count | 0, or 1 and the deadline | value..
//! ```
//!
//! Each operator documents its keys, and the meaning of `count` and `values` in their [`StateEntry`].

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use tidemill_sql_core::value::{Value, memory_bytes};
use tidemill_streams::serde::{Presence, Serde, SerdeError};
use tidemill_streams::{KeyValueScanner, KeyValueStore, ProcessError};

use super::interface::Outcome;
use crate::encoding::{self, Reader};

const VERSION: u8 = 1;
/// The limits of one page of a scan.
const PAGE_ENTRIES: usize = 1024;
const PAGE_BYTES: usize = 1 << 20;
/// The limit on the encoded rows of a group or partition that must be in memory at once.
const MAX_LOADED_BYTES: usize = 16 << 20;

/// A value in the store.
#[derive(Debug, Clone, Default)]
pub(crate) struct StateEntry {
    /// Usually the multiplicity of the row in the key.
    pub count: i64,
    /// Once the watermark is later, this entry and all whose keys start with its key may be deleted.
    pub(crate) needed_until: Option<i64>,
    pub values: Vec<Value>,
}

/// The serde of [`StateEntry`].
pub(crate) struct StateEntrySerde;

impl Serde<StateEntry> for StateEntrySerde {
    fn serialize(&self, entry: &StateEntry, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        output.push(VERSION);
        encoding::write_integer(entry.count.into(), output);
        output.push(entry.needed_until.is_some().into());
        if let Some(time) = entry.needed_until {
            encoding::write_integer(time.into(), output);
        }
        encoding::write_all(&entry.values, output);
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<StateEntry, SerdeError> {
        let read = || {
            let mut reader = Reader(bytes?.strip_prefix(&[VERSION])?);
            let count = reader.integer()?;
            let needed_until = if reader.byte()? == 0 { None } else { Some(reader.integer()?) };
            Some(StateEntry { count, needed_until, values: reader.rest()? })
        };
        read().ok_or_else(|| SerdeError::Invalid {
            type_name: "the state of a view",
            reason: CORRUPT.to_owned(),
        })
    }

    fn owned_bytes(&self, entry: &StateEntry, _serialized_bytes: usize) -> usize {
        memory_bytes(&entry.values)
    }
}

const CORRUPT: &str = "the data is corrupt or was written by a newer version";

/// Returns the error for bytes that cannot be decoded.
pub(crate) fn corrupt() -> ProcessError {
    ProcessError::user(format!("cannot read the state of a view: {CORRUPT}"))
}

/// Decodes the row that a key ends with.
pub(super) fn row_in(key: &[u8], start: usize) -> Outcome<Vec<Value>> {
    key.get(start..).and_then(|bytes| Reader(bytes).rest()).ok_or_else(corrupt)
}

/// Fails if an operator has loaded more than the limit.
pub(super) fn check_loaded(bytes: usize, operator: &str) -> Outcome {
    if bytes <= MAX_LOADED_BYTES {
        return Ok(());
    }
    Err(ProcessError::user(format!(
        "{operator} needs more than {} MiB of rows with one key at once; group or partition by more columns",
        MAX_LOADED_BYTES >> 20
    )))
}

pub(super) enum Store<'a> {
    Streams(&'a mut KeyValueStore<Bytes, StateEntry>),
    /// The state of a batch query.
    Memory(&'a mut BTreeMap<Bytes, StateEntry>),
}

/// The store of a stateful operator.
pub(super) struct OperatorState<'a> {
    /// `None` for a stateless operator.
    pub(super) store: Option<Store<'a>>,
    pub(super) now_ms: i64,
    /// The number of entries written so far.
    pub(super) writes: usize,
}

/// Reads ranges of the state in ascending order.
pub(super) enum StateScanner<'a> {
    Streams(KeyValueScanner<'a, StateEntry>),
    Memory(&'a BTreeMap<Bytes, StateEntry>),
}

impl StateScanner<'_> {
    /// Calls `visit` with each entry with `min <= key < end`, until it returns false.
    pub(super) fn scan(
        &mut self,
        min: &[u8],
        end: &[u8],
        mut visit: impl FnMut(&[u8], StateEntry) -> Outcome<bool>,
    ) -> Outcome {
        let mut outcome = Ok(true);
        let mut visit = |key: &[u8], entry: StateEntry| {
            outcome = visit(key, entry);
            if matches!(outcome, Ok(true)) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        match self {
            Self::Streams(scanner) => scanner.scan(min, end, visit)?,
            Self::Memory(entries) => {
                let later = entries.range::<[u8], _>((Bound::Included(min), Bound::Unbounded));
                let _ = later
                    .take_while(|(key, _)| key[..] < *end)
                    .try_for_each(|(key, entry)| visit(key, entry.clone()));
            }
        }
        outcome.map(drop)
    }
}

/// Returns the lowest key after all that have a prefix. The byte after a prefix is never 0xFF.
pub(super) fn end_of(prefix: &[u8]) -> Vec<u8> {
    [prefix, &[0xFF]].concat()
}

/// A position in the entries whose keys have a prefix.
#[derive(Debug, Clone)]
pub(super) struct PrefixCursor {
    /// The lowest key that was not returned yet.
    pub(super) next: Bytes,
    /// The exclusive upper bound of the scan.
    end: Bytes,
    /// Pages start small, because most scans need few entries.
    page_entries: usize,
    pub(super) is_done: bool,
}

impl PrefixCursor {
    pub(super) fn new(prefix: &[u8]) -> Self {
        Self::starting_at(prefix, Bytes::copy_from_slice(prefix))
    }

    pub(super) fn starting_at(prefix: &[u8], next: Bytes) -> Self {
        Self { next, end: end_of(prefix).into(), page_entries: 4, is_done: false }
    }

    /// Returns a cursor over the keys from `next` to `last`, inclusive.
    pub(super) fn between(next: Bytes, last: &[u8]) -> Self {
        Self { end: [last, &[0]].concat().into(), ..Self::starting_at(&[], next) }
    }
}

impl<'a> OperatorState<'a> {
    fn store(&mut self) -> &mut Store<'a> {
        self.store.as_mut().expect("only stateful operators use their state")
    }

    /// Loads the entries of these keys together, which is cheaper than reading each when it is needed.
    pub(super) fn prefetch<'k>(&mut self, keys: impl IntoIterator<Item = &'k Vec<u8>>) -> Outcome {
        if let Store::Streams(store) = self.store() {
            store.prefetch(keys.into_iter().map(Vec::as_slice))?;
        }
        Ok(())
    }

    pub(super) fn peek(&mut self, key: &[u8]) -> Outcome<Option<&StateEntry>> {
        Ok(match self.store() {
            Store::Streams(store) => store.get_serialized(key)?,
            Store::Memory(entries) => entries.get(key),
        })
    }

    pub(super) fn get(&mut self, key: &[u8]) -> Outcome<Option<StateEntry>> {
        Ok(self.peek(key)?.cloned())
    }

    pub(super) fn put(&mut self, key: &[u8], entry: StateEntry) -> Outcome {
        let now_ms = self.now_ms;
        self.writes += 1;
        match self.store() {
            Store::Streams(store) => drop(store.replace_serialized(key, Some(entry), now_ms)?),
            Store::Memory(entries) => drop(entries.insert(Bytes::copy_from_slice(key), entry)),
        }
        Ok(())
    }

    /// Deletes and returns an entry. Unlike [`get`](Self::get), it does not clone it, so an update is cheaper this way.
    pub(super) fn take(&mut self, key: &[u8]) -> Outcome<Option<StateEntry>> {
        let now_ms = self.now_ms;
        Ok(match self.store() {
            Store::Streams(store) => store.replace_serialized(key, None, now_ms)?,
            Store::Memory(entries) => entries.remove(key),
        })
    }

    pub(super) fn delete(&mut self, key: &[u8]) -> Outcome {
        self.take(key).map(drop)
    }

    /// Stores `change` with the stored count added to its own, and returns the previous count. Its values and
    /// deadline replace the stored ones. An entry without a positive count is deleted.
    pub(super) fn add(&mut self, key: &[u8], change: StateEntry) -> Outcome<i64> {
        let before = self.take(key)?.map_or(0, |entry| entry.count);
        if let count @ 1.. = before + change.count {
            self.put(key, StateEntry { count, ..change })?;
        }
        Ok(before)
    }

    /// Returns the next page of entries, which is empty only at the end of the scan.
    pub(super) fn page(&mut self, cursor: &mut PrefixCursor) -> Outcome<Vec<(Bytes, StateEntry)>> {
        let mut page = Vec::<(Bytes, StateEntry)>::new();
        let mut bytes = 0;
        if cursor.is_done {
            return Ok(page);
        }
        cursor.is_done = true;
        self.scan(cursor.clone(), |key, entry| {
            if page.len() == cursor.page_entries || bytes >= PAGE_BYTES {
                cursor.next = key;
                cursor.is_done = false;
            } else {
                bytes += key.len() + memory_bytes(&entry.values);
                page.push((key, entry));
            }
            Ok(cursor.is_done)
        })?;
        cursor.page_entries = PAGE_ENTRIES.min(cursor.page_entries * 8);
        Ok(page)
    }

    /// Calls `visit` with each entry until it returns false.
    pub(super) fn scan(
        &mut self,
        cursor: PrefixCursor,
        mut visit: impl FnMut(Bytes, StateEntry) -> Outcome<bool>,
    ) -> Outcome {
        let PrefixCursor { next, end, .. } = cursor;
        self.scanner(&end).scan(&next, &end, |key, entry| visit(Bytes::copy_from_slice(key), entry))
    }

    /// Returns a reader of ranges that are all before `end`.
    pub(super) fn scanner(&mut self, end: &[u8]) -> StateScanner<'_> {
        match self.store() {
            Store::Streams(store) => StateScanner::Streams(store.scanner(end)),
            Store::Memory(entries) => StateScanner::Memory(entries),
        }
    }
}
