//! `CREATE OR REPLACE MATERIALIZED VIEW`, `REFRESH`, `SHOW CREATE` and `DROP .. CASCADE`.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value as Json, json};
use tidemill_client::{Consumer, ConsumerConfig, IsolationLevel, ProducerRecord};
use tidemill_testkit::{end_offsets, wait_for};

use crate::cluster::{Cluster, Server};

const TABLE: &str =
    "CREATE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2);
    INSERT INTO t VALUES (1, 1), (2, 2), (3, 3), (4, 4);";

/// Returns the committed keys and values of a topic, in the order of each partition.
fn records(cluster: &Cluster, topic: &str) -> Vec<[Json; 2]> {
    let mut config = ConsumerConfig::new(&cluster.broker.bootstrap_servers());
    config.isolation_level = IsolationLevel::ReadCommitted;
    let consumer = Consumer::connect(config).unwrap().blocking();
    let mut records = Vec::new();
    for (partition, end) in end_offsets(&cluster.broker.admin(), topic).unwrap() {
        consumer.assign(vec![partition.clone()]).unwrap();
        consumer.seek(&partition, 0).unwrap();
        while consumer.position(&partition).unwrap() < end {
            for record in
                consumer.poll(Duration::from_millis(50)).unwrap().batches().flat_map(|batch| batch.records())
            {
                let record = record.unwrap();
                records.push(
                    [record.key, record.value]
                        .map(|part| serde_json::from_slice(part.unwrap_or(b"null")).unwrap()),
                );
            }
        }
    }
    records
}

/// Returns the last value of each key of a topic.
fn rows(cluster: &Cluster, topic: &str) -> BTreeMap<String, Json> {
    let mut rows: BTreeMap<_, _> =
        records(cluster, topic).into_iter().map(|[key, value]| (key.to_string(), value)).collect();
    rows.retain(|_, value| !value.is_null());
    rows
}

fn refusal(server: &Server, statement: &str) -> String {
    server.refused(statement).1["message"].as_str().unwrap().to_owned()
}

#[test]
fn only_the_difference_is_written_and_a_dependent_view_follows() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t WHERE id < 4; CREATE MATERIALIZED VIEW w AS SELECT SUM(x) AS s FROM v;"
    ));
    server.expect("SELECT s FROM w;", &json!([[6]]));
    let replace = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id, CASE WHEN id = 3 THEN 30 ELSE x END AS x FROM t WHERE id > 1;";
    server.execute(replace);
    assert_eq!(server.rows("SELECT * FROM v;").len(), 3);
    server.expect("SELECT s FROM w;", &json!([[36]]));
    server.wait_for_views();
    assert_eq!(records(&cluster, "V").len(), 3 + 3);
    assert_eq!(server.execute("SHOW CREATE MATERIALIZED VIEW v;")[0]["statement"], replace);
    assert_eq!(server.execute(replace)[0]["commandStatus"]["message"], "View V is unchanged.");

    server.stop();
    let server = cluster.plain_server("a");
    server.execute("INSERT INTO t VALUES (5, 5);");
    server.expect("SELECT s FROM w;", &json!([[41]]));
    assert!(!server.execute("SHOW ALL TOPICS;").to_string().contains("staging"));
}

#[test]
fn two_servers_replace_a_view_while_rows_change_and_every_read_is_complete() {
    let cluster = Cluster::start();
    let servers = ["a", "b"].map(|name| cluster.plain_server(name));
    servers[0].execute(&format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t;"));
    servers[1].wait_for("SHOW MATERIALIZED VIEWS;", |shown| shown[0]["views"][0]["sourceLag"] == 0);
    servers[1].expect("SELECT COUNT(*) FROM v;", &json!([[4]]));
    servers[1].execute("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id, -x AS x FROM t;");
    let mut round = 0;
    while servers[1].execute("SHOW MATERIALIZED VIEWS;")[0]["views"][0]["state"] != "RUNNING" {
        round += 1;
        cluster.write_all(
            (1..=4).map(|id| {
                ProducerRecord::new("t").key(id.to_string()).value(json!({ "X": round }).to_string())
            }),
        );
        let (status, body) = servers[round % 2].post("/query", &json!({ "ksql": "SELECT * FROM v;" }));
        assert!(
            if status == 200 { body.matches("\"columns\"").count() == 4 } else { body.contains("retry") },
            "{body}"
        );
    }
    let expected: BTreeMap<_, _> = (1..=4)
        .map(|id| (json!({ "ID": id }).to_string(), json!({ "ID": id, "X": -i64::try_from(round).unwrap() })))
        .collect();
    wait_for("the topic to equal the view", || rows(&cluster, "V"), |rows| *rows == expected);
}

#[test]
fn a_replacement_continues_after_a_restart_in_each_stage() {
    let cluster = Cluster::start();
    let mut server = cluster.plain_server("a");
    server.execute(&format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t;"));
    server.wait_for_views();
    server.execute("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id, x FROM t WHERE x > 3;");
    for stage in ["serves the view until", "the difference is being written"] {
        server.wait_for("SHOW MATERIALIZED VIEWS;", |shown| {
            shown.to_string().contains(stage) || shown[0]["views"][0]["state"] == "RUNNING"
        });
        server.stop();
        server = cluster.plain_server("a");
    }
    server.wait_for_views();
    assert_eq!(rows(&cluster, "V").into_values().collect::<Json>(), json!([{ "ID": 4, "X": 4 }]));
}

#[test]
fn a_new_key_and_new_types_reach_dependent_views() {
    let cluster = Cluster::start();
    let registry = cluster.registry("127.0.0.1:0");
    let server =
        cluster.server_with("a", &[("ksql.schema.registry.url", &format!("http://{}", registry.address()))]);
    let view = |head: &str, query: &str| {
        format!("CREATE {head} MATERIALIZED VIEW v WITH (FORMAT='DEBEZIUM_AVRO') AS {query};")
    };
    server.execute(&format!(
        "{TABLE} {} CREATE MATERIALIZED VIEW w AS SELECT MAX(x) AS m, COUNT(*) AS n FROM v;",
        view("", "SELECT id, x FROM t")
    ));
    server.expect("SELECT * FROM w;", &json!([[4, 4]]));
    server.execute(&view(
        "OR REPLACE",
        "SELECT id % 2 AS parity, 'n' || CAST(SUM(x) AS TEXT) AS x FROM t GROUP BY id % 2",
    ));
    server.wait_for("DESCRIBE w;", |described| described.to_string().matches("STRING").count() == 2);
    server.expect("SELECT * FROM w;", &json!([["n6", 2]]));
    server.wait_for_views();
}

#[test]
fn a_view_of_a_stream_loses_the_rows_that_its_replacement_lacks() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE STREAM s (x INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1); INSERT INTO s VALUES (1), (2), (2);
         CREATE MATERIALIZED VIEW v AS SELECT x FROM s;",
    );
    server.expect("SELECT x FROM v;", &json!([[1], [2], [2]]));
    server.execute("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT x FROM s WHERE x > 1;");
    server.wait_for_views();
    server.expect("SELECT x FROM v;", &json!([[2], [2]]));
    assert_eq!(rows(&cluster, "V").len(), 2);
}

