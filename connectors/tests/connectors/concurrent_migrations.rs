//! The Postgres source starts or resumes while a migration or another transaction is open.

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use crate::postgres_server::psql;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TABLES: &str = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1);
    CREATE SCHEMA old; CREATE TABLE old.u (id int PRIMARY KEY)";
const PUBLICATION_WAITS: &str = "NOT granted AND mode = 'ShareUpdateExclusiveLock'";

/// Returns a statement that waits until a row of `pg_locks` meets a condition, or until none does.
fn wait_for_lock(condition: &str, exists: bool) -> String {
    format!(
        "SET statement_timeout = '300s'; DO $$ BEGIN WHILE EXISTS (SELECT FROM pg_locks WHERE {condition}) <> {exists} LOOP
           PERFORM pg_sleep(0.02); END LOOP; END $$"
    )
}

/// Starts a copy while a transaction that locks `old.u` is open, and waits until the copy is equal.
fn copy_during(transaction: &str, keys: &Json) {
    let source = Source::start(TABLES);
    let port = source.server.port();
    std::thread::scope(|scope| {
        let migration = scope.spawn(|| psql(port, "postgres", transaction));
        source.server.query(&wait_for_lock("relation = 'old.u'::regclass", true));
        let copy = DatabaseCopy::start_on(source, "SELECT", keys);
        wait_until("the migration has committed", || migration.is_finished());
        migration.join().unwrap().unwrap();
        copy.wait_until_equal(&["t"]);
    });
}

#[test]
fn a_source_starts_if_a_table_is_dropped_while_it_creates_the_publication() {
    for migration in ["DROP TABLE old.u", "DROP SCHEMA old CASCADE"] {
        copy_during(&format!("{migration}; {}", wait_for_lock(PUBLICATION_WAITS, true)), &json!({}));
    }
}

#[test]
fn a_source_starts_if_a_table_is_renamed_while_it_sets_the_replica_identity() {
    let transaction = format!("ALTER TABLE old.u RENAME TO w; {}", wait_for_lock("NOT granted", true));
    copy_during(&transaction, &json!({ "replica.identity.autoset.values": "old.*:FULL" }));
}

#[test]
fn a_source_retries_a_statement_that_waits_too_long_for_a_lock() {
    let waits = [true, false].map(|exists| wait_for_lock(PUBLICATION_WAITS, exists));
    copy_during(&format!("LOCK old.u; {}", waits.join("; ")), &json!({}));
}

/// Starts a source whose user has column privileges on `b`, and runs a migration while its snapshot reads `a`.
fn restricted_snapshot_during(migration: &str) -> Source {
    let source = Source::start(
        "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1);
         CREATE TABLE b (id int PRIMARY KEY, v int); INSERT INTO b VALUES (1, 1), (2, 2);
         CREATE PUBLICATION dbz_publication FOR TABLE a, b WHERE (id > 1); CREATE ROLE reader LOGIN REPLICATION;
         GRANT SELECT ON a TO reader; GRANT SELECT (id, v) ON b TO reader",
    );
    let snapshot_waits = wait_for_lock("locktype = 'advisory' AND NOT granted", true);
    let migration = format!("SELECT pg_advisory_xact_lock(7); {snapshot_waits}; {migration}");
    std::thread::scope(|scope| {
        scope.spawn(|| source.server.query(&migration));
        source.server.query(&wait_for_lock("locktype = 'advisory'", true));
        source.create(&json!({
            "database.user": "reader", "snapshot.max.threads": "1",
            "snapshot.select.statement.overrides": "public.a",
            "snapshot.select.statement.overrides.public.a":
                "SELECT * FROM a WHERE pg_advisory_xact_lock_shared(7) IS NOT NULL",
        }));
    });
    source
}

#[test]
fn a_snapshot_with_column_privileges_restarts_if_a_column_is_dropped() {
    let source = restricted_snapshot_during("ALTER TABLE b DROP v");
    source.wait_for_changes();
    assert_eq!(source.topic("db.public.b").next(1)[0].value["after"], json!({ "id": 2 }));
}

#[test]
fn a_snapshot_names_the_missing_privilege_for_a_new_column() {
    let source = restricted_snapshot_during("ALTER TABLE b DROP v, ADD w int");
    source.connect.wait_for_status("db", "FAILED", "permission denied for table b: grant");
}

