//! Matches orders with payments: a windowed stream-stream left join that accepts out-of-order records.
//!
//! An order that is paid within an hour is shipped. An unpaid order is reported when stream time passes the
//! end of its join window plus the grace period.

use std::time::Duration;

use tidemill_streams::serde::string;
use tidemill_streams::{
    Consumed, JoinWindows, Produced, StreamJoined, StreamsBuilder, Topology, TopologyError,
};

/// The orders topic. The key is the order number, and the value describes the order.
pub const ORDERS: &str = "shop-orders";
/// The payments topic, co-partitioned with the orders. The key is the order number, and the value is the
/// payment method.
pub const PAYMENTS: &str = "shop-payments";
/// Topic of paid orders.
pub const SHIPMENTS: &str = "shop-shipments";
/// Topic of orders that were not paid in time.
pub const REMINDERS: &str = "shop-reminders";
/// The maximum time between an order and its payment, in either direction.
pub const TIME_TO_PAY: Duration = Duration::from_secs(3600);
/// The grace period for out-of-order records.
pub const GRACE: Duration = Duration::from_secs(300);

/// Returns the topology.
///
/// # Errors
/// [`TopologyError`] only if the example is modified into an invalid topology.
pub fn topology() -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let payments = builder.stream(PAYMENTS, Consumed::with(string(), string()));
    let matched = builder.stream(ORDERS, Consumed::with(string(), string())).left_join(
        &payments,
        |order: &String, payment: Option<&String>| (order.clone(), payment.cloned()),
        JoinWindows::of_time_difference(TIME_TO_PAY).grace(GRACE),
        StreamJoined::inherited(),
    );
    let shipped =
        |(order, payment): (String, Option<String>)| payment.map(|how| format!("{order}, paid by {how}"));
    matched.flat_map_values(shipped).to(SHIPMENTS, Produced::with(string(), string()));
    let is_open = |_: &String, (_, payment): &(String, Option<String>)| payment.is_none();
    matched.filter(is_open).map_values(|(order, _)| order).to(REMINDERS, Produced::with(string(), string()));
    builder.build()
}
