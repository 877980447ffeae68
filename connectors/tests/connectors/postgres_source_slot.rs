//! The replication slot of the Postgres source: WAL retention, and recovery when the slot or publication is
//! lost.

use serde_json::{Value as Json, json};
use tidemill_testkit::{eventually, wait_until};

use crate::postgres_server::psql;
use crate::postgres_source::Source;

const PEOPLE: &str = "CREATE TABLE people (id serial PRIMARY KEY, name text)";

/// Starts a connector without an initial snapshot.
fn streaming(sql: &str, more: &Json) -> Source {
    let source = Source::start(sql);
    let mut config = json!({ "snapshot.mode": "no_data" });
    config.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    source.create(&config);
    source.wait_for_changes();
    source
}

fn wait_for_confirmation(source: &Source) {
    let written = source.server.query("SELECT pg_current_wal_lsn()");
    eventually(|| {
        let sql = format!(
            "SELECT confirmed_flush_lsn, confirmed_flush_lsn >= '{}' FROM pg_replication_slots",
            written.trim()
        );
        let slot = source.server.query(&sql);
        let is_confirmed = slot.trim().ends_with('t');
        if is_confirmed { Ok(()) } else { Err(format!("{slot} of {written}; {}", source.status())) }
    });
}

#[test]
fn an_idle_connector_advances_its_slot() {
    let source =
        streaming("CREATE TABLE busy (id int PRIMARY KEY)", &json!({ "table.exclude.list": "public.busy" }));
    source.server.query("INSERT INTO busy SELECT generate_series(1, 10000)");
    wait_for_confirmation(&source);
    // The whole database may be idle while another one is not.
    source.server.query("CREATE DATABASE other");
    source.server.psql_in("other", "CREATE TABLE busy AS SELECT generate_series(1, 10000)").unwrap();
    wait_for_confirmation(&source);
    // The confirmed LSN never exceeds the committed source offset.
    let confirmed =
        source.server.query("SELECT (confirmed_flush_lsn - '0/0'::pg_lsn)::int8 FROM pg_replication_slots");
    let stored =
        source.connect.get("/connectors/db/offsets")["offsets"][0]["offset"]["lsn"].as_u64().unwrap();
    assert!(confirmed.trim().parse::<u64>().unwrap() <= stored, "{confirmed} > {stored}");
}

#[test]
fn excessive_slot_lag_fails_the_task_if_configured() {
    let limit = json!({ "slot.lag.max.bytes": "2000000", "slot.lag.action": "fail" });
    let source = streaming(PEOPLE, &limit);
    source.server.query("INSERT INTO people (name) SELECT repeat('x', 1000) FROM generate_series(1, 10000)");
    let trace = source.failure();
    assert!(trace.contains("more than slot.lag.max.bytes=2000000"), "{trace}");
    assert!(trace.contains("SELECT pg_drop_replication_slot('debezium')"), "{trace}");
}

#[test]
fn a_dropped_slot_fails_the_task_with_recovery_steps() {
    let source = streaming(PEOPLE, &json!({}));
    source.stop();
    source.server.query("SELECT pg_drop_replication_slot('debezium')");
    source.resume();
    let trace = source.failure();
    assert!(trace.starts_with("the replication slot no longer exists"), "{trace}");
    assert!(trace.contains("delete its offsets"), "{trace}");
}

#[test]
fn an_invalidated_slot_fails_the_task_or_triggers_a_snapshot() {
    let source = streaming(PEOPLE, &json!({}));
    source.server.query("INSERT INTO people (name) VALUES ('before')");
    source.topic("db.public.people").next(1);
    source.stop();
    source.server.query("ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'");
    source.server.query("SELECT pg_reload_conf()");
    for _ in 0..6 {
        source.server.query("INSERT INTO people (name) VALUES ('missed')");
        source.server.query("SELECT pg_switch_wal()");
    }
    source.server.query("CHECKPOINT");
    assert_eq!(source.server.query("SELECT wal_status FROM pg_replication_slots").trim(), "lost");
    source.resume();
    let trace = source.failure();
    assert!(
        trace.starts_with("the replication slot was invalidated because the server removed WAL"),
        "{trace}"
    );
    assert!(trace.contains("Raise max_slot_wal_keep_size"), "{trace}");
    let config = source.config(&json!({ "snapshot.mode": "when_needed" }));
    assert_eq!(source.connect.ask("PUT", "/connectors/db/config", Some(&config)).0, 200);
    let records = source.topic("db.public.people").next(8);
    let operations: Vec<&Json> = records.iter().map(|entry| &entry.value["op"]).collect();
    assert_eq!(operations, [&["c"][..], &["r"; 7]].concat());
}

