//! `tidemill.PostgresSink` keeps the constraints of a target from `pg_dump` through migrations of its source.

use serde_json::json;

use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const SCHEMA: &str = "CREATE TYPE mood AS ENUM ('ok', 'sad');
    CREATE TABLE parents (id int PRIMARY KEY, email text NOT NULL UNIQUE, mood mood, moods mood[], size text);
    CREATE TABLE children (id int PRIMARY KEY, parent int NOT NULL REFERENCES parents);
    CREATE INDEX by_parent ON children (parent); CREATE VIEW emails AS SELECT email FROM parents";
const ROWS: &str = "INSERT INTO parents VALUES (1, 'a', 'ok', '{ok}', 'none'), (2, 'b', 'sad', NULL, '2');
    INSERT INTO children VALUES (1, 1), (2, 2)";
const TABLES: [&str; 2] = ["parents", "children"];
const MIGRATIONS: [&str; 7] = [
    "ALTER TABLE parents ALTER id TYPE bigint",
    "ALTER TABLE children RENAME parent TO owner",
    "ALTER TABLE parents RENAME email TO mail",
    "ALTER TABLE parents RENAME id TO code",
    "ALTER TYPE mood RENAME VALUE 'sad' TO 'it''s \\ bad'",
    "ALTER TYPE mood ADD VALUE 'new'; COMMIT; UPDATE parents SET moods = '{new,NULL}'",
    "ALTER TABLE parents ALTER size TYPE int USING nullif(size, 'none')::int",
];

/// Asserts that a database has the columns, constraints and indexes of the source.
fn assert_same_schema(copy: &DatabaseCopy, database: &str) {
    let query = "SELECT concat_ws(' ', attrelid::regclass, attname, format_type(atttypid, atttypmod), attnotnull) FROM pg_attribute
        WHERE attrelid::regclass::text IN ('parents', 'children') AND attnum > 0
        UNION SELECT replace(pg_get_constraintdef(oid), ' NOT VALID', '') FROM pg_constraint WHERE conrelid::regclass::text IN ('parents', 'children')
        UNION SELECT indexdef FROM pg_indexes WHERE tablename IN ('parents', 'children') ORDER BY 1";
    assert_eq!(copy.0.server.psql_in(database, query), copy.0.server.psql(query));
}

#[test]
fn renamed_and_widened_columns_keep_their_constraints() {
    let copy = DatabaseCopy::start(&format!("{SCHEMA}; {ROWS}"), SCHEMA, &json!({}));
    copy.wait_until_equal(&TABLES);
    for migration in MIGRATIONS {
        copy.0.server.query(migration);
        copy.wait_until_equal(&TABLES);
        copy.assert_verified();
    }
    assert_same_schema(&copy, "copy");

    // A repair reads the records of all earlier forms again.
    copy.0
        .server
        .query("UPDATE parents SET mail = 'c' WHERE code = 1; UPDATE parents SET mail = 'a' WHERE code = 2");
    copy.wait_until_equal(&TABLES);
    copy.0.server.psql_in("copy", "DELETE FROM children; UPDATE parents SET size = 0").unwrap();
    copy.0.connect.verify("copy", true);
    copy.wait_until_equal(&TABLES);
    assert_same_schema(&copy, "copy");
}

#[test]
fn a_dump_from_before_or_after_the_migrations_in_a_topic_is_filled() {
    let copy = DatabaseCopy::start(&format!("{SCHEMA}; {ROWS}"), "SELECT", &json!({}));
    copy.wait_until_equal(&TABLES);
    let Source { server, connect } = &copy.0;
    MIGRATIONS.iter().for_each(|migration| drop(server.query(migration)));
    copy.wait_until_equal(&TABLES);
    copy.assert_verified();
    for (database, migrations) in [("before", &[][..]), ("after", &MIGRATIONS)] {
        server.query(&format!("CREATE DATABASE {database}"));
        [SCHEMA].iter().chain(migrations).for_each(|sql| drop(server.psql_in(database, sql).unwrap()));
        let url = format!("postgres://postgres@127.0.0.1:{}/{database}", server.port());
        connect.create(
            database,
            &json!({ "connector.class": "tidemill.PostgresSink", "url": url, "topics.regex": "db\\..*" }),
        );
        for (table, result) in connect.verify(database, false) {
            assert_eq!(
                (&result["rows"], &result["differing"]),
                (&json!(2), &json!(0)),
                "{table}: {:?}",
                connect.warnings(database)
            );
        }
        assert_same_schema(&copy, database);
    }
}

#[test]
fn a_migration_that_a_view_prevents_is_reported_until_it_is_applied_by_hand() {
    let copy = DatabaseCopy::start(&format!("{SCHEMA}; {ROWS}"), SCHEMA, &json!({}));
    copy.wait_until_equal(&TABLES);
    let Source { server, connect } = &copy.0;
    let migration = "DROP VIEW emails; ALTER TABLE parents ALTER email TYPE char(3); CREATE VIEW emails AS SELECT email FROM parents";
    server.query(migration);
    connect.wait_for_status("copy", "RUNNING", "Apply the source's migration to the target");
    assert!(connect.warnings("copy")[0].contains("used by a view"), "{:?}", connect.warnings("copy"));
    server.psql_in("copy", migration).unwrap();
    copy.wait_until_equal(&TABLES);
}

#[test]
fn a_unique_constraint_that_only_the_target_has_deletes_no_row() {
    let copy = DatabaseCopy::start(&format!("{SCHEMA}; {ROWS}"), SCHEMA, &json!({}));
    copy.wait_until_equal(&TABLES);
    let Source { server, connect } = &copy.0;
    let migration = "ALTER TABLE parents DROP CONSTRAINT parents_email_key";
    server.query(&format!(
        "UPDATE parents SET size = '1'; COMMIT; {migration}; INSERT INTO parents VALUES (3, 'a')"
    ));
    connect.wait_for_status("copy", "RUNNING", "violates unique constraint");
    server.psql_in("copy", migration).unwrap();
    copy.wait_until_equal(&TABLES);
}

#[test]
fn a_generated_column_takes_the_values_of_the_source_once_their_expressions_differ() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, a int GENERATED ALWAYS AS (id * 2) STORED,
        b int GENERATED ALWAYS AS (id * 3) STORED, c int GENERATED ALWAYS AS (id * 4) STORED)";
    let copy = DatabaseCopy::start(&format!("{table}; INSERT INTO t VALUES (1), (2)"), table, &json!({}));
    copy.wait_until_equal(&["t"]);
    let server = &copy.0.server;
    server.query("ALTER TABLE t DROP c, ADD c int GENERATED ALWAYS AS (id * 5) STORED");
    copy.wait_until_equal(&["t"]);
    server.query("ALTER TABLE t ALTER b DROP EXPRESSION; UPDATE t SET b = 0 WHERE id = 1");
    copy.wait_until_equal(&["t"]);
    let generated = "SELECT attname FROM pg_attribute WHERE attrelid = 't'::regclass AND attgenerated <> ''";
    assert_eq!(server.psql_in("copy", generated).unwrap(), "a\n");

    server.psql_in("copy", "ALTER TABLE t DROP a, ADD a int GENERATED ALWAYS AS (id) STORED").unwrap();
    let results = copy.0.connect.verify("copy", false);
    assert_eq!(results.values().next().unwrap()["differing"], 2, "{results:?}");
}
