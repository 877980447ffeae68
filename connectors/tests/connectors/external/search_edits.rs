//! Edits by other clients raise the versions of documents. Later records still apply, or the status says that they did not.

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use super::search_preset::{indexed, wait_for_sources};
use super::search_server::SearchServer;
use super::search_sink::wait_for_documents;
use crate::search_faults::{change_row, start_preset};
use crate::worker::Connect;

const CONFLUENT: &str = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector";

fn start_sink(class: &str, topic: &str) -> Connect {
    let connect = Connect::start();
    let config = json!({
        "connector.class": class, "connection.url": SearchServer::shared().url(), "topics": topic,
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
        "behavior.on.null.values": "delete", "read.timeout.ms": "60000",
    });
    connect.create("search", &config);
    connect
}

/// Writes a document again, as `_update_by_query` does.
fn rewrite(index: &str, id: &str, times: usize) {
    let server = SearchServer::shared();
    let document = server.ask("GET", &format!("/{index}/_source/{id}"), &Json::Null);
    for _ in 0..times {
        assert_eq!(server.ask("PUT", &format!("/{index}/_doc/{id}"), &document)["result"], "updated");
    }
}

#[test]
fn records_replace_edited_documents() {
    for (class, index) in [(CONFLUENT, "edited-java"), ("tidemill.ElasticsearchSink", "edited-preset")] {
        let connect = start_sink(class, index);
        connect.send(index, &[("a", r#"{"v":0}"#), ("b", r#"{"v":0}"#)]);
        wait_for_documents(&connect, index, &json!({ "a": { "v": 0 }, "b": { "v": 0 } }));
        rewrite(index, "b", 1);
        connect.send(index, &[("b", r#"{"v":1}"#)]);
        wait_for_documents(&connect, index, &json!({ "a": { "v": 0 }, "b": { "v": 1 } }));
        // The version of `a` is past the end of the topic, and that of `b` is the offset of a record of `a`.
        rewrite(index, "a", 20);
        rewrite(index, "b", 2);
        connect.send(index, &[("b", r#"{"v":2}"#), ("a", r#"{"v":1}"#), ("a", r#"{"v":2}"#)]);
        wait_for_documents(&connect, index, &json!({ "a": { "v": 2 }, "b": { "v": 2 } }));
        assert_eq!(connect.warnings("search"), [""; 0]);
    }
}

#[test]
fn a_rejected_record_is_applied_after_a_crash() {
    let index = "edited-crash";
    let mut connect = start_sink(CONFLUENT, index);
    connect.send(index, &[("a", r#"{"v":0}"#)]);
    wait_for_documents(&connect, index, &json!({ "a": { "v": 0 } }));
    rewrite(index, "a", 20);
    connect.send(index, &[("a", r#"{"v":1}"#), ("b", r#"{"v":1}"#)]);
    let documents = || SearchServer::shared().documents(index);
    wait_until("the records are sent", || documents()["b"].is_object());
    connect.crash();
    wait_for_documents(&connect, index, &json!({ "a": { "v": 1 }, "b": { "v": 1 } }));
}

#[test]
fn the_offset_of_a_rejected_record_is_committed_after_it_is_applied() {
    let index = "edited-offset";
    let connect = start_sink(CONFLUENT, index);
    connect.send(index, &[("a", r#"{"v":0}"#)]);
    wait_for_documents(&connect, index, &json!({ "a": { "v": 0 } }));
    rewrite(index, "a", 20);
    connect.send(index, &[("a", r#"{"v":1}"#), ("b", r#"{"v":1}"#)]);
    let committed =
        || connect.get("/connectors/search/offsets")["offsets"][0]["offset"]["kafka_offset"].as_i64();
    wait_until("the record is committed", || committed() > Some(1));
    assert_eq!(SearchServer::shared().documents(index)["a"], json!({ "v": 1 }));
}

#[test]
fn changes_of_a_table_apply_to_edited_documents() {
    let sql = "CREATE TABLE t (id int PRIMARY KEY, v int, body text); ALTER TABLE t ALTER body SET STORAGE EXTERNAL;
        INSERT INTO t VALUES (1, 0, 'short'), (2, 0, 'short')";
    let source = indexed("edited", sql);
    let index = "edited.public.t";
    let row = |id: i32, v: i32, body: &str| json!({ "id": id, "v": v, "body": body });
    wait_for_sources(&source, index, &[row(1, 0, "short"), row(2, 0, "short")]);
    rewrite(index, "1", 30);
    rewrite(index, "2", 30);
    source.server.query(
        "UPDATE t SET body = repeat('x', 3000) WHERE id = 1; UPDATE t SET v = 1 WHERE id = 1; DELETE FROM t WHERE id = 2",
    );
    wait_for_sources(&source, index, &[row(1, 1, &"x".repeat(3000))]);
    source.server.query("UPDATE t SET v = 2; TRUNCATE t");
    wait_for_sources(&source, index, &[]);
    assert_eq!(source.connect.warnings("search"), [""; 0]);
}

#[test]
fn an_unchanged_field_keeps_the_value_of_a_rejected_record() {
    let index = "edited-toast";
    let connect = start_sink(CONFLUENT, index);
    connect.send(index, &[("a", r#"{"v":0,"body":"old"}"#)]);
    wait_for_documents(&connect, index, &json!({ "a": { "v": 0, "body": "old" } }));
    rewrite(index, "a", 20);
    let unchanged = r#"{"v":2,"body":"__debezium_unavailable_value"}"#;
    connect.send(index, &[("a", r#"{"v":1,"body":"new"}"#), ("a", unchanged)]);
    wait_for_documents(&connect, index, &json!({ "a": { "v": 2, "body": "new" } }));
}

#[test]
fn a_much_higher_version_is_reported_until_a_repair() {
    let index = "foreign-version";
    let mut connect = start_sink(CONFLUENT, index);
    connect.send(index, &[("a", r#"{"v":0}"#)]);
    wait_for_documents(&connect, index, &json!({ "a": { "v": 0 } }));
    let path = format!("/{index}/_doc/a?version=1000000&version_type=external");
    assert_eq!(SearchServer::shared().ask("PUT", &path, &json!({ "v": -1 }))["result"], "updated");
    connect.send(index, &[("a", r#"{"v":1}"#)]);
    let is_reported = |connect: &Connect| {
        let warnings = connect.warnings("search");
        warnings.iter().any(|warning| warning.contains(index) && warning.contains("verify search --repair"))
    };
    wait_until("the rejected record is reported", || is_reported(&connect));
    connect.restart();
    wait_until("the restarted task reports it too", || is_reported(&connect));
    assert_eq!(connect.verify("search", true)[index]["remaining"], 0);
    wait_for_documents(&connect, index, &json!({ "a": { "v": 1 } }));
    wait_until("the warning ends", || connect.warnings("search").is_empty());
}

#[test]
fn edits_do_not_change_the_count_of_equal_rows() {
    let server = SearchServer::shared();
    let index = "edited-keyless";
    let connect = start_preset(&server.url(), json!({ "topics": index }));
    let ids = || Vec::from_iter(server.documents(index).as_object().unwrap().keys().cloned());
    change_row(&connect, index, 1, "+++");
    wait_until("the rows are indexed", || ids().len() == 3);
    let first_copy = ids().into_iter().min().unwrap();
    rewrite(index, &first_copy, 4);
    change_row(&connect, index, 1, "++");
    wait_until("the new rows are indexed", || ids().len() == 5);
    change_row(&connect, index, 1, "-----");
    wait_until("the rows are deleted", || ids().is_empty());
}
