//! Finds the unique indexes of a target that its source table has too.
//!
//! The source has no two rows with the same values in such an index. A row of the target that an event collides with
//! is therefore stale, and a later event brings it back or deletes it. Any other collision must remain an error.

use tidemill_connect_api::{COLUMN_NUMBER_PARAMETER, TYPE_PARAMETER, UNIQUE_PARAMETER};

use super::event::{EventField, RowEvent};
use super::mirror::exceeds_modifier;
use super::special_indexes::SpecialIndex;
use super::table::{TargetColumn, TargetTable};

/// The unique indexes that the fields of an event declare. Empty if they do not matter.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct SourceIndexes(Vec<Option<String>>);

impl SourceIndexes {
    pub(super) fn new(table: &TargetTable, event: &RowEvent<'_>) -> Self {
        let has_other_indexes = table.unique_keys.len() > 1 || !table.special_indexes.is_empty();
        let fields = event.fields.iter().filter(|_| has_other_indexes);
        Self(fields.map(|field| parameter(field, UNIQUE_PARAMETER).map(str::to_owned)).collect())
    }

    /// Returns whether an event with the same field names declares the same indexes.
    pub(super) fn are_those_of(&self, event: &RowEvent<'_>) -> bool {
        self.0
            .iter()
            .zip(&event.fields)
            .all(|(known, field)| known.as_deref() == parameter(field, UNIQUE_PARAMETER))
    }
}

fn parameter<'a>(field: &EventField<'a>, name: &str) -> Option<&'a str> {
    field.row_schema?.parameters.get(name).map(String::as_str)
}

/// Returns the special indexes of a table that the source defines in the same way.
pub(super) fn shared_special_indexes<'a>(
    table: &'a TargetTable,
    event: &RowEvent<'_>,
) -> Vec<&'a SpecialIndex> {
    let parameters = event.fields.iter().filter_map(|field| parameter(field, UNIQUE_PARAMETER));
    let declared: Vec<&str> = parameters.flat_map(|indexes| indexes.split(',')).collect();
    // A masked or truncated field has no number.
    let has_source_value = |name: &String| {
        let mut fields =
            event.fields.iter().filter(|field| parameter(field, COLUMN_NUMBER_PARAMETER).is_some());
        fields.any(|field| {
            table.column(field.name).is_some_and(|column| column.name == *name && !is_shorter(column, field))
        })
    };
    let is_shared = |index: &&SpecialIndex| {
        declared.contains(&index.signature.as_str()) && index.collations.keys().all(has_source_value)
    };
    table.special_indexes.iter().filter(is_shared).collect()
}

/// A column of a unique key that the source has too.
pub(super) struct SharedColumn<'a> {
    pub(super) column: &'a TargetColumn,
    /// Whether two values are equal in the source only if their texts are identical. The sink assumes that of
    /// strings, since it does not know their collation in the source, and the target may ignore case.
    pub(super) needs_identical_text: bool,
}

/// Returns the unique keys of a table that contain all columns of a unique index of the source.
pub(super) fn shared_unique_keys<'a>(
    table: &'a TargetTable,
    event: &RowEvent<'_>,
) -> Vec<Vec<SharedColumn<'a>>> {
    let is_shared = |key: &&Vec<String>| {
        let is_in_key = |field: &&EventField<'_>| {
            table.column(field.name).is_some_and(|column| key.contains(&column.name))
        };
        let fields = || event.fields.iter().filter(is_in_key);
        let numbers: Vec<&str> =
            fields().filter_map(|field| parameter(field, COLUMN_NUMBER_PARAMETER)).collect();
        let mut indexes = fields()
            .filter_map(|field| parameter(field, UNIQUE_PARAMETER))
            .flat_map(|indexes| indexes.split(','));
        indexes.any(|index| index.split(' ').all(|number| numbers.contains(&number)))
    };
    let shared_column = |column: &'a TargetColumn| {
        let is_of_column =
            |field: &&EventField<'_>| table.column(field.name).is_some_and(|found| found.name == column.name);
        let field = event.fields.iter().find(is_of_column);
        let source_type = field.and_then(string_type);
        let is_comparable = source_type.is_none_or(|source_type| keeps_strings(column, source_type))
            && !field.is_some_and(|field| is_shorter(column, field));
        is_comparable.then_some(SharedColumn { column, needs_identical_text: source_type.is_some() })
    };
    let columns_of = |key: &Vec<String>| -> Option<Vec<SharedColumn<'a>>> {
        table.columns.iter().filter(|column| key.contains(&column.name)).map(shared_column).collect()
    };
    table.unique_keys.iter().filter(is_shared).filter_map(columns_of).collect()
}

/// Returns the name of a field's type in the source, if that is a string or an array of strings. The source declares
/// enums and composite types as `text` too.
fn string_type<'a>(field: &EventField<'a>) -> Option<&'a str> {
    let name = parameter(field, TYPE_PARAMETER)?.split(['(', '[']).next()?;
    ["text", "varchar", "bpchar", "name"].contains(&name).then_some(name)
}

/// Returns whether a column stores different strings as different values. `int` does not for `7` and `007`, nor does
/// `char(n)` for trailing spaces.
fn keeps_strings(column: &TargetColumn, source_type: &str) -> bool {
    let target_type = column.type_name.trim_end_matches("[]");
    column.is_user_defined || ["text", "character varying", source_type].contains(&target_type)
}

/// Returns whether a column is shorter than the strings of its field, so that the server can drop their trailing spaces.
fn is_shorter(column: &TargetColumn, field: &EventField<'_>) -> bool {
    let source_type = parameter(field, TYPE_PARAMETER).filter(|_| string_type(field).is_some());
    column.type_name.starts_with("character varying")
        && source_type.is_some_and(|source_type| exceeds_modifier(source_type, &column.full_type))
}
