//! Queries whose source topics have other partitions than when they were planned.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};
use std::time::Duration;

use serde_json::json;
use tidemill_client::{ProducerRecord, murmur2_partition};
use tidemill_environment::{Clock, SystemClock};
use tidemill_testkit::{ApiKey, delaying_broker, wait_until};

use crate::cluster::Cluster;

const TABLE: &str =
    "CREATE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1);";
const STREAM: &str = "CREATE STREAM t (x INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', PARTITIONS=1);";
const TOTALS: &str = "CREATE MATERIALIZED VIEW v AS SELECT x, COUNT(*) AS n FROM t GROUP BY x;";
const WINDOWS: &str = "CREATE MATERIALIZED VIEW v WITH (PARTITIONS=2, WATERMARK_DELAY='1 HOUR') AS
    SELECT x, COUNT(*) AS n FROM TUMBLE(t, ROWTIME, INTERVAL '36500' DAY) GROUP BY x, window_end;";

/// The plan of a partitioned view depends on the partition counts of its sources.
fn partitioned(view: &str) -> String {
    match view.split_once("WITH (") {
        Some((head, rest)) => format!("{head}WITH (EXECUTION='PARTITIONED', {rest}"),
        None => view.replacen(" AS ", " WITH (EXECUTION='PARTITIONED') AS ", 1),
    }
}

fn in_both_executions(view: &str) -> [String; 2] {
    [view.to_owned(), partitioned(view)]
}

/// Writes the keys 1 to `count`, which all have the value `x`.
fn write_rows(cluster: &Cluster, count: i32, x: i32) {
    let row = |id: i32| ProducerRecord::new("t").key(id.to_string()).value(json!({ "X": x }).to_string());
    cluster.write_all((1..=count).map(row));
}

#[test]
fn a_view_and_its_reader_follow_a_table_that_gains_partitions() {
    for view in in_both_executions(TOTALS) {
        let cluster = Cluster::start();
        let server = cluster.plain_server("a");
        server.execute(&format!("{TABLE} {view} CREATE MATERIALIZED VIEW w AS SELECT MAX(n) AS m FROM v;"));
        write_rows(&cluster, 10, 1);
        server.expect("SELECT * FROM w;", &json!([[10]]));
        cluster.broker.add_partitions("t", 3);
        write_rows(&cluster, 20, 2);
        server.expect("SELECT * FROM w;", &json!([[20]]));
        server.wait_for_views();
        assert_eq!(server.rows_when_available("SELECT * FROM v;"), [json!([2, 20])]);
        assert_eq!(server.rows_when_available("SELECT n FROM v WHERE x = 2;"), [json!([20])]);
    }
}

#[test]
fn a_view_that_is_refreshed_without_its_topic_adapts_to_the_new_one() {
    let view = partitioned(TOTALS);
    let cluster = Cluster::start();
    cluster.broker.create_topic("t", 3);
    let server = cluster.plain_server("a");
    server.execute(&format!("{} {view}", TABLE.replace(", PARTITIONS=1", "")));
    server.wait_for_view("RUNNING", "");
    cluster.broker.delete_topic("t");
    server.execute("REFRESH MATERIALIZED VIEW v;");
    cluster.broker.create_topic("t", 3);
    cluster.broker.alter_topic("t", &[("cleanup.policy", "compact")]);
    write_rows(&cluster, 20, 2);
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[2, 20]]));
}

#[test]
fn a_view_with_watermarks_follows_a_stream_that_gains_partitions() {
    for view in in_both_executions(WINDOWS) {
        let cluster = Cluster::start();
        let server = cluster.plain_server("a");
        server.execute(&format!("{STREAM} {view}"));
        write_rows(&cluster, 10, 1);
        server.expect("SELECT x, n FROM v;", &json!([[1, 10]]));
        cluster.broker.add_partitions("t", 3);
        write_rows(&cluster, 20, 1);
        server.wait_for_views();
        server.expect("SELECT x, n FROM v;", &json!([[1, 30]]));
    }
}

#[test]
fn a_view_whose_stream_has_expired_stops_until_it_is_refreshed() {
    let view = partitioned(TOTALS);
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {view}"));
    write_rows(&cluster, 10, 1);
    server.expect("SELECT * FROM v;", &json!([[1, 10]]));
    cluster.broker.expire_records("t");
    cluster.broker.add_partitions("t", 3);
    write_rows(&cluster, 20, 1);
    server.wait_for_view("ERROR", "topic t of T has 3 partitions, but the view was planned for 1");
    server.wait_for_view("ERROR", "It is not refreshed automatically");
    server.execute("REFRESH MATERIALIZED VIEW v;");
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[1, 20]]));
}

