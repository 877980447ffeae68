//! Rows that no connector follows: those that a new sink finds, of a deleted topic, and of an excluded table.

use std::collections::BTreeMap;

use serde_json::json;
use tidemill_client::{OffsetAndMetadata, ProducerRecord, TopicPartition};
use tidemill_testkit::wait_until;

use crate::configs::three_partitions;
use crate::postgres_server::psql;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TABLES: &str = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 9);
    CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (20)";
const EARLIER_ROWS: &str = "because it had rows before the sink's first write. Run";

fn copy_in_three_partitions(target_sql: &str) -> DatabaseCopy {
    DatabaseCopy::start(TABLES, target_sql, &three_partitions())
}

/// Returns a struct with the field `id`, as `JsonConverter` writes it.
pub(crate) fn plain_row(id: i32) -> String {
    let schema = json!({ "type": "struct", "fields": [{ "field": "id", "type": "int32" }] });
    json!({ "schema": schema, "payload": { "id": id } }).to_string()
}

/// Waits until the status of a connector has exactly one message, which contains `text`.
fn wait_for_only_warning(copy: &DatabaseCopy, name: &str, text: &str) {
    wait_until(text, || matches!(&copy.0.connect.warnings(name)[..], [only] if only.contains(text)));
}

#[test]
fn a_new_sink_reports_the_extra_rows_that_it_finds_and_keeps_them_until_a_repair() {
    let copy = copy_in_three_partitions(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (99);
        CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (20)",
    );
    let connect = &copy.0.connect;
    wait_for_only_warning(&copy, "copy", EARLIER_ROWS);
    assert!(connect.warnings("copy")[0].contains("db.public.t "));
    connect.broker.delete_topic("db.public.t");
    wait_for_only_warning(&copy, "copy", "the topic was recreated. Run");
    copy.wait_for_rows("SELECT count(*), max(id) FROM t", "10|99\n");
    connect.verify("copy", true);
    copy.wait_until_equal(&["t", "u"]);
}

#[test]
fn a_new_sink_reports_extra_rows_after_a_failed_lookup_of_its_table() {
    let copy = DatabaseCopy::start(TABLES, "CREATE TABLE other (id int PRIMARY KEY)", &json!({}));
    copy.wait_until_equal(&["t", "u"]);
    let server = &copy.0.server;
    server.psql_in("copy", "INSERT INTO other VALUES (99)").unwrap();
    let port = server.port();
    let lock = std::thread::spawn(move || psql(port, "copy", "LOCK __connect_tables; SELECT pg_sleep(600)"));
    let holder = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    copy.wait_for_rows(&format!("SELECT count(*) {holder}"), "1\n");
    copy.create_sink("other", json!({ "topics": "db.public.t", "collection.name.format": "other" }));
    let lookup = "FROM pg_stat_activity WHERE wait_event = 'relation'";
    copy.wait_for_rows(&format!("SELECT pg_cancel_backend(pid) {lookup}"), "t\n");
    server.query(&format!("SELECT pg_cancel_backend(pid) {holder}"));
    lock.join().unwrap().unwrap_err();
    wait_for_only_warning(&copy, "other", EARLIER_ROWS);
}

#[test]
fn a_new_java_sink_reports_extra_rows_unless_its_target_has_other_writers() {
    let copy =
        copy_in_three_partitions("CREATE TABLE java (id int PRIMARY KEY); INSERT INTO java VALUES (99)");
    let connect = &copy.0.connect;
    copy.wait_until_equal(&["t"]);
    copy.create_java_sink("java", &json!({ "tasks.max": "3" }));
    wait_for_only_warning(&copy, "java", EARLIER_ROWS);
    connect.update("java", &json!({ "tidemill.target.has.other.writers": "true" }));
    wait_until("the report has ended", || connect.warnings("java").is_empty());
    copy.wait_for_rows("SELECT count(*), max(id) FROM java", "10|99\n");
}

#[test]
fn a_target_with_other_writers_keeps_their_rows_in_every_repair() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    let keys = json!({
        "topics": "db.public.t", "collection.name.format": "shared", "tidemill.target.has.other.writers": "true",
    });
    copy.create_sink("shared", keys);
    copy.wait_for_rows("SELECT count(*) FROM shared", "9\n");
    let Source { server, connect } = &copy.0;
    server.psql_in("copy", "INSERT INTO shared VALUES (99)").unwrap();
    connect.broker.delete_topic("db.public.t");
    wait_for_only_warning(&copy, "shared", "the topic was recreated. Run");
    copy.wait_for_rows("SELECT count(*), max(id) FROM shared", "10|99\n");
    let results = connect.verify("shared", true);
    assert_eq!(results.values().map(|result| &result["remaining"]).collect::<Vec<_>>(), [1]);
    wait_until("the report has ended", || connect.warnings("shared").is_empty());
}

