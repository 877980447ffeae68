//! A compacted topic whose keys are written and later deleted. Each replica compacts on its own, so the replicas must agree
//! on the latest value of each key, and not on their batches.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use tidemill_protocol::Records;
use tidemill_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tidemill_protocol::records::{BatchBuilder, BatchOptions, RecordBatch};

use super::client::{Client, Route};

pub(super) const TOPIC: &str = "table";
/// Tombstones disappear as early as possible.
pub(super) const CONFIG: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("internal.segment.bytes", "400"),
    ("delete.retention.ms", "0"),
    ("min.cleanable.dirty.ratio", "0"),
];
/// The number of keys that are not deleted yet.
const LIVE_KEYS: usize = 3;

/// Writes new keys, and deletes the oldest, while `is_working` holds.
pub(super) async fn write(mut client: Client, is_working: impl Fn() -> bool) {
    let mut live = VecDeque::new();
    for key in (0_u64..).take_while(|_| is_working()) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.try_append(1_700_000_000_000, Some(&key.to_be_bytes()), Some(b"value"), &[]).unwrap();
        live.push_back(key);
        if live.len() > LIVE_KEYS {
            batch
                .try_append(1_700_000_000_000, Some(&live.pop_front().unwrap().to_be_bytes()), None, &[])
                .unwrap();
        }
        let records = Some(Records::Inline(batch.build().unwrap()));
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let topic_data =
            vec![TopicProduceData { name: TOPIC.to_owned(), partition_data, ..Default::default() }];
        let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 4000, topic_data };
        let written =
            client.call(Route::Table, &request, 12, |all| all.responses[0].partition_responses[0].error_code);
        written.await.unwrap();
        client.pause(200).await;
    }
}

/// Checks that the batches of all replicas leave the same keys.
pub(super) fn check_equal(replicas: &[Vec<Bytes>]) -> Result<(), String> {
    let keys: Vec<Vec<u64>> = replicas.iter().map(|batches| live_keys(batches)).collect();
    if keys.iter().all(|own| *own == keys[0]) {
        Ok(())
    } else {
        Err(format!("the replicas of {TOPIC} have the keys {keys:?}"))
    }
}

fn live_keys(batches: &[Bytes]) -> Vec<u64> {
    let mut has_value = BTreeMap::new();
    for bytes in batches {
        let batch = RecordBatch::decode_next(&mut bytes.clone()).unwrap().unwrap();
        for record in &batch.records(1 << 20).unwrap() {
            let record = record.unwrap();
            has_value
                .insert(u64::from_be_bytes(record.key.unwrap().try_into().unwrap()), record.value.is_some());
        }
    }
    has_value.into_iter().filter(|(_, has_value)| *has_value).map(|(key, _)| key).collect()
}
