//! Restores unchanged TOASTed columns, which Postgres omits from the change event of an update.

use std::sync::Arc;

use tidemill_sql_core::formats::debezium::is_unavailable;
use tidemill_sql_core::value::{Row, Value};

use super::problems::Problems;

/// Replaces each unavailable value with that of the previous row of the same key. Without a previous row,
/// uses null and logs an error.
pub fn fill(row: &mut Row, previous: Option<&Row>, problems: &Problems) {
    if !row.iter().any(is_unavailable) {
        return;
    }
    if previous.is_none() {
        let reason = "the change event omits an unchanged TOASTed value; set REPLICA IDENTITY FULL on the source table";
        problems.add_at("a column was set to null", None, &reason);
        problems.tally().note_lasting_null(&format!("a column was set to null: {reason}"));
    }
    for (index, value) in Arc::make_mut(row).iter_mut().enumerate().filter(|(_, value)| is_unavailable(value))
    {
        *value = previous.and_then(|row| row.get(index)).cloned().unwrap_or(Value::Null);
    }
}
