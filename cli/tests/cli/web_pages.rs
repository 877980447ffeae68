//! Every HTTP listener rejects foreign origins and host names, so that a web page cannot control a local
//! server.

use std::io::{Read, Write};
use std::net::TcpStream;

use tidemill_testkit::free_address;

use super::dev::Dev;
use super::process::Broker;

/// Sends a request without a body and returns the whole response.
fn send(address: &str, request: &str, headers: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "{request} HTTP/1.1\r\n{headers}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn foreign_origins_and_host_names_are_rejected_unless_they_are_listed() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start_with(
        folder.path(),
        &["--allowed-origins", "http://ui.test", "--allowed-hosts", "box.test"],
    );
    let metrics = free_address().to_string();
    let listener = format!("http.listener={metrics}");
    let lists =
        ["-X", "access.control.allow.origin=http://ui.test", "-X", "tidemill.http.allowed.hosts=box.test"];
    let _broker =
        Broker::start_with(folder.path(), "127.0.0.1:0", &[&["-X", &listener], &lists[..]].concat());
    for (address, path) in [(&dev.sql, "/info"), (&dev.connect, "/connectors"), (&metrics, "/metrics")] {
        let own = format!("Host: {address}");
        for headers in
            [&own, "Host: localhost", "Host: box.test:80", &format!("{own}\r\nOrigin: http://ui.test")]
        {
            let response = send(address, &format!("GET {path}"), headers);
            assert!(response.starts_with("HTTP/1.1 200"), "{headers}: {response}");
        }
        for (headers, setting) in [
            (format!("{own}\r\nOrigin: http://other.test"), "access.control.allow.origin"),
            (format!("{own}\r\nOrigin: null"), "access.control.allow.origin"),
            ("Host: other.test".to_owned(), "tidemill.http.allowed.hosts"),
        ] {
            for request in [&format!("GET {path}"), "POST /ksql", "POST /connectors", "GET /ws/query"] {
                let response = send(address, request, &headers);
                assert!(response.starts_with("HTTP/1.1 403") && response.contains(setting), "{response}");
            }
        }
    }
}
