//! Validation and preview of the Postgres source against a live database, before the connector runs.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use crate::postgres_source::Source;

#[test]
fn all_problems_are_reported_together_with_sql_fixes() {
    let source = Source::start(
        "CREATE ROLE reader LOGIN; CREATE TABLE \"Logs\" (line text); INSERT INTO \"Logs\" VALUES ('a');
         UPDATE \"Logs\" SET line = 'b'",
    );
    source.server.query("SELECT pg_create_logical_replication_slot('taken', 'test_decoding')");
    let config = source.config(&json!({ "database.user": "reader", "slot.name": "taken" }));
    let (status, body) = source.connect.ask("PUT", "/connectors/db/config", Some(&config));
    let message = body["message"].as_str().unwrap();
    assert_eq!(status, 400, "{message}");
    for part in [
        "ALTER ROLE \"reader\" REPLICATION;",
        "SELECT pg_drop_replication_slot('taken');",
        "CREATE PUBLICATION \"dbz_publication\" FOR TABLE \"public\".\"Logs\";",
        "GRANT SELECT ON \"public\".\"Logs\" TO \"reader\";",
        "ALTER TABLE \"public\".\"Logs\" REPLICA IDENTITY FULL;",
    ] {
        assert!(message.contains(part), "{part}: {message}");
    }
}

#[test]
fn a_server_without_logical_replication_is_rejected_with_the_wal_level_fix() {
    let mut source = Source::start("SELECT 1");
    source.server.settings.push("wal_level=replica".to_owned());
    source.server.restart();
    let (status, body) = source.connect.ask("PUT", "/connectors/db/config", Some(&source.config(&json!({}))));
    let message = body["message"].as_str().unwrap();
    assert!(status == 400 && message.contains("ALTER SYSTEM SET wal_level = logical;"), "{message}");
}

#[test]
fn connection_errors_are_attributed_to_the_right_key() {
    let source = Source::start("SELECT 1");
    for (key, value) in
        [("database.hostname", "127.0.0.2"), ("database.user", "nobody"), ("database.dbname", "none")]
    {
        let config = source.config(&json!({ "name": "db", key: value }));
        let path = "/connector-plugins/PostgresConnector/config/validate";
        let (status, body) = source.connect.ask("PUT", path, Some(&config));
        assert_eq!(status, 200, "{body}");
        let with_errors =
            body["configs"].as_array().unwrap().iter().filter(|entry| entry["value"]["errors"] != json!([]));
        let names: Vec<&str> = with_errors.map(|entry| entry["value"]["name"].as_str().unwrap()).collect();
        assert_eq!(names, [key], "{body}");
    }
    source.server.query("CREATE ROLE ann LOGIN PASSWORD 'right'");
    source.server.demand_passwords("ann");
    let config = source.config(&json!({ "database.user": "ann", "database.password": "wrong" }));
    let (_, body) = source.connect.ask("PUT", "/connectors/db/config", Some(&config));
    assert!(body["message"].as_str().unwrap().contains("ALTER ROLE \"ann\" PASSWORD"), "{body}");
}

#[test]
fn users_connect_with_passwords_whether_the_server_keeps_them_as_scram_or_as_md5() {
    let source = Source::start("CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1)");
    let rules = source.server.query("SHOW hba_file");
    let rule = "COPY (VALUES ('host all postgres all trust'), ('host all all all md5')) TO";
    source.server.query(&format!("{rule} '{}'; SELECT pg_reload_conf()", rules.trim()));
    for kind in ["md5", "scram-sha-256"] {
        let role = format!("CREATE ROLE \"{kind}\" SUPERUSER LOGIN PASSWORD 'secret'");
        source.server.query(&format!("SET password_encryption = '{kind}'; {role}"));
        let config = source.config(&json!({
            "database.user": kind, "database.password": "secret", "topic.prefix": kind,
            "slot.name": kind.replace('-', "_"),
        }));
        source.connect.create(kind, &config);
        assert_eq!(source.topic(&format!("{kind}.public.items")).next(1)[0].key["id"], 1);
    }
}

#[test]
fn unmatched_patterns_suggest_similar_names() {
    let source = Source::start("CREATE TABLE people (id int PRIMARY KEY, mail text)");
    let config = source.config(&json!({
        "table.include.list": "public.poeple,public.people", "column.mask.with.3.chars": "public.people.email",
    }));
    let (status, body) = source.connect.ask("PUT", "/connectors/db/config", Some(&config));
    let message = body["message"].as_str().unwrap();
    assert_eq!(status, 400, "{message}");
    for part in [
        "The database has no table public.poeple. Did you mean public.people?",
        "The database has no column public.people.email. Did you mean public.people.mail?",
    ] {
        assert!(message.contains(part), "{part}: {message}");
    }
}

#[test]
fn a_preview_shows_the_first_rows_of_each_table_and_leaves_nothing_behind() {
    let source = Source::start(
        "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1);
         CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b SELECT generate_series(2, 1000)",
    );
    let config = source.config(&json!({ "name": "db" }));
    let path = "/connector-plugins/PostgresConnector/config/preview?limit=3";
    let (status, body) = source.connect.ask("PUT", path, Some(&config));
    assert_eq!(status, 200, "{body}");
    let shown = |record: &Json| format!("{} {}", record["topic"], record["value"]["after"]["id"]);
    let shown: Vec<String> = body.as_array().unwrap().iter().map(shown).collect();
    assert_eq!(shown, ["\"db.public.a\" 1", "\"db.public.b\" 2", "\"db.public.b\" 3"]);
    let left = "SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots)";
    assert_eq!(source.server.query(left).trim(), "0");
    // The server updates its statistics when the session ends.
    let read = eventually(|| {
        let read = source.server.query("SELECT seq_tup_read FROM pg_stat_user_tables WHERE relname = 'b'");
        if read.trim() == "0" { Err("no row was read".to_owned()) } else { Ok(read) }
    });
    assert_eq!(read.trim(), "3");
}
