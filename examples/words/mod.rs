//! Counting words: the first program of every stream processor.

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, Topology, TopologyError};

/// Topic of the text: any key, as value a line.
pub const LINES: &str = "lines";
/// Topic of the result: key a word, value how often it was there so far.
pub const COUNTS: &str = "word-counts";

/// Returns the topology. Words are brought together in a topic of its own, so that each is counted in one place.
///
/// # Errors
/// None, unless it is changed into something that cannot be built.
pub fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    builder
        .stream(LINES, Consumed::keyless(string()))
        .flat_map_values(|line: String| {
            let words = line.split(|character: char| !character.is_alphanumeric());
            words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect::<Vec<_>>()
        })
        .group_by(|(), word| word.clone(), Grouped::with(string(), string()).named("words"))
        .count(Materialized::named("counts"))
        .to_stream()
        .to(COUNTS, Produced::with(string(), nullable(i64())));
    builder.build()
}
