//! Tests that common input variations are deserialized, and that skipped, late and misplaced records are
//! reported to the client.

use serde_json::json;
use tidemill_client::ProducerRecord;
use tidemill_testkit::wait_until;

use crate::cluster::Cluster;

#[test]
fn unambiguous_values_are_read_and_others_are_reported() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let cases = [
        ("JSON", "TIMESTAMP", r#"{"v":"2024-05-06T07:08:09Z"}"#, Ok(json!("2024-05-06T07:08:09.000"))),
        ("JSON", "DATE", "\u{feff}{\"v\":\"2024-05-06\"}", Ok(json!("2024-05-06"))),
        ("JSON", "DECIMAL(8, 2)", r#"{"v":0.30000000000000004}"#, Ok(json!(0.3))),
        ("JSON", "BOOLEAN", r#"{"v":"true"}"#, Ok(json!(true))),
        ("DELIMITED", "BOOLEAN", " yes", Ok(json!(true))),
        ("DELIMITED", "INT", "\u{feff} 2.0", Ok(json!(2))),
        ("JSON", "DECIMAL(8, 2)", r#"{"v":0.305}"#, Err("without rounding")),
        ("JSON", "INT", r#"{"v":3000000000}"#, Err("BIGINT")),
        ("JSON", "DATE", r#"{"v":"20240506"}"#, Err("PARSE_DATE")),
        ("DELIMITED", "BOOLEAN", "maybe", Err("BOOLEAN")),
        ("DELIMITED", "STRING", "one\ntwo", Err("more than one line")),
    ];
    for (index, (format, kind, record, expected)) in cases.into_iter().enumerate() {
        server.execute(&format!("CREATE STREAM s{index} (v {kind}) WITH (KAFKA_TOPIC='s{index}', VALUE_FORMAT='{format}', PARTITIONS=1);"));
        cluster.write(&format!("s{index}"), record);
        match expected {
            Ok(value) => {
                assert_eq!(server.rows(&format!("SELECT * FROM s{index};")), [json!([value])], "{record}")
            }
            Err(reason) => {
                for select in ["*", "COUNT(v)"] {
                    let query = format!("SELECT {select} FROM s{index};");
                    for told in [server.warnings(&query), server.post("/query", &json!({ "ksql": query })).1]
                    {
                        assert!(
                            told.contains("skipped records: 1")
                                && told.contains(reason)
                                && told.contains("offset 0"),
                            "{record}: {told}"
                        );
                    }
                }
            }
        }
    }
}

#[test]
fn late_records_reach_the_client_and_the_processing_log() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    let select =
        "SELECT k, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 1 SECOND) GROUP BY k";
    server.execute(&format!(
        "CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
         INSERT INTO s (ROWTIME, k, v) VALUES (60000, 'a', 1); INSERT INTO s (ROWTIME, k, v) VALUES (1000, 'a', 1);
         INSERT INTO s (ROWTIME, k, v) VALUES (61000, 'a', 1); CREATE TABLE w AS {select};"
    ));
    let late = "late records, dropped from closed windows: 1";
    wait_until("a pull query warns", || server.warnings("SELECT * FROM w;").contains(late));
    server.expect("SELECT COUNT(*) AS n FROM KSQL_PROCESSING_LOG WHERE message->recordProcessingError->errorMessage LIKE '%is late%';", &json!([[1]]));
    assert!(server.warnings(&format!("{select} EMIT CHANGES LIMIT 2;")).contains(late));
}

#[test]
fn keys_in_unexpected_partitions_are_reported() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    for (name, is_misplaced) in [("good", false), ("bad", true)] {
        server.execute(&format!("CREATE SOURCE TABLE {name} (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON', PARTITIONS=4);"));
        let record = |key: i32| ProducerRecord::new(name).key(key.to_string()).value(r#"{"v":1}"#.to_owned());
        cluster.write_all(
            (0..20).map(|key| if is_misplaced { record(key).partition(key % 4) } else { record(key) }),
        );
        server.expect(&format!("SELECT COUNT(*) AS n FROM {name};"), &json!([[20]]));
        assert_eq!(
            server.warnings(&format!("SELECT * FROM {name};")).contains("unexpected partitions"),
            is_misplaced
        );
    }
}

#[test]
fn a_decimal_sum_is_null_while_it_overflows_and_exact_afterwards() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM s (k STRING KEY, d DECIMAL(6, 2)) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
         CREATE TABLE t AS SELECT k, SUM(d) AS total, AVG(d) AS mean FROM s GROUP BY k;
         INSERT INTO s VALUES ('a', 6000); INSERT INTO s VALUES ('a', 5000); INSERT INTO s VALUES ('a', 1);",
    );
    server.expect("SELECT total, mean FROM t;", &json!([[null, 3667.0]]));
    wait_until("the overflow is reported", || server.warnings("SELECT * FROM t;").contains("overflow"));
    server.execute("INSERT INTO s VALUES ('a', -2000);");
    server.expect("SELECT total FROM t;", &json!([[9001.0]]));
}

#[test]
fn invalid_constant_arguments_and_timestamp_columns_are_rejected() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM s (t STRING, n INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    for call in [
        "PARSE_TIMESTAMP(t, 'yyyy-MM-ddTHH:mm:ss.SSSZ')",
        "PARSE_TIMESTAMP(t, 'yyyy', 'Europe/Berln')",
        "REGEXP_EXTRACT('(', t)",
        "TO_BYTES(t, 'utf-9')",
        "EXTRACTJSONFIELD(t, 'a.b')",
    ] {
        assert!(
            server.query_error(&format!("SELECT {call} FROM s EMIT CHANGES;")).contains("is invalid"),
            "{call}"
        );
        assert!(
            server
                .refused(&format!("CREATE STREAM o AS SELECT {call} FROM s;"))
                .1
                .to_string()
                .contains("is invalid"),
            "{call}"
        );
    }
    let (_, refusal) = server.refused("CREATE STREAM o WITH (TIMESTAMP='n') AS SELECT * FROM s;");
    assert!(refusal.to_string().contains("It is INTEGER"), "{refusal}");
}

#[test]
fn push_queries_aggregate_without_group_by_and_honour_the_cache() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(&format!(
        "CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1); {}",
        "INSERT INTO s VALUES ('a', 2);".repeat(3)
    ));
    assert_eq!(
        server.rows("SELECT COUNT(*), SUM(v) FROM s EMIT CHANGES LIMIT 3;"),
        [json!([1, 2]), json!([2, 4]), json!([3, 6])]
    );
    let query = "SELECT k, COUNT(*) FROM s GROUP BY k EMIT CHANGES LIMIT 1;";
    let (_, body) = server.post(
        "/query",
        &json!({ "ksql": query, "streamsProperties": { "cache.max.bytes.buffering": 10_000_000 } }),
    );
    assert!(body.contains(r#"["a",3]"#), "{body}");
}
