//! The file source and sink, and error handling (`errors.tolerance`, dead letter queues) exercised through
//! them.

use serde_json::{Value as Json, json};
use tidemill_client::{Admin, AdminConfig, NewTopic};
use tidemill_testkit::eventually;

use crate::postgres_sink_errors::failure;
use crate::topics::{Read, consume};
use crate::worker::Connect;

#[test]
fn lines_are_copied_once_across_a_restart() {
    let mut connect = Connect::start();
    let input = connect.dir.path().join("in.txt");
    std::fs::write(&input, "one\ntwo\nthr").unwrap();
    let class = "org.apache.kafka.connect.file.FileStreamSourceConnector";
    connect.create("read", &json!({ "connector.class": class, "file": "in.txt", "topic": "lines" }));
    connect.create(
        "write",
        &json!({ "connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines" }),
    );
    connect.wait_for_text("out.txt", "one\ntwo\n");
    connect.restart();
    std::fs::write(&input, "one\ntwo\nthree\n").unwrap();
    connect.wait_for_text("out.txt", "one\ntwo\nthree\n");
    eventually(|| {
        let offsets = connect.get("/connectors/read/offsets");
        let expected =
            json!({ "offsets": [{ "partition": { "filename": "in.txt" }, "offset": { "position": 14 } }] });
        if offsets == expected { Ok(()) } else { Err(offsets.to_string()) }
    });
}

#[test]
fn transform_failures_go_to_the_dead_letter_queue() {
    let connect = Connect::start();
    std::fs::write(connect.dir.path().join("in.txt"), "1\ntwo\n3\n").unwrap();
    connect.create(
        "read",
        &json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "numbers" }),
    );
    connect.create(
        "write",
        &json!({
            "connector.class": "FileStreamSink", "file": "out.txt", "topics": "numbers",
            "transforms": "cast", "transforms.cast.type": "org.apache.kafka.connect.transforms.Cast$Value",
            "transforms.cast.spec": "float64", "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1",
        }),
    );
    connect.wait_for_text("out.txt", "1.0\n3.0\n");
    connect.create(
        "dead",
        &json!({ "connector.class": "FileStreamSink", "file": "dead.txt", "topics": "dead" }),
    );
    connect.wait_for_text("dead.txt", "two\n");
}

#[test]
fn a_bad_record_fails_only_its_task_and_the_trace_starts_with_the_cause() {
    let connect = Connect::start();
    std::fs::write(connect.dir.path().join("in.txt"), "two\n").unwrap();
    let read = json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "numbers" });
    connect.create("read", &read);
    let mut cast = read.clone();
    cast["transforms"] = "cast".into();
    cast["transforms.cast.type"] = "Cast$Value".into();
    cast["transforms.cast.spec"] = "int32".into();
    connect.create("cast", &cast);
    let trace = eventually(|| {
        let task = connect.get("/connectors/cast/tasks/0/status");
        task["trace"].as_str().map(str::to_owned).ok_or_else(|| task.to_string())
    });
    assert!(
        trace.starts_with(
            "two is not a valid int32; therefore: TRANSFORMATION failed for a record for topic numbers"
        ),
        "{trace}"
    );
    assert_eq!(connect.get("/connectors/cast/status")["tasks"][0]["state"], "FAILED");
    assert_eq!(connect.get("/connectors/read/status")["tasks"][0]["state"], "RUNNING");
}

/// Returns a source configuration that sends bad records to a dead letter queue.
fn tolerant(more: &Json) -> Json {
    let mut config = json!({
        "connector.class": "FileStreamSource", "file": "in.txt", "topic": "numbers", "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1",
        "errors.deadletterqueue.context.headers.enable": "true",
    });
    config.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    config
}

#[test]
fn a_source_dead_letters_the_original_record_with_and_without_transactions() {
    for support in ["disabled", "enabled"] {
        let mut connect = Connect::start();
        connect.properties.insert("exactly.once.source.support".to_owned(), support.to_owned());
        connect.restart();
        std::fs::write(connect.dir.path().join("in.txt"), "1\ntwo\n3\n").unwrap();
        let cast = json!({
            "transforms": "cast", "transforms.cast.type": "Cast$Value", "transforms.cast.spec": "int32",
        });
        connect.create("read", &tolerant(&cast));
        let numbers: Vec<String> =
            consume(&connect, "numbers", 2).into_iter().map(|record| record.value).collect();
        assert_eq!(numbers, ["1", "3"]);
        let letters = consume(&connect, "dead", 1);
        let letter = &letters[0];
        let value: Json = serde_json::from_str(&letter.value).unwrap();
        assert_eq!(value["payload"], "two");
        assert_eq!(["stage", "topic"].map(|name| header(letter, name)), ["TRANSFORMATION", "numbers"]);
    }
}

