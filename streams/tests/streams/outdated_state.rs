//! Local state is restored from the start if its checkpoint no longer fits its changelog, and kept otherwise.

use tidemill_client::TopicPartition;
use tidemill_streams::prelude::*;
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const CHANGELOG: &str = "shop-customers-changelog";

type Define = fn(&StreamsBuilder);

fn table(builder: &StreamsBuilder, topic: &str, store: Materialized<String>) {
    builder
        .stream(topic, Consumed::with(string(), string()))
        .group_by_key(Grouped::inherited())
        .reduce(|old, _| old, store);
}

fn customers(builder: &StreamsBuilder) {
    table(builder, "customers", Materialized::named("customers"));
}

fn in_memory(builder: &StreamsBuilder) {
    table(builder, "customers", Materialized::named("customers").in_memory());
}

fn renumbered(builder: &StreamsBuilder) {
    table(builder, "products", Materialized::named("products"));
    customers(builder);
}

fn start(cluster: &Cluster, instance: &str, define: Define) -> Application {
    let builder = StreamsBuilder::new();
    define(&builder);
    let config =
        StreamsConfig { static_membership: false, ..cluster.config("shop", &cluster.state_dir(instance)) };
    cluster.start_application(&builder.build().unwrap(), &config)
}

fn keys_of(application: &Application, store: &str) -> Vec<String> {
    let entries = application.key_value_store::<String, String>(store).unwrap().all(9).unwrap();
    entries.into_iter().map(|entry| entry.key).collect()
}

/// Runs `instance` until it has stored a new customer, and returns the keys of all customers.
fn add_customer(cluster: &Cluster, instance: &str, define: Define, key: &str) -> Vec<String> {
    let application = start(cluster, instance, define);
    cluster.produce_keyed("customers", [(Some(key), "row", 1)]);
    wait_for("the customer", || keys_of(&application, "customers"), |keys| keys.contains(&key.to_owned()));
    let keys = keys_of(&application, "customers");
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    keys
}

/// Returns a cluster on which the instance `one` has stored the customer `a`.
fn deployed(define: Define) -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("customers", 1);
    cluster.create_topic("products", 1);
    add_customer(&cluster, "one", define, "a");
    cluster
}

fn delete_changelog(cluster: &Cluster) {
    let admin = cluster.admin();
    admin.delete_topics(&[CHANGELOG]).unwrap();
    wait_for("the deletion", || admin.has_had_records(CHANGELOG).ok(), |found| *found == Some(None));
}

/// Leaves `a` only in the local state, as after its tombstone or its record has expired.
fn deployed_with_expired_changelog() -> Cluster {
    let cluster = deployed(|builder| {
        let policy = &[("cleanup.policy", "compact,delete"), ("retention.ms", "-1")];
        table(builder, "customers", Materialized::named("customers").logging_enabled(policy));
    });
    let deleted = cluster.admin().delete_records(&[(TopicPartition::new(CHANGELOG, 0), 1)].into()).unwrap();
    assert!(deleted.into_iter().all(|(_, result)| result.is_ok()));
    cluster
}

#[test]
fn state_of_a_replaced_changelog_is_discarded() {
    let cluster = deployed(customers);
    delete_changelog(&cluster);
    add_customer(&cluster, "two", customers, "b");
    assert_eq!(add_customer(&cluster, "one", customers, "c"), ["b", "c"]);
}

#[test]
fn a_store_without_a_changelog_is_discarded_with_its_task() {
    let with_unlogged: Define = |builder| {
        customers(builder);
        table(builder, "customers", Materialized::named("seen").logging_disabled());
    };
    let cluster = deployed(with_unlogged);
    assert_eq!(keys_of(&start(&cluster, "one", with_unlogged), "seen"), ["a"]);
    delete_changelog(&cluster);
    assert_eq!(keys_of(&start(&cluster, "one", with_unlogged), "seen"), [""; 0]);
}

#[test]
fn a_store_that_has_changed_elsewhere_is_restored_from_the_start() {
    for elsewhere in [in_memory, renumbered] {
        let cluster = deployed_with_expired_changelog();
        add_customer(&cluster, "one", elsewhere, "b");
        assert_eq!(add_customer(&cluster, "one", customers, "c"), ["b", "c"]);
    }
}

#[test]
fn readded_store_keeps_its_complete_local_state() {
    let cluster = deployed_with_expired_changelog();
    drop(start(&cluster, "one", renumbered));
    assert_eq!(add_customer(&cluster, "one", customers, "c"), ["a", "c"]);
}

#[test]
fn a_store_may_change_its_kind_with_a_new_changelog() {
    let cluster = deployed(customers);
    delete_changelog(&cluster);
    let application = start(&cluster, "one", |builder| {
        let customers = builder.stream("customers", Consumed::with(string(), string()));
        let minutes = TimeWindows::of_size(std::time::Duration::from_secs(60));
        customers
            .group_by_key(Grouped::inherited())
            .windowed_by(minutes)
            .count(Materialized::named("customers"));
    });
    let counts = application.window_store::<String, i64>("customers").unwrap();
    cluster.produce_keyed("customers", [(Some("a"), "row", 1)]);
    let found =
        wait_for("the count", || counts.fetch(&"a".to_owned(), 0, 9, 9).unwrap(), |found| !found.is_empty());
    assert_eq!(Vec::from_iter(found.iter().map(|window| window.value)), [1]);
}
