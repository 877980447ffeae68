//! Keeps the fields of a key in one order for the life of its topic.
//!
//! A primary key that is replaced by one with the same columns in another order names the same rows. With other bytes,
//! each row would move to another partition, where nothing orders it after the delete of its old key.

use std::sync::Arc;

use tidemill_connect_api::{Datum, Schema, SchemaKind, Value};
use tidemill_converters::scrubbed;

/// Converts the keys of one schema to an earlier order of their fields.
pub(super) struct KeyOrder {
    schema: Arc<Schema>,
    /// For each field of `schema`, its position in the source's key.
    positions: Vec<usize>,
}

impl KeyOrder {
    /// Returns the conversion to the first of some earlier schemas that has the same field names; `None` if there is
    /// none, or if it has the same order.
    pub(super) fn of(current: &Schema, earlier: &[Arc<Schema>]) -> Option<Self> {
        let scrubbed = scrubbed(current);
        let position = |name: &str| current.position(name).or_else(|| scrubbed.position(name));
        let positions_for = |earlier: &Arc<Schema>| {
            let positions = earlier.fields().iter().map(|field| position(&field.name));
            positions
                .collect::<Option<Vec<_>>>()
                .filter(|positions| positions.len() == current.fields().len())
        };
        let positions = earlier.iter().find_map(positions_for)?;
        if positions.is_sorted() {
            return None;
        }
        let fields = positions.iter().map(|&position| current.fields()[position].clone()).collect();
        let schema = Arc::new(Schema { kind: SchemaKind::Struct(fields), ..current.clone() });
        Some(Self { schema, positions })
    }

    pub(super) fn apply(&self, key: &Datum) -> Datum {
        let Value::Struct(values) = &key.value else { return key.clone() };
        let values = self.positions.iter().map(|&position| values[position].clone()).collect();
        Datum::new(Arc::clone(&self.schema), Value::Struct(values))
    }
}
