//! Builds the topologies for the recorded Kafka Streams cases in `foreign_key_joins.json`.

use tidemill_streams::serde::string;
use tidemill_streams::{Grouped, Materialized, StreamsBuilder};

use super::case::Params;
use super::functions::{AsText, Text, letter, pair};
use super::shorthand::{aggregated, out_table, table, texts, versioned_table};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let left = || table(builder, "left");
    let right = || table(builder, "right");
    let versioned = |topic: &str| versioned_table(builder, topic, params);
    let values = || Materialized::with(string());
    match name {
        "foreign_key_join" => out_table(&left().join_by_foreign_key(
            &right(),
            foreign_key,
            |left, right| pair(left, right),
            values(),
        )),
        "foreign_key_left_join" => out_table(&left().left_join_by_foreign_key(
            &right(),
            foreign_key,
            |left, right| pair(left, right),
            values(),
        )),
        "foreign_key_left_join_materialized" => out_table(&left().left_join_by_foreign_key(
            &right(),
            foreign_key,
            |left, right| pair(left, right),
            Materialized::named("store").value_serde(string()),
        )),
        "foreign_key_join_by_key_and_value" => out_table(&left().join_by_foreign_key(
            &right(),
            |key, value| {
                if key.as_deref() == Some("a") { Some(Some("x".to_owned())) } else { foreign_key(key, value) }
            },
            |left, right| pair(left, right),
            values(),
        )),
        "foreign_key_join_versioned" => out_table(&versioned("left").join_by_foreign_key(
            &versioned("right"),
            foreign_key,
            |left, right| pair(left, right),
            values(),
        )),
        "foreign_key_left_join_versioned" => out_table(&versioned("left").left_join_by_foreign_key(
            &versioned("right"),
            foreign_key,
            |left, right| pair(left, right),
            values(),
        )),
        "foreign_key_join_then_group" => {
            let referred =
                left().join_by_foreign_key(&right(), foreign_key, |_, right| right.clone(), values());
            let by_letter =
                referred.group_by(|key, value| (letter(value), key.clone()), Grouped::with(texts(), texts()));
            out_table(&aggregated(&by_letter));
        }
        _ => return false,
    }
    true
}

/// Returns the key that a value refers to: its letter, if it has one.
fn foreign_key<K, V: AsText>(_key: &K, value: &V) -> Option<Text> {
    letter(value).map(Some)
}
