//! Parses rows of the signal table (`signal.data.collection`), in Debezium's format.
//!
//! ```text
//! id  type               data
//! 1   execute-snapshot   {"data-collections": ["public.orders"], "type": "incremental",
//!                         "additional-conditions": [{"data-collection": "public.orders", "filter": "total > 9"}]}
//! 2   stop-snapshot      {"data-collections": ["public.orders"]}
//! ```

use std::fmt;

use serde_json::Value as Json;

/// A snapshot signal. Tables are given as regular expressions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Signal {
    /// Starts an incremental snapshot, or a blocking one that suspends streaming.
    Execute { tables: Vec<String>, conditions: Vec<SnapshotCondition>, is_blocking: bool },
    /// Stops the incremental snapshot of the given tables, or of all if the list is empty.
    Stop(Vec<String>),
    /// Pauses the incremental snapshot.
    Pause,
    /// Resumes it.
    Resume,
}

/// A SQL filter for the rows of matching tables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SnapshotCondition {
    pub(crate) table: String,
    pub(crate) sql: String,
}

impl fmt::Display for Signal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Execute { tables, conditions, is_blocking } => {
                let kind = if *is_blocking { "blocking" } else { "incremental" };
                write!(formatter, "execute-snapshot ({kind}) of {}", tables.join(","))?;
                conditions.iter().try_for_each(|SnapshotCondition { table, sql }| {
                    write!(formatter, "; {table} where {sql}")
                })
            }
            Self::Stop(tables) if tables.is_empty() => write!(formatter, "stop-snapshot"),
            Self::Stop(tables) => write!(formatter, "stop-snapshot of {}", tables.join(",")),
            Self::Pause => write!(formatter, "pause-snapshot"),
            Self::Resume => write!(formatter, "resume-snapshot"),
        }
    }
}

impl Signal {
    /// Parses a signal. Returns `None` if it is unknown or requires no action.
    pub(crate) fn read(kind: &str, data: &str) -> Option<Self> {
        let data: Json = serde_json::from_str(data).unwrap_or_default();
        let tables: Vec<String> =
            serde_json::from_value(data["data-collections"].clone()).unwrap_or_default();
        let is_blocking = data["type"].as_str().is_some_and(|kind| kind.eq_ignore_ascii_case("blocking"));
        match kind {
            "execute-snapshot" if !tables.is_empty() => {
                return Some(Self::Execute { tables, conditions: conditions(&data), is_blocking });
            }
            "stop-snapshot" => return Some(Self::Stop(tables)),
            "pause-snapshot" => return Some(Self::Pause),
            "resume-snapshot" => return Some(Self::Resume),
            "log" => tracing::info!("log signal: {}", data["message"]),
            // Debezium's own watermarks.
            "snapshot-window-open" | "snapshot-window-close" => {}
            _ => tracing::warn!(kind, "ignoring a signal that has an unknown type or no data-collections"),
        }
        None
    }
}

/// Reads `additional-conditions`, and Debezium's older `additional-condition`, which applies to all tables.
fn conditions(data: &Json) -> Vec<SnapshotCondition> {
    let text = |value: &Json| value.as_str().map(str::to_owned).filter(|text| !text.trim().is_empty());
    let condition = |entry: &Json| {
        Some(SnapshotCondition { table: text(&entry["data-collection"])?, sql: text(&entry["filter"])? })
    };
    let of_all =
        text(&data["additional-condition"]).map(|sql| SnapshotCondition { table: ".*".to_owned(), sql });
    let entries = data["additional-conditions"].as_array().into_iter().flatten();
    entries.filter_map(condition).chain(of_all).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debezium_signals_are_parsed() {
        let data = r#"{"data-collections": ["public.a"], "type": "INCREMENTAL", "additional-conditions":
            [{"data-collection": "public.a", "filter": "id > 1"}, {"data-collection": "public.b", "filter": ""}]}"#;
        let condition = SnapshotCondition { table: "public.a".to_owned(), sql: "id > 1".to_owned() };
        let tables = vec!["public.a".to_owned()];
        let execute =
            Signal::Execute { tables: tables.clone(), conditions: vec![condition], is_blocking: false };
        assert_eq!(Signal::read("execute-snapshot", data), Some(execute));
        assert_eq!(Signal::read("stop-snapshot", data), Some(Signal::Stop(tables)));
        assert_eq!(Signal::read("stop-snapshot", ""), Some(Signal::Stop(Vec::new())));
        assert_eq!(Signal::read("pause-snapshot", "{}"), Some(Signal::Pause));
        for (kind, data) in [("execute-snapshot", "{}"), ("log", "{\"message\": 1}"), ("dance", data)] {
            assert_eq!(Signal::read(kind, data), None, "{kind}");
        }
    }
}
