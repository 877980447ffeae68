//! Database set-ups that would lose changes or block the application's writes are rejected, or reported with
//! a fix.

use serde_json::{Value as Json, json};

use crate::postgres_source::Source;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL UNIQUE)";
const PARTITIONED: &str =
    "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE t1 PARTITION OF t DEFAULT";
const PUBLICATION: &str = "CREATE PUBLICATION dbz_publication";

/// Runs SQL in a new database, and returns the errors and the warnings of `validate` for it.
fn validate(source: &Source, sql: &str, more: &Json) -> [String; 2] {
    source.server.query("DROP DATABASE IF EXISTS checked WITH (FORCE)");
    source.server.query("CREATE DATABASE checked");
    source.server.psql_in("checked", sql).unwrap();
    let mut config = source.config(more);
    config["name"] = "db".into();
    config["database.dbname"] = "checked".into();
    let (_, body) =
        source.connect.ask("PUT", "/connector-plugins/PostgresConnector/config/validate", Some(&config));
    let lines = |list: &Json| {
        list.as_array()
            .into_iter()
            .flatten()
            .map(|line| format!("{}\n", line.as_str().unwrap()))
            .collect::<String>()
    };
    [
        body["configs"].as_array().unwrap().iter().map(|key| lines(&key["value"]["errors"])).collect(),
        lines(&body["warnings"]),
    ]
}

