//! Tests pull queries while a server of the service is unreachable. That server keeps running its tasks, but
//! advertises an address on which nothing listens.

use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const NOWHERE: (&str, &str) = ("ksql.advertised.listener", "http://127.0.0.1:1");
const KEYS: usize = 20;

/// Returns the rows of a query, sorted by their JSON text, or its error response.
fn answer(server: &Server, query: &str, properties: &Json) -> Result<Vec<Json>, String> {
    let (status, body) = server.post("/query", &json!({ "ksql": query, "streamsProperties": properties }));
    if status != 200 {
        return Err(body);
    }
    let parts: Vec<Json> = serde_json::from_str(&body).unwrap();
    let mut rows: Vec<Json> = parts.iter().filter_map(|part| part.pointer("/row/columns").cloned()).collect();
    rows.sort_by_key(ToString::to_string);
    Ok(rows)
}

/// Creates two tables with partitions on every server. The keys of `TOTALS` are partitioned by the producer,
/// and those of `AMOUNTS` by the query.
fn share_tables(servers: &[&Server]) {
    let partitions = servers.len();
    let orders = (0..KEYS).map(|number| format!("INSERT INTO ORDERS VALUES ('order-{number}', {number});"));
    servers[0].execute(&format!(
        "CREATE STREAM ORDERS (ID STRING KEY, AMOUNT INT)
             WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS={partitions});
         CREATE TABLE TOTALS AS SELECT ID, SUM(AMOUNT) AS TOTAL FROM ORDERS GROUP BY ID;
         CREATE TABLE AMOUNTS AS SELECT AMOUNT, COUNT(*) AS N FROM ORDERS GROUP BY AMOUNT;"
    ));
    servers[0].execute(&orders.collect::<String>());
    for table in ["TOTALS", "AMOUNTS"] {
        wait_until("each server holds a partition", || {
            let parts: Vec<usize> = servers.iter().map(|server| server.local_rows(table).len()).collect();
            parts.iter().sum::<usize>() == KEYS && !parts.contains(&0)
        });
    }
}

#[test]
fn a_server_serves_its_own_keys_while_another_is_unreachable() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let gone = cluster.server_with("gone", &[NOWHERE]);
    share_tables(&[&one, &gone]);
    assert_eq!(one.get("/clusterStatus")["clusterStatus"]["127.0.0.1:1"]["hostAlive"], false);
    let own = one.local_rows("TOTALS");
    let none = json!({});
    for number in 0..KEYS {
        let row = json!([format!("order-{number}"), number]);
        for (condition, expected) in [("", vec![row.clone()]), (" AND TOTAL < 0", vec![])] {
            let query = format!("SELECT * FROM TOTALS WHERE ID = 'order-{number}'{condition};");
            // The unreachable server can still forward to the other one.
            assert_eq!(answer(&gone, &query, &none), Ok(expected.clone()), "{query}");
            let answered = answer(&one, &query, &none);
            if own.contains(&row) {
                assert_eq!(answered, Ok(expected), "{query}");
            } else {
                assert!(answered.is_err_and(|reason| reason.contains("127.0.0.1:1 ")), "{query}");
            }
        }
    }
    let missing =
        |amount: usize| answer(&one, &format!("SELECT * FROM AMOUNTS WHERE AMOUNT = {amount};"), &none);
    let (known, unknown): (Vec<_>, Vec<_>) = (KEYS..2 * KEYS).map(missing).partition(Result::is_ok);
    assert!(!unknown.is_empty() && !known.is_empty(), "{known:?}");
    assert!(known.into_iter().flatten().all(|rows| rows.is_empty()));
}

#[test]
fn standby_replicas_serve_an_unreachable_servers_partitions_if_enabled() {
    let cluster = Cluster::start();
    let replicas = ("ksql.streams.num.standby.replicas", "1");
    let one = cluster.server_with("one", &[replicas]);
    let other = cluster.server_with("other", &[replicas]);
    let gone = cluster.server_with("gone", &[replicas, NOWHERE]);
    share_tables(&[&one, &other, &gone]);
    let mut all: Vec<Json> = (0..KEYS).map(|number| json!([format!("order-{number}"), number])).collect();
    all.sort_by_key(ToString::to_string);
    let may = json!({ "ksql.query.pull.enable.standby.reads": true });
    let may_if_newer = json!({
        "ksql.query.pull.enable.standby.reads": true, "ksql.query.pull.max.allowed.offset.lag": -1,
    });
    // One server has the standby replica of the unreachable partition, and the other forwards to it.
    for server in [&one, &other] {
        let query = "SELECT * FROM TOTALS;";
        wait_until("replicas have all rows", || answer(server, query, &may).as_ref() == Ok(&all));
        for row in &all {
            let query = format!("SELECT * FROM TOTALS WHERE ID = '{}';", row[0].as_str().unwrap());
            assert_eq!(answer(server, &query, &may), Ok(vec![row.clone()]));
        }
        assert!(answer(server, query, &may_if_newer).is_err());
        assert!(answer(server, query, &json!({})).is_err());
    }
}

#[test]
fn a_server_that_restarts_with_another_address_is_reached_there() {
    let cluster = Cluster::start();
    let session = ("ksql.streams.consumer.session.timeout.ms", "900000");
    let one = cluster.server_with("one", &[session]);
    let moved = cluster.server_with("moved", &[session, NOWHERE]);
    share_tables(&[&one, &moved]);
    drop(moved);
    let moved = cluster.server_with("moved", &[session]);
    wait_until("both servers serve their partitions", || {
        let has_all_rows =
            answer(&one, "SELECT * FROM TOTALS;", &json!({})).is_ok_and(|rows| rows.len() == KEYS);
        has_all_rows && !moved.local_rows("TOTALS").is_empty()
    });
}
