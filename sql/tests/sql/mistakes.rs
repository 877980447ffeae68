//! Tests user errors and conflicting concurrent statements: each is reported, and the server keeps working.

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

/// Asserts that statements fail with this status and a message that contains `words`.
fn expect_refused(server: &Server, statements: &str, status: u16, words: &str) {
    let (found, error) = server.refused(statements);
    let message = error["message"].as_str().unwrap();
    assert!(found == status && message.contains(words), "{statements}: {found} {message}");
}

#[test]
fn a_mistyped_name_is_rejected_with_its_position_and_a_suggestion() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM ORDERS (ID INT KEY, PRICE INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    // A caret marks the start of the name.
    for (marked, meant) in [
        ("SET ^'auto.ofset.reset' = 'earliest';", "Did you mean 'auto.offset.reset'?"),
        ("DESCRIBE ^ORDRES;", "Did you mean ORDERS?"),
        ("EXPLAIN SELECT ^PRIC FROM ORDERS;", "Did you mean PRICE?"),
        (
            "CREATE STREAM O (ID INT) WITH (^KAFKA_TOPIC='ordres', VALUE_FORMAT='JSON');",
            "Did you mean 'orders'?",
        ),
        ("DESCRIBE FUNCTION ^SUBSTRNG;", "Did you mean SUBSTRING?"),
    ] {
        let place = format!("Line: 1, Col: {}: ", marked.find('^').unwrap() + 1);
        let statement = marked.replace('^', "");
        expect_refused(&server, &statement, 400, &place);
        expect_refused(&server, &statement, 400, meant);
    }
}

#[test]
fn if_exists_and_if_not_exists_turn_errors_into_no_ops() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let create =
        "CREATE STREAM IF NOT EXISTS S (ID INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);";
    server.execute(create);
    let answers = server.execute(&format!("{create} DROP STREAM IF EXISTS NOWHERE;"));
    assert_eq!(answers[0]["@type"], "warning_entity");
    assert_eq!(answers[0]["message"], "Cannot add stream `S`: A stream with the same name already exists.");
    assert_eq!(answers[1]["commandStatus"]["message"], "Source `NOWHERE` does not exist.");
}

#[test]
fn assert_schema_reports_that_there_is_no_registry() {
    let cluster = Cluster::start();
    let (status, error) = cluster.server("a").refused("ASSERT SCHEMA SUBJECT 'orders-value';");
    assert_eq!((status, &error["error_code"]), (428, &json!(42_801)));
}

#[test]
fn a_join_requires_equal_partition_counts() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    // `SAME` declares no partition count, so the check must get it from the broker.
    server.execute(
        "CREATE STREAM A (ID INT KEY, V INT) WITH (KAFKA_TOPIC='a', VALUE_FORMAT='JSON', PARTITIONS=2);
         CREATE TABLE B (ID INT PRIMARY KEY, W INT) WITH (KAFKA_TOPIC='b', VALUE_FORMAT='JSON', PARTITIONS=3);
         CREATE STREAM SAME (ID INT KEY, V INT) WITH (KAFKA_TOPIC='a', VALUE_FORMAT='JSON');",
    );
    let join = "CREATE STREAM JOINED AS SELECT SAME.ID, V, W FROM SAME JOIN B ON SAME.ID = B.ID;";
    expect_refused(&server, join, 400, "`SAME` partitions = 2; `B` partitions = 3");
    server.execute("CREATE STREAM COPY WITH (PARTITIONS=3) AS SELECT * FROM SAME;");
    server.execute(&join.replace("SAME", "COPY"));
}

#[test]
fn a_query_continues_while_the_schema_of_its_topic_changes() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let stream = |name: &str, columns: &str| {
        format!(
            "CREATE STREAM {name} (ID STRING KEY, {columns}) WITH (KAFKA_TOPIC='drift', VALUE_FORMAT='JSON', PARTITIONS=1);"
        )
    };
    server.execute(&stream("S", "V INT, NOTE STRING"));
    server.execute(&stream("FEWER", "V INT"));
    server.execute(&stream("CHANGED", "V ARRAY<INT>"));
    server.execute(&stream("MORE", "V INT, NOTE STRING, PRICE DOUBLE"));
    server.execute("CREATE STREAM COPY AS SELECT * FROM S;");
    server.execute(
        "INSERT INTO S VALUES ('a', 1, 'x'); INSERT INTO FEWER VALUES ('b', 2); INSERT INTO CHANGED VALUES ('c', ARRAY[3]);
         INSERT INTO MORE VALUES ('d', 4, 'y', 0.5);",
    );
    server.expect("SELECT * FROM COPY;", &json!([["a", 1, "x"], ["b", 2, null], ["d", 4, "y"]]));
}

