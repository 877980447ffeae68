//! A windowed aggregation of flights by airport and hour, written with the Streams DSL.

use std::time::Duration;

use tidemill_streams::serde::{parsed, string};
use tidemill_streams::{
    Consumed, Grouped, Materialized, Produced, StreamsBuilder, TimeWindows, Topology, TopologyError,
};

use super::{Flight, HourSummary};

/// The input topic. The key is ignored, and the value is a line of the CSV file.
pub const INPUT_TOPIC: &str = "flights";
/// The output topic. The key is the airport and window, and the value is a [`HourSummary`] as JSON.
pub const OUTPUT_TOPIC: &str = "flights-by-hour";
/// The name of the window store.
pub const STORE: &str = "flights-by-hour";
/// The size of the tumbling windows.
pub const WINDOW_SIZE: Duration = Duration::from_secs(3600);
/// Long enough that no record is late when a year of flights is replayed at full speed from several
/// partitions.
const GRACE: Duration = Duration::from_secs(400 * 24 * 3600);

/// Builds the topology, which repartitions flights by airport and aggregates them in hourly windows.
///
/// # Errors
/// [`TopologyError`] only if the example is modified into an invalid topology.
pub fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let lines = Consumed::keyless(string()).timestamp_extractor(|line, partition_time| {
        Flight::from_csv(&line.value).map_or(partition_time, |flight| flight.scheduled_hour_ms)
    });
    builder
        .stream(INPUT_TOPIC, lines)
        // Drops the header line.
        .flat_map_values(|line| Flight::from_csv(&line))
        .group_by(|(), flight| flight.origin.clone(), Grouped::with(string(), parsed()).named("flights-by-origin"))
        .windowed_by(TimeWindows::of_size(WINDOW_SIZE).grace(GRACE))
        .aggregate(
            HourSummary::default,
            |_, flight, summary| summary.with(flight),
            Materialized::named(STORE).value_serde(parsed()),
        )
        .to_stream()
        .to(OUTPUT_TOPIC, Produced::inherited());
    builder.build()
}
