//! The configuration of a running source or sink is edited.

use serde_json::json;
use tidemill_testkit::wait_until;

use crate::configs::with;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TABLE: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT n, n FROM generate_series(1, 3) n";

#[test]
fn a_sink_returns_to_the_default_table_name() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    connect.update("copy", &json!({ "collection.name.format": "a" }));
    server.query("DELETE FROM t WHERE id = 1");
    copy.wait_for_rows("SELECT id FROM a ORDER BY 1", "2\n3\n");
    connect.update("copy", &json!({ "collection.name.format": "" }));
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_sink_with_default_names_leaves_the_table_of_another_sink_alone() {
    let copy = DatabaseCopy::start(
        TABLE,
        "SELECT",
        &json!({ "collection.name.format": "a", "field.exclude.list": "v" }),
    );
    copy.wait_for_rows("TABLE a ORDER BY 1", "1\n2\n3\n");
    copy.create_sink("whole", json!({ "topics": "db.public.t" }));
    copy.wait_until_equal(&["t"]);
    copy.wait_for_rows("TABLE a ORDER BY 1", "1\n2\n3\n");
}

#[test]
fn a_preset_sink_applies_new_filters_and_transforms_to_old_rows() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({ "field.exclude.list": "v" }));
    copy.wait_for_rows("TABLE t ORDER BY 1", "1\n2\n3\n");
    let connect = &copy.0.connect;
    connect.update("copy", &json!({ "field.exclude.list": "" }));
    copy.wait_until_equal(&["t"]);

    let route = json!({
        "transforms": "route", "transforms.route.type": "RegexRouter",
        "transforms.route.regex": ".*", "transforms.route.replacement": "routed",
        "collection.name.format": "${topic}",
    });
    let foreign = "CREATE TABLE routed (LIKE t INCLUDING ALL); INSERT INTO routed VALUES (9, 9)";
    copy.0.server.psql_in("copy", foreign).unwrap();
    connect.update("copy", &route);
    connect.wait_for_status("copy", "RUNNING", "may have rows that the topic does not have");
    copy.0.server.query("UPDATE t SET v = 0");
    copy.wait_for_rows("SELECT sum(v) FROM routed", "9\n");
    copy.wait_for_rows("SELECT id FROM routed ORDER BY 1", "1\n2\n3\n9\n");

    connect.update("copy", &json!({ "field.exclude.list": "v" }));
    connect.wait_for_status("copy", "RUNNING", "checking the target");
    connect.wait_for_status("copy", "RUNNING", "may have rows that the topic does not have");
    copy.wait_for_rows("SELECT id FROM routed ORDER BY 1", "1\n2\n3\n9\n");
}

#[test]
fn a_java_sink_reports_new_filters_and_not_a_new_batch_size() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let connect = &copy.0.connect;
    copy.create_java_sink("java", &json!({ "field.exclude.list": "v" }));
    copy.wait_for_rows("TABLE java ORDER BY 1", "1\n2\n3\n");
    connect.update("java", &json!({ "batch.size": "7" }));
    copy.0.server.query("INSERT INTO t VALUES (4, 4)");
    copy.wait_for_rows("TABLE java ORDER BY 1", "1\n2\n3\n4\n");
    // A verification waits until the sink has checked its topic.
    connect.verify("java", false);
    assert_eq!(connect.warnings("java"), [""; 0]);

    connect.update("java", &json!({ "field.exclude.list": "" }));
    connect.wait_for_status("java", "RUNNING", "configuration has changed");
    connect.verify("java", true);
    copy.wait_for_rows("SELECT sum(v) FROM java", "10\n");
}

#[test]
fn the_removal_of_a_filter_that_dropped_every_record_is_applied_or_reported() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let Source { server, connect } = &copy.0;
    let filter = json!({ "transforms": "drop", "transforms.drop.type": "Filter" });
    let keys = json!({ "topics": "db.public.t", "collection.name.format": "preset" });
    copy.wait_until_equal(&["t"]);
    copy.create_sink("preset", with(keys, filter.clone()));
    copy.create_java_sink("java", &filter);
    for name in ["preset", "java"] {
        connect.wait_for_status(name, "RUNNING", "");
        connect.verify(name, false);
        connect.update(name, &json!({ "transforms": "" }));
    }
    connect.wait_for_status("java", "RUNNING", "configuration has changed");
    copy.wait_for_rows("TABLE preset ORDER BY 1", "1|1\n2|2\n3|3\n");

    connect.update("preset", &filter);
    connect.wait_for_status("preset", "RUNNING", "may have rows that the topic does not have");
    server.query("UPDATE t SET v = 0 WHERE id = 1; DELETE FROM t WHERE id = 2");
    copy.wait_until_equal(&["t"]);
    connect.verify("preset", false);
    connect.update("preset", &json!({ "transforms": "" }));
    copy.wait_for_rows("TABLE preset ORDER BY 1", "1|0\n3|3\n");
}

