//! Summarises a query's output as a row count and an order-independent digest.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use anyhow::ensure;
use serde_json::Value;
use tidemill_client::{Consumer, ConsumerConfig, TopicPartition};

use crate::workload::properties;

/// The summary of a result. It includes the first row, which usually differs too when the digests do, to help
/// debugging.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) rows: u64,
    digest: u64,
    /// The first row in lexicographic order.
    first: Option<String>,
}

impl Outcome {
    fn add(&mut self, row: String) {
        let mut hasher = DefaultHasher::new();
        row.hash(&mut hasher);
        self.rows += 1;
        self.digest = self.digest.wrapping_add(hasher.finish());
        if self.first.as_ref().is_none_or(|first| row < *first) {
            self.first = Some(row);
        }
    }
}

impl FromIterator<Value> for Outcome {
    fn from_iter<I: IntoIterator<Item = Value>>(rows: I) -> Self {
        let mut outcome = Self::default();
        rows.into_iter().for_each(|row| outcome.add(text(&row)));
        outcome
    }
}

/// Formats a row canonically: sorted upper-case names, and numbers with three decimal places.
fn text(row: &Value) -> String {
    match row {
        Value::Number(number) => format!("{:.3}", number.as_f64().unwrap_or(f64::NAN)),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| (name.to_uppercase(), text(value)));
            format!("{:?}", fields.collect::<BTreeMap<_, _>>())
        }
        other => other.to_string(),
    }
}

/// Reads and summarises a single-partition topic. For a table, only the last row of each key counts.
pub(crate) fn read(address: &str, topic: &str, is_table: bool) -> anyhow::Result<Outcome> {
    let config = ConsumerConfig::from_properties(&properties(&[("bootstrap.servers", address)]))?;
    let consumer = Consumer::connect(config)?.blocking();
    let partitions = [TopicPartition::new(topic, 0)];
    consumer.assign(partitions.to_vec())?;
    consumer.seek_to_beginning(&partitions)?;
    let end = consumer.end_offsets(&partitions)?.into_values().next().unwrap_or_default();
    let (mut latest, mut outcome, mut next) = (HashMap::new(), Outcome::default(), 0);
    while next < end {
        let polled = consumer.poll(Duration::from_secs(30))?;
        ensure!(!polled.is_empty(), "nothing for 30 s at {next} of {end} records of {topic}");
        for batch in polled.batches() {
            for record in batch.records() {
                let record = record?;
                let row: Option<Value> = record.value.map(serde_json::from_slice).transpose()?;
                match (record.key, row.as_ref().map(text)) {
                    (Some(key), Some(row)) if is_table => drop(latest.insert(key.to_vec(), row)),
                    (Some(key), None) if is_table => drop(latest.remove(key)),
                    (_, row) => row.into_iter().for_each(|row| outcome.add(row)),
                }
            }
            next = batch.next_offset();
        }
    }
    latest.into_values().for_each(|row| outcome.add(row));
    Ok(outcome)
}
