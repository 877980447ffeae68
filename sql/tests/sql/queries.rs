//! Tests pull queries, push queries and their diagnostics, `PRINT` and `/inserts-stream`.

use serde_json::json;

use crate::cluster::Cluster;

#[test]
fn an_unreadable_row_does_not_stop_a_query() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM TEXTS (ID STRING KEY, TEXT STRING) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='DELIMITED', PARTITIONS=1);
         CREATE STREAM NUMBERS (ID STRING KEY, N INT) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='DELIMITED');
         CREATE TABLE LAST AS SELECT ID, LATEST_BY_OFFSET(100 / N) AS PART FROM NUMBERS GROUP BY ID;",
    );
    server.execute(
        "INSERT INTO NUMBERS VALUES ('a', 5); INSERT INTO TEXTS VALUES ('b', 'no number'); INSERT INTO NUMBERS VALUES ('c', 0);
         INSERT INTO NUMBERS VALUES ('d', 4);",
    );
    server.expect("SELECT ID, PART FROM LAST WHERE ID IN ('a', 'b', 'd');", &json!([["a", 20], ["d", 25]]));
}

#[test]
fn a_push_query_runs_until_it_is_closed() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    for query in ["SELECT V FROM S EMIT CHANGES;", "SELECT V, COUNT(*) AS N FROM S GROUP BY V EMIT CHANGES;"]
    {
        let mut lines = server.lines(query);
        let head: serde_json::Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
        server.execute("INSERT INTO S VALUES (1, 'x');");
        assert!(lines.next().unwrap().starts_with("[\"x\""));
        let (status, body) = server.post("/close-query", &json!({ "queryId": head["queryId"] }));
        assert_eq!(status, 200, "{body}");
        assert!(lines.all(|line| line.starts_with("[\"x\"")));
    }
}

#[test]
fn explain_reports_why_a_push_query_has_no_rows() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    for (query, expected) in [
        ("SELECT V FROM S WHERE V = 'y' EMIT CHANGES;", "rows filtered out by WHERE: 1 of 1"),
        ("SELECT V, COUNT(*) FROM S WHERE V = 'y' GROUP BY V EMIT CHANGES;", "out by WHERE: 2 of 2"),
        ("SELECT V, COUNT(*) FROM S GROUP BY V HAVING COUNT(*) > 9 EMIT CHANGES;", "out by HAVING: 3 of 3"),
    ] {
        let mut lines = server.lines(query);
        let head: serde_json::Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
        let id = head["queryId"].as_str().unwrap();
        server.execute("INSERT INTO S VALUES (1, 'x');");
        server.wait_for(&format!("EXPLAIN `{id}`;"), |answer| {
            let reasons = answer[0]["warnings"].to_string();
            reasons.contains("records read so far: ") && reasons.contains(expected)
        });
        server.post("/close-query", &json!({ "queryId": id }));
    }
}

#[test]
fn explain_reports_why_a_persistent_query_writes_nothing() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
         CREATE TABLE BY_MINUTE AS SELECT V, COUNT(*) AS N FROM S WINDOW TUMBLING (SIZE 1 MINUTE) WHERE V <> 'z' GROUP BY V EMIT FINAL;",
    );
    server.execute(
        "INSERT INTO S (ROWTIME, ID, V) VALUES (3000, 1, 'x'); INSERT INTO S (ROWTIME, ID, V) VALUES (90000, 1, 'z');",
    );
    server.wait_for("EXPLAIN CTAS_BY_MINUTE_1;", |answer| {
        let reasons = answer[0]["warnings"].to_string();
        let expected = [
            "records left to read in s: 0 of 2",
            "rows filtered out by WHERE: 1 of 2",
            "record timestamp), now 1970-01-01T00:00:03.000",
            "with timestamp 1970-01-01T00:01:00.000 or later",
        ];
        expected.iter().all(|reason| reasons.contains(reason))
    });
}

#[test]
fn records_of_inserts_stream_are_acknowledged_one_by_one() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    let body = "{\"target\":\"s\"}\n{\"ID\":1,\"V\":\"a\"}\n{\"ID\":\"x\"}\n{\"id\":2,\"v\":\"b\"}\n";
    let acknowledged = server.post_text("/inserts-stream", body);
    let statuses: Vec<bool> = acknowledged.lines().map(|line| line.contains("\"ok\"")).collect();
    assert_eq!(statuses, [true, false, true], "{acknowledged}");
    server.expect("SELECT * FROM S;", &json!([[1, "a"], [2, "b"]]));
}

