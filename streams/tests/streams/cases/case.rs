//! Parses the recorded Kafka Streams cases; `tests/cases/README.md` describes their format.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use tidemill_streams::Emission;

use super::functions::Text;

/// A topology, its input records, and the output that Kafka Streams produced.
#[derive(Clone)]
pub(super) struct Case {
    pub(super) name: String,
    pub(super) topology: String,
    pub(super) params: Params,
    pub(super) emission: Emission,
    pub(super) input: Vec<TextRecord>,
    /// The expected outcome after each record.
    pub(super) expected: Vec<Outcome>,
}

/// The output after a record, or the error with which the application failed.
pub(super) type Outcome = Result<Vec<TextRecord>, String>;

/// A record with a nullable string key and value.
#[derive(Clone, PartialEq)]
pub(super) struct TextRecord {
    pub(super) topic: String,
    pub(super) key: Text,
    pub(super) value: Text,
    pub(super) timestamp: i64,
}

/// Prints as `topic/key:value@timestamp`, with `~` for null.
impl fmt::Display for TextRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic, key, value, timestamp } = self;
        let key = key.as_deref().unwrap_or("~");
        let value = value.as_deref().unwrap_or("~");
        write!(formatter, "{topic}/{key}:{value}@{timestamp}")
    }
}

/// The parameters of a topology.
#[derive(Clone)]
pub(super) struct Params(Value);

impl Params {
    /// Returns a parameter that is a number.
    pub(super) fn number(&self, name: &str) -> u64 {
        self.0[name].as_u64().unwrap_or_else(|| panic!("the case has no number {name}"))
    }

    /// Returns a numeric parameter that may be negative.
    pub(super) fn signed(&self, name: &str) -> i64 {
        self.0[name].as_i64().unwrap_or_else(|| panic!("the case has no number {name}"))
    }

    /// Returns a parameter that is a number of milliseconds.
    pub(super) fn ms(&self, name: &str) -> Duration {
        Duration::from_millis(self.number(name))
    }

    /// Returns whether a parameter exists and equals this string.
    pub(super) fn is(&self, name: &str, word: &str) -> bool {
        self.0[name].as_str() == Some(word)
    }

    /// Returns a string parameter.
    pub(super) fn word(&self, name: &str) -> &str {
        self.0[name].as_str().unwrap_or_else(|| panic!("the case has no word {name}"))
    }
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases")
}

/// Returns the names of all files of cases, without `.json`.
pub(super) fn areas() -> Vec<String> {
    let files = fs::read_dir(folder()).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    files.filter_map(|name| name.strip_suffix(".json").map(str::to_owned)).collect()
}

/// Returns the cases of a file.
pub(super) fn read(area: &str) -> Vec<Case> {
    let text = fs::read_to_string(folder().join(format!("{area}.json"))).unwrap();
    let file: Value = serde_json::from_str(&text).unwrap();
    list(&file["cases"]).iter().flat_map(cases).collect()
}

/// Returns the case, and a variant with caching if it is marked `same_with_caching`.
fn cases(case: &Value) -> Vec<Case> {
    let mut expected: Vec<Outcome> =
        list(&case["expected"]).iter().map(|answer| Ok(records(answer))).collect();
    expected.extend(case["fails"].as_str().map(|failure| Err(failure.to_owned())));
    let is_cached = case["caching"].as_bool().unwrap();
    let read = Case {
        name: case["name"].as_str().unwrap().to_owned(),
        topology: case["topology"].as_str().unwrap().to_owned(),
        params: Params(case["params"].clone()),
        emission: if is_cached { Emission::Coalesced } else { Emission::EveryUpdate },
        input: records(&case["input"]),
        expected,
    };
    assert_eq!(read.input.len(), read.expected.len(), "{}: a record without an answer", read.name);
    if case["same_with_caching"].as_bool() != Some(true) {
        return vec![read];
    }
    let name = format!("{}, cached", read.name);
    let cached = Case { name, emission: Emission::Coalesced, ..read.clone() };
    vec![read, cached]
}

fn records(value: &Value) -> Vec<TextRecord> {
    let record = |record: &Value| {
        let text = |part: &str| record[part].as_str().map(str::to_owned);
        TextRecord {
            topic: text("topic").unwrap_or_else(|| "output".to_owned()),
            key: text("key"),
            value: text("value"),
            timestamp: record["ts"].as_i64().unwrap(),
        }
    };
    list(value).iter().map(record).collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}
