//! The Elasticsearch sink against a mock that injects faults: no record is lost, and errors are reported.

use std::net::TcpListener;
use std::time::Duration;

use serde_json::{Value as Json, json};
use tidemill_environment::{Random, SeededRandom};
use tidemill_testkit::{eventually, free_address, rounds, wait_until};

use crate::configs::{sink, with};
use crate::faulty_search_server::{Behaviour, FaultySearchServer};
use crate::topics::produce;
use crate::worker::Connect;

pub(crate) const SOUND: Behaviour = Behaviour {
    version: "8.13.0",
    authorization: None,
    has_faults: false,
    lateness: None,
    index_delay: Duration::ZERO,
};
const READ_TIMEOUT_MS: u64 = 300;

/// Writes many changes of few documents to a server with faults, with a restart of the worker in between.
fn change_documents(method: &str, lateness: Option<Duration>) {
    let count: usize = rounds(500, 40_000);
    let server = FaultySearchServer::start(Behaviour { has_faults: true, lateness, ..SOUND }, 7);
    let mut connect = Connect::start();
    let mut config = sink(&server.url(), "changes");
    let keys = json!({
        "write.method": method, "read.timeout.ms": READ_TIMEOUT_MS.to_string(), "batch.size": "50",
        "max.buffered.records": "300", "max.retries": "100", "retry.backoff.ms": "1",
        "consumer.override.max.poll.records": "100",
    });
    config.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    connect.create("search", &config);
    let mut random = SeededRandom::new(1);
    let mut expected = json!({});
    let keys: Vec<String> = (0..60).map(|key| format!("k{key}")).collect();
    for half in 0..2 {
        let changes = (half * count / 2..(half + 1) * count / 2).map(|n| {
            let key = &keys[usize::try_from(random.below(60)).unwrap()];
            let is_deletion = random.below(10) == 0;
            (key.as_str(), if is_deletion { Json::Null } else { json!({ "n": n }) })
        });
        let changes: Vec<(&str, Json)> = changes.collect();
        produce(&connect, "changes", &changes);
        for (key, value) in changes {
            expected[key] = value;
        }
        if half == 0 {
            connect.restart();
        }
    }
    expected.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    let mut documents = server.documents();
    // Retries are slow, so fail only if the index stops making progress.
    while documents != expected {
        documents = eventually(|| {
            let found = server.documents();
            let missing =
                || format!("{found} is not yet {expected}; {}", connect.get("/connectors?expand=status"));
            if found == documents { Err(missing()) } else { Ok(found) }
        });
    }
    println!(
        "connect: {} requests to a search server failed, {method}; {count} changes, 0 lost, the order of each key kept",
        server.failures()
    );
}

#[test]
fn the_index_has_the_last_value_of_each_key_despite_server_faults() {
    change_documents("insert", Some(Duration::from_millis(2 * READ_TIMEOUT_MS)));
}

#[test]
fn updates_keep_their_order_when_some_of_them_fail() {
    change_documents("upsert", None);
}

/// Starts the preset on the topic `t`, with further keys.
pub(crate) fn start_preset(url: &str, keys: Json) -> Connect {
    let connect = Connect::start();
    let config = json!({
        "connector.class": "tidemill.ElasticsearchSink", "url": url, "topics": "t",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
        "max.retries": "100",
    });
    connect.create("search", &with(config, keys));
    connect
}

/// Produces an insert (`+`) or a delete (`-`) of the keyless row `{"n": n}` for each character.
pub(crate) fn change_row(connect: &Connect, topic: &str, n: i32, changes: &str) {
    let event = |change| match change {
        '+' => ("", json!({ "op": "c", "before": null, "after": { "n": n }, "source": {} })),
        _ => ("", json!({ "op": "d", "before": { "n": n }, "after": null, "source": {} })),
    };
    produce(connect, topic, &Vec::from_iter(changes.chars().map(event)));
}

