//! Compares the changes in a topic with the rows of a table, in bounded memory.
//!
//! Both sides are sorted by key. The changes of a key fold to a number of copies and a digest, which must equal those
//! of the table's rows. The two sides are read at different times, so a key that differs is only a suspect: it is
//! excused if the topic has a record for it after the compared offsets.
//!
//! Several topics have no common order, so their table is the union of their rows: a delete concerns only its own topic.
//!
//! ```text
//! entry   key length (4) | key | sequence (8) | kind (1) | digest (8) | version of the row
//! ```

use tidemill_connect_api::sort::Sorter;
use tidemill_connect_api::{RowChange, TargetRow};

use super::report::RowDifference;
use crate::worker::task_error::TaskError;

/// The kind of an entry, which is stored as its index in [`EntryKind::ALL`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum EntryKind {
    Put,
    /// A put that does not determine all values of the row.
    PutPartial,
    Delete,
    /// One more copy of a row without a key.
    Add,
    /// One copy less of a row without a key.
    Remove,
    /// A row of the table.
    Row,
    /// A change after the compared offsets.
    Excuse,
    Suspect(RowDifference),
}

impl EntryKind {
    const ALL: [Self; 10] = [
        Self::Put,
        Self::PutPartial,
        Self::Delete,
        Self::Add,
        Self::Remove,
        Self::Row,
        Self::Excuse,
        Self::Suspect(RowDifference::OnlyInTopic),
        Self::Suspect(RowDifference::OnlyInTable),
        Self::Suspect(RowDifference::Values),
    ];

    fn code(self) -> u8 {
        let index = Self::ALL.iter().position(|kind| *kind == self).expect("every kind is listed");
        u8::try_from(index).expect("there are fewer than 256 kinds")
    }
}

/// Sorted entries with their sequence numbers.
#[derive(Default)]
struct SortedEntries {
    sorter: Sorter,
    sequence: u64,
}

struct ComparisonEntry<'a> {
    sequence: u64,
    kind: EntryKind,
    digest: u64,
    version: &'a [u8],
}

impl SortedEntries {
    fn push(&mut self, key: &[u8], kind: EntryKind, digest: u64, version: &[u8]) -> Result<(), TaskError> {
        self.sequence += 1;
        let length = u32::try_from(key.len()).unwrap_or(u32::MAX).to_be_bytes();
        Ok(self.sorter.push(&[
            &length,
            key,
            &self.sequence.to_be_bytes(),
            &[kind.code()],
            &digest.to_be_bytes(),
            version,
        ])?)
    }

    /// Folds the entries of each key in their order, and passes the result to `finish`.
    fn fold<S: Default>(
        self,
        add: impl Fn(&mut S, ComparisonEntry<'_>),
        mut finish: impl FnMut(&[u8], S) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let number = |bytes: &[u8]| bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
        let mut sorted = self.sorter.sorted()?;
        let mut state = S::default();
        while let Some(bytes) = sorted.next_entry()? {
            let length = usize::try_from(number(&bytes[..4])).expect("a length has four bytes");
            let (key, rest) = bytes.split_at(4 + length);
            let entry = ComparisonEntry {
                sequence: number(&rest[..8]),
                kind: EntryKind::ALL[usize::from(rest[8])],
                digest: number(&rest[9..17]),
                version: &rest[17..],
            };
            add(&mut state, entry);
            if !sorted.peek().is_some_and(|next| next.starts_with(key)) {
                finish(&key[4..], std::mem::take(&mut state))?;
            }
        }
        Ok(())
    }
}

/// Both sides of a comparison.
#[derive(Default)]
pub(super) struct TableComparison {
    entries: SortedEntries,
    /// The sequence number of the last change that deleted all rows.
    cleared: u64,
    /// The sequence number of the last change of each topic that has ended.
    topic_ends: Vec<u64>,
    pub(super) rows: u64,
}

/// What each side has for one key.
#[derive(Default)]
struct KeyState {
    copies: i64,
    /// `None` if the topic does not determine the values.
    digest: Option<u64>,
    /// The index of the topic of the last change, and the `copies` and `digest` of the topics before it.
    topic: usize,
    earlier_copies: i64,
    earlier_digest: Option<u64>,
    rows: i64,
    row_digest: u64,
    version: Vec<u8>,
}

impl KeyState {
    fn add_change(&mut self, entry: &ComparisonEntry<'_>, topic: usize) {
        if topic != self.topic {
            self.topic = topic;
            self.earlier_copies = self.copies;
            self.earlier_digest = self.digest;
        }
        match entry.kind {
            EntryKind::Put | EntryKind::PutPartial => {
                self.copies = 1;
                self.digest = (entry.kind == EntryKind::Put).then_some(entry.digest);
            }
            EntryKind::Add => self.copies += 1,
            EntryKind::Remove => self.copies = (self.copies - 1).max(self.earlier_copies),
            _ => {
                self.copies = self.earlier_copies;
                self.digest = self.earlier_digest;
            }
        }
    }
}

impl TableComparison {
    /// Adds the next change of the topic.
    pub(super) fn add_change(&mut self, change: &RowChange) -> Result<(), TaskError> {
        match change {
            RowChange::Put { key, digest: Some(digest) } => {
                self.entries.push(key.as_bytes(), EntryKind::Put, *digest, &[])
            }
            RowChange::Put { key, digest: None } => {
                self.entries.push(key.as_bytes(), EntryKind::PutPartial, 0, &[])
            }
            RowChange::Delete(key) => self.entries.push(key.as_bytes(), EntryKind::Delete, 0, &[]),
            RowChange::Add(row) => self.entries.push(row.as_bytes(), EntryKind::Add, 0, &[]),
            RowChange::Remove(row) => self.entries.push(row.as_bytes(), EntryKind::Remove, 0, &[]),
            _ => {
                self.cleared = self.entries.sequence;
                Ok(())
            }
        }
    }

