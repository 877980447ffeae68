//! The storage interface for committed state: an ordered byte map per store, written only by whole commits.
//!
//! A backend holds exactly the result of replaying the changelog up to the offset stored with it. Values have
//! the layout of Kafka's timestamped stores:
//!
//! ```text
//! i64 big-endian timestamp, ms | value bytes
//! ```
//!
//! The layout of a [`StoreCheckpoint`] is specific to this library:
//!
//! ```text
//! u8 version = 1 | u8 oldest compatible reader version = 1
//! i64 changelog offset | i64 stream time, ms | i64 time of the last row, ms
//! ```

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use super::StateError;
use super::changes::Changes;
use super::row::RowFormat;
use super::store::StoreTimes;

const CHECKPOINT_VERSION: u8 = 1;
const CHECKPOINT_BYTES: usize = 2 + 3 * size_of::<i64>();
/// The size of an older checkpoint, which lacks the time of the last row.
const LEAST_CHECKPOINT_BYTES: usize = 2 + 2 * size_of::<i64>();
/// Bytes of the timestamp in front of every stored value.
pub(crate) const TIMESTAMP_BYTES: usize = size_of::<i64>();

/// The description of a store that a backend needs when it opens.
#[derive(Debug, Clone)]
pub(crate) struct StoreLayout {
    /// The position in the topology's list of stores.
    pub(crate) index: usize,
    /// The name, unique in the topology.
    pub(crate) name: Arc<str>,
    /// For stores whose rows expire, the expiry that compaction applies.
    pub(crate) expiry: Option<Arc<Expiry>>,
    /// The number of other stores whose entries this one holds.
    pub(crate) embedded_stores: usize,
}

/// The expiry boundary of a store's rows. Commits advance it and compactions read it.
#[derive(Debug)]
pub(crate) struct Expiry {
    format: RowFormat,
    retention_ms: i64,
    min_live_ms: AtomicI64,
}

impl Expiry {
    /// Creates an expiry that keeps rows for `retention_ms` after the last one's time.
    pub(crate) fn new(format: RowFormat, retention_ms: i64) -> Self {
        Self { format, retention_ms, min_live_ms: AtomicI64::new(i64::MIN) }
    }

    /// Advances the boundary, given the time of the latest committed row.
    pub(crate) fn advance(&self, last_row_ms: i64) {
        let min_live_ms = last_row_ms.saturating_sub(self.retention_ms).saturating_add(1);
        self.min_live_ms.fetch_max(min_live_ms, Ordering::Relaxed);
    }

    /// Returns whether the row with this stored key had expired at the last commit.
    pub(crate) fn is_expired(&self, stored_key: &[u8]) -> bool {
        let min_live_ms = self.min_live_ms.load(Ordering::Relaxed);
        self.format.time_of(stored_key).is_some_and(|time| time < min_live_ms)
    }
}

/// The backend's metrics of a store, by property name.
pub(crate) type Properties = Vec<(&'static str, u64)>;

/// The changelog offset and event times that a store has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StoreCheckpoint {
    /// The changelog offset up to which (exclusive) the store equals the changelog; -1 without a changelog.
    pub(crate) changelog_offset: i64,
    /// The event times at the checkpoint.
    pub(crate) times: StoreTimes,
}

impl Default for StoreCheckpoint {
    fn default() -> Self {
        Self { changelog_offset: -1, times: StoreTimes::default() }
    }
}

impl StoreCheckpoint {
    /// Writes the stored form.
    pub(crate) fn encode(&self) -> [u8; CHECKPOINT_BYTES] {
        let mut bytes = [CHECKPOINT_VERSION; CHECKPOINT_BYTES];
        let fields = [self.changelog_offset, self.times.stream_time_ms, self.times.last_row_ms];
        let (places, _) = bytes[2..].as_chunks_mut();
        for (field, place) in fields.into_iter().zip(places) {
            *place = field.to_be_bytes();
        }
        bytes
    }

