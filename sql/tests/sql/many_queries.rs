//! Tests many persistent queries on one server, which share threads, fetches and decoded rows.

use serde_json::json;

use crate::cluster::Cluster;

const QUERIES: usize = 30;

/// Returns whether the name of a thread of this process starts with `name`.
fn has_thread(name: &str) -> bool {
    let tasks = std::fs::read_dir("/proc/self/task").unwrap();
    // A thread may exit while the list is read.
    let mut names = tasks.filter_map(|task| std::fs::read_to_string(task.ok()?.path().join("comm")).ok());
    names.any(|found| found.starts_with(name))
}

fn inserts(numbers: impl IntoIterator<Item = usize>) -> String {
    let insert = |number| format!("INSERT INTO NUMBERS VALUES ({number}, {number});");
    numbers.into_iter().map(insert).collect()
}

#[test]
fn many_queries_of_one_topic_share_threads_and_each_has_its_rows() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(
        "CREATE STREAM NUMBERS (ID INT KEY, N INT) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    let query = |number: usize| {
        format!("CREATE STREAM F{number} AS SELECT ID, N FROM NUMBERS WHERE N % {QUERIES} = {number};")
    };
    server.execute(&(0..QUERIES).map(query).collect::<String>());
    server.execute(&inserts(0..2 * QUERIES));
    for number in 0..QUERIES {
        let other = number + QUERIES;
        server.expect(&format!("SELECT * FROM F{number};"), &json!([[number, number], [other, other]]));
    }
    assert!(!has_thread("_tidemill-sql"), "queries have no threads of their own");

    // A paused query does not block the others.
    server.execute("PAUSE CSAS_F3_4;");
    server.execute(&inserts([3, 4]));
    server.expect("SELECT N FROM F4;", &json!([[4], [4], [34]]));
    assert_eq!(server.rows("SELECT N FROM F3;").len(), 2);
    server.execute("RESUME CSAS_F3_4;");
    server.expect("SELECT N FROM F3;", &json!([[3], [3], [33]]));
}
