//! The record format of `__consumer_offsets`, byte-compatible with Kafka.
//!
//! ```text
//! key    i16 type   fields          0, 1: offset of (group, topic, partition)    2: a classic group
//! value  i16 version   fields       absent: the key is deleted
//! ```
//! Offset values are written in version 3, or version 1 if the commit has its own expiry time. Group values
//! are written in version 3. Kafka 2.3 and later read these. All versions are accepted on read, and keys of
//! other types are left to `consumer_group`. The batch header indicates whether a record is
//! transactional.

use bytes::{Buf, Bytes};
use tidemill_protocol::messages::group_metadata_record::{GroupMetadataKey, GroupMetadataValue};
use tidemill_protocol::messages::offset_commit_record::{OffsetCommitKey, OffsetCommitValue};
use tidemill_protocol::{DecodeError, Message, Reader};

use super::offsets::{CommittedOffset, OffsetKey};
use super::turn::CoordinatorRecord;
use crate::coordinator_shard::record_bytes::encode;

/// The schema version of all keys. Keys are distinguished by type, not version.
const KEY_VERSION: i16 = 0;
/// Offsets were written under this type before Kafka 0.8.2; the fields are the same.
const OLD_OFFSET_KEY_TYPE: i16 = 0;
const OFFSET_VALUE_VERSION: i16 = 3;
const OFFSET_VALUE_VERSION_WITH_EXPIRY: i16 = 1;
const GROUP_VALUE_VERSION: i16 = 3;

/// Placeholder `record_offset` of a decoded record, until the caller sets it.
const UNPLACED: i64 = -1;

/// Maximum length of a string in a record, in bytes. Requests with longer strings are rejected.
pub(super) const MAX_TEXT_BYTES: usize = 32_000;

/// A decoded record of `__consumer_offsets`.
#[derive(Debug, Clone, PartialEq)]
pub enum StoredRecord {
    /// A committed offset, with `record_offset` unset; `None` is a tombstone.
    Offset(OffsetKey, Option<CommittedOffset>),
    /// A classic group; `None` deletes it.
    Group(String, Option<GroupMetadataValue>),
    /// A key of an unsupported group type.
    Other {
        /// The key's type.
        key_type: i16,
    },
}

/// An error decoding a record of `__consumer_offsets`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The record ends within its type or version.
    #[error("record {part} of {found} bytes is too short to contain its type or version")]
    TooShort {
        /// `key` or `value`.
        part: &'static str,
        /// Its length.
        found: usize,
    },
    /// The fields are corrupt or use an unknown version.
    #[error("cannot decode the {part} of a record of type {key_type}")]
    Fields {
        /// `key` or `value`.
        part: &'static str,
        /// The key's type.
        key_type: i16,
        /// The underlying error.
        source: DecodeError,
    },
}

/// Encodes an offset commit record; `None` encodes a tombstone.
#[must_use]
pub fn offset_commit(key: &OffsetKey, offset: Option<&CommittedOffset>) -> CoordinatorRecord {
    let fields =
        OffsetCommitKey { group: key.group_id.clone(), topic: key.topic.clone(), partition: key.partition };
    let value = offset.map(|offset| {
        let version = if offset.expire_timestamp_ms.is_some() {
            OFFSET_VALUE_VERSION_WITH_EXPIRY
        } else {
            OFFSET_VALUE_VERSION
        };
        let fields = OffsetCommitValue {
            offset: offset.offset,
            leader_epoch: offset.leader_epoch,
            metadata: offset.metadata.clone(),
            commit_timestamp: offset.commit_timestamp_ms,
            expire_timestamp: offset.expire_timestamp_ms.unwrap_or(-1),
            ..OffsetCommitValue::default()
        };
        encode(version, &fields, version)
    });
    CoordinatorRecord { key: encode(OffsetCommitKey::RECORD_TYPE, &fields, KEY_VERSION), value }
}

/// Encodes the metadata record of a classic group.
#[must_use]
pub fn group_metadata(group_id: &str, group: &GroupMetadataValue) -> CoordinatorRecord {
    let value = encode(GROUP_VALUE_VERSION, group, GROUP_VALUE_VERSION);
    CoordinatorRecord { key: group_key(group_id), value: Some(value) }
}

/// Encodes the tombstone of a classic group.
#[must_use]
pub fn group_tombstone(group_id: &str) -> CoordinatorRecord {
    CoordinatorRecord { key: group_key(group_id), value: None }
}

/// Decodes a record.
///
/// # Errors
/// [`RecordError`] if the key or the value is corrupt.
pub fn read(key: Bytes, value: Option<Bytes>) -> Result<StoredRecord, RecordError> {
    let (key_type, fields) = split_number(key, "key")?;
    match key_type {
        OLD_OFFSET_KEY_TYPE | OffsetCommitKey::RECORD_TYPE => {
            let key: OffsetCommitKey = decode(fields, KEY_VERSION, "key", key_type)?;
            let value: Option<OffsetCommitValue> = decode_value(value, key_type)?;
            let key = OffsetKey { group_id: key.group, topic: key.topic, partition: key.partition };
            Ok(StoredRecord::Offset(key, value.map(CommittedOffset::from)))
        }
        GroupMetadataKey::RECORD_TYPE => {
            let key: GroupMetadataKey = decode(fields, KEY_VERSION, "key", key_type)?;
            Ok(StoredRecord::Group(key.group, decode_value(value, key_type)?))
        }
        key_type => Ok(StoredRecord::Other { key_type }),
    }
}

