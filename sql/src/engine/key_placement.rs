//! Detects keys that are not in the partition where SQL would write them. Joins and key lookups would miss their rows.
//! A key that is in several partitions also has several rows in its table.

use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::murmur2_partition;
use tidemill_streams::serde::Serde;

use super::key::{Key, KeySerde};
use super::key_sample::{KeySample, spread_key_warning};
use super::problems::{Problems, RecordPlace};
use crate::catalog::Source;

/// Each task checks its first `SAMPLE` keys, and then one key in `SAMPLE`.
const SAMPLE: u32 = 256;

/// Samples the source keys of one task.
#[derive(Clone)]
pub(super) struct KeyPlacement {
    serde: KeySerde,
    partitions: i32,
    records: u32,
}

impl KeyPlacement {
    pub(super) fn new(serde: KeySerde, partitions: i32) -> Self {
        Self { serde, partitions, records: 0 }
    }

    pub(super) fn check(&mut self, key: &Key, place: impl FnOnce() -> RecordPlace, problems: &Problems) {
        self.records = self.records.wrapping_add(1);
        if key.is_null() || (self.records > SAMPLE && !self.records.is_multiple_of(SAMPLE)) {
            return;
        }
        let (mut bytes, place) = (Vec::new(), place());
        if self.serde.serialize(key, &mut bytes).is_err() {
            return;
        }
        let hashed = Serde::<Key>::partitioning_part(&self.serde, &bytes);
        if murmur2_partition(hashed, self.partitions) != place.position.0 {
            let warning = format!(
                "topic {} has keys in unexpected partitions, so joins, key lookups and INSERT may miss or duplicate rows. Partitions were added, \
                 or its producer uses another partitioner (set partitioner=murmur2_random in librdkafka) or other key bytes, such as lower-case \
                 JSON field names. Repartition it first with CREATE STREAM .. AS SELECT .. PARTITION BY an expression of the key",
                place.topic
            );
            problems.warn(place, &warning);
        }
    }
}

/// Compares the keys of a table's partitions. Its clones share one sample, which therefore covers all tasks of a server.
#[derive(Clone)]
pub(super) struct SpreadKeys {
    serde: KeySerde,
    sample: Arc<Mutex<KeySample>>,
    warning: Arc<str>,
}

impl SpreadKeys {
    pub(super) fn new(serde: KeySerde, table: &Source) -> Self {
        Self { serde, sample: Arc::default(), warning: spread_key_warning(table).into() }
    }

    pub(super) fn check(&self, key: &Key, place: RecordPlace, problems: &Problems) {
        let mut bytes = Vec::new();
        if key.is_null() || self.serde.serialize(key, &mut bytes).is_err() {
            return;
        }
        if self.sample.lock().is_spread(&bytes, place.position.0) {
            problems.warn(place, &self.warning);
        }
    }
}
