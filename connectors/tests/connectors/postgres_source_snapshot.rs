//! The initial snapshot of the Postgres source: resumption, parallel reads, and a gapless handover to
//! streaming.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::json;
use tidemill_testkit::eventually;

use crate::postgres_source::{Entry, Source};

/// Applies change events to an in-memory copy of the table.
pub(crate) fn fold(table: &mut BTreeMap<i64, String>, records: &[Entry]) {
    for Entry { key, value, .. } in records {
        let id = key["id"].as_i64().unwrap();
        match value["after"]["value"].as_str() {
            Some(value) => drop(table.insert(id, value.to_owned())),
            None => drop(table.remove(&id)),
        }
    }
}

pub(crate) fn rows_of(source: &Source) -> BTreeMap<i64, String> {
    let rows = source.server.query("SELECT id, value FROM items");
    let row = |line: &str| {
        let (id, value) = line.split_once('|').unwrap();
        (id.parse().unwrap(), value.to_owned())
    };
    rows.lines().map(row).collect()
}

#[test]
fn snapshot_events_come_first_and_carry_snapshot_markers() {
    let source = Source::start(
        "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2), (3);
         CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (1), (2)",
    );
    source.create(&json!({}));
    source.wait_for_changes();
    source.server.query("INSERT INTO a VALUES (4)");
    let seen = |topic, count| -> Vec<String> {
        let records = source.topic(topic).next(count);
        let text = |entry: &Entry| {
            format!("{} {}", entry.value["op"], entry.value["source"]["snapshot"]).replace('"', "")
        };
        records.iter().map(text).collect()
    };
    assert_eq!(seen("db.public.a", 4), ["r first", "r true", "r last_in_data_collection", "c false"]);
    assert_eq!(seen("db.public.b", 2), ["r first_in_data_collection", "r last"]);
    let figure = |name: &str, context: &str| {
        let labels = r#"connector="db",task="0",plugin="postgres",name="db""#;
        format!("\ndebezium_metrics_{name}{{{labels},context=\"{context}\"}} ")
    };
    let figures = source.connect.http().get("/metrics").body;
    for expected in [figure("SnapshotCompleted", "snapshot"), figure("TotalNumberOfEventsSeen", "streaming")]
    {
        assert!(figures.contains(&expected), "{expected} is not in {figures}");
    }
}

#[test]
fn no_concurrent_write_is_lost_between_snapshot_and_streaming() {
    let source = Source::start(
        "CREATE TABLE items (id int PRIMARY KEY, value text);
         INSERT INTO items SELECT id, 'old' FROM generate_series(1, 20000) id",
    );
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut round = 0;
            while !is_done.load(Ordering::Relaxed) {
                round += 1;
                source.server.query(&format!(
                    "UPDATE items SET value = 'new {round}' WHERE id % 97 = {0}; DELETE FROM items WHERE id % 1009 = {0};
                     INSERT INTO items VALUES ({round} + 100000, 'added')",
                    round % 97
                ));
            }
        });
        source.create(&json!({}));
        source.wait_for_changes();
        is_done.store(true, Ordering::Relaxed);
    });
    source.server.query("INSERT INTO items VALUES (0, 'end')");
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == 0);
    let mut table = BTreeMap::new();
    fold(&mut table, &records);
    assert_eq!(table, rows_of(&source));
}

#[test]
fn an_interrupted_snapshot_resumes() {
    // Each row fills a block, so the snapshot reads 9,000 rows in three block ranges.
    let mut source = Source::start(
        "CREATE TABLE items (id int PRIMARY KEY, value text, filler text);
         ALTER TABLE items ALTER filler SET STORAGE PLAIN;
         INSERT INTO items SELECT id, 'old', repeat('x', 6000) FROM generate_series(1, 9000) id",
    );
    source.create(&json!({ "snapshot.fetch.size": "100", "column.exclude.list": ".*filler" }));
    eventually(|| {
        let offsets = source.connect.get("/connectors/db/offsets");
        let offset = &offsets["offsets"][0]["offset"];
        let is_midway = offset["snapshot_block"].as_u64() > Some(0);
        // A fast machine may be done by now.
        let is_done = offset["lsn"].is_number() && offset["snapshot"].is_null();
        if is_midway || is_done { Ok(()) } else { Err(format!("{offsets}; {}", source.status())) }
    });
    source.connect.restart();
    source
        .server
        .query("DELETE FROM items WHERE id % 7 = 0; UPDATE items SET value = 'new' WHERE id % 5 = 0");
    source.wait_for_changes();
    source.server.query("INSERT INTO items VALUES (0, 'end')");
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == 0);
    let mut table = BTreeMap::new();
    fold(&mut table, &records);
    assert_eq!(table, rows_of(&source));
    let again = records.iter().filter(|entry| entry.value["op"] == "r" && entry.key["id"] == 1).count();
    assert_eq!(again, 1, "the first range must not be read again");
}

