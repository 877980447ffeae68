//! Builds the topologies for the recorded Kafka Streams cases in `stream_joins.json`.

use tidemill_streams::{StreamJoined, StreamsBuilder};

use super::case::Params;
use super::functions::{letter, pair};
use super::shorthand::{join_windows, out, stream, texts};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let left = || stream(builder, "left");
    let right = || stream(builder, "right");
    let windows = join_windows(params);
    match name {
        "stream_join" => {
            let joined = StreamJoined::inherited();
            out(&left().join(&right(), |left, right| pair(left, right), windows, joined));
        }
        "stream_left_join" => {
            let joined = StreamJoined::inherited();
            out(&left().left_join(&right(), |left, right| pair(left, right), windows, joined));
        }
        "stream_outer_join" => {
            let joined = StreamJoined::inherited();
            out(&left().outer_join(&right(), |left, right| pair(left, right), windows, joined));
        }
        "stream_join_new_keys" => {
            let left = left().select_key(|_, value| letter(value));
            let right = right().select_key(|_, value| letter(value));
            let joined = StreamJoined::with(texts(), texts(), texts());
            let pairs = left.left_join(&right, |left, right| pair(left, right), windows, joined);
            // Joiners are not given the key.
            out(&pairs.map_values_with_key(|key, joined| pair(key, joined)));
        }
        "stream_self_join" => {
            let input = stream(builder, "input");
            let joined = StreamJoined::inherited();
            out(&input.join(&input, |left, right| pair(left, right), windows, joined));
        }
        _ => return false,
    }
    true
}