#[test]
fn a_source_reports_that_its_slot_waits_for_an_open_transaction() {
    let source = Source::start(TABLES);
    let port = source.server.port();
    let transaction = "INSERT INTO t VALUES (2, 2); SELECT pg_sleep(600)";
    std::thread::scope(|scope| {
        scope.spawn(|| psql(port, "postgres", transaction));
        source.server.query(&wait_for_lock("relation = 't'::regclass", true));
        let copy = DatabaseCopy::start_on(source, "SELECT", &json!({}));
        copy.0.connect.wait_for_status("db", "RUNNING", "waits for open transactions");
        copy.0
            .server
            .query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
        copy.wait_until_equal(&["t"]);
    });
}

/// Changes `t` and then `u` while the source is stopped, and calls `check` after its start while `t` is locked.
fn resume_during_a_lock(definition: &str, check: impl FnOnce(&DatabaseCopy)) {
    let sql = format!(
        "{definition}; CREATE TABLE u (id int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)"
    );
    let copy = DatabaseCopy::start_on(Source::start(&sql), "SELECT", &json!({}));
    resume_with_changes(&copy, "INSERT INTO t VALUES (2); INSERT INTO u VALUES (2)", check);
}

fn resume_with_changes(copy: &DatabaseCopy, changes: &str, check: impl FnOnce(&DatabaseCopy)) {
    copy.wait_until_equal(&["t", "u"]);
    let server = &copy.0.server;
    let port = server.port();
    let migration = &format!("{changes}; COMMIT; LOCK t; SELECT pg_sleep(600)");
    std::thread::scope(|scope| {
        copy.0.connect.while_stopped("db", || {
            scope.spawn(|| psql(port, "postgres", migration));
            server.query(&wait_for_lock("relation = 't'::regclass AND mode = 'AccessExclusiveLock'", true));
        });
        check(copy);
        server.query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
    });
    copy.wait_until_equal(&["t", "u"]);
}

#[test]
fn a_lock_on_a_table_with_defaults_does_not_delay_other_tables() {
    resume_during_a_lock("CREATE TABLE t (id serial PRIMARY KEY, v int DEFAULT 7)", |copy| {
        copy.wait_until_equal(&["u"])
    });
}

#[test]
fn the_status_names_a_locked_table_that_the_source_must_read() {
    let definition = "CREATE TABLE t (id int PRIMARY KEY, v int GENERATED ALWAYS AS (id) STORED)";
    resume_during_a_lock(definition, |copy| {
        copy.0.connect.wait_for_status(
            "db",
            "RUNNING",
            "holds a lock and the source must read a changed row of public.t",
        );
    });
}

#[test]
fn the_status_names_a_locked_table_whose_index_the_source_must_read() {
    let definition = "CREATE TABLE t (id int PRIMARY KEY); CREATE UNIQUE INDEX ON t (abs(id))";
    resume_during_a_lock(definition, |copy| {
        copy.0.connect.wait_for_status(
            "db",
            "RUNNING",
            "holds a lock and the source must read the columns of public.t",
        );
    });
}

#[test]
fn a_source_continues_after_a_lock_that_outlasts_its_kafka_transaction() {
    let mut source = Source::start(
        "CREATE TABLE t (id int PRIMARY KEY, v int GENERATED ALWAYS AS (id) STORED); CREATE TABLE u (id int PRIMARY KEY);
         INSERT INTO t VALUES (0); INSERT INTO u VALUES (0)",
    );
    source.connect.properties.insert("exactly.once.source.support".to_owned(), "enabled".to_owned());
    source.connect.restart();
    let keys = json!({ "max.batch.size": "5", "max.queue.size": "10", "producer.override.transaction.timeout.ms": "15000" });
    let copy = DatabaseCopy::start_with_keys(source, "SELECT", keys, json!({}));
    let changes = "INSERT INTO u SELECT generate_series(1, 50); INSERT INTO t SELECT generate_series(1, 200)";
    resume_with_changes(&copy, changes, |copy| {
        copy.0.connect.wait_for_status("db", "RUNNING", "holds a lock")
    });
}
