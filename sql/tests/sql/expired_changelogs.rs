//! Windowed queries and stream joins whose stream time is behind the clock of the broker.

use serde_json::json;
use tidemill_client::{OffsetSpec, ProducerRecord};
use tidemill_environment::{Clock, SystemClock};
use tidemill_testkit::{TestBroker, wait_until};

use crate::cluster::{Cluster, Server};
use crate::expired_offsets::DYNAMIC_MEMBERSHIP;

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
const STREAMS: &str = "
    CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=2);
    CREATE STREAM r (k STRING KEY, v INT) WITH (KAFKA_TOPIC='r', VALUE_FORMAT='JSON', PARTITIONS=2);";
const TUMBLING: &str = "CREATE TABLE t AS SELECT k, SUM(v) AS total FROM s
    WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 2 HOURS) GROUP BY k;";

fn start_cluster() -> Cluster {
    Cluster { broker: TestBroker::with(&[("log.retention.check.interval.ms", "50")]) }
}

/// Returns the start of an hour that is `days` ago.
fn days_ago_ms(days: i64) -> i64 {
    SystemClock::new().now().wall_ms / HOUR_MS * HOUR_MS - days * DAY_MS
}

fn write(cluster: &Cluster, topic: &str, v: i32, timestamp: i64) {
    let value = json!({ "V": v }).to_string();
    cluster.write_all([ProducerRecord::new(topic).key("a").value(value).timestamp(timestamp)]);
}

/// Returns the number of offsets that have been deleted from a topic.
fn deleted_offsets(cluster: &Cluster, topic: &str) -> i64 {
    cluster.broker.admin().topic_offsets(&[topic], OffsetSpec::Earliest).unwrap().values().sum()
}

/// Waits for the end of a retention check that began after this call.
fn wait_for_retention(cluster: &Cluster) {
    cluster.broker.create_topic("probe", 1);
    for count in 1..=3 {
        write(cluster, "probe", 0, days_ago_ms(30));
        wait_until("the probe has expired", || deleted_offsets(cluster, "probe") == count);
    }
}

fn window_changelog(cluster: &Cluster) -> String {
    let topics = cluster.broker.admin().list_topics().unwrap();
    let mut names = topics.iter().map(|topic| topic.name.to_string());
    let is_of_windows =
        |name: &String| cluster.broker.topic_config(name, "cleanup.policy") == "compact,delete";
    names.find(|name| name.ends_with("-changelog") && is_of_windows(name)).unwrap()
}

fn explain(server: &Server) -> String {
    let id = server.execute("SHOW QUERIES;")[0]["queries"][0]["id"].take();
    server.execute(&format!("EXPLAIN {};", id.as_str().unwrap())).to_string()
}

#[test]
fn open_windows_are_restored_however_old_their_events_are() {
    let cluster = start_cluster();
    let start_ms = days_ago_ms(4);
    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    server.execute(&format!(
        "{STREAMS} {TUMBLING}
         CREATE TABLE visits AS SELECT k, SUM(v) AS total FROM s WINDOW SESSION (1 HOUR) GROUP BY k;
         CREATE STREAM pairs AS SELECT s.k, s.v + r.v AS total FROM s
             JOIN r WITHIN 1 HOUR GRACE PERIOD 1 HOUR ON s.k = r.k;"
    ));
    write(&cluster, "s", 1, start_ms);
    write(&cluster, "s", 2, start_ms);
    write(&cluster, "r", 100, start_ms);
    server.expect("SELECT total FROM t;", &json!([[3]]));
    server.expect("SELECT total FROM visits;", &json!([[3]]));
    server.expect("SELECT total FROM pairs;", &json!([[101], [102]]));
    server.stop();
    wait_for_retention(&cluster);

    let server = cluster.plain_server("b");
    write(&cluster, "s", 10, start_ms);
    for table in ["t", "visits"] {
        server.expect(&format!("SELECT k FROM {table} WHERE total >= 10;"), &json!([["a"]]));
        assert_eq!(server.rows(&format!("SELECT total FROM {table};")), [json!([13])], "{table}");
    }
    server.expect("SELECT total FROM pairs;", &json!([[101], [102], [110]]));
}

#[test]
fn a_changelog_is_purged_by_stream_time_and_keeps_the_open_windows() {
    let cluster = start_cluster();
    let server =
        cluster.server_with("a", &[DYNAMIC_MEMBERSHIP, ("ksql.streams.repartition.purge.interval.ms", "0")]);
    server.execute(&format!("{STREAMS} {TUMBLING}"));
    let start_ms = days_ago_ms(2);
    for days in [6, 5, 4] {
        write(&cluster, "s", days, days_ago_ms(days.into()));
        server.expect("SELECT total FROM t;", &json!([[days]]));
    }
    write(&cluster, "s", 1, start_ms);
    write(&cluster, "s", 2, start_ms + HOUR_MS);
    server.expect("SELECT total FROM t;", &json!([[1], [2]]));
    wait_until("the changelog is purged", || deleted_offsets(&cluster, &window_changelog(&cluster)) > 0);
    server.stop();
    assert_eq!(deleted_offsets(&cluster, &window_changelog(&cluster)), 1);

    let server = cluster.plain_server("b");
    write(&cluster, "s", 10, start_ms);
    server.expect("SELECT total FROM t;", &json!([[11], [2]]));
    assert!(!explain(&server).contains("may be wrong"), "{}", explain(&server));
}

#[test]
fn a_query_warns_if_the_changelog_of_an_earlier_release_has_expired() {
    let cluster = start_cluster();
    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    server.execute(&format!("{STREAMS} {TUMBLING}"));
    write(&cluster, "s", 1, days_ago_ms(4));
    server.expect("SELECT total FROM t;", &json!([[1]]));
    server.stop();
    let changelog = window_changelog(&cluster);
    cluster.broker.alter_topic(&changelog, &[("retention.ms", &(DAY_MS + 3 * HOUR_MS).to_string())]);
    wait_until("the changelog has expired", || deleted_offsets(&cluster, &changelog) > 0);

    let server = cluster.plain_server("b");
    wait_until("the query warns", || explain(&server).contains("may be wrong"));
    let shown = explain(&server);
    assert!(shown.contains(&format!("tidemill topic alter {changelog} --config retention.ms=-1")), "{shown}");
    assert!(shown.contains("drop T with DELETE TOPIC"), "{shown}");
}