#[test]
fn a_resumed_snapshot_rereads_toasted_rows_that_moved_to_a_finished_range() {
    // Each row fills a block, so an update writes the new row version to a free block.
    let source = Source::start(
        "CREATE TABLE items (id int PRIMARY KEY, value text, filler text, body text);
         ALTER TABLE items ALTER filler SET STORAGE PLAIN, ALTER body SET STORAGE EXTERNAL;
         INSERT INTO items SELECT id, 'old', repeat('x', 6000), repeat('y', 3000) FROM generate_series(1, 40) id",
    );
    source.create(&json!({ "snapshot.mode": "no_data", "column.exclude.list": "public.items.filler" }));
    source.wait_for_changes();
    let mut place = source.stop();
    let ask = |sql: &str| source.server.query(sql).trim().parse::<u64>().unwrap();
    let more = json!({
        "snapshot": "INITIAL", "snapshot_completed": false, "snapshot_schema": "public", "snapshot_table": "items",
        "snapshot_block": 20, "snapshot_file": ask("SELECT pg_relation_filenode('items')"),
        "snapshot_xmin": ask("SELECT pg_snapshot_xmax(pg_current_snapshot())"),
    });
    place["offset"].as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    source.server.query("DELETE FROM items WHERE id <= 10");
    source.server.query("VACUUM items");
    source.server.query("UPDATE items SET value = 'new' WHERE id = 30");
    assert!(ask("SELECT (ctid::text::point)[0] FROM items WHERE id = 30") < 10, "the row has moved");
    let place = json!({ "offsets": [place] });
    assert_eq!(source.connect.ask("PATCH", "/connectors/db/offsets", Some(&place)).0, 200);
    source.resume();
    source.wait_for_changes();
    source.server.query("INSERT INTO items VALUES (0)");
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == 0);
    let of_row: Vec<&Entry> = records.iter().filter(|entry| entry.key["id"] == 30).collect();
    let seen: Vec<_> = of_row.iter().map(|entry| &entry.value["after"]).collect();
    let row = |body: String| json!({ "id": 30, "value": "new", "body": body });
    assert_eq!(seen, [&row("__debezium_unavailable_value".to_owned()), &row("y".repeat(3000))]);
    let read = records.iter().filter(|entry| entry.value["op"] == "r").count();
    assert_eq!(read, 20, "no other row may be read twice");
}

#[test]
fn a_parallel_snapshot_emits_rows_in_order() {
    let source = Source::start(
        "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2);
         CREATE TABLE b (id int PRIMARY KEY); CREATE TABLE c (id int PRIMARY KEY); INSERT INTO c VALUES (3);
         CREATE TABLE d (id int PRIMARY KEY, filler text); ALTER TABLE d ALTER filler SET STORAGE PLAIN;
         INSERT INTO d SELECT id, repeat('x', 6000) FROM generate_series(1, 2000) id",
    );
    let gated =
        |table: &str| format!("SELECT * FROM {table} WHERE pg_advisory_xact_lock_shared(7) IS NOT NULL");
    std::thread::scope(|scope| {
        // Returns when its session is terminated.
        scope.spawn(|| source.server.psql("SELECT pg_advisory_lock(7), pg_sleep(100)"));
        let locks = |condition: &str| {
            let sql = format!("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND {condition}");
            source.server.query(&sql).trim().parse::<usize>().unwrap()
        };
        eventually(|| if locks("granted") == 1 { Ok(()) } else { Err("no lock".to_owned()) });
        source.create(&json!({
            "snapshot.max.threads": "3", "column.exclude.list": "public.d.filler",
            "snapshot.select.statement.overrides": "public.a,public.c",
            "snapshot.select.statement.overrides.public.a": gated("a"),
            "snapshot.select.statement.overrides.public.c": gated("c"),
        }));
        eventually(|| if locks("NOT granted") == 2 { Ok(()) } else { Err(source.status().to_string()) });
        source.server.query(
            "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ExclusiveLock'",
        );
    });
    source.wait_for_changes();
    let seen = |topic: &str, count| -> Vec<String> {
        let shown = |entry: &Entry| format!("{} {}", entry.key["id"], entry.value["source"]["snapshot"]);
        source.topic(topic).next(count).iter().map(shown).collect()
    };
    assert_eq!(seen("db.public.a", 2), ["1 \"first\"", "2 \"last_in_data_collection\""]);
    assert_eq!(seen("db.public.c", 1), ["3 \"last_in_data_collection\""]);
    let large = seen("db.public.d", 2000);
    assert!(large.iter().zip(1..).all(|(shown, id)| shown.starts_with(&format!("{id} "))), "{large:?}");
    assert_eq!(large[1999], "2000 \"last\"");
}

