//! Tests batch queries over tables and topics. The files in `tests/batch` hold the cases:
//!
//! ```text
//! statement            query                         error
//! CREATE STREAM ..;    SELECT ..;                    SELECT ..;
//!                      ----                          ----
//!                      a result row, as JSON         a part of the message
//! ```

use std::path::Path;

use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Server};

fn run(server: &Server, case: &str) {
    let lines: Vec<&str> = case.lines().filter(|line| !line.starts_with('#')).collect();
    let Some((kind, rest)) = lines.split_first() else { return };
    let end = rest.iter().position(|line| *line == "----");
    let text = rest[..end.unwrap_or(rest.len())].join("\n");
    let expected = end.map_or(&[][..], |end| &rest[end + 1..]);
    match *kind {
        "statement" => drop(server.execute(&text)),
        "query" => {
            let rows = expected.iter().map(|row| serde_json::from_str(row).unwrap());
            server.expect_in_order(&text, &Json::Array(rows.collect()));
        }
        "error" => {
            let (status, body) = server.post("/query", &json!({ "ksql": text }));
            let message = serde_json::from_str::<Json>(&body).unwrap()["message"].to_string();
            assert_eq!(status, 400, "{body}");
            for part in expected {
                assert!(message.contains(part), "{text} returned {message}");
            }
        }
        other => panic!("unknown kind of case: {other}"),
    }
}

#[test]
fn batch_queries_return_the_results_in_the_case_files() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/batch");
    for file in std::fs::read_dir(folder).unwrap() {
        let cluster = Cluster::start();
        let server = cluster.server("a");
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        text.split("\n\n").for_each(|case| run(&server, case.trim()));
    }
}

#[test]
fn batch_queries_see_the_rows_of_all_servers() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let other = cluster.server("other");
    one.execute(
        "CREATE STREAM ORDERS (ID STRING KEY, AMOUNT INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=2);
         CREATE TABLE TOTALS AS SELECT ID, SUM(AMOUNT) AS TOTAL FROM ORDERS GROUP BY ID;",
    );
    one.execute(
        &(0..20).map(|id| format!("INSERT INTO ORDERS VALUES ('order-{id}', 7);")).collect::<String>(),
    );
    for server in [&one, &other] {
        server.expect("SELECT COUNT(*) AS N, SUM(TOTAL) AS TOTAL FROM TOTALS;", &json!([[20, 140]]));
        server.expect(
            "SELECT ID FROM TOTALS WHERE ID IN ('order-3', 'order-4', 'order-x') ORDER BY ID DESC;",
            &json!([["order-3"], ["order-4"]]),
        );
        server.expect("SELECT COUNT(DISTINCT ROWPARTITION) AS N FROM TOTALS;", &json!([[2]]));
        let counted = json!({ "ksql": "SELECT COUNT(*) AS N, MAX(TOTAL) AS MOST FROM TOTALS;" });
        let messages = server.post_for("/query", "application/vnd.ksql.v1+protobuf", &counted);
        // 1: 20, 2: 7
        assert_eq!(messages[1]["row"]["protobufBytes"], "CBQQBw==");
    }
}

const NUMBERS: &str =
    "CREATE STREAM S (ID INT KEY, V INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);";

const TABLE: &str =
    "CREATE TABLE T (ID INT PRIMARY KEY, V INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', PARTITIONS=1);";

#[test]
fn only_queries_over_the_batch_memory_limit_fail() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("tidemill.history.memory.bytes", "200000")]);
    server.execute(NUMBERS);
    server.execute(&(0..20).map(|id| format!("INSERT INTO S VALUES ({id}, 1);")).collect::<String>());
    server.execute(&TABLE.replace("V INT", "V STRING"));
    let large = "x".repeat(50_000);
    server.execute(&(0..5).map(|id| format!("INSERT INTO T VALUES ({id}, '{large}');")).collect::<String>());
    for query in ["SELECT a.ID FROM S a, S b, S c, S d ORDER BY a.ID, b.ID, c.ID, d.ID;", "SELECT * FROM T;"]
    {
        let (status, body) = server.post("/query", &json!({ "ksql": query }));
        assert!(status == 400 && body.contains("tidemill.batch.memory.bytes"), "{status} {body}");
    }
    server.expect("SELECT SUM(V) AS N FROM S;", &json!([[20]]));
    server.expect("SELECT ID FROM T WHERE ID > 2;", &json!([[3], [4]]));
}

