//! Tests that the planning of a view ends when its client leaves.

use std::io::Write;
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

use serde_json::json;
use tidemill_sql::UserFunction;
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const BRANCHES: usize = 60;
const CALL_TIME: Duration = Duration::from_millis(250);

/// Plans a view in which each branch calls a slow function on a constant, which the optimizer evaluates. `send` returns
/// the connection on which it has sent the statement.
fn leave_during_planning(send: fn(&Server, &str) -> TcpStream) {
    let calls = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&calls);
    let slow = UserFunction::scalar("slow", &["BIGINT"], "BIGINT", move |arguments| {
        counter.fetch_add(1, Ordering::SeqCst);
        sleep(CALL_TIME);
        Ok(arguments[0].clone())
    });
    let cluster = Cluster::start();
    let listener = [("tidemill.postgres.listener", "127.0.0.1:0")];
    let server = cluster.server_with_function("a", &listener, slow.unwrap());
    server.execute("CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);");
    let branches: Vec<String> = (0..BRANCHES).map(|n| format!("SELECT slow({n}) AS v FROM s")).collect();
    let statement = format!("CREATE MATERIALIZED VIEW w AS {};", branches.join(" UNION ALL "));

    let connection = send(&server, &statement);
    wait_until("planning has started", || calls.load(Ordering::SeqCst) > 0);
    drop(connection);
    wait_until("planning has ended", || {
        let before = calls.load(Ordering::SeqCst);
        sleep(4 * CALL_TIME);
        calls.load(Ordering::SeqCst) == before
    });
    assert!(calls.load(Ordering::SeqCst) < BRANCHES, "{calls:?} calls");
    server.execute("CREATE MATERIALIZED VIEW w AS SELECT v FROM s;");
}

#[test]
fn planning_ends_when_a_rest_client_leaves() {
    leave_during_planning(|server, statement| {
        let body = json!({ "ksql": statement }).to_string();
        let mut connection = TcpStream::connect(server.address()).unwrap();
        let head = format!("POST /ksql HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}", body.len());
        write!(connection, "{head}\r\n\r\n{body}").unwrap();
        connection
    });
}

#[test]
fn planning_ends_when_a_postgres_client_leaves() {
    leave_during_planning(|server, statement| {
        let with_length =
            |body: &[u8]| [&u32::try_from(body.len() + 4).unwrap().to_be_bytes(), body].concat();
        let startup = with_length(b"\0\x03\0\0user\0tester\0\0");
        let query = with_length(format!("{statement}\0").as_bytes());
        let mut connection = TcpStream::connect(server.postgres_address()).unwrap();
        connection.write_all(&[&startup[..], b"Q", &query].concat()).unwrap();
        connection
    });
}
