//! Keeps the orders, and the total of each customer's orders.

use serde::{Deserialize, Serialize};
use tidemill_streams::prelude::*;

/// The name of the input topic and of its store. The key is the id of the order.
pub const ORDERS: &str = "orders";
/// The store of the totals, by customer.
pub const TOTALS: &str = "totals";

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Order {
    pub customer: String,
    pub cents: u32,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Total {
    pub orders: i64,
    pub cents: i64,
}

impl Total {
    /// Adds an order, or with a `count` of -1 removes it.
    fn plus(self, count: i64, order: &Order) -> Self {
        Self { orders: self.orders + count, cents: self.cents + count * i64::from(order.cents) }
    }
}

pub fn topology(has_credit_limits: bool) -> Result<Topology, TopologyError> {
    let builder = StreamsBuilder::new();
    let orders = builder.table(
        ORDERS,
        Consumed::with(string(), json::<Order>()),
        Materialized::named(ORDERS).in_memory(),
    );
    let totals = orders
        .group_by(
            |_id, order| (order.customer.clone(), order.clone()),
            Grouped::with(string(), json()).named("by-customer"),
        )
        .aggregate(
            Total::default,
            |_customer, order, total| total.plus(1, order),
            |_customer, order, total| total.plus(-1, order),
            Materialized::named(TOTALS).value_serde(json()).in_memory(),
        );
    if has_credit_limits {
        let limits = builder.table(
            "credit-limits",
            Consumed::with(string(), json::<u32>()),
            Materialized::named("credit-limits").in_memory(),
        );
        totals
            .join(&limits, |total, limit| i64::from(*limit) - total.cents)
            .to_stream()
            .to("remaining-credit", Produced::with(string(), nullable(json())));
    }
    builder.build()
}
