//! A foreign-key join converges to the join of its tables, however updates, responses and commits interleave.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_environment::{Random, SeededRandom};
use tidemill_streams::serde::{nullable, string};
use tidemill_streams::{
    CommitRule, Consumed, Emission, Materialized, Produced, Record, StreamsBuilder, TestDriverOptions,
    Topology, TopologyTestDriver,
};

type Table = BTreeMap<String, String>;

/// An order's value is the key of its customer and a version. Customer 0 stands for none.
fn customer_of(order: &str) -> Option<String> {
    Some(order[..1].to_owned()).filter(|customer| customer != "0")
}

fn joined(order: &str, customer: Option<&String>) -> String {
    format!("{order} {customer:?}")
}

fn topology(is_left: bool, emission: Emission) -> Topology {
    let builder = StreamsBuilder::new();
    let consumed = || Consumed::with(string(), string());
    let orders = builder.table("orders", consumed(), Materialized::named("orders").emission(emission));
    let customers = builder.table("customers", consumed(), Materialized::named("customers"));
    let foreign_key = |_: &String, order: &String| customer_of(order);
    let stored = Materialized::with(string());
    let result = if is_left {
        orders.left_join_by_foreign_key(
            &customers,
            foreign_key,
            |order, customer| joined(order, customer),
            stored,
        )
    } else {
        orders.join_by_foreign_key(
            &customers,
            foreign_key,
            |order, customer| joined(order, Some(customer)),
            stored,
        )
    };
    result.to_stream().to("joined", Produced::with(string(), nullable(string())));
    builder.build().unwrap()
}

fn apply(table: &mut Table, key: String, value: Option<String>) {
    match value {
        Some(value) => table.insert(key, value),
        None => table.remove(&key),
    };
}

fn run(seed: u64) {
    let mut random = SeededRandom::new(seed);
    let is_left = random.below(3) == 0;
    let emission = [Emission::Coalesced, Emission::EveryUpdate][random.below(2) as usize];
    let options = TestDriverOptions {
        emission: Emission::EveryUpdate,
        commit: CommitRule::Interval(Duration::from_secs(1)),
        ..TestDriverOptions::default()
    };
    let driver = TopologyTestDriver::with_options(&topology(is_left, emission), options).unwrap();
    let mut orders = Table::new();
    let mut customers = Table::new();
    let mut result = Table::new();
    for timestamp in 0..100 {
        let is_order = random.below(4) > 0;
        let key = (1 + random.below(2)).to_string();
        let value = (random.below(3) > 0).then(|| format!("{}-{}", random.below(4), random.below(2)));
        apply(if is_order { &mut orders } else { &mut customers }, key.clone(), value.clone());
        let input =
            driver.input_topic(if is_order { "orders" } else { "customers" }, string(), nullable(string()));
        let records = vec![Record::new(key, value, timestamp)];
        if random.below(2) == 0 { input.enqueue(records) } else { input.pipe_queued(records) }.unwrap();
        if random.below(5) > 0 {
            continue;
        }
        driver.commit().unwrap();
        for (key, value) in
            driver.output_topic("joined", string(), nullable(string())).read_key_values().unwrap()
        {
            apply(&mut result, key, value);
        }
        let expected = orders.iter().filter_map(|(key, order)| {
            let customer = customer_of(order).and_then(|customer| customers.get(&customer));
            (is_left || customer.is_some()).then(|| (key.clone(), joined(order, customer)))
        });
        assert_eq!(result, expected.collect(), "seed {seed} at {timestamp}");
    }
}

#[test]
fn the_result_equals_the_join_of_the_tables_after_each_commit() {
    (0..300).for_each(run);
}
