//! Restores a table from its source topic instead of a changelog (`reuse.ktable.source.topics`).
//!
//! Each record is decoded as during processing, and encoded with the store's serdes. A restore therefore
//! yields the same extracted timestamps and skips the same records.

use std::sync::Arc;

use crate::operator::{QueueError, SourceRecord, SourceSerdes};
use crate::record::{Data, Record};
use crate::serde::{Presence, Serde, SerdeError};
use crate::state::StoreSerdes;
use crate::topology::{SourceChangelog, SourceRow};

/// Uses `topic` as the changelog of a table. `source` has the serdes of the topic, `stored` those of the
/// store.
pub(super) fn source_changelog<K: Data, V: Data>(
    topic: &str,
    source: SourceSerdes<K, Option<V>>,
    stored: StoreSerdes<K, V>,
) -> SourceChangelog {
    let read = move |record: &SourceRecord<'_>, partition_time: i64| {
        let decoded = source.decode(record, partition_time)?.ok();
        decoded.map_or(Ok(None), |decoded| stored_row(&decoded, record.offset, &stored))
    };
    SourceChangelog { topic: topic.into(), read: Arc::new(read) }
}

/// Encodes a record as a store row; `None` for a null key.
fn stored_row<K: Data, V: Data>(
    decoded: &Record<K, Option<V>>,
    offset: i64,
    serdes: &StoreSerdes<K, V>,
) -> Result<Option<SourceRow>, QueueError> {
    let failed = |source: SerdeError| QueueError::Deserialize { offset, source };
    let Some(key) = serialize(&*serdes.key, &decoded.key).map_err(failed)? else { return Ok(None) };
    let value = match &decoded.value {
        Some(value) => serialize(&*serdes.value, value).map_err(failed)?,
        None => None,
    };
    Ok(Some(SourceRow { key, value, timestamp: decoded.timestamp }))
}

/// Serializes a key or value; `None` for null.
fn serialize<T: 'static>(serde: &dyn Serde<T>, part: &T) -> Result<Option<Vec<u8>>, SerdeError> {
    let mut bytes = Vec::new();
    Ok((serde.serialize(part, &mut bytes)? == Presence::Present).then_some(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Headers;
    use crate::serde::{i64, nullable, parsed, string};

    fn changelog() -> SourceChangelog {
        let serdes = SourceSerdes::<String, Option<i64>> {
            key: Arc::new(string()),
            value: Arc::new(nullable(parsed::<i64>())),
            extractor: Some(Arc::new(|record: &Record<String, Option<i64>>, partition_time| {
                if record.value.is_some_and(|value| value < 0) { -1 } else { partition_time + 1 }
            })),
        };
        source_changelog("levels", serdes, StoreSerdes { key: Arc::new(string()), value: Arc::new(i64()) })
    }

    fn record<'a>(key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> SourceRecord<'a> {
        SourceRecord { topic: "in", offset: 4, timestamp: 0, key, value, headers: Headers::default() }
    }

    #[test]
    fn a_record_becomes_the_row_that_the_table_stored() {
        let changelog = changelog();
        let pier = Some(b"pier".as_slice());
        let read = |record| (changelog.read)(&record, 9).unwrap();
        let row =
            SourceRow { key: b"pier".to_vec(), value: Some(7_i64.to_be_bytes().to_vec()), timestamp: 10 };
        assert_eq!(read(record(pier, Some(b"7"))), Some(row));
        let deletion = SourceRow { key: b"pier".to_vec(), value: None, timestamp: 10 };
        assert_eq!(read(record(pier, None)), Some(deletion));
        assert_eq!(read(record(None, Some(b"7"))), None);
        assert_eq!(read(record(pier, Some(b"-7"))), None, "the extractor drops it");
    }

    #[test]
    fn source_changelog_deserialization_error_reports_the_offset() {
        let refused = (changelog().read)(&record(Some(b"pier"), Some(b"high")), 9);
        assert!(matches!(refused, Err(QueueError::Deserialize { offset: 4, .. })));
    }
}
