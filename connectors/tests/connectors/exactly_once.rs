//! Exactly-once sources, which write records and source offsets in one transaction (KIP-618).

use std::time::Duration;

use serde_json::json;
use tidemill_client::{AutoOffsetReset, Consumer, ConsumerConfig, IsolationLevel, TopicPartition};
use tidemill_testkit::eventually;

use crate::worker::Connect;

/// Reads the committed values of a single-partition topic, up to `last`.
fn committed(connect: &Connect, topic: &str, last: &str) -> Vec<String> {
    let mut config = ConsumerConfig::new(&connect.bootstrap());
    config.isolation_level = IsolationLevel::ReadCommitted;
    config.auto_offset_reset = AutoOffsetReset::Earliest;
    let consumer = Consumer::connect(config).unwrap().blocking();
    consumer.assign(vec![TopicPartition::new(topic, 0)]).unwrap();
    let mut values: Vec<String> = Vec::new();
    eventually(|| {
        for batch in consumer.poll(Duration::from_secs(1)).unwrap().batches() {
            let records = batch.records().map(|record| record.unwrap().value.unwrap().to_vec());
            values.extend(records.map(|value| String::from_utf8(value).unwrap()));
        }
        if values.last().is_some_and(|value| value == last) {
            Ok(())
        } else {
            Err(format!("{} values", values.len()))
        }
    });
    values
}

#[test]
fn every_line_is_on_the_topic_once_however_often_the_worker_crashes() {
    for boundary in ["poll", "interval"] {
        let mut connect = Connect::start();
        connect.properties.insert("exactly.once.source.support".to_owned(), "enabled".to_owned());
        connect.restart();
        let lines: Vec<String> = (0..20_000).map(|number| number.to_string()).collect();
        std::fs::write(connect.dir.path().join("in.txt"), lines.join("\n") + "\n").unwrap();
        connect.create(
            "read",
            &json!({
                "connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines", "batch.size": "50",
                "exactly.once.support": "required", "transaction.boundary": boundary,
                "transaction.boundary.interval.ms": "20", "producer.override.linger.ms": "0",
            }),
        );
        for part in 1..4 {
            eventually(|| {
                let offsets = connect.get("/connectors/read/offsets");
                let position = offsets["offsets"][0]["offset"]["position"].as_u64().unwrap_or_default();
                if position > part * 10_000 { Ok(()) } else { Err(offsets.to_string()) }
            });
            connect.crash();
        }
        assert!(committed(&connect, "lines", "19999") == lines, "with the boundary {boundary}");
    }
}

#[test]
fn requiring_exactly_once_is_rejected_if_the_worker_has_it_disabled() {
    let connect = Connect::start();
    let config = json!({
        "connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines", "exactly.once.support": "required",
    });
    let (status, body) = connect.ask("PUT", "/connectors/a/config", Some(&config));
    assert_eq!(status, 400);
    assert!(body["message"].as_str().unwrap().contains("exactly.once.source.support=enabled"), "{body}");
}