#[test]
fn initial_only_uses_the_select_override_and_does_not_stream() {
    let source = Source::start(
        "CREATE TABLE items (id int PRIMARY KEY, value text); INSERT INTO items VALUES (1, 'a'), (2, 'b')",
    );
    source.create(&json!({
        "snapshot.mode": "initial_only", "snapshot.select.statement.overrides": "public.items",
        "snapshot.select.statement.overrides.public.items": "SELECT * FROM items WHERE id > 1;",
    }));
    assert_eq!(source.topic("db.public.items").next(1)[0].key["id"], 2);
    eventually(|| {
        let slot = source.server.query("SELECT active FROM pg_replication_slots");
        let offsets = source.connect.get("/connectors/db/offsets");
        let is_done = offsets["offsets"][0]["offset"]["lsn"].is_number()
            && offsets["offsets"][0]["offset"]["snapshot"].is_null();
        if is_done && slot.trim() == "f" { Ok(()) } else { Err(format!("{slot}; {offsets}")) }
    });
}

#[test]
fn a_snapshot_includes_child_rows_in_parent_topics_and_generated_columns() {
    let source = Source::start(
        "CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
         CREATE TABLE events_low PARTITION OF events FOR VALUES FROM (0) TO (10); INSERT INTO events VALUES (1);
         CREATE TABLE animals (id int PRIMARY KEY); INSERT INTO animals VALUES (2);
         CREATE TABLE cats (lives int GENERATED ALWAYS AS (id + 6) STORED) INHERITS (animals); INSERT INTO cats VALUES (3)",
    );
    source.create(&json!({}));
    source.wait_for_changes();
    let rows = |topic: &str, count| -> Vec<_> {
        source.topic(topic).next(count).into_iter().map(|entry| entry.value["after"].clone()).collect()
    };
    for topic in ["db.public.events", "db.public.events_low"] {
        assert_eq!(rows(topic, 1), [json!({ "id": 1 })], "{topic}");
    }
    assert_eq!(rows("db.public.animals", 2), [json!({ "id": 2 }), json!({ "id": 3 })]);
    assert_eq!(rows("db.public.cats", 1), [json!({ "id": 3, "lives": 9 })]);
}

#[test]
fn publish_via_partition_root_uses_the_root_topic() {
    let source = Source::start(
        "CREATE TABLE events (id int PRIMARY KEY, value text) PARTITION BY RANGE (id);
         CREATE TABLE events_low PARTITION OF events FOR VALUES FROM (0) TO (10);
         CREATE TABLE events_high PARTITION OF events FOR VALUES FROM (10) TO (20);
         INSERT INTO events VALUES (1, 'a'), (11, 'b')",
    );
    source.create(&json!({ "publish.via.partition.root": "true" }));
    source.wait_for_changes();
    source.server.query("INSERT INTO events VALUES (12, 'c')");
    let records = source.topic("db.public.events").next(3);
    let seen: Vec<String> =
        records.iter().map(|entry| format!("{} {}", entry.value["op"], entry.key["id"])).collect();
    assert_eq!(seen, ["\"r\" 1", "\"r\" 11", "\"c\" 12"]);
}
