//! Changes of the joins between two tables.

use tidemill_streams::prelude::*;
use tidemill_streams::serde::i64;
use tidemill_streams::topology_topic;

use super::{Define, Deployments, assert_rejected};

fn tables(builder: &StreamsBuilder) -> [KTable<String, String>; 2] {
    ["orders", "returns"]
        .map(|topic| builder.table(topic, Consumed::with(string(), string()), Materialized::named(topic)))
}

fn join_result() -> Materialized<i64> {
    Materialized::named("state").value_serde(i64())
}

fn left_join(builder: &StreamsBuilder) {
    let [orders, returns] = tables(builder);
    orders.left_join_materialized(&returns, |_, _| 1, join_result());
}

fn foreign_key_join(builder: &StreamsBuilder, name: &str) {
    let [orders, returns] = tables(builder);
    orders.named(name).join_by_foreign_key(&returns, |_, item| Some(item.clone()), |_, _| 1, join_result());
}

#[test]
fn a_join_keeps_its_type_and_its_subscriptions() {
    let outer_join: Define = |builder| {
        let [orders, returns] = tables(builder);
        orders.outer_join_materialized(&returns, |_, _| 1, join_result());
    };
    let left_by_item: Define = |builder| {
        let [orders, returns] = tables(builder);
        orders.named("by").left_join_by_foreign_key(
            &returns,
            |_, item| Some(item.clone()),
            |_, _| 1,
            join_result(),
        );
    };
    let inner_by_item: Define = |builder| foreign_key_join(builder, "by");
    assert_rejected(&[
        (left_join, outer_join, "changed from left to outer"),
        (inner_by_item, left_by_item, "changed from inner to left"),
        (
            inner_by_item,
            |builder| foreign_key_join(builder, "item"),
            "the empty store item-subscription-store",
        ),
    ]);
}

#[test]
fn topology_record_of_a_join_matches_its_fixture() {
    let deployments = Deployments::new();
    deployments.deploy("shop", left_join);
    let written = deployments.cluster.read_all(&topology_topic("shop")).remove(0).1.unwrap();
    assert_eq!(
        String::from_utf8(written).unwrap(),
        include_str!("../../fixtures/topology-1-join.json").trim_end()
    );
}

#[test]
fn a_table_operator_before_an_aggregate_cannot_be_added_or_removed() {
    fn count(table: &KTable<String, String>) {
        let by_item = |_: &String, item: &String| (item.clone(), item.clone());
        table
            .group_by(by_item, Grouped::with(string(), string()).named("by"))
            .count(Materialized::named("state"));
    }
    let plain: Define = |builder| count(&tables(builder)[0]);
    let filtered: Define = |builder| count(&tables(builder)[0].filter(|_, _| true));
    let joined: Define = |builder| {
        let [orders, returns] = tables(builder);
        count(&orders.left_join(&returns, |item, _| item.clone()));
    };
    assert_rejected(&[
        (plain, joined, "joins before it changed from none to left"),
        (joined, plain, "joins before it changed from left to none"),
        (plain, filtered, "a table filter before it was added"),
        (filtered, plain, "a table filter before it was removed"),
    ]);
}
