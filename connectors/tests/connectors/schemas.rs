//! The converters that use a Schema Registry, and Datagen with a schema of the user's.

use serde_json::{Value as Json, json};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_testkit::eventually;

use crate::topics::consume;
use crate::worker::Connect;

const CONVERTERS: [&str; 3] = [
    "io.confluent.connect.avro.AvroConverter",
    "io.confluent.connect.protobuf.ProtobufConverter",
    "io.confluent.connect.json.JsonSchemaConverter",
];

fn registry(connect: &Connect, listen: &str) -> Registry {
    Registry::start(RegistryConfig::new(&connect.bootstrap(), listen).unwrap()).unwrap()
}

fn create(connect: &Connect, name: &str, converter: &str, url: &str, mut config: Json) {
    config["key.converter"] = "StringConverter".into();
    config["value.converter"] = converter.into();
    config["value.converter.schema.registry.url"] = url.into();
    config["value.converter.max.retries"] = "0".into();
    config["errors.tolerance"] = "all".into();
    connect.create(name, &config);
}

fn generator(topic: &str) -> Json {
    let schema = json!({ "type": "record", "name": "Visit", "fields": [
        { "name": "id", "type": { "type": "long", "arg.properties": { "iteration": { "start": 1 } } } },
        { "name": "page", "type": { "type": "string", "arg.properties": { "regex": "p[7]{2}" } } },
    ] });
    json!({ "connector.class": "DatagenConnector", "kafka.topic": topic, "schema.string": schema.to_string(),
            "iterations": "2", "max.interval": "1" })
}

fn sink(topic: &str) -> Json {
    json!({ "connector.class": "FileStreamSink", "file": topic, "topics": topic,
            "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1",
            "errors.deadletterqueue.context.headers.enable": "true" })
}

const VISITS: &str = "Struct{id=1,page=p77}\nStruct{id=2,page=p77}\n";

#[test]
fn generated_records_cross_each_converter() {
    let connect = Connect::start();
    let registry = registry(&connect, "127.0.0.1:0");
    for (index, converter) in CONVERTERS.into_iter().enumerate() {
        let topic = format!("visits{index}");
        create(&connect, &topic, converter, registry.url(), generator(&topic));
        create(&connect, &format!("{topic}-sink"), converter, registry.url(), sink(&topic));
        connect.wait_for_text(&topic, VISITS);
    }
}

#[test]
fn a_password_in_the_registry_url_is_hidden() {
    let connect = Connect::start();
    let registry = registry(&connect, "127.0.0.1:0");
    create(
        &connect,
        "visits",
        CONVERTERS[0],
        &format!("http://app:canary@{}", registry.address()),
        generator("visits"),
    );
    consume(&connect, "visits", 2);
    for path in ["/connectors/visits", "/connectors/visits/tasks"] {
        assert!(!connect.get(path).to_string().contains("canary"), "{path}");
    }
}

#[test]
fn an_outage_is_retried_although_errors_are_tolerated_and_bad_records_are_not() {
    let connect = Connect::start();
    let stopped = registry(&connect, "127.0.0.1:0");
    let url = stopped.url().to_owned();
    let address = stopped.address().to_string();
    create(&connect, "first", CONVERTERS[0], &url, generator("visits"));
    consume(&connect, "visits", 2);
    drop(stopped);

    connect.send("visits", &[("k", "{}"), ("k", "\0\0\0\0\x63")]);
    create(&connect, "second", CONVERTERS[0], &url, generator("more"));
    for topic in ["visits", "more"] {
        create(&connect, &format!("{topic}-sink"), CONVERTERS[0], &url, sink(topic));
    }
    for name in ["second", "visits-sink"] {
        eventually(|| {
            let status = connect.get(&format!("/connectors/{name}/status")).to_string();
            if status.contains(&address) { Ok(()) } else { Err(status) }
        });
    }
    let _registry = registry(&connect, &address);
    connect.wait_for_text("visits", VISITS);
    connect.wait_for_text("more", VISITS);
    let dead = consume(&connect, "dead", 2);
    let headers = |index: usize| format!("{:?}", dead[index].headers);
    assert!(headers(0).contains("magic byte") && headers(1).contains("99"), "{} {}", headers(0), headers(1));
    assert_eq!(dead.len(), 2);
}
