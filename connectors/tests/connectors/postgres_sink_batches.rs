//! A batch of the Postgres sink has the effect of its records one by one, whatever the table's definition.

use serde_json::{Value as Json, json};

use crate::configs::with;
use crate::postgres_server::PostgresServer;
use crate::postgres_sink::{confluent, wait_for_rows};
use crate::topics::{consume, produce};
use crate::worker::Connect;

/// Returns a sink that upserts and deletes by the column `id`, with a dead letter queue `dead-TOPIC`.
fn upserts(server: &PostgresServer, topic: &str) -> Json {
    confluent(
        server,
        &json!({
            "topics": topic, "insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "id", "delete.enabled": "true",
            "value.converter.schemas.enable": "false", "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": format!("dead-{topic}"), "errors.deadletterqueue.topic.replication.factor": "1",
        }),
    )
}

#[test]
fn constraints_and_triggers_see_the_records_in_order() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    let v = |v: i64| json!({ "v": v });
    let cases = [
        (
            "tree",
            "CREATE TABLE tree (id int PRIMARY KEY, v int REFERENCES tree ON DELETE CASCADE);
             INSERT INTO tree VALUES (1, NULL), (2, NULL), (3, 1), (4, 3), (9, NULL)",
            vec![("8", Json::Null), ("3", v(1)), ("9", Json::Null), ("3", v(2)), ("1", Json::Null)],
            "2|\n3|2\n4|3",
        ),
        (
            "swap",
            "CREATE TABLE swap (id int PRIMARY KEY, v int UNIQUE); INSERT INTO swap VALUES (1, 1), (2, 2)",
            vec![("1", v(3)), ("2", v(1)), ("1", v(2))],
            "1|2\n2|1",
        ),
        (
            "sums",
            "CREATE TABLE sums (id int PRIMARY KEY, v int);
             CREATE FUNCTION add() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.v = old.v + new.v; RETURN new; END';
             CREATE TRIGGER add BEFORE UPDATE ON sums FOR EACH ROW EXECUTE FUNCTION add()",
            vec![("1", v(1)), ("1", v(2)), ("1", v(4))],
            "1|7",
        ),
        (
            "identity",
            "CREATE TABLE identity (id int PRIMARY KEY, v int, n int GENERATED ALWAYS AS IDENTITY)",
            vec![("1", json!({ "v": 1, "n": 7 })), ("1", json!({ "v": 2, "n": 7 }))],
            "1|2|7",
        ),
        (
            "replayed",
            "CREATE TABLE replayed (id int PRIMARY KEY, v int, long text NOT NULL); INSERT INTO replayed VALUES (2, 0, 'kept')",
            ["1", "2"].map(|id| (id, json!({ "v": 1, "long": "__debezium_unavailable_value" }))).to_vec(),
            "2|1|kept",
        ),
        (
            "flat",
            "CREATE TABLE flat (id int PRIMARY KEY, op text, source text, after text)",
            vec![("1", json!({ "op": "d", "source": "web", "after": "x" }))],
            "1|d|web|x",
        ),
    ];
    for (table, sql, records, expected) in cases {
        server.query(sql);
        produce(&connect, table, &records);
        connect.create(table, &with(upserts(&server, table), json!({ "errors.tolerance": "none" })));
        wait_for_rows(&connect, &server, &format!("SELECT * FROM {table} ORDER BY id"), expected);
    }
}

#[test]
fn a_domain_or_a_policy_refuses_only_the_offending_record() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query(
        "CREATE DOMAIN code AS varchar(5); CREATE TABLE codes (id int PRIMARY KEY, v code);
         CREATE TABLE secured (id int PRIMARY KEY, v text); ALTER TABLE secured ENABLE ROW LEVEL SECURITY;
         CREATE POLICY short ON secured USING (length(v) < 6);
         CREATE ROLE ann LOGIN; GRANT ALL ON codes, secured TO ann; GRANT CREATE ON SCHEMA public TO ann",
    );
    for table in ["codes", "secured"] {
        produce(
            &connect,
            table,
            &[("1", "a"), ("2", "abcdefghij"), ("3", "c")].map(|(id, v)| (id, json!({ "v": v }))),
        );
        connect.create(table, &with(upserts(&server, table), json!({ "connection.user": "ann" })));
        wait_for_rows(&connect, &server, &format!("SELECT * FROM {table} ORDER BY id"), "1|a\n3|c");
        assert_eq!(consume(&connect, &format!("dead-{table}"), 1)[0].key, "2");
    }
}

#[test]
fn a_batch_that_exceeds_the_statement_timeout_is_split() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query(
        "CREATE TABLE slow (id int PRIMARY KEY, v int CHECK (pg_sleep(0.02)::text = ''));
         ALTER DATABASE postgres SET statement_timeout = '1s'",
    );
    let ids: Vec<String> = (0..80).map(|id| id.to_string()).collect();
    produce(&connect, "slow", &ids.iter().map(|id| (id.as_str(), json!({ "v": 1 }))).collect::<Vec<_>>());
    connect.create("slow", &upserts(&server, "slow"));
    wait_for_rows(&connect, &server, "SELECT count(*) FROM slow", "80");
}

