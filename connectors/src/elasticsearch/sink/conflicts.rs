//! Tells a redelivered record from one that the server rejects because another client has raised its document's version.
//!
//! A version that the sink has written is the base plus the offset of a record of that document. After a conflict, the
//! sink therefore keeps the rejected operation until it has read past that offset, or to the end of the partition. If no
//! later record of the document has come by then, the version is from an edit, and the operation is sent again with it.
//! Sending it at once would let a task that has lost its partition overwrite the newer documents of its successor.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_connect_api::{Origin, TopicPartition};

use super::operation::{Operation, RawFields};

/// How far a version may be ahead of a rejected record that is kept. This bounds the kept records of a partition.
const MAX_EDITS: i64 = 1000;

/// An operation whose document has a higher version.
struct Conflict {
    operation: Operation,
    stored_version: i64,
    /// The offset of a record with the stored version.
    stored_offset: i64,
    /// Whether it is known that no such record exists.
    is_edited: bool,
}

/// A rejected record that is not kept.
struct DistantConflict {
    document: u64,
    index: String,
    origin: Origin,
    stored_version: i64,
    stored_offset: i64,
}

#[derive(Default)]
struct OpenConflicts {
    /// The last operation of each document, if it was rejected.
    by_document: HashMap<u64, Conflict>,
    /// The conflict with the highest version in each partition.
    distant: BTreeMap<TopicPartition, DistantConflict>,
}

/// The unexplained version conflicts of a task. Its lanes share them.
#[derive(Clone, Default)]
pub(super) struct Conflicts(Arc<Mutex<OpenConflicts>>);

