//! Restores unchanged TOASTed columns, which Postgres omits from the change event of an update.

use std::sync::Arc;

use tidemill_sql_core::formats::debezium::is_unavailable;
use tidemill_sql_core::value::{Row, Value};

use super::problems::Problems;

/// Why a column is null although its row has a value in the database.
pub const LOST_VALUE: &str =
    "the change event omits an unchanged TOASTed value; set REPLICA IDENTITY FULL on the source table";

/// Replaces each unavailable value with that of the previous row of the same key, or else with null. Returns whether all
/// are restored. Null is never TOASTed, so a null in the previous row is a value that was lost before.
pub fn restore(row: &mut Row, previous: Option<&Row>) -> bool {
    if !row.iter().any(is_unavailable) {
        return true;
    }
    let mut is_complete = true;
    for (index, value) in Arc::make_mut(row).iter_mut().enumerate().filter(|(_, value)| is_unavailable(value))
    {
        *value = previous.and_then(|row| row.get(index)).cloned().unwrap_or(Value::Null);
        is_complete &= !value.is_null();
    }
    is_complete
}

/// As [`restore`], and reports a value that is lost.
pub(super) fn fill(row: &mut Row, previous: Option<&Row>, problems: &Problems) {
    if !restore(row, previous) {
        problems.add_at("a column was set to null", None, &LOST_VALUE);
        problems.tally().note_lasting_null(&format!("a column was set to null: {LOST_VALUE}"));
    }
}
