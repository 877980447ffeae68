//! Tests rebuilds: `CREATE OR REPLACE` recomputes a result while the old query keeps running, and then cuts
//! over.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const ORDERS: &str = "CREATE STREAM ORDERS (ID STRING KEY, ITEM STRING, AMOUNT INT)
        WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=2);
    CREATE TABLE TOTALS AS SELECT ITEM, SUM(AMOUNT) AS TOTAL FROM ORDERS GROUP BY ITEM;";
const REPLACE: &str = "CREATE OR REPLACE TABLE TOTALS AS SELECT ITEM, COUNT(*) AS N, SUM(AMOUNT) AS TOTAL FROM ORDERS GROUP BY ITEM;";
const REBUILD: &str = "SET 'tidemill.replace.rebuild' = 'true';";

fn names(queries: &Json) -> Vec<&str> {
    queries[0]["queries"].as_array().unwrap().iter().filter_map(|query| query["id"].as_str()).collect()
}

/// Queries the table until its rows have this many columns, and returns them.
fn rows_of(server: &Server, columns: usize) -> Vec<Json> {
    let mut rows = Vec::new();
    wait_until("the table has cut over", || {
        // Pull and batch queries succeed throughout the rebuild.
        rows = server.rows("SELECT * FROM TOTALS;");
        server.rows("SELECT * FROM TOTALS ORDER BY ITEM;");
        rows.iter().all(|row| row.as_array().unwrap().len() == columns)
    });
    rows.sort_by_key(ToString::to_string);
    rows
}

#[test]
fn table_rebuild_survives_a_restart_and_cuts_over_with_all_rows() {
    let cluster = Cluster::start();
    // A rebuild starts from the beginning despite these settings.
    let resets = ["ksql.streams.auto.offset.reset", "ksql.streams.consumer.auto.offset.reset"];
    let latest = resets.map(|reset| (reset, "latest"));
    let server = cluster.server_with("a", &latest);
    // Query ids end in the command offset. The padding makes the rebuild, CTAS_TOTALS_10, sort before
    // CTAS_TOTALS_8.
    server.execute(&"RESUME ALL;".repeat(7));
    server.execute(ORDERS);
    server.execute("INSERT INTO ORDERS VALUES ('1', 'pen', 2); INSERT INTO ORDERS VALUES ('2', 'pen', 3);");
    server.expect("SELECT * FROM TOTALS;", &json!([["pen", 5]]));
    let (_, refused) = server.refused(REPLACE);
    assert!(refused["message"].as_str().unwrap().contains(REBUILD), "{refused}");

    // The rebuild of a paused query is paused too, so it is still pending after the restart.
    server.execute("PAUSE CTAS_TOTALS_8;");
    let explained = server.execute(&format!("{REBUILD} EXPLAIN {REPLACE}"));
    let replaced = server.execute(&format!("{REBUILD} {REPLACE}"));
    assert_eq!(replaced[0]["commandStatus"]["queryId"], "CTAS_TOTALS_10");
    assert_eq!(explained[0]["warnings"], replaced[0]["warnings"]);
    let warning = replaced[0]["warnings"][0]["message"].as_str().unwrap();
    assert!(warning.contains("CTAS_TOTALS_8 keeps running until the new query has caught up"), "{warning}");
    server.execute("INSERT INTO ORDERS VALUES ('3', 'ink', 7);");
    assert_eq!(server.rows("SELECT * FROM TOTALS;"), [json!(["pen", 5])]);
    server.stop();

    let server = cluster.server_with("a", &latest);
    let queries = server.execute("SHOW QUERIES;");
    assert_eq!(names(&queries), ["CTAS_TOTALS_8", "CTAS_TOTALS_10"]);
    let left = queries[0]["warnings"][0]["message"].as_str().unwrap();
    assert!(left.starts_with("CTAS_TOTALS_10 rebuilds TOTALS while CTAS_TOTALS_8 keeps running: "), "{left}");
    assert!(left.ends_with(" of 3 records are left to read"), "{left}");
    let outdated = server.lines("SELECT * FROM TOTALS EMIT CHANGES;");
    server.execute("RESUME ALL;");
    assert_eq!(rows_of(&server, 3), [json!(["ink", 1, 7]), json!(["pen", 2, 5])]);
    // The push query on the old topic is closed at the cutover.
    outdated.for_each(drop);
    server.wait_for("SHOW QUERIES;", |queries| names(queries) == ["CTAS_TOTALS_10"]);
    assert_eq!(server.execute("DESCRIBE TOTALS;")[0]["sourceDescription"]["topic"], "TOTALS_10");

    // Only the sink topic of the old query remains.
    server.execute("ASSERT TOPIC TOTALS;");
    server.wait_for("SHOW ALL TOPICS;", |topics| !topics.to_string().contains("CTAS_TOTALS_8"));
    server.stop();
    let server = cluster.server_with("a", &latest);
    server.execute("INSERT INTO ORDERS VALUES ('4', 'ink', 1);");
    server.expect("SELECT * FROM TOTALS;", &json!([["ink", 2, 8], ["pen", 2, 5]]));
}

