//! Two preset sinks write their topics to one table, and neither deletes the rows of the other.

use serde_json::json;

use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TABLES: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL, n numeric(5, 2)); INSERT INTO t VALUES (1, 1, 1.25);
    CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (2, 2, 2.25)";
const NEW_KEY: &str = "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v)";

/// Starts the sinks `t` and `u`, in that order. `u` spells the name of the table `merged` as `spelling`.
fn merged(spelling: &str) -> DatabaseCopy {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    copy.wait_until_equal(&["t", "u"]);
    for (name, table) in [("t", "merged"), ("u", spelling)] {
        copy.create_sink(
            name,
            json!({ "topics": format!("db.public.{name}"), "collection.name.format": table }),
        );
        copy.0.connect.wait_for_status(name, "RUNNING", "");
        // A verification waits until the sink has stored its checkpoint.
        copy.0.connect.verify(name, false);
    }
    copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", "1\n2\n");
    copy
}

#[test]
fn a_new_key_stops_the_topic() {
    for spelling in ["merged", "public.merged"] {
        let copy = merged(spelling);
        copy.0.server.query(NEW_KEY);
        copy.0.connect.wait_for_status("t", "RUNNING", "topic db.public.u");
        copy.wait_for_rows("SELECT id FROM merged WHERE id = 2", "2\n");
    }
}

#[test]
fn a_new_key_stops_the_topic_of_a_table_with_other_writers() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({ "tidemill.target.has.other.writers": "true" }));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.psql_in("copy", "INSERT INTO t VALUES (9, 9)").unwrap();
    server.query(NEW_KEY);
    connect.wait_for_status("copy", "RUNNING", "would delete the rows of its other writers");
    copy.wait_for_rows("SELECT id FROM t WHERE id = 9", "9\n");
}

#[test]
fn column_changes_of_one_source_table_keep_the_values_of_the_other() {
    let copy = merged("merged");
    let server = &copy.0.server;
    server.query("ALTER TABLE t ALTER n TYPE numeric(5, 0); ALTER TABLE t RENAME v TO renamed");
    copy.wait_for_rows("SELECT renamed, n FROM merged WHERE id = 1", "1|1\n");
    server.query("ALTER TABLE t DROP n, ALTER id TYPE bigint; INSERT INTO t VALUES (5000000000, 3)");
    copy.wait_for_rows("SELECT renamed FROM merged WHERE id = 5000000000", "3\n");
    copy.wait_for_rows("SELECT v, n FROM merged WHERE id = 2", "2|2.25\n");
}

#[test]
fn each_source_table_widens_the_columns() {
    let copy = merged("merged");
    let server = &copy.0.server;
    server.query("ALTER TABLE t ALTER v TYPE bigint, ADD x real, ADD d date");
    server.query("INSERT INTO t VALUES (3, 5000000000, 0.5, 1234567, '2020-01-02')");
    copy.wait_for_rows("SELECT v FROM merged WHERE id = 3", "5000000000\n");
    server.query("ALTER TABLE u ALTER n TYPE numeric(5, 4), ADD x numeric, ADD d timestamp(3)");
    server.query("INSERT INTO u VALUES (4, 4, 0.1234, 0.123456789, '2020-01-02 03:04:05')");
    copy.wait_for_rows(
        "SELECT trim_scale(n), x, d FROM merged WHERE id > 2 ORDER BY id",
        "0.5|1234567|2020-01-02 00:00:00\n0.1234|0.123456789|2020-01-02 03:04:05\n",
    );
}

#[test]
fn a_requested_repair_keeps_the_rows_of_the_other_sink() {
    let copy = merged("public.merged");
    let Source { server, connect } = &copy.0;
    server.psql_in("copy", "UPDATE merged SET v = 0 WHERE id = 1").unwrap();
    connect.verify("t", true);
    copy.wait_for_rows("SELECT id, v FROM merged ORDER BY 1", "1|1\n2|2\n");

    connect.while_stopped("u", || connect.update("u", &json!({ "topics": "unused" })));
    connect.verify("t", true);
    copy.wait_for_rows("SELECT id FROM merged", "1\n");
}
