//! Local state whose checkpoint no longer fits its changelog is restored from the start.

use tidemill_streams::prelude::*;
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const CHANGELOG: &str = "shop-customers-changelog";

/// Runs `instance` until it has stored a new customer, and returns the keys of all customers.
fn add_customer(cluster: &Cluster, instance: &str, tables: &[&str], key: &str) -> Vec<String> {
    let builder = StreamsBuilder::new();
    for table in tables {
        drop(builder.table(table, Consumed::with(string(), string()), Materialized::named(table)));
    }
    let config =
        StreamsConfig { static_membership: false, ..cluster.config("shop", &cluster.state_dir(instance)) };
    let application = cluster.start_application(&builder.build().unwrap(), &config);
    cluster.produce_keyed("customers", [(Some(key), "row", 1)]);
    let store = application.key_value_store::<String, String>("customers").unwrap();
    let keys = || Vec::from_iter(store.all(9).unwrap_or_default().into_iter().map(|entry| entry.key));
    wait_for("the customer", keys, |keys| keys.contains(&key.to_owned()));
    let keys = keys();
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    keys
}

/// Leaves the customer `a` only in the local state of the instance `one`.
fn cluster_without_changelog() -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("customers", 1);
    cluster.create_topic("products", 1);
    add_customer(&cluster, "one", &["customers"], "a");
    let admin = cluster.admin();
    admin.delete_topics(&[CHANGELOG]).unwrap();
    wait_for("the deletion", || admin.has_had_records(CHANGELOG).ok(), |found| *found == Some(None));
    cluster
}

#[test]
fn state_of_a_replaced_changelog_is_discarded() {
    let cluster = cluster_without_changelog();
    add_customer(&cluster, "two", &["customers"], "b");
    assert_eq!(add_customer(&cluster, "one", &["customers"], "c"), ["b", "c"]);
}

#[test]
fn a_store_that_returns_to_its_task_is_discarded() {
    let cluster = cluster_without_changelog();
    // Without the saved id, the new changelog passes for one whose tombstone of `a` has expired.
    std::fs::remove_file(cluster.state_dir("one").join("shop/changelog-ids")).unwrap();
    add_customer(&cluster, "one", &["products", "customers"], "b");
    assert_eq!(add_customer(&cluster, "one", &["customers"], "c"), ["b", "c"]);
}
