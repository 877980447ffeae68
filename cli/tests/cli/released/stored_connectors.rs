//! The connectors in the released data directories resume from their offsets, without duplicates or gaps.

use serde_json::{Value, json};

use super::frozen::for_each_data_directory;
use super::servers::{json_client, start_server, values, wait_for_value};
use crate::dev::Dev;

/// The connector `numbers` stopped after five orders, whose ids count up from 0.
#[test]
fn a_source_resumes_from_the_offsets_topic() {
    for_each_data_directory(|folder| {
        let dev = Dev::start(folder);
        let connect = json_client(&dev.connect);
        let get = |path: &str| connect.get(path).json();
        let order_ids = || -> Vec<i64> {
            let id =
                |order: &String| serde_json::from_str::<Value>(order).unwrap()["orderid"].as_i64().unwrap();
            values(&dev.kafka, "numbers").iter().map(id).collect()
        };
        wait_for_value("task state", &json!("RUNNING"), || {
            get("/connectors/numbers/tasks/0/status")["state"].take()
        });
        assert_eq!(get("/connectors"), json!(["numbers"]));
        assert_eq!(get("/connectors/numbers/topics"), json!({ "numbers": { "topics": ["numbers"] } }));
        let offsets = json!([{ "partition": { "task.id": 0 }, "offset": { "current.iteration": 5 } }]);
        assert_eq!(get("/connectors/numbers/offsets")["offsets"], offsets);
        assert_eq!(order_ids(), [0, 1, 2, 3, 4]);

        let extend = || connect.send("PATCH", "/connectors/numbers/config", r#"{"iterations": "8"}"#).status;
        wait_for_value("status of the config change", &200, extend);
        wait_for_value("order ids", &(0..8).collect(), order_ids);
    });
}

/// The file source copied three lines from `in.txt` to `lines`, and the file sink from there to `out.txt`.
#[test]
fn standalone_file_connectors_resume_from_the_offsets_file_and_group_offsets() {
    for_each_data_directory(|folder| {
        let dev = Dev::start(folder);
        let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
        assert_eq!(read("out.txt"), "one\ntwo\nthree\n");
        let all = read("in.txt") + "four\nfive\n";
        std::fs::write(folder.join("in.txt"), &all).unwrap();
        let files = "worker.properties source.properties sink.properties";
        let arguments =
            format!("connect -b {} --listen 127.0.0.1:0 --files . --standalone {files}", dev.kafka);
        let _worker = start_server(folder, &arguments);
        wait_for_value("out.txt", &all, || read("out.txt"));
        assert_eq!(values(&dev.kafka, "lines"), all.lines().collect::<Vec<_>>());
    });
}
