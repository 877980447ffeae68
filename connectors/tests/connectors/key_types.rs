//! Tables whose key type needs more than a plain `=` and `>` are streamed and repaired.

use serde_json::json;

use crate::postgres_copy::LONG_TEXT;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TYPES: &str =
    "CREATE SCHEMA ext; CREATE EXTENSION citext SCHEMA ext; CREATE EXTENSION ltree SCHEMA ext;
    CREATE TYPE ext.letter AS ENUM ('a', 'B', 'c', 'D', 'e', 'F'); CREATE DOMAIN grade AS ext.letter;
    CREATE DOMAIN email AS ext.citext;";

/// Each table with the type of its column `id`, and its key.
const TABLES: [(&str, &str, &str); 6] = [
    ("caseless", "ext.citext", "id"),
    ("emails", "email", "id, part"),
    ("paths", "ext.ltree", "id"),
    ("grades", "grade", "id"),
    ("mixed", "ext.citext", "part, id"),
    ("mixed_grades", "grade", "id, part"),
];

/// Copies the tables as a user of the source, through changes and a repair in several chunks.
fn copy_as(user: &str) {
    let mut source_sql = TYPES.to_owned();
    let mut target_sql = TYPES.to_owned();
    for (table, kind, key) in TABLES {
        let columns = format!("part int, id {kind}, PRIMARY KEY ({key}), a int, long text, g int");
        target_sql += &format!("CREATE TABLE {table} ({columns});");
        source_sql += &format!(
            "CREATE TABLE {table} ({columns} GENERATED ALWAYS AS (a * 2) STORED);
             INSERT INTO {table} VALUES (1, 'a', 1, {LONG_TEXT}), (1, 'B', 2, ''), (2, 'c', 3, ''), (2, 'D', 4, '');"
        );
    }
    source_sql +=
        "CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader;
        CREATE PUBLICATION p FOR ALL TABLES";
    let source = Source::start(&source_sql);
    let keys = json!({
        "url": format!("postgres://{user}@127.0.0.1:{}/postgres", source.server.port()),
        "publication.autocreate.mode": "disabled", "publication.name": "p", "incremental.snapshot.chunk.size": "2",
    });
    let copy = DatabaseCopy::start_with_keys(source, &target_sql, keys, json!({}));
    let tables = TABLES.map(|(table, ..)| table);
    copy.wait_until_equal(&tables);
    for change in [
        "INSERT INTO $T VALUES (1, 'e', 5), (1, 'F', 6); UPDATE $T SET a = 0 WHERE a = 1; DELETE FROM $T WHERE a = 5",
        "ALTER TABLE $T ADD b float8 DEFAULT random()",
        "UPDATE $T SET a = a + 1",
        "ALTER EXTENSION citext SET SCHEMA public; UPDATE $T SET a = a + 1",
    ] {
        copy.0.server.query(&tables.map(|table| change.replace("$T", table)).join(";"));
        copy.wait_until_equal(&tables);
    }
    copy.assert_verified();
}

#[test]
fn keys_without_a_visible_operator_are_streamed_and_repaired() {
    copy_as("postgres");
}

#[test]
fn keys_whose_type_is_in_a_schema_that_the_user_may_not_use_are_streamed_and_repaired() {
    copy_as("reader");
}

#[test]
fn a_table_whose_key_has_a_composite_type_is_streamed_and_repaired() {
    let tables = "CREATE TYPE pair AS (a int, b int);
        CREATE TABLE t (id pair PRIMARY KEY, a int, g int GENERATED ALWAYS AS (a * 2) STORED);
        INSERT INTO t VALUES ('(1,1)', 1)";
    let target = "CREATE TYPE pair AS (a int, b int); CREATE TABLE t (id pair PRIMARY KEY, a int, g int)";
    let copy = DatabaseCopy::start(tables, target, &json!({}));
    copy.wait_until_equal(&["t"]);
    for change in [
        "INSERT INTO t VALUES ('(1,2)', 2), ('(1,3)', 3)",
        "DELETE FROM t WHERE a = 3",
        "ALTER TABLE t ADD b float8 DEFAULT random()",
    ] {
        copy.0.server.query(change);
        copy.wait_until_equal(&["t"]);
    }
}
