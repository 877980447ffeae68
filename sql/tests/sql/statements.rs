//! Tests the effects and responses of DDL, connector, `DESCRIBE` and `ASSERT` statements, and the processing
//! log.

use std::sync::mpsc::sync_channel;

use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Server};
use crate::worker::Worker;

const NUMBERS: &str = "CREATE STREAM NUMBERS (ID STRING KEY, N INT) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='JSON', PARTITIONS=1);";

#[test]
fn a_column_is_added_and_a_replaced_query_resumes_from_its_offsets() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(NUMBERS);
    server.execute("CREATE TABLE COUNTS AS SELECT ID, COUNT(*) AS C FROM NUMBERS GROUP BY ID;");
    server.execute("INSERT INTO NUMBERS VALUES ('a', 1); INSERT INTO NUMBERS VALUES ('a', 2);");
    server.expect("SELECT * FROM COUNTS;", &json!([["a", 2]]));
    let altered = server.execute("ALTER STREAM NUMBERS ADD COLUMN NOTE STRING;");
    assert_eq!(altered[0]["commandStatus"]["message"], "Stream NUMBERS altered.");
    assert!(altered[0]["warnings"][0]["message"].as_str().unwrap().contains("[CTAS_COUNTS_1]"), "{altered}");
    let replace = "CREATE OR REPLACE TABLE COUNTS AS SELECT ID, COUNT(*) AS C, AS_VALUE(ID) AS COPY FROM NUMBERS WHERE N > 1 GROUP BY ID;";
    let explained = server.execute(&format!("EXPLAIN {replace}"));
    let replaced = server.execute(replace);
    assert_eq!(explained[0]["warnings"], replaced[0]["warnings"]);
    assert!(
        replaced[0]["warnings"][0]["message"].as_str().unwrap().contains("keeps its state"),
        "{replaced}"
    );
    assert_eq!(replaced[0]["commandStatus"]["queryId"], "CTAS_COUNTS_1");
    server.execute(
        "INSERT INTO NUMBERS VALUES ('a', 0, 'small'); INSERT INTO NUMBERS VALUES ('a', 3, 'large');
         INSERT INTO NUMBERS VALUES ('b', 4, NULL);",
    );
    server.expect("SELECT ID, C, COPY FROM COUNTS;", &json!([["a", 3, "a"], ["b", 1, "b"]]));
    let (status, error) =
        server.refused("CREATE OR REPLACE TABLE COUNTS AS SELECT ID, SUM(N) AS C FROM NUMBERS GROUP BY ID;");
    assert_eq!(status, 400);
    assert!(error["message"].as_str().unwrap().contains("`C` BIGINT"), "{error}");
}

/// Asserts the processing log's entries of one kind, as rows of logger, topic, partition and offset.
fn expect_problems(server: &Server, kind: &str, expected: &Json) {
    let error = format!("MESSAGE->{kind}");
    let query = format!(
        "SELECT LOGGER, {error}->`topic`, {error}->`partition`, {error}->`offset` FROM KSQL_PROCESSING_LOG WHERE {error} IS NOT NULL;"
    );
    server.expect(&query, expected);
}

#[test]
fn record_failures_are_in_the_processing_log_with_their_offsets() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(NUMBERS);
    server.execute("CREATE STREAM PARTS AS SELECT ID, 100 / N AS PART FROM NUMBERS;");
    server.execute(
        "CREATE STREAM TEXTS (ID STRING KEY, N STRING) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='JSON');
         INSERT INTO NUMBERS VALUES ('a', 5); INSERT INTO NUMBERS VALUES ('b', 0); INSERT INTO TEXTS VALUES ('c', 'no number');
         INSERT INTO NUMBERS VALUES ('d', 4);",
    );
    server.expect("SELECT ID, PART FROM PARTS;", &json!([["a", 20], ["b", null], ["d", 25]]));
    let [project, source] =
        ["Project", "KsqlTopic.Source"].map(|step| format!("processing.CSAS_PARTS_1.{step}"));
    expect_problems(&server, "RECORDPROCESSINGERROR", &json!([[project, "numbers", 0, 1]]));
    expect_problems(&server, "DESERIALIZATIONERROR", &json!([[source, "numbers", 0, 2]]));
}

