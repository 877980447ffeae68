//! A worker takes over the internal topics of a stopped Apache Kafka Connect cluster.

use serde_json::{Value as Json, json};
use tidemill_client::{NewTopic, Producer, ProducerConfig, ProducerRecord};

use crate::worker::Connect;

fn write(connect: &Connect, records: &[(&str, &str, Json)]) {
    let producer = ProducerConfig::new(&connect.bootstrap());
    let producer = Producer::connect(producer).unwrap().blocking();
    for (topic, key, value) in records {
        let compacted = NewTopic::new(*topic, 1).config("cleanup.policy", "compact");
        // The topic exists from its second record on.
        drop(connect.broker.admin().create_topics(vec![compacted]).unwrap());
        let record = ProducerRecord::new(*topic).key((*key).to_owned()).value(value.to_string());
        producer.send(record).unwrap().wait().unwrap();
    }
}

#[test]
fn a_worker_resumes_from_the_internal_topics_of_java_workers() {
    let mut connect = Connect::start();
    std::fs::write(connect.dir.path().join("in.txt"), "one\ntwo\n").unwrap();
    let config = json!({
        "name": "read", "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "tasks.max": "1",
        "file": "in.txt", "topic": "lines",
    });
    let task = json!({
        "task.class": "org.apache.kafka.connect.file.FileStreamSourceTask", "file": "in.txt", "topic": "lines",
    });
    let status = json!({ "state": "RUNNING", "trace": null, "worker_id": "10.0.0.1:8083", "generation": 7 });
    let key = json!({ "key": "c2VjcmV0", "algorithm": "HmacSHA256", "creation-timestamp": 1 });
    let records = [
        ("java-configs", "session-key", key),
        ("java-configs", "target-state-read", json!({ "state": "STARTED", "state.v2": "STARTED" })),
        ("java-configs", "connector-read", json!({ "properties": config })),
        ("java-configs", "task-read-0", json!({ "properties": task })),
        ("java-configs", "commit-read", json!({ "tasks": 1 })),
        ("java-offsets", r#"["read",{"filename":"in.txt"}]"#, json!({ "position": 4 })),
        ("java-status", "status-connector-read", status.clone()),
        ("java-status", "status-task-read-0", status),
    ];
    write(&connect, &records);
    for kind in ["config", "offset", "status"] {
        let topic = format!("java-{kind}{}", if kind == "status" { "" } else { "s" });
        connect.properties.insert(format!("{kind}.storage.topic"), topic);
    }
    connect.restart();
    connect.create(
        "write",
        &json!({ "connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines" }),
    );
    connect.wait_for_text("out.txt", "two\n");
    let (_, status) = connect.ask("GET", "/connectors/read/status", None);
    assert_eq!(status["tasks"][0]["state"], "RUNNING");
    assert_ne!(status["tasks"][0]["worker_id"], "10.0.0.1:8083");
}
