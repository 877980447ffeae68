//! The Postgres source feeds the Postgres sink, and the copy in a second database equals the table.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use crate::configs::with;
use crate::postgres_server::PostgresServer;
use crate::postgres_source::Source;

/// An expression for 12 kB of text that does not compress, so that Postgres stores it out of line.
pub(crate) const LONG_TEXT: &str = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 400) n)";

/// Returns Kafka Connect's default converter settings, merged with `more`.
pub(crate) fn with_schemas(more: &Json) -> Json {
    let converters = json!({
        "key.converter": "JsonConverter", "key.converter.schemas.enable": "true",
        "value.converter": "JsonConverter", "value.converter.schemas.enable": "true",
    });
    with(converters, more.clone())
}

/// The databases `postgres` and `copy`, with both connectors between their tables `t`.
pub(crate) struct Pipeline(pub(crate) Source);

impl Pipeline {
    /// Runs `schema` in both databases and `rows` in the source. Both connectors get the keys in `more`.
    pub(crate) fn start(schema: &str, rows: &str, more: &Json) -> Self {
        Self::start_on(PostgresServer::start(), schema, rows, more)
    }

    /// Like [`Self::start`], on the given server.
    pub(crate) fn start_on(server: PostgresServer, schema: &str, rows: &str, more: &Json) -> Self {
        let source = Source::start_on(server, &format!("{schema}; {rows}"));
        source.server.query("CREATE DATABASE copy");
        source.server.psql_in("copy", schema).unwrap();
        source.create(&with_schemas(more));
        let sink = json!({
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": "db.public.t",
            "connection.url": format!("jdbc:postgresql://127.0.0.1:{}/copy", source.server.port()),
            "connection.username": "postgres", "collection.name.format": "t", "insert.mode": "upsert",
            "primary.key.mode": "record_key", "delete.enabled": "true", "schema.evolution": "basic",
        });
        source.wait_for_changes();
        source.connect.create("copy", &with(sink, with_schemas(more)));
        Self(source)
    }

    /// Runs SQL in the source, and waits until `columns` are the same in the copy.
    fn check_columns(&self, sql: &str, columns: &str) {
        let Source { server, connect } = &self.0;
        server.query(sql);
        let query = format!("SELECT {columns} FROM t ORDER BY id");
        let expected = server.query(&query);
        eventually(|| match server.psql_in("copy", &query)? {
            rows if rows == expected => Ok(()),
            rows => Err(format!(
                "after {sql}:\n{rows:.2000}is not\n{expected:.2000}{}",
                connect.get("/connectors?expand=status")
            )),
        });
    }

    pub(crate) fn check(&self, sql: &str) {
        self.check_columns(sql, "*");
    }
}

#[test]
fn extreme_values_reach_the_copy_by_snapshot_and_by_stream() {
    let columns = [
        ("date", ["9999-12-31", "20245-01-01", "infinity", "0044-03-15 BC"]),
        ("date[]", ["{9999-12-31}", "{-infinity,NULL}", "{}", "{5874897-12-31}"]),
        ("timestamp", ["9999-12-31 23:59:59.999999", "infinity", "-infinity", "4713-01-01 BC"]),
        ("timestamp(3)", ["9999-12-31", "infinity", "-infinity", "20245-01-01 00:00:00.001"]),
        ("timestamptz", ["0044-03-15 12:00Z BC", "infinity", "20245-01-01 00:00Z", "0001-01-01 00:00Z BC"]),
        ("time", ["00:00", "24:00", "23:59:59.999999", "12:00"]),
        ("bit(10)", ["0000000101", "0000000000", "1111111111", "1000000000"]),
        ("varbit", ["101", "1", "100000000", "0"]),
        ("varbit(20)", ["101", "1", "100000000", "0"]),
        ("hstore", ["a=>1", "", r#""a \"b\""=>NULL"#, r#"x=>"\\""#]),
        ("float8", ["NaN", "-Infinity", "1700185906.2658947", "5e-324"]),
        ("real", ["Infinity", "3.4028235e38", "1.1", "1e-45"]),
        ("numeric", ["1e100", "-0.000000000000000000001", "0", "1.5"]),
        ("int8", ["-9223372036854775808", "9223372036854775807", "0", "1"]),
    ];
    let definitions: Vec<String> =
        columns.iter().zip(0..).map(|((kind, _), n)| format!("c{n} {kind}")).collect();
    let insert = |first_id: usize| {
        let row = |row: usize| {
            format!("({}, '{}')", first_id + row, columns.map(|(_, values)| values[row]).join("', '"))
        };
        format!("INSERT INTO t VALUES {}", [0, 1, 2, 3].map(row).join(", "))
    };
    let schema =
        format!("CREATE EXTENSION hstore; CREATE TABLE t (id int PRIMARY KEY, {})", definitions.join(", "));
    Pipeline::start(&schema, &insert(0), &json!({})).check(&insert(10));
}

#[test]
fn unchanged_toast_values_survive_updates_and_key_changes() {
    let schema =
        "CREATE TABLE t (id int PRIMARY KEY, n int, a text, b int[], c float8[], d jsonb, e bytea, f uuid[])";
    let many = |value: &str| format!("ARRAY(SELECT {value} FROM generate_series(1, 3000))");
    let integers = many("(random() * 1e9)::int");
    let floats = many("random()");
    let uuids = many("gen_random_uuid()");
    let rows = format!(
        "INSERT INTO t VALUES (1, 0, {LONG_TEXT}, {integers}, {floats}, to_jsonb({LONG_TEXT}), {LONG_TEXT}::bytea, {uuids})"
    );
    for more in [json!({}), json!({ "unavailable.value.placeholder": "not sent" })] {
        let pipeline = Pipeline::start(schema, &rows, &more);
        pipeline.check("UPDATE t SET n = 1");
        pipeline.check("UPDATE t SET id = 2");
        pipeline.check("UPDATE t SET id = 3; UPDATE t SET id = 4; UPDATE t SET n = 2");
    }
}

#[test]
fn long_real_arrays_reach_the_copy() {
    let schema = "CREATE TABLE t (id int PRIMARY KEY, n int, a real[], b text)";
    let rows = "INSERT INTO t VALUES (1, 0, ARRAY(SELECT random()::real FROM generate_series(1, 1536)), '{1:1.5,3:2}/5')";
    Pipeline::start(schema, rows, &json!({})).check("UPDATE t SET n = 1");
}

#[test]
fn null_stays_null_if_the_converters_keep_it() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, s text DEFAULT 'new', at timestamptz DEFAULT now())";
    let pipeline =
        Pipeline::start("SELECT", table, &json!({ "value.converter.replace.null.with.default": "false" }));
    pipeline.check("INSERT INTO t VALUES (1, NULL, NULL); INSERT INTO t VALUES (2)");
}

