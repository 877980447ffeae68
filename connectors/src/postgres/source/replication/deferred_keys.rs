//! Reduces the changes of a transaction to their net effect, for tables whose key is deferrable.
//!
//! Within a transaction, two rows of such a table can have the same key. `UPDATE t SET id = id + 1` moves row 1 to
//! key 2 before row 2 leaves it, so the delete of key 2 would remove the wrong row. At the commit, keys are unique again.

use std::collections::HashMap;
use std::sync::Arc;

use crate::postgres::source::events::records::CapturedChange;
use crate::postgres::source::events::row::RowValues;
use crate::postgres::source::events::table::TableSchema;

/// The limit on the size of the held rows, as text.
const MAX_BYTES: usize = 32 * 1024 * 1024;

/// The held changes of the current transaction.
#[derive(Default)]
pub(super) struct DeferredKeys {
    /// In the order of their first change.
    keys: Vec<KeyChanges>,
    places: HashMap<(Arc<str>, String), usize>,
    bytes: usize,
}

struct KeyChanges {
    table: Arc<TableSchema>,
    /// The row that had the key before the transaction, if it has left.
    removed: Option<RowValues>,
    /// The rows that have come to the key and are still there, each with its text.
    added: Vec<(String, RowValues)>,
}

impl DeferredKeys {
    /// Holds an insert, update or delete whose old row is complete.
    pub(super) fn hold(&mut self, table: &Arc<TableSchema>, change: CapturedChange) {
        match change {
            CapturedChange::Update { old, new } => {
                old.into_iter().for_each(|old| self.remove(table, old));
                self.add(table, new);
            }
            CapturedChange::Create(new) | CapturedChange::Read(new) => self.add(table, new),
            CapturedChange::Delete(old) => self.remove(table, old),
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes > MAX_BYTES
    }

    /// Returns the net change of each key.
    pub(super) fn take(&mut self) -> impl Iterator<Item = (Arc<TableSchema>, CapturedChange)> + use<> {
        std::mem::take(self).keys.into_iter().filter_map(|KeyChanges { table, removed, mut added }| {
            let change = match (removed, added.pop()) {
                (None, None) => return None,
                (Some(old), None) => CapturedChange::Delete(old),
                (None, Some((_, new))) => CapturedChange::Create(new),
                (old, Some((_, new))) => {
                    CapturedChange::Update { old: old.filter(|old| old.envelope == new.envelope), new }
                }
            };
            Some((table, change))
        })
    }

    fn add(&mut self, table: &Arc<TableSchema>, row: RowValues) {
        let text = self.text(&row);
        self.changes(table, &row).added.push((text, row));
    }

    fn remove(&mut self, table: &Arc<TableSchema>, row: RowValues) {
        let text = self.text(&row);
        let changes = self.changes(table, &row);
        match changes.added.iter().position(|(added, _)| *added == text) {
            Some(position) => drop(changes.added.remove(position)),
            None => changes.removed = Some(row),
        }
    }

    /// Rows are compared by their text, in which NaN equals itself.
    fn text(&mut self, row: &RowValues) -> String {
        let text = format!("{:?}", row.fields);
        self.bytes += text.len();
        text
    }

    fn changes(&mut self, table: &Arc<TableSchema>, row: &RowValues) -> &mut KeyChanges {
        let key = (Arc::clone(&table.topic), format!("{:?}", row.key));
        let place = *self.places.entry(key).or_insert(self.keys.len());
        if place == self.keys.len() {
            self.keys.push(KeyChanges { table: Arc::clone(table), removed: None, added: Vec::new() });
        }
        &mut self.keys[place]
    }
}
