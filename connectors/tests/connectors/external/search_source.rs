//! The Elasticsearch source against a real server.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use super::search_server::SearchServer;
use crate::configs::with;
use crate::topics::consume;
use crate::worker::Connect;

pub(crate) fn source(index: &str) -> Json {
    let url = SearchServer::shared().url();
    let (host, port) = url.trim_start_matches("http://").split_once(':').unwrap();
    json!({
        "connector.class": "com.github.dariobalinzo.ElasticSourceConnector", "es.host": host, "es.port": port,
        "index.names": index, "topic.prefix": "es_", "incrementing.field.name": "at", "batch.max.rows": "2",
        "poll.interval.ms": "100", "fieldname_converter": "nop", "filters.blacklist": "es-index;secret",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    })
}

pub(crate) fn put(index: &str, id: &str, document: &Json) {
    let path = format!("/{index}/_doc/{id}?refresh=true");
    SearchServer::shared().ask("PUT", &path, document);
}

/// Returns the ids and the field `n` of the first records.
fn read(connect: &Connect, topic: &str, count: usize) -> Vec<(String, i64)> {
    let records = consume(connect, topic, count);
    let document = |text: &str| serde_json::from_str::<Json>(text).unwrap();
    let documents = records.iter().map(|record| document(&record.value));
    documents
        .map(|value| (value["es-id"].as_str().unwrap().to_owned(), value["n"].as_i64().unwrap()))
        .collect()
}

#[test]
fn late_changes_are_read_once_and_a_restart_misses_nothing() {
    let mut connect = Connect::start();
    let document = |at: &str, n: i64| json!({ "at": at, "n": n, "secret": "x" });
    for (id, second) in [("a", 1), ("b", 1), ("c", 1), ("d", 2), ("e", 4)] {
        put("changes", id, &document(&format!("2026-01-01T00:00:0{second}Z"), 0));
    }
    connect.create("read", &source("changes"));
    let all = |ids: &[&str]| ids.iter().map(|id| ((*id).to_owned(), 0)).collect::<Vec<_>>();
    assert_eq!(read(&connect, "es_changes", 5), all(&["a", "b", "c", "d", "e"]));
    put("changes", "late", &document("2026-01-01T00:00:03Z", 1));
    put("changes", "a", &document("2026-01-01T00:00:05Z", 2));
    let changes = read(&connect, "es_changes", 7);
    assert_eq!(changes[5..], [("late".to_owned(), 1), ("a".to_owned(), 2)]);
    eventually(|| {
        let offsets = connect.get("/connectors/read/offsets");
        let position = offsets["offsets"][0]["offset"]["position"].as_str() == Some("1767225605000");
        if position { Ok(()) } else { Err(offsets.to_string()) }
    });
    connect.restart();
    put("changes", "f", &document("2026-01-01T00:01:00Z", 3));
    eventually(|| {
        let last = read(&connect, "es_changes", 8).pop();
        if last == Some(("f".to_owned(), 3)) { Ok(()) } else { Err(format!("{last:?}")) }
    });
    let first = &consume(&connect, "es_changes", 1)[0];
    assert_eq!(first.key, "changes_2026-01-01T00:00:01Z");
    assert_eq!(
        serde_json::from_str::<Json>(&first.value).unwrap(),
        json!({ "at": "2026-01-01T00:00:01Z", "n": 0, "es-id": "a" })
    );
}

#[test]
fn indexes_that_come_later_are_found_by_their_prefix() {
    let connect = Connect::start();
    let mut config = source("");
    config["index.names"] = "".into();
    config["index.prefix"] = "found-".into();
    config["incrementing.field.name"] = "n".into();
    connect.create("read", &config);
    put("found-1", "a", &json!({ "n": 1 }));
    assert_eq!(read(&connect, "es_found-1", 1), [("a".to_owned(), 1)]);
    put("found-2", "b", &json!({ "n": 7 }));
    assert_eq!(read(&connect, "es_found-2", 1), [("b".to_owned(), 7)]);
}

/// Creates an index whose field `at` has the type `kind`.
fn create(index: &str, kind: &str, settings: &Json) {
    let body = json!({ "settings": settings, "mappings": { "properties": { "at": { "type": kind } } } });
    let answer = SearchServer::shared().ask("PUT", &format!("/{index}?wait_for_active_shards=0"), &body);
    assert_eq!(answer["acknowledged"], true, "{answer}");
}