#[test]
fn a_query_reports_a_rejected_row_and_skips_it_if_configured() {
    const ROWS: &str = "(ID INT KEY, T BIGINT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON'";
    let cluster = Cluster::start();
    let server = cluster.server("a");
    // The topic exists before the query, so it keeps the broker's limit on future timestamps.
    server.execute(&format!(
        "CREATE STREAM S {ROWS}, PARTITIONS=1); CREATE STREAM TIMED {ROWS}, TIMESTAMP='T');
         CREATE STREAM COPY (T BIGINT) WITH (KAFKA_TOPIC='COPY', VALUE_FORMAT='JSON', PARTITIONS=1); DROP STREAM COPY;
         CREATE STREAM COPY AS SELECT * FROM TIMED;"
    ));
    // Microseconds that are read as milliseconds are in the far future.
    server.execute("INSERT INTO S VALUES (1, 1767225600000000);");
    let reason = "a batch for COPY-0 failed with INVALID_TIMESTAMP";
    server.wait_for("EXPLAIN CSAS_COPY_4;", |answer| {
        let query = &answer[0]["queryDescription"];
        let error = &query["queryErrors"][0];
        let is_said = error["errorMessage"].as_str().is_some_and(|message| message.contains(reason));
        query["state"] == "ERROR" && error["type"] == "USER" && is_said
    });
    let error = "MESSAGE->PRODUCTIONERROR";
    let log = format!(
        "SELECT LOGGER, {error}->ERRORMESSAGE AS REASON FROM KSQL_PROCESSING_LOG WHERE {error} IS NOT NULL;"
    );
    wait_until("the processing log has the error", || {
        let rows = server.rows(&log);
        rows.iter().any(|row| row[0] == "processing.CSAS_COPY_4" && row[1].to_string().contains(reason))
    });
    server.stop();

    let server = cluster.server_with("a", &[("ksql.fail.on.production.error", "false")]);
    server.wait_for("DESCRIBE COPY EXTENDED;", |answer| {
        let summary = &answer[0]["sourceDescription"]["queryOffsetSummaries"][0];
        summary["topicSummaries"][0]["offsets"][0]["consumerOffset"] == 1
    });
    server.execute("INSERT INTO S VALUES (2, 500);");
    server.expect("SELECT ID, T FROM COPY;", &json!([[2, 500]]));
    server.wait_for("SHOW QUERIES;", |answer| {
        answer[0]["queries"][0]["statusCount"] == json!({ "RUNNING": 1 })
    });
}

#[test]
fn skipping_a_rejected_row_keeps_the_other_rows_of_its_group() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("ksql.fail.on.production.error", "false")]);
    server.execute(
        "CREATE STREAM S (ID INT KEY, ITEM STRING, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    // The rows exist before the query starts, so it reads them in one batch.
    let insert = |value: &str| format!("INSERT INTO S VALUES (1, 'pen', {value});");
    server.execute(&["'a'", "RPAD('z', 30000, 'z')", "'b'"].map(insert).concat());
    server.execute(
        "SET 'producer.max.request.size'='20000';
         CREATE TABLE T AS SELECT ITEM, COUNT(*) AS N, MAX(V) AS MOST FROM S GROUP BY ITEM;",
    );
    server.expect("SELECT * FROM T;", &json!([["pen", 2, "b"]]));
}

#[test]
fn streams_in_a_cycle_can_be_dropped_after_their_queries_are_terminated() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM A (ID INT KEY, V INT) WITH (KAFKA_TOPIC='a', VALUE_FORMAT='JSON', PARTITIONS=1);
         CREATE STREAM B (ID INT KEY, V INT) WITH (KAFKA_TOPIC='b', VALUE_FORMAT='JSON', PARTITIONS=1);
         INSERT INTO A SELECT * FROM B; INSERT INTO B SELECT * FROM A;",
    );
    expect_refused(&server, "DROP STREAM A;", 400, "read from this source: [INSERTQUERY_3]");
    expect_refused(&server, "DROP STREAM B;", 400, "read from this source: [INSERTQUERY_2]");
    server.execute("TERMINATE ALL; DROP STREAM A; DROP STREAM B;");
    expect_refused(&server, "DESCRIBE A;", 400, "'A'");
}

#[test]
fn one_of_two_concurrent_definitions_of_a_name_is_rejected() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let other = cluster.server("other");
    let define = |server: &Server, column: &str| {
        let statement = format!(
            "CREATE STREAM S ({column} INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);"
        );
        server.post("/ksql", &json!({ "ksql": statement }))
    };
    let answers = std::thread::scope(|scope| {
        let first = scope.spawn(|| define(&one, "X"));
        [define(&other, "Y"), first.join().unwrap()]
    });
    let (done, refused): (Vec<_>, Vec<_>) = answers.into_iter().partition(|(status, _)| *status == 200);
    assert_eq!((done.len(), refused.len()), (1, 1), "{done:?} {refused:?}");
    assert!(refused[0].1.contains("A stream with the same name already exists"), "{refused:?}");
    let columns =
        |server: &Server| -> Json { server.execute("DESCRIBE S;")[0]["sourceDescription"]["fields"].clone() };
    assert_eq!(columns(&one), columns(&other));
}

#[test]
fn nothing_is_executed_if_the_topic_of_one_statement_is_missing() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let statements = "CREATE STREAM A (V INT) WITH (KAFKA_TOPIC='a', VALUE_FORMAT='JSON', PARTITIONS=1);
         CREATE STREAM B (V INT) WITH (KAFKA_TOPIC='nowhere', VALUE_FORMAT='JSON');";
    expect_refused(&server, statements, 400, "Topic 'nowhere' does not exist");
    expect_refused(&server, "DESCRIBE A;", 400, "'A'");
}