#[test]
fn a_partitioned_view_reads_new_partitions_without_a_refresh() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{} {TOTALS}", TABLE.replace("PARTITIONS=1", "PARTITIONS=2")));
    write_rows(&cluster, 10, 1);
    server.expect("SELECT * FROM v;", &json!([[1, 10]]));
    let query_id = || server.execute("SHOW MATERIALIZED VIEWS;")[0]["views"][0]["queryId"].take();
    let first_id = query_id();
    cluster.broker.add_partitions("t", 3);
    write_rows(&cluster, 20, 2);
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[2, 20]]));
    assert_eq!(query_id(), first_id);
}

#[test]
fn a_view_with_state_in_its_source_tasks_follows_a_stream_that_gains_partitions() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{} CREATE MATERIALIZED VIEW v AS SELECT x FROM t WHERE x > 0;
         CREATE MATERIALIZED VIEW w WITH (STATE_TTL='1 HOUR') AS SELECT COUNT(*) AS n FROM t;",
        STREAM.replace("PARTITIONS=1", "PARTITIONS=2")
    ));
    write_rows(&cluster, 10, 1);
    server.expect("SELECT * FROM w;", &json!([[10]]));
    cluster.broker.add_partitions("t", 3);
    write_rows(&cluster, 20, 1);
    server.wait_for_views();
    server.expect("SELECT COUNT(*) FROM v;", &json!([[30]]));
    server.expect("SELECT * FROM w;", &json!([[30]]));
}

#[test]
fn a_view_is_not_refreshed_from_a_topic_that_was_recreated_with_more_partitions() {
    for (source, view) in
        [(TABLE, TOTALS.to_owned()), (TABLE, partitioned(TOTALS)), (STREAM, partitioned(TOTALS))]
    {
        let cluster = Cluster::start();
        let server = cluster.plain_server("a");
        server.execute(&format!("{source} {view}"));
        write_rows(&cluster, 10, 1);
        server.expect("SELECT * FROM v;", &json!([[1, 10]]));
        cluster.broker.delete_topic("t");
        cluster.broker.create_topic("t", 3);
        server.wait_for_view("ERROR", "was deleted and created again");
        // A server checks its views every three seconds.
        std::thread::sleep(Duration::from_secs(5));
        server.wait_for_view("ERROR", "REFRESH MATERIALIZED VIEW");
        assert!(!server.execute("SHOW ALL TOPICS;").to_string().contains("staging"));
    }
}

#[test]
fn a_row_stays_deleted_if_its_tombstone_in_another_partition_is_read_first() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    let table = TABLE.replace("PARTITIONS=1", "PARTITIONS=2");
    server.execute(&format!("{table} CREATE MATERIALIZED VIEW v AS SELECT SUM(x) AS s FROM t;"));
    let now_ms = SystemClock::new().now().wall_ms;
    let tombstone = |id: &'static str| ProducerRecord::new("t").key(id).partition(1).timestamp(now_ms);
    let row = |id, x: i32| tombstone(id).value(json!({ "X": x }).to_string());
    cluster.write_all([tombstone("1"), tombstone("2"), row("3", 1)]);
    server.expect("SELECT * FROM v;", &json!([[1]]));
    server.wait_for_views();
    let older_row = row("1", 10).partition(0).timestamp(now_ms - 1);
    let newer_row = row("2", 100).partition(0).timestamp(now_ms + 1);
    cluster.write_all([older_row, newer_row]);
    server.wait_for_views();
    assert_eq!(server.rows("SELECT * FROM v;"), [json!([101])]);
}

#[test]
fn a_view_with_watermarks_adapts_to_a_topic_with_fewer_partitions() {
    let view = partitioned(WINDOWS);
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{} {view}", STREAM.replace("PARTITIONS=1", "PARTITIONS=3")));
    cluster.broker.delete_topic("t");
    let refresh = server.execute("REFRESH MATERIALIZED VIEW v;");
    let outdated_id = &refresh[0]["commandStatus"]["queryId"];
    assert!(outdated_id.is_string(), "{refresh}");
    cluster.broker.create_topic("t", 1);
    server.wait_for_views();
    server.wait_for("SHOW MATERIALIZED VIEWS;", |shown| shown[0]["views"][0]["queryId"] != *outdated_id);
}

