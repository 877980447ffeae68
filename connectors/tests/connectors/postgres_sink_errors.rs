//! The Postgres sink: records that the database rejects, and invalid configurations.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use crate::postgres_server::PostgresServer;
use crate::postgres_sink::{confluent, wait_for_rows};
use crate::worker::Connect;

#[test]
fn records_that_cannot_be_written_go_to_the_dead_letter_queue_and_all_others_arrive_once() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE numbers (n int NOT NULL CHECK (n <> 13), note varchar(5))");
    let number = |n: i32| match n {
        // The database rejects the first two; the third has a field without a column.
        13 => r#"{"n":13}"#.to_owned(),
        40 => r#"{"n":40,"note":"too long"}"#.to_owned(),
        77 => r#"{"n":77,"other":1}"#.to_owned(),
        _ => format!(r#"{{"n":{n},"note":"{n}"}}"#),
    };
    let values: Vec<String> = (0..100).map(number).collect();
    let records: Vec<(&str, &str)> = values.iter().map(|value| ("", value.as_str())).collect();
    connect.send("numbers", &records);
    let config = json!({
        "topics": "numbers", "value.converter.schemas.enable": "false", "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1",
        "errors.deadletterqueue.context.headers.enable": "true",
    });
    connect.create("numbers", &confluent(&server, &config));
    wait_for_rows(&connect, &server, "SELECT count(*), count(DISTINCT n), sum(n) FROM numbers", "97|97|4820");
    let offset = r#"SELECT "offset" FROM __connect_offsets"#;
    wait_for_rows(&connect, &server, offset, "100");
    let dead = json!({ "connector.class": "FileStreamSink", "file": "dead.txt", "topics": "dead" });
    connect.create("dead", &dead);
    let expected = [13, 40, 77].map(|n| format!("{}\n", number(n)));
    connect.wait_for_text("dead.txt", &expected.concat());
}

/// Waits until a task has failed, and returns its trace.
pub(crate) fn failure(connect: &Connect, name: &str) -> String {
    eventually(|| {
        let task = connect.get(&format!("/connectors/{name}/tasks/0/status"));
        let trace = task["trace"].as_str().filter(|_| task["state"] == "FAILED");
        trace.map(str::to_owned).ok_or_else(|| task.to_string())
    })
}

