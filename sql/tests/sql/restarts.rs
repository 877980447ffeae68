//! Tests server restarts, and services with several servers.

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const ORDERS: &str = "CREATE STREAM ORDERS (ID STRING KEY, AMOUNT INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=2);
    CREATE TABLE TOTALS AS SELECT ID, SUM(AMOUNT) AS TOTAL FROM ORDERS GROUP BY ID;";

#[test]
fn queries_resume_after_a_restart() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(ORDERS);
    server.execute("INSERT INTO ORDERS VALUES ('a', 1); INSERT INTO ORDERS VALUES ('b', 2);");
    server.expect("SELECT * FROM TOTALS;", &json!([["a", 1], ["b", 2]]));
    server.stop();
    let server = cluster.server("a");
    server.execute("INSERT INTO ORDERS VALUES ('a', 10);");
    server.expect("SELECT * FROM TOTALS;", &json!([["a", 11], ["b", 2]]));
    let queries = server.execute("SHOW QUERIES;");
    assert_eq!(queries[0]["queries"][0]["id"], "CTAS_TOTALS_1");
}

#[test]
fn servers_of_one_service_share_the_catalog() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let other = cluster.server("other");
    let created = one.execute(ORDERS);
    let number = created[1]["commandSequenceNumber"].clone();
    let (status, body) =
        other.post("/ksql", &json!({ "ksql": "SHOW TABLES;", "commandSequenceNumber": number }));
    assert_eq!(status, 200, "{body}");
    assert!(body.contains("\"TOTALS\""), "{body}");
    let (status, body) = other.post("/ksql", &json!({ "ksql": ORDERS }));
    assert!(status == 400 && body.contains("A stream with the same name already exists"), "{body}");
}

#[test]
fn a_command_of_a_later_version_makes_a_server_unhealthy_and_reject_statements() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(ORDERS);
    let later = json!({ "version": 99, "statement": "REWIND ALL;", "properties": {} });
    cluster.write("_tidemill-sql-default_-commands", &later.to_string());
    let health = || server.get("/healthcheck");
    wait_until("the command runner is unhealthy", || {
        health()["details"]["commandRunner"]["isHealthy"] == false
    });
    assert_eq!(health()["isHealthy"], false);
    let (status, error) =
        server.refused("CREATE STREAM S (V INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);");
    assert_eq!(status, 500);
    assert!(error["message"].as_str().unwrap().contains("has version 99"), "{error}");
    // The rejected statement had no effect, and existing queries keep running.
    server.execute("ASSERT NOT EXISTS TOPIC 's'; INSERT INTO ORDERS VALUES ('a', 1);");
    server.expect("SELECT * FROM TOTALS;", &json!([["a", 1]]));
}

#[test]
fn every_server_returns_all_rows_of_a_distributed_table() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let other = cluster.server("other");
    one.execute(ORDERS);
    let names: Vec<String> = (0..20).map(|number| format!("order-{number}")).collect();
    one.execute(
        &names.iter().map(|name| format!("INSERT INTO ORDERS VALUES ('{name}', 7);")).collect::<String>(),
    );
    let expected: Vec<_> = names.iter().map(|name| json!([name, 7])).collect();
    for server in [&one, &other] {
        server.expect("SELECT * FROM TOTALS;", &json!(expected));
        for name in &names {
            server.expect(&format!("SELECT TOTAL FROM TOTALS WHERE ID = '{name}';"), &json!([[7]]));
        }
    }
}

#[test]
fn a_table_returns_each_row_once_while_partitions_move_to_a_new_server() {
    // Several pages: servers read 1,000 rows at a time.
    const ROWS: usize = 3_000;
    let cluster = Cluster::start();
    let one = cluster.server("one");
    one.execute(ORDERS);
    let object = |number: usize| format!("{{\"ID\":\"order-{number}\",\"AMOUNT\":7}}\n");
    for first in (0..ROWS).step_by(1_000) {
        let objects: String = (first..first + 1_000).map(object).collect();
        one.post_text("/inserts-stream", &format!("{{\"target\":\"ORDERS\"}}\n{objects}"));
    }
    let count = |server: &Server, properties: Json| {
        let query = json!({ "ksql": "SELECT * FROM TOTALS;", "streamsProperties": properties });
        let (status, body) = server.post("/query", &query);
        (status == 200 && !body.contains("errorMessage")).then(|| body.matches("{\"row\":").count())
    };
    wait_until("all rows are there", || count(&one, json!({})) == Some(ROWS));
    let other = cluster.server("other");
    wait_until("the new server holds a partition", || {
        for server in [&one, &other] {
            // A retriable error is acceptable, but a wrong count is not.
            let found = count(server, json!({}));
            assert!(found.is_none_or(|found| found == ROWS), "{found:?}");
        }
        count(&other, json!({ "ksql.query.pull.skip.forwarding": "TOTALS" })).is_some_and(|own| own > 0)
    });
    for server in [&one, &other] {
        wait_until("each server returns all rows", || count(server, json!({})) == Some(ROWS));
        server.expect("SELECT COUNT(*) AS N, SUM(TOTAL) AS TOTAL FROM TOTALS;", &json!([[ROWS, 7 * ROWS]]));
    }
}

#[test]
fn a_query_that_was_terminated_leaves_nothing_and_its_table_can_be_dropped() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(ORDERS);
    let (status, body) = server.post("/ksql", &json!({ "ksql": "DROP STREAM ORDERS;" }));
    assert!(status == 400 && body.contains("CTAS_TOTALS_1"), "{body}");
    server
        .execute("TERMINATE CTAS_TOTALS_1; DROP TABLE TOTALS DELETE TOPIC; DROP STREAM ORDERS DELETE TOPIC;");
    let topics = server.execute("SHOW ALL TOPICS;");
    let names: Vec<&str> =
        topics[0]["topics"].as_array().unwrap().iter().filter_map(|topic| topic["name"].as_str()).collect();
    assert!(!names.iter().any(|name| name.contains("TOTALS") || name.contains("orders")), "{names:?}");
}
