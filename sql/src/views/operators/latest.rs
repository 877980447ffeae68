//! Keeps the latest row of each key of a table, so that an upsert can retract its predecessor.

use super::changes::{Change, net};
use super::interface::{Operator, Outcome, Step, time_ms};
use super::state::Entry;
use crate::value::Value;
use crate::views::encoding;
use crate::views::plan::UPSERT_COLUMNS;

/// An entry has the other columns of the row, then the partition and time of its record.
#[derive(Clone)]
pub(super) struct Latest {
    pub(super) key_count: usize,
}

impl Operator for Latest {
    fn process(&mut self, _: usize, upserts: &[Change], step: &mut Step<'_>) -> Outcome {
        let mut changes = Vec::with_capacity(upserts.len());
        for upsert in upserts {
            let (row, [is_present, partition, _, time]) = upsert
                .row
                .split_last_chunk::<{ UPSERT_COLUMNS.len() }>()
                .expect("a table scan adds these columns");
            let (key_values, values) = row.split_at(self.key_count);
            let mut key = vec![1];
            encoding::write_all(key_values, &mut key);
            let stored = step.state.get(&key)?;
            if let Some((old, [old_partition, old_time])) =
                stored.as_ref().and_then(|entry| entry.values.split_last_chunk())
            {
                // Producers with different partitioners have written this key, so offsets do not order its records.
                if old_partition != partition && time_ms(old_time) > time_ms(time) {
                    continue;
                }
                changes.push(Change { row: [key_values, old].concat().into(), weight: -1 });
            }
            if matches!(is_present, Value::Boolean(true)) {
                let values = [values, &[partition.clone(), time.clone()]].concat();
                step.state.put(&key, Entry { count: 1, needed_until: None, values })?;
                changes.push(Change { row: row.into(), weight: 1 });
            } else if stored.is_some() {
                step.state.delete(&key)?;
            }
        }
        step.output = net(changes);
        Ok(())
    }
}
