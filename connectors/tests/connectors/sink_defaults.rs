//! Default behaviour of sinks that their configurations do not show: isolation level and topic names.

use serde_json::json;
use tidemill_client::{Producer, ProducerConfig, ProducerRecord};

use crate::worker::Connect;

#[test]
fn a_sink_skips_aborted_records() {
    let connect = Connect::start();
    let mut config = ProducerConfig::new(&connect.bootstrap());
    config.transactional_id = Some("writer".to_owned());
    let producer = Producer::connect(config).unwrap().blocking();
    producer.init_transactions().unwrap();
    for value in ["aborted", "committed"] {
        producer.begin_transaction().unwrap();
        producer.send(ProducerRecord::new("lines").key("k").value(value)).unwrap().wait().unwrap();
        if value == "aborted" { producer.abort_transaction() } else { producer.commit_transaction() }
            .unwrap();
    }
    let sink = json!({
        "connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    });
    connect.create("write", &sink);
    connect.wait_for_text("out.txt", "committed\n");
}

#[test]
fn a_topic_in_the_wrong_case_causes_a_warning_also_on_a_path_with_a_trailing_slash() {
    let connect = Connect::start();
    connect.send("ORDERS", &[("", "1")]);
    let config = json!({ "connector.class": "FileStreamSink", "file": "out.txt", "topics": "orders" });
    let (status, response) =
        connect.ask("POST", "/connectors/", Some(&json!({ "name": "write", "config": config })));
    assert_eq!(status, 201, "{response}");
    assert!(response["warnings"][0].as_str().unwrap().ends_with("did you mean ORDERS?"), "{response}");
    assert_eq!(connect.get("/connectors/write/")["name"], "write");
}
