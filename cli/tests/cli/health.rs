//! `tidemill health` and its exit codes.

use tidemill_testkit::free_address;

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
