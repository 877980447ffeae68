//! Tests the REST endpoints for active topics, offsets, task restarts, loggers and metrics.

use serde_json::{Value as Json, json};
use tidemill_testkit::{HttpResponse, eventually};

use crate::worker::{Connect, sink_offsets};

fn expect(connect: &Connect, path: &str, expected: &Json) {
    eventually(|| {
        let found = connect.get(path);
        if found == *expected { Ok(()) } else { Err(found.to_string()) }
    });
}

fn copy(connect: &Connect) {
    std::fs::write(connect.dir.path().join("in.txt"), "one\ntwo\nthree\n").unwrap();
    let read = json!({
        "connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines",
        "topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "-1",
        "topic.creation.default.retention.ms": "86400000",
    });
    connect.create("read", &read);
    // Wait for the source: a sink that started first would make the broker auto-create the topic.
    expect(connect, "/connectors/read/topics", &json!({ "read": { "topics": ["lines"] } }));
    connect.create(
        "write",
        &json!({ "connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines" }),
    );
    connect.wait_for_text("out.txt", "one\ntwo\nthree\n");
}

#[test]
fn topics_are_created_as_configured_and_tracked_until_reset() {
    let connect = Connect::start();
    copy(&connect);
    let admin = connect.broker.admin();
    let topic = tidemill_client::ConfigResource::topic("lines");
    let (_, described) = admin.describe_configs(&[topic]).unwrap().pop().unwrap();
    assert_eq!(described.unwrap().value("retention.ms"), Some("86400000"));
    expect(&connect, "/connectors/read/topics", &json!({ "read": { "topics": ["lines"] } }));
    expect(&connect, "/connectors/write/topics", &json!({ "write": { "topics": ["lines"] } }));
    assert_eq!(connect.ask("PUT", "/connectors/read/topics/reset", None).0, 202);
    assert_eq!(connect.get("/connectors/read/topics"), json!({ "read": { "topics": [] } }));
    assert_eq!(connect.ask("GET", "/connectors/none/topics", None).0, 404);
}

#[test]
fn offsets_of_a_stopped_sink_can_be_altered_and_reset() {
    let connect = Connect::start();
    copy(&connect);
    let offsets = |offset| sink_offsets("lines", 0, offset);
    expect(&connect, "/connectors/write/offsets", &offsets(3));
    assert_eq!(connect.ask("PATCH", "/connectors/write/offsets", Some(&offsets(2))).0, 400);
    assert_eq!(connect.ask("PUT", "/connectors/write/stop", None).0, 204);
    let (status, body) = connect.ask("PATCH", "/connectors/write/offsets", Some(&offsets(2)));
    assert_eq!(status, 200, "{body}");
    assert_eq!(connect.get("/connectors/write/offsets"), offsets(2));
    assert_eq!(connect.ask("PUT", "/connectors/write/resume", None).0, 202);
    connect.wait_for_text("out.txt", "one\ntwo\nthree\nthree\n");
    assert_eq!(connect.ask("PUT", "/connectors/write/stop", None).0, 204);
    let (status, body) = connect.ask("DELETE", "/connectors/write/offsets", None);
    assert_eq!(status, 200, "{body}");
    assert_eq!(connect.get("/connectors/write/offsets"), json!({ "offsets": [] }));
}

#[test]
fn a_failed_task_restarts_on_request() {
    let connect = Connect::start();
    std::fs::write(connect.dir.path().join("in.txt"), "x\n").unwrap();
    connect.create(
        "cast",
        &json!({
            "connector.class": "FileStreamSource", "file": "in.txt", "topic": "numbers", "transforms": "cast",
            "transforms.cast.type": "Cast$Value", "transforms.cast.spec": "int32",
        }),
    );
    let is_failed = || {
        let status = connect.get("/connectors/cast/status");
        if status["tasks"][0]["state"] == "FAILED" { Ok(()) } else { Err(status.to_string()) }
    };
    eventually(is_failed);
    std::fs::write(connect.dir.path().join("in.txt"), "7\n").unwrap();
    let (status, body) =
        connect.ask("POST", "/connectors/cast/restart?includeTasks=true&onlyFailed=true", None);
    assert_eq!((status, &body["tasks"][0]["state"]), (202, &json!("RESTARTING")));
    expect(&connect, "/connectors/cast/topics", &json!({ "cast": { "topics": ["numbers"] } }));
    assert_eq!(connect.get("/connectors/cast/status")["tasks"][0]["state"], "RUNNING");
}

#[test]
fn loggers_are_listed_and_read_only_without_a_log_filter() {
    let connect = Connect::start();
    let info = json!({ "level": "INFO", "last_modified": null });
    assert_eq!(connect.get("/admin/loggers"), json!({ "root": info }));
    assert_eq!(connect.get("/admin/loggers/tidemill_connect.worker"), info);
    assert_eq!(connect.ask("GET", "/admin/loggers/org.apache", None).0, 404);
    let put = |body: &Json| connect.ask("PUT", "/admin/loggers/root", Some(body)).0;
    assert_eq!(
        [put(&json!({})), put(&json!({ "level": "LOUD" })), put(&json!({ "level": "debug" }))],
        [400, 404, 403]
    );
}

#[test]
fn metrics_use_kafka_connect_names() {
    let connect = Connect::start();
    copy(&connect);
    let labels = r#"connector="read",task="0""#;
    let expected = [
        format!("kafka_connect_source_task_source_record_poll_total{{{labels}}} 3"),
        format!("kafka_connect_source_task_source_record_write_total{{{labels}}} 3"),
        r#"kafka_connect_sink_task_sink_record_send_total{connector="write",task="0"} 3"#.to_owned(),
        format!(r#"kafka_connect_connector_status{{{labels},status="running"}} 1"#),
        r#"kafka_connect_worker_connector_failed_task_count{connector="read"} 0"#.to_owned(),
        r#"kafka_connect_sink_task_sink_record_lag_max{connector="write",task="0"} 0"#.to_owned(),
        "kafka_connect_worker_task_count 2".to_owned(),
    ];
    eventually(|| {
        let HttpResponse { status, body: text } = connect.http().get("/metrics");
        assert_eq!(status, 200);
        let is_missing = |line: &&String| !text.lines().any(|found| found.trim_end_matches(".0") == *line);
        expected.iter().find(is_missing).map_or(Ok(()), |line| Err(format!("{line} is not in\n{text}")))
    });
}
