//! A table has several writers, and a preset sink changes no row or value of the others.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_testkit::wait_until;

use crate::configs::with;
use crate::leftover_rows::plain_row;
use crate::postgres_server::PostgresServer;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TABLES: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL, n numeric(5, 2)); INSERT INTO t VALUES (1, 1, 1.25);
    CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (2, 2, 2.25)";
const NEW_KEY: &str = "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v)";

/// Starts the sinks `t` and `u` for the tables of those names, in that order.
/// `u` spells the name of the table `merged` as `spelling`.
pub(crate) fn merged(tables: &str, spelling: &str) -> DatabaseCopy {
    let copy = DatabaseCopy::start(tables, "SELECT", &json!({}));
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
        let copy = merged(TABLES, spelling);
        copy.0.server.query(NEW_KEY);
        copy.0.connect.wait_for_status("t", "RUNNING", "also has rows of topic db.public.u");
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
    let copy = merged(TABLES, "merged");
    let server = &copy.0.server;
    server.query("ALTER TABLE t ALTER n TYPE numeric(5, 0); ALTER TABLE t RENAME v TO renamed");
    copy.wait_for_rows("SELECT renamed, n FROM merged WHERE id = 1", "1|1\n");
    server.query("ALTER TABLE t DROP n, ALTER id TYPE bigint; INSERT INTO t VALUES (5000000000, 3)");
    copy.wait_for_rows("SELECT renamed FROM merged WHERE id = 5000000000", "3\n");
    copy.wait_for_rows("SELECT v, n FROM merged WHERE id = 2", "2|2.25\n");
}

#[test]
fn each_source_table_widens_the_columns() {
    let copy = merged(TABLES, "merged");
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
    let copy = merged(TABLES, "public.merged");
    let Source { server, connect } = &copy.0;
    server.psql_in("copy", "UPDATE merged SET v = 0 WHERE id = 1").unwrap();
    connect.verify("t", true);
    copy.wait_for_rows("SELECT id, v FROM merged ORDER BY 1", "1|1\n2|2\n");

    connect.while_stopped("u", || connect.update("u", &json!({ "topics": "unused" })));
    connect.verify("t", true);
    copy.wait_for_rows("SELECT id FROM merged", "1\n");
}

#[test]
fn a_new_key_stops_the_second_topic() {
    let copy = merged(TABLES, "merged");
    copy.0.server.query("ALTER TABLE u DROP CONSTRAINT u_pkey, ADD PRIMARY KEY (id, v)");
    copy.0.connect.wait_for_status("u", "RUNNING", "also has rows of topic db.public.t");
    copy.wait_for_rows("SELECT id FROM merged WHERE id = 1", "1\n");
}

/// Returns the keys of a transform that gives all records the topic `merged`.
fn router() -> Json {
    json!({
        "transforms": "route", "transforms.route.type": "RegexRouter",
        "transforms.route.regex": ".*", "transforms.route.replacement": "merged",
    })
}

/// Drops a column of `t` and changes its key. The row of `u` must keep its values.
fn assert_migrations_keep_the_other_table(copy: &DatabaseCopy, message: &str) {
    let Source { server, connect } = &copy.0;
    copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", "1\n2\n");
    server.query("ALTER TABLE t DROP n; INSERT INTO t VALUES (3, 3)");
    copy.wait_for_rows("SELECT id, n FROM merged WHERE id > 1 ORDER BY 1", "2|2.25\n3|\n");
    server.query(NEW_KEY);
    connect.wait_for_status("merged", "RUNNING", message);
    copy.wait_for_rows("SELECT v, n FROM merged WHERE id = 2", "2|2.25\n");
}

#[test]
fn topics_that_a_sink_routes_to_one_table_keep_their_values() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    let keys = json!({ "topics.regex": "db\\..*", "collection.name.format": "${topic}" });
    copy.create_sink("merged", with(keys, router()));
    assert_migrations_keep_the_other_table(&copy, "also has rows of topic db.public.u");
}

#[test]
fn tables_that_a_source_routes_to_one_topic_keep_their_values() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &router());
    copy.create_sink("merged", json!({ "topics": "merged", "collection.name.format": "merged" }));
    assert_migrations_keep_the_other_table(&copy, "has rows of several source tables");
}

