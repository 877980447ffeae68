//! The columns and the key of the table that a change event comes from, and the order of such shapes.
//!
//! A preset source sends every row again after a change of shape that alters values, and so does a replaced view. A
//! column can therefore be dropped or converted at the first record of a new shape. Records of the old shape can still
//! arrive from other partitions, and newer records of the same keys follow them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tidemill_connect_api::COLUMN_NUMBER_PARAMETER;
use tidemill_connect_api::GENERATED_PARAMETER;
use tidemill_connect_api::TYPE_PARAMETER;
use tidemill_connect_api::{Record, Schema};

use super::column_types::exceeds_modifier;
use crate::change_event::DatumView;
use crate::postgres::sink::column_type::column_type;

/// The types to which a key can change and keep its rows, from narrow to wide.
const KEY_TYPES: [&str; 5] = ["smallint", "integer", "bigint", "numeric", "text"];

/// The types that reject a value which exceeds their modifier.
const LIMITED_TYPES: [&str; 5] = ["varchar", "bpchar", "numeric", "bit", "varbit"];

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableShape {
    /// The types are those of the key's schema, which a tombstone has too.
    pub(super) key: Vec<ShapeColumn>,
    pub(super) columns: Vec<ShapeColumn>,
    /// When the source had this shape.
    pub(super) since: HistoryPosition,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShapeColumn {
    pub(super) name: String,
    /// The type in the source, and the type for a database that lacks that one.
    pub(super) exact_type: String,
    pub(super) fallback_type: String,
    /// Its number in the source table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    number: Option<i16>,
    /// The value of its [`GENERATED_PARAMETER`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generation: Option<String>,
}

/// The place of a record in the history of its table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HistoryPosition {
    /// The LSN of a streamed change or of a snapshot.
    lsn: Option<i64>,
    timestamp_ms: i64,
    #[serde(skip)]
    is_streamed: bool,
}

impl HistoryPosition {
    /// A source that replays changes gives them new timestamps, so a later change needs a higher LSN. It must not
    /// have an older timestamp either: a replayed change can have a key that the table got later, and the records from
    /// before the replay must not undo that. They are all sent again.
    ///
    /// A snapshot always has the shape of its time, also on a restored server with lower LSNs.
    pub(super) fn is_after(self, other: Self) -> bool {
        match self.lsn.zip(other.lsn) {
            Some((lsn, other_lsn)) if self.is_streamed => {
                lsn > other_lsn && self.timestamp_ms >= other.timestamp_ms
            }
            _ => self.timestamp_ms > other.timestamp_ms,
        }
    }
}

/// How a record fits the newest shape.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::postgres::sink) enum ShapeFit {
    Whole,
    /// It lacks the value of some column. It is written without these fields, whose columns are gone or have another
    /// type.
    Without(Vec<String>),
    /// It has another key, so it does not concern any row of the table.
    Obsolete,
}

impl ShapeColumn {
    fn new(name: &str, schema: &Schema) -> Self {
        let fallback_type = column_type(schema);
        let exact_type = schema.parameters.get(TYPE_PARAMETER).unwrap_or(&fallback_type).clone();
        let number = schema.parameters.get(COLUMN_NUMBER_PARAMETER).and_then(|number| number.parse().ok());
        let generation = schema.parameters.get(GENERATED_PARAMETER).cloned();
        Self { name: name.to_owned(), exact_type, fallback_type, number, generation }
    }

    /// Returns whether `exact_type` is that of a captured column, rather than derived from a schema.
    pub(super) fn is_captured(&self) -> bool {
        self.number.is_some()
    }

    /// Returns whether the source no longer computes this column as it did in `earlier`.
    pub(super) fn has_other_generation(&self, earlier: &Self) -> bool {
        self.is_captured() && earlier.is_captured() && self.generation != earlier.generation
    }

    /// Returns whether a value of this column is also one of `newer`.
    fn fits(&self, newer: &Self) -> bool {
        let bases = [self, newer].map(|column| column.exact_type.split('(').next().unwrap_or_default());
        let is_text = bases.iter().all(|name| ["text", "varchar"].contains(name));
        let is_too_long =
            LIMITED_TYPES.contains(&bases[1]) && exceeds_modifier(&self.exact_type, &newer.exact_type);
        (bases[0] == bases[1] || is_text) && !is_too_long
    }
}

