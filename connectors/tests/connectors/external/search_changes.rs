//! The Elasticsearch sink indexes Debezium change events without transforms, on a real server.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use super::search_server::SearchServer;
use super::search_sink::wait_for_documents;
use crate::configs::{sink, with};
use crate::postgres_copy::{LONG_TEXT, with_schemas};
use crate::postgres_source::Source;
use crate::topics::produce;
use crate::worker::Connect;

/// Copies the table `t` to an index. Both connectors get the keys in `more`.
fn indexed(sql: &str, index: &str, more: &Json) -> Source {
    let source = Source::start(sql);
    source.create(&with_schemas(more));
    source.wait_for_changes();
    let sink = with(sink(&SearchServer::shared().url(), "db.public.t"), with_schemas(more));
    source
        .connect
        .create("search", &with(sink, json!({ "topic.index.map": format!("db.public.t:{index}") })));
    source
}

#[test]
fn documents_have_the_types_of_the_table() {
    let sql = r#"CREATE TABLE t (id int PRIMARY KEY, price numeric, day date, at timestamp, zoned timestamptz, data jsonb, ratio float8,
            s text DEFAULT 'new');
        INSERT INTO t VALUES (1, 19.99, '2024-02-29', '2024-02-29 12:00', '2024-02-29 12:00Z', '{"a": [1]}', 0.5, NULL),
            (2, NULL, 'infinity', '9999-12-31', 'infinity', '"text"', 'NaN', 'x')"#;
    let source = indexed(sql, "cdc-types", &json!({ "value.converter.replace.null.with.default": "false" }));
    let expected = json!({
        "1": {
            "id": 1, "price": 19.99, "day": "2024-02-29", "at": "2024-02-29T12:00:00Z", "zoned": "2024-02-29T12:00:00.000000Z",
            "data": { "a": [1] }, "ratio": 0.5, "s": null,
        },
        "2": {
            "id": 2, "price": null, "day": "infinity", "at": "9999-12-31T00:00:00Z", "zoned": "infinity", "data": "text", "ratio": "NaN",
            "s": "x",
        },
    });
    wait_for_documents(&source.connect, "cdc-types", &expected);
    let mapping = SearchServer::shared().ask("GET", "/cdc-types/_mapping", &Json::Null);
    let types = ["price", "day", "at", "zoned"]
        .map(|field| &mapping["cdc-types"]["mappings"]["properties"][field]["type"]);
    assert_eq!(types, ["double", "date", "date", "date"]);
}

#[test]
fn documents_keep_unchanged_toast_values_and_follow_deletes() {
    let sql = format!(
        "CREATE TABLE t (id int PRIMARY KEY, n int, v text); INSERT INTO t VALUES (1, 0, {LONG_TEXT}), (2, 0, '')"
    );
    for (index, more) in [
        ("cdc-insert", json!({})),
        ("cdc-upsert", json!({ "write.method": "upsert" })),
        (
            "cdc-plain",
            json!({ "key.converter.schemas.enable": "false", "value.converter.schemas.enable": "false" }),
        ),
    ] {
        let source = indexed(&sql, index, &more);
        source.server.query("UPDATE t SET n = 1; DELETE FROM t WHERE id = 2");
        let text = source.server.query("SELECT v FROM t");
        wait_for_documents(&source.connect, index, &json!({ "1": { "id": 1, "n": 1, "v": text.trim() } }));
    }
}

#[test]
fn truncate_deletes_earlier_documents_only_also_when_replayed() {
    let sql = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 1500)";
    let mut source = indexed(sql, "cdc-truncated", &json!({ "skipped.operations": "none" }));
    source.server.query("TRUNCATE t; INSERT INTO t VALUES (1)");
    wait_for_documents(&source.connect, "cdc-truncated", &json!({ "1": { "id": 1 } }));
    source.connect.expire_groups();
    source.server.query("INSERT INTO t VALUES (2000)");
    wait_for_documents(
        &source.connect,
        "cdc-truncated",
        &json!({ "1": { "id": 1 }, "2000": { "id": 2000 } }),
    );
}

#[test]
fn a_closed_index_loses_no_record() {
    let connect = Connect::start();
    let server = SearchServer::shared();
    // The index name must not begin with an underscore.
    let config = with(
        sink(&server.url(), "__closed"),
        json!({ "behavior.on.malformed.documents": "warn", "max.retries": "0" }),
    );
    connect.create("search", &config);
    produce(&connect, "__closed", &[("1", json!({ "n": 1 }))]);
    wait_for_documents(&connect, "closed", &json!({ "1": { "n": 1 } }));
    server.ask("POST", "/closed/_close", &Json::Null);
    produce(&connect, "__closed", &[("2", json!({ "n": 2 }))]);
    eventually(|| {
        let status = connect.get("/connectors/search/status").to_string();
        if status.contains("index_closed_exception") { Ok(()) } else { Err(status) }
    });
    server.ask("POST", "/closed/_open", &Json::Null);
    wait_for_documents(&connect, "closed", &json!({ "1": { "n": 1 }, "2": { "n": 2 } }));
}

#[test]
fn widened_columns_and_exact_numbers_reach_the_index() {
    let exact = "12345678901234567890.123456789";
    let sql = format!(
        "CREATE TABLE t (id int PRIMARY KEY, n smallint, r real, data jsonb);
         INSERT INTO t VALUES (1, 1, 1, jsonb_build_array({exact}, {LONG_TEXT}))"
    );
    let source = indexed(&sql, "cdc-widened", &json!({}));
    source.server.query("UPDATE t SET n = 2");
    source.server.query(
        "ALTER TABLE t ALTER n TYPE bigint, ALTER r TYPE float8; UPDATE t SET n = 5e9, r = '-Infinity'",
    );
    eventually(|| {
        let text = SearchServer::shared().http.get("/cdc-widened/_source/1").body;
        let expected = format!(r#"{{"id":1,"n":5000000000,"r":"-Infinity","data":[{exact},"#);
        if text.starts_with(&expected) { Ok(()) } else { Err(format!("{text:.200}")) }
    });
}

#[test]
fn keys_and_values_that_the_server_would_refuse_are_adapted() {
    let sql = r#"CREATE TABLE t (id text PRIMARY KEY, data json, n numeric);
        INSERT INTO t VALUES ('', '{"a": 1, "b": "\":", "a": 2}', NULL), (repeat('x', 600), NULL, NULL), ('huge', NULL, 1e400)"#;
    let source = indexed(sql, "cdc-odd", &json!({}));
    // The test's JSON parser cannot read that number, so the document is deleted before the comparison.
    let wait_for_huge = |exists: bool| {
        eventually(|| {
            let found = SearchServer::shared().ask("GET", "/cdc-odd/_doc/huge?_source=false", &Json::Null);
            if found["found"] == exists {
                Ok(())
            } else {
                Err(source.connect.get("/connectors/search/status").to_string())
            }
        });
    };
    wait_for_huge(true);
    source.server.query("DELETE FROM t WHERE id = 'huge'");
    wait_for_huge(false);
    let hash = source.server.query("SELECT encode(sha256(repeat('x', 600)::bytea), 'hex')");
    let expected = json!({
        r#"[""]"#: { "id": "", "data": { "a": 2, "b": "\":" }, "n": null },
        hash.trim(): { "id": "x".repeat(600), "data": null, "n": null },
    });
    wait_for_documents(&source.connect, "cdc-odd", &expected);
}
