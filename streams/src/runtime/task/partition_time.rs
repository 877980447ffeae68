//! Encodes the partition time in the metadata of a committed offset, in the format of Kafka Streams.
//!
//! ```text
//! base64 of: u8 version = 2 | i64 big-endian, ms | metadata of processors
//! ```
//!
//! The processor metadata is absent, or has one entry: the frontier of an aligned task, or the mark of a commit at a cut.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_client::{BlockingConsumer, TopicPartition};

use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::topics::guard::SourcePosition;

const VERSION: u8 = 2;

/// One entry, the length of its key, and the key; the value follows.
const FRONTIER_ENTRY: &[u8] = b"\0\0\0\x01\0\0\0\x11tidemill.frontier";

/// Likewise, with the value 1.
const CUT_ENTRY: &[u8] = b"\0\0\0\x01\0\0\0\x0ctidemill.cut\0\0\0\0\0\0\0\x01";

/// Encodes the partition time of a commit at a cut.
pub(crate) fn encode_cut(time_ms: i64) -> String {
    STANDARD.encode([&[VERSION], &time_ms.to_be_bytes()[..], CUT_ENTRY].concat())
}

/// Returns whether an offset was committed at a cut.
pub(crate) fn is_cut(metadata: &str) -> bool {
    STANDARD.decode(metadata).is_ok_and(|bytes| bytes.get(1 + size_of::<i64>()..) == Some(CUT_ENTRY))
}

/// Encodes a partition time in milliseconds, and the event time of the next record if tasks are aligned.
pub(crate) fn encode(time_ms: i64, frontier: Option<i64>) -> String {
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&time_ms.to_be_bytes());
    if let Some(frontier) = frontier {
        bytes.extend_from_slice(FRONTIER_ENTRY);
        bytes.extend_from_slice(&frontier.to_be_bytes());
    }
    STANDARD.encode(bytes)
}

/// Reads the frontier, if there is one.
pub(crate) fn decode_frontier(metadata: &str) -> Option<i64> {
    let bytes = STANDARD.decode(metadata).ok()?;
    let value = bytes.get(1 + size_of::<i64>()..)?.strip_prefix(FRONTIER_ENTRY)?;
    Some(i64::from_be_bytes(*value.first_chunk()?))
}

/// Fetches the committed offsets and partition times in one request.
///
/// # Errors
/// [`ThreadError`] if the group coordinator does not respond.
pub(crate) fn committed(
    consumer: &BlockingConsumer,
    partitions: &[TopicPartition],
) -> Result<Vec<SourcePosition>, ThreadError> {
    if partitions.is_empty() {
        return Ok(Vec::new());
    }
    let committed = consumer.committed(partitions).map_err(ThreadError::of_offsets)?;
    let position = |partition: &TopicPartition| {
        let next = committed.get(partition);
        SourcePosition {
            partition: partition.clone(),
            offset: next.map(|next| next.offset),
            partition_time_ms: next.map(|next| decode(&next.metadata)),
        }
    };
    Ok(partitions.iter().map(position).collect())
}

/// Decodes the partition time; -1 if there is none.
pub(crate) fn decode(metadata: &str) -> i64 {
    let bytes = STANDARD.decode(metadata).unwrap_or_default();
    let time = bytes.split_first().and_then(|(_version, time)| time.first_chunk());
    time.map_or(-1, |time| i64::from_be_bytes(*time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_time_round_trips_and_unknown_metadata_is_ignored() {
        assert_eq!(encode(258, None), "AgAAAAAAAAEC");
        assert_eq!(decode(&encode(258, Some(7))), 258);
        assert_eq!([None, Some(7)].map(|frontier| decode_frontier(&encode(258, frontier))), [None, Some(7)]);
        assert_eq!(decode(&encode_cut(258)), 258);
        assert!(is_cut(&encode_cut(258)) && !is_cut(&encode(258, Some(1))));
        // Followed by processor metadata.
        assert_eq!(decode("AgAAAAAAAAECAAAAAA=="), 258);
        assert_eq!([decode(""), decode("a note")], [-1, -1]);
    }
}
