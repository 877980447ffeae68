//! Tables whose rows change without change events are repaired by the presets, and reported by Debezium's class.

use serde_json::{Value as Json, json};
use tidemill_testkit::{eventually, wait_until};

use crate::drift_events::{EVENTS, setup};
use crate::postgres_copy::with_schemas;
use crate::postgres_source::Source;
use crate::topics::{Read, consume_until};
use crate::whole_database::DatabaseCopy;

const TABLE: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT n, n FROM generate_series(1, 10) n";

fn follows_every_event(more: &Json, is_stopped: bool) {
    let copy = DatabaseCopy::start(&setup(), "SELECT", more);
    let mut tables: Vec<&str> = EVENTS.iter().map(|event| event.table).collect();
    copy.wait_until_equal(&tables);
    let Source { server, connect } = &copy.0;
    let change = || {
        EVENTS.iter().for_each(|event| drop(server.query(&event.change())));
        server.query("CREATE TABLE later (id int PRIMARY KEY, v text); INSERT INTO later VALUES (1, 'a')");
    };
    if is_stopped {
        connect.while_stopped("db", change)
    } else {
        change()
    }
    tables.extend(["bill", "later"]);
    copy.wait_until_equal(&tables);
    copy.assert_verified();
}

#[test]
fn the_presets_follow_every_event() {
    follows_every_event(&json!({}), false);
}

#[test]
fn the_presets_follow_events_that_happened_while_the_source_was_stopped() {
    let partitions =
        json!({ "topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1" });
    follows_every_event(&partitions, true);
}

#[test]
fn the_debezium_class_reports_drift_and_repairs_it_on_request() {
    let source = Source::start(&setup());
    source.create(&with_schemas(&json!({ "publish.via.partition.root": "true" })));
    source.wait_for_changes();
    assert_eq!(source.connect.warnings("db"), [""; 0]);
    EVENTS.iter().for_each(|event| drop(source.server.query(&event.change())));
    source.server.query("CREATE TABLE later (id int PRIMARY KEY); COMMIT; INSERT INTO later VALUES (1)");
    let is_reported = |table: &str| {
        source.connect.warnings("db").iter().any(|warning| warning.contains(&format!("public.{table} ")))
    };
    eventually(|| match EVENTS.iter().find(|event| event.drifts && !is_reported(event.table)) {
        Some(event) => Err(format!("{} is not in {:#?}", event.table, source.connect.warnings("db"))),
        None => Ok(()),
    });
    let found = source.connect.verify("db", false);
    for table in EVENTS.iter().filter(|event| !event.drifts).map(|event| event.table).chain(["later"]) {
        assert!(!is_reported(table), "{table}: {:#?}", source.connect.warnings("db"));
        assert_eq!(found[&format!("public.{table}")]["differing"], 0, "{table}");
    }
    assert_eq!(found["public.truncated"]["differing"], 19);

    for (table, result) in source.connect.verify("db", true) {
        assert!(result["differing"] == 0 || result["remaining"] == 0, "{table}: {result}");
    }
    // This table had a row before it was attached. Its changes now go to the topic of its parent.
    source.connect.wait_for_status("db", "RUNNING", "db.public.attached_partition_3 is no longer captured");
    source.connect.broker.delete_topic("db.public.attached_partition_3");
    eventually(|| {
        Some(source.connect.warnings("db"))
            .filter(|warnings| !warnings.is_empty())
            .map_or(Ok(()), |warnings| Err(format!("{warnings:#?}")))
    });
}

#[test]
fn an_unlogged_table_is_reported_and_copied_once_it_is_logged_again() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({ "publication.autocreate.mode": "all_tables" }));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER TABLE t SET UNLOGGED");
    server.query("DELETE FROM t WHERE id < 5; INSERT INTO t VALUES (11, 0)");
    connect.wait_for_status("db", "RUNNING", "it is unlogged");
    server.query("ALTER TABLE t SET LOGGED");
    copy.wait_until_equal(&["t"]);

    server.query("ALTER TABLE t SET UNLOGGED; UPDATE t SET v = -1; ALTER TABLE t SET LOGGED");
    copy.wait_until_equal(&["t"]);
    copy.assert_verified();
}

