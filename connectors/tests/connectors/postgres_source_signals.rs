//! Incremental and blocking snapshots of the Postgres source, triggered through the signal table.

use std::collections::BTreeMap;
use std::sync::mpsc::{self, TryRecvError};

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use crate::postgres_source::{Entry, Source};

/// Creates an `items` table and a signal table, and starts a connector without an initial snapshot.
fn start(more: &Json) -> Source {
    let source = Source::start(
        "CREATE TABLE items (id int PRIMARY KEY, version int);
         INSERT INTO items SELECT id, 0 FROM generate_series(1, 3000) id;
         CREATE TABLE signals (id serial PRIMARY KEY, type text, data text)",
    );
    let mut config = json!({ "snapshot.mode": "no_data", "signal.data.collection": "public.signals" });
    config.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    source.create(&config);
    source.wait_for_changes();
    source
}

/// Returns the SQL that sends a signal about the items.
fn signal(kind: &str, more: &str) -> String {
    let data = format!(r#"{{"data-collections": ["public.items"]{more}}}"#);
    format!("INSERT INTO signals (type, data) VALUES ('{kind}', '{data}');")
}

fn operations(records: &[Entry]) -> String {
    records.iter().map(|entry| entry.value["op"].as_str().unwrap_or("-")).collect()
}

#[test]
fn an_incremental_snapshot_interleaves_with_changes_without_stale_rows() {
    let mut source = start(&json!({ "incremental.snapshot.chunk.size": "100" }));
    let Source { server, connect } = &mut source;
    std::thread::scope(|scope| {
        // The writer ends when the sender is dropped, also by a failed assertion.
        let (_running, ended) = mpsc::sync_channel::<()>(0);
        let server = &*server;
        scope.spawn(move || {
            let mut round = 0;
            // Each chunk waits for the changes before it, so a starved source must be able to catch up.
            while ended.try_recv() == Err(TryRecvError::Empty) && round < 400 {
                round += 1;
                server.query(&format!(
                    "UPDATE items SET version = version + 1 WHERE id % 31 = {0};
                     UPDATE items SET version = version + 1 WHERE id % 31 = {0};
                     DELETE FROM items WHERE id = {round} * 7; INSERT INTO items VALUES ({round} + 100000, 0)",
                    round % 31
                ));
            }
        });
        server.query(&signal("execute-snapshot", ""));
        let asked = server.query("SELECT (pg_current_wal_lsn() - '0/0'::pg_lsn)::int8");
        let asked: u64 = asked.trim().parse().unwrap();
        connect.restart();
        eventually(|| {
            let offsets = connect.get("/connectors/db/offsets");
            let offset = &offsets["offsets"][0]["offset"];
            let is_over = offset["incremental_snapshot_collections"].is_null();
            if is_over && offset["lsn"].as_u64() > Some(asked) { Ok(()) } else { Err(offsets.to_string()) }
        });
    });
    source.server.query("INSERT INTO items VALUES (0, 0)");
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == 0);
    let operations = operations(&records);
    let rows = operations.trim_matches(|letter| letter != 'r');
    assert!(rows.contains('u') && rows.matches('r').count() > 2000, "{operations}");
    let mut versions: BTreeMap<i64, Option<i64>> = BTreeMap::new();
    for entry in &records {
        let version = entry.value["after"]["version"].as_i64();
        let before = versions.insert(entry.key["id"].as_i64().unwrap(), version);
        assert!(
            version.is_none() || before.is_none_or(|before| before <= version),
            "{entry:?} after {before:?}"
        );
    }
    let found: Vec<String> = versions
        .iter()
        .filter_map(|(id, version)| version.map(|version| format!("{id}|{version}\n")))
        .collect();
    assert_eq!(found.concat(), source.server.query("SELECT id, version FROM items ORDER BY id"));
}

#[test]
fn an_incremental_snapshot_can_be_filtered_paused_and_resumed() {
    let source = start(&json!({ "incremental.snapshot.chunk.size": "10" }));
    let condition = r#", "additional-conditions": [{"data-collection": "public.items", "filter": "id % 100 = 0 -- few"}]"#;
    let execute = signal("execute-snapshot", condition);
    let pause = signal("pause-snapshot", "");
    source.server.query(&format!("BEGIN; {execute} {pause} COMMIT"));
    source.server.query("INSERT INTO items VALUES (5000, 0)");
    let mut topic = source.topic("db.public.items");
    assert_eq!(operations(&topic.next(1)), "c");
    source.server.query(&signal("resume-snapshot", ""));
    let records = topic.next(30);
    assert!(records.iter().all(|entry| entry.value["source"]["snapshot"] == "incremental"), "{records:?}");
    let ids: Vec<u64> = records.iter().map(|entry| entry.key["id"].as_u64().unwrap()).collect();
    assert_eq!(ids, (1..=30).map(|number| number * 100).collect::<Vec<u64>>());
}

#[test]
fn a_stopped_or_failed_incremental_snapshot_does_not_affect_streaming() {
    let source = start(&json!({}));
    let execute = signal("execute-snapshot", "");
    let pause = signal("pause-snapshot", "");
    source.server.query(&format!("BEGIN; {execute} {pause} COMMIT"));
    source.server.query(&format!("{} {}", signal("stop-snapshot", ""), signal("resume-snapshot", "")));
    let escape = r#", "additional-condition": "1 = 1) ) TO PROGRAM ''false'' --""#;
    source.server.query(&signal("execute-snapshot", escape));
    source.server.query("INSERT INTO items VALUES (5000, 0)");
    source.server.query(&signal("execute-snapshot", r#", "additional-condition": "id = 7""#));
    let records = source.topic("db.public.items").next(2);
    assert_eq!((operations(&records), &records[1].key["id"]), ("cr".to_owned(), &json!(7)));
}

#[test]
fn snapshots_are_blocking_on_request_and_for_tables_without_a_key() {
    let source = start(&json!({}));
    source.server.query("CREATE TABLE notes (text text); INSERT INTO notes VALUES ('a'), ('b')");
    let blocking = r#"{"data-collections": ["public.notes"]}"#;
    source
        .server
        .query(&format!("INSERT INTO signals (type, data) VALUES ('execute-snapshot', '{blocking}')"));
    let records = source.topic("db.public.notes").until(|entry| entry.value["source"]["snapshot"] == "last");
    assert!(operations(&records).ends_with("rr"), "{records:?}");
    source.wait_for_changes();
    source.server.query(&signal("execute-snapshot", r#", "type": "blocking""#));
    let records = source.topic("db.public.items").next(3000);
    assert_eq!(records[2999].value["source"]["snapshot"], "last");
    source.server.query("INSERT INTO items VALUES (5000, 0)");
    assert_eq!(operations(&source.topic("db.public.items").next(3001)[3000..]), "c");
}