    /// Makes the following changes those of another topic.
    pub(super) fn end_topic(&mut self) {
        self.topic_ends.push(self.entries.sequence);
    }

    pub(super) fn add_row(&mut self, row: &TargetRow) -> Result<(), TaskError> {
        self.rows += 1;
        self.entries.push(row.key.as_bytes(), EntryKind::Row, row.digest, row.version.as_bytes())
    }

    /// Returns the keys that differ.
    pub(super) fn suspects(self) -> Result<Suspects, TaskError> {
        let add = |state: &mut KeyState, entry: ComparisonEntry<'_>| match entry.kind {
            EntryKind::Row => {
                state.rows += 1;
                state.row_digest = entry.digest;
                state.version = entry.version.to_vec();
            }
            _ if entry.sequence <= self.cleared => {}
            _ => state.add_change(&entry, self.topic_ends.partition_point(|end| *end < entry.sequence)),
        };
        let mut suspects = Suspects::default();
        self.entries.fold(add, |key, state| {
            let difference = match state.copies.cmp(&state.rows) {
                std::cmp::Ordering::Greater => RowDifference::OnlyInTopic,
                std::cmp::Ordering::Less => RowDifference::OnlyInTable,
                _ if state.rows > 0 && state.digest.is_some_and(|digest| digest != state.row_digest) => {
                    RowDifference::Values
                }
                _ => return Ok(()),
            };
            suspects.count += 1;
            suspects.entries.push(key, EntryKind::Suspect(difference), 0, &state.version)
        })?;
        Ok(suspects)
    }
}

/// The keys that differ, unless they were written during the comparison.
#[derive(Default)]
pub(super) struct Suspects {
    entries: SortedEntries,
    pub(super) count: u64,
    are_all_excused: bool,
}

impl Suspects {
    /// Adds a change that follows the compared offsets.
    pub(super) fn excuse(&mut self, change: &RowChange) -> Result<(), TaskError> {
        match change {
            RowChange::Put { key, .. }
            | RowChange::Delete(key)
            | RowChange::Add(key)
            | RowChange::Remove(key) => self.entries.push(key.as_bytes(), EntryKind::Excuse, 0, &[]),
            _ => {
                self.are_all_excused = true;
                Ok(())
            }
        }
    }

    /// Visits each difference with its row, and returns the number of excused keys.
    pub(super) fn finish(
        self,
        mut visit: impl FnMut(RowDifference, TargetRow) -> Result<(), TaskError>,
    ) -> Result<u64, TaskError> {
        if self.are_all_excused {
            return Ok(self.count);
        }
        // The entry of a suspect precedes its excuses.
        let add = |state: &mut Option<(RowDifference, Vec<u8>)>, entry: ComparisonEntry<'_>| {
            *state = match entry.kind {
                EntryKind::Suspect(difference) => Some((difference, entry.version.to_vec())),
                _ => None,
            };
        };
        let mut excused = self.count;
        self.entries.fold(add, |key, state| {
            let Some((difference, version)) = state else { return Ok(()) };
            excused -= 1;
            let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
            visit(difference, TargetRow::new(text(key), 0, text(&version)))
        })?;
        Ok(excused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: &str, digest: u64) -> RowChange {
        RowChange::Put { key: key.to_owned(), digest: Some(digest) }
    }

    #[test]
    fn only_keys_that_differ_and_did_not_change_are_reported() {
        let mut comparison = TableComparison::default();
        let changes = [
            put("cleared", 1),
            RowChange::Clear,
            put("equal", 1),
            put("equal", 2),
            put("edited", 1),
            put("missing", 1),
            put("extra", 1),
            RowChange::Delete("extra".to_owned()),
            put("busy", 1),
            RowChange::Add("twice".to_owned()),
            RowChange::Add("twice".to_owned()),
        ];
        changes.iter().for_each(|change| comparison.add_change(change).unwrap());
        for key in ["equal", "edited", "extra", "busy", "twice"] {
            comparison.add_row(&TargetRow::new(key.to_owned(), 2, String::new())).unwrap();
        }
        let mut suspects = comparison.suspects().unwrap();
        suspects.excuse(&put("busy", 2)).unwrap();
        suspects.excuse(&put("unrelated", 2)).unwrap();
        let mut found = Vec::new();
        let excused = suspects.finish(|difference, row| {
            found.push(format!("{} {difference:?}", row.key));
            Ok(())
        });
        found.sort();
        assert_eq!(found, ["edited Values", "extra OnlyInTable", "missing OnlyInTopic", "twice OnlyInTopic"]);
        assert_eq!(excused.unwrap(), 1);
    }
}
