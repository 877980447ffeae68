//! Changes that are made while an instance still runs.

use tidemill_streams::prelude::*;
use tidemill_testkit::{TIMEOUT, wait_for};

use super::{Define, Deployments, Total, count_by};

#[test]
fn an_instance_fails_after_an_internal_topic_is_deleted_or_replaced() {
    let deployments = Deployments::new();
    let admin = deployments.cluster.admin();
    let applications = ["shop", "other"].map(|id| {
        let application = deployments.start(id, count_by::<Total>, "fail").unwrap();
        let committed = || admin.list_group_offsets(id, None).unwrap().values().map(|next| next.offset).sum();
        wait_for("the commit", committed, |sum: &i64| *sum == 4);
        application
    });
    deployments.delete_changelog();
    deployments.cluster.create_topic("shop-state-changelog", 2);
    admin.delete_topics(&["other-by-repartition"]).unwrap();
    for (application, topic) in applications.iter().zip(["shop-state-changelog", "other-by-repartition"]) {
        assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
        let failure = application.failure().unwrap().to_string();
        assert!(failure.contains(topic) && failure.contains("was deleted"), "{failure}");
    }
}

#[test]
fn a_repartition_topic_changes_its_serde_only_while_no_instance_runs() {
    fn repartition(builder: &StreamsBuilder, values: impl tidemill_streams::serde::Serde<String>) {
        let orders = builder.stream("returns", Consumed::with(string(), string()));
        orders.repartition(Repartitioned::with(string(), values).named("by")).for_each(|_, _| {});
    }
    let as_json: Define = |builder| repartition(builder, json());
    let deployments = Deployments::new();
    let old = deployments.start("shop", |builder| repartition(builder, string()), "fail").unwrap();
    assert_eq!(old.wait_until_running(TIMEOUT), ApplicationState::Running);
    let error = deployments.start("shop", as_json, "fail").err().unwrap().to_string();
    assert!(error.contains("by-repartition would be misread") && error.contains("stop them"), "{error}");
    assert_eq!(old.close(TIMEOUT), ApplicationState::Stopped);
    assert_eq!(deployments.warnings("shop", as_json), "");
}

#[test]
fn records_that_reach_a_removed_repartition_topic_during_a_rolling_redeploy_are_reported() {
    let deployments = Deployments::new();
    deployments.deploy("shop", count_by::<Total>);
    let old = deployments.start("shop", count_by::<Total>, "fail").unwrap();
    assert_eq!(old.wait_until_running(TIMEOUT), ApplicationState::Running);
    let stateless: Define =
        |builder| builder.stream("orders", Consumed::with(string(), string())).for_each(|_, _| {});
    assert!(!deployments.warnings("shop", stateless).contains("by-repartition"));
    assert_eq!(old.close(TIMEOUT), ApplicationState::Stopped);
    deployments.cluster.produce_keyed("shop-by-repartition", [(Some("{}"), "tea", 3)]);
    assert!(deployments.warnings("shop", stateless).contains("by-repartition has unprocessed records"));
}
