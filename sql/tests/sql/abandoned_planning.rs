//! Tests that the planning of a view ends when its client leaves.

use std::io::{Read, Write};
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

/// A server with the stream `s` and the function `slow`.
struct SlowServer {
    server: Server,
    calls: Arc<AtomicUsize>,
    _cluster: Cluster,
}

impl SlowServer {
    fn start() -> Self {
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
        Self { server, calls, _cluster: cluster }
    }

    fn calls(&self) -> usize {
        self.calls.load(Ordering::SeqCst)
    }
}

/// Returns a view in which each branch calls `slow` on a constant, which the optimizer evaluates.
fn slow_view(branches: usize) -> String {
    let branches: Vec<String> = (0..branches).map(|n| format!("SELECT slow({n}) AS v FROM s")).collect();
    format!("CREATE MATERIALIZED VIEW w AS {};", branches.join(" UNION ALL "))
}

/// Checks that `interrupt` ends the planning of a view. `send` returns the connection on which it has sent a statement.
fn interrupt_planning(send: fn(&Server, &str) -> TcpStream, interrupt: fn(&Server, TcpStream)) {
    let slow_server = SlowServer::start();
    let connection = send(&slow_server.server, &slow_view(BRANCHES));
    wait_until("planning has started", || slow_server.calls() > 0);
    interrupt(&slow_server.server, connection);
    wait_until("planning has ended", || {
        let before = slow_server.calls();
        sleep(4 * CALL_TIME);
        slow_server.calls() == before
    });
    assert!(slow_server.calls() < BRANCHES);
    slow_server.server.execute("CREATE MATERIALIZED VIEW w AS SELECT v FROM s;");
}

fn send_to_rest(server: &Server, statements: &str) -> TcpStream {
    let body = json!({ "ksql": statements }).to_string();
    let mut connection = TcpStream::connect(server.address()).unwrap();
    let head = format!("POST /ksql HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}", body.len());
    write!(connection, "{head}\r\n\r\n{body}").unwrap();
    connection
}

#[test]
fn planning_ends_when_a_rest_client_leaves() {
    interrupt_planning(send_to_rest, |_, connection| drop(connection));
}

fn with_length(body: &[u8]) -> Vec<u8> {
    [&u32::try_from(body.len() + 4).unwrap().to_be_bytes(), body].concat()
}

fn send_to_postgres(server: &Server, statement: &str) -> TcpStream {
    let startup = with_length(b"\0\x03\0\0user\0tester\0\0");
    let query = with_length(format!("{statement}\0").as_bytes());
    let mut connection = TcpStream::connect(server.postgres_address()).unwrap();
    connection.write_all(&[&startup[..], b"Q", &query].concat()).unwrap();
    connection
}

/// Returns the body of the next Postgres message with one of these tags.
fn next_message(connection: &mut TcpStream, tags: &[u8]) -> Vec<u8> {
    loop {
        let mut head = [0; 5];
        connection.read_exact(&mut head).unwrap();
        let mut body = vec![0; u32::from_be_bytes(head[1..].try_into().unwrap()) as usize - 4];
        connection.read_exact(&mut body).unwrap();
        if tags.contains(&head[0]) {
            return body;
        }
    }
}

#[test]
fn planning_ends_when_a_postgres_client_leaves() {
    interrupt_planning(send_to_postgres, |_, connection| drop(connection));
}

#[test]
fn planning_ends_with_57014_when_a_postgres_client_cancels() {
    interrupt_planning(send_to_postgres, |server, mut connection| {
        let key = next_message(&mut connection, b"K");
        let cancel = with_length(&[&80_877_102_u32.to_be_bytes(), &key[..]].concat());
        TcpStream::connect(server.postgres_address()).unwrap().write_all(&cancel).unwrap();
        let response = String::from_utf8(next_message(&mut connection, b"CE")).unwrap();
        assert!(response.contains("C57014\0"), "{response}");
    });
}

#[test]
fn a_script_with_changes_completes_when_its_client_leaves() {
    let slow_server = SlowServer::start();
    let script = format!("CREATE TYPE first AS INT; EXPLAIN {} CREATE TYPE last AS INT;", slow_view(8));
    let connection = send_to_rest(&slow_server.server, &script);
    wait_until("planning has started", || slow_server.calls() > 0);
    drop(connection);
    slow_server.server.wait_for("SHOW TYPES;", |entities| entities[0]["types"].get("LAST").is_some());
}
