//! Computes the results of `data/queries.sql` from the input records, without any product code.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

const HOUR_MS: i64 = 3_600_000;
const SESSION_GAP_MS: i64 = HOUR_MS / 2;

/// The expected contents of the sink topic of one query.
pub(super) struct Sink {
    pub(super) name: &'static str,
    pub(super) is_table: bool,
    pub(super) rows: Vec<Value>,
}

struct Order<'a> {
    id: &'a str,
    customer: &'a str,
    item: &'a str,
    cents: i64,
    time_ms: i64,
}

pub(super) fn sinks(input: &[Value]) -> [Sink; 6] {
    let of_topic = |topic: &'static str| input.iter().filter(move |record| record["topic"] == topic);
    let mut orders: Vec<Order<'_>> = of_topic("orders").map(order).collect();
    orders.sort_by_key(|order| order.time_ms);
    let latest: BTreeMap<&str, Option<&str>> = of_topic("customers")
        .map(|record| (text(&record["key"]), record["value"]["city"].as_str()))
        .collect();
    let by_customer = grouped(&orders, |order| order.customer);

    let totals = by_customer.values().map(|orders| total(orders));
    let hourly = grouped(&orders, |order| (order.customer, order.time_ms / HOUR_MS * HOUR_MS));
    let hourly = hourly.iter().map(|((buyer, start_ms), orders)| {
        let total: i64 = orders.iter().map(|order| order.cents).sum();
        json!({ "BUYER": buyer, "START_MS": start_ms, "ORDERS": orders.len(), "TOTAL": total })
    });
    let visits = by_customer.values().flat_map(|orders| {
        orders.chunk_by(|previous, next| next.time_ms - previous.time_ms <= SESSION_GAP_MS).map(|visit| {
            let first = visit[0];
            let last = visit[visit.len() - 1];
            json!({
                "BUYER": first.customer, "START_MS": first.time_ms, "END_MS": last.time_ms, "ORDERS": visit.len(),
            })
        })
    });
    let cities = grouped(latest.values().flatten(), |city| **city);
    let cities = cities.iter().map(|(town, residents)| json!({ "TOWN": town, "RESIDENTS": residents.len() }));
    // No customer changes after their first order, so the latest city is also the city at the time of each order.
    let located = orders.iter().filter_map(|order| {
        let city = (*latest.get(order.customer)?)?;
        Some(json!({ "ORDER_ID": order.id, "CITY": city }))
    });
    let shipped = of_topic("shipments").filter_map(|shipment| {
        let order = orders.iter().find(|order| shipment["key"] == order.id)?;
        let is_within = (shipment["timestamp"].as_i64().unwrap() - order.time_ms).abs() <= HOUR_MS;
        let carrier = &shipment["value"]["carrier"];
        is_within.then(|| json!({ "ORDER_ID": order.id, "CENTS": order.cents, "CARRIER": carrier }))
    });
    [
        Sink { name: "TOTALS", is_table: true, rows: totals.collect() },
        Sink { name: "HOURLY", is_table: true, rows: hourly.collect() },
        Sink { name: "VISITS", is_table: true, rows: visits.collect() },
        Sink { name: "CITIES", is_table: true, rows: cities.collect() },
        Sink { name: "LOCATED", is_table: false, rows: located.collect() },
        Sink { name: "SHIPPED", is_table: false, rows: shipped.collect() },
    ]
}

fn total(orders: &[&Order<'_>]) -> Value {
    let mut cents: Vec<i64> = orders.iter().map(|order| order.cents).collect();
    let mut items: Vec<&str> = orders.iter().map(|order| order.item).collect();
    cents.sort_unstable();
    items.sort_unstable();
    let total: i64 = cents.iter().sum();
    json!({
        "BUYER": orders[0].customer,
        "ORDERS": orders.len(),
        "TOTAL": total,
        "LOWEST": cents.first(),
        "HIGHEST": cents.last(),
        "MEAN": total as f64 / orders.len() as f64,
        "TOP_TWO": cents.iter().rev().take(2).collect::<Vec<_>>(),
        "ITEM_COUNT": items.iter().collect::<BTreeSet<_>>().len(),
        "ITEMS": items,
    })
}

fn order(record: &Value) -> Order<'_> {
    Order {
        id: text(&record["key"]),
        customer: text(&record["value"]["customer"]),
        item: text(&record["value"]["item"]),
        cents: record["value"]["cents"].as_i64().unwrap(),
        time_ms: record["timestamp"].as_i64().unwrap(),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn grouped<T, K: Ord>(items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> K) -> BTreeMap<K, Vec<T>> {
    let mut groups = BTreeMap::<K, Vec<T>>::new();
    for item in items {
        groups.entry(key(&item)).or_default().push(item);
    }
    groups
}