#[test]
fn like_rejects_an_escape_that_is_not_a_literal() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(&TABLE.replace("V INT", "V STRING"));
    let query = "SELECT ID FROM T WHERE V LIKE 'a%' ESCAPE V ORDER BY ID;";
    let (status, body) = server.post("/query", &json!({ "ksql": query }));
    assert!(status == 400 && body.contains("ESCAPE takes a string literal"), "{status} {body}");
}

#[test]
fn new_views_and_batch_queries_have_the_released_or_the_corrected_results() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(&TABLE.replace("V INT", "D DECIMAL(4, 1), S STRING, M MAP<STRING, INT>, TS TIMESTAMP"));
    server.execute(
        "INSERT INTO T VALUES (1, 1.5, 'hello', MAP('a' := 1), '2024-01-01T00:00:10.250'), (2, 2.0, 'oh', NULL, NULL);",
    );
    let scalars = r#"SELECT ID, CAST("ceil"(D) AS STRING) AS UP, CAST("floor"(D) AS STRING) AS DOWN,
        map_extract(M, 'a') AS A, map_extract(M, 'b') AS B, S SIMILAR TO 'h%' AS STARTS,
        date_part('epoch', TS - TIMESTAMP '2024-01-01T00:00:00') AS SECONDS FROM T"#;
    let scalar_rows =
        json!([[1, "2.0", "1.0", [1], [null], true, 10.25], [2, "2.0", "2.0", [null], [null], false, null]]);
    let percentile = "SELECT percentile_cont(0.25) WITHIN GROUP (ORDER BY D) AS P FROM T";
    for (view, query, rows) in [("SCALARS", scalars, scalar_rows), ("QUARTILE", percentile, json!([[1.625]]))]
    {
        server.expect(&format!("{query} ORDER BY 1;"), &rows);
        server.execute(&format!("CREATE MATERIALIZED VIEW {view} AS {query};"));
        server.expect(&format!("SELECT * FROM {view} ORDER BY 1;"), &rows);
    }
}

#[test]
fn views_reject_a_subquery_of_several_columns() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(&format!("{TABLE} INSERT INTO T VALUES (1, 1), (2, 3);"));
    let rows = "SELECT ID FROM T WHERE (ID, V) IN (SELECT V, ID FROM T)";
    server.expect(&format!("{rows};"), &json!([[1]]));
    let (_, error) = server.refused(&format!("CREATE MATERIALIZED VIEW MIRRORED AS {rows};"));
    assert!(error.to_string().contains("a subquery of several columns"), "{error}");
}

#[test]
fn batch_queries_can_be_disabled() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("tidemill.history.enabled", "false")]);
    server.execute(&format!("{NUMBERS} {TABLE}"));
    for (query, expected) in [
        ("SELECT * FROM T;", "isn't queryable"),
        ("SELECT * FROM S ORDER BY ID;", "Syntax Error"),
        ("SELECT ID FROM S GROUP BY ID;", "Pull queries don't support GROUP BY clauses"),
    ] {
        let (status, body) = server.post("/query", &json!({ "ksql": query }));
        assert!(status == 400 && body.contains(expected) && !body.contains("As a batch query"), "{body}");
    }
}

#[test]
fn a_query_that_exceeds_the_timeout_is_cancelled() {
    let cluster = Cluster::start();
    // Any query that has to wait exceeds a timeout of zero.
    let server = cluster.server_with("a", &[("tidemill.history.timeout.ms", "0")]);
    server.execute(&TABLE.replace("V INT", "V STRING"));
    let insert = |id: i32| format!("INSERT INTO T VALUES ({id}, RPAD('x', 900000, 'x'));");
    server.execute(&(0..5).map(insert).collect::<String>());
    server.execute("CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON');");
    for query in ["SELECT COUNT(*) AS N FROM S;", "SELECT ID FROM T;"] {
        let (status, body) = server.post("/query", &json!({ "ksql": query }));
        assert!(status == 400 && body.contains("tidemill.batch.timeout.ms"), "{query}: {status} {body}");
    }
}

#[test]
fn a_plain_table_is_not_queryable_if_table_scans_are_disabled() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(TABLE);
    for (is_allowed, expected) in [(true, (200, false)), (false, (400, true))] {
        let properties = json!({ "ksql.query.pull.table.scan.enabled": is_allowed });
        let query = json!({ "ksql": "SELECT * FROM T;", "streamsProperties": properties });
        let (status, body) = server.post("/query", &query);
        assert_eq!((status, body.contains("isn't queryable")), expected, "{body}");
    }
}
