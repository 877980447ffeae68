//! `verify` compares a sink with its targets and a source with its topics, and repairs them.

use serde_json::{Value as Json, json};

use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TABLES: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT n, n FROM generate_series(1, 5000) n;
    CREATE TABLE log (v int); INSERT INTO log VALUES (1), (1), (2)";

fn listed(result: &Json) -> Vec<String> {
    let keys = result["keys"].as_array().unwrap().iter();
    let mut keys: Vec<String> = keys
        .map(|key| format!("{} {}", key["key"].as_str().unwrap(), key["difference"].as_str().unwrap()))
        .collect();
    keys.sort();
    keys
}

#[test]
fn rows_edited_in_a_target_are_listed_and_repaired() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    copy.wait_until_equal(&["t", "log"]);
    let Source { server, connect } = &copy.0;
    let edits = "UPDATE t SET v = NULL WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (0, 0); INSERT INTO log VALUES (1)";
    server.psql_in("copy", edits).unwrap();
    let found = connect.verify("copy", false);
    assert_eq!(listed(&found[r#""public"."t""#]), ["(0) only_in_table", "(1) values", "(2) only_in_topic"]);
    assert_eq!(found[r#""public"."log""#]["differing"], 1);

    assert!(connect.verify("copy", true).values().all(|table| table["remaining"] == 0));
    copy.wait_until_equal(&["t", "log"]);
}

#[test]
fn records_that_the_source_did_not_write_are_listed_and_repaired() {
    let source = Source::start(TABLES);
    source.create(&json!({ "table.include.list": "public.t", "publication.autocreate.mode": "filtered" }));
    source.wait_for_changes();
    let event = r#"{"op":"c","after":{"id":0,"v":0},"source":{"name":"db","schema":"public","table":"t"}}"#;
    source.connect.send("db.public.t", &[(r#"{"id":0}"#, event), (r#"{"id":2}"#, "")]);
    assert_eq!(
        listed(&source.connect.verify("db", false)["public.t"]),
        ["id=0 only_in_topic", "id=2 only_in_table"]
    );
    assert_eq!(source.connect.verify("db", true)["public.t"]["remaining"], 0);
}

#[test]
fn verification_does_not_report_concurrent_writes() {
    let copy = DatabaseCopy::start(TABLES, "SELECT", &json!({}));
    copy.wait_until_equal(&["t", "log"]);
    let Source { server, connect } = &copy.0;
    std::thread::scope(|scope| {
        let verifying = scope.spawn(|| ["db", "copy"].map(|name| connect.verify(name, false)));
        for round in (0..).take_while(|_| !verifying.is_finished()) {
            server.query(&format!("UPDATE t SET v = v + 1 WHERE id % 200 = {round} % 200; DELETE FROM t WHERE id = {round}; INSERT INTO log VALUES ({round})"));
        }
        for results in verifying.join().unwrap() {
            assert!(results.values().all(|table| table["differing"] == 0), "{results:#?}");
        }
    });
}

#[test]
fn a_column_that_rounds_its_values_is_reported_and_differs() {
    let table = |types: [&str; 3]| {
        format!(
            "CREATE TABLE t (id int PRIMARY KEY, price {}, at {}, wide {});",
            types[0], types[1], types[2]
        )
    };
    let rows = "INSERT INTO t VALUES (1, 1.26, NULL, 1), (2, 1.2, '2026-01-01 10:00', 1), (3, 1.2, '2026-01-01', 1.5)";
    let source = table(["numeric(10, 2)", "timestamp", "numeric(5, 1)"]) + rows;
    let copy = DatabaseCopy::start(&source, &table(["numeric(10, 1)", "date", "numeric(9, 3)"]), &json!({}));
    let Source { server, connect } = &copy.0;
    connect.wait_for_status("copy", "RUNNING", "column price of table");
    assert_eq!(connect.warnings("copy").len(), 2);
    assert_eq!(listed(&connect.verify("copy", false)[r#""public"."t""#]), ["(1) values", "(2) values"]);

    let widen = "ALTER TABLE t ALTER price TYPE numeric(10, 2), ALTER at TYPE timestamp, ALTER wide TYPE numeric(5, 1)";
    server.psql_in("copy", widen).unwrap();
    connect.verify("copy", true);
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_float_column_that_rounds_exact_numbers_is_reported_and_differs() {
    let source =
        "CREATE TABLE t (id int PRIMARY KEY, x int, y numeric, a numeric(3, 2)[], small numeric(10, 2));
        INSERT INTO t VALUES (1, 16777217, 1, NULL, 1), (2, 1234567, 0.1, NULL, 0.1), (3, 1, 1, '{1.26}', 1),
            (4, 1, 0.12345678901234567891, NULL, 1)";
    let target = "CREATE TABLE t (id int PRIMARY KEY, x real, y float8, a numeric(3, 1)[], small float8)";
    let copy = DatabaseCopy::start(source, target, &json!({}));
    let connect = &copy.0.connect;
    connect.wait_for_status("copy", "RUNNING", "column x of table");
    assert_eq!(connect.warnings("copy").len(), 3);
    let differences = listed(&connect.verify("copy", false)[r#""public"."t""#]);
    assert_eq!(differences, ["(1) values", "(3) values", "(4) values"]);
}

#[test]
fn a_repair_keeps_a_row_whose_numeric_key_has_another_scale() {
    let sql = "CREATE TABLE t (id numeric PRIMARY KEY, v int); INSERT INTO t VALUES (2.50, 1)";
    let copy = DatabaseCopy::start(sql, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.psql_in("copy", "UPDATE t SET id = 2.5, v = 0").unwrap();
    assert_eq!(connect.verify("copy", true)[r#""public"."t""#]["remaining"], 0);
    assert_eq!(server.psql_in("copy", "SELECT v FROM t").unwrap(), "1\n");
}

#[test]
fn a_repair_keeps_the_rounded_rows_of_a_table_without_a_key() {
    let source = "CREATE TABLE t (price numeric(10, 2)); INSERT INTO t VALUES (1.26)";
    let copy = DatabaseCopy::start(source, "CREATE TABLE t (price numeric(10, 1))", &json!({}));
    let Source { server, connect } = &copy.0;
    connect.wait_for_status("copy", "RUNNING", "rounds its values");
    connect.verify("copy", true);
    assert_eq!(server.psql_in("copy", "TABLE t").unwrap(), "1.3\n");

    server.psql_in("copy", "ALTER TABLE t ALTER price TYPE numeric(10, 2) USING 1.26").unwrap();
    copy.wait_until_equal(&["t"]);
}

#[test]
fn the_verification_of_a_source_without_published_tables_fails() {
    let source = Source::start(&format!("{TABLES}; CREATE PUBLICATION dbz_publication"));
    source.create(&json!({}));
    let report = source.connect.verification_report("db", false);
    assert_eq!(report["state"], "FAILED", "{report}");
    assert!(report["error"].as_str().unwrap().contains("it captures no table"), "{report}");
}