fn numbers(connect: &Connect, topic: &str, count: usize) -> Vec<i64> {
    read(connect, topic, count).into_iter().map(|(_, n)| n).collect()
}

/// Waits until the status of the connector `read` contains `text`.
fn wait_for_trace(connect: &Connect, text: &str) {
    eventually(|| {
        let status = connect.get("/connectors/read/status").to_string();
        if status.contains(text) { Ok(()) } else { Err(status) }
    });
}

#[test]
fn documents_with_the_same_id_and_version_are_distinct() {
    let connect = Connect::start();
    let server = SearchServer::shared();
    for (n, index) in [(0, "twin-a"), (1, "twin-b")] {
        create(index, "long", &json!({ "gc_deletes": "0s" }));
        put(index, "1", &json!({ "at": n, "n": n }));
    }
    server.ask("PUT", "/twin-*/_alias/twins", &Json::Null);
    connect.create("read", &source("twins"));
    assert_eq!(numbers(&connect, "es_twins", 2), [0, 1]);
    server.ask("DELETE", "/twin-b/_doc/1?refresh=true", &Json::Null);
    // The server expires the version of a deleted document by a clock that ticks every 200 ms.
    std::thread::sleep(std::time::Duration::from_millis(500));
    put("twin-b", "1", &json!({ "at": 2, "n": 2 }));
    assert_eq!(numbers(&connect, "es_twins", 3), [0, 1, 2]);
}

#[test]
fn paging_by_doubles_skips_no_document() {
    let connect = Connect::start();
    create("doubles", "double", &json!({}));
    let at = |n: i32| 1_700_185_906.265_894_7 + f64::from(n / 3) * 0.123_456_7;
    (0..30).for_each(|n| put("doubles", &n.to_string(), &json!({ "at": at(n), "n": n })));
    connect.create("read", &source("doubles"));
    for record in consume(&connect, "es_doubles", 30) {
        let document: Json = serde_json::from_str(&record.value).unwrap();
        assert_eq!(document["at"], at(document["n"].as_i64().unwrap().try_into().unwrap()));
    }
}

#[test]
fn half_a_surrogate_pair_becomes_the_replacement_character() {
    let connect = Connect::start();
    let document = r#"{"at":1,"s":"cut \ud83d"}"#;
    let response = SearchServer::shared().http.send("PUT", "/halves/_doc/1?refresh=true", document);
    assert_eq!(response.status, 201, "{response:?}");
    connect.create("read", &source("halves"));
    assert!(consume(&connect, "es_halves", 1)[0].value.contains("cut \u{fffd}"));
}

#[test]
fn an_unavailable_shard_is_waited_for() {
    let connect = Connect::start();
    let server = SearchServer::shared();
    let limit = |shards: i32| json!({ "routing.allocation.total_shards_per_node": shards });
    create("sharded", "long", &with(limit(1), json!({ "number_of_shards": 2, "number_of_replicas": 0 })));
    connect.create("read", &source("sharded"));
    wait_for_trace(&connect, "returned HTTP 503");
    server.ask("PUT", "/sharded/_settings", &limit(2));
    put("sharded", "1", &json!({ "at": 1, "n": 1 }));
    assert_eq!(numbers(&connect, "es_sharded", 1), [1]);
}

#[test]
fn a_failed_search_is_reported_with_its_root_cause() {
    let connect = Connect::start();
    create("windowed", "long", &json!({ "max_result_window": 1 }));
    put("windowed", "1", &json!({ "at": 1 }));
    connect.create("read", &source("windowed"));
    wait_for_trace(&connect, "index.max_result_window");
}

#[test]
fn a_prefix_finds_data_streams() {
    let connect = Connect::start();
    let server = SearchServer::shared();
    server.ask(
        "PUT",
        "/_index_template/streamed",
        &json!({ "index_patterns": ["streamed-*"], "data_stream": {} }),
    );
    let answer =
        server.ask("POST", "/streamed-a/_doc?refresh=true", &json!({ "@timestamp": 1, "at": 1, "n": 1 }));
    assert_eq!(answer["result"], "created", "{answer}");
    connect.create("read", &with(source(""), json!({ "index.prefix": "streamed-" })));
    assert_eq!(numbers(&connect, "es_streamed-a", 1), [1]);
}
