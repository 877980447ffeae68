//! Finds the table of a tombstone when the table name format uses the `source` block, which a tombstone lacks.
//!
//! Compaction can remove the delete event before a tombstone, so the tombstone itself must delete the row. Its table is
//! that of the events with the same topic and key schema. Before the first of those, it is the table of an earlier task.
//! If a transform has routed the tombstone to another topic, the name of its key schema, `PREFIX.SCHEMA.TABLE.Key`,
//! stands in for the `source` block.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_connect_api::Record;

use super::table_name::TableNames;

#[derive(PartialEq, Eq, Hash)]
struct KeyOrigin {
    topic: Arc<str>,
    schema_name: Option<Arc<str>>,
}

impl KeyOrigin {
    fn of(record: &Record) -> Self {
        let schema_name = record.key.schema.as_ref().and_then(|schema| schema.name.clone());
        let consumed = record.origin.as_ref().map_or(&record.topic, |origin| &origin.partition.topic);
        Self { topic: Arc::clone(consumed), schema_name }
    }

    /// Returns a field of the `source` block that the schema name contains.
    fn source(&self, field: &str) -> Option<&str> {
        let mut parts = self.schema_name.as_ref()?.strip_suffix(".Key")?.rsplit('.');
        match field {
            "table" => parts.next(),
            "schema" => parts.nth(1),
            _ => None,
        }
    }

    /// Avro changes the characters of a name, other than letters and digits.
    fn is_named_after_topic(&self) -> bool {
        let letters = |name: &str| name.chars().filter(char::is_ascii_alphanumeric).collect::<String>();
        let table = self.schema_name.as_ref().and_then(|name| name.strip_suffix(".Key"));
        table.is_none_or(|table| letters(table) == letters(&self.topic))
    }
}

/// The table of each origin; `None` if it has several.
#[derive(Default)]
pub(super) struct TombstoneTables(HashMap<KeyOrigin, Option<String>>);

impl TombstoneTables {
    /// Notes the table of an event.
    pub(super) fn note(&mut self, event: &Record, table: &str) {
        let known = self.0.entry(KeyOrigin::of(event)).or_insert_with(|| Some(table.to_owned()));
        known.take_if(|known| known != table);
    }

    /// Returns the table of a tombstone. `earlier` is the only table to which earlier tasks have written its topic.
    pub(super) fn find(
        &self,
        tombstone: &Record,
        earlier: Option<&str>,
        names: &TableNames,
    ) -> Option<String> {
        let origin = KeyOrigin::of(tombstone);
        match self.0.get(&origin) {
            Some(known) => known.clone(),
            None if origin.is_named_after_topic() => earlier.map(str::to_owned),
            None => Some(names.text(&tombstone.topic, |field| origin.source(field)).ok()?.into_owned()),
        }
    }
}
