//! Document versions keep increasing, and no document is lost, when an index is replaced after repairs.

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use super::search_preset::{indexed, wait_for_sources};
use super::search_server::SearchServer;
use crate::postgres_source::Source;
use crate::search_faults::{change_row, start_preset};
use crate::worker::Connect;

/// Makes the sink read its topics again, with higher versions.
fn repair(connect: &Connect, index: &str) {
    SearchServer::shared().ask("PUT", &format!("/{index}/_doc/foreign"), &json!({ "v": 0 }));
    assert_eq!(connect.verify("search", true)[index]["remaining"], 0);
}

/// Puts the index for table `t` of a source behind an alias.
fn create_alias(name: &str) {
    let alias = format!("{name}.public.t");
    SearchServer::shared().ask("PUT", &format!("/{name}-1"), &json!({ "aliases": { alias: {} } }));
}

fn aliased(name: &str, sql: &str) -> Source {
    create_alias(name);
    indexed(name, sql)
}

/// Copies the documents to a new index, which resets their versions, and moves the alias there.
fn reindex(name: &str) {
    let server = SearchServer::shared();
    let old_index = format!("{name}-1");
    let new_index = format!("{name}-2");
    // The test server lacks the module for `_reindex`.
    for (id, document) in server.documents(&old_index).as_object().unwrap() {
        assert_eq!(server.ask("PUT", &format!("/{new_index}/_doc/{id}"), document)["_version"], 1);
    }
    let actions = json!({ "actions": [
        { "remove_index": { "index": old_index } },
        { "add": { "index": new_index, "alias": format!("{name}.public.t") } },
    ] });
    assert_eq!(server.ask("POST", "/_aliases", &actions)["acknowledged"], true);
}

fn rows(values: &[i32]) -> Vec<Json> {
    values.iter().map(|v| json!({ "v": v })).collect()
}

#[test]
fn keyless_documents_are_kept_after_a_reindex() {
    let mut source =
        aliased("copied", "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (1), (2), (3), (4)");
    let index = "copied.public.t";
    wait_for_sources(&source, index, &rows(&[1, 1, 2, 3, 4]));
    repair(&source.connect, index);
    wait_for_sources(&source, index, &rows(&[1, 1, 2, 3, 4]));
    reindex("copied");
    source.server.query("DELETE FROM t WHERE v = 2");
    wait_for_sources(&source, index, &rows(&[1, 1, 3, 4]));
    source.connect.restart();
    source.server.query("DELETE FROM t WHERE v = 3; INSERT INTO t VALUES (1)");
    wait_for_sources(&source, index, &rows(&[1, 1, 1, 4]));
}

#[test]
fn keyless_documents_whose_records_have_expired_are_kept_after_a_reindex() {
    let server = SearchServer::shared();
    let index = "expired.public.t";
    create_alias("expired");
    // The Postgres source would send the rows of an expired topic again.
    let mut connect = start_preset(&server.url(), json!({ "topics": index }));
    let has_documents = |count: usize| server.documents(index).as_object().unwrap().len() == count;
    change_row(&connect, index, 1, "++");
    wait_until("the rows are indexed", || has_documents(2));
    repair(&connect, index);
    connect.broker.expire_records(index);
    reindex("expired");
    connect.restart();
    change_row(&connect, index, 2, "+");
    wait_until("the new row is indexed", || {
        server.documents(index).as_object().unwrap().values().any(|row| row["n"] == 2)
    });
    assert!(has_documents(3), "{}", server.documents(index));
}

#[test]
fn updates_apply_after_two_repairs_and_a_reindex() {
    let mut source =
        aliased("swapped", "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)");
    let index = "swapped.public.t";
    let wait_for_value =
        |source: &Source, v: i32| wait_for_sources(source, index, &[json!({ "id": 1, "v": v })]);
    wait_for_value(&source, 1);
    repair(&source.connect, index);
    repair(&source.connect, index);
    wait_for_value(&source, 1);
    reindex("swapped");
    source.server.query("UPDATE t SET v = 2");
    wait_for_value(&source, 2);
    source.connect.restart();
    source.server.query("UPDATE t SET v = 3");
    wait_for_value(&source, 3);
}

#[test]
fn updates_apply_after_two_repairs_and_a_type_change_that_recreates_the_index() {
    let source =
        indexed("recreated", "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)");
    let index = "recreated.public.t";
    wait_for_sources(&source, index, &[json!({ "id": 1, "v": 1 })]);
    repair(&source.connect, index);
    repair(&source.connect, index);
    source.server.query("ALTER TABLE t ALTER v TYPE boolean USING v > 0");
    wait_for_sources(&source, index, &[json!({ "id": 1, "v": true })]);
    wait_until("the sink reads the topic again", || {
        let mapping = SearchServer::shared().ask("GET", &format!("/{index}/_mapping"), &Json::Null);
        mapping[index]["mappings"]["_meta"]["tidemill"]["topics"][index].is_object()
    });
    source.server.query("UPDATE t SET v = false");
    wait_for_sources(&source, index, &[json!({ "id": 1, "v": false })]);
}
