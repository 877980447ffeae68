//! Exactly-once delivery of the Postgres sink: crashes, offset resets and zombie fencing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tidemill_client::{Consumer, ConsumerConfig};
use tidemill_connect_api::{
    BoxFuture, Config, Connector, ConnectorError, Datum, ErrantRecords, Gauges, Origin, Record, Settings,
    SinkTask, Task, TaskContext, TopicPartition, Value,
};
use tidemill_connectors::PostgresSink;
use tidemill_testkit::eventually;

use crate::postgres_server::PostgresServer;
use crate::postgres_sink::{confluent, wait_for_rows};
use crate::worker::{Connect, sink_offsets};

const COUNT: &str = "SELECT count(*), count(DISTINCT n) FROM numbers";

fn send(connect: &Connect, numbers: std::ops::Range<usize>) {
    let values: Vec<String> = numbers.map(|n| format!(r#"{{"n":{n}}}"#)).collect();
    connect.send("numbers", &values.iter().map(|value| ("", value.as_str())).collect::<Vec<_>>());
}

/// Starts a sink that has written three numbers.
fn sink_of_three() -> (Connect, PostgresServer) {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE numbers (n int)");
    send(&connect, 0..3);
    let config = json!({ "topics": "numbers", "value.converter.schemas.enable": "false" });
    connect.create("numbers", &confluent(&server, &config));
    wait_for_rows(&connect, &server, COUNT, "3|3");
    (connect, server)
}

#[test]
fn records_are_written_once_across_worker_and_database_restarts() {
    let mut connect = Connect::start();
    let mut server = PostgresServer::start();
    // The table has no key, so duplicates would be visible.
    server.query("CREATE TABLE numbers (n int)");
    let config = json!({ "topics": "numbers", "value.converter.schemas.enable": "false", "batch.size": "7" });
    send(&connect, 0..100);
    connect.create("numbers", &confluent(&server, &config));
    for round in 1..6 {
        send(&connect, round * 1000..round * 1000 + 500);
        if round % 2 == 0 { server.restart() } else { connect.restart() }
    }
    wait_for_rows(&connect, &server, COUNT, "2600|2600");
    // The sink resumes from the offsets in the database, not from those of the consumer group.
    connect.expire_groups();
    send(&connect, 100..101);
    wait_for_rows(&connect, &server, COUNT, "2601|2601");
}

#[test]
fn altering_offsets_also_updates_the_offsets_table() {
    let (connect, server) = sink_of_three();
    let path = "/connectors/numbers/offsets";
    let from = |offset| sink_offsets("numbers", 0, offset);
    for (change, body, expected) in [("PATCH", Some(from(2)), "4|3"), ("DELETE", None, "7|3")] {
        eventually(|| {
            let offsets = connect.get(path);
            if offsets == from(3) { Ok(()) } else { Err(offsets.to_string()) }
        });
        assert_eq!(connect.ask("PUT", "/connectors/numbers/stop", None).0, 204);
        let (status, answer) = connect.ask(change, path, body.as_ref());
        assert_eq!(status, 200, "{answer}");
        assert_eq!(connect.ask("PUT", "/connectors/numbers/resume", None).0, 202);
        wait_for_rows(&connect, &server, COUNT, expected);
    }
}

#[test]
fn an_offset_reset_rejected_by_the_group_succeeds_on_retry() {
    let (connect, server) = sink_of_three();
    let path = "/connectors/numbers/offsets";
    eventually(|| {
        let offsets = connect.get(path);
        if offsets["offsets"][0]["offset"]["kafka_offset"] == 3 { Ok(()) } else { Err(offsets.to_string()) }
    });
    assert_eq!(connect.ask("PUT", "/connectors/numbers/stop", None).0, 204);
    // A group's offsets cannot be reset while it has an active member.
    let mut config = ConsumerConfig::new(&connect.bootstrap());
    config.group_id = Some("connect-numbers".to_owned());
    let member = Consumer::connect(config).unwrap().blocking();
    member.subscribe(&["numbers"]).unwrap();
    eventually(|| {
        let polled = member.poll(Duration::from_millis(100));
        if member.assignment().is_empty() { Err(format!("{polled:?}")) } else { Ok(()) }
    });
    let (status, answer) = connect.ask("DELETE", path, None);
    assert_eq!(status, 500, "{answer}");
    assert!(answer["message"].as_str().unwrap().ends_with("so send the request again"), "{answer}");
    member.close(Duration::from_secs(10));
    eventually(|| match connect.ask("DELETE", path, None) {
        (200, _) => Ok(()),
        (_, answer) => Err(answer.to_string()),
    });
    assert_eq!(connect.ask("PUT", "/connectors/numbers/resume", None).0, 202);
    wait_for_rows(&connect, &server, COUNT, "6|3");
}

struct Nothing;

impl Gauges for Nothing {
    fn set(&self, _name: &'static str, _value: f64) {}
}

impl ErrantRecords for Nothing {
    fn report(&self, _record: Origin, error: ConnectorError) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Err(error)))
    }
}

