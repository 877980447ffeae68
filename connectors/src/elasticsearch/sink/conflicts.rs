//! Tells a redelivered record from one that the server rejects because another client has raised its document's version.
//!
//! A version that the sink has written is the base plus the offset of a record of that document. After a conflict, the
//! sink therefore keeps the rejected operation until it has read past that offset, or to the end of the partition. If no
//! later record of the document has come by then, the version is from an edit, and the operation is sent again with it.
//! Sending it at once would undo later records, whether a predecessor or a successor of the task has written them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_connect_api::{Origin, TopicPartition};

use super::operation::{BulkOperation, RawFields};

/// How far a version may be ahead of a rejected record that is kept. This bounds the kept records of a partition.
const MAX_EDITS: i64 = 1000;

/// An operation whose document has a higher version.
struct Conflict {
    operation: BulkOperation,
    /// The offset of the first rejected record of the document, whose unchanged fields the operation may have.
    first_offset: i64,
    stored_version: i64,
    /// The offset of a record with the stored version.
    stored_offset: i64,
    /// Whether it is known that no such record exists.
    is_edited: bool,
}

/// A rejected record that is not kept.
struct DistantConflict {
    document: u64,
    stored_offset: i64,
    /// Whether that offset has been compared with the partition's end offset.
    is_checked: bool,
    rejection: VersionRejection,
}

/// A record that an index lacks.
#[derive(Debug, thiserror::Error)]
#[error(
    "index {index} has rejected the record of {origin}, because another client or partition has given its document the \
     version {stored_version}"
)]
pub(super) struct VersionRejection {
    index: String,
    origin: Origin,
    stored_version: i64,
}

#[derive(Default)]
struct OpenConflicts {
    /// The partitions of the task. Operations of a lost one can still complete, and their conflicts are with its new owner.
    assigned: BTreeSet<TopicPartition>,
    /// The last operation of each document, if it was rejected.
    by_document: HashMap<u64, Conflict>,
    /// The conflict with the highest version in each partition.
    distant: BTreeMap<TopicPartition, DistantConflict>,
}

/// The unexplained version conflicts of a task. Its lanes share them.
#[derive(Clone, Default)]
pub(super) struct Conflicts(Arc<Mutex<OpenConflicts>>);

impl Conflicts {
    /// Adds partitions, which must have no pending operations.
    pub(super) fn assign(&self, partitions: &[TopicPartition]) {
        self.0.lock().assigned.extend(partitions.iter().cloned());
    }

    pub(super) fn revoke(&self, partitions: &[TopicPartition]) {
        self.0.lock().assigned.retain(|partition| !partitions.contains(partition));
        self.discard(|partition| partitions.contains(partition));
    }

    /// Notes completed operations, in the order in which the server has executed those of each document.
    pub(super) fn note_completed(&self, operations: Vec<BulkOperation>) {
        let mut open = self.0.lock();
        for operation in operations {
            let earlier =
                if open.by_document.is_empty() { None } else { open.by_document.remove(&operation.document) };
            open.distant.retain(|_, conflict| conflict.document != operation.document);
            if let Some((stored_version, base)) = operation.rejecting_version.zip(operation.version_base) {
                let earlier = earlier.filter(|earlier| earlier.partition() == &operation.origin.partition);
                let first_offset = earlier.map_or(operation.origin.offset, |earlier| earlier.first_offset);
                let stored_offset = stored_version - base;
                open.add(Conflict {
                    operation,
                    first_offset,
                    stored_version,
                    stored_offset,
                    is_edited: false,
                });
            }
        }
    }

