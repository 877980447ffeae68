//! Every released HTTP route is still routed.
//!
//! The listed paths name existing resources, so 404 and 405 can only come from the router.

use tidemill_testkit::{free_address, wait_until};

use super::frozen::{DATA_ARCHIVE, V0_1, list};
use super::program::v0_1;
use super::servers::{json_client, start_dev};
use crate::process::Broker;

struct Route<'a> {
    method: &'a str,
    path: &'a str,
    body: &'a str,
}

/// Returns the route of a line if it belongs to `server`.
fn route<'a>(line: &'a str, server: &str) -> Option<Route<'a>> {
    let mut words = line.strip_prefix(server)?.strip_prefix(' ')?.splitn(3, ' ');
    Some(Route { method: words.next()?, path: words.next()?, body: words.next().unwrap_or_default() })
}

fn check_routes(server: &str, address: &str) {
    let lines = list("routes.txt");
    let routes: Vec<Route<'_>> = lines.iter().filter_map(|line| route(line, server)).collect();
    let client = json_client(address);
    // Negative controls: a catch-all handler, or a middleware that rejects every request, would pass the check below.
    assert_eq!(client.get("/no-such-route").status, 404, "{server}");
    assert_eq!(client.send("PATCH", routes[0].path, "").status, 405, "{server}");
    for Route { method, path, body } in routes {
        // Retried because a connector's tasks are briefly unknown after a start or restart.
        let is_routed = || ![404, 405].contains(&client.stream(method, path, body).unwrap().status);
        wait_until(&format!("{server} routes {method} {path}"), is_routed);
    }
}

#[test]
fn broker_routes_exist() {
    let folder = tempfile::tempdir().unwrap();
    let address = free_address().to_string();
    let listener = format!("http.listener={address}");
    let _broker = Broker::start_with(folder.path(), "127.0.0.1:0", &["-X", &listener]);
    check_routes("broker", &address);
}

#[test]
fn connect_sql_registry_and_console_routes_exist() {
    let folder = V0_1.unpack(DATA_ARCHIVE);
    let dev = start_dev(folder.path());
    for server in ["registry", "console", "connect", "sql"] {
        check_routes(server, dev.address(server));
    }
}

#[test]
fn streams_routes_exist() {
    let broker = Broker::start();
    let state = tempfile::tempdir().unwrap();
    let check = |address: std::net::SocketAddr| check_routes("streams", &address.to_string());
    v0_1::application::word_count(broker.address(), state.path(), check);
}