impl Conflicts {
    /// Notes completed operations, in the order in which the server has executed those of each document.
    pub(super) fn note_completed(&self, operations: Vec<Operation>) {
        let mut open = self.0.lock();
        for operation in operations {
            if !open.by_document.is_empty() {
                open.by_document.remove(&operation.document);
            }
            if !open.distant.is_empty() {
                open.distant.retain(|_, conflict| conflict.document != operation.document);
            }
            if let Some((stored_version, base)) = operation.rejecting_version.zip(operation.version_base) {
                open.add(operation, stored_version, base);
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.lock().by_document.len()
    }

    /// Returns the fields of a document's kept operation, which are newer than those in the index.
    pub(super) fn kept_fields(&self, document: u64) -> Option<RawFields> {
        self.0.lock().by_document.get(&document).map(|conflict| conflict.operation.fields())
    }

    /// Notes that all records of a partition before `position` are completed. `end` is its end offset at a time after
    /// that, if known. Returns a warning if a record that was not kept cannot have been a redelivery.
    pub(super) fn note_progress(
        &self,
        partition: &TopicPartition,
        position: i64,
        end: Option<i64>,
    ) -> Option<String> {
        let mut open = self.0.lock();
        let is_at_end = end.is_some_and(|end| position >= end);
        for conflict in open.by_document.values_mut() {
            if conflict.operation.origin.partition == *partition {
                conflict.is_edited |= is_at_end || conflict.stored_offset < position;
            }
        }
        let end = end?;
        if (position..end).contains(&open.distant.get(partition)?.stored_offset) {
            return None;
        }
        let DistantConflict { index, origin, stored_version, .. } = open.distant.remove(partition)?;
        Some(format!(
            "index {index} has rejected the record of {origin}, because another writer has given its document the \
             version {stored_version}"
        ))
    }

    /// Removes the operations whose documents were edited, and returns them with the stored versions.
    pub(super) fn take_edited(&self) -> Vec<Operation> {
        let mut open = self.0.lock();
        let edited = open.by_document.extract_if(|_, conflict| conflict.is_edited);
        edited.map(|(_, conflict)| conflict.operation.with_version(conflict.stored_version)).collect()
    }

    /// Returns the offset of the first kept record of each partition.
    pub(super) fn first_offsets(&self) -> BTreeMap<TopicPartition, i64> {
        let mut offsets = BTreeMap::new();
        for conflict in self.0.lock().by_document.values() {
            let Origin { partition, offset } = &conflict.operation.origin;
            let first = offsets.entry(partition.clone()).or_insert(*offset);
            *first = (*first).min(*offset);
        }
        offsets
    }

    /// Forgets the conflicts of some partitions.
    pub(super) fn discard(&self, is_discarded: impl Fn(&TopicPartition) -> bool) {
        let mut open = self.0.lock();
        open.by_document.retain(|_, conflict| !is_discarded(&conflict.operation.origin.partition));
        open.distant.retain(|partition, _| !is_discarded(partition));
    }
}

impl OpenConflicts {
    fn add(&mut self, operation: Operation, stored_version: i64, base: i64) {
        let stored_offset = stored_version - base;
        if stored_offset - operation.origin.offset <= MAX_EDITS {
            let conflict = Conflict { operation, stored_version, stored_offset, is_edited: false };
            self.by_document.insert(conflict.operation.document, conflict);
            return;
        }
        let partition = operation.origin.partition.clone();
        if self.distant.get(&partition).is_none_or(|known| known.stored_offset < stored_offset) {
            let index = operation.index();
            let Operation { document, origin, .. } = operation;
            self.distant.insert(
                partition,
                DistantConflict { document, index, origin, stored_version, stored_offset },
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: i64 = 5000;

    fn partition() -> TopicPartition {
        TopicPartition { topic: "a".into(), partition: 0 }
    }

    /// Notes a delete of a document, which the version of `stored_offset` has rejected.
    fn reject(conflicts: &Conflicts, offset: i64, stored_offset: Option<i64>) {
        let mut operation = Operation::of_test(Origin { partition: partition(), offset }, 7);
        operation.lines = b"{\"delete\":{\"_index\":\"i\",\"version\":0}}\n".to_vec();
        operation.version_base = Some(BASE);
        operation.rejecting_version = stored_offset.map(|offset| BASE + offset);
        conflicts.note_completed(vec![operation]);
    }

    #[test]
    fn a_redelivered_record_is_not_sent_again() {
        let conflicts = Conflicts::default();
        reject(&conflicts, 3, Some(9));
        assert_eq!(conflicts.note_progress(&partition(), 9, Some(10)), None);
        assert_eq!(conflicts.take_edited(), []);
        assert_eq!(conflicts.first_offsets()[&partition()], 3);
        reject(&conflicts, 9, None);
        assert_eq!(conflicts.note_progress(&partition(), 10, Some(10)), None);
        assert_eq!(conflicts.take_edited(), []);
        assert_eq!(conflicts.len(), 0);
    }

    #[test]
    fn a_record_is_sent_again_once_the_stored_version_is_passed() {
        let conflicts = Conflicts::default();
        reject(&conflicts, 3, Some(9));
        conflicts.note_progress(&partition(), 10, None);
        let lines = conflicts.take_edited().remove(0).lines;
        assert_eq!(String::from_utf8(lines).unwrap(), "{\"delete\":{\"_index\":\"i\",\"version\":5009}}\n");
    }

    #[test]
    fn a_distant_version_is_reported_unless_a_record_has_it() {
        let conflicts = Conflicts::default();
        let is_reported =
            |position, end| conflicts.note_progress(&partition(), position, Some(end)).is_some();
        reject(&conflicts, 3, Some(2000));
        assert!(!is_reported(4, 2001));
        reject(&conflicts, 2000, None);
        assert!(!is_reported(2001, 2001));
        reject(&conflicts, 2001, Some(4000));
        assert!(is_reported(2002, 4000), "the partition ends before that version");
        reject(&conflicts, 2002, Some(4000));
        assert!(!is_reported(2003, 5000));
        assert!(is_reported(4001, 5000), "that version is passed");
    }
}
