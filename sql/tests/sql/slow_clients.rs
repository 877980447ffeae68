//! Tests the limits on connections and slow requests of the REST and Postgres listeners.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::Duration;

use tidemill_environment::{Clock, SystemClock};
use tidemill_testkit::{TIMEOUT, free_address};

use crate::cluster::Cluster;

const SHORT_TIMEOUT: (&str, &str) = ("tidemill.http.request.timeout.ms", "1000");
const PAUSE: Duration = Duration::from_millis(2_500);

fn send(address: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(bytes).unwrap();
    stream
}

/// Returns what the server sends before it closes the connection.
fn rest_of(mut stream: TcpStream) -> String {
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).unwrap();
    String::from_utf8_lossy(&bytes).into_owned()
}

#[test]
fn slow_requests_lose_their_connections_to_other_clients() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[SHORT_TIMEOUT, ("tidemill.http.max.connections", "3")]);
    let clock = SystemClock::new();
    let started = clock.now().monotonic;
    let silent = send(server.address(), b"");
    let in_head = send(server.address(), b"GET /info HTTP/1.1\r\nHost: loc");
    let in_body =
        send(server.address(), b"POST /ksql HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99\r\n\r\n{");
    let waiting =
        send(server.address(), b"GET /info HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    assert!(rest_of(waiting).starts_with("HTTP/1.1 200"));
    assert!(clock.now().monotonic - started >= Duration::from_secs(1), "the fourth connection did not wait");
    assert_eq!([silent, in_head].map(rest_of), ["", ""]);
    assert!(rest_of(in_body).contains("arrived too slowly"));
}

#[test]
fn an_idle_connection_is_closed_only_when_the_listener_is_full() {
    const REQUEST: &[u8] = b"GET /health/live HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[SHORT_TIMEOUT, ("tidemill.http.max.connections", "3")]);
    let mut idle = send(server.address(), REQUEST);
    sleep(PAUSE);
    idle.write_all(REQUEST).unwrap();
    sleep(PAUSE);
    idle.write_all(b"GET").unwrap();
    assert_eq!(rest_of(idle).matches("HTTP/1.1 200").count(), 2);

    // The last of these gets the place of an earlier one.
    let connections = [(); 4].map(|()| send(server.address(), REQUEST));
    assert!(connections.iter().all(|connection| connection.peek(&mut [0]).unwrap() == 1));
}

#[test]
fn an_http2_client_may_connect_long_before_its_first_request() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[SHORT_TIMEOUT]);
    let in_preface = send(server.address(), b"PRI * HTTP/2.0\r\n");
    let status = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let socket = tokio::net::TcpStream::connect(server.address()).await.unwrap();
        let (mut client, connection) = h2::client::handshake(socket).await.unwrap();
        tokio::spawn(connection);
        tokio::time::sleep(PAUSE).await;
        let request = axum::http::Request::get("http://localhost/info").body(()).unwrap();
        client.send_request(request, true).unwrap().0.await.unwrap().status()
    });
    assert_eq!(status, 200);
    assert!(rest_of(in_preface).starts_with("HTTP/1.1 400"));
}

#[test]
fn streaming_requests_and_responses_may_pause() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[SHORT_TIMEOUT]);
    server.execute("CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);");
    let mut rows = server.lines("SELECT v FROM s EMIT CHANGES LIMIT 1;");
    let target = "{\"target\":\"S\"}\n";
    let row = "{\"V\":4711}\n";
    let length = target.len() + row.len();
    let head = format!(
        "POST /inserts-stream HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{target}"
    );
    let mut inserts = send(server.address(), head.as_bytes());
    sleep(PAUSE);
    inserts.write_all(row.as_bytes()).unwrap();
    assert!(rest_of(inserts).contains(r#""status":"ok""#));
    assert!(rows.any(|line| line.contains("4711")));
}

#[test]
fn a_postgres_session_may_idle_but_not_within_a_message() {
    let cluster = Cluster::start();
    let address = free_address();
    let _server =
        cluster.server_with("a", &[SHORT_TIMEOUT, ("tidemill.postgres.listener", &address.to_string())]);
    // The server closes a connection that does not log in.
    rest_of(send(address, b"\0\0"));
    let mut session = send(address, b"\0\0\0\x10\0\x03\0\0user\0a\0\0");
    sleep(PAUSE);
    session.write_all(b"Q\0\0\0\x10SELECT 4711\0Q\0\0\0\x10SEL").unwrap();
    let responses = rest_of(session);
    assert!(responses.contains("4711") && responses.contains("arrived too slowly"), "{responses}");
}
