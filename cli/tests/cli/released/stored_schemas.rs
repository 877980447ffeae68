//! The stored subjects, versions, references and configs of the Schema Registry.

use serde_json::json;
use tidemill_testkit::wait_until;

use super::frozen::{V0_2, VIEWS_ARCHIVE, extends};
use super::servers::{json_client, start_dev_broker, start_server};

#[test]
fn registry_serves_its_stored_schemas_and_continues() {
    let folder = V0_2.unpack(VIEWS_ARCHIVE);
    let broker = start_dev_broker(folder.path(), &[]);
    let arguments = format!("registry --listen 127.0.0.1:0 -b {}", broker.address("kafka"));
    let server = start_server(folder.path(), &arguments);
    let registry = json_client(server.address("registry"));
    wait_until("the registry is ready", || registry.get("/health/ready").status == 200);

    let responses = V0_2.json_lines("data/registry.jsonl");
    for frozen in &responses {
        let response = registry.get(frozen["path"].as_str().unwrap());
        assert_eq!(frozen["status"], response.status, "{frozen}: {response:?}");
        if response.status == 200 {
            assert!(extends(&response.json(), &frozen["body"]), "{frozen}: {response:?}");
        }
    }

    let register = |subject: &str, schema: &str| {
        let path = format!("/subjects/{subject}/versions");
        registry.send_json("POST", &path, Some(&json!({ "schema": schema })))
    };
    // The stored level of `avro_items-value` is FULL_TRANSITIVE, and that of `pruned` is NONE.
    assert_eq!(register("avro_items-value", r#""long""#).status, 409);
    let new_id = register("pruned", r#""long""#).json()["id"].as_i64().unwrap();
    let last_stored_id = responses.iter().filter_map(|frozen| frozen["body"]["id"].as_i64()).max().unwrap();
    assert!(new_id > last_stored_id, "id {new_id} is reused");
    assert_eq!(registry.get("/subjects/pruned/versions").json(), json!([3, 4]));
    // A stored schema keeps its id in another subject.
    let stored_id = registry.get("/subjects/pruned/versions/3").json()["id"].take();
    assert_eq!(register("other", r#""boolean""#).json()["id"], stored_id);
}
