//! Replaying in-order history from several partitions loses no record as late, and a table is read from its beginning.

use serde_json::json;
use tidemill_client::ProducerRecord;
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const START_MS: i64 = 1_700_000_000_000;
const SOURCE: &str =
    "CREATE STREAM h (page STRING, n INT) WITH (KAFKA_TOPIC='h', VALUE_FORMAT='JSON', PARTITIONS=4);";

/// Writes records that are `apart_ms` apart to the partitions in turn.
fn write_history(cluster: &Cluster, topic: &str, count: i32, apart_ms: i64) {
    cluster.write_all((0..count).map(|n| {
        let value = json!({ "page": format!("p{}", n % 7), "n": n }).to_string();
        ProducerRecord::new(topic).value(value).partition(n % 4).timestamp(START_MS + i64::from(n) * apart_ms)
    }));
}

fn count_by(server: &Server, name: &str, source: &str, window: &str) {
    server.execute(&format!(
        "CREATE TABLE {name} AS SELECT page, COUNT(*) AS n FROM {source} WINDOW {window} GROUP BY page;"
    ));
}

const STRICT: &str = "TUMBLING (SIZE 1 HOUR, RETENTION 30 DAYS, GRACE PERIOD 0 SECONDS)";

#[test]
fn windows_count_all_history_whatever_their_grace_period() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SOURCE);
    write_history(&cluster, "h", 20_000, 21_600);
    server.execute(
        "CREATE STREAM copied AS SELECT * FROM h; CREATE STREAM keyed AS SELECT * FROM h PARTITION BY page;",
    );
    let cases = [
        ("h", "TUMBLING (SIZE 1 HOUR, RETENTION 30 DAYS)", 20_000),
        ("h", STRICT, 20_000),
        ("h", "HOPPING (SIZE 2 HOURS, ADVANCE BY 1 HOUR, RETENTION 30 DAYS, GRACE PERIOD 1 SECOND)", 40_000),
        ("h", "SESSION (3 MINUTES, RETENTION 30 DAYS, GRACE PERIOD 0 SECONDS)", 20_000),
        ("keyed", STRICT, 20_000),
    ];
    for (index, (source, window, expected)) in cases.into_iter().enumerate() {
        count_by(&server, &format!("w{index}"), source, window);
        server.expect(&format!("SELECT SUM(n) AS n FROM w{index};"), &json!([[expected]]));
    }
    // The copy has no keys, so its partitions are filled in blocks.
    server.expect("SELECT COUNT(*) AS n FROM copied;", &json!([[20_000]]));
    count_by(&server, "of_copy", "copied", STRICT);
    server.expect("SELECT SUM(n) AS n FROM of_copy;", &json!([[20_000]]));
}

#[test]
fn history_that_is_loaded_into_a_running_query_is_counted() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SOURCE);
    count_by(&server, "w", "h", STRICT);
    server.expect("SELECT * FROM w;", &json!([]));
    write_history(&cluster, "h", 480, 900_000);
    server.expect("SELECT SUM(n) AS n FROM w;", &json!([[480]]));
}

#[test]
fn tasks_on_several_threads_and_servers_stay_aligned() {
    for guarantee in ["at_least_once", "exactly_once_v2"] {
        let cluster = Cluster::start();
        let settings =
            [("ksql.streams.num.stream.threads", "2"), ("ksql.streams.processing.guarantee", guarantee)];
        let servers = ["a", "b"].map(|name| cluster.server_with(name, &settings));
        servers[0].execute(SOURCE);
        write_history(&cluster, "h", 2_000, 36_000);
        count_by(&servers[0], "w", "h", STRICT);
        let request = json!({ "ksql": "SELECT SUM(n) AS n FROM w;" });
        // A server refuses while the tasks move.
        wait_until("all records are counted", || servers[0].post("/query", &request).1.contains("[2000]"));
    }
}

#[test]
fn a_join_waits_for_the_side_that_is_repartitioned() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(&format!(
        "{SOURCE} CREATE STREAM k (n INT KEY, v INT) WITH (KAFKA_TOPIC='k', FORMAT='JSON', PARTITIONS=4);"
    ));
    write_history(&cluster, "h", 5_000, 60_000);
    cluster.write_all((0..5_000).map(|n| {
        ProducerRecord::new("k")
            .key(n.to_string())
            .value(r#"{"v":1}"#.to_owned())
            .timestamp(START_MS + i64::from(n) * 60_000)
    }));
    server.execute(
        "CREATE STREAM j AS SELECT k.n, h.page FROM k LEFT JOIN h WITHIN 1 SECOND GRACE PERIOD 1 SECOND ON k.n = h.n;",
    );
    server.expect("SELECT COUNT(*) AS n, COUNT(page) AS matched FROM j;", &json!([[5_000, 5_000]]));
}

#[test]
fn a_join_with_default_settings_sees_the_rows_that_a_table_already_has() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE TABLE cust (id STRING PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='cust', VALUE_FORMAT='JSON', PARTITIONS=3);
         CREATE STREAM buy (id STRING KEY, n INT) WITH (KAFKA_TOPIC='buy', VALUE_FORMAT='JSON', PARTITIONS=3);
         INSERT INTO cust VALUES ('a', 'Ann'); INSERT INTO buy VALUES ('a', 0);
         CREATE STREAM rich AS SELECT buy.id, n, name FROM buy LEFT JOIN cust ON buy.id = cust.id;
         INSERT INTO buy VALUES ('a', 1);",
    );
    server.expect("SELECT * FROM rich;", &json!([["a", 1, "Ann"]]));
}

#[test]
fn a_future_event_time_stalls_no_query() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute("CREATE STREAM f (k STRING KEY, ts BIGINT) WITH (KAFKA_TOPIC='f', VALUE_FORMAT='JSON', PARTITIONS=2, TIMESTAMP='ts');");
    let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis();
    cluster.write_all("azbcdefgh".chars().map(|key| {
        let time_ms = now_ms + if key == 'z' { 7_200_000 } else { 0 };
        ProducerRecord::new("f").key(key.to_string()).value(format!(r#"{{"ts":{time_ms}}}"#))
    }));
    server.execute(
        "CREATE STREAM fc AS SELECT * FROM f;
         CREATE TABLE fw AS SELECT ts, COUNT(*) AS n FROM f WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY ts;",
    );
    server.expect("SELECT COUNT(*) AS n FROM fc;", &json!([[9]]));
    server.expect("SELECT SUM(n) AS n FROM fw;", &json!([[9]]));
}
