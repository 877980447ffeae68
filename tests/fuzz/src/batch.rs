//! Record batches, as Produce, Fetch and log recovery read them.
//!
//! The checksum is computed but not required, so that mutated batches reach the record decoder.

use bytes::Bytes;
use tidemill_protocol::records::{
    BatchBuilder, BatchOptions, Compression, EndTransactionMarker, HeaderRef, NO_TIMESTAMP, ProducerIdentity,
    RecordBatch, RecordRef, RecordSet,
};

use crate::round_trip::noise;

const MAX_DECOMPRESSED_BYTES: usize = 1 << 16;

/// Decodes all batches. The shortcuts that skip record fields must agree with the full decoder.
pub fn check(input: &[u8]) {
    let mut rest = Bytes::copy_from_slice(input);
    while let Ok(Some(batch)) = RecordBatch::decode_next(&mut rest) {
        let _ = batch.verify_checksum();
        assert!(batch.base_offset() <= batch.last_offset());
        let Ok(set) = batch.records(MAX_DECOMPRESSED_BYTES) else { continue };
        assert!(set.payload().len() <= MAX_DECOMPRESSED_BYTES.max(input.len()));
        let counted = batch.verify_record_count(MAX_DECOMPRESSED_BYTES);
        let largest_timestamp = batch.largest_record_timestamp(MAX_DECOMPRESSED_BYTES);
        let halves = set.split_at(1);
        let Ok(records) = set.iter().collect::<Result<Vec<_>, _>>() else { continue };

        counted.expect("the records have valid lengths");
        let expected = records.iter().map(|record| record.timestamp).fold(NO_TIMESTAMP, i64::max);
        assert_eq!(largest_timestamp.expect("the records have valid timestamps"), expected);
        let (first, others) = halves.expect("the records have valid lengths");
        assert_eq!([decoded(&first), decoded(&others)].concat(), records);
        if batch.is_control() {
            records.iter().for_each(check_marker);
        }
        check_rebuilt(&records);
    }
}

fn decoded(set: &RecordSet) -> Vec<RecordRef<'_>> {
    set.iter().collect::<Result<_, _>>().expect("the records are valid")
}

fn check_marker(record: &RecordRef<'_>) {
    let key = record.key.unwrap_or_default();
    let value = record.value.unwrap_or_default();
    if let Ok(marker) = EndTransactionMarker::decode(key, value) {
        assert_eq!(EndTransactionMarker::decode(&marker.key(), &marker.value()), Ok(marker));
    }
}

/// Copies the records to a new batch, as compaction does, and reads them back.
fn check_rebuilt(records: &[RecordRef<'_>]) {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    let copied: Vec<_> =
        records.iter().filter(|record| builder.try_append_record(record).is_some()).collect();
    if copied.is_empty() {
        return;
    }
    let mut bytes = builder.build().expect("the batch is not compressed");
    let batch = RecordBatch::decode_next(&mut bytes).expect("a built batch is valid").expect("it has bytes");
    batch.verify_checksum().expect("a built batch has a valid checksum");
    let set = batch.records(MAX_DECOMPRESSED_BYTES).expect("the batch is not compressed");
    let rebuilt = decoded(&set);
    assert_eq!(rebuilt.len(), copied.len());
    for (new, old) in rebuilt.iter().zip(copied) {
        assert_eq!((new.offset, new.timestamp), (old.offset, old.timestamp));
        assert_eq!((new.key, new.value), (old.key, old.value));
        assert!(new.headers.clone().eq(old.headers.clone()));
    }
}

/// Generates batches of several sizes in every codec, alone and followed by a transaction marker.
pub fn seeds() -> Vec<Vec<u8>> {
    let producer = Some(ProducerIdentity { id: 7, epoch: 1, base_sequence: 0 });
    let options = BatchOptions { producer, transactional: true, ..BatchOptions::default() };
    let marker = EndTransactionMarker { committed: true, coordinator_epoch: 3 };
    let mut control = BatchBuilder::new(BatchOptions { control: true, ..options.clone() });
    control.try_append(0, Some(&marker.key()), Some(&marker.value()), &[]);
    let control = control.build().expect("the batch is not compressed");

    let headers = [HeaderRef { key: b"trace", value: Some(b"1") }, HeaderRef { key: b"", value: None }];
    let mut seeds = Vec::new();
    for compression in
        [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd]
    {
        for count in [1, 3, 12] {
            let mut builder = BatchBuilder::new(BatchOptions { compression, ..options.clone() });
            for (index, timestamp) in (0..count).zip(1_700_000_000_000..) {
                let key = noise(index, 4);
                let value = noise(index, index).repeat(3);
                let key = (index % 2 == 0).then_some(&key[..]);
                builder.try_append(timestamp, key, Some(&value), &headers[..index % 3]);
            }
            let batch = builder.build().expect("the codec accepts its default level");
            seeds.extend([batch.to_vec(), [&batch[..], &control].concat()]);
        }
    }
    seeds
}