#[test]
fn a_task_failure_names_the_record_the_cause_and_the_fix() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE a (n int PRIMARY KEY); CREATE TABLE b (n int)");
    let trace = |name: &str| failure(&connect, name);
    let config = |topic: &str| {
        confluent(&server, &json!({ "topics": topic, "value.converter.schemas.enable": "false" }))
    };
    connect.send("a", &[("", r#"{"n":1}"#), ("", r#"{"n":1}"#)]);
    connect.create("a", &config("a"));
    let expected = "table \"a\": duplicate key value violates unique constraint \"a_pkey\": Key (n)=(1) already exists.; therefore: \
                    cannot write the record of a-0 at offset 1";
    assert_eq!(trace("a"), expected);
    // The preceding record was written.
    assert_eq!(server.query("SELECT n FROM a"), "1\n");
    connect.send("b", &[("", r#"{"n":1,"m":2}"#)]);
    connect.create("b", &config("b"));
    assert!(
        trace("b").starts_with("table \"b\" has no column m: add it, set auto.evolve=true"),
        "{}",
        trace("b")
    );
    let mut created = config("c");
    created["auto.create"] = "true".into();
    connect.send("c", &[("", r#"{"n":1}"#)]);
    connect.create("c", &created);
    assert!(
        trace("c").contains("send records with schemas (for JSON, set value.converter.schemas.enable=true)"),
        "{}",
        trace("c")
    );
}

/// Returns incompressible text.
fn noise(length: usize) -> String {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    let states = std::iter::successors(Some(1), next);
    states.take(length).map(|state| char::from(b'a' + u8::try_from((state >> 33) % 26).unwrap())).collect()
}

#[test]
fn invalid_values_are_reported_with_their_field_and_a_fix() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query(
        "CREATE TABLE items (id int, note text, data jsonb); CREATE INDEX ON items (note);
         CREATE ROLE bob LOGIN; GRANT INSERT ON items TO bob",
    );
    let giant = format!(r#"{{"note":"{}"}}"#, noise(100_000));
    for (name, record, expected) in [
        ("nul", r#"{"note":"a\u0000b"}"#, "contains a NUL character, which Postgres cannot store"),
        ("nul-in-json", r#"{"data":{"a":"\u0000"}}"#, "jsonb cannot store the NUL character"),
        ("struct", r#"{"id":{"a":1}}"#, r#"invalid input syntax for type integer: "{"a":1}", in column id"#),
        ("number", r#"{"id":3000000000}"#, "out of range for type integer, in column id"),
        ("case", r#"{"id":1,"ID":2}"#, "fields ID and id both map to column id"),
        ("giant", &giant, "index row"),
    ] {
        connect.send(name, &[("", record)]);
        let config = json!({
            "topics": name, "value.converter.schemas.enable": "false", "topics.to.tables.mapping": format!("{name}:items"),
        });
        connect.create(name, &confluent(&server, &config));
        let trace = failure(&connect, name);
        assert!(trace.contains(expected), "{name}: {trace}");
        assert!(
            trace.ends_with(&format!("cannot write the record of {name}-0 at offset 0")),
            "{name}: {trace}"
        );
    }
    let config = json!({
        "topics": "items", "connection.user": "bob", "value.converter.schemas.enable": "false",
        "tidemill.exactly.once": "false",
    });
    connect.send("items", &[("", r#"{"id":1}"#)]);
    connect.create("taken", &confluent(&server, &config));
    wait_for_rows(&connect, &server, "SELECT id FROM items", "1");
    server.query("REVOKE INSERT ON items FROM bob");
    connect.send("items", &[("", r#"{"id":1}"#)]);
    let trace = failure(&connect, "taken");
    assert!(trace.starts_with("permission denied for table items: grant the connector's user"), "{trace}");
}

/// Returns the worker's error message for an invalid configuration.
pub(crate) fn refusal(connect: &Connect, config: &Json) -> String {
    let (status, body) = connect.ask("PUT", "/connectors/wrong/config", Some(config));
    assert_eq!(status, 400, "{body}");
    body["message"].as_str().unwrap().to_owned()
}

#[test]
fn invalid_sink_configurations_are_rejected_with_a_fix() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE t (id int); CREATE ROLE ann LOGIN PASSWORD 'right'; CREATE ROLE bob LOGIN");
    server.demand_passwords("ann");
    let url = |place: &str| format!("jdbc:postgresql://{place}");
    let here = format!("127.0.0.1:{}", server.port());
    for (more, expected) in [
        (
            json!({ "connection.url": url("127.0.0.1:1/postgres") }),
            "Cannot connect to PostgreSQL at 127.0.0.1:1",
        ),
        (
            json!({ "connection.url": url(&format!("{here}/shop")) }),
            "check the name, or CREATE DATABASE \"shop\"",
        ),
        (
            json!({ "connection.url": "jdbc:mysql://db/shop" }),
            "this sink supports only PostgreSQL, but the URL has mysql",
        ),
        (
            json!({ "connection.user": "ann", "connection.password": "wrong" }),
            "ALTER ROLE \"ann\" PASSWORD '…'",
        ),
        (json!({ "connection.user": "bob" }), "GRANT INSERT ON \"t\" TO \"bob\""),
        (
            json!({ "connection.user": "bob" }),
            "GRANT CREATE ON SCHEMA \"public\" TO \"bob\"; or set tidemill.exactly.once=false",
        ),
        (
            json!({ "topics": "missing" }),
            "table \"missing\" does not exist: create it, or set auto.create=true",
        ),
        (json!({ "topics": "none.missing", "auto.create": "true" }), "CREATE SCHEMA \"none\""),
        (json!({ "insert.mode": "upsert" }), "set pk.mode=record_key"),
        (json!({ "delete.enabled": "true" }), "delete.enabled=true needs pk.mode=record_key"),
        (json!({ "pk.mode": "kafka", "pk.fields": "a,b" }), "needs three columns"),
        (
            json!({ "insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "id" }),
            "ALTER TABLE \"t\" ADD PRIMARY KEY (\"id\")",
        ),
        (
            json!({ "insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "nr" }),
            "lacks the primary key column nr: add it",
        ),
        (json!({ "topics": "T" }), "found public.t, whose name differs in case"),
        (json!({ "db.timezone": "Europe/Berlin" }), "String must be one of: UTC"),
    ] {
        let mut config = confluent(&server, &json!({ "topics": "t" }));
        config.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let message = refusal(&connect, &config);
        assert!(message.contains(expected), "{expected}: {message}");
        assert!(!message.contains("wrong"), "{message}");
    }
    server.query("CREATE TABLE __connect_offsets (connector text); GRANT ALL ON t TO bob");
    let message = refusal(&connect, &confluent(&server, &json!({ "topics": "t", "connection.user": "bob" })));
    assert!(message.contains("have its owner run ALTER TABLE __connect_offsets"), "{message}");
}