/// Runs a statement about a view, whose source topic is deleted during the statement's first request for offsets.
fn execute_during_deletion(statement: &str) -> serde_json::Value {
    let is_armed = Arc::new(AtomicBool::new(false));
    let deletion = Arc::new(Barrier::new(2));
    let (broker, _) = delaying_broker({
        let is_armed = Arc::clone(&is_armed);
        let deletion = Arc::clone(&deletion);
        move |api_key| {
            if api_key == ApiKey::ListOffsets && is_armed.swap(false, Ordering::SeqCst) {
                deletion.wait();
                deletion.wait();
            }
        }
    });
    let cluster = Cluster { broker };
    let server = cluster.plain_server("a");
    server.execute(&format!("{STREAM} {TOTALS}"));
    write_rows(&cluster, 10, 1);
    server.wait_for_views();
    is_armed.store(true, Ordering::SeqCst);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            deletion.wait();
            cluster.broker.delete_topic("t");
            deletion.wait();
        });
        server.execute(statement)
    })
}

#[test]
fn views_are_listed_while_a_topic_is_deleted() {
    let shown = execute_during_deletion("SHOW MATERIALIZED VIEWS;");
    assert_eq!(shown[0]["views"][0]["name"], "V");
}

#[test]
fn a_view_is_described_while_a_topic_is_deleted() {
    let described = execute_during_deletion("DESCRIBE v EXTENDED;");
    assert_eq!(described[0]["sourceDescription"]["name"], "V");
}

#[test]
fn a_view_keeps_its_warnings_when_it_restarts() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{} {TOTALS}", STREAM.replace("PARTITIONS=1", "PARTITIONS=2")));
    write_rows(&cluster, 10, 1);
    server.expect("SELECT * FROM v;", &json!([[1, 10]]));
    server.stop();
    write_rows(&cluster, 10, 1);
    cluster.broker.expire_records("t");
    let server = cluster.plain_server("a");
    write_rows(&cluster, 10, 1);
    server.expect("SELECT * FROM v;", &json!([[1, 20]]));
    server.wait_for_view("RUNNING", "has lost records");
    cluster.write_all([ProducerRecord::new("t").value("not JSON")]);
    server.wait_for_view("RUNNING", "skipped records: 1.");
    cluster.broker.add_partitions("t", 3);
    write_rows(&cluster, 20, 1);
    server.wait_for("SHOW MATERIALIZED VIEWS;", |shown| shown[0]["views"][0]["sourceLag"] == 0);
    server.expect("SELECT * FROM v;", &json!([[1, 40]]));
    server.wait_for_view("RUNNING", "has lost records");
    server.wait_for_view("RUNNING", "skipped records: 1.");
}

#[test]
fn a_query_without_state_reads_new_partitions_and_one_with_state_names_its_repair() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{STREAM} CREATE STREAM copies AS SELECT x FROM t;
         CREATE SOURCE TABLE s (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON');"
    ));
    write_rows(&cluster, 10, 1);
    server.expect("SELECT COUNT(*) FROM s;", &json!([[10]]));
    cluster.broker.add_partitions("t", 3);
    write_rows(&cluster, 20, 2);
    server.expect("SELECT COUNT(*) FROM copies;", &json!([[30]]));
    wait_until("a query of the source table names the repair", || {
        server
            .post("/query", &json!({ "ksql": "SELECT * FROM s;" }))
            .1
            .contains("Drop S, declare it without SOURCE")
    });
}

#[test]
fn a_join_whose_input_gains_partitions_names_its_repair() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{TABLE} CREATE STREAM s (id INT KEY, y INT) WITH (KAFKA_TOPIC='s', FORMAT='JSON', PARTITIONS=1);
         CREATE STREAM joined (id INT KEY, x INT) WITH (KAFKA_TOPIC='joined', FORMAT='JSON', PARTITIONS=1);
         INSERT INTO joined SELECT s.id AS id, x FROM s JOIN t ON s.id = t.id;"
    ));
    cluster.broker.add_partitions("t", 3);
    let id = server.execute("SHOW QUERIES;")[0]["queries"][0]["id"].as_str().unwrap().to_owned();
    server.wait_for(&format!("EXPLAIN {id};"), |shown| {
        let shown = shown.to_string();
        shown.contains("t has 3")
            && shown.contains(&format!("repartition one of them. Terminate {id} and run it again"))
    });
}