#[test]
fn a_dropped_publication_fails_the_task_with_recovery_steps() {
    let source = streaming(PEOPLE, &json!({}));
    source.server.query("DROP PUBLICATION dbz_publication");
    source.server.query("INSERT INTO people (name) VALUES ('unpublished')");
    let trace = source.failure();
    let is_skipping =
        source.server.query("SELECT current_setting('server_version_num')::int >= 180000").trim() == "t";
    let (cause, remedy) = if is_skipping {
        ("the publication was dropped, and the server skips", "delete its offsets")
    } else {
        (
            "the publication did not exist when the next changes were made",
            "Restart the task, which creates the publication dbz_publication",
        )
    };
    assert!(trace.starts_with(cause) && trace.contains(remedy), "{trace}");
}

#[test]
fn a_terminated_replication_session_reconnects_without_a_gap() {
    let source = streaming(PEOPLE, &json!({}));
    for name in ["one", "two"] {
        source.server.query("SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots");
        source.server.query(&format!("INSERT INTO people (name) VALUES ('{name}')"));
        source.topic("db.public.people").until(|entry| entry.value["after"]["name"] == name);
    }
    let records = source.topic("db.public.people").next(2);
    assert!(records.iter().map(|entry| entry.key["id"].as_u64().unwrap()).eq(1..=2), "{records:?}");
}

/// Resumes the stopped connector, and restarts its task while an open transaction delays the creation of a slot.
fn restart_during_slot_creation(source: &Source) {
    let has_session = |condition: &str| {
        source.server.query(&format!("SELECT count(*) FROM pg_stat_activity WHERE {condition}")).trim() != "0"
    };
    let port = source.server.port();
    // The thread ends with the server, so a failed test does not wait for it.
    std::thread::spawn(move || psql(port, "postgres", "SELECT txid_current(), pg_sleep(600)"));
    wait_until("the transaction is open", || {
        has_session("wait_event = 'PgSleep' AND backend_xid IS NOT NULL")
    });
    source.resume();
    wait_until("the slot waits", || has_session("wait_event = 'transactionid'"));
    assert_eq!(source.connect.ask("POST", "/connectors/db/tasks/0/restart", None).0, 204);
    wait_until("the new task waits", || source.status().to_string().contains("another session"));
    source.server.query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
}

#[test]
fn a_restarted_task_waits_for_the_temporary_slot_of_its_predecessor() {
    let source = streaming(&format!("{PEOPLE}; INSERT INTO people VALUES (1)"), &json!({}));
    source.stop();
    source.connect.update("db", &json!({ "snapshot.mode": "always" }));
    restart_during_slot_creation(&source);
    assert_eq!(source.topic("db.public.people").next(1)[0].value["after"]["id"], 1);
}

#[test]
fn a_restart_during_the_replacement_of_a_lost_slot_does_not_skip_the_snapshot() {
    let source = streaming(PEOPLE, &json!({ "snapshot.mode": "when_needed" }));
    source.stop();
    source.server.query("SELECT pg_drop_replication_slot('debezium')");
    source.server.query("INSERT INTO people VALUES (1)");
    restart_during_slot_creation(&source);
    source.wait_for_changes();
    source.server.query("INSERT INTO people VALUES (2)");
    assert_eq!(source.topic("db.public.people").next(1)[0].value["after"]["id"], 1);
}

#[test]
fn a_physical_slot_with_the_configured_name_fails_the_task() {
    let source = streaming(PEOPLE, &json!({ "snapshot.mode": "when_needed" }));
    source.stop();
    source.server.query(
        "SELECT pg_drop_replication_slot('debezium'), pg_create_physical_replication_slot('debezium')",
    );
    source.resume();
    source.connect.wait_for_status("db", "FAILED", "is a physical slot");
}
