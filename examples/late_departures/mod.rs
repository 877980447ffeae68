//! Counts late departures by airline and aircraft manufacturer: a stream joined with two tables.
//!
//! Airlines are few, so they are a global table, replicated to every instance. Planes are many, so they are a
//! partitioned table, and flights are repartitioned by tail number for that join.

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Consumed, Grouped, Joined, Materialized, Produced, StreamsBuilder, Topology, TopologyError,
};

/// The flights topic. The key is ignored, and the value is a line of nycflights13's `flights.csv`.
pub const FLIGHTS: &str = "scheduled-flights";
/// The airlines topic. The key is the carrier code, such as `UA`, and the value is the name.
pub const AIRLINES: &str = "airlines";
/// The planes topic. The key is the tail number, and the value is the manufacturer.
pub const PLANES: &str = "planes";
/// The output topic. The key is the airline and manufacturer, and the value is the running count of late
/// departures.
pub const LATE_DEPARTURES: &str = "late-departures";
/// A departure is late if its delay exceeds this.
const MAX_DELAY_MINUTES: i64 = 15;
const DELAY_COLUMN: usize = 5;
const AIRLINE_COLUMN: usize = 9;
const TAIL_NUMBER_COLUMN: usize = 11;

/// Returns the tail number and airline of a late flight, and `None` for other lines, including the header.
fn late_flight(line: &str) -> Option<(String, String)> {
    let columns: Vec<&str> = line.split(',').collect();
    let column = |number: usize| columns.get(number).copied();
    let delay_minutes: i64 = column(DELAY_COLUMN)?.parse().ok()?;
    let flight = (column(TAIL_NUMBER_COLUMN)?.to_owned(), column(AIRLINE_COLUMN)?.to_owned());
    (delay_minutes > MAX_DELAY_MINUTES).then_some(flight)
}

/// Builds the topology. Flights with an unknown plane or airline are dropped.
///
/// # Errors
/// [`TopologyError`] only if the example is modified into an invalid topology.
pub fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let airlines =
        builder.global_table(AIRLINES, Consumed::with(string(), string()), Materialized::named("airlines"));
    let planes = builder.table(PLANES, Consumed::with(string(), string()), Materialized::named("planes"));
    builder
        .stream(FLIGHTS, Consumed::keyless(string()))
        .flat_map(|(), line| late_flight(&line))
        .join_table(
            &planes,
            |airline, maker| (airline.clone(), maker.clone()),
            Joined::with(string(), string()).named("flights-by-plane"),
        )
        .join_global(
            &airlines,
            |_, (airline, _)| airline.clone(),
            |(_, maker), airline| format!("{airline}, {maker}"),
        )
        .group_by(|_, late| late.clone(), Grouped::with(string(), string()).named("flights-by-airline"))
        .count(Materialized::named("late-departures"))
        .to_stream()
        .to(LATE_DEPARTURES, Produced::with(string(), nullable(i64())));
    builder.build()
}