#[test]
fn a_crash_in_a_partly_applied_write_keeps_the_number_of_equal_keyless_rows() {
    let server = FaultySearchServer::start(SOUND, 1);
    let mut connect = start_preset(&server.url(), json!({}));
    let copies =
        |n: i32| server.documents().as_object().unwrap().values().filter(|row| row["n"] == n).count();
    let cases =
        [("+", "+", "-0"), ("+", "+", "-1"), ("+++", "-", "-2"), ("+++", "--", "-0"), ("+++", "---", "-1")];
    for (n, (earlier, later, blocked)) in (1..).zip(cases) {
        change_row(&connect, "t", n, earlier);
        wait_until("the first copies are indexed", || copies(n) == earlier.len());
        server.block(Some(blocked));
        let failures = server.failures();
        change_row(&connect, "t", n, later);
        // A new row has an operation on the blocked ID in every case.
        change_row(&connect, "t", -n, "+++");
        wait_until("an operation is retried", || server.failures() > failures + 2);
        connect.crash();
        server.block(None);
        let expected = earlier.len() + later.matches('+').count() - later.matches('-').count();
        eventually(|| match [copies(n), copies(-n)] {
            found if found == [expected, 3] => Ok(()),
            found => Err(format!("{earlier} then {later} with {blocked} blocked leaves {found:?} copies")),
        });
    }
}

#[test]
fn the_preset_waits_for_a_slow_mapping_update() {
    // Confluent's class waits for three seconds.
    let server = FaultySearchServer::start(Behaviour { index_delay: Duration::from_secs(4), ..SOUND }, 1);
    let connect = start_preset(&server.url(), json!({}));
    change_row(&connect, "t", 1, "+");
    wait_until("the row is indexed", || server.documents() != json!({}));
}

#[test]
fn a_verification_waits_for_a_slow_refresh() {
    let server = FaultySearchServer::start(Behaviour { index_delay: Duration::from_secs(4), ..SOUND }, 1);
    let connect = Connect::start();
    connect.create("search", &with(sink(&server.url(), "t"), json!({ "read.timeout.ms": "3000" })));
    produce(&connect, "t", &[("a", json!({ "n": 1 }))]);
    assert_eq!(connect.verify("search", false)["t"]["keys"][0]["key"], "a");
}

#[test]
fn validation_reports_a_silent_node_without_waiting_for_the_read_timeout() {
    let silent_node = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent_node.local_addr().unwrap();
    let sink = json!({
        "connector.class": "tidemill.ElasticsearchSink", "topics": "t", "read.timeout.ms": "3600000",
        "url": format!("http://{address}"),
    });
    let source = json!({
        "connector.class": "com.github.dariobalinzo.ElasticSourceConnector", "index.names": "t", "topic.prefix": "t",
        "incrementing.field.name": "id", "es.host": "127.0.0.1", "es.port": address.port().to_string(),
    });
    let connect = Connect::start();
    for config in [sink, source] {
        let (status, response) = connect.ask("PUT", "/connectors/search/config", Some(&config));
        assert_eq!(status, 400, "{response}");
        assert!(response.to_string().contains("no response from"), "{response}");
    }
}

#[test]
fn a_keyless_change_is_rejected_if_versions_do_not_derive_from_offsets() {
    for keys in [json!({ "write.method": "upsert" }), json!({ "external.version.header": "version" })] {
        let server = FaultySearchServer::start(SOUND, 1);
        let connect = start_preset(&server.url(), with(keys, json!({ "errors.tolerance": "all" })));
        change_row(&connect, "t", 1, "+");
        wait_until("the status names the fix", || {
            connect.get("/connectors/search/status").to_string().contains("equal rows cannot be counted with")
        });
        assert_eq!(server.documents(), json!({}));
    }
}

#[test]
fn a_configuration_is_checked_against_the_live_server() {
    let connect = Connect::start();
    let problem = |config: &Json| {
        let (status, body) = connect.ask("PUT", "/connectors/search/config", Some(config));
        assert_eq!(status, 400, "{body}");
        body["message"].as_str().unwrap().to_owned()
    };
    let unused = free_address();
    let message = problem(&sink(&format!("http://{unused}"), "t"));
    assert!(
        message.contains(&format!("no response from http://{unused}: Connection refused"))
            && message.contains("check connection.url"),
        "{message}"
    );

    let old = FaultySearchServer::start(Behaviour { version: "6.8.23", ..SOUND }, 1);
    let message = problem(&sink(&old.url(), "t"));
    assert!(message.contains("Elasticsearch 6.8.23 is too old: 7.0 or later is required"), "{message}");

    let closed = FaultySearchServer::start(Behaviour { authorization: Some("ApiKey a2V5"), ..SOUND }, 1);
    let mut config = sink(&closed.url(), "t");
    config["connection.username"] = "me".into();
    config["connection.password"] = "canary".into();
    let message = problem(&config);
    assert!(
        message.contains("401") && message.contains("check connection.username and connection.password"),
        "{message}"
    );
    assert!(!message.contains("canary"), "{message}");
    let mut config = sink(&closed.url(), "t");
    config["connection.api.key"] = "a2V5".into();
    connect.create("search", &config);
}