#[test]
fn pull_queries_select_keys_key_ranges_and_window_ranges() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=2);
         CREATE TABLE COUNTS AS SELECT ID, COUNT(*) AS N FROM S GROUP BY ID;
         CREATE TABLE BY_SECOND AS SELECT ID, COUNT(*) AS N FROM S WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY ID;
         CREATE TABLE BY_VISIT AS SELECT ID, COUNT(*) AS N FROM S WINDOW SESSION (1 SECOND) GROUP BY ID;",
    );
    let inserts = [(-300, 500), (-3, 500), (0, 500), (2, 500), (2, 1_100), (2, 2_500), (500, 500)];
    let insert = |(id, time): (i32, i32)| format!("INSERT INTO S (ROWTIME, ID, V) VALUES ({time}, {id}, 1);");
    server.execute(&inserts.map(insert).concat());
    for (query, expected) in [
        ("SELECT * FROM COUNTS WHERE ID = -3;", json!([[-3, 1]])),
        ("SELECT N, ID FROM COUNTS WHERE ID = 2;", json!([[3, 2]])),
        ("SELECT * FROM COUNTS WHERE ID = 4;", json!([])),
        ("SELECT ID, N FROM COUNTS WHERE ID >= -3 AND ID < 500;", json!([[-3, 1], [0, 1], [2, 3]])),
        ("SELECT ID FROM COUNTS WHERE ID BETWEEN -1000 AND -3 OR ID > 2;", json!([[-300], [-3], [500]])),
        ("SELECT ID, ROWPARTITION FROM COUNTS WHERE ID IN (0, 2);", json!([[0, 0], [2, 1]])),
        ("SELECT ID, WINDOWSTART FROM BY_SECOND WHERE ID <= 0;", json!([[-300, 0], [-3, 0], [0, 0]])),
        ("SELECT WINDOWSTART FROM BY_SECOND WHERE ID = 2 AND WINDOWSTART >= 1000;", json!([[1000], [2000]])),
        ("SELECT WINDOWEND FROM BY_SECOND WHERE ID = 2 AND WINDOWEND <= 2000;", json!([[1000], [2000]])),
        (
            "SELECT WINDOWSTART, WINDOWEND, N FROM BY_VISIT WHERE ID = 2;",
            json!([[500, 1100, 2], [2500, 2500, 1]]),
        ),
        ("SELECT ID, N FROM BY_VISIT;", json!([[-300, 1], [-3, 1], [0, 1], [2, 2], [2, 1], [500, 1]])),
    ] {
        server.expect(query, &expected);
    }
}

#[test]
fn print_lists_formats_then_records_from_the_beginning_or_the_end() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    let insert = |id: i32| format!("INSERT INTO S (ROWTIME, ID, V) VALUES ({id}, {id}, 'x');");
    let line = |id: i32| {
        format!("rowtime: 1970/01/01 00:00:00.00{id} Z, key: {id}, value: {{\"V\":\"x\"}}, partition: 0")
    };
    let head = ["Key format: KAFKA_INT", "Value format: JSON"];
    server.execute(&(1..=4).map(insert).collect::<String>());
    let printed: Vec<String> = server.lines("PRINT 's' FROM BEGINNING INTERVAL 2 LIMIT 2;").collect();
    assert_eq!(printed, [head[0], head[1], &line(1), &line(3)]);
    let next = server.lines("PRINT 's' LIMIT 1;");
    server.execute(&insert(5));
    assert_eq!(next.collect::<Vec<_>>(), [head[0], head[1], &line(5)]);
}

#[test]
fn shutdown_waits_for_a_closed_push_query_to_delete_its_internal_topics() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let observer = cluster.server("b");
    server.execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    let has_internal_topics = || observer.execute("SHOW ALL TOPICS;").to_string().contains("transient_");
    let mut lines = server.lines("SELECT V, COUNT(*) AS N FROM S GROUP BY V EMIT CHANGES LIMIT 1;");
    lines.next().unwrap();
    assert!(has_internal_topics());
    server.execute("INSERT INTO S VALUES (1, 'x');");
    assert_eq!(lines.count(), 1);
    server.stop();
    assert!(!has_internal_topics());
}
