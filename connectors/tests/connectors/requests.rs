//! The Kafka Connect REST API: connector lifecycle, validation and error responses.

use serde_json::{Value as Json, json};

use crate::worker::Connect;

fn source() -> Json {
    json!({ "connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines" })
}

#[test]
fn a_connector_is_created_changed_paused_stopped_and_deleted() {
    let connect = Connect::start();
    let (status, body) =
        connect.ask("POST", "/connectors", Some(&json!({ "name": "a", "config": source() })));
    assert_eq!(status, 201, "{body}");
    assert_eq!(
        (&body["name"], &body["type"], &body["config"]["name"]),
        (&json!("a"), &json!("source"), &json!("a"))
    );
    assert_eq!(body["tasks"], json!([{ "connector": "a", "task": 0 }]));
    assert_eq!(connect.ask("POST", "/connectors", Some(&json!({ "name": "a", "config": source() }))).0, 409);
    let (status, body) =
        connect.ask("PATCH", "/connectors/a/config", Some(&json!({ "batch.size": "7", "topic": "b" })));
    assert_eq!((status, &body["config"]["batch.size"]), (200, &json!("7")), "{body}");
    assert_eq!(connect.ask("PUT", "/connectors/a/pause", None).0, 202);
    assert_eq!(connect.get("/connectors/a/status")["connector"]["state"], "PAUSED");
    assert_eq!(connect.ask("DELETE", "/connectors/a/offsets", None).0, 400);
    assert_eq!(connect.ask("PUT", "/connectors/a/stop", None).0, 204);
    assert_eq!(connect.get("/connectors/a/status")["tasks"], json!([]));
    let offset =
        json!({ "offsets": [{ "partition": { "filename": "in.txt" }, "offset": { "position": 3 } }] });
    assert_eq!(connect.ask("PATCH", "/connectors/a/offsets", Some(&offset)).0, 200);
    assert_eq!(connect.get("/connectors/a/offsets"), offset);
    assert_eq!(connect.ask("DELETE", "/connectors/a/offsets", None).0, 200);
    assert_eq!(connect.get("/connectors/a/offsets"), json!({ "offsets": [] }));
    assert_eq!(connect.ask("PUT", "/connectors/a/resume", None).0, 202);
    assert_eq!(connect.ask("POST", "/connectors/a/restart?includeTasks=true", None).0, 202);
    assert_eq!(connect.get("/connectors"), json!(["a"]));
    assert_eq!(connect.ask("DELETE", "/connectors/a", None).0, 204);
    assert_eq!(connect.ask("GET", "/connectors/a/status", None).0, 404);
    assert_eq!(connect.get("/connectors"), json!([]));
}

#[test]
fn an_invalid_configuration_is_rejected_with_all_errors() {
    let connect = Connect::start();
    let mut wrong = source();
    wrong["file"] = "../secret".into();
    let (status, body) = connect.ask("PUT", "/connectors/a/config", Some(&wrong));
    assert_eq!((status, &body["error_code"]), (400, &json!(400)));
    assert!(body["message"].as_str().unwrap().contains("must not be empty or contain \"..\""), "{body}");
    wrong = json!({
        "connector.class": "FileStreamSource", "batch.size": "many", "transforms": "a", "transforms.a.type": "Cast",
        "value.converter": "ThriftConverter",
    });
    let path = "/connector-plugins/FileStreamSource/config/validate";
    let (status, body) = connect.ask("PUT", path, Some(&wrong));
    assert_eq!(status, 200, "{body}");
    let with_errors = |config: &&Json| config["value"]["errors"] != json!([]);
    let configs = body["configs"].as_array().unwrap().iter().filter(with_errors);
    let names: Vec<&str> = configs.map(|config| config["value"]["name"].as_str().unwrap()).collect();
    assert_eq!(names, ["name", "value.converter", "file", "topic", "batch.size", "transforms.a.type"]);
    assert_eq!(body["error_count"], 6);
    let (status, body) = connect.ask(
        "POST",
        "/connectors",
        Some(&json!({ "name": "a", "config": {
        "connector.class": "io.debezium.connector.mysql.MySqlConnector",
    } })),
    );
    assert_eq!(status, 400);
    assert!(body["message"].as_str().unwrap().contains("Unknown connector class io.debezium"), "{body}");
}

