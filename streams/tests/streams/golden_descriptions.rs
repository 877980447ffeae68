//! Checks that topology descriptions match Kafka Streams byte for byte. `tests/describe` contains its output,
//! and `SOURCES.md` there the Java topologies.
//!
//! `streams` and `tables` define the same topologies in Rust, in the same order.

mod streams;
mod tables;

use std::fmt::Write;
use std::fs;
use std::path::Path;

use tidemill_streams::serde::{Presence, Serde, SerdeError};
use tidemill_streams::{Consumed, Data, KStream, KTable, Materialized, Produced, StreamsBuilder};

/// Adds a topology.
type Dsl = fn(&StreamsBuilder);

/// Descriptions that cannot be reproduced, each with the reason.
const WITHOUT_COUNTERPART: &[(&str, &str)] =
    &[("sink_to_chosen_topic", "Java names the class that chooses the topic")];

#[test]
fn topologies_are_described_as_by_kafka_streams() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/describe");
    let mut differences = String::new();
    for (name, dsl) in streams::DESCRIBED.iter().chain(tables::DESCRIBED) {
        let plain = (format!("{name}.txt"), StreamsBuilder::new());
        let optimized = (format!("{name}_optimized.txt"), StreamsBuilder::optimized());
        for (file, builder) in [plain, optimized] {
            // An optimized topology has its own file only if its description differs.
            let own = folder.join(&file);
            let expected = if own.exists() { own } else { folder.join(format!("{name}.txt")) };
            let expected = fs::read_to_string(expected).unwrap();
            dsl(&builder);
            let got = builder.build().map_or_else(|error| error.to_string(), |topology| topology.describe());
            if got != expected {
                let _ = writeln!(differences, "\n{file}:\n{}", unified(&expected, &got));
            }
        }
    }
    assert!(differences.is_empty(), "- is Kafka Streams, + is Tidemill\n{differences}");
}

#[test]
fn every_description_of_kafka_streams_is_built_or_has_no_counterpart() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/describe");
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let mut described: Vec<String> = files
        .filter_map(|file| file.strip_suffix(".txt").map(str::to_owned))
        .filter(|name| !name.ends_with("_optimized"))
        .collect();
    described.sort_unstable();
    let built = streams::DESCRIBED.iter().chain(tables::DESCRIBED).map(|(name, _)| *name);
    let mut known: Vec<&str> = built.chain(WITHOUT_COUNTERPART.iter().map(|(name, _)| *name)).collect();
    known.sort_unstable();
    assert_eq!(described, known);
}

/// Returns a line diff: lines only in `expected` start with `-`, lines only in `got` with `+`.
fn unified(expected: &str, got: &str) -> String {
    let expected: Vec<&str> = expected.split('\n').collect();
    let got: Vec<&str> = got.split('\n').collect();
    // The length of the longest common subsequence from each pair of lines on.
    let mut common = vec![vec![0_usize; got.len() + 1]; expected.len() + 1];
    for left in (0..expected.len()).rev() {
        for right in (0..got.len()).rev() {
            common[left][right] = if expected[left] == got[right] {
                common[left + 1][right + 1] + 1
            } else {
                common[left + 1][right].max(common[left][right + 1])
            };
        }
    }
    let mut left = 0;
    let mut right = 0;
    let mut lines = Vec::new();
    while left < expected.len() || right < got.len() {
        if left < expected.len() && right < got.len() && expected[left] == got[right] {
            lines.push(format!("  {}", expected[left]));
            left += 1;
            right += 1;
        } else if right == got.len()
            || (left < expected.len() && common[left + 1][right] >= common[left][right + 1])
        {
            lines.push(format!("- {}", expected[left]));
            left += 1;
        } else {
            lines.push(format!("+ {}", got[right]));
            right += 1;
        }
    }
    lines.join("\n")
}

#[test]
fn diff_marks_removed_and_added_lines() {
    assert_eq!(unified("a\nb\nc\n", "a\nx\nc"), "  a\n- b\n+ x\n  c\n- ");
}

/// A dummy serde for any type; these topologies are never run.
struct Idle;

impl<T> Serde<T> for Idle {
    fn serialize(&self, _value: &T, _output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        Ok(Presence::Null)
    }

    fn deserialize(&self, _bytes: Option<&[u8]>) -> Result<T, SerdeError> {
        Err(SerdeError::Null { type_name: "nothing" })
    }
}

fn consumed() -> Consumed<String, String> {
    Consumed::with(Idle, Idle)
}

fn stream(builder: &StreamsBuilder, topic: &str) -> KStream<String, String> {
    builder.stream(topic, consumed())
}

fn table(builder: &StreamsBuilder, topic: &str) -> KTable<String, String> {
    builder.table(topic, consumed(), Materialized::default())
}

fn my_store<V: Data>() -> Materialized<V> {
    Materialized::named("my-store").value_serde(Idle)
}

/// Writes a stream into the topic `z`, as nearly all do.
fn to_z<K: Data, V: Data>(stream: &KStream<K, V>) {
    stream.to("z", Produced::with(Idle, Idle));
}

/// Writes the updates of a table into the topic `z`.
fn table_to_z<K: Data, V: Data>(table: &KTable<K, V>) {
    to_z(&table.to_stream());
}
