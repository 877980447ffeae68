//! What the rows of the table of signals ask for (`signal.data.collection`), in the words of Debezium.
//!
//! ```text
//! id  type               data
//! 1   execute-snapshot   {"data-collections": ["public.orders"], "type": "incremental",
//!                         "additional-conditions": [{"data-collection": "public.orders", "filter": "total > 9"}]}
//! 2   stop-snapshot      {"data-collections": ["public.orders"]}
//! ```

use serde_json::Value as Json;

/// Something that is asked for. Tables are patterns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Signal {
    /// To read the rows of tables: between changes, or all at one moment, while changes wait.
    Execute { tables: Vec<String>, conditions: Vec<Condition>, is_blocking: bool },
    /// To read the rows of tables no more; of all if none is named.
    Stop(Vec<String>),
    /// To read no rows for the moment.
    Pause,
    /// To go on.
    Resume,
}

/// SQL that holds for the rows that are asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Condition {
    pub(crate) table: String,
    pub(crate) sql: String,
}

impl Signal {
    /// Reads a signal. One that asks for nothing, or for something that is not known, is none.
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
            "log" => tracing::info!("a signal says: {}", data["message"]),
            // Debezium writes them for itself.
            "snapshot-window-open" | "snapshot-window-close" => {}
            _ => tracing::warn!(kind, "a signal is not known, or names no data-collections"),
        }
        None
    }
}

/// Earlier versions had one condition for all tables.
fn conditions(data: &Json) -> Vec<Condition> {
    let text = |value: &Json| value.as_str().map(str::to_owned).filter(|text| !text.trim().is_empty());
    let condition = |entry: &Json| {
        Some(Condition { table: text(&entry["data-collection"])?, sql: text(&entry["filter"])? })
    };
    let of_all = text(&data["additional-condition"]).map(|sql| Condition { table: ".*".to_owned(), sql });
    let entries = data["additional-conditions"].as_array().into_iter().flatten();
    entries.filter_map(condition).chain(of_all).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_read_in_the_words_of_debezium() {
        let data = r#"{"data-collections": ["public.a"], "type": "INCREMENTAL", "additional-conditions":
            [{"data-collection": "public.a", "filter": "id > 1"}, {"data-collection": "public.b", "filter": ""}]}"#;
        let condition = Condition { table: "public.a".to_owned(), sql: "id > 1".to_owned() };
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