#[test]
fn a_paused_connector_stays_paused_when_it_is_changed_and_when_the_worker_starts_again() {
    let mut connect = Connect::start();
    connect.create("a", &source());
    assert_eq!(connect.ask("PUT", "/connectors/a/pause", None).0, 202);
    assert_eq!(connect.ask("PATCH", "/connectors/a/config", Some(&json!({ "topic": "b" }))).0, 200);
    connect.restart();
    let status = connect.get("/connectors/a/status");
    assert_eq!(
        (&status["connector"]["state"], &status["tasks"][0]["state"]),
        (&json!("PAUSED"), &json!("PAUSED"))
    );
}

#[test]
fn a_sink_does_not_read_its_own_dead_letter_queue() {
    let connect = Connect::start();
    let mut sink = json!({
        "connector.class": "FileStreamSink", "file": "out.txt", "topics.regex": ".*", "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": "dead",
    });
    let (status, body) = connect.ask("PUT", "/connectors/a/config", Some(&sink));
    assert!(
        status == 400 && body["message"].as_str().unwrap().contains("its own dead letter queue"),
        "{body}"
    );
    sink["topics.regex"] = "(".into();
    assert_eq!(connect.ask("PUT", "/connectors/a/config", Some(&sink)).0, 400);
}

#[test]
fn unknown_paths_invalid_bodies_health_and_plugin_list() {
    let connect = Connect::start();
    assert_eq!(connect.ask("GET", "/nothing", None).0, 404);
    assert_eq!(connect.ask("POST", "/connectors", Some(&json!("text"))).0, 400);
    assert_eq!(connect.get("/health")["status"], "healthy");
    let plugins = connect.get("/connector-plugins?connectorsOnly=false");
    let count =
        |kind: &str| plugins.as_array().unwrap().iter().filter(|plugin| plugin["type"] == kind).count();
    assert!(count("source") > 0 && count("sink") > 0);
    assert_eq!(count("predicate"), 3);
    assert_eq!(count("transformation"), 30);
}

#[test]
fn all_error_responses_have_the_same_format() {
    let connect = Connect::start();
    for (method, path, text, expected) in [
        ("POST", "/connectors", r#"{ "name": "#, 400),
        ("PUT", "/connectors/a/config", "[1", 400),
        ("PUT", "/connectors", "{}", 405),
        ("GET", "/connectors/a/tasks/one/status", "", 400),
        ("GET", "/connectors/a", "", 404),
    ] {
        let (status, body) = connect.ask_with_text(method, path, text);
        assert_eq!((status, &body["error_code"]), (expected, &json!(expected)), "{method} {path}: {body}");
        assert!(body["message"].as_str().is_some_and(|message| !message.is_empty()), "{body}");
    }
}

#[test]
fn plugins_list_their_keys_and_misspelt_classes_get_suggestions() {
    let connect = Connect::start();
    for (class, key) in [
        ("FileStreamSource", "file"),
        ("org.apache.kafka.connect.transforms.HoistField$Value", "field"),
        ("TopicNameMatches", "pattern"),
        ("org.apache.kafka.connect.json.JsonConverter", "schemas.enable"),
    ] {
        let keys = connect.get(&format!("/connector-plugins/{class}/config"));
        assert!(keys.as_array().unwrap().iter().any(|found| found["name"] == key), "{class}: {keys}");
    }
    let (status, body) = connect.ask("GET", "/connector-plugins/FileStreamSorceConnector/config", None);
    let hint = "Did you mean org.apache.kafka.connect.file.FileStreamSourceConnector?";
    assert!(status == 404 && body["message"].as_str().unwrap().contains(hint), "{body}");
    let other = json!({ "connector.class": "FileStreamSink" });
    let path = "/connector-plugins/FileStreamSource/config/validate";
    let (status, body) = connect.ask("PUT", path, Some(&other));
    let message = "Included connector type FileStreamSink does not match request type FileStreamSource";
    assert_eq!((status, &body["message"]), (400, &json!(message)));
}

#[test]
fn names_that_are_not_valid_path_segments_are_rejected() {
    let connect = Connect::start();
    for name in ["a%0Ab", "a%2Fb", "%20"] {
        let (status, body) = connect.ask("PUT", &format!("/connectors/{name}/config"), Some(&source()));
        let message = body["message"].as_str().unwrap();
        assert!(status == 400 && message.contains("contain slashes or control characters"), "{name}: {body}");
    }
    assert_eq!(connect.ask("POST", "/connectors", Some(&json!({ "name": "", "config": source() }))).0, 400);
    assert_eq!(connect.get("/connectors"), json!([]));
}