#[test]
fn verify_finds_a_table_that_no_record_names_any_more() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let connect = &copy.0.connect;
    copy.create_java_sink("java", &json!({ "collection.name.format": "java_${source.table}" }));
    copy.wait_for_rows("SELECT count(*) FROM java_t", "3\n");
    connect.verify("java", false);
    connect.update("java", &json!({ "transforms": "drop", "transforms.drop.type": "Filter" }));
    connect.wait_for_status("java", "RUNNING", "configuration has changed");
    let results = connect.verify("java", true);
    assert_eq!(results.values().map(|result| &result["differing"]).collect::<Vec<_>>(), [3]);
    copy.wait_for_rows("SELECT count(*) FROM java_t", "0\n");
}

#[test]
fn a_sink_that_applies_no_deletes_reports_new_filters() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let connect = &copy.0.connect;
    copy.create_java_sink("java", &json!({ "field.exclude.list": "v", "delete.enabled": "false" }));
    copy.wait_for_rows("TABLE java ORDER BY 1", "1\n2\n3\n");
    connect.verify("java", false);
    connect.update("java", &json!({ "field.exclude.list": "" }));
    connect.wait_for_status("java", "RUNNING", "under the earlier configuration");
    connect.verify("java", true);
    copy.wait_for_rows("SELECT sum(v) FROM java", "6\n");
    wait_until("the report has ended", || connect.warnings("java").is_empty());
}

#[test]
fn a_sink_that_routes_each_record_reports_new_filters() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let connect = &copy.0.connect;
    let keys = json!({
        "field.exclude.list": "v", "transforms": "route", "transforms.route.type": "TimestampRouter",
    });
    copy.create_java_sink("java", &keys);
    copy.wait_for_rows("TABLE java ORDER BY 1", "1\n2\n3\n");
    connect.update("java", &json!({ "field.exclude.list": "" }));
    connect.wait_for_status(
        "java",
        "RUNNING",
        "keep the rows that were written under the earlier configuration",
    );
}

#[test]
fn a_sink_reports_the_rows_of_a_topic_that_it_no_longer_reads() {
    let sql = format!("{TABLE}; CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (1, 0)");
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
    copy.create_sink("report", json!({ "topics": "db.public.t", "collection.name.format": "report" }));
    copy.wait_for_rows("SELECT count(*) FROM report", "3\n");
    let connect = &copy.0.connect;
    connect.update("report", &json!({ "topics": "db.public.u" }));
    connect.wait_for_status("report", "RUNNING", "because it was the target of topic db.public.t. Run");
    copy.wait_for_rows("SELECT count(*) FROM report", "3\n");
    connect.verify("report", true);
    copy.wait_for_rows("TABLE report", "1|0\n");
}

#[test]
fn a_sink_rewrites_a_topic_when_it_resubscribes() {
    let sql = format!("{TABLE}; CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (1, 0)");
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
    copy.create_sink("report", json!({ "topics": "db.public.t", "collection.name.format": "report" }));
    let wait_for = |expected: &str| copy.wait_for_rows("TABLE report ORDER BY 1", expected);
    let connect = &copy.0.connect;
    wait_for("1|1\n2|2\n3|3\n");
    connect.update("report", &json!({ "topics": "db.public.u" }));
    wait_for("1|0\n2|2\n3|3\n");
    connect.update("report", &json!({ "topics": "db.public.t" }));
    wait_for("1|1\n2|2\n3|3\n");

    connect.update("report", &json!({ "topics": "db.public.u" }));
    connect.wait_for_status("report", "RUNNING", "may have rows that the topic does not have");
    wait_for("1|0\n2|2\n3|3\n");
    connect.verify("report", true);
    wait_for("1|0\n");
    connect.update("report", &json!({ "topics": "db.public.t,db.public.u" }));
    copy.wait_for_rows("SELECT id FROM report ORDER BY 1", "1\n2\n3\n");
}