#[test]
fn the_url_can_turn_off_named_statements_for_a_pooler() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE FUNCTION has_named() RETURNS bool LANGUAGE sql AS 'SELECT count(*) > 0 FROM pg_prepared_statements'");
    // `sslmode` also overrides `ssl`, in either order: the server has no TLS.
    for (table, parameters, expected) in [
        ("direct", "ssl=true&sslmode=prefer", "t"),
        ("pooled", "sslmode=prefer&ssl=true&prepareThreshold=0", "f"),
    ] {
        server.query(&format!(
            "CREATE TABLE {table} (id int PRIMARY KEY, v int, named bool DEFAULT has_named())"
        ));
        produce(&connect, table, &[("1", json!({ "v": 1 }))]);
        let url = format!("jdbc:postgresql://127.0.0.1:{}/postgres?{parameters}", server.port());
        connect.create(table, &with(upserts(&server, table), json!({ "connection.url": url })));
        wait_for_rows(&connect, &server, &format!("SELECT named FROM {table}"), expected);
    }
}

#[test]
fn dots_and_quotes_in_a_source_table_stay_in_the_name() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query(r#"CREATE TABLE "other.v2" (id int); CREATE TABLE "a""b" (id int)"#);
    let event = |table: &str| ("", json!({ "op": "c", "after": { "id": 1 }, "source": { "table": table } }));
    produce(&connect, "events", &[event("other.v2"), event("a\"b")]);
    let sink = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.username": "postgres", "topics": "events",
        "collection.name.format": "${source.table}", "value.converter.schemas.enable": "false",
    });
    connect.create("events", &confluent(&server, &sink));
    wait_for_rows(&connect, &server, r#"TABLE "other.v2" UNION ALL TABLE "a""b""#, "1\n1");
}

#[test]
fn a_tombstone_without_its_delete_event_finds_the_source_table() {
    let mut connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY)");
    let event =
        |table: &str, id: i32| json!({ "op": "c", "after": { "id": id }, "source": { "table": table } });
    let keys = [r#"{"id":1}"#, r#"{"id":2}"#, r#"{"id":3}"#];
    produce(
        &connect,
        "events",
        &[(keys[0], event("a", 1)), (keys[1], event("a", 2)), (keys[2], event("a", 3))],
    );
    connect.send("events", &[(keys[0], "")]);
    let sink = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.username": "postgres", "topics": "events",
        "collection.name.format": "${source.table}", "value.converter.schemas.enable": "false",
        "key.converter": "JsonConverter", "key.converter.schemas.enable": "false",
        "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true",
    });
    connect.create("events", &confluent(&server, &sink));
    wait_for_rows(&connect, &server, "TABLE a ORDER BY 1", "2\n3");

    connect.restart();
    connect.send("events", &[(keys[1], "")]);
    wait_for_rows(&connect, &server, "TABLE a", "3");

    // The tombstone of another table leaves this one alone.
    let deleted = json!({ "op": "d", "before": { "id": 3 }, "after": null, "source": { "table": "b" } });
    produce(&connect, "events", &[(keys[2], deleted)]);
    connect.send("events", &[(keys[2], "")]);
    produce(&connect, "events", &[(keys[0], event("a", 1))]);
    wait_for_rows(&connect, &server, "TABLE a ORDER BY 1", "1\n3");
}

#[test]
fn a_tombstone_in_a_routed_topic_finds_its_table_by_the_key_schema() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)");
    server.query("CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (1), (2)");
    let key = |table: &str, id: i32| {
        let fields = json!([{ "type": "int32", "field": "id" }]);
        let schema = json!({ "type": "struct", "name": format!("db.public.{table}.Key"), "fields": fields });
        json!({ "schema": schema, "payload": { "id": id } }).to_string()
    };
    connect.broker.create_topic("events", 1);
    connect.send("events", &[(&key("missing", 1), ""), (&key("a", 1), ""), (&key("b", 2), "")]);
    let sink = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.username": "postgres", "topics": "events",
        "collection.name.format": "${source.schema}.${source.table}",
        "key.converter": "JsonConverter", "key.converter.schemas.enable": "true",
        "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true",
    });
    connect.create("events", &confluent(&server, &sink));
    wait_for_rows(&connect, &server, "TABLE a UNION ALL TABLE b", "2\n1");
}

#[test]
fn keys_of_a_batch_are_compared_by_the_database() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE SCHEMA ext; CREATE EXTENSION citext SCHEMA ext");
    server.query(
        "CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    );
    let spellings = [
        ("uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"),
        ("ext.citext", "ada", "ADA"),
        ("text COLLATE caseless", "ada", "ADA"),
        ("numeric", "1.5", "1.50"),
        ("float8", "0", "-0"),
        ("int", "7", "07"),
        ("char(4)", "ab", "ab "),
        ("timestamptz", "2026-01-01T12:00:00Z", "2026-01-01T13:00:00+01:00"),
        ("inet", "::1", "0::1"),
        ("citext", "ada", "ADA"),
    ];
    let row = |v: i64| json!({ "v": v });
    for (number, (kind, first, second)) in spellings.into_iter().enumerate() {
        if kind == "citext" {
            // The operators of the type are now in the `search_path`.
            server.query("ALTER EXTENSION citext SET SCHEMA public");
        }
        let histories = [
            ("kept", vec![(first, row(1)), (second, Json::Null), (first, row(2))], "2"),
            ("updated", vec![(first, row(1)), (second, row(2)), (first, row(3))], "3"),
            ("deleted", vec![(first, Json::Null), (second, row(1)), (first, Json::Null)], ""),
        ];
        for (name, records, expected) in histories {
            let table = format!("{name}{number}");
            server.query(&format!("CREATE TABLE {table} (id {kind} PRIMARY KEY, v int); INSERT INTO {table} VALUES ('{first}', 0)"));
            produce(&connect, &table, &records);
            connect.create(&table, &upserts(&server, &table));
            wait_for_rows(&connect, &server, &format!("SELECT v FROM {table}"), expected);
        }
    }
}
