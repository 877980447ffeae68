//! The changes of a table do not affect the rows of the tables that inherit from it.

use serde_json::json;

use crate::whole_database::DatabaseCopy;

/// Starts a copy into the same schema. The table `t` and its child have the same keys.
fn start(columns: &str) -> DatabaseCopy {
    let schema = format!("CREATE TABLE t ({columns}); CREATE TABLE child (PRIMARY KEY (id)) INHERITS (t);");
    let rows = "INSERT INTO t VALUES (1, 'eve'), (2, 'joe'); INSERT INTO child VALUES (1, 'ada'), (2, 'joe')";
    let copy = DatabaseCopy::start(&format!("{schema} {rows}"), &schema, &json!({}));
    copy.wait_until_equal(&["t", "child"]);
    copy
}

fn apply(copy: &DatabaseCopy, changes: &[&str]) {
    for change in changes {
        copy.0.server.query(change);
        copy.wait_until_equal(&["t", "child"]);
    }
}

#[test]
fn deletes_and_collisions_in_a_parent_table_keep_the_rows_of_its_child() {
    let copy = start("id int PRIMARY KEY, email text UNIQUE");
    apply(&copy, &["INSERT INTO t VALUES (3, 'ada')", "DELETE FROM ONLY t WHERE id = 1", "TRUNCATE ONLY t"]);
}

#[test]
fn a_repair_of_a_parent_table_keeps_the_rows_of_its_child() {
    let copy = start("id int PRIMARY KEY, email text");
    apply(&copy, &["INSERT INTO child VALUES (7, 'bob')"]);
    copy.assert_verified();
    copy.0.server.psql_in("copy", "INSERT INTO t VALUES (8, 'extra')").unwrap();
    copy.0.connect.verify("copy", true);
    copy.wait_until_equal(&["t", "child"]);
}

#[test]
fn changes_of_a_keyless_parent_table_keep_the_rows_of_its_child() {
    let copy = start("id int, email text");
    apply(&copy, &["UPDATE ONLY t SET email = 'bob'", "TRUNCATE ONLY t; INSERT INTO t VALUES (3, 'eve')"]);
    copy.0.server.psql_in("copy", "INSERT INTO t VALUES (8, 'extra')").unwrap();
    copy.0.connect.verify("copy", true);
    apply(&copy, &["ALTER TABLE ONLY t ALTER id SET DEFAULT 0; ALTER TABLE t ADD PRIMARY KEY (id)"]);
}

#[test]
fn a_generated_column_is_read_from_the_parent_table_alone() {
    let copy = start("id int PRIMARY KEY, email text, size int GENERATED ALWAYS AS (length(email)) STORED");
    apply(&copy, &["UPDATE ONLY t SET email = 'longer' WHERE id = 1"]);
    copy.assert_verified();
}

#[test]
fn debeziums_sink_deletes_rows_that_a_trigger_has_routed_to_a_child() {
    let target = "CREATE TABLE routed (id int PRIMARY KEY);
        CREATE FUNCTION route() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN CREATE TABLE IF NOT EXISTS part () INHERITS (routed);
            INSERT INTO part VALUES (NEW.id); RETURN NULL; END';
        CREATE TRIGGER route BEFORE INSERT ON routed FOR EACH ROW EXECUTE FUNCTION route()";
    let copy = DatabaseCopy::start(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)",
        target,
        &json!({}),
    );
    copy.create_java_sink("routed", &json!({}));
    copy.wait_for_rows("SELECT id FROM part ORDER BY id", "1\n2\n");
    copy.0.server.query("DELETE FROM t WHERE id = 1");
    copy.wait_for_rows("SELECT id FROM part", "2\n");
}