    /// Reads the stored form; `store` is for the error.
    pub(crate) fn decode(bytes: &[u8], store: &str) -> Result<Self, StateError> {
        let corrupt = |reason: String| StateError::Corrupt {
            store: store.to_owned(),
            reason: format!("checkpoint {reason}"),
        };
        match bytes {
            [_, oldest_reader, ..] if *oldest_reader > CHECKPOINT_VERSION => Err(corrupt(format!(
                "requires format version {oldest_reader}, but this release reads version {CHECKPOINT_VERSION}"
            ))),
            [_, _, fields @ ..] if bytes.len() >= LEAST_CHECKPOINT_BYTES => {
                let stream_time_ms = big_endian(fields, 1).expect("the length was checked");
                let last_row_ms = big_endian(fields, 2).unwrap_or(stream_time_ms);
                Ok(Self {
                    changelog_offset: big_endian(fields, 0).expect("the length was checked"),
                    times: StoreTimes { stream_time_ms, last_row_ms },
                })
            }
            _ => Err(corrupt(format!("is truncated to {} bytes", bytes.len()))),
        }
    }
}

/// Reads the number at `position` of a list.
fn big_endian(numbers: &[u8], position: usize) -> Option<i64> {
    let (numbers, _) = numbers.as_chunks();
    Some(i64::from_be_bytes(*numbers.get(position)?))
}

/// The callback of a scan, which receives each stored key and value in key order.
pub(crate) type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// The callback of a multi-get, which receives the index of each found key and its stored value.
pub(crate) type Found<'a> = &'a mut dyn FnMut(usize, &[u8]) -> Result<(), StateError>;

/// The serialized keys `min..end`, and how they are read.
#[doc(hidden)]
pub struct PageRange<'a> {
    pub min: &'a [u8],
    pub end: &'a [u8],
    pub is_reversed: bool,
    /// If present, the read fails when it has to skip more deleted or overwritten entries than this in a row.
    pub max_skipped_entries: Option<u64>,
}

/// A snapshot of a store, unaffected by later commits.
pub(crate) trait StateView: Send + Sync {
    /// Visits entries as [`StateBackend::scan`] does.
    fn scan(&self, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError>;

    /// Visits the entries of a range in its direction.
    fn scan_range(&self, range: &PageRange<'_>, visit: Visit<'_>) -> Result<(), StateError>;

    /// Returns the stored value of `key`.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let mut found = None;
        self.scan(key, Some(&[key, &[0]].concat()), &mut |_, stored| {
            found = Some(stored.to_vec());
            ControlFlow::Break(())
        })?;
        Ok(found)
    }

    /// As [`StateBackend::get_many`].
    fn get_many(&self, keys: &[&[u8]], found: Found<'_>) -> Result<(), StateError> {
        for (position, key) in keys.iter().enumerate() {
            self.get(key)?.map_or(Ok(()), |stored| found(position, &stored))?;
        }
        Ok(())
    }
}

impl StateView for Arc<dyn StateView> {
    fn scan(&self, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError> {
        (**self).scan(min, end, visit)
    }

    fn scan_range(&self, range: &PageRange<'_>, visit: Visit<'_>) -> Result<(), StateError> {
        (**self).scan_range(range, visit)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        (**self).get(key)
    }

    fn get_many(&self, keys: &[&[u8]], found: Found<'_>) -> Result<(), StateError> {
        (**self).get_many(keys, found)
    }
}

/// Reads disjoint ranges of a store in ascending order. The store must not be written meanwhile.
pub(crate) trait RangeScanner {
    /// Visits the entries with `min <= key < end`.
    fn scan(&mut self, min: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), StateError>;
}

/// Reads each range with [`StateBackend::scan`].
pub(super) struct SeparateScans<'a, B: ?Sized> {
    pub(super) backend: &'a B,
    pub(super) store: usize,
}

impl<B: StateBackend + ?Sized> RangeScanner for SeparateScans<'_, B> {
    fn scan(&mut self, min: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), StateError> {
        self.backend.scan(self.store, min, Some(end), visit)
    }
}

/// Committed state of one task. Readable from every thread, written by the task's owner alone.
pub(crate) trait StateBackend: Send + Sync {
    /// Returns the stored value of `key`.
    fn get(&self, store: usize, key: &[u8]) -> Result<Option<Vec<u8>>, StateError>;

