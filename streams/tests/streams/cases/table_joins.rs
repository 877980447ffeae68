//! Builds the topologies for the recorded Kafka Streams cases in `table_joins.json`.

use tidemill_streams::serde::string;
use tidemill_streams::{Materialized, StreamsBuilder};

use super::case::Params;
use super::functions::{even, pair};
use super::shorthand::{aggregated, by_letter, out_table, table};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, _params: &Params, builder: &StreamsBuilder) -> bool {
    let left = || table(builder, "left");
    let right = || table(builder, "right");
    let store = || Materialized::named("store").value_serde(string());
    match name {
        "table_join" => out_table(&left().join(&right(), |left, right| pair(left, right))),
        "table_left_join" => out_table(&left().left_join(&right(), |left, right| pair(left, right))),
        "table_outer_join" => out_table(&left().outer_join(&right(), |left, right| pair(left, right))),
        "table_join_materialized" => {
            out_table(&left().join_materialized(&right(), |left, right| pair(left, right), store()));
        }
        "table_left_join_materialized" => {
            out_table(&left().left_join_materialized(&right(), |left, right| pair(left, right), store()));
        }
        "table_outer_join_materialized" => {
            out_table(&left().outer_join_materialized(&right(), |left, right| pair(left, right), store()));
        }
        "table_outer_join_then_group" => {
            let either = left().outer_join(&right(), |left, right| left.or(right).cloned());
            out_table(&aggregated(&by_letter(&either)));
        }
        "self_join" => {
            let input = table(builder, "input");
            out_table(&input.join(&input, |left, right| pair(left, right)));
        }
        "outer_join_with_own_filter" => {
            let input = table(builder, "input");
            let filtered = input.filter(|_, value| even(value));
            out_table(&input.outer_join(&filtered, |left, right| pair(left, right)));
        }
        _ => return build_chain(name, builder),
    }
    true
}

/// Adds a join with the result of another.
fn build_chain(name: &str, builder: &StreamsBuilder) -> bool {
    let left = table(builder, "left");
    let right = table(builder, "right");
    let third = table(builder, "third");
    match name {
        "chain_join_join" => {
            let pairs = left.join(&right, |left, right| pair(left, right));
            out_table(&pairs.join(&third, |left, right| pair(left, right)));
        }
        "chain_left_left" => {
            let pairs = left.left_join(&right, |left, right| pair(left, right));
            out_table(&pairs.left_join(&third, |left, right| pair(left, right)));
        }
        "chain_outer_outer" => {
            let pairs = left.outer_join(&right, |left, right| pair(left, right));
            out_table(&pairs.outer_join(&third, |left, right| pair(left, right)));
        }
        "chain_join_outer" => {
            let pairs = left.join(&right, |left, right| pair(left, right));
            out_table(&pairs.outer_join(&third, |left, right| pair(left, right)));
        }
        "chain_outer_join" => {
            let pairs = left.outer_join(&right, |left, right| pair(left, right));
            out_table(&pairs.join(&third, |left, right| pair(left, right)));
        }
        "chain_left_of_joined" => {
            let pairs = right.join(&third, |left, right| pair(left, right));
            out_table(&left.left_join(&pairs, |left, right| pair(left, right)));
        }
        _ => return false,
    }
    true
}
