//! Counts page views by region: a stream enriched by a table.
//!
//! Each view is joined with the user's current region. After a user moves, later views count for the new
//! region.

use std::time::Duration;

use tidemill_streams::serde::{i64, nullable, string, time_windowed};
use tidemill_streams::{
    Consumed, Grouped, Joined, Materialized, Produced, StreamsBuilder, TimeWindows, Topology, TopologyError,
};

/// The views topic. The key is the user, and the value is the page.
pub const VIEWS: &str = "page-views";
/// The users topic, co-partitioned with the views. The key is the user, and the value is the region.
pub const REGIONS: &str = "user-regions";
/// The output topic. The key is the region and window, and the value is the number of views.
pub const VIEWS_BY_REGION: &str = "page-views-by-region";
/// The size of the tumbling windows.
pub const WINDOW_SIZE: Duration = Duration::from_secs(60);

/// Returns the topology.
///
/// # Errors
/// [`TopologyError`] only if the example is modified into an invalid topology.
pub fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let regions = builder.table(REGIONS, Consumed::with(string(), string()), Materialized::named("regions"));
    builder
        .stream(VIEWS, Consumed::with(string(), string()))
        .left_join_table(
            &regions,
            |_page: &String, region: Option<&String>| region.cloned().unwrap_or_else(|| "unknown".to_owned()),
            Joined::inherited(),
        )
        .group_by(|_, region| region.clone(), Grouped::with(string(), string()).named("views-by-region"))
        .windowed_by(TimeWindows::of_size(WINDOW_SIZE))
        .count(Materialized::named("views"))
        .to_stream()
        .to(VIEWS_BY_REGION, Produced::with(time_windowed(string(), WINDOW_SIZE), nullable(i64())));
    builder.build()
}
