//! A batch of records for the Postgres sink: each record's offset, and its row encoded in one shared buffer.

use std::collections::BTreeMap;
use std::mem;
use std::ops::Range;
use std::sync::Arc;

use tidemill_connect_api::{Origin, TopicPartition};

use super::column_text::EncodeError;
use super::event::RowEvent;
use super::plan::EncodedChange;
use super::statement::Batching;
use super::statement::Statement;

/// A batch is full at this size, regardless of its record count.
const MAX_BYTES: usize = 8 * 1024 * 1024;

/// A consumed record. Partition and statement are indexes into the batch's lists, which adjacent records
/// usually share.
#[derive(Debug)]
struct BatchEntry {
    partition: usize,
    offset: i64,
    /// `None` for a skipped record, whose offset is still committed.
    row: Option<BatchRow>,
}

#[derive(Debug)]
struct BatchRow {
    statement: usize,
    text: Range<usize>,
    key_end: usize,
    batching: Batching,
}

#[derive(Debug, Default)]
pub(super) struct Batch {
    entries: Vec<BatchEntry>,
    partitions: Vec<TopicPartition>,
    statements: Vec<Arc<Statement>>,
    text: Vec<u8>,
}

impl Batch {
    /// Returns the number of records.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether `more` can be appended within the limits.
    pub(super) fn has_room(&self, more: &Self, max_rows: usize) -> bool {
        self.len() + more.len() <= max_rows && self.text.len() + more.text.len() <= MAX_BYTES
    }

    /// Returns whether the batch must be written before another record is added.
    pub(super) fn is_full(&self, max_rows: usize) -> bool {
        self.len() >= max_rows || self.text.len() >= MAX_BYTES
    }

    /// Takes the contents, leaving an empty batch with the same capacity.
    pub(super) fn take(&mut self) -> Self {
        let next = Self {
            entries: Vec::with_capacity(self.entries.len()),
            text: Vec::with_capacity(self.text.len()),
            ..Self::default()
        };
        mem::replace(self, next)
    }

    /// Adds a skipped record.
    pub(super) fn skip(&mut self, origin: &Origin) {
        let partition = place(&mut self.partitions, &origin.partition, TopicPartition::eq);
        self.entries.push(BatchEntry { partition, offset: origin.offset, row: None });
    }

    /// Adds a record and encodes its row. On failure, returns the offending field and leaves the batch
    /// unchanged.
    pub(super) fn add(
        &mut self,
        origin: &Origin,
        statement: &Arc<Statement>,
        event: &RowEvent<'_>,
    ) -> Result<(), (String, EncodeError)> {
        let start = self.text.len();
        let written = statement.write_row(event, &mut self.text);
        let key_end = written.inspect_err(|_| self.text.truncate(start))?;
        let batching = statement.batching_of(event);
        let statement = place(&mut self.statements, statement, Arc::ptr_eq);
        let partition = place(&mut self.partitions, &origin.partition, TopicPartition::eq);
        let row = Some(BatchRow { statement, text: start..self.text.len(), key_end, batching });
        self.entries.push(BatchEntry { partition, offset: origin.offset, row });
        Ok(())
    }

    /// Adds all records of another batch.
    pub(super) fn append(&mut self, other: Self) {
        let partitions = self.partitions.len();
        let statements = self.statements.len();
        let bytes = self.text.len();
        self.partitions.extend(other.partitions);
        self.statements.extend(other.statements);
        self.text.extend_from_slice(&other.text);
        self.entries.extend(other.entries.into_iter().map(|BatchEntry { partition, offset, row }| {
            BatchEntry {
                partition: partition + partitions,
                offset,
                row: row.map(|BatchRow { statement, text, key_end, batching }| BatchRow {
                    batching,
                    statement: statement + statements,
                    text: text.start + bytes..text.end + bytes,
                    key_end: key_end + bytes,
                }),
            }
        }));
    }

    /// Returns the partition and offset of a record.
    pub(super) fn origin(&self, entry: usize) -> Origin {
        let BatchEntry { partition, offset, .. } = self.entries[entry];
        Origin { partition: self.partitions[partition].clone(), offset }
    }

    /// Turns a record into a skipped one.
    pub(super) fn drop_row(&mut self, entry: usize) {
        self.entries[entry].row = None;
    }

    /// Returns the buffer of encoded rows.
    pub(super) fn text(&self) -> &[u8] {
        &self.text
    }

    /// Returns the row changes of a range of records, in order.
    pub(super) fn changes(&self, part: Range<usize>) -> impl Iterator<Item = EncodedChange<'_>> {
        self.entries[part].iter().filter_map(|entry| {
            let BatchRow { statement, text, key_end, batching } = entry.row.as_ref()?;
            let key = &self.text[text.start..*key_end];
            Some(EncodedChange {
                statement: &self.statements[*statement],
                key,
                row: text.clone(),
                batching: *batching,
            })
        })
    }

    /// Returns the offset to commit for each partition once a range of records is written.
    pub(super) fn next_offsets(&self, part: Range<usize>) -> BTreeMap<&TopicPartition, i64> {
        let neighbours = self.entries[part].chunk_by(|one, next| one.partition == next.partition);
        let last = neighbours.filter_map(<[BatchEntry]>::last);
        last.map(|BatchEntry { partition, offset, .. }| (&self.partitions[*partition], offset + 1)).collect()
    }
}

/// Appends `item` unless it equals the last element, and returns its index.
fn place<T: Clone>(list: &mut Vec<T>, item: &T, is_same: impl Fn(&T, &T) -> bool) -> usize {
    if !list.last().is_some_and(|last| is_same(last, item)) {
        list.push(item.clone());
    }
    list.len() - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(topic: &str, offsets: Range<i64>) -> Batch {
        let mut batch = Batch::default();
        let partition = TopicPartition { topic: topic.into(), partition: 0 };
        offsets.for_each(|offset| batch.skip(&Origin { partition: partition.clone(), offset }));
        batch
    }

    #[test]
    fn records_keep_their_offsets_when_batches_are_joined() {
        let mut joined = batch("a", 0..2);
        joined.append(batch("b", 7..8));
        joined.append(batch("a", 2..3));
        assert_eq!((joined.len(), joined.origin(2).to_string()), (4, "b-0 at offset 7".to_owned()));
        let next = joined.next_offsets(0..4);
        let next: Vec<(&str, i64)> =
            next.iter().map(|(partition, next)| (&*partition.topic, *next)).collect();
        assert_eq!(next, [("a", 3), ("b", 8)]);
        assert_eq!(joined.take().len(), 4);
        assert_eq!(joined.len(), 0);
    }

    #[test]
    fn a_batch_is_limited_by_record_count_and_by_bytes() {
        let mut batch = batch("a", 0..2);
        assert!(batch.is_full(2) && !batch.is_full(3));
        batch.text.resize(MAX_BYTES, 0);
        assert!(batch.is_full(3));
    }
}