#[test]
fn an_excluded_table_is_reported_until_its_topic_and_its_target_are_deleted() {
    let copy = copy_in_three_partitions("SELECT");
    copy.wait_until_equal(&["t", "u"]);
    let Source { server, connect } = &copy.0;
    let excluded = "db.public.u is no longer captured";
    connect.update("db", &json!({ "table.exclude.list": "public.u" }));
    wait_for_only_warning(&copy, "db", excluded);
    server.query("UPDATE u SET id = 21");
    connect.update("db", &json!({ "table.exclude.list": "" }));
    copy.wait_until_equal(&["u"]);

    connect.update("db", &json!({ "table.exclude.list": "public.u" }));
    wait_for_only_warning(&copy, "db", excluded);
    connect.broker.delete_topic("db.public.u");
    wait_for_only_warning(&copy, "copy", "topic db.public.u no longer exists");
    server.psql_in("copy", "DROP TABLE u; CREATE TABLE u AS SELECT 'unrelated' AS note").unwrap();
    copy.wait_until_equal(&["t"]);
}

#[test]
fn dropped_tables_and_the_signal_table_are_not_reported_as_excluded() {
    let sql = format!("{TABLES}; CREATE TABLE log (line text); INSERT INTO log VALUES ('a')");
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
    copy.wait_until_equal(&["t", "u", "log"]);
    let Source { server, connect } = &copy.0;
    server.query("DROP TABLE t, log");
    copy.wait_until_equal(&["t", "log"]);
    server.query("CREATE TABLE signals (id text PRIMARY KEY, type text, data text)");
    connect.update("db", &json!({ "signal.data.collection": "public.signals" }));
    server.query("INSERT INTO signals VALUES ('1', 'log', '{}')");
    copy.0.topic("db.public.signals").next(1);
    // One check reports all tables, so this report shows that the others have none.
    connect.update("db", &json!({ "table.exclude.list": "public.u" }));
    wait_for_only_warning(&copy, "db", "db.public.u is no longer captured");
}

#[test]
fn a_table_that_another_source_takes_over_is_not_reported() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    copy.wait_until_equal(&["t", "u"]);
    let Source { server, connect } = &copy.0;
    connect.update("db", &json!({ "table.exclude.list": "public.u" }));
    wait_for_only_warning(&copy, "db", "db.public.u is no longer captured");
    let second = json!({
        "connector.class": "tidemill.PostgresSource", "url": connect.get("/connectors/db/config")["url"],
        "topic.prefix": "db", "table.include.list": "public.u",
    });
    connect.create("second", &second);
    server.query("UPDATE u SET id = 21");
    copy.wait_until_equal(&["t", "u"]);
    wait_until("the second source reports nothing", || connect.warnings("second").is_empty());
}

#[test]
fn the_rows_of_a_deleted_topic_in_a_shared_table_are_reported_until_a_repair() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    copy.create_sink("merged", json!({ "topics.regex": "db\\..*", "collection.name.format": "merged" }));
    copy.wait_for_rows("SELECT count(*) FROM merged", "10\n");
    let connect = &copy.0.connect;
    connect.verify("merged", false);
    connect.update("db", &json!({ "table.exclude.list": "public.u" }));
    wait_for_only_warning(&copy, "db", "db.public.u is no longer captured");
    connect.broker.delete_topic("db.public.u");
    wait_for_only_warning(&copy, "merged", "topic db.public.u no longer exists");
    connect.verify("merged", true);
    copy.wait_for_rows("SELECT count(*) FROM merged", "9\n");
    wait_until("the report has ended", || connect.warnings("merged").is_empty());
}

#[test]
fn the_rows_that_one_topic_finds_in_a_shared_table_survive_the_repair_of_another() {
    let copy = DatabaseCopy::start(
        TABLES,
        "CREATE TABLE merged (id int PRIMARY KEY); INSERT INTO merged VALUES (99)",
        &json!({}),
    );
    copy.create_sink("merged", json!({ "topics": "db.public.t", "collection.name.format": "merged" }));
    wait_for_only_warning(&copy, "merged", EARLIER_ROWS);
    let connect = &copy.0.connect;
    connect.update("merged", &json!({ "topics": "db.public.t,db.public.u" }));
    copy.wait_for_rows("SELECT count(*) FROM merged", "11\n");
    connect.verify("merged", false);
    connect.broker.delete_topic("db.public.u");
    connect.wait_for_status("merged", "RUNNING", "the topic was recreated. Run");
    copy.wait_for_rows("SELECT count(*), max(id) FROM merged", "11|99\n");
}