#[test]
fn rebuild_cutover_does_not_mix_old_and_new_rows() {
    let cluster = Cluster::start();
    // Transactions leave markers after the last records.
    let exactly_once = [("ksql.streams.processing.guarantee", "exactly_once_v2")];
    let servers = ["one", "other"].map(|name| cluster.server_with(name, &exactly_once));
    servers[0].execute(ORDERS);
    let insert = |number: u32| format!("INSERT INTO ORDERS VALUES ('{number}', 'item-{number}', 1);");
    servers[0].execute(&(0..20).map(insert).collect::<String>());
    let widths = |server: &Server| -> Option<(usize, BTreeSet<usize>)> {
        // One server may cut over first; the other then returns a retriable error.
        let (status, body) = server.post("/query", &json!({ "ksql": "SELECT * FROM TOTALS;" }));
        let parts: Vec<Json> = serde_json::from_str(&body).ok().filter(|_| status == 200)?;
        let rows = parts.iter().filter_map(|part| part.pointer("/row/columns")?.as_array());
        let widths: Vec<usize> = rows.map(Vec::len).collect();
        Some((widths.len(), widths.into_iter().collect()))
    };
    for server in &servers {
        wait_until("the table has all rows", || widths(server) == Some((20, BTreeSet::from([2]))));
    }
    servers[0].execute(&format!("{REBUILD} {REPLACE}"));
    for server in &servers {
        wait_until("the table has cut over", || {
            let found = widths(server);
            assert!(found.as_ref().is_none_or(|(_, widths)| widths.len() < 2), "{found:?}");
            found == Some((20, BTreeSet::from([3])))
        });
        server.wait_for("SHOW QUERIES;", |queries| names(queries) == ["CTAS_TOTALS_2"]);
    }
}

#[test]
fn a_table_with_readers_is_rebuilt_while_they_read_a_temporary_one() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(ORDERS);
    server.execute("CREATE TABLE LARGE AS SELECT * FROM TOTALS WHERE TOTAL > 4;");
    server.execute("INSERT INTO ORDERS VALUES ('1', 'ink', 1); INSERT INTO ORDERS VALUES ('2', 'pen', 5);");
    server.expect("SELECT * FROM LARGE;", &json!([["pen", 5]]));
    let (_, refused) = server.refused(&format!("{REBUILD} {REPLACE}"));
    let message = refused["message"].as_str().unwrap();
    assert!(message.contains("[CTAS_LARGE_2]"), "{message}");
    assert!(message.contains("CREATE TABLE `TOTALS_NEW` AS SELECT"), "{message}");

    // The procedure that the compatibility documentation describes.
    let settings = format!("SET 'auto.offset.reset' = 'earliest'; {REBUILD}");
    let new = REPLACE.replace("OR REPLACE TABLE TOTALS", "TABLE TOTALS_NEW");
    server.execute(&format!("{settings} {new}"));
    server.expect("SELECT * FROM TOTALS_NEW;", &json!([["ink", 1, 1], ["pen", 1, 5]]));
    for statement in [
        "CREATE OR REPLACE TABLE LARGE AS SELECT * FROM TOTALS_NEW WHERE TOTAL > 4;",
        REPLACE,
        "CREATE OR REPLACE TABLE LARGE AS SELECT * FROM TOTALS WHERE TOTAL > 4;",
    ] {
        server.execute(&format!("{settings} {statement}"));
        server.wait_for("SHOW QUERIES;", |queries| {
            // The row of `LARGE` stays visible throughout.
            assert_eq!(server.rows("SELECT * FROM LARGE;").len(), 1);
            queries[0]["warnings"] == json!([])
        });
    }
    server.execute("DROP TABLE TOTALS_NEW DELETE TOPIC; INSERT INTO ORDERS VALUES ('3', 'ink', 7);");
    for table in ["TOTALS", "LARGE"] {
        server.expect(&format!("SELECT * FROM {table};"), &json!([["ink", 2, 8], ["pen", 1, 5]]));
    }
}

#[test]
fn a_rebuild_whose_source_topic_was_deleted_is_still_listed() {
    let cluster = Cluster::start();
    // Otherwise a consumer would recreate the topic.
    let server = cluster.server_with("a", &[("ksql.streams.consumer.allow.auto.create.topics", "false")]);
    server.execute(ORDERS);
    server.execute(&format!("PAUSE ALL; {REBUILD} {REPLACE}"));
    let other = cluster.server_with("b", &[("ksql.service.id", "other")]);
    other.execute(
        "CREATE STREAM S (ID STRING KEY, ITEM STRING) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
         DROP STREAM S DELETE TOPIC;",
    );
    let queries = server.execute("SHOW QUERIES;");
    assert_eq!(names(&queries), ["CTAS_TOTALS_1", "CTAS_TOTALS_3"]);
}
