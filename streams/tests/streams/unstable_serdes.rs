//! Tests that results do not depend on deterministic value serialization, which a `HashMap` in JSON lacks.

use std::collections::{BTreeMap, HashMap};

use tidemill_streams::serde::{json, nullable, string};
use tidemill_streams::{ApplicationState, Consumed, Materialized, Produced, StreamsBuilder, Topology};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const ORDERS: usize = 100;

fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let tags = json::<HashMap<String, String>>();
    let orders = builder.table("orders", Consumed::with(string(), tags), Materialized::named("orders"));
    let customers =
        builder.table("customers", Consumed::with(string(), string()), Materialized::named("customers"));
    orders
        .join_by_foreign_key(
            &customers,
            |_, order| order.get("customer").cloned(),
            |_, customer| customer.clone(),
            Materialized::with(string()),
        )
        .to_stream()
        .to("joined", Produced::with(string(), nullable(string())));
    builder.build().unwrap()
}

#[test]
fn a_foreign_key_join_follows_the_right_table_after_a_restart() {
    let cluster = Cluster::start();
    ["orders", "customers", "joined"].iter().for_each(|topic| cluster.create_topic(topic, 2));
    let keys: Vec<String> = (0..ORDERS).map(|number| number.to_string()).collect();
    let order = r#"{"customer":"c","a":"1","b":"2","d":"3","e":"4"}"#;
    cluster.produce_keyed("orders", keys.iter().map(|key| (Some(key.as_str()), order, 1)));
    let config = cluster.config("joining", &cluster.state_dir("one"));
    for name in ["first", "second"] {
        let application = cluster.start_application(&topology(), &config);
        cluster.produce_keyed("customers", [(Some("c"), name, 2)]);
        let current = || {
            let last: BTreeMap<_, _> =
                cluster.read_all("joined").into_iter().map(|(key, value, _)| (key, value)).collect();
            last.values().filter(|value| value.as_deref() == Some(name.as_bytes())).count()
        };
        wait_for("every order has the customer's current name", current, |count| *count == ORDERS);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    }
}