#[test]
fn a_sink_reports_extra_rows_once_the_sink_that_it_replaces_is_deleted() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    let Source { server, connect } = &copy.0;
    let keys = json!({ "topics": "db.public.t", "collection.name.format": "report" });
    copy.create_sink("old", keys.clone());
    copy.wait_for_rows("SELECT count(*) FROM report", "9\n");
    connect.verify("old", false);
    server.psql_in("copy", "INSERT INTO report VALUES (99)").unwrap();
    copy.create_sink("new", keys);
    connect.wait_for_status("new", "RUNNING", "");
    connect.verify("new", false);
    assert_eq!(connect.warnings("new"), [""; 0]);
    assert_eq!(connect.ask("DELETE", "/connectors/old", None).0, 204);
    wait_for_only_warning(&copy, "new", EARLIER_ROWS);
}

#[test]
fn a_sink_with_other_writers_stops_a_table_without_a_key() {
    let table = "CREATE TABLE log (line text); INSERT INTO log VALUES";
    let copy = DatabaseCopy::start(
        &format!("{table} ('source')"),
        &format!("{table} ('other')"),
        &json!({ "tidemill.target.has.other.writers": "true", "delete.enabled": "false" }),
    );
    wait_for_only_warning(&copy, "copy", "would delete the rows of the target's other writers");
    copy.wait_for_rows("TABLE log", "other\n");
}

#[test]
fn a_sink_with_other_writers_accepts_records_whose_key_is_in_the_value() {
    let table = "CREATE TABLE events (id int PRIMARY KEY); INSERT INTO events VALUES (99)";
    let copy = DatabaseCopy::start("SELECT", table, &json!({}));
    copy.0.connect.send("events", &[("", &plain_row(1))]);
    let keys = json!({
        "topics": "events", "primary.key.mode": "record_value", "primary.key.fields": "id", "delete.enabled": "false",
        "tidemill.target.has.other.writers": "true",
    });
    copy.create_sink("events", keys);
    copy.wait_for_rows("TABLE events ORDER BY 1", "1\n99\n");
}

#[test]
fn plain_records_without_a_key_cannot_share_a_table() {
    let copy = DatabaseCopy::start("SELECT", "SELECT", &json!({}));
    let connect = &copy.0.connect;
    connect.send("first", &[("", &plain_row(1))]);
    connect.broker.create_topic("second", 1);
    copy.create_sink("events", json!({ "topics": "first,second", "collection.name.format": "events" }));
    copy.wait_for_rows("TABLE events", "1\n");
    connect.send("second", &[("", &plain_row(2))]);
    wait_for_only_warning(&copy, "events", "rows without a key would empty it");
    copy.wait_for_rows("TABLE events", "1\n");
}

#[test]
fn keyed_records_cannot_share_the_table_of_plain_records_without_a_key() {
    let copy = DatabaseCopy::start("SELECT", "CREATE TABLE events (id int PRIMARY KEY)", &json!({}));
    let connect = &copy.0.connect;
    connect.send("keyless", &[("", &plain_row(1))]);
    connect.broker.create_topic("keyed", 1);
    copy.create_sink("events", json!({ "topics": "keyless,keyed", "collection.name.format": "events" }));
    copy.wait_for_rows("TABLE events", "1\n");
    connect.send("keyed", &[(&plain_row(2), &plain_row(2))]);
    wait_for_only_warning(&copy, "events", "rows without a key would empty it");
    copy.wait_for_rows("TABLE events", "1\n");
}

#[test]
fn a_shared_table_is_not_emptied_when_its_first_topic_loses_its_key() {
    let copy = DatabaseCopy::start("SELECT", "SELECT", &json!({}));
    let connect = &copy.0.connect;
    connect.send("first", &[(&plain_row(1), &plain_row(1))]);
    copy.create_sink("first", json!({ "topics": "first", "collection.name.format": "events" }));
    copy.wait_for_rows("TABLE events", "1\n");
    connect.send("second", &[(&plain_row(2), &plain_row(2))]);
    copy.create_sink("second", json!({ "topics": "second", "collection.name.format": "events" }));
    copy.wait_for_rows("TABLE events ORDER BY 1", "1\n2\n");
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("first", false);
    connect.verify("second", false);
    connect.broker.delete_topic("first");
    connect.send("first", &[("", &plain_row(3))]);
    connect.wait_for_status("first", "RUNNING", "also has rows of topic second");
    copy.wait_for_rows("TABLE events ORDER BY 1", "1\n2\n");

    assert_eq!(connect.ask("DELETE", "/connectors/second", None).0, 204);
    copy.0.server.psql_in("copy", "DELETE FROM __connect_tables WHERE topic = 'second'").unwrap();
    copy.wait_for_rows("TABLE events", "3\n");
}

