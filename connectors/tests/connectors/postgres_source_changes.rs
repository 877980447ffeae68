//! The Postgres source streams each change once, in Debezium's event format.

use serde_json::{Value as Json, json};

use crate::postgres_source::{Entry, Source};

const PEOPLE: &str = "CREATE TABLE people (id serial PRIMARY KEY, name text NOT NULL, note text)";

fn no_rows(more: Json) -> Json {
    let mut config = json!({ "snapshot.mode": "no_data" });
    config.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    config
}

/// Returns the key, `op`, `before` and `after` of an event.
fn shape(entry: &Entry) -> Json {
    json!([entry.key, entry.value["op"], entry.value["before"], entry.value["after"]])
}

#[test]
fn changes_have_the_envelope_and_the_keys_of_debezium() {
    let source = Source::start(PEOPLE);
    source.create(&no_rows(json!({})));
    source.wait_for_changes();
    source.server.query("INSERT INTO people (name) VALUES ('Ada')");
    source.server.query("UPDATE people SET note = 'x'");
    source.server.query("DELETE FROM people");
    let records = source.topic("db.public.people").next(4);
    let key = json!({ "id": 1 });
    let row = |note: Json| json!({ "id": 1, "name": "Ada", "note": note });
    let expected = [
        json!([key, "c", null, row(Json::Null)]),
        json!([key, "u", null, row(json!("x"))]),
        // The replica identity is the primary key, so other columns are unknown. A NOT NULL column gets an
        // empty value.
        json!([key, "d", { "id": 1, "name": "", "note": null }, null]),
        json!([key, null, null, null]),
    ];
    assert_eq!(records.iter().map(shape).collect::<Vec<Json>>(), expected);
    assert_eq!(records[3].value, Json::Null);
    let mut origin = records[1].value["source"].as_object().unwrap().clone();
    let lsn = origin["lsn"].as_u64().unwrap();
    let sequence: Vec<String> = serde_json::from_str(origin["sequence"].as_str().unwrap()).unwrap();
    assert!(sequence[0].parse::<u64>().unwrap() <= lsn && sequence[1] == lsn.to_string(), "{origin:?}");
    for changing in ["sequence", "lsn", "txId", "ts_ms", "ts_us", "ts_ns", "version"] {
        assert!(!origin.remove(changing).unwrap().is_null(), "{changing}");
    }
    let expected = json!({
        "connector": "postgresql", "name": "db", "snapshot": "false", "db": "postgres", "schema": "public",
        "table": "people", "xmin": null, "origin": null, "origin_lsn": null,
    });
    assert_eq!(Json::Object(origin), expected);
}

#[test]
fn changes_made_during_worker_restarts_are_captured_once() {
    let mut source = Source::start(PEOPLE);
    source.create(&no_rows(json!({})));
    source.wait_for_changes();
    for round in 0..4 {
        source
            .server
            .query(&format!("INSERT INTO people (name) SELECT '{round}' FROM generate_series(1, 500)"));
        source.connect.restart();
        source.server.query(&format!("INSERT INTO people (name) VALUES ('{round}')"));
    }
    source.server.query("INSERT INTO people (name) VALUES ('end')");
    let records = source.topic("db.public.people").until(|entry| entry.value["after"]["name"] == "end");
    let ids: Vec<u64> = records.iter().map(|entry| entry.key["id"].as_u64().unwrap()).collect();
    assert_eq!(ids, (1..=2005).collect::<Vec<u64>>());
}

#[test]
fn a_server_that_crashes_loses_nothing() {
    let mut source = Source::start(PEOPLE);
    source.create(&no_rows(json!({})));
    source.wait_for_changes();
    source.server.query("INSERT INTO people (name) VALUES ('before')");
    source.topic("db.public.people").next(1);
    source.server.restart();
    source.server.query("INSERT INTO people (name) VALUES ('after')");
    let records = source.topic("db.public.people").until(|entry| entry.value["after"]["name"] == "after");
    let names: Vec<&Json> = records.iter().map(|entry| &entry.value["after"]["name"]).collect();
    assert_eq!(names, ["before", "after"]);
}

#[test]
fn a_primary_key_update_emits_delete_tombstone_and_create() {
    let source = Source::start(PEOPLE);
    source.create(&no_rows(json!({})));
    source.wait_for_changes();
    source.server.query("INSERT INTO people (name) VALUES ('Ada')");
    source.server.query("UPDATE people SET id = 7");
    let records = source.topic("db.public.people").next(4);
    let seen: Vec<Json> =
        records[1..].iter().map(|entry| json!([entry.key["id"], entry.value["op"], entry.headers])).collect();
    let expected = [
        json!([1, "d", ["__debezium.newkey"]]),
        json!([1, null, ["__debezium.newkey"]]),
        json!([7, "c", ["__debezium.oldkey"]]),
    ];
    assert_eq!(seen, expected);
}

#[test]
fn unchanged_toast_values_are_sent_only_with_replica_identity_full() {
    let source = Source::start(
        "CREATE TABLE documents (id int PRIMARY KEY, title text, body text);
         ALTER TABLE documents ALTER body SET STORAGE EXTERNAL",
    );
    source.create(&no_rows(json!({})));
    source.wait_for_changes();
    source.server.query("INSERT INTO documents VALUES (1, 'a', repeat('x', 5000))");
    source.server.query("UPDATE documents SET title = 'b'");
    source.server.query("ALTER TABLE documents REPLICA IDENTITY FULL");
    source.server.query("UPDATE documents SET title = 'c'");
    let records = source.topic("db.public.documents").next(3);
    assert_eq!(records[1].value["after"]["body"], "__debezium_unavailable_value");
    assert_eq!(records[2].value["after"]["body"], "x".repeat(5000));
    assert_eq!(records[2].value["before"]["title"], "b");
}