impl From<OffsetCommitValue> for CommittedOffset {
    fn from(value: OffsetCommitValue) -> Self {
        Self {
            offset: value.offset,
            leader_epoch: value.leader_epoch,
            metadata: value.metadata,
            commit_timestamp_ms: value.commit_timestamp,
            expire_timestamp_ms: Some(value.expire_timestamp).filter(|timestamp_ms| *timestamp_ms >= 0),
            record_offset: UNPLACED,
        }
    }
}

fn group_key(group_id: &str) -> Bytes {
    encode(GroupMetadataKey::RECORD_TYPE, &GroupMetadataKey { group: group_id.to_owned() }, KEY_VERSION)
}

/// Decodes a record whose type is known.
pub(super) fn decode_pair<K: Message, V: Message>(
    record: CoordinatorRecord,
) -> Result<(K, Option<V>), RecordError> {
    let (key_type, fields) = split_number(record.key, "key")?;
    Ok((decode(fields, KEY_VERSION, "key", key_type)?, decode_value(record.value, key_type)?))
}

fn decode_value<M: Message>(value: Option<Bytes>, key_type: i16) -> Result<Option<M>, RecordError> {
    let Some(value) = value else { return Ok(None) };
    let (version, fields) = split_number(value, "value")?;
    decode(fields, version, "value", key_type).map(Some)
}

fn decode<M: Message>(
    fields: Bytes,
    version: i16,
    part: &'static str,
    key_type: i16,
) -> Result<M, RecordError> {
    M::decode(&mut Reader::new(fields), version).map_err(|source| RecordError::Fields {
        part,
        key_type,
        source,
    })
}

fn split_number(mut bytes: Bytes, part: &'static str) -> Result<(i16, Bytes), RecordError> {
    if bytes.len() < size_of::<i16>() {
        return Err(RecordError::TooShort { part, found: bytes.len() });
    }
    Ok((bytes.get_i16(), bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tidemill_protocol::messages::group_metadata_record::MemberMetadata;

    fn key() -> OffsetKey {
        OffsetKey { group_id: "g".to_owned(), topic: "t".to_owned(), partition: 3 }
    }

    fn offset() -> CommittedOffset {
        CommittedOffset {
            offset: 42,
            leader_epoch: 7,
            metadata: "m".to_owned(),
            commit_timestamp_ms: 1_000,
            expire_timestamp_ms: None,
            record_offset: UNPLACED,
        }
    }

    #[test]
    fn an_offset_has_kafkas_bytes() {
        let record = offset_commit(&key(), Some(&offset()));
        assert_eq!(record.key[..], *b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x03");
        let value = b"\x00\x03\x00\x00\x00\x00\x00\x00\x00\x2a\x00\x00\x00\x07\x00\x01m\x00\x00\x00\x00\x00\x00\x03\xe8";
        assert_eq!(record.value.as_deref(), Some(&value[..]));
        assert_eq!(read(record.key, record.value), Ok(StoredRecord::Offset(key(), Some(offset()))));
    }

    #[test]
    fn an_offset_with_its_own_expiry_is_written_in_version_1() {
        let offset = CommittedOffset { expire_timestamp_ms: Some(5), leader_epoch: -1, ..offset() };
        let record = offset_commit(&key(), Some(&offset));
        assert_eq!(record.value.as_ref().unwrap()[..2], [0, 1]);
        assert_eq!(read(record.key, record.value), Ok(StoredRecord::Offset(key(), Some(offset))));
    }

    #[test]
    fn a_group_is_written_in_version_3_and_read_back() {
        let member = MemberMetadata {
            member_id: "m-1".to_owned(),
            group_instance_id: Some("i".to_owned()),
            client_id: "c".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            rebalance_timeout: 1,
            session_timeout: 2,
            subscription: Bytes::from_static(b"s"),
            assignment: Bytes::from_static(b"a"),
        };
        let group = GroupMetadataValue {
            protocol_type: "consumer".to_owned(),
            generation: 4,
            protocol: Some("range".to_owned()),
            leader: Some("m-1".to_owned()),
            current_state_timestamp: 9,
            members: vec![member],
        };
        let record = group_metadata("g", &group);
        assert_eq!(record.key[..], *b"\x00\x02\x00\x01g");
        assert_eq!(record.value.as_ref().unwrap()[..2], [0, 3]);
        assert_eq!(read(record.key, record.value), Ok(StoredRecord::Group("g".to_owned(), Some(group))));
        let tombstone = group_tombstone("g");
        assert_eq!(read(tombstone.key, tombstone.value), Ok(StoredRecord::Group("g".to_owned(), None)));
    }

    #[test]
    fn unknown_key_types_are_recognized_and_corruption_is_reported() {
        assert_eq!(read(Bytes::from_static(b"\x00\x05xyz"), None), Ok(StoredRecord::Other { key_type: 5 }));
        assert_eq!(
            read(Bytes::from_static(b"\x00"), None),
            Err(RecordError::TooShort { part: "key", found: 1 })
        );
        let cut = read(offset_commit(&key(), None).key, Some(Bytes::from_static(b"\x00\x03\x00")));
        assert!(matches!(cut, Err(RecordError::Fields { part: "value", key_type: 1, .. })), "{cut:?}");
    }
}