#[test]
fn a_scan_and_an_aggregate_warn_of_a_key_in_several_partitions() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&TABLE.replace("PARTITIONS=1", "PARTITIONS=2"));
    write_rows(&cluster, 20, 1);
    write_rows(&cluster, 20, 2);
    assert!(!server.warnings("SELECT * FROM t;").contains("several partitions"));
    cluster.broker.add_partitions("t", 3);
    cluster.write_all((1..=20).map(|id| ProducerRecord::new("t").key(id.to_string())));
    for query in ["SELECT * FROM t WHERE x = 3;", "SELECT COUNT(*) FROM t;"] {
        assert!(server.warnings(query).contains("a key is in several partitions of topic t"), "{query}");
    }
    server.execute("CREATE TABLE totals AS SELECT x, COUNT(*) AS n FROM t GROUP BY x;");
    // The table can be queried once all of its tasks run.
    server.expect("SELECT * FROM totals WHERE n < 0;", &json!([]));
    wait_until("the aggregate warns", || {
        server.warnings("SELECT * FROM totals;").contains("a key may be in several partitions of topic t")
    });
}

/// Returns a record for the partition, of two, in which the default partitioner does not put its key.
fn misplaced_row(id: i32, x: i32) -> ProducerRecord {
    let partition = 1 - murmur2_partition(id.to_string().as_bytes(), 2);
    ProducerRecord::new("t").partition(partition).key(id.to_string()).value(json!({ "X": x }).to_string())
}

#[test]
fn a_scan_finds_one_key_in_several_partitions_among_many() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&TABLE.replace("PARTITIONS=1", "PARTITIONS=2"));
    write_rows(&cluster, 50_000, 1);
    let query = "SELECT * FROM t WHERE x = 2;";
    let small = cluster.server_with("b", &[("tidemill.batch.memory.bytes", "1048576")]);
    assert_eq!(small.warnings(query), "");
    cluster.write_all([misplaced_row(0, 2)]);
    assert_eq!(server.warnings(query), "");
    cluster.write_all([misplaced_row(1, 2)]);
    assert!(server.warnings(query).contains("a key is in several partitions of topic t"));
    assert!(small.warnings(query).contains("a key may be in several partitions of topic t"));
    small.expect(query, &json!([[0, 2], [1, 2]]));
}

#[test]
fn an_aggregate_warns_of_a_key_that_moves_after_a_restart() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&TABLE.replace("PARTITIONS=1", "PARTITIONS=2"));
    write_rows(&cluster, 20, 1);
    server.execute("CREATE TABLE totals AS SELECT x, COUNT(*) AS n FROM t GROUP BY x;");
    server.expect("SELECT * FROM totals;", &json!([[1, 20]]));
    assert_eq!(server.warnings("SELECT * FROM totals;"), "");
    server.stop();
    cluster.write_all([misplaced_row(1, 2)]);

    let server = cluster.plain_server("a");
    server.expect("SELECT n FROM totals WHERE x = 2;", &json!([[1]]));
    assert!(server.warnings("SELECT * FROM totals;").contains("a key may be in several partitions"));
}

#[test]
fn an_aggregate_of_a_stream_warns_of_one_misplaced_key_among_many() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE STREAM t (id INT KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2);
         CREATE TABLE totals AS SELECT id, SUM(x) AS total FROM t GROUP BY id;",
    );
    write_rows(&cluster, 1_100, 1);
    cluster.write_all([misplaced_row(1, 2)]);
    server.expect("SELECT id FROM totals WHERE total = 2;", &json!([[1]]));
    assert!(server.warnings("SELECT * FROM totals WHERE total = 2;").contains("unexpected partitions"));
}

#[test]
fn a_view_orders_the_records_of_a_key_by_kafka_timestamp_and_not_by_event_time() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE TABLE t (id INT PRIMARY KEY, ms BIGINT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2, TIMESTAMP='ms');
         CREATE MATERIALIZED VIEW v AS SELECT id, ROWTIME AS row_ms FROM t;",
    );
    let now_ms = SystemClock::new().now().wall_ms;
    let tombstone = |id: &'static str| ProducerRecord::new("t").key(id).partition(0).timestamp(now_ms);
    let row = |id, ms: i64| tombstone(id).value(json!({ "MS": ms }).to_string());
    cluster.write_all([row("1", 50), row("2", 50), row("3", 50), tombstone("3")]);
    server.expect("SELECT * FROM v ORDER BY id;", &json!([[1, 50], [2, 50]]));
    let later = [tombstone("1"), row("2", 20), row("3", 30)];
    cluster.write_all(later.map(|record| record.partition(1).timestamp(now_ms + 1)));
    server.expect("SELECT * FROM v ORDER BY id;", &json!([[2, 20], [3, 30]]));
    server.wait_for_views();
}
