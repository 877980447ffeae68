//! The `__transaction_state` topic and its record format, byte-compatible with Kafka.
//!
//! ```text
//! key    i16 0   fields                the transactional id
//! value  i16 version   fields          absent: the transactional id expired
//! ```
//! Values are written in version 1, which Kafka 3.8 and later read. Version 0 is also accepted on read. The
//! previous epoch is not stored: it is derived if a client's EndTxn bumped the epoch, and is unknown
//! otherwise.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use tidemill_protocol::messages::transaction_log_record::{
    PartitionsSchema, TransactionLogKey, TransactionLogValue,
};
use tidemill_protocol::{DecodeError, Message, Reader};

use super::state::TransactionState;
use super::transactional_id::{EPOCH_PER_TRANSACTION, Producer, TopicPartition, Transaction};
use crate::catalog::topics::NewTopic;
use crate::config::broker_config::TransactionConfig;
use crate::coordinator_shard::record_bytes::encode;
use crate::coordinator_shard::step::CoordinatorRecord;

/// Name of the topic.
pub(crate) const TOPIC: &str = "__transaction_state";
const KEY_VERSION: i16 = 0;
const VALUE_VERSION: i16 = 1;

/// Maximum length of a transactional id, in bytes. Requests with longer ids are rejected.
pub(crate) const MAX_ID_BYTES: usize = 32_000;

/// An error decoding a record of `__transaction_state`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RecordError {
    /// The record ends within its version.
    #[error("record {part} of {found} bytes is too short to contain a version")]
    TooShort { part: &'static str, found: usize },
    /// The fields are corrupt or use an unknown version.
    #[error("cannot decode the {part} of a record of version {version}")]
    Fields { part: &'static str, version: i16, source: DecodeError },
    /// The state id is invalid.
    #[error("a record of transactional id {transactional_id:?} has the unknown state {state}")]
    State { transactional_id: String, state: i8 },
}

/// Returns the topic to create. It is compacted, so it keeps the last record of every transactional id.
pub(crate) fn topic(config: &TransactionConfig) -> NewTopic {
    let overrides = [
        ("cleanup.policy", "compact".to_owned()),
        ("compression.type", "uncompressed".to_owned()),
        ("segment.bytes", config.log_segment_bytes.to_string()),
    ];
    NewTopic {
        name: TOPIC.to_owned(),
        partitions: Some(config.log_partitions),
        replication_factor: Some(config.log_replication_factor),
        assignments: BTreeMap::new(),
        overrides: overrides.map(|(key, value)| (key.to_owned(), value)).into(),
    }
}

/// Encodes the record of a transactional id; `None` encodes a tombstone.
pub(crate) fn write(transactional_id: &str, transaction: Option<&Transaction>) -> CoordinatorRecord {
    let key = TransactionLogKey { transactional_id: transactional_id.to_owned() };
    let key = encode(TransactionLogKey::RECORD_TYPE, &key, KEY_VERSION);
    let value = transaction.map(|transaction| encode(VALUE_VERSION, &value_of(transaction), VALUE_VERSION));
    CoordinatorRecord { key, value }
}

fn value_of(transaction: &Transaction) -> TransactionLogValue {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for TopicPartition { topic, index } in &transaction.partitions {
        by_topic.entry(topic).or_default().push(*index);
    }
    let partitions = by_topic
        .into_iter()
        .map(|(topic, partition_ids)| PartitionsSchema { topic: topic.to_owned(), partition_ids })
        .collect();
    TransactionLogValue {
        producer_id: transaction.producer.id,
        previous_producer_id: transaction.previous_id,
        next_producer_id: transaction.next_id,
        producer_epoch: transaction.producer.epoch,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state.id(),
        transaction_partitions: (transaction.state != TransactionState::Empty).then_some(partitions),
        transaction_last_update_timestamp_ms: transaction.updated_ms,
        transaction_start_timestamp_ms: transaction.start_ms,
        client_transaction_version: transaction.client_version,
        ..TransactionLogValue::default()
    }
}

/// Decodes a record into the transactional id and its state, which is `None` for a tombstone.
///
/// Returns `None` for an unknown key version, which Kafka also skips.
///
/// # Errors
/// [`RecordError`] if the key or the value is corrupt.
pub(crate) fn read(
    key: Bytes,
    value: Option<Bytes>,
) -> Result<Option<(String, Option<Transaction>)>, RecordError> {
    let (version, fields) = split_version(key, "key")?;
    if version != TransactionLogKey::RECORD_TYPE {
        return Ok(None);
    }
    let key: TransactionLogKey = decode(fields, KEY_VERSION, "key")?;
    let Some(value) = value else {
        return Ok(Some((key.transactional_id, None)));
    };
    let (version, fields) = split_version(value, "value")?;
    let value: TransactionLogValue = decode(fields, version, "value")?;
    let Some(state) = TransactionState::from_id(value.transaction_status) else {
        let transactional_id = key.transactional_id;
        let state = value.transaction_status;
        return Err(RecordError::State { transactional_id, state });
    };
    Ok(Some((key.transactional_id, Some(transaction_of(state, value)))))
}

fn transaction_of(state: TransactionState, value: TransactionLogValue) -> Transaction {
    let mut transaction = Transaction {
        state,
        producer: Producer { id: value.producer_id, epoch: value.producer_epoch },
        last_epoch: -1,
        previous_id: value.previous_producer_id,
        next_id: value.next_producer_id,
        timeout_ms: value.transaction_timeout_ms,
        partitions: Default::default(),
        start_ms: value.transaction_start_timestamp_ms,
        updated_ms: value.transaction_last_update_timestamp_ms,
        client_version: value.client_transaction_version,
    };
    if transaction.client_version >= EPOCH_PER_TRANSACTION {
        // Epoch 0 means a new producer id, which follows the last epoch of the previous id.
        let before = value.producer_epoch.checked_sub(1).filter(|epoch| *epoch >= 0);
        transaction.last_epoch = before.unwrap_or(i16::MAX - 1);
    }
    for topic in value.transaction_partitions.unwrap_or_default() {
        let name: Arc<str> = topic.topic.into();
        for index in topic.partition_ids {
            transaction.partitions.insert(TopicPartition { topic: Arc::clone(&name), index });
        }
    }
    transaction
}

fn split_version(bytes: Bytes, part: &'static str) -> Result<(i16, Bytes), RecordError> {
    let found = bytes.len();
    let mut fields = bytes;
    let version = fields.try_get_i16().map_err(|_| RecordError::TooShort { part, found })?;
    Ok((version, fields))
}

fn decode<T: Message>(fields: Bytes, version: i16, part: &'static str) -> Result<T, RecordError> {
    T::decode(&mut Reader::new(fields), version).map_err(|source| RecordError::Fields {
        part,
        version,
        source,
    })
}
