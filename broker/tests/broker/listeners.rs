//! Tests that each listener advertises its own address.

use std::net::SocketAddr;

use tidemill_broker::BrokerConfig;
use tidemill_protocol::messages::describe_cluster::DescribeClusterRequest;
use tidemill_protocol::messages::find_coordinator::FindCoordinatorRequest;
use tidemill_protocol::messages::metadata::MetadataRequest;
use tidemill_testkit::{TestBroker, Wire, free_address};

/// The broker's address in Metadata, which FindCoordinator and DescribeCluster must repeat.
fn advertised_on(address: SocketAddr) -> String {
    let mut wire = Wire::connect(address);
    let broker = wire.newest(&MetadataRequest::default()).brokers.remove(0);
    let described = wire.newest(&DescribeClusterRequest::default()).brokers.remove(0);
    let coordinator = wire.call(&FindCoordinatorRequest { key: "group".into(), ..Default::default() }, 3);
    assert_eq!((&described.host, described.port), (&broker.host, broker.port));
    assert_eq!((&coordinator.host, coordinator.port), (&broker.host, broker.port));
    format!("{}:{}", broker.host, broker.port)
}

#[test]
fn clients_get_the_advertised_address_of_the_listener_they_use() {
    let [controller, inside, outside, hostless, unlisted] = [(); 5].map(|()| free_address());
    let listeners = format!(
        "CONTROLLER://{controller},INSIDE://{inside},OUTSIDE://{outside},HOSTLESS://{hostless},UNLISTED://{unlisted}"
    );
    let broker = TestBroker::with(&[
        ("listeners", listeners.as_str()),
        ("advertised.listeners", "OUTSIDE://localhost:29092,INSIDE://kafka:9092,HOSTLESS://:39092"),
        (
            "listener.security.protocol.map",
            "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,HOSTLESS:PLAINTEXT,UNLISTED:PLAINTEXT",
        ),
        ("controller.listener.names", "CONTROLLER"),
    ]);
    assert_eq!(broker.address(), inside, "the controller listener does not serve clients");
    assert_eq!(advertised_on(inside), "kafka:9092");
    assert_eq!(advertised_on(outside), "localhost:29092");
    assert_eq!(advertised_on(hostless), "127.0.0.1:39092");
    assert_eq!(advertised_on(unlisted), unlisted.to_string());
}

#[test]
fn listeners_are_derived_only_if_the_default_lacks_an_advertised_name() {
    let listeners = |advertised: &str| {
        let protocols = "PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT";
        let fixed = [("advertised.listeners", advertised), ("listener.security.protocol.map", protocols)];
        let fixed = fixed.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let listeners = BrokerConfig::from_properties(fixed.into()).unwrap().listeners;
        listeners.iter().map(|listener| format!("{}:{}", listener.host, listener.port)).collect::<Vec<_>>()
    };
    assert_eq!(listeners("PLAINTEXT://kafka:29092,HOST://localhost:9092"), ["0.0.0.0:29092", "0.0.0.0:9092"]);
    assert_eq!(listeners("PLAINTEXT://kafka:29092"), ["127.0.0.1:9092"]);
}