#[test]
fn refresh_restores_a_deleted_topic_and_its_readers() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id FROM t; CREATE MATERIALIZED VIEW w AS SELECT COUNT(*) AS n FROM v;"));
    server.expect("SELECT n FROM w;", &json!([[4]]));
    cluster.broker.delete_topic("V");
    server.wait_for_view("ERROR", "REFRESH MATERIALIZED VIEW `V`");
    server.execute("INSERT INTO t VALUES (5, 5); REFRESH MATERIALIZED VIEW v;");
    server.wait_for_views();
    server.expect("SELECT n FROM w;", &json!([[5]]));
}

#[test]
fn unsafe_replacements_are_rejected_and_a_pending_one_can_be_cancelled() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t; CREATE MATERIALIZED VIEW w AS SELECT x FROM v;"));
    for (definition, expected) in [
        ("v AS SELECT id FROM t", "view W cannot follow, because V no longer has the column X"),
        ("v AS SELECT x AS id, x FROM w", "cannot read itself"),
        ("v WITH (KAFKA_TOPIC='other') AS SELECT id, x FROM t", "KAFKA_TOPIC='V'"),
        ("t AS SELECT id FROM v", "same name already exists"),
    ] {
        let message = refusal(&server, &format!("CREATE OR REPLACE MATERIALIZED VIEW {definition};"));
        assert!(message.contains(expected), "{message}");
    }
    let started =
        server.execute("PAUSE ALL; CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id, 0 AS x FROM t;");
    server.execute(&format!(
        "TERMINATE {}; RESUME ALL;",
        started[1]["commandStatus"]["queryId"].as_str().unwrap()
    ));
    server.wait_for_views();
    server.expect("SELECT SUM(x) FROM v;", &json!([[10]]));
}

#[test]
fn cascade_drops_all_dependents() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id FROM t; CREATE MATERIALIZED VIEW w AS SELECT v.id FROM v JOIN t ON v.id = t.id;
         CREATE TABLE u AS SELECT * FROM t; ALTER TABLE t ADD y STRING;"
    ));
    let statement = server.execute("SHOW CREATE TABLE t;")[0]["statement"].take();
    assert!(refusal(&server, "DROP TABLE t;").contains("Cannot drop T"));
    server.execute("DROP TABLE t CASCADE;");
    assert_eq!(server.execute("SHOW TABLES;")[0]["tables"], json!([]));
    assert!(!server.execute("SHOW TOPICS;").to_string().contains("\"V\""));
    server.execute(statement.as_str().unwrap());
    server.expect("SELECT * FROM t WHERE id = 1;", &json!([[1, 1, null]]));
}

/// The fixture has a keyless table and its refresh, a cascade, a complete replacement, and a paused one.
#[test]
fn stored_commands_of_version_7_are_replayed() {
    const COMMANDS: &str = "_tidemill-sql-default_-commands";
    let cluster = Cluster::start();
    cluster.plain_server("a").stop();
    for topic in ["k", "V"] {
        cluster.broker.create_topic(topic, 1);
        cluster.broker.alter_topic(topic, &[("retention.ms", "-1")]);
    }
    cluster.write("k", r#"{"op":"c","before":null,"after":{"v":1}}"#);
    include_str!("../commands/version-7.jsonl").lines().for_each(|command| cluster.write(COMMANDS, command));
    let server = cluster.plain_server("a");
    server.wait_for_view("PAUSED", "serves the view until");
    server.execute("RESUME ALL;");
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[2]]));
    assert_eq!(server.execute("SHOW TABLES;")[0]["tables"].as_array().unwrap().len(), 2);
}

#[test]
fn pending_view_replacement_names_the_input_that_blocks_it() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t; CREATE MATERIALIZED VIEW w AS SELECT id FROM v;"
    ));
    server.execute(
        "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id, x FROM t WHERE x > 1; PAUSE ALL;
         CREATE OR REPLACE MATERIALIZED VIEW w AS SELECT id FROM v WHERE x < 3;",
    );
    server.wait_for_view("PAUSED", "W: its change waits for that of V");
    server.execute("RESUME ALL;");
    server.wait_for_views();
    server.expect("SELECT id FROM w;", &json!([[2]]));
}