#[test]
fn tables_in_one_topic_can_have_different_columns_and_key_types() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &router());
    copy.create_sink("merged", json!({ "topics": "merged", "collection.name.format": "merged" }));
    copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", "1\n2\n");
    let server = &copy.0.server;
    server.query(
        "ALTER TABLE t ALTER id TYPE bigint, ADD own text; INSERT INTO t VALUES (5000000000, 3, 0, 'x')",
    );
    copy.wait_for_rows("SELECT id FROM merged WHERE own = 'x'", "5000000000\n");
    server.query("INSERT INTO u VALUES (4, 4); DELETE FROM t WHERE id > 1; UPDATE t SET own = 'y'");
    copy.wait_for_rows("SELECT id, own FROM merged ORDER BY 1", "1|y\n2|\n4|\n");

    server.query("ALTER TABLE t ALTER id TYPE smallint USING id, ALTER v TYPE bigint USING 7");
    copy.wait_for_rows("SELECT v FROM merged WHERE id = 1", "7\n");
    wait_until("the repair has ended", || copy.0.connect.warnings("db").is_empty());
    server.query("INSERT INTO u VALUES (5, 5)");
    copy.wait_for_rows("SELECT id, v FROM merged ORDER BY 1", "1|7\n2|2\n4|4\n5|5\n");
}

#[test]
fn column_changes_keep_the_values_of_declared_writers() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({ "tidemill.target.has.other.writers": "true" }));
    copy.wait_until_equal(&["t"]);
    let server = &copy.0.server;
    server.psql_in("copy", "INSERT INTO t VALUES (9, 9, 9.25)").unwrap();
    server.query(
        "ALTER TABLE t ALTER n TYPE numeric(5, 0), ALTER id TYPE bigint; ALTER TABLE t RENAME v TO renamed",
    );
    copy.wait_for_rows("SELECT renamed, n FROM t WHERE id = 1", "1|1\n");
    server.query("ALTER TABLE t DROP n; INSERT INTO t VALUES (5000000000, 3)");
    copy.wait_for_rows("SELECT id, v, n FROM t WHERE id > 1 ORDER BY 1", "9|9|9.25\n5000000000||\n");
}

#[test]
fn columns_of_different_types_get_one_that_holds_all_values() {
    let copy = merged(TABLES, "merged");
    let server = &copy.0.server;
    server.query("ALTER TABLE t ADD x real, ADD a numeric(3, 1)[], ADD at timestamptz(0), ADD code numeric");
    server.query("INSERT INTO t VALUES (3, 3, 0.5, 0.25, '{0.5}', NULL, 7)");
    copy.wait_for_rows("SELECT x FROM merged WHERE id = 3", "0.25\n");
    server.query(
        "ALTER TABLE u ALTER n TYPE float8, ADD x bigint, ADD a float8[], ADD at timestamp, ADD code text",
    );
    server
        .query("INSERT INTO u VALUES (4, 4, 0.12345, 16777217, '{0.125}', '2020-01-02 03:04:05.25', '007')");
    copy.wait_for_rows(
        "SELECT trim_scale(n), x, a, to_char(at, 'MS'), code FROM merged WHERE id > 2 ORDER BY id",
        "0.5|0.25|{0.5}||7\n0.12345|16777217|{0.125}|250|007\n",
    );
}

#[test]
fn a_table_stays_shared_while_a_third_topic_writes_to_it() {
    let copy = merged(TABLES, "merged");
    let Source { server, connect } = &copy.0;
    server.query("CREATE TABLE w (LIKE t INCLUDING ALL); INSERT INTO w VALUES (3, 3)");
    copy.create_sink("w", json!({ "topics.regex": "db.public.w", "collection.name.format": "merged" }));
    copy.wait_for_rows("SELECT id FROM merged WHERE id = 3", "3\n");
    assert_eq!(connect.ask("DELETE", "/connectors/u", None).0, 204);
    server.psql_in("copy", "DELETE FROM __connect_tables WHERE topic = 'db.public.u'").unwrap();
    server.query(NEW_KEY);
    connect.wait_for_status("t", "RUNNING", "also has rows of topic db.public.w");
    copy.wait_for_rows("SELECT id FROM merged WHERE id = 3", "3\n");
}

#[test]
fn a_repair_keeps_the_rows_of_the_other_sink_if_its_leading_task_gets_no_record() {
    let copy = DatabaseCopy::start("SELECT", "SELECT", &json!({}));
    let Source { server, connect } = &copy.0;
    connect.broker.create_topic("first", 2);
    let row = || Some(plain_row(1).into());
    let record = ProducerRecord { key: row(), value: row(), ..ProducerRecord::new("first").partition(1) };
    connect.broker.produce_all([record]);
    copy.create_sink("first", json!({ "topics": "first", "tasks.max": "2" }));
    copy.wait_for_rows("TABLE first", "1\n");
    connect.send("second", &[(&plain_row(2), &plain_row(2))]);
    copy.create_sink("second", json!({ "topics": "second", "collection.name.format": "first" }));
    copy.wait_for_rows("TABLE first ORDER BY 1", "1\n2\n");
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("second", false);
    server.psql_in("copy", "DELETE FROM first WHERE id = 1").unwrap();
    connect.verify("first", true);
    assert_eq!(server.psql_in("copy", "TABLE first ORDER BY 1").unwrap(), "1\n2\n");
}

