//! A word count.

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, Topology, TopologyError};

/// The input topic. The key is ignored, and the value is a line of text.
pub const LINES: &str = "lines";
/// The output topic. The key is the word, and the value is its running count.
pub const COUNTS: &str = "word-counts";

/// Builds the topology. Words are repartitioned, so that each word is counted by a single task.
///
/// # Errors
/// [`TopologyError`] only if the example is modified into an invalid topology.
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