#[test]
fn unreadable_keys_and_missing_timestamps_are_in_the_processing_log() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM TEXTS (ID STRING KEY, HAPPENED BIGINT) WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON', PARTITIONS=1);
         CREATE STREAM NUMBERS (ID INT KEY, HAPPENED BIGINT) WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON');
         CREATE STREAM EVENTS (ID INT KEY, HAPPENED BIGINT)
            WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON', TIMESTAMP='HAPPENED');
         CREATE STREAM COPY AS SELECT * FROM EVENTS;
         INSERT INTO NUMBERS VALUES (1, 0); INSERT INTO TEXTS VALUES ('no number', 6); INSERT INTO NUMBERS VALUES (2, NULL);
         INSERT INTO NUMBERS VALUES (3, 7);",
    );
    server.expect("SELECT * FROM COPY;", &json!([[1, 0], [3, 7]]));
    let source = "processing.CSAS_COPY_3.KsqlTopic.Source";
    expect_problems(&server, "DESERIALIZATIONERROR", &json!([[source, "events", 0, 1]]));
    expect_problems(&server, "RECORDPROCESSINGERROR", &json!([[source, "events", 0, 2]]));
}

#[test]
fn connector_statements_are_executed_by_the_worker() {
    let cluster = Cluster::start();
    let worker = Worker::start();
    let server = cluster.server_with("a", &[("ksql.connect.url", worker.url.as_str())]);
    server.execute(
        "CREATE STREAM FLIGHTS (ID STRING) WITH (KAFKA_TOPIC='flights', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    let create =
        "CREATE SOURCE CONNECTOR C WITH ('connector.class'='X', 'topics'='flights', 'password'='p');";
    let created = server.execute(create);
    assert_eq!(
        (&created[0]["@type"], &created[0]["info"]["type"]),
        (&json!("connector_info"), &json!("source"))
    );
    assert!(!created[0]["statementText"].as_str().unwrap().contains("'p'"));
    let listed = server.execute("SHOW CONNECTORS; SHOW SINK CONNECTORS; SHOW CONNECTOR PLUGINS;");
    let expected =
        json!([{ "name": "C", "type": "source", "className": "X", "state": "RUNNING (1/1 tasks RUNNING)" }]);
    assert_eq!((&listed[0]["connectors"], &listed[1]["connectors"]), (&expected, &json!([])));
    assert_eq!(listed[2]["connectorsPlugins"][0]["className"], "X");
    let described = server.execute("DESCRIBE CONNECTOR C;");
    assert_eq!(
        (&described[0]["connectorClass"], &described[0]["sources"][0]["name"]),
        (&json!("X"), &json!("FLIGHTS"))
    );
    let (status, error) = server.refused(create);
    assert_eq!((status, &error["error_code"]), (409, &json!(40_900)));
    let (status, error) = server.refused("CREATE SINK CONNECTOR D WITH ('connector.class'='X');");
    assert_eq!((status, &error["message"]), (400, &json!("Validation error: topics - no topics")));
    let (status, error) = server.refused("CREATE SINK CONNECTOR D WITH ('connector.class'='Garbled');");
    assert_eq!(status, 500);
    assert!(
        error["message"].as_str().unwrap().contains("invalid response from the Connect worker"),
        "{error}"
    );
    let dropped = server.execute("DROP CONNECTOR C; DROP CONNECTOR IF EXISTS C;");
    assert_eq!((&dropped[0]["connectorName"], &dropped[1]["@type"]), (&json!("C"), &json!("warning_entity")));
    assert_eq!(server.refused("DESCRIBE CONNECTOR C;").0, 404);
}

#[test]
fn the_error_names_an_unreachable_worker() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("ksql.connect.url", "http://127.0.0.1:1")]);
    let (status, error) = server.refused("SHOW CONNECTORS;");
    assert_eq!(status, 500);
    assert!(
        error["message"].as_str().unwrap().contains("cannot reach the Connect worker at http://127.0.0.1:1"),
        "{error}"
    );
}

