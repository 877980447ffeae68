//! Queries that have lost the offsets of their consumer groups.

use std::ops::ControlFlow;

use serde_json::json;
use tidemill_client::{Consumer, ConsumerConfig, OffsetAndMetadata, ProducerRecord, TopicPartition};
use tidemill_environment::{Clock, SystemClock};
use tidemill_testkit::{TIMEOUT, end_offsets, wait_until};

use crate::change_events::event;
use crate::cluster::{Cluster, Server};

pub(crate) const BACKUP: &str = "-tidemill-offsets-changelog";
const VIEW_GROUP: &str = "_tidemill-sql-default_-query-VIEW_M_1";
const COMMANDS: &str = "_tidemill-sql-default_-commands";
pub(crate) const STREAM: &str =
    "CREATE STREAM s (k STRING, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=2);";
pub(crate) const VIEW: &str = "CREATE MATERIALIZED VIEW m AS SELECT k, SUM(v) AS total FROM s GROUP BY k;";
pub(crate) const PARTITIONED_VIEW: &str = "CREATE MATERIALIZED VIEW m WITH (EXECUTION='PARTITIONED') AS SELECT k, SUM(v) AS total FROM s GROUP BY k;";
const COPY: &str = "CREATE STREAM c AS SELECT v FROM s;";
/// Another server, or the refresh of a view that cannot start, waits for the session of a static member to time out.
pub(crate) const DYNAMIC_MEMBERSHIP: (&str, &str) = ("ksql.streams.tidemill.static.membership", "false");

pub(crate) fn write(cluster: &Cluster, partition: i32, v: i32) {
    let value = json!({ "K": "a", "V": v }).to_string();
    cluster.write_all([ProducerRecord::new("s").partition(partition).value(value)]);
}

fn stop_until_offsets_expire(cluster: &Cluster, server: Server) {
    server.stop();
    cluster.broker.expire_groups();
}

#[test]
fn queries_over_a_stream_continue_where_they_stopped() {
    for guarantee in ["at_least_once", "exactly_once_v2"] {
        let cluster = Cluster::start();
        let server = cluster.plain_server("a");
        server.execute(STREAM);
        // Only the view reads this record. The other queries commit nothing for its partition.
        write(&cluster, 1, 1000);
        server.execute(&format!(
            "SET 'processing.guarantee'='{guarantee}'; {COPY} {VIEW}
             CREATE TABLE t AS SELECT k, SUM(v) AS total FROM s GROUP BY k;"
        ));
        write(&cluster, 0, 1);
        write(&cluster, 0, 2);
        server.expect("SELECT total FROM m;", &json!([[1003]]));
        server.expect("SELECT total FROM t;", &json!([[3]]));
        server.expect("SELECT v FROM c;", &json!([[1], [2]]));
        stop_until_offsets_expire(&cluster, server);
        write(&cluster, 0, 10);
        write(&cluster, 1, 20);

        let server = cluster.plain_server("b");
        write(&cluster, 0, 100);
        server.expect("SELECT v FROM c;", &json!([[1], [2], [10], [20], [100]]));
        server.expect("SELECT total FROM t;", &json!([[133]]));
        server.wait_for_views();
        server.expect("SELECT total FROM m;", &json!([[1133]]));
    }
}

#[test]
fn a_view_over_a_captured_table_continues_after_the_records_that_it_has_read() {
    let row = |id: i32| event("t", &[("id", json!({ "type": "int32" }), json!(id))], 1, true);
    let cluster = Cluster::start();
    cluster.broker.create_topic("t", 2);
    cluster.write_all([1, 2, 3].map(row));
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE SOURCE TABLE t WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON');
         CREATE MATERIALIZED VIEW v AS SELECT COUNT(*) AS n FROM t;",
    );
    server.expect("SELECT n FROM v;", &json!([[3]]));
    server.expect("SELECT * FROM t;", &json!([[1], [2], [3]]));
    stop_until_offsets_expire(&cluster, server);
    cluster.broker.expire_records("t");
    cluster.write_all([row(4)]);

    let server = cluster.plain_server("a");
    server.expect("SELECT n FROM v;", &json!([[4]]));
    server.expect("SELECT * FROM t;", &json!([[1], [2], [3], [4]]));
}

#[test]
fn a_view_reports_records_that_expired_together_with_its_offsets() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {VIEW}"));
    write(&cluster, 0, 1);
    server.expect("SELECT total FROM m;", &json!([[1]]));
    stop_until_offsets_expire(&cluster, server);
    write(&cluster, 0, 2);
    write(&cluster, 0, 4);
    cluster.broker.expire_records("s");
    cluster.plain_server("a").wait_for_view("RUNNING", "offsets 1 to 2 of partition 0 expired");
}

#[test]
fn the_offsets_of_a_deleted_topic_do_not_apply_to_its_successor() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {COPY}"));
    write(&cluster, 0, 1);
    server.expect("SELECT v FROM c;", &json!([[1]]));
    stop_until_offsets_expire(&cluster, server);
    cluster.broker.delete_topic("s");
    cluster.broker.create_topic("s", 2);
    write(&cluster, 0, 2);
    write(&cluster, 0, 3);
    cluster.plain_server("a").expect("SELECT v FROM c;", &json!([[1], [2], [3]]));
}