/// Returns a `__connect.errors.*` header of a dead-letter record.
fn header<'a>(letter: &'a Read, name: &str) -> &'a str {
    let name = format!("__connect.errors.{name}");
    let found = letter.headers.iter().find(|(header, _)| *header == name);
    found.map_or("", |(_, text)| text.as_str())
}

#[test]
fn an_oversized_dead_letter_record_keeps_its_offset_but_omits_its_value() {
    let connect = Connect::start();
    std::fs::write(connect.dir.path().join("in.txt"), format!("1\n{}\n3\n", "x".repeat(100_000))).unwrap();
    let read = json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "numbers" });
    connect.create("read", &read);
    let admin = Admin::connect(AdminConfig::new(&connect.bootstrap())).unwrap().blocking();
    let narrow = NewTopic::new("narrow", 1).config("max.message.bytes", "50000");
    admin.create_topics(vec![narrow]).unwrap().pop().unwrap().1.unwrap();
    // First the broker rejects the record, then the producer.
    for (queue, max_request, reason) in
        [("narrow", "1000000", "max.message.bytes"), ("wide", "50000", "max.request.size")]
    {
        let file = format!("{queue}.txt");
        let config = json!({
            "connector.class": "FileStreamSink", "file": file, "topics": "numbers", "transforms": "cast",
            "transforms.cast.type": "Cast$Value", "transforms.cast.spec": "float64", "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": queue, "errors.deadletterqueue.topic.replication.factor": "1",
            "producer.override.max.request.size": max_request,
        });
        connect.create(queue, &config);
        connect.wait_for_text(&file, "1.0\n3.0\n");
        let letter = consume(&connect, queue, 1).remove(0);
        assert_eq!(letter.value, "");
        assert_eq!(["topic", "partition", "offset"].map(|name| header(&letter, name)), ["numbers", "0", "1"]);
        assert!(header(&letter, "value.omitted").contains(reason), "{:?}", letter.headers);
    }
}

#[test]
fn an_oversized_record_fails_the_task_with_a_fix_or_is_skipped() {
    let connect = Connect::start();
    let giant = "x".repeat(1_500_000);
    std::fs::write(connect.dir.path().join("in.txt"), format!("1\n{giant}\n3\n")).unwrap();
    let strict = json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "strict" });
    connect.create("strict", &strict);
    let trace = failure(&connect, "strict");
    let expected = "cannot send the record for topic strict: raise producer.override.max.request.size";
    assert!(trace.contains(expected), "{trace}");
    connect.create("read", &tolerant(&json!({})));
    let numbers: Vec<String> =
        consume(&connect, "numbers", 2).into_iter().map(|record| record.value).collect();
    assert_eq!(numbers, ["1", "3"]);
}

#[test]
fn a_record_that_the_topic_rejects_fails_an_exactly_once_source() {
    let mut connect = Connect::start();
    connect.properties.insert("exactly.once.source.support".to_owned(), "enabled".to_owned());
    connect.restart();
    let admin = Admin::connect(AdminConfig::new(&connect.bootstrap())).unwrap().blocking();
    let narrow = NewTopic::new("narrow", 1).config("max.message.bytes", "50000");
    admin.create_topics(vec![narrow]).unwrap().pop().unwrap().1.unwrap();
    // The source learns of the rejection when it commits, or when it sends a later record.
    for (name, later_lines) in [("last", 0), ("first", 100_000)] {
        let file = format!("{name}.txt");
        let text = format!("{}\n{}", "x".repeat(100_000), "1\n".repeat(later_lines));
        std::fs::write(connect.dir.path().join(&file), text).unwrap();
        let config = json!({
            "connector.class": "FileStreamSource", "file": file, "topic": "narrow",
            "transaction.boundary": "interval", "transaction.boundary.interval.ms": "1000",
        });
        connect.create(name, &config);
        let trace = failure(&connect, name);
        assert!(trace.contains("raise the topic's max.message.bytes"), "{trace}");
    }
}