#[test]
fn a_created_table_follows_the_migrations_of_its_source() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, a smallint, b real, c int NOT NULL, d date, e int[], f text NOT NULL)";
    let pipeline = Pipeline::start("SELECT", table, &json!({}));
    pipeline.check("INSERT INTO t VALUES (1, 1, 1.5, 1, '2024-02-29', '{1}', 'x')");
    for migration in [
        "ALTER TABLE t ALTER id TYPE bigint, ALTER a TYPE numeric(8, 0); INSERT INTO t VALUES (5e9, 1e6, 1, 1, NULL, NULL, '')",
        "ALTER TABLE t ALTER b TYPE float8, ALTER e TYPE int8[]; UPDATE t SET b = 1234567.891, e = '{5000000000}'",
        "ALTER TABLE t ALTER c DROP NOT NULL; UPDATE t SET c = 2; UPDATE t SET c = NULL",
        "ALTER TABLE t ALTER c TYPE text, ALTER d TYPE timestamp; UPDATE t SET c = 'x', d = '2024-02-29 12:00'",
        "DELETE FROM t WHERE id > 1",
    ] {
        pipeline.check(migration);
    }
    pipeline.check_columns(
        "ALTER TABLE t RENAME f TO g; UPDATE t SET g = g; INSERT INTO t (id, g) VALUES (2, 'y')",
        "id, g",
    );
}

#[test]
fn a_column_altered_on_both_sides_is_not_cast_through_its_old_type() {
    let pipeline =
        Pipeline::start("CREATE TABLE t (id int PRIMARY KEY, a real, b int)", "SELECT", &json!({}));
    pipeline.check("INSERT INTO t VALUES (1, 1, 1)");
    let migration = "ALTER TABLE t ALTER a TYPE float8, ALTER b TYPE numeric(8, 2)";
    pipeline.0.server.psql_in("copy", migration).unwrap();
    pipeline.check(&format!("{migration}; INSERT INTO t VALUES (2, 1234567.891, 1.75)"));
}

#[test]
fn changes_that_wait_during_a_rebuild_keep_their_keys() {
    let pipeline = Pipeline::start(
        "CREATE TABLE t (id int PRIMARY KEY, n int)",
        "INSERT INTO t VALUES (1, 0), (2, 0)",
        &json!({}),
    );
    pipeline.0.stop();
    pipeline.0.server.query("UPDATE t SET n = 1; DELETE FROM t WHERE id = 2");
    pipeline.0.server.query("CREATE TABLE n (LIKE t INCLUDING ALL); INSERT INTO n TABLE t; DROP TABLE t; ALTER TABLE n RENAME TO t");
    pipeline.0.resume();
    pipeline.check("INSERT INTO t VALUES (3, 3)");
}

#[test]
fn the_representation_of_a_value_alters_no_column() {
    let schema = "CREATE TABLE t (id int PRIMARY KEY, at timestamp, n numeric(8, 2))";
    let more = json!({ "time.precision.mode": "isostring", "decimal.handling.mode": "string" });
    Pipeline::start(schema, "SELECT", &more)
        .check_columns("INSERT INTO t VALUES (1, '2024-02-29', 1.5)", "*, pg_typeof(at), pg_typeof(n)");
}

#[test]
fn a_new_column_gets_no_invented_value_in_older_rows() {
    let pipeline = Pipeline::start("SELECT", "CREATE TABLE t (id int PRIMARY KEY)", &json!({}));
    pipeline.check("INSERT INTO t VALUES (1)");
    let Source { server, connect } = &pipeline.0;
    server.query(
        "ALTER TABLE t ADD created timestamptz NOT NULL DEFAULT now(), ADD token uuid DEFAULT gen_random_uuid(), ADD seq serial;
         ALTER TABLE t ADD plan text; ALTER TABLE t ALTER plan SET DEFAULT 'free'; INSERT INTO t (id) VALUES (2)",
    );
    let nulls = "SELECT id, num_nulls(created, token, seq, plan) FROM t ORDER BY id";
    eventually(|| match server.psql_in("copy", nulls)? {
        rows if rows == "1|4\n2|0\n" => Ok(()),
        rows => Err(rows),
    });
    connect.wait_for_status("db", "RUNNING", "table public.t differs");
    connect.verify("db", true);
    pipeline.check("SELECT");
}