/// Leaves a view as an earlier release does, which keeps no backup of offsets.
fn stop_without_backup(cluster: &Cluster) {
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {VIEW}"));
    write(cluster, 0, 1);
    server.expect("SELECT total FROM m;", &json!([[1]]));
    server.stop();
    delete_topics(cluster, BACKUP);
}

pub(crate) fn delete_topics(cluster: &Cluster, suffix: &str) {
    let mut topics = cluster.broker.admin().list_topics().unwrap();
    topics.retain(|topic| topic.name.ends_with(suffix));
    assert!(!topics.is_empty(), "no topic ends with {suffix}");
    topics.iter().for_each(|topic| cluster.broker.delete_topic(&topic.name));
}

#[test]
fn an_idle_query_of_an_earlier_release_gets_a_backup_when_it_starts() {
    let cluster = Cluster::start();
    stop_without_backup(&cluster);
    let server = cluster.plain_server("a");
    server.expect("SELECT total FROM m;", &json!([[1]]));
    write(&cluster, 1, 2);
    server.expect("SELECT total FROM m;", &json!([[3]]));
    stop_until_offsets_expire(&cluster, server);
    write(&cluster, 0, 10);

    let server = cluster.plain_server("a");
    server.wait_for_views();
    server.expect("SELECT total FROM m;", &json!([[13]]));
}

#[test]
fn a_view_without_a_backup_stops_until_it_is_refreshed() {
    let cluster = Cluster::start();
    stop_without_backup(&cluster);
    cluster.broker.expire_groups();
    let servers = ["a", "b"].map(|name| cluster.plain_server(name));
    servers.iter().for_each(|server| server.wait_for_view("ERROR", "had no committed offsets"));
    servers[0].execute("REFRESH MATERIALIZED VIEW m;");
    servers[0].wait_for_views();
    servers[0].expect("SELECT total FROM m;", &json!([[1]]));
}

#[test]
fn view_without_an_offset_backup_warns_when_resumed_with_skip() {
    let cluster = Cluster::start();
    stop_without_backup(&cluster);
    cluster.broker.expire_groups();
    let server = cluster.plain_server("a");
    let id = server.execute("SHOW MATERIALIZED VIEWS;")[0]["views"][0]["queryId"].take();
    server.execute(&format!("SET 'tidemill.lost.records.action'='skip'; RESUME {};", id.as_str().unwrap()));
    server.wait_for_view("RUNNING", "include some more than once");
    // The source repeats the record, and so does the repartition topic unless it was purged.
    server.expect("SELECT k FROM m WHERE total IN (2, 3);", &json!([["a"]]));
}

/// Leaves a view with the total 3 whose backup covers only the first record, as a rollback to an earlier release does.
fn stop_with_outdated_backup(cluster: &Cluster, guarantee: &str, view: &str) {
    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    server.execute(&format!("{STREAM} SET 'processing.guarantee'='{guarantee}'; {view}"));
    write(cluster, 0, 1);
    server.expect("SELECT total FROM m;", &json!([[1]]));
    server.stop();
    let earlier_backup = read_backup(cluster);
    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    write(cluster, 0, 2);
    server.expect("SELECT total FROM m;", &json!([[3]]));
    server.stop();
    cluster.write_all(earlier_backup);
}

fn read_backup(cluster: &Cluster) -> Vec<ProducerRecord> {
    let topic = format!("{VIEW_GROUP}{BACKUP}");
    let (partition, end) = end_offsets(&cluster.broker.admin(), &topic).unwrap().pop_first().unwrap();
    let consumer =
        Consumer::connect(ConsumerConfig::new(&cluster.broker.bootstrap_servers())).unwrap().blocking();
    let mut records = Vec::new();
    let read = consumer.read_range(
        &partition,
        0..end,
        |idle| idle > TIMEOUT,
        |record| {
            let copy = ProducerRecord::new(topic.as_str()).key(record.key.unwrap().to_vec());
            records.push(copy.value(record.value.unwrap().to_vec()));
            Ok(ControlFlow::Continue(()))
        },
    );
    read.unwrap();
    records
}

#[test]
fn a_view_with_an_outdated_backup_stops_until_it_is_refreshed() {
    for guarantee in ["at_least_once", "exactly_once_v2"] {
        let cluster = Cluster::start();
        stop_with_outdated_backup(&cluster, guarantee, VIEW);
        cluster.broker.expire_groups();
        let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
        server.wait_for_view("ERROR", "their backup is older than");
        server.execute("REFRESH MATERIALIZED VIEW m;");
        server.wait_for_views();
        server.expect("SELECT total FROM m;", &json!([[3]]));
    }
}

