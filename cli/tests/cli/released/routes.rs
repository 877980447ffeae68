//! Every released HTTP route is still routed.
//!
//! The listed paths name existing resources, so 404 and 405 can only come from the router.

use super::frozen::{lines, unpack};
use super::program::v0_1;
use super::servers::{eventually, http};
use crate::dev::Dev;
use crate::process::{Broker, free_port};

fn check_routes(server: &str, address: &str) {
    let lines = lines("lists/routes.txt");
    let routes = lines.iter().filter_map(|line| line.strip_prefix(server)?.trim_start().split_once(' '));
    let routes: Vec<(&str, &str)> = routes.collect();
    let status = |method, path| http(method, address, path, "").0;
    // Negative controls: a catch-all handler, or a middleware that rejects every request, would pass the check below.
    assert_eq!(status("GET", "/no-such-route"), 404, "{server}");
    assert_eq!(status("PATCH", routes[0].1), 405, "{server}");
    for (method, path) in routes {
        // Retried because a connector's tasks are briefly unknown after a start or restart.
        let is_routed = || ![404, 405].contains(&status(method, path));
        eventually(&format!("{server} routes {method} {path}"), &true, is_routed);
    }
}

#[test]
fn broker_routes_exist() {
    let (folder, address) = (tempfile::tempdir().unwrap(), format!("127.0.0.1:{}", free_port()));
    let listener = format!("http.listener={address}");
    let _broker = Broker::start_with(folder.path(), "127.0.0.1:0", &["-X", &listener]);
    check_routes("broker", &address);
}

#[test]
fn connect_and_sql_routes_exist() {
    let folder = unpack();
    let dev = Dev::start(folder.path());
    check_routes("connect", &dev.connect);
    check_routes("sql", &dev.sql);
}

#[test]
fn streams_routes_exist() {
    let (broker, state) = (Broker::start(), tempfile::tempdir().unwrap());
    let check = |address: std::net::SocketAddr| check_routes("streams", &address.to_string());
    v0_1::application::word_count(broker.address(), state.path(), check);
}
