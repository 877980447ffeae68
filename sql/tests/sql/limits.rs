//! Tests that a statement that needs too much stack or memory fails without affecting the server. `make
//! faults` runs this under a memory cap.

use serde_json::json;

use crate::cluster::Cluster;

const SETUP: &str = "
    CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE t AS SELECT k, SUM(v) AS v FROM s GROUP BY k;
    INSERT INTO s VALUES ('a', 1);";

#[test]
fn deeply_nested_queries_return_a_result_or_an_error() {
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

/// Returns `innermost` within `levels` copies of a template, in which `@` stands for the inner part.
fn nested(template: &str, innermost: &str, levels: usize) -> String {
    (0..levels).fold(innermost.to_owned(), |inner, _| template.replace('@', &inner))
}

#[test]
fn short_queries_that_expand_exponentially_are_rejected() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    let doubled_rows = |levels: usize| {
        let double = |n: usize| format!(", c{} AS (SELECT v FROM c{n} UNION ALL SELECT v FROM c{n})", n + 1);
        let definitions: String = (0..levels).map(double).collect();
        format!("WITH c0 AS (SELECT v FROM s){definitions} SELECT COUNT(*) AS v FROM c{levels}")
    };
    let doubled_value = |levels| {
        format!(
            "SELECT v FROM {} q WHERE v > 0",
            nested("(SELECT v + v AS v FROM @ q)", "(SELECT v FROM s)", levels)
        )
    };
    let expression =
        |template, levels| format!("SELECT DISTINCT {} AS v FROM s", nested(template, "v", levels));
    let between = "CASE WHEN (@) BETWEEN 0 AND 1 THEN 1 ELSE 2 END";
    for (query, expected) in [(doubled_rows(4), 16), (doubled_value(4), 16), (expression(between, 4), 1)] {
        assert_eq!(server.rows(&format!("{query};")), [json!([expected])], "{query}");
    }
    for (query, reason) in [
        (doubled_rows(25), "each use of a WITH query"),
        (
            doubled_rows(9).replace("FROM s", &format!("FROM s WHERE v IN ({}1)", "1, ".repeat(2_000))),
            "terms after",
        ),
        (expression("(@) = ALL(ARRAY[TRUE])", 18), "terms after"),
        (expression("CASE WHEN CAST(@ AS VARCHAR) ~ '1|2|3|4' THEN 1 ELSE 2 END", 12), "additional terms"),
        (doubled_value(22), "additional terms"),
        (format!("SELECT v FROM s WHERE v IN ({})", doubled_value(20)), "additional terms"),
        (expression(between, 14), "additional terms"),
        (expression("CASE WHEN (@) IN (0, 1, v) THEN 1 ELSE 2 END", 12), "additional terms"),
    ] {
        let error = server.query_error(&format!("{query};"));
        assert!(error.contains(reason), "{query}: {error}");
        let (_, error) = server.refused(&format!("EXPLAIN CREATE MATERIALIZED VIEW w AS {query};"));
        assert!(error["message"].as_str().unwrap().contains(reason), "{query}: {error}");
    }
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
