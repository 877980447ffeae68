//! Detects keys that are not in the partition where SQL would write them. Joins and key lookups would miss their rows.

use tidemill_client::murmur2_partition;
use tidemill_streams::serde::Serde;

use super::key::{Key, KeySerde};
use super::problems::{Problems, RecordPlace};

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
                "topic {} has keys in unexpected partitions, so joins, key lookups and INSERT may miss or duplicate rows. Its producer uses \
                 another partitioner (set partitioner=murmur2_random in librdkafka) or other key bytes, such as lower-case JSON field names. \
                 Repartition it first with CREATE STREAM .. AS SELECT .. PARTITION BY an expression of the key",
                place.topic
            );
            problems.warn(place, &warning);
        }
    }
}
