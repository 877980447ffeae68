//! Queries whose changelog or repartition topic was deleted or created again.

use serde_json::json;
use tidemill_client::{ProducerRecord, TopicPartition};

use crate::cluster::Cluster;
use crate::expired_offsets::{
    BACKUP, DYNAMIC_MEMBERSHIP, PARTITIONED_VIEW, STREAM, VIEW, delete_topics, explain_first_query,
    log_earlier_commands, write,
};

#[test]
fn a_view_whose_state_is_deleted_stops_until_it_is_refreshed() {
    for (view, suffix) in
        [(VIEW, "-changelog"), (PARTITIONED_VIEW, "-changelog"), (PARTITIONED_VIEW, "-repartition")]
    {
        let cluster = Cluster::start();
        let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
        server.execute(&format!("{STREAM} {view}"));
        write(&cluster, 0, 1);
        server.expect("SELECT total FROM m;", &json!([[1]]));
        server.wait_for_views();
        delete_topics(&cluster, suffix);
        server.wait_for_view("ERROR", "has lost state");
        server.stop();
        write(&cluster, 0, 2);

        let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
        server.wait_for_view("ERROR", "has lost state");
        server.execute("REFRESH MATERIALIZED VIEW m;");
        server.wait_for_views();
        server.expect("SELECT total FROM m;", &json!([[3]]));
    }
}

#[test]
fn a_running_view_stops_if_its_changelog_is_created_again() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {VIEW}"));
    write(&cluster, 0, 1);
    server.expect("SELECT total FROM m;", &json!([[1]]));
    server.wait_for_views();
    let changelog = "_tidemill-sql-default_-query-VIEW_M_1-rows-changelog";
    cluster.broker.delete_topic(changelog);
    cluster.broker.create_topic(changelog, 2);
    cluster.broker.alter_topic(changelog, &[("cleanup.policy", "compact")]);
    server.wait_for_view("ERROR", changelog);
}

/// Replaces the topic whose name ends with `suffix` by an empty one, and returns its partitions.
fn recreate_topic(cluster: &Cluster, suffix: &str, policy: &str) -> Vec<TopicPartition> {
    let topics = cluster.broker.admin().list_topics().unwrap();
    let topic = topics.iter().find(|topic| topic.name.ends_with(suffix)).unwrap();
    let count = topic.partitions.len().try_into().unwrap();
    cluster.broker.delete_topic(&topic.name);
    cluster.broker.create_topic(&topic.name, count);
    cluster.broker.alter_topic(&topic.name, &[("cleanup.policy", policy)]);
    (0..count).map(|partition| TopicPartition::new(&*topic.name, partition)).collect()
}

#[test]
fn a_view_stops_if_its_recreated_changelog_has_records() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    server.execute(&format!("{STREAM} {VIEW}"));
    write(&cluster, 0, 1);
    server.expect("SELECT total FROM m;", &json!([[1]]));
    server.stop();
    for TopicPartition { topic, partition } in recreate_topic(&cluster, "-rows-changelog", "compact") {
        cluster.write_all((0..10).map(|_| ProducerRecord::new(&*topic).partition(partition).key("b")));
    }
    cluster.server_with("b", &[DYNAMIC_MEMBERSHIP]).wait_for_view("ERROR", "has lost state");
}

/// Leaves a table as an earlier release does, which stores neither topic ids nor a backup of offsets.
fn stop_table_of_earlier_release(cluster: &Cluster) {
    cluster.plain_server("a").stop();
    cluster.broker.create_topic("s", 2);
    cluster.broker.create_topic("T", 2);
    let table = "CREATE TABLE t AS SELECT k, SUM(v) AS total FROM s GROUP BY k;";
    log_earlier_commands(cluster, &[STREAM, table], "earliest");
    let server = cluster.plain_server("a");
    write(cluster, 0, 1);
    server.expect("SELECT total FROM t;", &json!([[1]]));
    server.stop();
    delete_topics(cluster, BACKUP);
}

#[test]
fn a_table_stops_if_an_internal_topic_was_deleted_before_an_upgrade() {
    for suffix in ["-changelog", "-repartition"] {
        let cluster = Cluster::start();
        stop_table_of_earlier_release(&cluster);
        delete_topics(&cluster, suffix);
        let server = cluster.plain_server("b");
        server.wait_for(&explain_first_query(&server), |shown| {
            shown[0]["queryDescription"]["state"] == "ERROR" && shown.to_string().contains("has lost state")
        });
    }
}

#[test]
fn a_table_warns_if_its_changelog_was_created_again_before_an_upgrade() {
    for is_recreated in [true, false] {
        let cluster = Cluster::start();
        stop_table_of_earlier_release(&cluster);
        if is_recreated {
            recreate_topic(&cluster, "-rows-changelog", "compact");
        }
        let server = cluster.plain_server("b");
        write(&cluster, 0, 2);
        server.expect("SELECT total FROM t;", &json!([[if is_recreated { 2 } else { 3 }]]));
        assert_eq!(server.warnings("SELECT total FROM t;").contains("may have lost state"), is_recreated);
    }
}

#[test]
fn a_view_stops_if_an_internal_topic_was_created_again_while_no_server_ran() {
    for (view, suffix, policy) in
        [(VIEW, "-rows-changelog", "compact"), (PARTITIONED_VIEW, "-repartition", "delete")]
    {
        let cluster = Cluster::start();
        let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
        server.execute(&format!("{STREAM} {view}"));
        write(&cluster, 0, 1);
        server.expect("SELECT total FROM m;", &json!([[1]]));
        server.stop();
        recreate_topic(&cluster, suffix, policy);

        let server = cluster.server_with("b", &[DYNAMIC_MEMBERSHIP]);
        server.wait_for_view("ERROR", "has lost state");
        server.execute("REFRESH MATERIALIZED VIEW m;");
        server.wait_for_views();
        server.expect("SELECT total FROM m;", &json!([[1]]));
    }
}

#[test]
fn a_view_and_a_table_warn_after_each_start_if_a_changelog_has_lost_its_first_records() {
    let table = "CREATE TABLE m AS SELECT k, SUM(v) AS total FROM s GROUP BY k;";
    for statement in [VIEW, table] {
        let cluster = Cluster::start();
        let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
        server.execute(&format!("{STREAM} {statement}"));
        write(&cluster, 0, 1);
        server.expect("SELECT total FROM m;", &json!([[1]]));
        server.stop();
        let topics = cluster.broker.admin().list_topics().unwrap();
        let changelog = &topics.iter().find(|topic| topic.name.ends_with("-rows-changelog")).unwrap().name;
        cluster.broker.expire_records(changelog);
        cluster.broker.alter_topic(changelog, &[("cleanup.policy", "compact")]);

        for _ in 0..2 {
            let server = cluster.server_with("b", &[DYNAMIC_MEMBERSHIP]);
            server.expect("SELECT total FROM m;", &json!([]));
            let warnings = server.warnings("SELECT total FROM m;");
            assert!(
                warnings.contains(&format!("topic {changelog} has lost the first records")),
                "{warnings}"
            );
            server.stop();
        }
    }
}
