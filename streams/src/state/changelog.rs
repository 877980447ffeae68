//! Converts between store changes and changelog records, in the Kafka Streams format, so that each library
//! can restore the other's changelogs.
//!
//! ```text
//! record key: the stored key          record value: the serialized value, null for a deletion
//! record timestamp: the timestamp of the value
//! ```
//!
//! The stored form has the timestamp in front of the value instead; see `backend`. For a versioned store, the
//! record key is the plain key and the record timestamp identifies the version. Buffer records have the
//! header `v`, which gives the format version of their values.

use tidemill_client::{HeaderRef, RunRecord};

use super::changes::{Changes, StoredChange};
use super::row::{RowFormat, RowTime};
use super::store::StoreKind;
use super::versioned_store::{DELETED, PRESENT};

/// The format version of buffered values, as numbered by Kafka Streams.
const BUFFER_HEADERS: &[HeaderRef<'static>] = &[HeaderRef { key: b"v", value: Some(&[3]) }];

/// Returns the changelog record for a change, or `None` if the change is not logged.
pub(crate) fn logged_change(kind: StoreKind, change: StoredChange<'_>) -> Option<RunRecord<'_>> {
    let key = change.key;
    let value = change.value();
    let timestamp = Some(change.timestamp);
    let record = RunRecord { key: Some(key), value, headers: &[], timestamp };
    match kind {
        StoreKind::Versioned { .. } => {
            // A tombstone version is logged. The removal of an expired version is not.
            let (marker, value) = value?.split_first()?;
            let value = (*marker == PRESENT).then_some(value);
            Some(RunRecord { key: Some(RowFormat::Version.read(key)?.0), value, ..record })
        }
        StoreKind::Buffer if value.is_some() => Some(RunRecord { headers: BUFFER_HEADERS, ..record }),
        _ => Some(record),
    }
}

/// A record that was read from a changelog.
#[derive(Clone, Copy)]
pub(crate) struct ChangelogRecord<'a> {
    pub(crate) key: &'a [u8],
    /// `None` is a tombstone.
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) timestamp: i64,
}

/// Adds the change that a changelog record of `store` represents.
pub(crate) fn restore_change(
    changes: &mut Changes,
    store: usize,
    kind: StoreKind,
    record: ChangelogRecord<'_>,
) {
    let ChangelogRecord { key, value, timestamp } = record;
    let StoreKind::Versioned { .. } = kind else { return changes.add(store, key, timestamp, value) };
    let mut row = key.to_vec();
    RowFormat::Version.write(RowTime::at(timestamp), &mut row);
    let version = value.map_or_else(|| vec![DELETED], |value| [&[PRESENT], value].concat());
    changes.add(store, &row, timestamp, Some(&version));
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSIONED: StoreKind = StoreKind::Versioned { history_ms: 10 };

    fn restored(kind: StoreKind, value: Option<&[u8]>) -> Changes {
        let mut changes = Changes::default();
        restore_change(&mut changes, 2, kind, ChangelogRecord { key: b"k", value, timestamp: 7 });
        changes
    }

    #[test]
    fn changelog_record_round_trips_through_restore() {
        for kind in [StoreKind::KeyValue, VERSIONED, StoreKind::Buffer] {
            let changes = restored(kind, Some(b"value"));
            let logged = logged_change(kind, changes.iter().next().unwrap()).unwrap();
            let expected = (Some(b"k".as_slice()), Some(b"value".as_slice()), Some(7));
            assert_eq!((logged.key, logged.value, logged.timestamp), expected);
        }
        let changes = restored(StoreKind::KeyValue, Some(b"value"));
        assert_eq!(changes.iter().next().unwrap().stored, Some(b"\0\0\0\0\0\0\0\x07value".as_slice()));
        assert_eq!(restored(StoreKind::KeyValue, None).iter().next().unwrap().stored, None);
    }

    #[test]
    fn tombstone_version_is_logged_but_version_expiry_is_not() {
        let changes = restored(VERSIONED, None);
        let deletion = changes.iter().next().unwrap();
        assert_eq!(logged_change(VERSIONED, deletion).unwrap().value, None);
        assert!(logged_change(VERSIONED, StoredChange { stored: None, ..deletion }).is_none());
    }
}
