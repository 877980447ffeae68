//! Tests the `tidemill sql` shell, with an embedded server and with a remote one.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use tidemill_testkit::free_address;

use super::process::{Broker, Outcome, run, tidemill};

const ORDERS: &str = "
    -- Two orders; the first has a semicolon in its item.
    CREATE STREAM orders (id STRING KEY, item STRING, price DECIMAL(5, 2))
        WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);
    INSERT INTO orders VALUES ('a', 'tea; green', 4.20);
    INSERT INTO orders VALUES ('b', 'cups', 17.00);
";

/// Runs a shell in a folder with `input` as what is piped into it.
fn shell(folder: &Path, arguments: &[&str], input: &str) -> Outcome {
    let mut command = tidemill(&[&["sql"], arguments].concat());
    run(command.current_dir(folder).env_remove("TIDEMILL_SQL_URL"), input.as_bytes())
}

#[test]
fn a_script_prints_tables() {
    let folder = tempfile::tempdir().unwrap();
    let dear = "WITH dear AS (SELECT * FROM orders WHERE price > 5) SELECT item FROM dear";
    let script = format!("{ORDERS} SHOW STREAMS; SELECT * FROM orders; {dear}");
    let answer = shell(folder.path(), &["-e", &script], "").succeeded();
    let expected = "Stream created\n\
                    NAME                 TOPIC                        KEYS   VALUES  WINDOWED\n\
                    KSQL_PROCESSING_LOG  default_ksql_processing_log  KAFKA  JSON    no\n\
                    ORDERS               orders                       KAFKA  JSON    no\n\
                    ID  ITEM        PRICE\n\
                    a   tea; green  4.20\n\
                    b   cups        17.00\n\
                    ITEM\n\
                    cups\n";
    assert_eq!(answer, expected);
}

#[test]
fn a_query_can_begin_with_values_or_from() {
    let folder = tempfile::tempdir().unwrap();
    let script = format!("{ORDERS} VALUES ('seven'); FROM orders SELECT *;");
    let output = shell(folder.path(), &["-e", &script], "").succeeded();
    assert!(output.contains("\nseven\n") && output.contains("tea; green"), "{output}");
}

#[test]
fn a_script_stops_at_its_first_error_and_shows_the_position() {
    let folder = tempfile::tempdir().unwrap();
    let script =
        format!("{ORDERS} SELECT item,\n  cost FROM orders; CREATE STREAM late AS SELECT * FROM orders;");
    let caret = "Statement:   cost FROM orders;\n             ^";
    shell(folder.path(), &["-e", &script], "").failed(1, &["'COST' cannot be resolved", caret]);
    let script = "SELECT * FORM orders;";
    let caret = "Statement: SELECT * FORM orders;\n                    ^";
    shell(folder.path(), &["-e", script], "").failed(1, &["line 1:10: Syntax Error", caret]);
    shell(folder.path(), &["-e", "DESCRIBE other;"], "").failed(1, &["'OTHER'"]);
    shell(folder.path(), &["-e", "SELECT * FROM other;"], "")
        .failed(1, &["OTHER does not exist", "hint: `SHOW STREAMS;`"]);
    let streams = shell(folder.path(), &["-e", "SHOW STREAMS;"], "").succeeded();
    assert!(streams.contains("ORDERS") && !streams.contains("LATE"), "{streams}");
}