#[test]
fn a_view_with_an_outdated_backup_stops_if_only_its_source_offsets_are_reset() {
    let cluster = Cluster::start();
    stop_with_outdated_backup(&cluster, "exactly_once_v2", PARTITIONED_VIEW);
    cluster.broker.expire_groups();
    let offsets = [(TopicPartition::new("s", 0), OffsetAndMetadata::new(2))].into();
    cluster.broker.admin().alter_group_offsets(VIEW_GROUP, &offsets).unwrap();
    cluster.plain_server("a").wait_for_view("ERROR", "their backup is older than");
}

#[test]
fn a_start_brings_an_outdated_backup_up_to_date() {
    let cluster = Cluster::start();
    stop_with_outdated_backup(&cluster, "exactly_once_v2", VIEW);
    let server = cluster.plain_server("a");
    server.expect("SELECT total FROM m;", &json!([[3]]));
    stop_until_offsets_expire(&cluster, server);
    write(&cluster, 0, 10);

    let server = cluster.plain_server("a");
    server.wait_for_views();
    server.expect("SELECT total FROM m;", &json!([[13]]));
}

#[test]
fn a_running_query_creates_its_deleted_backup_again() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {VIEW}"));
    write(&cluster, 0, 1);
    server.expect("SELECT total FROM m;", &json!([[1]]));
    server.wait_for_views();
    delete_topics(&cluster, BACKUP);
    wait_until("the backup exists", || {
        cluster.broker.admin().list_topics().unwrap().iter().any(|topic| topic.name.ends_with(BACKUP))
    });
    write(&cluster, 0, 2);
    server.expect("SELECT total FROM m;", &json!([[3]]));
}

#[test]
fn a_query_runs_without_a_backup_that_is_turned_off_or_cannot_be_created() {
    // The single broker refuses a second replica, and this query has no other internal topic.
    for setting in ["'tidemill.offsets.backup'='false'", "'replication.factor'='2'"] {
        let cluster = Cluster::start();
        let server = cluster.plain_server("a");
        server.execute(&format!("{STREAM} SET {setting}; {COPY}"));
        write(&cluster, 0, 1);
        server.expect("SELECT v FROM c;", &json!([[1]]));
        let topics = cluster.broker.admin().list_topics().unwrap();
        assert!(topics.iter().all(|topic| !topic.name.ends_with("-changelog")), "{topics:?}");
    }
}

/// Logs statements as the first release did an hour ago.
pub(crate) fn log_earlier_commands(cluster: &Cluster, statements: &[&str], reset: &str) {
    let hour_ago_ms = SystemClock::new().now().wall_ms - 3_600_000;
    cluster.write_all(statements.iter().map(|statement| {
        let properties =
            json!({ "ksql.streams.auto.offset.reset": reset, DYNAMIC_MEMBERSHIP.0: DYNAMIC_MEMBERSHIP.1 });
        let command = json!({ "version": 2, "statement": statement, "properties": properties });
        ProducerRecord::new(COMMANDS).value(command.to_string()).timestamp(hour_ago_ms)
    }));
}

pub(crate) fn explain_first_query(server: &Server) -> String {
    let id = server.execute("SHOW QUERIES;")[0]["queries"][0]["id"].take();
    format!("EXPLAIN {};", id.as_str().unwrap())
}

#[test]
fn a_stateless_query_without_a_backup_warns_if_it_may_skip_or_repeat_records() {
    for reset in ["latest", "earliest"] {
        let cluster = Cluster::start();
        cluster.plain_server("a").stop();
        cluster.broker.create_topic("s", 2);
        cluster.broker.create_topic("C", 2);
        write(&cluster, 0, 1);
        cluster.write("C", r#"{"V": 1}"#);
        log_earlier_commands(&cluster, &[STREAM, COPY], reset);
        let server = cluster.plain_server("a");
        let explain = explain_first_query(&server);
        server.wait_for(&explain, |shown| shown.to_string().contains("had no committed offsets"));
    }
}

#[test]
fn two_servers_restore_the_offsets_of_their_tasks() {
    let cluster = Cluster::start();
    let servers = ["a", "b"].map(|name| cluster.plain_server(name));
    servers[0].execute(&format!("{STREAM} SET 'processing.guarantee'='exactly_once_v2'; {VIEW}"));
    write(&cluster, 0, 1);
    write(&cluster, 1, 2);
    servers[1].wait_for("SHOW MATERIALIZED VIEWS;", |shown| shown[0]["views"][0]["state"] == "RUNNING");
    servers[1].expect("SELECT total FROM m;", &json!([[3]]));
    servers.into_iter().for_each(Server::stop);
    cluster.broker.expire_groups();
    write(&cluster, 0, 10);
    write(&cluster, 1, 20);

    let servers = ["a", "b"].map(|name| cluster.plain_server(name));
    for server in &servers {
        server.wait_for_views();
        server.expect("SELECT total FROM m;", &json!([[33]]));
    }
    servers[0].execute("DROP MATERIALIZED VIEW m;");
    wait_until("the backup is deleted", || {
        cluster.broker.admin().list_topics().unwrap().iter().all(|topic| !topic.name.ends_with("-changelog"))
    });
}
