//! Applies the changes of a view to its store of rows, and emits them as upserts and tombstones.
//!
//! A view without a key gives each copy of a row an id: `digest-partition-number`. In a view with a key, a new row may arrive
//! from one task before another task retracts the old one. The new row is visible at once, and the old one waits in
//! [`DUPLICATES`] for its retraction.

use std::collections::BTreeMap;

use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use tidemill_streams::{ProcessError, Processor, ProcessorContext, Record};

use crate::engine::STORE;
use crate::engine::key::Key;
use crate::value::{Row, Value};
use crate::views::encoding;
use crate::views::operators::{Change, Entry, Message, consolidate};

/// The store of the number of copies of each row, or of the replaced rows of each key.
pub(super) const DUPLICATES: &str = "duplicates";

type Context<'a, 'b> = ProcessorContext<'a, 'b, Key, Option<Row>>;

pub(super) struct Upserts {
    pub(super) key: Option<Vec<usize>>,
}

fn encoded(row: &[Value]) -> Vec<u8> {
    let mut bytes = Vec::new();
    encoding::write_all(row, &mut bytes);
    bytes
}

fn generated_key(id: String) -> Key {
    Key::new([Value::structure(vec![Value::text(id)])])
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

/// Replaces an entry of [`DUPLICATES`] by the result of `change`, and deletes it if that is empty.
fn update<T>(
    key: &Bytes,
    context: &mut Context<'_, '_>,
    change: impl FnOnce(&mut Entry) -> T,
) -> Result<T, ProcessError> {
    let now_ms = context.current_system_time_ms();
    let store = context.key_value_store::<Bytes, Entry>(DUPLICATES)?;
    let stored = store.get(key)?;
    let (existed, mut entry) = (stored.is_some(), stored.unwrap_or_default());
    let result = change(&mut entry);
    if entry.count > 0 || !entry.values.is_empty() {
        store.put(key, entry, now_ms)?;
    } else if existed {
        store.delete(key, now_ms)?;
    }
    Ok(result)
}

fn apply_copies(Change { row, weight }: &Change, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
    let digest = Bytes::copy_from_slice(&Sha256::digest(encoded(row))[..16]);
    let before = update(&digest, context, |entry| {
        let before = entry.count;
        entry.count = (before + weight).max(0);
        before
    })?;
    let (prefix, after) =
        (format!("{}-{}", hex::encode(&digest), context.task_id().partition), (before + weight).max(0));
    (before.min(after)..before.max(after)).try_for_each(|number| {
        write(generated_key(format!("{prefix}-{number}")), (*weight > 0).then(|| row.clone()), context)
    })
}

fn apply_to_key(
    columns: &[usize],
    bytes: &Bytes,
    changes: &[&Change],
    context: &mut Context<'_, '_>,
) -> Result<(), ProcessError> {
    // A result with at most one row needs no key column, but its record needs a key.
    let key = match columns {
        [] => generated_key("0".to_owned()),
        _ => {
            Key::new([Value::Struct(columns.iter().map(|column| changes[0].row[*column].clone()).collect())])
        }
    };
    let visible = context.key_value_store::<Key, Row>(STORE)?.get(&key)?;
    let next = update(bytes, context, |Entry { values: rows, .. }| {
        rows.extend(visible.clone().map(Value::Struct));
        for Change { row, weight } in changes {
            let wanted = encoded(row);
            for _ in *weight..0 {
                rows.iter()
                    .position(|known| encoded(known.elements()) == wanted)
                    .map(|position| rows.remove(position));
            }
            rows.extend((0..*weight).map(|_| Value::Struct(row.clone())));
        }
        rows.pop().map(|row| Row::from(row.elements()))
    })?;
    if next.as_deref().map(encoded) == visible.as_deref().map(encoded) {
        Ok(())
    } else {
        write(key, next, context)
    }
}

impl Processor<(), Message, Key, Option<Row>> for Upserts {
    fn process(
        &mut self,
        record: Record<(), Message>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let Message::Changes(changes) = record.value else { return Ok(()) };
        let changes = consolidate(&changes);
        let Some(columns) = &self.key else {
            return changes.iter().try_for_each(|change| apply_copies(change, context));
        };
        let mut by_key = BTreeMap::<Bytes, Vec<&Change>>::new();
        changes.iter().for_each(|change| {
            by_key.entry(encoding::key(&[1], &change.row, columns).into()).or_default().push(change)
        });
        by_key.iter().try_for_each(|(key, changes)| apply_to_key(columns, key, changes, context))
    }
}