#[test]
fn the_warning_about_an_uncaptured_table_has_its_current_cause() {
    let sql = format!("{TABLE}; CREATE PUBLICATION listed FOR TABLE t");
    let config = json!({ "publication.autocreate.mode": "disabled", "publication.name": "listed" });
    let copy = DatabaseCopy::start(&sql, "SELECT", &config);
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER PUBLICATION listed DROP TABLE t");
    connect.wait_for_status("db", "RUNNING", "it is no longer in the publication");
    server.query("ALTER TABLE t SET UNLOGGED");
    connect.wait_for_status("db", "RUNNING", "it is unlogged");
    server.query("ALTER TABLE t SET LOGGED");
    connect.wait_for_status("db", "RUNNING", "it is no longer in the publication");
    server.query("DELETE FROM t WHERE id < 5; ALTER PUBLICATION listed ADD TABLE t");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn the_presets_follow_changes_that_are_undone_before_the_next_check() {
    let sql = format!(
        "{TABLE}; CREATE TYPE pair AS (x int, y int); CREATE TABLE pairs (id int PRIMARY KEY, p pair); INSERT INTO pairs VALUES (1, (1, 2))"
    );
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({ "status.update.interval.ms": "5000" }));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER TABLE t DROP CONSTRAINT t_pkey; INSERT INTO t VALUES (11, 11); COMMIT; SELECT pg_sleep(0.05); ALTER TABLE t ADD PRIMARY KEY (id)");
    copy.wait_until_equal(&["t"]);
    server.query("ALTER TYPE pair DROP ATTRIBUTE x");
    eventually(|| match server.psql_in("copy", "SELECT p FROM pairs")? {
        pair if pair == "(2)\n" => Ok(()),
        pair => Err(pair),
    });
    connect.while_stopped("db", || {
        server.query("ALTER PUBLICATION tidemill_db SET (publish = 'insert')");
        server.query("UPDATE t SET v = 0");
        server.query("ALTER PUBLICATION tidemill_db SET (publish = 'insert, update, delete, truncate')");
    });
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_missing_custom_key_and_a_new_owner_of_the_publication_are_no_drift() {
    let source = Source::start(&format!(
        "{TABLE}; CREATE TABLE last (id int PRIMARY KEY); CREATE ROLE heir SUPERUSER"
    ));
    source.create(&json!({ "message.key.columns": ".*:tenant", "status.update.interval.ms": "200" }));
    source.wait_for_changes();
    source.server.query("UPDATE t SET v = 0; ALTER PUBLICATION dbz_publication OWNER TO heir");
    source.server.query("DROP TABLE last");
    source.connect.wait_for_status("db", "RUNNING", "table public.last differs");
    let warnings = source.connect.warnings("db");
    assert!(warnings.iter().all(|warning| !warning.contains("public.t differs")), "{warnings:?}");
}

#[test]
fn a_sweep_writes_a_delete_event_and_a_tombstone() {
    let source = Source::start(TABLE);
    source.create(&json!({ "tidemill.drift.action": "repair" }));
    let mut topic = source.topic("db.public.t");
    topic.next(10);
    source.wait_for_changes();
    source.server.query("TRUNCATE t; INSERT INTO t SELECT n, 0 FROM generate_series(2, 10) n");
    let records = topic.next(11);
    assert_eq!(records[9].value["op"], "d");
    assert_eq!(records[9].value["before"], json!({ "id": 1, "v": 1 }));
    assert_eq!((&records[10].key, &records[10].value), (&json!({ "id": 1 }), &Json::Null));
}

#[test]
fn only_the_deletes_of_a_dropped_table_have_its_header() {
    let keyless = "CREATE TABLE keyless (id int); INSERT INTO keyless VALUES (1)";
    let sql =
        format!("{TABLE}; {keyless}; CREATE TABLE kept (id int PRIMARY KEY); INSERT INTO kept VALUES (1)");
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
    copy.wait_until_equal(&["t", "keyless", "kept"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER TABLE t RENAME TO u; DROP TABLE keyless; TRUNCATE kept");
    let has_header = |record: &Read| record.headers.iter().any(|(key, _)| key == "tidemill.dropped");
    for topic in ["db.public.t", "db.public.keyless"] {
        consume_until(connect, topic, |records| records.last().is_some_and(has_header));
    }
    let is_deleted = |records: &[Read]| records.last().is_some_and(|record| record.value.is_empty());
    assert!(!consume_until(connect, "db.public.kept", is_deleted).iter().any(has_header));
}

#[test]
fn a_sweep_leaves_the_other_tables_of_a_shared_topic() {
    let source = Source::start(&format!(
        "{TABLE}; CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (50, 1)"
    ));
    source.create(&json!({
        "tidemill.drift.action": "repair", "transforms": "route", "transforms.route.type": "RegexRouter",
        "transforms.route.regex": ".*", "transforms.route.replacement": "all",
    }));
    source.wait_for_changes();
    source.server.query("TRUNCATE u");
    let mut topic = source.topic("all");
    assert_eq!(topic.next(13)[12].key, json!({ "id": 50 }));
    source.server.query("INSERT INTO t VALUES (11, 11)");
    assert_eq!(topic.next(1)[0].key, json!({ "id": 11 }));
}

#[test]
fn the_presets_recover_from_a_lost_slot_and_a_dropped_publication() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    connect.while_stopped("db", || {
        eventually(|| server.psql("SELECT pg_drop_replication_slot('tidemill_db')"));
        server.query("DELETE FROM t WHERE id < 4; UPDATE t SET v = 0");
    });
    copy.wait_until_equal(&["t"]);
    server.query("DROP PUBLICATION tidemill_db; COMMIT; DELETE FROM t WHERE id = 5");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn the_presets_recover_from_expired_records_and_a_deleted_topic() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    connect.while_stopped("copy", || {
        server.query("DELETE FROM t WHERE id < 4");
        copy.0.topic("db.public.t").next(16);
        connect.broker.expire_records("db.public.t");
        connect.broker.alter_topic("db.public.t", &[("cleanup.policy", "compact")]);
    });
    copy.wait_until_equal(&["t"]);
    connect.while_stopped("copy", || {
        server.query("DELETE FROM t WHERE id = 5");
        copy.0.topic("db.public.t").until(|entry| entry.value.is_null());
        connect.broker.delete_topic("db.public.t");
    });
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_repair_survives_crashes_while_rows_change() {
    let rows = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT n, n FROM generate_series(1, 3000) n;
        CREATE TABLE log (v int); INSERT INTO log VALUES (1), (1), (2)";
    let mut copy = DatabaseCopy::start(rows, "SELECT", &json!({ "incremental.snapshot.chunk.size": "50" }));
    copy.wait_until_equal(&["t", "log"]);
    copy.0.server.query("ALTER TABLE t ALTER id TYPE int USING id * 2");
    for round in 0..4 {
        copy.0.server.query(&format!(
            "INSERT INTO t VALUES ({round} * 2 + 1, 0); DELETE FROM t WHERE id = {round} * 100;
             INSERT INTO log VALUES (3), (3); DELETE FROM log WHERE ctid = (SELECT min(ctid) FROM log)"
        ));
        eventually(|| copy.differences(&["log"]));
        copy.0.connect.crash();
    }
    copy.wait_until_equal(&["t", "log"]);
}

#[test]
fn the_presets_follow_changes_under_another_name_and_report_a_narrowed_publication() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({ "table.include.list": "public.t" }));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER TABLE t RENAME TO hidden; UPDATE hidden SET v = 0; ALTER TABLE hidden RENAME TO t");
    copy.wait_until_equal(&["t"]);
    server.query("ALTER PUBLICATION tidemill_db SET (publish = 'insert')");
    connect.wait_for_status("db", "RUNNING", "its publication omits");
    server.query("DELETE FROM t WHERE id < 5; COMMIT; ALTER PUBLICATION tidemill_db SET (publish = 'insert, update, delete, truncate')");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_chunk_that_is_older_than_a_repair_does_not_restore_deleted_rows() {
    let sql = format!(
        "{TABLE}; CREATE TABLE signals (id serial PRIMARY KEY, type text, data text); CREATE SEQUENCE gate;
         CREATE FUNCTION is_open() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
           WHILE NOT (SELECT is_called FROM gate) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN true;
         END $$"
    );
    let signals = json!({ "signal.data.collection": "public.signals" });
    let copy = DatabaseCopy::start_with_keys(Source::start(&sql), "SELECT", signals, json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    let request = json!({
        "data-collections": ["public.t"],
        "additional-conditions": [{ "data-collection": "public.t", "filter": "public.is_open()" }],
    });
    server.query(&format!("INSERT INTO signals (type, data) VALUES ('execute-snapshot', '{request}')"));
    wait_until("a chunk is at the gate", || {
        !server.query("SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'").trim().is_empty()
    });

    server.query("ALTER PUBLICATION tidemill_db SET (publish = 'insert')");
    server.query("DELETE FROM t WHERE id < 5; COMMIT; ALTER PUBLICATION tidemill_db SET (publish = 'insert, update, delete, truncate')");
    connect.wait_for_status("db", "RUNNING", "repairing topic db.public.t");
    // The chunk must arrive after the last marks of the topic, which no status shows.
    server.query("SELECT pg_sleep(3); SELECT nextval('gate')");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_change_under_another_name_is_repaired_after_a_restart() {
    let keys = json!({ "table.include.list": "public.t", "status.update.interval.ms": "5000" });
    let copy = DatabaseCopy::start(TABLE, "SELECT", &keys);
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER TABLE t RENAME TO hidden; UPDATE hidden SET v = 0; ALTER TABLE hidden RENAME TO t");
    server.query("INSERT INTO t VALUES (11, 11)");
    copy.wait_for_rows("SELECT v FROM t WHERE id = 11", "11\n");
    connect.while_stopped("db", || ());
    copy.wait_until_equal(&["t"]);
}

#[test]
fn repairs_and_verification_work_with_exactly_once_delivery() {
    let mut source = Source::start(&setup());
    source.connect.properties.extend([("exactly.once.source.support".to_owned(), "enabled".to_owned())]);
    source.connect.restart();
    let mut copy = DatabaseCopy::start_on(source, "SELECT", &json!({}));
    let mut tables: Vec<&str> = EVENTS.iter().map(|event| event.table).collect();
    copy.wait_until_equal(&tables);
    EVENTS.iter().for_each(|event| drop(copy.0.server.query(&event.change())));
    copy.0.connect.crash();
    tables.push("bill");
    copy.wait_until_equal(&tables);
    copy.assert_verified();
}
