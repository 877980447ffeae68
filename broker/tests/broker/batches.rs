//! Builds record batches, and decodes those of a Fetch response.

use bytes::Bytes;
use tidemill_protocol::Records;
use tidemill_protocol::messages::fetch::PartitionData;
use tidemill_protocol::records::{BatchBuilder, BatchOptions, RecordBatch};

/// A batch of records with these values.
pub(crate) fn batch(values: &[&str]) -> Bytes {
    batch_with(BatchOptions::default(), values)
}

pub(crate) fn batch_with(options: BatchOptions, values: &[&str]) -> Bytes {
    let mut builder = BatchBuilder::new(options);
    for value in values {
        builder.try_append(1_000, Some(b"key"), Some(value.as_bytes()), &[]).expect("the batch has room");
    }
    builder.build().unwrap()
}

/// Offsets and values of all records in fetched data.
pub(crate) fn records(data: &PartitionData) -> Vec<(i64, String)> {
    let Some(Records::Inline(bytes)) = &data.records else {
        return Vec::new();
    };
    let mut bytes = bytes.clone();
    let mut found = Vec::new();
    while let Some(batch) = RecordBatch::decode_next(&mut bytes).unwrap() {
        batch.verify_checksum().unwrap();
        let records = batch.records(1 << 20).unwrap();
        for record in records.iter() {
            let record = record.unwrap();
            found
                .push((record.offset, String::from_utf8(record.value.unwrap_or_default().to_vec()).unwrap()));
        }
    }
    found
}

/// Values that a read_committed consumer hands on: no control records, nothing of aborted transactions.
pub(crate) fn committed_records(data: &PartitionData) -> Vec<String> {
    let Some(Records::Inline(bytes)) = &data.records else {
        return Vec::new();
    };
    let mut bytes = bytes.clone();
    let mut aborted: Vec<(i64, i64)> = data
        .aborted_transactions
        .iter()
        .flatten()
        .map(|aborted| (aborted.first_offset, aborted.producer_id))
        .collect();
    let mut found = Vec::new();
    while let Some(batch) = RecordBatch::decode_next(&mut bytes).unwrap() {
        let producer_id = batch.header().producer_id;
        let hidden =
            aborted.iter().position(|(first, id)| *id == producer_id && *first <= batch.base_offset());
        if batch.is_control() {
            // The first marker behind an aborted transaction ends it.
            hidden.map(|index| aborted.remove(index));
        } else if hidden.is_none() || !batch.is_transactional() {
            let values = batch.records(1 << 20).unwrap();
            let values = values.iter().map(|record| record.unwrap().value.unwrap_or_default().to_vec());
            found.extend(values.map(|value| String::from_utf8(value).unwrap()));
        }
    }
    found
}
