//! Applies the changes of a view to its store of rows, and emits them as upserts and tombstones.
//!
//! A view without a key gives each copy of a row an id: `digest-partition-number`. In a view with a key, a new row may arrive
//! from one task before another task retracts the old one. The new row is visible at once, and the old one waits in
//! [`DUPLICATES`] for its retraction.

use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::engine::{Key, STORE};
use tidemill_streams::{ProcessError, Processor, ProcessorContext, Record};

use crate::encoding::{are_equal, encoded};
use crate::operators::{Change, Message, StateEntry, grouped, sums};

/// The store of the number of copies of each row, or of the replaced rows of each key.
pub(super) const DUPLICATES: &str = "duplicates";

type Context<'a, 'b> = ProcessorContext<'a, 'b, Key, Option<Row>>;

pub(super) struct UpsertProcessor {
    key: Option<Vec<usize>>,
    /// The number of keys that have replaced rows. Without any, [`DUPLICATES`] need not be read.
    contested_keys: usize,
}

pub(super) fn generated_key(id: &str) -> Key {
    Key::new([Value::Struct([Value::text(id)].into())])
}

fn write(key: Key, row: Option<Row>, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
    let now_ms = context.current_system_time_ms();
    let rows = context.key_value_store::<Key, Row>(STORE)?;
    match &row {
        Some(row) => rows.put(&key, row.clone(), now_ms)?,
        None => drop(rows.delete(&key, now_ms)?),
    }
    context.forward(Record::new(key, row, now_ms));
    Ok(())
}

fn apply_copies(row: &Row, weight: i64, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
    let digest = Bytes::copy_from_slice(&Sha256::digest(encoded(row))[..16]);
    let prefix = format!("{}-{}", hex::encode(&digest), context.task_id().partition);
    let now_ms = context.current_system_time_ms();
    let store = context.key_value_store::<Bytes, StateEntry>(DUPLICATES)?;
    let before = store.get(&digest)?.map_or(0, |entry| entry.count);
    let after = (before + weight).max(0);
    match after {
        0 => drop(store.delete(&digest, now_ms)?),
        count => store.put(&digest, StateEntry { count, ..StateEntry::default() }, now_ms)?,
    }
    (before.min(after)..before.max(after)).try_for_each(|number| {
        write(generated_key(&format!("{prefix}-{number}")), (weight > 0).then(|| row.clone()), context)
    })
}

impl UpsertProcessor {
    pub(super) fn new(key: Option<Vec<usize>>) -> Self {
        Self { key, contested_keys: 0 }
    }

    /// Removes and returns the replaced rows of a key.
    fn take_replaced(
        &mut self,
        key: &Bytes,
        context: &mut Context<'_, '_>,
    ) -> Result<Vec<Value>, ProcessError> {
        let now_ms = context.current_system_time_ms();
        let store = context.key_value_store::<Bytes, StateEntry>(DUPLICATES)?;
        if self.contested_keys == 0 || store.get(key)?.is_none() {
            return Ok(Vec::new());
        }
        self.contested_keys -= 1;
        Ok(store.delete(key, now_ms)?.unwrap_or_default().values)
    }

    fn apply_to_key(
        &mut self,
        bytes: &Bytes,
        changes: &[&Change],
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        // A result with at most one row needs no key column, but its record needs a key.
        let key = match self.key.as_deref().unwrap_or_default() {
            [] => generated_key("0"),
            columns => Key::new([Value::Struct(
                columns.iter().map(|column| changes[0].row[*column].clone()).collect(),
            )]),
        };
        let visible = context.key_value_store::<Key, Row>(STORE)?.get(&key)?;
        let mut rows = self.take_replaced(bytes, context)?;
        rows.extend(visible.clone().map(Value::Struct));
        for Change { row, weight } in changes {
            for _ in *weight..0 {
                rows.iter()
                    .position(|known| are_equal(known.elements(), row))
                    .map(|position| rows.remove(position));
            }
            rows.extend((0..*weight).map(|_| Value::Struct(row.clone())));
        }
        let next = if let Some(Value::Struct(row)) = rows.pop() { Some(row) } else { None };
        if !rows.is_empty() {
            let now_ms = context.current_system_time_ms();
            let store = context.key_value_store::<Bytes, StateEntry>(DUPLICATES)?;
            store.put(bytes, StateEntry { values: rows, ..StateEntry::default() }, now_ms)?;
            self.contested_keys += 1;
        }
        match (&visible, &next) {
            (None, None) => Ok(()),
            (Some(visible), Some(next)) if are_equal(visible, next) => Ok(()),
            _ => write(key, next, context),
        }
    }
}

impl Processor<(), Message, Key, Option<Row>> for UpsertProcessor {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        if self.key.is_some() {
            let mut entries = context.key_value_store::<Bytes, StateEntry>(DUPLICATES)?.all();
            self.contested_keys = entries.try_fold(0, |count, entry| entry.map(|_| count + 1))?;
        }
        Ok(())
    }

    fn process(
        &mut self,
        record: Record<(), Message>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let Message::Changes(changes) = record.value else { return Ok(()) };
        let Some(columns) = &self.key else {
            return sums(&changes, &mut Vec::new())
                .iter()
                .try_for_each(|sum| apply_copies(sum.row, sum.weight, context));
        };
        let groups = grouped(&changes, &[1], columns);
        groups.into_iter().try_for_each(|(key, changes)| self.apply_to_key(&key.into(), &changes, context))
    }
}
