//! A backlog that is joined with a captured table sees each row as of the record's timestamp.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tidemill_streams::prelude::*;
use tidemill_testkit::wait_for;

use crate::cluster::Cluster;

const CUSTOMERS: usize = 20;

#[derive(Clone, Serialize, Deserialize)]
struct Customer {
    name: String,
}

fn join(builder: &StreamsBuilder) -> KTable<String, Customer> {
    let orders = builder.stream("orders", Consumed::with(string(), string()));
    let customers: KTable<String, Customer> =
        builder.cdc_table_with_key("customers", &CdcFormat::schemaless_json(), "customers", string());
    let compare = |expected: &String, found: Option<&Customer>| match found {
        Some(customer) if customer.name == *expected => "right".to_owned(),
        _ => format!("{:?} instead of {expected}", found.map(|customer| &customer.name)),
    };
    orders
        .left_join_table(&customers, compare, Joined::inherited())
        .to("verdicts", Produced::with(string(), string()));
    customers
}

fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    join(&builder);
    builder.build().unwrap()
}

/// Renames every customer in each round, and then places an order with that name.
fn assert_replay_is_right(topology: &Topology, rounds: usize, configure: fn(StreamsConfig) -> StreamsConfig) {
    let cluster = Cluster::start();
    for (topic, partitions) in [("customers", 3), ("orders", 4), ("cards", 2), ("verdicts", 1)] {
        cluster.create_topic(topic, partitions);
    }
    let ids = Vec::from_iter((0..CUSTOMERS).map(|id| format!("c{id}")));
    let keys = Vec::from_iter(ids.iter().map(|id| json!({ "id": id }).to_string()));
    for time in (1..).step_by(10).take(rounds) {
        let name = format!("name at {time}");
        let event = json!({ "op": "u", "after": { "name": name } }).to_string();
        cluster.produce_keyed("customers", keys.iter().map(|key| (Some(&**key), &*event, time)));
        cluster.produce_keyed("orders", ids.iter().map(|id| (Some(&**id), &*name, time + 1)));
    }
    let config = configure(cluster.config("shop", &cluster.state_dir("one")));
    let _application = cluster.start_application(topology, &config);
    wait_for("all orders", || cluster.read_all("verdicts").len(), |count| *count >= rounds * CUSTOMERS);
    for (_, verdict, _) in cluster.read_all("verdicts") {
        assert_eq!(String::from_utf8(verdict.unwrap()).unwrap(), "right");
    }
}

#[test]
fn one_thread_replays_in_timestamp_order() {
    assert_replay_is_right(&topology(), 5, |config| config);
    assert_replay_is_right(&topology(), 5, StreamsConfig::exactly_once);
}

#[test]
fn two_threads_load_a_snapshot_before_later_records() {
    assert_replay_is_right(&topology(), 1, |config| StreamsConfig { threads: 2, ..config.exactly_once() });
}

#[test]
fn two_threads_without_drift_replay_in_timestamp_order() {
    assert_replay_is_right(&topology(), 5, |mut config| {
        config.client_properties.insert("tidemill.task.alignment.drift.ms".to_owned(), "0".to_owned());
        StreamsConfig { threads: 2, ..config.exactly_once() }
    });
}

#[test]
fn a_table_in_a_foreign_key_join_is_awaited_too() {
    let builder = StreamsBuilder::new();
    let customers = join(&builder);
    let cards = builder.table("cards", Consumed::with(string(), string()), Materialized::named("cards"));
    let owners = Materialized::named("owners").value_serde(string());
    cards.join_by_foreign_key(&customers, |_, id| Some(id.clone()), |_, owner| owner.name.clone(), owners);
    let commits_rarely = |config: StreamsConfig| StreamsConfig {
        commit_interval: Duration::from_secs(2),
        ..config.exactly_once()
    };
    assert_replay_is_right(&builder.build().unwrap(), 5, commits_rarely);
}