async fn started(server: &PostgresServer, cluster: &str, number: usize) -> Box<dyn SinkTask> {
    let connector = PostgresSink::with_confluent_keys();
    let config = confluent(server, &json!({}));
    let config = config.as_object().unwrap().iter();
    let config: Config =
        config.map(|(key, value)| (key.clone(), value.as_str().unwrap().to_owned())).collect();
    let settings = Settings::read(connector.keys(), &config).unwrap();
    let Task::Sink(mut task) = connector.new_task() else { panic!("it is a sink") };
    let id = format!("a-b-{number}");
    let cluster_id = cluster.to_owned();
    let context = TaskContext { id, cluster_id, settings, gauges: Arc::new(Nothing) };
    task.start(context, Arc::new(Nothing)).await.unwrap();
    task
}

fn record(partition: &TopicPartition, offset: i64) -> Record {
    let value = Value::Map(vec![(Value::from("n"), Value::Int64(offset))]);
    let origin = Some(Origin { partition: partition.clone(), offset });
    Record { origin, ..Record::new(Arc::clone(&partition.topic), Datum::schemaless(value)) }
}

#[tokio::test]
async fn a_zombie_task_is_fenced() {
    let server = PostgresServer::start();
    server.query("CREATE TABLE numbers (n int)");
    let partition = TopicPartition { topic: "numbers".into(), partition: 3 };
    let partitions = std::slice::from_ref(&partition);
    let mut old = started(&server, "one", 0).await;
    assert_eq!(old.open(partitions).await.unwrap(), BTreeMap::new());
    old.put(vec![record(&partition, 5)]).await.unwrap();
    old.flush().await.unwrap();
    let mut new = started(&server, "one", 1).await;
    assert_eq!(new.open(partitions).await.unwrap(), BTreeMap::from([(partition.clone(), 6)]));
    old.put(vec![record(&partition, 6)]).await.unwrap();
    let error = old.flush().await.unwrap_err();
    assert!(matches!(error, ConnectorError::Retriable { .. }), "{error:?}");
    new.put(vec![record(&partition, 6)]).await.unwrap();
    new.flush().await.unwrap();
    assert_eq!(server.query(COUNT), "2|2\n");
    let stored = r#"SELECT cluster, connector, topic, partition, "offset", epoch FROM __connect_offsets"#;
    assert_eq!(server.query(stored), "one|a-b|numbers|3|7|2\n");
}

#[tokio::test]
async fn same_named_connectors_in_two_clusters_have_separate_offsets() {
    let server = PostgresServer::start();
    // The offsets table in its older layout, without the `cluster` column.
    server.query(
        "CREATE TABLE numbers (n int); CREATE TABLE __connect_offsets (connector text, topic text, partition integer,
            \"offset\" bigint, epoch bigint NOT NULL, PRIMARY KEY (connector, topic, partition));
         INSERT INTO __connect_offsets VALUES ('a-b', 'numbers', 3, 5, 7), ('other', 'numbers', 3, 9, 1)",
    );
    let partition = TopicPartition { topic: "numbers".into(), partition: 3 };
    let partitions = std::slice::from_ref(&partition);
    let mut first = started(&server, "one", 0).await;
    assert_eq!(first.open(partitions).await.unwrap(), BTreeMap::from([(partition.clone(), 5)]));
    let mut second = started(&server, "two", 0).await;
    assert_eq!(second.open(partitions).await.unwrap(), BTreeMap::new());
    for task in [&mut first, &mut second] {
        task.put(vec![record(&partition, 5)]).await.unwrap();
        task.flush().await.unwrap();
    }
    assert_eq!(server.query(COUNT), "2|1\n");
    let stored = r#"SELECT cluster, connector, "offset", epoch FROM __connect_offsets ORDER BY 1, 2"#;
    assert_eq!(server.query(stored), "|other|9|1\none|a-b|6|8\ntwo|a-b|6|1\n");
}
