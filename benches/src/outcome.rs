//! Verifies output topics: summarises one as a row count and an order-independent digest, which all runs of both sides must share.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value as Json;
use tidemill_client::{Admin, AdminConfig, Consumer, ConsumerConfig, TopicPartition};
use tidemill_connect_api::Moment;

use crate::clock;
use crate::workload::properties;

/// The summary of a result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) rows: u64,
    digest: u64,
}

/// Returns the digest of a record's key and value, or `None` if the record does not count.
pub(crate) type Digest = fn(&[u8], &[u8]) -> anyhow::Result<Option<u64>>;

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A [`Digest`] of the exact bytes.
pub(crate) const BYTES: Digest = |key, value| Ok(Some(hash((key, value))));

/// Digests a JSON object without regard to the order and the case of its names. Numbers count to three decimal places, and a
/// window bound may be epoch milliseconds or text.
pub(crate) fn of_row(row: &BTreeMap<&str, Json>) -> u64 {
    let field = |(name, value): (&&str, &Json)| {
        let name = name.to_ascii_lowercase();
        let time = value.as_str().filter(|_| name.starts_with("window_")).and_then(Moment::parse);
        match value.as_f64().or(time.map(|time| time.millis() as f64)) {
            Some(number) => hash((name, (number * 1e3).round().to_bits())),
            None => hash((name, value)),
        }
    };
    hash(row.iter().map(field).fold(0, u64::wrapping_add))
}

/// Summarises the committed records of a topic. For a table, only the last record of each key counts.
pub(crate) fn read(address: &str, topic: &str, is_table: bool, digest: Digest) -> anyhow::Result<Outcome> {
    let config = properties(&[("bootstrap.servers", address), ("isolation.level", "read_committed")]);
    let consumer = Consumer::connect(ConsumerConfig::from_properties(&config)?)?.blocking();
    let (_, described) = Admin::connect(AdminConfig::new(address))?
        .blocking()
        .describe_topics(&[topic])?
        .pop()
        .context("one description")?;
    let count = i32::try_from(described?.partitions.len())?;
    let partitions: Vec<_> = (0..count).map(|partition| TopicPartition::new(topic, partition)).collect();
    consumer.assign(partitions.clone())?;
    consumer.seek_to_beginning(&partitions)?;
    let ends = consumer.end_offsets(&partitions)?;
    let mut latest = HashMap::new();
    let mut rows = Vec::new();
    clock::until(Duration::from_secs(300), Duration::ZERO, || {
        for batch in consumer.poll(Duration::from_millis(100))?.batches() {
            for record in batch.records() {
                let record = record?;
                let key = record.key.unwrap_or_default();
                let row = record.value.map(|value| digest(key, value)).transpose()?.flatten();
                if is_table {
                    latest.insert(hash(key), row);
                } else {
                    rows.extend(row);
                }
            }
        }
        Ok(ends
            .iter()
            .all(|(partition, end)| consumer.position(partition).is_ok_and(|next| next >= *end))
            .then_some(()))
    })
    .with_context(|| format!("cannot read {topic}"))?;
    rows.extend(latest.into_values().flatten());
    Ok(Outcome { rows: rows.len() as u64, digest: rows.into_iter().fold(0, u64::wrapping_add) })
}

/// The outcome of a row's first run.
#[derive(Default)]
pub(crate) struct Agreement(Option<Outcome>);

impl Agreement {
    /// Fails if an outcome is empty or differs from the first.
    pub(crate) fn check(&mut self, found: Outcome) -> anyhow::Result<()> {
        let first = *self.0.get_or_insert(found);
        ensure!(
            found == first && found.rows > 0,
            "the output is {found:?}, and that of the first run was {first:?}"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_of_a_row_ignores_its_notation_but_not_its_values() {
        let digest = |text| of_row(&serde_json::from_str(text).unwrap());
        let row = digest(r#"{"A":100,"B":"x","WINDOW_END":1500}"#);
        assert_eq!(row, digest(r#"{"window_end":"1970-01-01 00:00:01.5","b":"x","a":1E+2}"#));
        assert_ne!(row, digest(r#"{"A":100.01,"B":"x","WINDOW_END":1500}"#));
        assert_ne!(row, digest(r#"{"A":1500,"B":"x","WINDOW_END":100}"#));
    }
}