#[test]
fn a_sink_keeps_the_rows_that_it_finds_in_another_database_until_a_repair_is_requested() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("CREATE DATABASE other");
    let foreign = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (9, 9)";
    server.psql_in("other", foreign).unwrap();
    let ids = || server.psql_in("other", "SELECT id FROM t ORDER BY 1").unwrap();
    let wait_for_report = |cause: &str| {
        wait_until("the sink has reported or deleted the row", || {
            connect.warnings("copy").concat().contains(&format!("{cause}. Run")) || !ids().contains('9')
        });
        assert_eq!(ids(), "1\n2\n3\n9\n");
    };
    let url = format!("postgres://postgres@127.0.0.1:{}/other", server.port());
    connect.update("copy", &json!({ "url": url }));
    wait_for_report("its target was replaced");

    connect.broker.delete_topic("db.public.t");
    wait_for_report("the topic was recreated");
    connect.verify("copy", true);
    assert_eq!(ids(), "1\n2\n3\n");

    server.psql_in("copy", "INSERT INTO t VALUES (9, 9)").unwrap();
    connect.while_stopped("copy", || {
        connect.broker.delete_topic("db.public.t");
        connect.update("copy", &json!({ "url": url.replace("/other", "/copy") }));
    });
    connect.wait_for_status("copy", "RUNNING", "the topic was recreated. Run");
    copy.wait_for_rows("SELECT id FROM t ORDER BY 1", "1\n2\n3\n9\n");
}

#[test]
fn a_sink_reports_the_rows_of_a_topic_that_an_empty_one_has_replaced() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.create_sink("report", json!({ "topics": "db.public.t", "collection.name.format": "report" }));
    copy.wait_for_rows("SELECT count(*) FROM report", "3\n");
    let connect = &copy.0.connect;
    connect.broker.create_topic("empty", 3);
    connect.update("report", &json!({ "topics": "empty" }));
    connect.wait_for_status("report", "RUNNING", "the target of topic empty may have rows");
    connect.broker.create_topic("next", 3);
    connect.update("report", &json!({ "topics": "next" }));
    connect.wait_for_status("report", "RUNNING", "the target of topic next may have rows");
}

#[test]
fn a_topic_that_is_missing_at_the_start_of_a_sink_is_repaired_once_in_a_shared_table() {
    let sql = format!("{TABLE}; CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (9, 9)");
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
    let keys =
        json!({ "topics": "db.public.t,db.public.u", "collection.name.format": "report", "tasks.max": "2" });
    copy.create_sink("report", keys);
    copy.wait_for_rows("SELECT id FROM report ORDER BY 1", "1\n2\n3\n9\n");
    let Source { server, connect } = &copy.0;
    connect.verify("report", false);
    connect.while_stopped("db", || {
        connect.while_stopped("report", || connect.broker.delete_topic("db.public.t"));
        connect.wait_for_status("report", "RUNNING", "no longer exists");
        server.query("DELETE FROM t WHERE id = 1");
        // Only a cleanup can delete this row.
        server.psql_in("copy", "INSERT INTO report VALUES (5, 5)").unwrap();
    });
    copy.wait_for_rows("SELECT id FROM report ORDER BY 1", "2\n3\n9\n");
    wait_until("the repair has ended", || connect.warnings("report").is_empty());
}

#[test]
fn a_source_repairs_the_topic_to_which_it_returns() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    let route = json!({
        "transforms": "route", "transforms.route.type": "RegexRouter",
        "transforms.route.regex": "db\\.public\\.t", "transforms.route.replacement": "routed",
    });
    connect.update("db", &route);
    connect.wait_for_status("db", "RUNNING", "");
    copy.create_sink("routed", json!({ "topics": "routed", "collection.name.format": "routed" }));
    copy.wait_for_rows("SELECT sum(v) FROM routed", "6\n");
    server.query("DELETE FROM t WHERE id = 1; UPDATE t SET v = 0 WHERE id = 2");
    copy.wait_for_rows("SELECT sum(v) FROM routed", "3\n");
    wait_until("the repair of the new topic has ended", || connect.warnings("db").is_empty());
    // A verification makes the source commit its offsets, so that it repeats no change.
    connect.verify("db", false);
    connect.update("db", &json!({ "transforms": "" }));
    copy.wait_until_equal(&["t"]);
}