#[test]
fn events_follow_an_altered_table() {
    let source = Source::start(PEOPLE);
    source.create(&no_rows(json!({})));
    source.wait_for_changes();
    source.server.query("INSERT INTO people (name) VALUES ('Ada')");
    source.server.query("ALTER TABLE people ADD age int DEFAULT 36, DROP note");
    source.server.query("INSERT INTO people (name) VALUES ('Max')");
    let records = source.topic("db.public.people").next(2);
    assert_eq!(records[0].value["after"], json!({ "id": 1, "name": "Ada", "note": null }));
    assert_eq!(records[1].value["after"], json!({ "id": 2, "name": "Max", "age": 36 }));
}

#[test]
fn a_new_enum_label_is_in_the_schema_of_the_first_event_that_uses_it() {
    let source = Source::start(
        "CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE TABLE days (id int PRIMARY KEY, mood mood)",
    );
    source.create(&no_rows(json!({ "value.converter.schemas.enable": "true" })));
    source.wait_for_changes();
    source.server.query("INSERT INTO days VALUES (1, 'sad')");
    source.server.query("ALTER TYPE mood ADD VALUE 'glad' BEFORE 'happy'");
    source.server.query("INSERT INTO days VALUES (2, 'glad')");
    let records = source.topic("db.public.days").next(2);
    let row = &records[1].value["schema"]["fields"][1]["fields"];
    assert_eq!(row[1]["parameters"]["allowed"], "sad,glad,happy");
}

#[test]
fn transaction_message_and_truncate_events_are_emitted_when_enabled() {
    let source = Source::start(&format!("{PEOPLE}; CREATE TABLE other (id int PRIMARY KEY)"));
    source.create(&no_rows(json!({ "provide.transaction.metadata": "true", "skipped.operations": "none" })));
    source.wait_for_changes();
    source.server.query(
        "BEGIN; INSERT INTO people (name) VALUES ('Ada'), ('Max'); INSERT INTO other VALUES (1); TRUNCATE people;
         SELECT pg_logical_emit_message(true, 'note', 'hello'); COMMIT",
    );
    let records = source.topic("db.public.people").next(3);
    let orders: Vec<Json> = records
        .iter()
        .map(|entry| {
            let transaction = &entry.value["transaction"];
            json!([entry.value["op"], transaction["total_order"], transaction["data_collection_order"]])
        })
        .collect();
    assert_eq!(orders, [json!(["c", 1, 1]), json!(["c", 2, 2]), json!(["t", 4, 3])]);
    let ends = source.topic("db.transaction").next(2);
    assert_eq!((&ends[0].value["status"], &ends[1].value["status"]), (&json!("BEGIN"), &json!("END")));
    assert_eq!(ends[1].value["event_count"], 5);
    let messages = source.topic("db.message").next(1);
    assert_eq!(messages[0].key, json!({ "prefix": "note" }));
    assert_eq!(messages[0].value["message"], json!({ "prefix": "note", "content": "aGVsbG8=" }));
}

#[test]
fn table_and_column_filters_custom_keys_and_masks_apply() {
    let source = Source::start(&format!("{PEOPLE}; CREATE TABLE other (id int PRIMARY KEY)"));
    source.create(&no_rows(json!({
        "publication.autocreate.mode": "filtered", "table.include.list": "public.people",
        "column.exclude.list": "public.people.id", "message.key.columns": "public.people:name",
        "column.truncate.to.2.chars": ".*.name", "column.mask.with.3.chars": ".*.note",
        "tombstones.on.delete": "false",
    })));
    source.wait_for_changes();
    source.server.query("INSERT INTO other VALUES (1)");
    source.server.query("INSERT INTO people (name, note) VALUES ('Ada Lovelace', 'secret')");
    let records = source.topic("db.public.people").next(1);
    assert_eq!(
        shape(&records[0]),
        json!([{ "name": "Ada Lovelace" }, "c", null, { "name": "Ad", "note": "***" }])
    );
    let published = source.server.query("SELECT tablename FROM pg_publication_tables");
    assert_eq!(published.trim(), "people");
}

#[test]
fn an_idle_source_emits_heartbeats_and_runs_the_action_query() {
    let source = Source::start("CREATE TABLE beats (at timestamptz PRIMARY KEY)");
    source.create(&no_rows(json!({
        "heartbeat.interval.ms": "50", "heartbeat.action.query": "INSERT INTO beats VALUES (now())",
        "table.exclude.list": "public.beats",
    })));
    let beats = source.topic("__debezium-heartbeat.db").next(3);
    assert_eq!(beats[2].key, json!({ "serverName": "db" }));
    assert!(beats[2].value["ts_ms"].as_i64() > beats[0].value["ts_ms"].as_i64());
    assert_ne!(source.server.query("SELECT count(*) FROM beats").trim(), "0");
}

#[test]
fn a_transaction_larger_than_the_queue_is_captured_once() {
    let mut source = Source::start(PEOPLE);
    source.create(&no_rows(json!({ "max.queue.size": "1000", "max.batch.size": "100" })));
    source.wait_for_changes();
    source.server.query("INSERT INTO people (name) SELECT 'x' FROM generate_series(1, 20000)");
    source.server.query("INSERT INTO people (name) VALUES ('end')");
    let records = source.topic("db.public.people").until(|entry| entry.value["after"]["name"] == "end");
    assert!(records.iter().map(|entry| entry.key["id"].as_u64().unwrap()).eq(1..=20001));
    source.connect.restart();
    source.server.query("INSERT INTO people (name) VALUES ('later')");
    let records = source.topic("db.public.people").until(|entry| entry.value["after"]["name"] == "later");
    assert_eq!(records.len(), 20002);
}