#[test]
fn equal_tables_on_two_servers_are_not_shared() {
    let source = Source::start("SELECT");
    let connect = &source.connect;
    let servers = [PostgresServer::start(), PostgresServer::start_unrelated()];
    for (name, server) in ["first", "second"].into_iter().zip(&servers) {
        server.query("CREATE TABLE events (id int PRIMARY KEY)");
        connect.send(name, &[(&plain_row(1), &plain_row(1))]);
        let sink = json!({
            "connector.class": "tidemill.PostgresSink", "topics": name, "collection.name.format": "events",
            "url": format!("postgres://postgres@127.0.0.1:{}/postgres", server.port()),
        });
        connect.create(name, &sink);
        wait_until("the row has arrived", || server.query("TABLE events") == "1\n");
        // A verification waits until the sink has stored its checkpoint.
        connect.verify(name, false);
    }
    let oid = "SELECT 'events'::regclass::oid";
    assert_eq!(servers[0].query(oid), servers[1].query(oid));
    servers[0].query("INSERT INTO events VALUES (99)");
    connect.verify("first", true);
    assert_eq!(servers[0].query("TABLE events"), "1\n");
}

#[test]
fn a_conflict_in_a_unique_index_deletes_no_row_of_another_topic() {
    let tables = "CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE); INSERT INTO t VALUES (1, 1);
        CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (2, 2)";
    let target = "CREATE TABLE merged (id int PRIMARY KEY, v int UNIQUE)";
    let copy = DatabaseCopy::start(tables, target, &json!({}));
    for (name, ids) in [("t", "1\n"), ("u", "1\n2\n")] {
        copy.create_sink(
            name,
            json!({ "topics": format!("db.public.{name}"), "collection.name.format": "merged" }),
        );
        copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", ids);
    }
    copy.0.server.query("INSERT INTO t VALUES (3, 2)");
    copy.0.connect.wait_for_status("t", "RUNNING", "merged_v_key");
    copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", "1\n2\n");
}

#[test]
fn a_name_format_separates_the_tables_of_one_topic() {
    let copy = DatabaseCopy::start(TABLES, "CREATE SCHEMA split", &router());
    let Source { server, connect } = &copy.0;
    copy.0.topic("merged").next(2);
    copy.create_sink(
        "split",
        json!({ "topics": "merged", "collection.name.format": "split.${source.table}" }),
    );
    server.query("INSERT INTO u VALUES (1, 5); DELETE FROM u WHERE id = 1; INSERT INTO u VALUES (3, 3)");
    copy.wait_for_rows("SELECT id FROM split.u ORDER BY 1", "2\n3\n");
    copy.wait_for_rows("TABLE split.t", "1|1|1.25\n");
    server.query("ALTER TABLE t DROP n; INSERT INTO t VALUES (4, 4)");
    copy.wait_for_rows("TABLE split.t ORDER BY 1", "1|1\n4|4\n");
    assert!(connect.warnings("split").is_empty());
}

#[test]
fn a_column_of_declared_writers_is_widened_or_stops_the_topic() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({ "tidemill.target.has.other.writers": "true" }));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("ALTER TABLE t DROP n; INSERT INTO t VALUES (3, 3)");
    copy.wait_for_rows("SELECT v FROM t WHERE id = 3", "3\n");
    server.query("ALTER TABLE t ADD n text; INSERT INTO t VALUES (4, 4, '007')");
    copy.wait_for_rows("SELECT n FROM t WHERE id = 4", "007\n");
    server.query("ALTER TABLE t ALTER v TYPE date USING '2020-01-02'");
    connect.wait_for_status("copy", "RUNNING", "has the type integer and its source date");
    copy.wait_for_rows("SELECT v FROM t WHERE id = 4", "4\n");
}

#[test]
fn a_verification_finds_a_row_that_the_delete_of_another_topic_has_removed() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    copy.create_sink("merged", json!({ "topics.regex": "db\\..*", "collection.name.format": "merged" }));
    let Source { server, connect } = &copy.0;
    copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", "1\n2\n");
    server.query("INSERT INTO t VALUES (2, 7)");
    copy.wait_for_rows("SELECT v FROM merged WHERE id = 2", "7\n");
    server.query("DELETE FROM u");
    copy.wait_for_rows("SELECT id FROM merged", "1\n");
    assert_eq!(connect.verify("merged", false)[r#""merged""#]["differing"], 1);
}
