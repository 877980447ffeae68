//! Snapshot and stream have the same rows and columns, every change has its real key, and no commit is skipped.

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value as Json, json};

use crate::postgres_copy::LONG_TEXT;
use crate::postgres_server::psql;
use crate::postgres_sink::wait_for_rows;
use crate::postgres_source::{Source, Topic};

const TABLE: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')";

fn started(sql: &str, more: &Json) -> Source {
    let source = Source::start(sql);
    source.create(more);
    source.wait_for_changes();
    source
}

fn rows(topic: &mut Topic<'_>, count: usize) -> Json {
    topic.next(count).into_iter().map(|entry| entry.value["after"].clone()).collect()
}

#[test]
fn a_commit_right_after_a_nontransactional_message_survives_a_restart() {
    let source = started(TABLE, &json!({ "snapshot.mode": "no_data" }));
    let mut command = Command::new("psql");
    command.args(["-Xq", "-U", "postgres", "-h", "127.0.0.1", "-p", &source.server.port().to_string()]);
    let mut session = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    // Before Postgres 17 only another commit flushes the message, and then the next record is not this transaction's commit.
    let can_flush =
        source.server.query("SELECT current_setting('server_version_num')::int >= 170000").trim() == "t";
    let flush = if can_flush { ", true" } else { "" };
    let mut input = session.stdin.take().unwrap();
    writeln!(
        input,
        "BEGIN; INSERT INTO t VALUES (10); SELECT pg_logical_emit_message(false, 'beat', 'x'{flush});"
    )
    .unwrap();
    wait_for_rows(
        &source.connect,
        &source.server,
        "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction' AND query ~ 'beat'",
        "1",
    );
    if !can_flush {
        source.server.query("CREATE TABLE flushed (id int PRIMARY KEY)");
    }
    source.topic("db.message").next(1);
    source.stop();
    // The stored position may be the end of the WAL.
    source.resume();
    source.wait_for_changes();
    source.stop();
    writeln!(input, "COMMIT; INSERT INTO t VALUES (20);").unwrap();
    drop(input);
    assert!(session.wait().unwrap().success());
    source.resume();
    assert_eq!(
        rows(&mut source.topic("db.public.t"), 2),
        json!([{ "id": 10, "v": null }, { "id": 20, "v": null }])
    );
}

#[test]
fn a_delete_without_its_key_fails_the_task_instead_of_naming_another_row() {
    let source = started(
        "CREATE TABLE t (id int PRIMARY KEY, v text NOT NULL UNIQUE); INSERT INTO t VALUES (1, 'a')",
        &json!({}),
    );
    source.server.query("ALTER TABLE t REPLICA IDENTITY USING INDEX t_v_key; DELETE FROM t");
    assert!(source.failure().contains("does not carry the key column id"), "{}", source.failure());
}

#[test]
fn toasted_and_renamed_key_columns_keep_the_record_key() {
    let source = started("CREATE TABLE t (id text PRIMARY KEY, n int)", &json!({}));
    let mut topic = source.topic("db.public.t");
    source.server.query(&format!("INSERT INTO t VALUES (left({LONG_TEXT}, 2240), 0); UPDATE t SET n = 1"));
    let [insert, update] = &topic.next(2)[..] else { unreachable!() };
    assert_eq!(
        (&update.key, &update.value["op"], &update.value["after"]["id"]),
        (&insert.key, &json!("u"), &insert.key["id"])
    );
    source.stop();
    source.server.query("DELETE FROM t");
    source.server.query("ALTER TABLE t RENAME id TO code");
    source.resume();
    assert_eq!(topic.until(|entry| entry.value.is_null()).pop().unwrap().key, insert.key);
}

#[test]
fn changes_made_while_the_publication_is_missing_fail_the_task() {
    let source = started(TABLE, &json!({}));
    source.server.query("DROP PUBLICATION dbz_publication");
    source.server.query("INSERT INTO t VALUES (4)");
    assert!(source.failure().contains("the publication"), "{}", source.failure());
    source.stop();
    source.resume();
    assert!(source.failure().contains("the publication"), "{}", source.failure());
}

