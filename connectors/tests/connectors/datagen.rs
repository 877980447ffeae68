//! The datagen source, which generates sample records.

use serde_json::json;
use tidemill_testkit::eventually;

use crate::worker::Connect;

#[test]
fn a_seed_generates_the_same_records_across_a_restart() {
    let mut connect = Connect::start();
    for name in ["one", "two"] {
        let config = json!({
            "connector.class": "io.confluent.kafka.connect.datagen.DatagenConnector", "kafka.topic": name,
            "quickstart": "users", "iterations": "400", "rate": "1000", "random.seed": "7",
            "key.converter": "StringConverter", "value.converter": "JsonConverter", "value.converter.schemas.enable": "false",
        });
        connect.create(name, &config);
        let file = format!("{name}.txt");
        connect.create(
            &format!("{name}-file"),
            &json!({
                "connector.class": "FileStreamSink", "file": file, "topics": name, "key.converter": "StringConverter",
            }),
        );
    }
    let read = |connect: &Connect, name: &str| {
        std::fs::read_to_string(connect.dir.path().join(format!("{name}.txt"))).unwrap_or_default()
    };
    eventually(|| match read(&connect, "one").as_str() {
        "" => Err(connect.get("/connectors?expand=status").to_string()),
        _ => Ok(()),
    });
    connect.restart();
    let offset =
        json!({ "offsets": [{ "partition": { "task.id": 0 }, "offset": { "current.iteration": 400 } }] });
    eventually(|| {
        let offsets = connect.get("/connectors/one/offsets");
        let counts = ["one", "two"].map(|name| read(&connect, name).lines().count());
        if offsets == offset && counts == [400, 400] { Ok(()) } else { Err(format!("{offsets} {counts:?}")) }
    });
    let records = read(&connect, "one");
    assert_eq!(records, read(&connect, "two"));
    assert!(records.lines().all(|line| line.contains(r#""userid":"User_"#)), "{records}");
}
