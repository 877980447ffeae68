//! Reads the rows of a view by key, by a scan, or by a seek in its key or in a complete index.

use std::collections::VecDeque;

use bytes::Bytes;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::engine::{Key, OrderedRows, STORE, StoredRows, WantedRows};
use tidemill_streams::serde::SerdeError;
use tidemill_streams::{PageRange, ReadOnlyKeyValueStore, StateError, StoreEntry};

use super::seek::{AccessPath, ByteRange, Seek};
use super::{ENTRIES, MARKERS, ROWS, after, index_prefix, row_key};
use crate::View;
use crate::encoding::{Reader, are_equal};
use crate::plan::Field;

/// Pages start small, because most seeks need few rows.
const FIRST_PAGE_ENTRIES: usize = 16;
const MAX_PAGE_ENTRIES: usize = 1_024;
/// Deleted rows stay in the store until compaction. A read that must not wait fails at a longer run of them.
const MAX_SKIPPED_ENTRIES: u64 = 1_000;

type Store = ReadOnlyKeyValueStore<Bytes, Row>;
type StoredEntry = StoreEntry<Bytes, Row>;
type ViewRow = StoreEntry<Key, Row>;

pub(crate) struct OrderedReader {
    fields: Vec<Field>,
    /// None if the key is generated.
    key_columns: Vec<usize>,
    indexes: Vec<Vec<usize>>,
}

fn corrupt() -> StateError {
    let source =
        SerdeError::Invalid { type_name: "the rows of a view", reason: "the data is corrupt".to_owned() };
    StateError::Serde { store: STORE.to_owned(), source }
}

fn view_row(entry: StoredEntry) -> Result<ViewRow, StateError> {
    let key = Reader(&entry.key[1..]).rest().ok_or_else(corrupt)?;
    Ok(StoreEntry { key: Key::new([Value::structure(key)]), value: entry.value, timestamp: entry.timestamp })
}

fn row_of(store: &Store, key: &[Value]) -> Result<Option<ViewRow>, StateError> {
    store.get(&row_key(key))?.map(view_row).transpose()
}

impl OrderedReader {
    pub(crate) fn new(view: &View) -> Self {
        Self {
            fields: view.plan.fields.clone(),
            key_columns: view.plan.key.clone().unwrap_or_default(),
            indexes: view.indexed_columns(),
        }
    }

    /// Starts the read of the key, or of a complete index that is better.
    fn seek(&self, store: Store, seek: Seek) -> Result<SeekCursor, StateError> {
        let mut best = seek.path(&self.key_columns);
        let mut index = None;
        for columns in &self.indexes {
            let path = seek.path(&[&columns[..], &self.key_columns].concat());
            let is_complete = || {
                store
                    .get(&index_prefix(MARKERS, columns).into())
                    .map(|marker| marker.is_some_and(|marker| marker.value.is_empty()))
            };
            if path.quality > best.quality && is_complete()? {
                best = path;
                index = Some(columns);
            }
        }
        let AccessPath { ranges, quality } = best;
        let prefix = index.map_or_else(|| vec![ROWS], |columns| index_prefix(ENTRIES, columns));
        let within =
            |range: ByteRange| [&prefix[..], &range.start].concat()..[&prefix[..], &range.end].concat();
        let first_count = seek.first.as_ref().filter(|_| quality.is_ordered).map(|(_, first)| first.count);
        Ok(SeekCursor {
            ranges: ranges.into_iter().map(within).collect(),
            index: index.map(|columns| IndexLayout { prefix_bytes: prefix.len(), columns: columns.len() }),
            is_ordered: quality.is_ordered,
            store,
            // One more row shows whether the last one has a tie.
            page_entries: first_count
                .map_or(FIRST_PAGE_ENTRIES, |count| MAX_PAGE_ENTRIES.min(count.saturating_add(1))),
            remaining_entries: seek.max_examined_rows.unwrap_or(usize::MAX),
            seek,
            page: VecDeque::new(),
            returned: 0,
            last: None,
        })
    }
}

