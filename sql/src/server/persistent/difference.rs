//! Computes the records that turn one compacted topic into another, in bounded memory.
//!
//! The records of both topics are sorted by key. A key whose last old record has a value and whose last new record has
//! none is deleted. A last new record whose value differs from the old one is written.
//!
//! ```text
//! entry   key length (4) | key | is new (1) | offset (8) | digest of the value (16, or none for a tombstone)
//! ```

use std::ops::Range;

use sha2::{Digest, Sha256};
use tidemill_client::{RecordRef, TopicPartition};
use tidemill_connect_api::sort::{Sorted, Sorter};

use crate::server::range_reader::{Outcome, RangeReader};

const LENGTH_BYTES: usize = 4;
const DIGEST_BYTES: usize = 16;

/// The offsets of a partition that are compared.
pub(super) struct ComparedRange {
    pub(super) partition: TopicPartition,
    pub(super) offsets: Range<i64>,
}

/// The difference of one partition.
pub(super) struct Difference {
    /// The keys to delete.
    pub(super) deleted: Sorted,
    /// The offsets of the new records to write.
    written: Sorted,
}

/// The last records of one key.
#[derive(Default)]
struct LastRecords {
    old_digest: Vec<u8>,
    new_digest: Vec<u8>,
    new_offset: [u8; 8],
}

impl Difference {
    pub(super) fn of(reader: &RangeReader<'_>, old: &ComparedRange, new: &ComparedRange) -> Outcome<Self> {
        let mut entries = Sorter::default();
        for (is_new, side) in [(0, old), (1, new)] {
            reader.read(&side.partition, side.offsets.clone(), |record| {
                let key = record.key.unwrap_or_default();
                let digest = record.value.map(Sha256::digest);
                let digest = digest.as_ref().map_or(&[][..], |digest| &digest[..DIGEST_BYTES]);
                let length = u32::try_from(key.len())?.to_be_bytes();
                Ok(entries.push(&[&length, key, &[is_new], &record.offset.to_be_bytes(), digest])?)
            })?;
        }
        let mut entries = entries.sorted()?;
        let mut deleted = Sorter::default();
        let mut written = Sorter::default();
        let mut last = LastRecords::default();
        while let Some(entry) = entries.next_entry()? {
            let length = u32::from_be_bytes(entry[..LENGTH_BYTES].try_into()?) as usize;
            let (key, rest) = entry.split_at(LENGTH_BYTES + length);
            let digest = rest[9..].to_vec();
            if rest[0] == 0 {
                last.old_digest = digest;
            } else {
                last.new_digest = digest;
                last.new_offset = rest[1..9].try_into()?;
            }
            if entries.peek().is_some_and(|next| next.starts_with(key)) {
                continue;
            }
            match std::mem::take(&mut last) {
                last if last.old_digest == last.new_digest => {}
                last if last.new_digest.is_empty() => deleted.push(&[&key[LENGTH_BYTES..]])?,
                last => written.push(&[&last.new_offset])?,
            }
        }
        Ok(Self { deleted: deleted.sorted()?, written: written.sorted()? })
    }

    /// Visits the records of `new` from the first that must be written on, and says for each whether it must.
    pub(super) fn visit_written(
        mut self,
        reader: &RangeReader<'_>,
        new: &ComparedRange,
        mut visit: impl FnMut(RecordRef<'_>, bool) -> Outcome<()>,
    ) -> Outcome<()> {
        let next = |written: &Sorted| {
            written.peek().and_then(|offset| Some(i64::from_be_bytes(offset.try_into().ok()?)))
        };
        let Some(first) = next(&self.written) else { return Ok(()) };
        reader.read(&new.partition, first..new.offsets.end, |record| {
            // Compaction may have removed a record, which a later one then replaces.
            while next(&self.written).is_some_and(|offset| offset < record.offset) {
                self.written.next_entry()?;
            }
            let is_written = next(&self.written) == Some(record.offset);
            visit(record, is_written)
        })
    }
}
