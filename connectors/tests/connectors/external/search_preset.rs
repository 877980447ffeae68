//! `tidemill.ElasticsearchSink` indexes a whole database, and `verify` compares and repairs its indexes.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_testkit::{eventually, wait_until};

use super::search_server::SearchServer;
use super::search_sink::wait_for_documents;
use crate::configs::{three_partitions, with};
use crate::postgres_source::Source;
use crate::search_faults::{change_row, start_preset};
use crate::topics::{Read, consume_until};

/// Starts both presets. `name` is the source's name and the prefix of the indexes; the sink is `search`.
pub(super) fn indexed(name: &str, sql: &str) -> Source {
    let source = Source::start(sql);
    let url = format!("postgres://postgres@127.0.0.1:{}/postgres", source.server.port());
    let config = json!({ "connector.class": "tidemill.PostgresSource", "url": url, "status.update.interval.ms": "200" });
    source.connect.create(name, &config);
    let sink = json!({
        "connector.class": "tidemill.ElasticsearchSink", "url": SearchServer::shared().url(),
        "topics.regex": format!("{name}\\..*"),
    });
    source.connect.create("search", &sink);
    source
}

/// Waits until the documents of all indexes that match `pattern` are `expected`, whatever their ids.
pub(super) fn wait_for_sources(source: &Source, pattern: &str, expected: &[Json]) {
    let server = SearchServer::shared();
    eventually(|| {
        server.ask("POST", &format!("/{pattern}/_refresh"), &Json::Null);
        let found = server.ask("POST", &format!("/{pattern}/_search"), &json!({ "size": 100 }));
        let hits = found["hits"]["hits"].as_array().into_iter().flatten();
        let mut documents: Vec<Json> = hits.map(|hit| hit["_source"].clone()).collect();
        documents.sort_by_key(Json::to_string);
        if documents == expected {
            Ok(())
        } else {
            Err(format!("{documents:?}; {:?}", source.connect.warnings("search")))
        }
    });
}

fn assert_verified(source: &Source) {
    for (index, result) in source.connect.verify("search", false) {
        assert_eq!((&result["differing"], &result["skipped"]), (&json!(0), &Json::Null), "{index}: {result}");
    }
    assert_eq!(source.connect.warnings("search"), [""; 0]);
}

#[test]
fn awkward_tables_are_indexed() {
    let columns: Vec<String> = (0..520).map(|number| format!("c{number} text DEFAULT 'x'")).collect();
    let sql = format!(
        r#"CREATE TABLE "Item" (id int PRIMARY KEY, v int); INSERT INTO "Item" VALUES (1, 1);
        CREATE TABLE item (id int PRIMARY KEY, v int); INSERT INTO item VALUES (1, 2);
        CREATE TABLE reserved (id int PRIMARY KEY, _version int, _id text); INSERT INTO reserved VALUES (1, 5, 'a');
        CREATE TABLE nulls (id int PRIMARY KEY, rating text DEFAULT 'G'); INSERT INTO nulls VALUES (1, NULL);
        CREATE TABLE wide (id int PRIMARY KEY, {}); INSERT INTO wide (id) VALUES (1)"#,
        columns.join(", ")
    );
    let source = indexed("awkward", &sql);
    wait_for_sources(
        &source,
        "awkward.public.item*",
        &[json!({ "id": 1, "v": 1 }), json!({ "id": 1, "v": 2 })],
    );
    wait_for_sources(&source, "awkward.public.reserved", &[json!({ "id": 1, "_version_": 5, "_id_": "a" })]);
    wait_for_sources(&source, "awkward.public.nulls", &[json!({ "id": 1, "rating": null })]);
    let mut wide: Json = (0..520).map(|number| (format!("c{number}"), "x")).collect();
    wide["id"] = json!(1);
    wait_for_sources(&source, "awkward.public.wide", &[wide]);
    assert_verified(&source);
}

