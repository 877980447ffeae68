//! The Elasticsearch sink against a real server.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use super::search_server::SearchServer;
use crate::configs::{sink, with};
use crate::topics::{consume, produce};
use crate::worker::Connect;

pub(crate) fn wait_for_documents(connect: &Connect, index: &str, expected: &Json) {
    eventually(|| {
        let documents = SearchServer::shared().documents(index);
        if documents == *expected {
            Ok(())
        } else {
            Err(format!("{documents}; {}", connect.get("/connectors?expand=status")))
        }
    });
}

#[test]
fn the_index_has_the_last_value_of_each_key_also_over_a_restart() {
    let mut connect = Connect::start();
    let ada = json!({ "name": "Ada", "born": 1815 });
    produce(&connect, "People", &[("1", json!({ "name": "?" })), ("2", ada.clone()), ("1", ada.clone())]);
    connect.create("search", &sink(&SearchServer::shared().url(), "People"));
    wait_for_documents(&connect, "people", &json!({ "1": ada, "2": ada }));
    connect.restart();
    let grace = json!({ "name": "Grace", "born": 1906 });
    produce(&connect, "People", &[("2", Json::Null), ("3", grace.clone()), ("none", Json::Null)]);
    wait_for_documents(&connect, "people", &json!({ "1": ada, "3": grace }));
}

#[test]
fn fields_have_the_types_of_the_schema() {
    let connect = Connect::start();
    let schema = json!({ "type": "struct", "optional": false, "fields": [
        { "field": "code", "type": "string" },
        { "field": "count", "type": "int16" },
        { "field": "day", "type": "int32", "name": "org.apache.kafka.connect.data.Date" },
    ]});
    let payload = json!({ "code": "2026-01-01", "count": 7, "day": 1 });
    produce(&connect, "typed", &[("1", json!({ "schema": schema, "payload": payload }))]);
    let config = with(
        sink(&SearchServer::shared().url(), "typed"),
        json!({ "value.converter.schemas.enable": "true" }),
    );
    connect.create("search", &config);
    wait_for_documents(
        &connect,
        "typed",
        &json!({ "1": { "code": "2026-01-01", "count": 7, "day": 86_400_000 } }),
    );
    let mapping = SearchServer::shared().ask("GET", "/typed/_mapping", &Json::Null);
    let properties = &mapping["typed"]["mappings"]["properties"];
    let types = ["code", "count", "day"].map(|field| properties[field]["type"].as_str().unwrap());
    assert_eq!(types, ["text", "short", "date"]);
}

#[test]
fn an_upsert_keeps_the_fields_that_a_record_does_not_have() {
    let connect = Connect::start();
    let config = with(
        sink(&SearchServer::shared().url(), "merged"),
        json!({ "write.method": "upsert", "connection.compression": "true" }),
    );
    connect.create("search", &config);
    let records = [
        ("1", json!({ "a": 1, "b": 1 })),
        ("1", json!({ "b": 2 })),
        ("2", json!({ "a": 1 })),
        ("2", json!({ "a": 2 })),
        ("2", Json::Null),
    ];
    produce(&connect, "merged", &records);
    wait_for_documents(&connect, "merged", &json!({ "1": { "a": 1, "b": 2 } }));
}

#[test]
fn a_data_stream_has_every_record_once_with_its_time() {
    let mut connect = Connect::start();
    let config = with(
        sink(&SearchServer::shared().url(), "Visits"),
        json!({
            "data.stream.type": "logs", "data.stream.dataset": "web", "data.stream.timestamp.field": "at",
            "behavior.on.null.values": "ignore",
        }),
    );
    let server = SearchServer::shared();
    let mut expected = json!({});
    // The test archives of Elasticsearch 8 and 9 lack the data stream API; there a first document creates the stream.
    if !server.ask("GET", "/_data_stream", &Json::Null)["data_streams"].is_array() {
        server.ask(
            "PUT",
            "/_index_template/visits",
            &json!({ "index_patterns": ["logs-web-visits"], "data_stream": {}, "priority": 500 }),
        );
        expected["first"] = json!({ "@timestamp": 0 });
        server.ask("PUT", "/logs-web-visits/_create/first", &expected["first"]);
    }
    connect.create("search", &config);
    let visit = |at: i64| json!({ "at": at, "page": "/" });
    produce(&connect, "Visits", &[("a", visit(1)), ("a", visit(2)), ("a", Json::Null)]);
    let stored = |at: i64| json!({ "at": at, "page": "/", "@timestamp": at });
    let expected = with(expected, json!({ "Visits+0+0": stored(1), "Visits+0+1": stored(2) }));
    wait_for_documents(&connect, "logs-web-visits", &expected);
    connect.restart();
    produce(&connect, "Visits", &[("a", visit(3))]);
    let expected = with(expected, json!({ "Visits+0+3": stored(3) }));
    wait_for_documents(&connect, "logs-web-visits", &expected);
}

#[test]
fn rejected_documents_go_to_the_dead_letter_queue_with_the_reason() {
    let connect = Connect::start();
    let records = [
        ("1", json!({ "n": 1 })),
        ("2", json!({ "n": "one" })),
        ("3", json!("text")),
        ("4", json!({ "n": 4 })),
    ];
    produce(&connect, "odd", &records);
    let mapping = json!({ "mappings": { "properties": { "n": { "type": "long" } } } });
    SearchServer::shared().ask("PUT", "/odd", &mapping);
    let config = with(
        sink(&SearchServer::shared().url(), "odd"),
        json!({
            "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
            "errors.deadletterqueue.topic.replication.factor": "1",
            "errors.deadletterqueue.context.headers.enable": "true",
        }),
    );
    connect.create("search", &config);
    wait_for_documents(&connect, "odd", &json!({ "1": { "n": 1 }, "4": { "n": 4 } }));
    let dead = consume(&connect, "dead", 2);
    let reason = |key: &str| {
        let record = dead.iter().find(|record| record.key == key).unwrap();
        let header = record.headers.iter().find(|(name, _)| name == "__connect.errors.exception.stacktrace");
        header.unwrap().1.clone()
    };
    assert!(reason("2").contains("failed to parse field [n]"), "{dead:?}");
    assert!(reason("3").contains("the value has type string, not struct or map"), "{dead:?}");
    assert_eq!(dead.len(), 2);
}

#[test]
fn the_index_follows_a_recreated_topic_and_is_rebuilt_when_deleted() {
    let connect = Connect::start();
    let topic = "recreated";
    produce(&connect, topic, &[("a", json!({ "n": 1 })), ("a", json!({ "n": 2 })), ("a", json!({ "n": 3 }))]);
    connect.create("search", &sink(&SearchServer::shared().url(), topic));
    wait_for_documents(&connect, topic, &json!({ "a": { "n": 3 } }));

    connect.broker.delete_topic(topic);
    connect.broker.create_topic(topic, 1);
    produce(&connect, topic, &[("a", json!({ "n": 100 }))]);
    wait_for_documents(&connect, topic, &json!({ "a": { "n": 100 } }));

    SearchServer::shared().ask("DELETE", "/recreated", &Json::Null);
    wait_for_documents(&connect, topic, &json!({ "a": { "n": 100 } }));
}