#[test]
fn all_snapshots_follow_the_row_filter_and_column_list() {
    let sql = format!(
        "{TABLE}; CREATE TABLE signals (id text PRIMARY KEY, type text, data text);
         CREATE PUBLICATION dbz_publication FOR TABLE signals, t (id) WHERE (id > 2)"
    );
    let source = started(
        &sql,
        &json!({ "publication.autocreate.mode": "filtered", "signal.data.collection": "public.signals" }),
    );
    let mut topic = source.topic("db.public.t");
    assert_eq!(rows(&mut topic, 1), json!([{ "id": 3 }]));
    let config = source.config(&json!({ "name": "db", "table.include.list": "public.t" }));
    let (_, preview) = source.connect.ask(
        "PUT",
        "/connector-plugins/PostgresConnector/config/preview?limit=1",
        Some(&config),
    );
    assert_eq!(preview[0]["value"]["after"], json!({ "id": 3 }), "{preview}");
    source.server.query("INSERT INTO t VALUES (0, 'x'), (4, 'x')");
    assert_eq!(rows(&mut topic, 1), json!([{ "id": 4 }]));
    source.server.query(
        r#"INSERT INTO signals VALUES ('1', 'execute-snapshot', '{"data-collections": ["public.t"]}')"#,
    );
    assert_eq!(rows(&mut topic, 2), json!([{ "id": 3 }, { "id": 4 }]));
}

#[test]
fn a_snapshot_needs_only_the_privileges_of_a_query() {
    let partitions = "CREATE TABLE p (id int) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p DEFAULT; INSERT INTO p VALUES (1)";
    let sql = format!(
        "{TABLE}; {partitions}; CREATE ROLE ann LOGIN REPLICATION; GRANT SELECT (id) ON t TO ann; GRANT SELECT ON p TO ann;
         CREATE PUBLICATION dbz_publication FOR TABLE t, p WITH (publish_via_partition_root)"
    );
    let source = started(&sql, &json!({ "database.user": "ann", "column.exclude.list": "public.t.v" }));
    assert_eq!(rows(&mut source.topic("db.public.t"), 3), json!([{ "id": 1 }, { "id": 2 }, { "id": 3 }]));
    assert_eq!(rows(&mut source.topic("db.public.p"), 1), json!([{ "id": 1 }]));
}

#[test]
fn a_snapshot_skips_foreign_partitions_and_reads_empty_strings() {
    let sql = "CREATE FOREIGN DATA WRAPPER nowhere; CREATE SERVER remote FOREIGN DATA WRAPPER nowhere;
        CREATE TABLE t (v text) PARTITION BY LIST (v); CREATE TABLE t1 PARTITION OF t DEFAULT; INSERT INTO t VALUES ('');
        CREATE FOREIGN TABLE t2 PARTITION OF t FOR VALUES IN ('x') SERVER remote";
    let source = started(sql, &json!({ "publish.via.partition.root": "true" }));
    assert_eq!(rows(&mut source.topic("db.public.t"), 1), json!([{ "v": "" }]));
}

#[test]
fn database_timeouts_do_not_terminate_source_sessions() {
    let source = Source::start(TABLE);
    for timeout in source
        .server
        .query("SELECT name FROM pg_settings WHERE name IN ('transaction_timeout', 'idle_session_timeout')")
        .lines()
    {
        source.server.query(&format!("ALTER DATABASE postgres SET {timeout} = '1s'"));
    }
    source.create(&json!({
        "snapshot.select.statement.overrides": "public.t",
        "snapshot.select.statement.overrides.public.t": "SELECT t.* FROM t, pg_sleep(2)",
    }));
    assert_eq!(source.topic("db.public.t").next(3)[2].key["id"], 3);
    // The catalog session was idle during the snapshot.
    let old_sessions = "SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = 'tidemill db' AND state = 'idle' \
        AND backend_start < now() - interval '2s'";
    wait_for_rows(&source.connect, &source.server, old_sessions, "t");
}