#[test]
fn a_truncate_event_without_a_schema_does_not_empty_a_shared_table() {
    let copy = DatabaseCopy::start("SELECT", "CREATE TABLE events (id int PRIMARY KEY)", &json!({}));
    let connect = &copy.0.connect;
    let event = |op: &str, row| json!({ "op": op, "before": null, "after": row, "source": {} }).to_string();
    for (name, id) in [("first", 1), ("second", 2)] {
        let row = json!({ "id": id });
        connect.send(name, &[(&row.to_string(), &event("c", row.clone()))]);
        let keys = json!({
            "topics": name, "collection.name.format": "events",
            "key.converter": "JsonConverter", "key.converter.schemas.enable": "false",
            "value.converter": "JsonConverter", "value.converter.schemas.enable": "false",
        });
        copy.create_sink(name, keys);
        copy.wait_for_rows("SELECT count(*) FROM events", &format!("{id}\n"));
    }
    connect.send("first", &[("", &event("t", json!(null)))]);
    connect.wait_for_status("first", "RUNNING", "also has rows of topic second");
    copy.wait_for_rows("TABLE events ORDER BY 1", "1\n2\n");
}

#[test]
fn a_sink_that_inherits_offsets_keeps_earlier_rows_when_repairs_are_enabled_later() {
    let table = "CREATE TABLE events (id int PRIMARY KEY); INSERT INTO events VALUES (99)";
    let copy = DatabaseCopy::start("SELECT", table, &json!({}));
    let connect = &copy.0.connect;
    let produce = |id: i32| {
        let row = || Some(plain_row(id).into());
        let record =
            ProducerRecord { key: row(), value: row(), ..ProducerRecord::new("events").partition(1) };
        connect.broker.produce_all([record]);
    };
    connect.broker.create_topic("events", 2);
    produce(1);
    produce(2);
    let offsets = BTreeMap::from([(TopicPartition::new("events", 1), OffsetAndMetadata::new(1))]);
    connect.broker.admin().alter_group_offsets("connect-heir", &offsets).unwrap();
    copy.create_sink("heir", json!({ "topics": "events", "tidemill.lost.records.action": "fail" }));
    copy.wait_for_rows("TABLE events ORDER BY 1", "2\n99\n");
    connect.update("heir", &json!({ "tidemill.lost.records.action": "repair" }));
    connect.broker.delete_topic("events");
    connect.broker.create_topic("events", 2);
    produce(3);
    wait_for_only_warning(&copy, "heir", "the topic was recreated. Run");
    copy.wait_for_rows("TABLE events ORDER BY 1", "2\n3\n99\n");
}

#[test]
fn earlier_rows_survive_a_topic_that_is_recreated_before_the_first_write() {
    let copy = DatabaseCopy::start(
        "SELECT",
        "CREATE TABLE found (id int PRIMARY KEY); INSERT INTO found VALUES (99)",
        &json!({}),
    );
    let Source { server, connect } = &copy.0;
    connect.broker.create_topic("db.public.t", 3);
    copy.create_sink("found", json!({ "topics": "db.public.t,missing", "collection.name.format": "found" }));
    // This warning shows that the sink has checked its topic.
    wait_for_only_warning(&copy, "found", "topic missing does not exist");
    connect.broker.delete_topic("db.public.t");
    server.query("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    connect.wait_for_status("found", "RUNNING", "may have rows that the topic does not have");
    copy.wait_for_rows("TABLE found ORDER BY 1", "1\n99\n");
}

#[test]
fn altered_offsets_keep_the_report_and_the_protection_of_earlier_rows() {
    let copy = copy_in_three_partitions("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (99)");
    let Source { server, connect } = &copy.0;
    wait_for_only_warning(&copy, "copy", EARLIER_ROWS);
    connect.while_stopped("copy", || connect.alter_sink_offset("copy", "db.public.t", 0, 1));
    server.query("INSERT INTO t VALUES (10)");
    copy.wait_for_rows("SELECT count(*) FROM t", "11\n");
    connect.verify("copy", false);
    wait_for_only_warning(&copy, "copy", EARLIER_ROWS);
    connect.broker.delete_topic("db.public.t");
    wait_for_only_warning(&copy, "copy", "the topic was recreated. Run");
    copy.wait_for_rows("SELECT count(*), max(id) FROM t", "11|99\n");
}