impl OrderedRows for OrderedReader {
    fn read(&self, store: Store, wanted: WantedRows<'_>) -> Result<StoredRows, StateError> {
        match wanted {
            WantedRows::Keys(keys) => {
                let found = keys
                    .iter()
                    .filter_map(|key| row_of(&store, key.values().first()?.elements()).transpose());
                Ok(Box::new(found.collect::<Result<Vec<_>, _>>()?.into_iter().map(Ok)))
            }
            WantedRows::Seek(text) if let Some(seek) = Seek::read(text, &self.fields) => {
                let mut cursor = self.seek(store, seek)?;
                Ok(Box::new(std::iter::from_fn(move || cursor.next_row().transpose())))
            }
            _ => Ok(Box::new(store.scan(&[ROWS], Some(&after(&[ROWS])))?.map(|entry| view_row(entry?)))),
        }
    }
}

/// The layout of an index entry: a prefix and the indexed columns, before the key of the row.
struct IndexLayout {
    prefix_bytes: usize,
    columns: usize,
}

impl IndexLayout {
    /// Reads the rows to which entries of the index refer, in their order.
    fn rows_of(&self, entries: &[StoredEntry], store: &Store) -> Result<Vec<StoredEntry>, StateError> {
        let mut keys = Vec::with_capacity(entries.len());
        for entry in entries {
            let values = Reader(&entry.key[self.prefix_bytes..]).rest().ok_or_else(corrupt)?;
            keys.push(row_key(&values[self.columns..]));
        }
        let keys: Vec<&[u8]> = keys.iter().map(|key| &key[..]).collect();
        let rows = store.get_serialized(&keys)?;
        if rows.len() == keys.len() { Ok(rows) } else { Err(corrupt()) }
    }
}

/// The position of a seek in a snapshot.
struct SeekCursor {
    store: Store,
    seek: Seek,
    index: Option<IndexLayout>,
    is_ordered: bool,
    /// The keys that remain to be read after `page`.
    ranges: VecDeque<ByteRange>,
    page: VecDeque<StoredEntry>,
    page_entries: usize,
    /// How many more entries may be read.
    remaining_entries: usize,
    returned: usize,
    /// The last returned row.
    last: Option<Row>,
}

impl SeekCursor {
    fn next_row(&mut self) -> Result<Option<ViewRow>, StateError> {
        while let Some(entry) = self.next_entry()? {
            let row = view_row(entry)?;
            if self.is_after_first_rows(&row.value) {
                self.ranges.clear();
                self.page.clear();
            } else if self.seek.matches(&row.value) {
                self.returned += 1;
                self.last = Some(row.value.clone());
                return Ok(Some(row));
            } else if self.seek.max_examined_rows.is_some() {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// Returns whether enough rows were returned, and this one does not tie with the last of them.
    fn is_after_first_rows(&self, row: &[Value]) -> bool {
        let Some((column, first)) = self.seek.first.as_ref().filter(|_| self.is_ordered) else {
            return false;
        };
        let ties = |last: &Row| are_equal(&last[*column..=*column], &row[*column..=*column]);
        self.returned >= first.count && !self.last.as_ref().is_some_and(ties)
    }

    fn next_entry(&mut self) -> Result<Option<StoredEntry>, StateError> {
        let is_reversed =
            self.is_ordered && self.seek.first.as_ref().is_some_and(|(_, first)| first.is_descending);
        while self.page.is_empty()
            && self.remaining_entries > 0
            && let Some(mut range) = self.ranges.pop_front()
        {
            let limit = self.page_entries.min(self.remaining_entries);
            let max_skipped_entries = self.seek.must_not_wait.then_some(MAX_SKIPPED_ENTRIES);
            let page = PageRange { min: &range.start, end: &range.end, is_reversed, max_skipped_entries };
            let entries = self.store.page(&page, limit)?;
            self.remaining_entries -= entries.len();
            if let Some(last) = entries.get(limit - 1) {
                if is_reversed {
                    range.end = last.key.to_vec();
                } else {
                    range.start = [&last.key[..], &[0]].concat();
                }
                self.ranges.push_front(range);
                self.page_entries = MAX_PAGE_ENTRIES.min(self.page_entries * 8);
            }
            self.page = match &self.index {
                Some(index) => index.rows_of(&entries, &self.store)?.into(),
                None => entries.into(),
            };
        }
        Ok(self.page.pop_front())
    }
}
