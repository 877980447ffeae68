//! `tidemill health` and its exit codes.

use tidemill_testkit::{TestBroker, free_address};

use super::process::{Broker, run, tidemill};

#[test]
fn a_running_broker_is_healthy_and_a_missing_one_exits_with_10() {
    let broker = Broker::start();
    broker.run(&["topic", "create", "t", "-p", "3"]).succeeded();
    let rows = broker.rows(&["health"]);
    assert_eq!(rows[0]["healthy"], true);
    assert_eq!(rows[0]["brokers"], 1);
    assert_eq!(rows[0]["leaderless_partitions"], 0);
    let address = free_address().to_string();
    run(&mut tidemill(&["health", "-b", &address]), b"").failed(10, &["unhealthy", &address]);
}

#[test]
fn a_url_checks_one_server() {
    let address = free_address();
    let broker = TestBroker::with(&[("http.listener", &address.to_string())]);
    let check =
        |path: &str| run(&mut tidemill(&["health", "--url", &format!("http://{address}{path}")]), b"");
    check("/health/in-sync").succeeded();
    check("/health/stoppable?wait=soon").failed(10, &["400", "wait=SECONDS"]);
    drop(broker);
    check("/health/ready").failed(10, &["unhealthy"]);
}
