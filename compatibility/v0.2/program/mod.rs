//! An application written against release 0.2, with the APIs that release 0.1 does not have. Every later release must
//! compile and run it unedited.
//!
//! `configuration`, `schemas`, `security` and `servers` run and assert results; `signatures` only has to compile.

pub mod configuration;
pub mod schemas;
pub mod security;
pub mod servers;
mod signatures;

use std::fmt::Debug;
use std::path::Path;
use std::time::{Duration, Instant};

use tidemill_broker::{Broker, BrokerConfig};
use tidemill_config::Properties;

const TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);
const ANY_PORT: &str = "127.0.0.1:0";

/// Polls until `actual` returns `expected`.
fn eventually<T: PartialEq + Debug>(expected: T, mut actual: impl FnMut() -> T) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let found = actual();
        if found == expected || Instant::now() > deadline {
            return assert_eq!(found, expected);
        }
        std::thread::sleep(POLL);
    }
}

fn properties(pairs: &[(&str, &str)]) -> Properties {
    pairs.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
}

/// Starts an embedded broker. `more` overrides the other properties.
fn start_broker(folder: &Path, more: &[(&str, &str)]) -> Broker {
    let mut keys = properties(&[
        ("listeners", "PLAINTEXT://127.0.0.1:0"),
        ("log.dirs", folder.join("broker").to_str().unwrap()),
        ("group.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
    ]);
    keys.extend(properties(more));
    let broker = Broker::start(BrokerConfig::from_properties(keys).unwrap()).unwrap();
    assert!(broker.wait_until_ready(TIMEOUT).unwrap());
    assert!(broker.has_broker_role());
    broker
}