#[test]
fn files_and_pipes_are_scripts_with_settings_and_commands() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("orders.sql"), ORDERS).unwrap();
    let script = "run script 'orders.sql'\noutput jsonl\nspool 'copy.txt'\nDEFINE who = 'b';\n\
                  SELECT price, item FROM orders WHERE id = '${who}'; exit\nSELECT nonsense;";
    std::fs::write(folder.path().join("all.sql"), script).unwrap();
    let expected = "Stream created\n{\"PRICE\":17.00,\"ITEM\":\"cups\"}\n";
    assert_eq!(shell(folder.path(), &["-f", "all.sql"], "").succeeded(), expected);
    let copy = std::fs::read_to_string(folder.path().join("copy.txt")).unwrap();
    assert!(copy.ends_with("{\"PRICE\":17.00,\"ITEM\":\"cups\"}\n"), "{copy}");
    let query = "SET 'auto.offset.reset' = 'earliest';\nSELECT id FROM orders EMIT CHANGES LIMIT 2;";
    let answer = shell(folder.path(), &["-o", "json"], query).succeeded();
    assert_eq!(
        serde_json::from_str::<Value>(&answer).unwrap(),
        serde_json::json!([{ "ID": "a" }, { "ID": "b" }])
    );
    assert_eq!(shell(folder.path(), &[], query).succeeded(), "ID\na\nb\n");
    shell(folder.path(), &["-f", "none.sql"], "").failed(1, &["none.sql"]);
}

#[test]
fn tables_persist_and_queries_resume_when_the_shell_restarts() {
    let folder = tempfile::tempdir().unwrap();
    let create = format!(
        "SET 'auto.offset.reset' = 'earliest'; {ORDERS}
         CREATE TABLE totals AS SELECT id, SUM(price) AS total FROM orders GROUP BY id;"
    );
    shell(folder.path(), &["-e", &create], "").succeeded();
    let ask =
        "SHOW TABLES; SET 'auto.offset.reset' = 'earliest'; INSERT INTO orders VALUES ('c', 'pot', 30.00);
               SELECT id, total FROM totals EMIT CHANGES LIMIT 3;";
    let answer = shell(folder.path(), &["-e", ask, "-o", "jsonl"], "").succeeded();
    let (tables, totals) = answer.split_once('\n').unwrap();
    assert!(tables.contains("\"TOTALS\""), "{tables}");
    let totals: BTreeSet<&str> = totals.lines().collect();
    let expected =
        [r#"{"ID":"a","TOTAL":4.20}"#, r#"{"ID":"b","TOTAL":17.00}"#, r#"{"ID":"c","TOTAL":30.00}"#];
    assert_eq!(totals, BTreeSet::from(expected));
}

#[test]
fn a_shell_on_another_cluster_has_a_server_but_no_broker_of_its_own() {
    let broker = Broker::start();
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["--bootstrap-server", broker.address(), "-e", ORDERS];
    shell(folder.path(), &arguments, "").succeeded();
    assert_eq!(broker.rows(&["consume", "orders"]).len(), 2);
    assert!(!folder.path().join(".tidemill/broker").exists());
}

#[test]
fn unreachable_sql_server_error_includes_the_address_and_a_hint() {
    let folder = tempfile::tempdir().unwrap();
    let address = free_address().to_string();
    shell(folder.path(), &["--server", &address, "-e", "SHOW STREAMS;"], "")
        .failed(1, &["cannot connect to a SQL server at http://127.0.0.1", "hint: `tidemill dev`"]);
}

#[test]
fn script_files_tolerate_editor_variations_and_errors_include_file_and_line() {
    let folder = tempfile::tempdir().unwrap();
    let run_file = |text: &str| {
        std::fs::write(folder.path().join("script.sql"), text).unwrap();
        shell(folder.path(), &["-f", "script.sql", "-o", "jsonl"], "")
    };
    for text in [
        "\u{feff}SELECT\u{a0}1 AS n;;",
        "-- old line ends\rSELECT 1 AS n;\r",
        "SELECT 1 AS n -- no semicolon",
    ] {
        assert_eq!(run_file(text).succeeded(), "{\"N\":1}\n", "{text:?}");
    }
    run_file("\n/* open\nSELECT 1 AS n;").failed(1, &["script.sql", "line 2 is not closed"]);
    run_file("SHOW TYPES;\n\nSELECT *\n  FROM nowhere;").failed(1, &["script.sql:4", "NOWHERE"]);
}
