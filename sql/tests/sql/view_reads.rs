//! Reads of views that seek in a key or an index. `tests/system/views/test_indexes.py` compares their rows with Postgres's.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;

use tidemill_testkit::wait_for;

use crate::cluster::{Cluster, Server};

const STATEMENTS: &str = "CREATE TABLE t (id STRING PRIMARY KEY, n INT, parent BIGINT, note STRING) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', PARTITIONS=2);
    CREATE MATERIALIZED VIEW v AS SELECT id, n, parent, note FROM t;
    CREATE INDEX ON v (n);";

/// Starts a server with a view of `count` rows, of which the `parent` is half the `n`.
fn start(cluster: &Cluster, settings: &[(&str, &str)], count: i32, note: &str) -> Server {
    let server = cluster.server_with("a", settings);
    server.execute(STATEMENTS);
    let row = |n: i32| {
        ProducerRecord::new("t")
            .key(format!("k{n:04}"))
            .value(json!({ "n": n, "parent": n / 2, "note": note }).to_string())
    };
    cluster.write_all((0..count).map(row));
    server.expect(&format!("SELECT n FROM v WHERE id = 'k{:04}';", count - 1), &json!([[count - 1]]));
    server.wait_for_views();
    server
}

fn response(server: &Server, query: &str, dialect: &str) -> (u16, String) {
    server.post("/query-stream", &json!({ "sql": query, "properties": { "tidemill.dialect": dialect } }))
}

/// Returns the column names and types of a query, and then its rows.
fn result(server: &Server, query: &str, dialect: &str) -> Vec<Json> {
    let is_final = |(_, body): &(u16, String)| !body.contains("retry the query");
    let (status, body) = wait_for(query, || response(server, query, dialect), is_final);
    assert_eq!(status, 200, "{query}: {body}");
    let mut lines: Vec<Json> = body.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    lines[0].as_object_mut().unwrap().remove("queryId");
    lines
}

#[test]
fn small_reads_are_not_planned_and_equal_planned_ones() {
    let cluster = Cluster::start();
    let planning = start(&cluster, &[("tidemill.batch.timeout.ms", "300000")], 1_200, "x");
    // Every planned query of this server times out. It gets the rows from the other one.
    let seeking = cluster.server_with("b", &[("tidemill.batch.timeout.ms", "0")]);
    seeking.expect("SELECT n FROM v WHERE id = 'k0007';", &json!([[7]]));
    for dialect in ["postgres", "ksqldb"] {
        for query in [
            "SELECT * FROM v WHERE id BETWEEN 'k0007' AND 'k0009' ORDER BY id DESC;",
            "select x.parent, n as id from v x where (x.n >= 5 and n < 9) and parent in (2, 4) order by parent, n;",
            "SELECT id AS n, n AS \"N2\" FROM v WHERE n > -1 AND n <= 3 ORDER BY n DESC NULLS LAST;",
            "SELECT note, id FROM v ORDER BY n DESC LIMIT 2 OFFSET 1;",
            "SELECT n FROM v WHERE n = 5000;",
            "SELECT n FROM v WHERE id IN ('k0003');",
        ] {
            // A further condition makes the planner run the query.
            let clause = if query.to_uppercase().contains(" WHERE ") { " AND 1 = 1" } else { " WHERE 1 = 1" };
            let end = query.to_uppercase().find(" ORDER BY").unwrap_or(query.len() - 1);
            let planned = format!("{}{clause}{}", &query[..end], &query[end..]);
            assert_eq!(result(&seeking, query, dialect), result(&planning, &planned, dialect), "{query}");
            assert_eq!(response(&seeking, &planned, dialect).0, 400, "{planned}");
        }
        for query in [
            "SELECT id FROM v WHERE n >= 0 ORDER BY id;",
            "SELECT id FROM v WHERE parent = 3;",
            "SELECT id FROM v WHERE n >= 0 AND parent = 3;",
        ] {
            assert_eq!(response(&seeking, query, dialect).0, 400, "{query}");
        }
        assert_eq!(result(&planning, "SELECT id FROM v WHERE n >= 0 ORDER BY id;", dialect).len(), 1 + 1_200);
    }
}

#[test]
fn a_join_looks_up_the_keys_of_a_small_input() {
    let cluster = Cluster::start();
    // A join that scans the view cannot hold its notes.
    let server = start(&cluster, &[("tidemill.batch.memory.bytes", "3000000")], 1_500, &"x".repeat(4_000));
    let select = "SELECT a.n, b.n AS m, length(a.note || b.note) AS length";
    for dialect in ["postgres", "ksqldb"] {
        for (rest, expected) in [
            ("FROM v a JOIN v b ON a.n = b.parent WHERE b.id = 'k0009'", json!([[4, 9, 8_000]])),
            ("FROM v a RIGHT JOIN v b ON a.n = b.parent + 2000 WHERE b.n = 9", json!([[null, 9, null]])),
            (
                "FROM v a JOIN v b ON a.id = b.id JOIN v c ON b.n = c.parent WHERE c.n = 9",
                json!([[4, 4, 8_000]]),
            ),
            (
                "FROM v c JOIN v b ON b.n = c.parent JOIN v a ON a.n = b.parent WHERE c.n = 9",
                json!([[2, 4, 8_000]]),
            ),
            ("FROM v a JOIN v b ON a.n = b.parent WHERE b.n = -1", json!([])),
        ] {
            let query = format!("{select} {rest};");
            assert_eq!(json!(result(&server, &query, dialect)[1..]), expected, "{query}");
        }
        let (status, body) =
            response(&server, &format!("{select} FROM v a JOIN v b ON a.n = b.parent;"), dialect);
        assert!(status == 400 && body.contains("tidemill.batch.memory.bytes"), "{body:.300}");
    }
}

#[test]
fn lookups_keep_the_results_of_other_joins() {
    let cluster = Cluster::start();
    let server = start(&cluster, &[("tidemill.batch.timeout.ms", "300000")], 40, "x");
    let few = "SELECT COUNT(*) AS c FROM v a";
    for (rest, expected) in [
        ("JOIN v b ON b.n = a.n + CAST(RANDOM() * 30 AS INT) WHERE a.n < 9", 9),
        ("JOIN v b ON b.n = a.n + (SELECT MIN(n) + 35 FROM v) WHERE a.n < 9", 5),
        ("JOIN t b ON b.id = a.id WHERE a.n < 9", 9),
        ("WHERE a.n < 9 AND EXISTS (SELECT 1 FROM v b WHERE b.n = a.n + 35)", 5),
        ("WHERE a.n < 9 AND NOT EXISTS (SELECT 1 FROM v b WHERE b.n = a.n + 35)", 4),
        ("WHERE a.n < 9 AND (a.n = 8 OR EXISTS (SELECT 1 FROM v b WHERE b.n = a.n + 35))", 6),
        ("WHERE NOT EXISTS (SELECT 1 FROM v b WHERE b.parent = a.n AND b.n < 9)", 35),
        ("WHERE a.n < 9 AND a.n + 35 NOT IN (SELECT NULLIF(n, 0) FROM v)", 0),
    ] {
        let query = format!("{few} {rest};");
        assert_eq!(result(&server, &query, "ksqldb")[1..], [json!([expected])], "{query}");
    }
}