#[test]
fn the_index_follows_changed_types_and_keys() {
    let source =
        indexed("changed", "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)");
    let wait = |expected: Json| wait_for_documents(&source.connect, "changed.public.t", &expected);
    wait(json!({ "1": { "id": 1, "v": 1 }, "2": { "id": 2, "v": 2 } }));
    source.server.query("DELETE FROM t WHERE id = 2; ALTER TABLE t ALTER v TYPE text USING 'n' || v");
    wait(json!({ "1": { "id": 1, "v": "n1" } }));
    source.server.query("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v)");
    wait(json!({ r#"[1,"n1"]"#: { "id": 1, "v": "n1" } }));
    assert_verified(&source);
}

#[test]
fn a_changed_type_does_not_recreate_an_index_with_other_writers() {
    let source =
        indexed("written", "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)");
    let Source { server, connect } = &source;
    wait_for_sources(&source, "written.public.t", &[json!({ "id": 1, "v": 1 })]);
    connect.while_stopped("search", || {
        connect.update("search", &json!({ "tidemill.target.has.other.writers": "true" }));
    });
    SearchServer::shared().ask("PUT", "/written.public.t/_doc/9", &json!({ "id": 9 }));
    server.query("ALTER TABLE t ALTER v TYPE text USING 'n' || v");
    wait_for_sources(&source, "written.public.t", &[json!({ "id": 1, "v": "n1" }), json!({ "id": 9 })]);
}

#[test]
fn equal_rows_of_a_table_without_a_key_are_separate_documents() {
    let mut source = indexed("keyless", "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (1), (1), (2)");
    let rows = |values: &[i32]| values.iter().map(|v| json!({ "v": v })).collect::<Vec<_>>();
    wait_for_sources(&source, "keyless.public.t", &rows(&[1, 1, 1, 2]));
    source.server.query(
        "DELETE FROM t WHERE ctid = '(0,1)'; UPDATE t SET v = 3 WHERE v = 2; INSERT INTO t VALUES (3)",
    );
    wait_for_sources(&source, "keyless.public.t", &rows(&[1, 1, 3, 3]));
    source.connect.crash();
    source.server.query("INSERT INTO t VALUES (4)");
    wait_for_sources(&source, "keyless.public.t", &rows(&[1, 1, 3, 3, 4]));
    assert_verified(&source);
}

#[test]
fn many_equal_rows_are_counted_and_each_rejected_one_is_reported() {
    let mapping = json!({ "mappings": { "properties": { "v": { "type": "byte" } } } });
    SearchServer::shared().ask("PUT", "/many.public.t", &mapping);
    let source =
        indexed("many", "CREATE TABLE t (v int); INSERT INTO t SELECT 1 FROM generate_series(1, 40)");
    let Source { server, connect } = &source;
    wait_for_sources(&source, "many.public.t", &vec![json!({ "v": 1 }); 40]);
    server.query("DELETE FROM t WHERE ctid > '(0,5)'");
    wait_for_sources(&source, "many.public.t", &vec![json!({ "v": 1 }); 5]);

    let tolerance = json!({
        "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
        "errors.deadletterqueue.topic.replication.factor": "1",
    });
    connect.while_stopped("search", || connect.update("search", &tolerance));
    server.query("UPDATE t SET v = 1000");
    wait_for_sources(&source, "many.public.t", &[]);
    let rejected_rows = |read: &[Read]| BTreeSet::from_iter(read.iter().map(|record| &record.value)).len();
    consume_until(connect, "dead", |read| rejected_rows(read) == 5);
}

#[test]
fn documents_edited_in_the_index_are_listed_and_repaired() {
    let source =
        indexed("edited", "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)");
    let expected = json!({ "1": { "id": 1, "v": 1 }, "2": { "id": 2, "v": 2 } });
    wait_for_documents(&source.connect, "edited.public.t", &expected);
    let server = SearchServer::shared();
    // Each edit raises the document's version above the offset of its record.
    for _ in 0..5 {
        server.ask("PUT", "/edited.public.t/_doc/1", &json!({ "id": 1, "v": 0 }));
    }
    server.ask("DELETE", "/edited.public.t/_doc/2", &Json::Null);
    server.ask("PUT", "/edited.public.t/_doc/3", &json!({ "id": 3, "v": 3 }));
    assert_eq!(source.connect.verify("search", false)["edited.public.t"]["differing"], 3);
    assert_eq!(source.connect.verify("search", true)["edited.public.t"]["remaining"], 0);
    wait_for_documents(&source.connect, "edited.public.t", &expected);

    source.server.query("DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (3, 0)");
    let expected = json!({ "2": { "id": 2, "v": 2 }, "3": { "id": 3, "v": 0 } });
    wait_for_documents(&source.connect, "edited.public.t", &expected);
}

#[test]
fn a_repair_keeps_keyless_documents_whose_topic_ends_in_unreadable_records() {
    let source = indexed("unreadable", "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (2)");
    let rows = [json!({ "v": 1 }), json!({ "v": 2 })];
    wait_for_sources(&source, "unreadable.public.t", &rows);
    source.connect.update("search", &json!({ "errors.tolerance": "all" }));
    let unreadable = |_| ProducerRecord::new("unreadable.public.t").partition(0).value("{");
    source.connect.broker.produce_all((0..100).map(unreadable));
    let result = &source.connect.verify("search", true)["unreadable.public.t"];
    assert_eq!(result["differing"], 0, "{result}");
    wait_for_sources(&source, "unreadable.public.t", &rows);
}

#[test]
fn a_repair_counts_keyless_rows_once_although_the_first_record_is_skipped() {
    let server = SearchServer::shared();
    let keys =
        json!({ "topics": "skipped", "errors.tolerance": "all", "consumer.override.max.poll.records": "1" });
    let connect = start_preset(&server.url(), keys);
    for (n, changes) in [(1, "+"), (2, "++")] {
        connect.send("skipped", &[("", "{")]);
        change_row(&connect, "skipped", n, changes);
    }
    wait_until("the rows are indexed", || server.documents("skipped").as_object().unwrap().len() == 3);
    let expected = server.documents("skipped");
    // The first row is then written again before the sink finds an old document.
    let (id, _) = expected.as_object().unwrap().iter().find(|(_, row)| row["n"] == 1).unwrap();
    assert_eq!(server.ask("DELETE", &format!("/skipped/_doc/{id}"), &Json::Null)["result"], "deleted");
    assert_eq!(connect.verify("search", true)["skipped"]["remaining"], 0);
    assert_eq!(server.documents("skipped"), expected);
}

#[test]
fn a_keyless_table_is_rejected_only_if_it_is_routed_to_a_shared_index() {
    let table =
        |name: &str, key: &str| format!("CREATE TABLE {name} (v int {key}); INSERT INTO {name} VALUES (1);");
    let source = indexed("merged", &(table("a1", "PRIMARY KEY") + &table("a2", "") + &table("b1", "")));
    wait_for_sources(&source, "merged.public.*", &vec![json!({ "v": 1 }); 3]);
    let sink = json!({
        "connector.class": "tidemill.ElasticsearchSink", "url": SearchServer::shared().url(),
        "topics.regex": "merged.public.*", "errors.tolerance": "all",
        "transforms": "route", "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
        "transforms.route.regex": "merged.public.(.).", "transforms.route.replacement": "merged-$1",
    });
    source.connect.create("routed", &sink);
    source.connect.wait_for_status("routed", "RUNNING", "topic merged.public.a1 has the same target");
    source.server.query("TRUNCATE a2; INSERT INTO a1 VALUES (2); INSERT INTO b1 VALUES (2)");
    for index in ["merged-a", "merged-b"] {
        wait_for_sources(&source, index, &[json!({ "v": 1 }), json!({ "v": 2 })]);
    }
}

#[test]
fn keyless_documents_are_remembered_across_a_crash() {
    let mut source = indexed("crashed", "CREATE TABLE t (v int PRIMARY KEY); INSERT INTO t VALUES (1)");
    wait_for_sources(&source, "crashed.public.t", &[json!({ "v": 1 })]);
    source.server.query("ALTER TABLE t DROP CONSTRAINT t_pkey; INSERT INTO t VALUES (1)");
    wait_for_sources(&source, "crashed.public.t", &[json!({ "v": 1 }), json!({ "v": 1 })]);
    // The sink commits when it is idle, long before its next periodic checkpoint.
    std::thread::sleep(std::time::Duration::from_secs(1));
    source.connect.crash();

    source.server.query("ALTER TABLE t ADD id serial PRIMARY KEY");
    let documents = json!({ "1": { "v": 1, "id": 1 }, "2": { "v": 1, "id": 2 } });
    wait_for_documents(&source.connect, "crashed.public.t", &documents);
}

#[test]
fn a_deleted_index_is_noticed_by_a_task_that_has_only_repeated_keyless_changes() {
    let source = indexed("repeated", "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (2)");
    let rows = [json!({ "v": 1 }), json!({ "v": 2 })];
    wait_for_sources(&source, "repeated.public.t", &rows);
    let connect = &source.connect;
    // The second sink finds every change applied, as a task does after a crash in its first write.
    let mut sink = connect.get("/connectors/search/config");
    sink["name"] = "second".into();
    assert_eq!(connect.ask("PUT", "/connectors/search/stop", None).0, 204);
    connect.create("second", &sink);
    connect.wait_for_status("second", "RUNNING", "");
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("second", false);
    connect.while_stopped("second", || {
        drop(SearchServer::shared().ask("DELETE", "/repeated.public.t", &Json::Null))
    });
    wait_for_sources(&source, "repeated.public.t", &rows);
}

#[test]
fn a_late_truncate_event_keeps_the_keyed_documents_of_other_partitions() {
    let source = indexed("late", "SELECT");
    let Source { server, connect } = &source;
    connect.while_stopped("late", || connect.update("late", &three_partitions()));
    server.query("CREATE TABLE t (v int); INSERT INTO t SELECT 0 FROM generate_series(1, 20)");
    wait_for_sources(&source, "late.public.t", &vec![json!({ "v": 0 }); 20]);
    server.query("TRUNCATE t");
    wait_for_sources(&source, "late.public.t", &[]);
    server.query("ALTER TABLE t ADD PRIMARY KEY (v); INSERT INTO t SELECT generate_series(1, 9)");
    let rows: Vec<Json> = (1..=9).map(|v| json!({ "v": v })).collect();
    wait_for_sources(&source, "late.public.t", &rows);
    // A verification waits until the source has repaired its topic.
    connect.verify("late", true);
    connect.verify("search", false);

    // Partition 0, which has the keyless records, is read after the others.
    connect.while_stopped("search", || connect.alter_sink_offset("search", "late.public.t", 0, 0));
    assert_eq!(connect.verify("search", false)["late.public.t"]["differing"], 0);
}

#[test]
fn a_truncate_event_in_several_partitions_is_an_error_unless_deletes_follow() {
    let source = indexed("unordered", "SELECT");
    let Source { server, connect } = &source;
    let skip = |operations: &str| {
        let keys = with(three_partitions(), json!({ "skipped.operations": operations }));
        connect.while_stopped("unordered", || connect.update("unordered", &keys));
    };
    skip("none");
    server.query("CREATE TABLE t (v int PRIMARY KEY); INSERT INTO t VALUES (1)");
    wait_for_sources(&source, "unordered.public.t", &[json!({ "v": 1 })]);
    for v in 2..8 {
        server.query(&format!("TRUNCATE t; INSERT INTO t VALUES ({v})"));
        wait_for_sources(&source, "unordered.public.t", &[json!({ "v": v })]);
    }
    skip("d");
    server.query("TRUNCATE t");
    connect.wait_for_status("search", "RUNNING", "cannot be ordered");
}

#[test]
fn a_table_that_gains_a_key_keeps_one_document_for_each_row() {
    let source = indexed("gained", "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (2)");
    let rows = [json!({ "v": 1 }), json!({ "v": 2 })];
    wait_for_sources(&source, "gained.public.t", &rows);
    source.server.query("ALTER TABLE t ADD PRIMARY KEY (v)");
    wait_for_documents(&source.connect, "gained.public.t", &json!({ "1": rows[0], "2": rows[1] }));
    assert_eq!(source.connect.verify("search", false)["gained.public.t"]["differing"], 0);

    source.server.query("ALTER TABLE t DROP CONSTRAINT t_pkey; INSERT INTO t VALUES (2)");
    wait_for_sources(&source, "gained.public.t", &[rows[0].clone(), rows[1].clone(), rows[1].clone()]);

    source.server.query("ALTER TABLE t ADD id serial PRIMARY KEY");
    let documents = json!({ "1": { "v": 1, "id": 1 }, "2": { "v": 2, "id": 2 }, "3": { "v": 2, "id": 3 } });
    wait_for_documents(&source.connect, "gained.public.t", &documents);

    source.server.query("CREATE TABLE emptied (v int); INSERT INTO emptied VALUES (1)");
    wait_for_sources(&source, "gained.public.emptied", &rows[..1]);
    source.server.query("ALTER TABLE emptied ADD PRIMARY KEY (v); TRUNCATE emptied");
    wait_for_sources(&source, "gained.public.emptied", &[]);
}

#[test]
fn a_new_topic_replaces_the_documents_of_the_earlier_one_in_the_same_index() {
    let sql = "CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE u (LIKE t INCLUDING ALL);
        INSERT INTO t VALUES (1, 1); INSERT INTO u VALUES (1, 0)";
    let source = indexed("switched", sql);
    let sink = json!({
        "connector.class": "tidemill.ElasticsearchSink", "url": SearchServer::shared().url(),
        "topics": "switched.public.t", "transforms": "route", "transforms.route.type": "RegexRouter",
        "transforms.route.regex": ".*", "transforms.route.replacement": "switched-report",
    });
    source.connect.create("report", &sink);
    wait_for_sources(&source, "switched-report", &[json!({ "id": 1, "v": 1 })]);
    source.server.query("UPDATE t SET v = 2");
    wait_for_sources(&source, "switched-report", &[json!({ "id": 1, "v": 2 })]);
    source.connect.update("report", &json!({ "topics": "switched.public.u" }));
    wait_for_sources(&source, "switched-report", &[json!({ "id": 1, "v": 0 })]);
}

#[test]
fn a_restored_index_loses_its_extra_documents() {
    let source = indexed("restored", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let expected = json!({ "1": { "id": 1 } });
    wait_for_documents(&source.connect, "restored.public.t", &expected);
    assert_verified(&source);
    source.connect.while_stopped("search", || {
        let server = SearchServer::shared();
        server.ask("DELETE", "/restored.public.t", &Json::Null);
        server.ask("PUT", "/restored.public.t/_doc/2?refresh=true", &json!({ "id": 2 }));
    });
    wait_for_documents(&source.connect, "restored.public.t", &expected);
}

#[test]
fn a_new_sink_reports_the_extra_documents_that_it_finds() {
    SearchServer::shared().ask("PUT", "/found.public.t/_doc/9?refresh", &json!({ "id": 9 }));
    let source = indexed("found", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    source.connect.wait_for_status("search", "RUNNING", "it had rows before the sink's first write. Run");
    wait_for_sources(&source, "found.public.t", &[json!({ "id": 1 }), json!({ "id": 9 })]);
    source.connect.verify("search", true);
    wait_for_sources(&source, "found.public.t", &[json!({ "id": 1 })]);
}
