//! With default settings, an aggregate over change events stays exact when `tidemill dev` is killed.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_environment::{Random, SeededRandom};
use tidemill_testkit::wait_for;

use super::dev::Dev;
use super::process::tidemill;

/// The last aggregate reads change events only indirectly.
const STATEMENTS: &str = "
    CREATE TABLE t (id INT PRIMARY KEY, g INT, v INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON', PARTITIONS=3);
    CREATE TABLE direct AS SELECT g, COUNT(*) AS c, SUM(v) AS s FROM t GROUP BY g;
    CREATE TABLE plain WITH (FORMAT='JSON') AS SELECT * FROM t;
    CREATE TABLE indirect AS SELECT g, COUNT(*) AS c, SUM(v) AS s FROM plain GROUP BY g;";

#[test]
fn aggregates_over_change_events_survive_kills_with_default_settings() {
    let folder = tempfile::tempdir().unwrap();
    let start = || Dev::start_with(folder.path(), &["--no-samples"]);
    let mut dev = start();
    dev.ask(STATEMENTS);
    let mut random = SeededRandom::new(1);
    let mut rows = BTreeMap::new();
    for round in 0..4 {
        let producer = Producer::connect(ProducerConfig::new(&dev.kafka)).unwrap().blocking();
        for update in 0..400 {
            let id = update % 30;
            let group = random.next_u64() % 3;
            let value = random.next_u64() % 100;
            rows.insert(id, (group, value));
            let record = ProducerRecord::new("t").key(json!({ "id": id }).to_string());
            let row = json!({ "id": id, "g": group, "v": value });
            producer.send(record.value(row.to_string())).unwrap().wait().unwrap();
        }
        drop(dev);
        dev = start();
        let totals = |group: u64| {
            let values = rows.values().filter(|row| row.0 == group).map(|row| row.1);
            json!({ "G": group, "C": values.clone().count(), "S": values.sum::<u64>() })
        };
        for table in ["direct", "indirect"] {
            let expected: Vec<Json> = (0..3).map(totals).collect();
            wait_for(
                &format!("{table} after kill {round}"),
                || query_rows(&dev, table),
                |rows| *rows == expected,
            );
        }
    }
}

/// Returns the rows of a table, or none while the query fails.
fn query_rows(dev: &Dev, table: &str) -> Vec<Json> {
    let query = format!("SELECT * FROM {table} ORDER BY g;");
    let output = tidemill(&["sql", "--server", &dev.sql, "-o", "jsonl", "-e", &query]).output().unwrap();
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}