#[test]
fn descriptions_include_offsets_metrics_and_plans() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(NUMBERS);
    server.execute("CREATE STREAM PARTS AS SELECT ID, 100 / N AS PART FROM NUMBERS;");
    server.execute("INSERT INTO NUMBERS VALUES ('a', 5); INSERT INTO NUMBERS VALUES ('b', 0);");
    server.wait_for("DESCRIBE PARTS EXTENDED;", |answer| {
        let described = &answer[0]["sourceDescription"];
        let offsets = &described["queryOffsetSummaries"][0]["topicSummaries"][0]["offsets"][0];
        offsets["consumerOffset"] == 2
            && offsets["logEndOffset"] == 2
            && described["errorStats"] == "failed-messages: 1"
    });
    let described = server.execute("DESCRIBE NUMBERS;");
    assert_eq!(described[0]["sourceDescription"]["statement"], NUMBERS);
    assert_eq!(described[0]["sourceDescription"]["sourceConstraints"], json!(["PARTS"]));
    let explained = server.execute("EXPLAIN CSAS_PARTS_1; SHOW QUERIES EXTENDED;");
    let plan = &explained[0]["queryDescription"]["executionPlan"];
    assert!(plan.as_str().unwrap().contains("[ PROJECT ]"), "{plan}");
    assert_eq!(&explained[1]["queryDescriptions"][0]["executionPlan"], plan);
    server.wait_for("SHOW TOPICS EXTENDED;", |answer| {
        let topics = answer[0]["topics"].as_array().unwrap();
        topics.iter().any(|topic| topic["name"] == "numbers" && topic["consumerGroupCount"] == 1)
    });
}

#[test]
fn alter_system_applies_to_later_statements() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute("ALTER SYSTEM 'ksql.output.topic.name.prefix'='out-';");
    server.execute(NUMBERS);
    server.execute("CREATE STREAM PARTS AS SELECT * FROM NUMBERS;");
    let shown = server.execute("DESCRIBE PARTS; SHOW PROPERTIES;");
    assert_eq!(shown[0]["sourceDescription"]["topic"], "out-PARTS");
    assert_eq!(shown[1]["overwrittenProperties"], json!(["ksql.output.topic.name.prefix"]));
    assert_eq!(server.refused("ALTER SYSTEM 'listeners'='x';").0, 400);
    let set = "SET 'ksql.output.topic.name.prefix'='x-';";
    let unset = "UNSET 'ksql.output.topic.name.prefix';";
    server.execute(&format!("{set} {unset} CREATE STREAM MORE AS SELECT * FROM NUMBERS;"));
    assert_eq!(server.execute("DESCRIBE MORE;")[0]["sourceDescription"]["topic"], "out-MORE");
}

#[test]
fn at_most_sixteen_assertions_wait_and_others_fail_immediately() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let (answered, answers) = sync_channel(20);
    std::thread::scope(|scope| {
        for _ in 0..20 {
            scope.spawn(|| {
                let (status, _) =
                    server.post("/ksql", &json!({ "ksql": "ASSERT TOPIC 'numbers' TIMEOUT 50 SECONDS;" }));
                answered.send(status).unwrap();
            });
        }
        let refused: Vec<u16> = answers.iter().take(4).collect();
        assert_eq!(refused, [503; 4]);
        server.execute(NUMBERS);
        let found: Vec<u16> = answers.iter().take(16).collect();
        assert_eq!(found, [200; 16]);
    });
}
