//! Fraud detection: raises an alarm for a card with too many payments in one session.
//!
//! Payments of a card belong to one session window while they are at most a minute apart. The final count is
//! known only when the window closes, so updates are suppressed until then and each session is reported once.

use std::time::Duration;

use tidemill_streams::serde::{i64, session_windowed, string};
use tidemill_streams::{
    BufferConfig, Consumed, Grouped, Materialized, Produced, SessionWindows, StreamsBuilder, Topology,
    TopologyError,
};

/// The input topic. The key is the card, and the value is the amount in cents.
pub const PAYMENTS: &str = "card-payments";
/// The output topic. The key is the card and session, and the value is the number of payments.
pub const ALARMS: &str = "card-alarms";
/// The inactivity gap that ends a session.
pub const GAP: Duration = Duration::from_secs(60);
/// The grace period for out-of-order payments.
const GRACE: Duration = Duration::from_secs(10);
/// The number of payments in one session that raises an alarm.
pub const TOO_MANY: i64 = 5;

/// Returns the topology.
///
/// # Errors
/// [`TopologyError`] only if the example is modified into an invalid topology.
pub fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    builder
        .stream(PAYMENTS, Consumed::with(string(), i64()))
        .group_by_key(Grouped::inherited())
        .windowed_by_session(SessionWindows::with_gap(GAP).grace(GRACE))
        .count(Materialized::named("payments"))
        .suppress_until_window_closes(BufferConfig::unbounded())
        .to_stream()
        .flat_map_values(|count: Option<i64>| count.filter(|count| *count >= TOO_MANY))
        .to(ALARMS, Produced::with(session_windowed(string()), i64()));
    builder.build()
}