#[test]
fn setups_that_lose_changes_or_block_writes_are_refused() {
    let source = Source::start(
        "CREATE ROLE ann LOGIN REPLICATION; SELECT pg_create_physical_replication_slot('physical')",
    );
    source.server.query("SELECT pg_create_logical_replication_slot('elsewhere', 'pgoutput')");
    let none = json!({});
    let only_t = json!({ "table.include.list": "public.t" });
    let full = |table: &str| format!(r#"ALTER TABLE "public"."{table}" REPLICA IDENTITY FULL;"#);
    let changed = "INSERT INTO t VALUES (1); UPDATE t SET id = 2; SELECT pg_stat_force_next_flush()";
    for (sql, more, expected) in [
        (PARTITIONED.to_owned(), &only_t, "set publish.via.partition.root=true"),
        (
            format!("{PARTITIONED}; {PUBLICATION} FOR ALL TABLES"),
            &json!({ "table.include.list": "public.t", "publish.via.partition.root": "true" }),
            "SET (publish_via_partition_root = true);",
        ),
        (format!("{TABLE}; {PUBLICATION}"), &only_t, r#"ADD TABLE "public"."t";"#),
        (
            format!(
                "{TABLE}; {PUBLICATION} FOR TABLE t; GRANT SELECT ON t TO ann; ALTER TABLE t ENABLE ROW LEVEL SECURITY"
            ),
            &json!({ "database.user": "ann" }),
            r#"ALTER ROLE "ann" BYPASSRLS;"#,
        ),
        (
            format!("{TABLE}; {PUBLICATION} FOR TABLE t; GRANT SELECT (id) ON t TO ann"),
            &json!({ "database.user": "ann" }),
            "GRANT SELECT ON",
        ),
        (
            format!("{TABLE}; ALTER TABLE t REPLICA IDENTITY USING INDEX t_v_key"),
            &none,
            "REPLICA IDENTITY DEFAULT;",
        ),
        (format!("CREATE TABLE t (id int PRIMARY KEY DEFERRABLE); {changed}"), &none, &full("t")),
        (format!("{}; {changed}", PARTITIONED.replace(" PRIMARY KEY", "")), &none, &full("t1")),
        (format!("{TABLE}; CREATE TABLE other (id int)"), &only_t, &full("other")),
        (
            r#"CREATE TABLE "订单" (id int PRIMARY KEY); CREATE TABLE "客户" (id int PRIMARY KEY)"#
                .to_owned(),
            &none,
            "share the topic db.public.__",
        ),
        (TABLE.to_owned(), &json!({ "publication.name": "p".repeat(70) }), "more than 63 bytes"),
        (TABLE.to_owned(), &json!({ "slot.name": "physical" }), "was created for physical replication"),
        (TABLE.to_owned(), &json!({ "slot.name": "elsewhere" }), "was created for database postgres"),
        (TABLE.to_owned(), &json!({ "table.include.list": "t" }), "Name each as SCHEMA.TABLE"),
        (
            TABLE.to_owned(),
            &json!({ "post.processors": "a", "post.processors.a.type": "my.Own" }),
            "Unknown post processor my.Own",
        ),
        (
            TABLE.to_owned(),
            &json!({ "database.password": "postgres", "transforms": "a", "transforms.a.type": "postgresql.Own$Value" }),
            "Unknown transform postgresql.Own$Value: GET",
        ),
    ] {
        let [errors, _] = validate(&source, &sql, more);
        assert!(errors.contains(expected), "{sql} with {more}: {errors}");
    }
    // Only Postgres 18 blocks the updates of such a table.
    let generated = "CREATE TABLE t (id int PRIMARY KEY, g int GENERATED ALWAYS AS (id) STORED); ALTER TABLE t REPLICA IDENTITY FULL";
    let [errors, _] = validate(&source, generated, &none);
    let update =
        source.server.psql_in("checked", &format!("{PUBLICATION} FOR ALL TABLES; UPDATE t SET id = 1"));
    assert_eq!(errors.contains("stored generated column"), update.is_err(), "{errors} {update:?}");
}

#[test]
fn defaults_that_lose_data_are_reported_until_the_remedy_is_applied() {
    let source = Source::start("SELECT");
    let reselect = json!({ "post.processors": "reselector" });
    for (column, expected, remedy) in [
        ("v int", "TRUNCATE is not captured", json!({ "skipped.operations": "none" })),
        ("v int", "TRUNCATE is not captured", json!({ "tidemill.drift.action": "repair" })),
        (
            "v text",
            "replica.identity.autoset.values",
            json!({ "replica.identity.autoset.values": ".*:FULL" }),
        ),
        ("v text", "see a placeholder", reselect),
        ("v interval", "interval.handling.mode=string", json!({ "interval.handling.mode": "string" })),
        ("v numeric", "decimal.handling.mode=string", json!({ "decimal.handling.mode": "string" })),
        ("v tsquery", "include.unknown.datatypes=true", json!({ "include.unknown.datatypes": "true" })),
        ("v int GENERATED ALWAYS AS (id) STORED", "go stale", json!({ "column.exclude.list": "public.t.v" })),
    ] {
        let table = format!("CREATE TABLE t (id int PRIMARY KEY, {column})");
        for (more, is_reported) in [(json!({}), true), (remedy, false)] {
            let [errors, warnings] = validate(&source, &table, &more);
            assert!(
                errors.is_empty() && warnings.contains(expected) == is_reported,
                "{column} with {more}: {errors}{warnings}"
            );
        }
    }
}

#[test]
fn risks_and_keys_without_effect_are_reported() {
    let source = Source::start(TABLE);
    for (sql, more, expected) in [
        ("CREATE TABLE log (line text)", json!({}), "would forbid updates and deletes"),
        (&format!("{TABLE}; {PUBLICATION}"), json!({}), "not in the publication"),
        (
            &format!("{TABLE}; {PUBLICATION} FOR TABLE t WITH (publish = 'insert')"),
            json!({}),
            "omits inserts, updates or deletes",
        ),
        (TABLE, json!({ "message.key.columns": "public.t:v" }), "a delete has no key"),
        (
            TABLE,
            json!({ "table.include.list": "public.t,sales.*" }),
            "sales.* in table.include.list matches no table",
        ),
        (TABLE, json!({ "column.exlude.list": "public.t.v" }), "did you mean column.exclude.list?"),
        (
            TABLE,
            json!({
                "snapshot.select.statement.overrides": "public.T",
                "snapshot.select.statement.overrides.public.T": "SELECT * FROM t WHERE id > 5",
            }),
            "public.T in snapshot.select.statement.overrides is not a table of the database",
        ),
        (TABLE, json!({ "read.only": "true" }), "read.only has no effect"),
    ] {
        let [errors, warnings] = validate(&source, sql, &more);
        assert!(errors.is_empty() && warnings.contains(expected), "{sql} with {more}: {errors}{warnings}");
    }
    assert_eq!(validate(&source, TABLE, &json!({ "skipped.operations": "t" })), ["", ""]);
    // Creating a connector reports the same, also if the request begins with a byte order mark.
    let (status, body) = source.connect.ask_with_text(
        "PUT",
        "/connectors/db/config",
        &format!("\u{feff}{}", source.config(&json!({}))),
    );
    assert!(status == 201 && body["warnings"].to_string().contains("TRUNCATE is not captured"), "{body}");
}

#[test]
fn a_running_connector_with_a_long_prefix_can_be_updated() {
    let source = Source::start(TABLE);
    let more = json!({ "topic.prefix": "p".repeat(56) });
    source.create(&more);
    source.wait_for_changes();
    let (status, body) = source.connect.ask("PUT", "/connectors/db/config", Some(&source.config(&more)));
    assert_eq!(status, 200, "{body}");
}

#[test]
fn passwords_are_normalised_as_the_server_does() {
    let source = Source::start(&format!(
        "{TABLE}; INSERT INTO t VALUES (1, 1); CREATE ROLE ann SUPERUSER LOGIN PASSWORD 'm²-test'"
    ));
    source.server.demand_passwords("ann");
    let [errors, _] =
        validate(&source, TABLE, &json!({ "database.user": "ann", "database.password": "pass🙂" }));
    assert!(errors.contains("SASLprep"), "{errors}");
    source.create(&json!({ "database.user": "ann", "database.password": "m²-test" }));
    source.wait_for_changes();
    assert_eq!(source.topic("db.public.t").next(1)[0].key["id"], 1);
}
