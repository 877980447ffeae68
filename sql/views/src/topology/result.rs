//! Applies the changes of a view to its store of rows, and emits them as upserts and tombstones.
//!
//! A view without a key gives each copy of a row an id: `digest-partition-number`. In a view with a key, a new row may arrive
//! from one task before another task retracts the old one. The new row is visible at once, and the old one waits in
//! [`DUPLICATES`] for its retraction.
//!
//! In epochs, a commit emits only the net change of each key, so that the topic has no row from the middle of a transaction,
//! unless the epoch is committed in parts.

use std::time::Duration;

use bytes::Bytes;
use hashbrown::HashMap;
use sha2::{Digest as _, Sha256};
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::engine::{Key, STORE};
use tidemill_streams::{ProcessError, Processor, ProcessorContext, PunctuationId, PunctuationType, Record};

use crate::encoding::{are_equal, encoded};
use crate::operators::{Change, Message, StateEntry, grouped, sums};
use crate::ordered_rows::{OrderedWriter, RowChange};

/// The store of the number of copies of each row, or of the replaced rows of each key.
pub(super) const DUPLICATES: &str = "duplicates";

/// The interval between the steps that build or drop an index.
const INDEX_STEP: Duration = Duration::from_millis(1);

type Context<'a, 'b> = ProcessorContext<'a, 'b, Key, Option<Row>>;

pub(super) struct UpsertProcessor {
    key: Option<Vec<usize>>,
    /// The number of keys that have replaced rows. Without any, [`DUPLICATES`] need not be read.
    contested_keys: usize,
    /// `None` if each change is emitted at once.
    changed: Option<ChangedRows>,
    /// `None` for a partitioned view, whose store has the keys of its topic.
    ordered: Option<OrderedWriter>,
}

/// The rows that have changed since the last commit, in the order of their first changes.
#[derive(Default)]
struct ChangedRows {
    rows: Vec<ChangedRow>,
    /// By the encoded key.
    positions: HashMap<Vec<u8>, usize>,
}

struct ChangedRow {
    key: Key,
    /// The row that the topic has.
    emitted: Option<Row>,
    current: Option<Row>,
}

fn are_same(one: Option<&Row>, other: Option<&Row>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => are_equal(one, other),
        _ => one.is_none() && other.is_none(),
    }
}

pub(super) fn generated_key(id: &str) -> Key {
    Key::new([Value::Struct([Value::text(id)].into())])
}

impl UpsertProcessor {
    pub(super) fn new(key: Option<Vec<usize>>, ordered: Option<OrderedWriter>) -> Self {
        Self { key, contested_keys: 0, changed: ordered.is_some().then(ChangedRows::default), ordered }
    }

    fn stored_row(&self, key: &Key, context: &mut Context<'_, '_>) -> Result<Option<Row>, ProcessError> {
        match self.ordered {
            Some(_) => OrderedWriter::get(context.key_value_store(STORE)?, key.values()[0].elements()),
            None => Ok(context.key_value_store::<Key, Row>(STORE)?.get(key)?),
        }
    }

    /// Stores the `current` row of a key, which had the row `emitted`.
    fn write(&mut self, change: ChangedRow, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        let now_ms = context.current_system_time_ms();
        let ChangedRow { key, emitted, current } = &change;
        match (&mut self.ordered, current) {
            (Some(ordered), _) => {
                let change = RowChange {
                    key: key.values()[0].elements(),
                    before: emitted.as_ref(),
                    row: current.as_ref(),
                };
                ordered.write(context.key_value_store(STORE)?, change, now_ms)?;
            }
            (None, Some(row)) => context.key_value_store::<Key, Row>(STORE)?.put(key, row.clone(), now_ms)?,
            (None, None) => drop(context.key_value_store::<Key, Row>(STORE)?.delete(key, now_ms)?),
        }
        let Some(ChangedRows { rows, positions }) = &mut self.changed else {
            context.forward(Record::new(change.key, change.current, now_ms));
            return Ok(());
        };
        let position = *positions.entry(encoded(change.key.values())).or_insert(rows.len());
        match rows.get_mut(position) {
            Some(earlier) => earlier.current = change.current,
            None => rows.push(change),
        }
        Ok(())
    }

    fn apply_copies(
        &mut self,
        row: &Row,
        weight: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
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
            let change = ChangedRow {
                key: generated_key(&format!("{prefix}-{number}")),
                emitted: (weight < 0).then(|| row.clone()),
                current: (weight > 0).then(|| row.clone()),
            };
            self.write(change, context)
        })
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
        let visible = self.stored_row(&key, context)?;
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
        if are_same(visible.as_ref(), next.as_ref()) {
            return Ok(());
        }
        self.write(ChangedRow { key, emitted: visible, current: next }, context)
    }
}

impl Processor<(), Message, Key, Option<Row>> for UpsertProcessor {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        if self.key.is_some() {
            let mut entries = context.key_value_store::<Bytes, StateEntry>(DUPLICATES)?.all();
            self.contested_keys = entries.try_fold(0, |count, entry| entry.map(|_| count + 1))?;
        }
        if self.ordered.is_some() {
            context.schedule(INDEX_STEP, PunctuationType::WallClockTime);
        }
        Ok(())
    }

    fn punctuate(
        &mut self,
        timer: PunctuationId,
        _: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let now_ms = context.current_system_time_ms();
        if let Some(ordered) = &mut self.ordered
            && !ordered.maintain(context.key_value_store(STORE)?, now_ms)?
        {
            context.cancel(timer);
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
                .try_for_each(|sum| self.apply_copies(sum.row, sum.weight, context));
        };
        let groups = grouped(&changes, &[1], columns);
        if self.ordered.is_some() && !columns.is_empty() {
            let keys = groups.iter().map(|(key, _)| &key[1..]);
            OrderedWriter::prefetch(context.key_value_store(STORE)?, keys)?;
        }
        groups.into_iter().try_for_each(|(key, changes)| self.apply_to_key(&key.into(), &changes, context))
    }

    fn flush(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        let now_ms = context.current_system_time_ms();
        let changed = self.changed.as_mut().map(std::mem::take).unwrap_or_default();
        for ChangedRow { key, emitted, current } in changed.rows {
            if !are_same(emitted.as_ref(), current.as_ref()) {
                context.forward(Record::new(key, current, now_ms));
            }
        }
        Ok(())
    }
}