    /// Notes an operation that the server will never accept, which may be a kept one.
    pub(super) fn note_malformed(&self, operation: &BulkOperation) {
        let kept = &mut self.0.lock().by_document;
        if kept.get(&operation.document).is_some_and(|conflict| conflict.operation.origin == operation.origin)
        {
            kept.remove(&operation.document);
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.lock().by_document.len()
    }

    /// Returns the fields of a document's kept operation, which are newer than those in the index.
    pub(super) fn kept_fields(&self, document: u64) -> Option<RawFields> {
        self.0.lock().by_document.get(&document).map(|conflict| conflict.operation.fields())
    }

    /// Notes that all records of a partition before `position` are completed.
    pub(super) fn note_position(&self, partition: &TopicPartition, position: i64) {
        let mut open = self.0.lock();
        for conflict in open.by_document.values_mut().filter(|conflict| conflict.partition() == partition) {
            conflict.is_edited |= conflict.stored_offset < position;
        }
    }

    /// Returns a record that was not kept, if no unread record of its partition can have the stored version.
    pub(super) fn take_rejection(
        &self,
        partition: &TopicPartition,
        unread: Range<i64>,
    ) -> Option<VersionRejection> {
        let mut open = self.0.lock();
        let conflict = open.distant.get_mut(partition)?;
        conflict.is_checked = true;
        if unread.contains(&conflict.stored_offset) {
            return None;
        }
        open.distant.remove(partition).map(|conflict| conflict.rejection)
    }

    /// Returns the operations whose documents were edited, with the stored versions.
    pub(super) fn edited_operations(&self) -> Vec<BulkOperation> {
        let open = self.0.lock();
        let edited = open.by_document.values().filter(|conflict| conflict.is_edited);
        edited.map(|conflict| conflict.operation.clone().with_version(conflict.stored_version)).collect()
    }

    /// Returns the other kept operations. The server's answers to them tell the current versions.
    pub(super) fn undecided_operations(&self) -> Vec<BulkOperation> {
        let open = self.0.lock();
        let undecided = open.by_document.values().filter(|conflict| !conflict.is_edited);
        undecided.map(|conflict| conflict.operation.clone()).collect()
    }

    /// Returns the offset from which a successor of the task must read each partition to find its conflicts. A distant one
    /// within the log does not count, because a long redelivery always has one.
    pub(super) fn first_offsets(&self) -> BTreeMap<TopicPartition, i64> {
        let open = self.0.lock();
        let distant = open.distant.iter().filter(|(_, conflict)| !conflict.is_checked);
        let mut offsets: BTreeMap<TopicPartition, i64> = distant
            .map(|(partition, conflict)| (partition.clone(), conflict.rejection.origin.offset))
            .collect();
        for conflict in open.by_document.values() {
            let first = offsets.entry(conflict.partition().clone()).or_insert(conflict.first_offset);
            *first = conflict.first_offset.min(*first);
        }
        offsets
    }

    /// Forgets the conflicts of some partitions.
    pub(super) fn discard(&self, is_discarded: impl Fn(&TopicPartition) -> bool) {
        let mut open = self.0.lock();
        open.by_document.retain(|_, conflict| !is_discarded(conflict.partition()));
        open.distant.retain(|partition, _| !is_discarded(partition));
    }

    /// Forgets the conflicts in an index that is emptied.
    pub(super) fn discard_index(&self, index: &str) {
        let mut open = self.0.lock();
        open.by_document.retain(|_, conflict| conflict.operation.index() != index);
        open.distant.retain(|_, conflict| conflict.rejection.index != index);
    }
}

impl Conflict {
    fn partition(&self) -> &TopicPartition {
        &self.operation.origin.partition
    }
}

impl OpenConflicts {
    fn add(&mut self, conflict: Conflict) {
        if !self.assigned.contains(conflict.partition()) {
            return;
        }
        if conflict.stored_offset - conflict.operation.origin.offset <= MAX_EDITS {
            self.by_document.insert(conflict.operation.document, conflict);
            return;
        }
        let Conflict { operation, stored_version, stored_offset, .. } = conflict;
        let partition = operation.origin.partition.clone();
        if self.distant.get(&partition).is_none_or(|known| known.stored_offset < stored_offset) {
            let document = operation.document;
            let rejection =
                VersionRejection { index: operation.index(), origin: operation.origin, stored_version };
            self.distant
                .insert(partition, DistantConflict { document, stored_offset, is_checked: false, rejection });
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

    fn assigned() -> Conflicts {
        let conflicts = Conflicts::default();
        conflicts.assign(&[partition()]);
        conflicts
    }

    /// Notes a delete of a document, which the version of `stored_offset` has rejected.
    fn reject(conflicts: &Conflicts, offset: i64, stored_offset: Option<i64>) {
        let mut operation = BulkOperation::of_test(Origin { partition: partition(), offset }, 7);
        operation.lines = b"{\"delete\":{\"_index\":\"i\",\"version\":0}}\n".to_vec();
        operation.version_base = Some(BASE);
        operation.rejecting_version = stored_offset.map(|offset| BASE + offset);
        conflicts.note_completed(vec![operation]);
    }

    #[test]
    fn a_redelivered_record_does_not_get_the_stored_version() {
        let conflicts = assigned();
        reject(&conflicts, 3, Some(9));
        reject(&conflicts, 5, Some(9));
        conflicts.note_position(&partition(), 9);
        assert_eq!(conflicts.edited_operations(), []);
        assert_eq!(conflicts.first_offsets()[&partition()], 3);
        reject(&conflicts, 9, None);
        assert_eq!(conflicts.first_offsets(), BTreeMap::new());
    }

    #[test]
    fn a_rejected_record_is_resent_with_the_stored_version_once_the_sink_passes_its_offset() {
        let conflicts = assigned();
        reject(&conflicts, 3, Some(9));
        conflicts.note_position(&partition(), 10);
        let lines = conflicts.edited_operations().remove(0).lines;
        assert_eq!(String::from_utf8(lines).unwrap(), "{\"delete\":{\"_index\":\"i\",\"version\":5009}}\n");
    }

    #[test]
    fn a_distant_version_is_reported_unless_a_record_has_it() {
        let conflicts = assigned();
        let is_reported = |unread| conflicts.take_rejection(&partition(), unread).is_some();
        reject(&conflicts, 3, Some(2000));
        assert_eq!(conflicts.first_offsets()[&partition()], 3);
        assert!(!is_reported(4..2001));
        assert_eq!(conflicts.first_offsets(), BTreeMap::new());
        reject(&conflicts, 2000, None);
        assert!(!is_reported(2001..2001));
        reject(&conflicts, 2001, Some(4000));
        assert!(is_reported(2002..4000), "the partition ends before that version");
        reject(&conflicts, 2002, Some(4000));
        assert!(!is_reported(2003..5000));
        assert!(is_reported(4001..5000), "that version is passed");
    }

    #[test]
    fn a_lost_partition_has_no_conflicts() {
        let conflicts = assigned();
        reject(&conflicts, 3, Some(9));
        conflicts.revoke(&[partition()]);
        assert_eq!(conflicts.len(), 0);
        reject(&conflicts, 4, Some(9));
        assert_eq!(conflicts.len(), 0);
    }

    #[test]
    fn a_truncate_event_explains_the_versions_of_its_deletes() {
        let conflicts = assigned();
        reject(&conflicts, 3, Some(2000));
        conflicts.discard_index("i");
        assert!(conflicts.take_rejection(&partition(), 2001..2001).is_none());
    }

    #[test]
    fn a_malformed_record_is_no_longer_kept() {
        let conflicts = assigned();
        reject(&conflicts, 3, Some(9));
        conflicts.note_malformed(&BulkOperation::of_test(Origin { partition: partition(), offset: 4 }, 7));
        assert_eq!(conflicts.len(), 1);
        conflicts.note_malformed(&conflicts.undecided_operations()[0]);
        assert_eq!(conflicts.len(), 0);
    }
}
