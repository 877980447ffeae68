//! Tests that a statement that needs too much stack or memory fails without affecting the server. `make
//! faults` runs this under a memory cap.

use serde_json::json;

use crate::cluster::Cluster;

const SETUP: &str = "
    CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE t AS SELECT k, SUM(v) AS v FROM s GROUP BY k;
    INSERT INTO s VALUES ('a', 1);";

#[test]
fn deep_queries_are_answered_or_refused() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    let chain = |term: &str, operator: &str, count: usize| vec![term; count].join(operator);
    for order in ["", " ORDER BY v"] {
        assert_eq!(
            server.rows(&format!("SELECT {} AS r FROM s{order};", chain("v", "+", 390))),
            [json!([390])]
        );
        assert_eq!(
            server.rows(&format!("SELECT v FROM s WHERE {}{order};", chain("v/1 = 1", " OR ", 390))),
            [json!([1])]
        );
        for expression in [
            chain("v", "+", 1_500),
            chain("k", "||", 2_000),
            "(".repeat(2_000) + "v" + &")".repeat(2_000),
            "ABS(".repeat(1_500) + "v" + &")".repeat(1_500),
        ] {
            server.query_error(&format!("SELECT {expression} AS r FROM s{order};"));
        }
    }
    assert_eq!(server.rows(&format!("{};", chain("SELECT 1 AS n", " UNION ", 250))), [json!([1])]);
    server.query_error(&format!("{};", chain("SELECT 1", " UNION ", 1_500)));
    server.query_error(&format!("SELECT 1 FROM s {} ORDER BY 1;", chain(", s", "", 2_000)));
}

const HUGE: [&str; 8] = [
    "GENERATE_SERIES(1, 1000000000)",
    "EXPLODE(GENERATE_SERIES(1, 10000000))",
    "TRANSFORM(GENERATE_SERIES(1, 30000), x => GENERATE_SERIES(1, x))",
    "LPAD(k, 2000000000, 'x')",
    "REDUCE(GENERATE_SERIES(1, 60), k, (t, x) => t + t)",
    "REPLACE(LPAD(k, 100000, 'x'), 'x', LPAD(k, 100000, 'y'))",
    "SPLIT(LPAD(k, 30000000, 'x'), '')",
    "ARRAY_JOIN(GENERATE_SERIES(1, 100000), LPAD(k, 100000, 'x'))",
];

#[test]
fn a_row_that_needs_too_much_memory_fails_its_query_alone() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    server.expect("SELECT v FROM t;", &json!([[1]]));
    for expression in HUGE {
        for rest in ["s", "s ORDER BY v", "s EMIT CHANGES", "t"]
            .into_iter()
            .filter(|rest| *rest != "t" || !expression.starts_with("EXPLODE"))
        {
            let error = server.query_error(&format!("SELECT {expression} AS r FROM {rest};"));
            assert!(error.contains("32 MiB"), "{expression} FROM {rest}: {error}");
        }
    }
    for expression in [
        "REPEAT(k, 2000000000)",
        "ARRAY_REPEAT(k, 2000000000)",
        "RANGE(0, 2000000000)",
        "LPAD(k, 2000000000)",
    ] {
        let error = server.query_error(&format!("SELECT {expression} AS r FROM s ORDER BY v;"));
        assert!(error.contains("tidemill.batch.memory.bytes"), "{expression}: {error}");
    }
    let grouped =
        server.query_error("SELECT v, MAX(LEN(LPAD(k, 2000000000, 'x'))) FROM s GROUP BY v EMIT CHANGES;");
    assert!(grouped.contains("32 MiB"), "{grouped}");
    let (_, refusal) = server.refused("CREATE TABLE w AS SELECT k, COUNT(*) FROM s WINDOW HOPPING (SIZE 1 DAY, ADVANCE BY 1 MILLISECOND) GROUP BY k;");
    assert!(refusal.to_string().contains("the limit is 100000"), "{refusal}");
}

#[test]
fn a_persistent_query_that_needs_too_much_memory_fails_alone_after_a_restart_too() {
    let cluster = Cluster::start();
    let mut server = cluster.server("a");
    server.execute(&format!("{SETUP} CREATE STREAM big AS SELECT k, ARRAY_LENGTH({}) AS n FROM s;", HUGE[2]));
    for total in [2, 3] {
        server.wait_for("SHOW QUERIES EXTENDED;", |answer| answer.to_string().contains("32 MiB"));
        server.execute("INSERT INTO s VALUES ('a', 1);");
        server.expect("SELECT v FROM t;", &json!([[total]]));
        server.expect("SELECT * FROM big;", &json!([]));
        server.stop();
        server = cluster.server("a");
    }
}