    /// Reads the stored values of `keys` and calls `found` with the position and the value of each that has one.
    fn get_many(&self, store: usize, keys: &[&[u8]], found: Found<'_>) -> Result<(), StateError> {
        for (position, key) in keys.iter().enumerate() {
            if let Some(stored) = self.get(store, key)? {
                found(position, &stored)?;
            }
        }
        Ok(())
    }

    /// Visits the entries with `min <= key < end` (no `end`: to the last) of one consistent view.
    fn scan(&self, store: usize, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError>;

    /// Returns a reader of ranges that are all before `end`.
    fn scanner(&self, store: usize, _end: &[u8]) -> Box<dyn RangeScanner + '_> {
        Box::new(SeparateScans { backend: self, store })
    }

    /// Returns a snapshot of a range, bounded as for [`scan`](Self::scan). A snapshot keeps its database
    /// open.
    fn view(&self, store: usize, min: &[u8], end: Option<&[u8]>) -> Arc<dyn StateView>;

    /// Returns the checkpoint of the store's last commit; `None` if it was never committed.
    fn checkpoint(&self, store: usize) -> Result<Option<StoreCheckpoint>, StateError>;

    /// Returns the backend's metrics of a store.
    fn properties(&self, _store: usize) -> Properties {
        Vec::new()
    }

    /// Applies a commit atomically. It is visible immediately and durable after the next flush.
    fn apply(&self, changes: &Changes, checkpoints: &[(usize, StoreCheckpoint)]) -> Result<(), StateError>;

    /// Applies restored changes of one store. After a crash, the store may have them without the checkpoint, which is harmless
    /// because they are then restored again.
    fn restore(
        &self,
        store: usize,
        changes: &Changes,
        checkpoint: StoreCheckpoint,
    ) -> Result<(), StateError> {
        self.apply(changes, &[(store, checkpoint)])
    }

    /// Makes everything applied so far durable.
    fn flush(&self) -> Result<(), StateError>;

    /// Signals the start or end of a long restore, during which the backend may favour write throughput.
    fn note_restore(&self, _is_going_on: bool) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_reads_back_as_written_and_its_bytes_are_fixed() {
        let times = StoreTimes { stream_time_ms: -1, last_row_ms: 3 };
        let checkpoint = StoreCheckpoint { changelog_offset: 258, times };
        let bytes = checkpoint.encode();
        let minus_one = [255; 8];
        let expected = [&[1, 1, 0, 0, 0, 0, 0, 0, 1, 2][..], &minus_one, &[0, 0, 0, 0, 0, 0, 0, 3]].concat();
        assert_eq!(bytes.as_slice(), expected);
        assert_eq!(StoreCheckpoint::decode(&bytes, "counts").unwrap(), checkpoint);
    }

    #[test]
    fn a_checkpoint_of_the_first_release_is_read() {
        let bytes = [1, 1, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, 0, 0, 7];
        let times = StoreTimes { stream_time_ms: 7, last_row_ms: 7 };
        let expected = StoreCheckpoint { changelog_offset: 258, times };
        assert_eq!(StoreCheckpoint::decode(&bytes, "counts").unwrap(), expected);
    }

    #[test]
    fn newer_or_truncated_checkpoint_is_rejected() {
        let mut bytes = StoreCheckpoint::default().encode();
        assert!(StoreCheckpoint::decode(&bytes[..17], "counts").is_err());
        bytes[1] = 2;
        let error = StoreCheckpoint::decode(&bytes, "counts").unwrap_err();
        assert_eq!(
            error.to_string(),
            "store counts contains unreadable data: checkpoint requires format version 2, but this release reads version 1"
        );
    }

    #[test]
    fn a_row_expires_when_a_later_one_passes_the_retention() {
        let expiry = Expiry::new(RowFormat::Version, 10);
        let is_expired = |time: i64| expiry.is_expired(&time.to_be_bytes());
        assert!(!is_expired(0));
        expiry.advance(9);
        assert!(!is_expired(0));
        expiry.advance(10);
        assert!(is_expired(0));
        assert!(!is_expired(1));
    }
}