impl TableShape {
    /// Returns the shape of a record whose source sends all rows again after a change of shape; otherwise `None`. A
    /// tombstone has only a key.
    pub(super) fn of(record: &Record) -> Option<Self> {
        let columns_of = |schema: Option<&Schema>| {
            let fields = schema.map_or(&[][..], Schema::fields);
            fields.iter().map(|field| ShapeColumn::new(&field.name, &field.schema)).collect::<Vec<_>>()
        };
        let key = columns_of(record.key.schema.as_deref().filter(|_| !record.key.value.is_null()));
        if record.value.value.is_null() {
            return (!key.is_empty()).then(|| Self { key, ..Self::default() });
        }
        let envelope = DatumView::of(&record.value).envelope()?;
        let row = envelope.after.schema?;
        let is_view = envelope.source.field("connector").and_then(|name| name.as_text()) == Some("tidemill");
        if !is_view && !row.fields().iter().any(|field| field.schema.parameters.contains_key(TYPE_PARAMETER))
        {
            return None;
        }
        let own = columns_of(Some(row));
        let mut columns = key.clone();
        columns.retain(|column| own.iter().all(|known| known.name != column.name));
        columns.extend(own);
        let since = HistoryPosition {
            lsn: envelope.source.field("lsn").and_then(|lsn| lsn.as_integer()),
            timestamp_ms: record.timestamp.unwrap_or_default(),
            is_streamed: envelope.source.field("txId").is_some_and(|id| !id.is_null()),
        };
        Some(Self { key, columns, since })
    }

    pub(super) fn key_names(&self) -> BTreeSet<&str> {
        self.key.iter().map(|column| column.name.as_str()).collect()
    }

    pub(super) fn column(&self, name: &str) -> Option<&ShapeColumn> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Returns the name that a column of this shape has in `newer`, if it was renamed to one that was unused.
    pub(super) fn new_name<'a>(&self, name: &str, newer: &'a Self) -> Option<&'a str> {
        let number = self.column(name)?.number?;
        let renamed = newer.columns.iter().find(|column| column.number == Some(number))?;
        (newer.column(name).is_none() && self.column(&renamed.name).is_none()).then_some(&renamed.name)
    }

    /// Returns this shape with the names that its columns have in `newer`.
    pub(super) fn renamed(&self, newer: &Self) -> Self {
        let mut renamed = self.clone();
        for column in renamed.key.iter_mut().chain(&mut renamed.columns) {
            if let Some(name) = self.new_name(&column.name, newer) {
                name.clone_into(&mut column.name);
            }
        }
        renamed
    }

    /// Returns whether both have the same key, and the same columns with the same exact types and expressions.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        let is_same = |column: &ShapeColumn| {
            other.column(&column.name).is_some_and(|known| {
                known.exact_type == column.exact_type && !column.has_other_generation(known)
            })
        };
        self.key == other.key && self.columns.len() == other.columns.len() && self.columns.iter().all(is_same)
    }

    /// Returns whether each key of this shape names the same row in `newer`.
    pub(super) fn has_keys_of(&self, newer: &Self) -> bool {
        let rank = |column: &ShapeColumn| KEY_TYPES.iter().position(|name| *name == column.exact_type);
        let is_kept = |old: &ShapeColumn| {
            newer.key.iter().any(|new| {
                let is_wider = rank(old).zip(rank(new)).is_some_and(|(old, new)| old <= new);
                new.name == old.name
                    && (new == old || is_wider || (old.exact_type == "uuid" && new.exact_type == "text"))
            })
        };
        self.key.len() == newer.key.len() && self.key.iter().all(is_kept)
    }

    /// Returns how a record of this shape fits a table that has the shape `newest`.
    pub(super) fn fit(&self, newest: &Self) -> ShapeFit {
        if !self.has_keys_of(newest) {
            return ShapeFit::Obsolete;
        }
        let is_omitted =
            |column: &&ShapeColumn| !newest.column(&column.name).is_some_and(|newer| column.fits(newer));
        let omitted: Vec<String> =
            self.columns.iter().filter(is_omitted).map(|column| column.name.clone()).collect();
        let is_tombstone = self.columns.is_empty();
        let is_whole = omitted.is_empty() && self.columns.len() == newest.columns.len();
        if is_tombstone || is_whole { ShapeFit::Whole } else { ShapeFit::Without(omitted) }
    }
}

#[cfg(test)]
mod tests {
    use super::HistoryPosition;

    fn streamed(lsn: i64, timestamp_ms: i64) -> HistoryPosition {
        HistoryPosition { lsn: Some(lsn), timestamp_ms, is_streamed: true }
    }

    #[test]
    fn a_change_from_before_a_replay_does_not_follow_the_replayed_changes() {
        let replayed = streamed(10, 200);
        let before_the_crash = streamed(20, 100);
        assert!(!before_the_crash.is_after(replayed));
        assert!(!replayed.is_after(before_the_crash));
        assert!(streamed(20, 200).is_after(replayed));
    }
}