#[test]
fn replica_identity_full_and_reselect_replace_the_toast_placeholder() {
    let class = "io.debezium.processors.reselect.ReselectColumnsPostProcessor";
    let sql = format!(
        "CREATE TABLE t (id int PRIMARY KEY, n int, a text, b text); INSERT INTO t VALUES (1, 0, {LONG_TEXT}, {LONG_TEXT})"
    );
    for (more, expected) in [
        (json!({}), [false, false]),
        (json!({ "replica.identity.autoset.values": "public.*:FULL" }), [true, true]),
        (json!({ "post.processors": "a", "post.processors.a.type": class }), [true, true]),
        (
            json!({ "post.processors": "reselector", "reselector.type": class, "reselector.reselect.columns.include.list": "public.t:b" }),
            [false, true],
        ),
    ] {
        let source = started(&sql, &more);
        source.server.query("UPDATE t SET n = 1");
        let rows = rows(&mut source.topic("db.public.t"), 2);
        assert_eq!(["a", "b"].map(|column| rows[1][column] == rows[0][column]), expected, "{more}");
    }
}

#[test]
fn reselect_tolerates_a_dropped_column() {
    let sql = format!(
        "CREATE TABLE t (id int PRIMARY KEY, a text, b text); INSERT INTO t VALUES (1, {LONG_TEXT}, {LONG_TEXT})"
    );
    let source = started(&sql, &json!({ "tombstones.on.delete": "false" }));
    let mut topic = source.topic("db.public.t");
    let before = rows(&mut topic, 1);
    source.stop();
    for change in ["UPDATE t SET id = 2", "ALTER TABLE t DROP a", "INSERT INTO t VALUES (3, 'short')"] {
        source.server.query(change);
    }
    source.resume();
    let after = rows(&mut topic, 3);
    assert_eq!((&after[1]["id"], &after[1]["b"]), (&json!(2), &before[0]["b"]));
    assert_eq!(after[2], json!({ "id": 3, "b": "short" }));
}

#[test]
fn a_table_is_described_only_once_its_migration_is_visible() {
    let mut source = started("CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL)", &json!({}));
    // A commit that waits for a standby is in the WAL, but not yet visible.
    source.stop();
    source.server.settings.push("synchronous_standby_names=absent".to_owned());
    source.server.restart();
    source.resume();
    source.wait_for_changes();
    let port = source.server.port();
    let migration = std::thread::spawn(move || {
        psql(port, "postgres", "ALTER TABLE t ALTER n DROP NOT NULL; INSERT INTO t VALUES (1, NULL)")
    });
    let waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    wait_for_rows(&source.connect, &source.server, &format!("SELECT count(*) {waiting}"), "1");
    source.server.query(&format!("SELECT pg_sleep(0.3), pg_cancel_backend(pid) {waiting}"));
    migration.join().unwrap().unwrap();
    assert_eq!(rows(&mut source.topic("db.public.t"), 1), json!([{ "id": 1, "n": null }]));
}

#[test]
fn a_migration_runs_while_changes_catch_up_with_a_snapshot() {
    let source = Source::start(&format!(
        "CREATE TABLE a (id int PRIMARY KEY, v text); INSERT INTO a VALUES (0, {LONG_TEXT}); {TABLE};
         CREATE PUBLICATION dbz_publication FOR ALL TABLES"
    ));
    // With a slot but no offset, the changes come before the snapshot. Each of these is reselected.
    source.server.query("SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')");
    source.server.query("DO 'BEGIN FOR i IN 1..2000 LOOP UPDATE a SET id = i; COMMIT; END LOOP; END'");
    source.create(&json!({ "max.batch.size": "10" }));
    source.topic("db.public.a").next(1);
    source.server.query("SET lock_timeout = '30s'; ALTER TABLE a ADD n int");
    assert_eq!(source.topic("db.public.t").next(3)[2].key["id"], 3);
}

#[test]
fn a_snapshot_with_privileges_on_a_parent_table_includes_its_children() {
    let source = Source::start(
        "CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child () INHERITS (parent); INSERT INTO child VALUES (1);
         CREATE PUBLICATION dbz_publication FOR TABLE ONLY parent;
         CREATE ROLE ann LOGIN REPLICATION; GRANT SELECT ON parent TO ann",
    );
    source.create(&json!({ "database.user": "ann", "table.include.list": "public.parent" }));
    source.wait_for_changes();
    source.server.query("INSERT INTO parent VALUES (2)");
    assert_eq!(source.topic("db.public.parent").next(1)[0].key["id"], 1);
}
