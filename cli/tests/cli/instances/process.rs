//! An application instance, which runs as a child process so that it can be killed.

use std::path::Path;
use std::time::Duration;

use serde_json::Value as Json;
use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, Produced, StreamsBuilder, StreamsConfig,
    ThreadFailureHandler, ThreadFailureResponse,
};
use tidemill_testkit::{eventually, properties};

use super::{INPUT, OUTPUT};

/// Runs an instance on `state_dir` and the broker at `bootstrap` until it is killed.
pub(super) fn run_instance(arguments: &Json) {
    let bootstrap = arguments["bootstrap"].as_str().unwrap();
    let state_dir = arguments["state_dir"].as_str().unwrap();
    let application = application(bootstrap, Path::new(state_dir));
    panic!("the application stopped: {:?}", application.wait_until_stopped(Duration::MAX));
}

/// Counts records by key and writes each count.
pub(super) fn application(bootstrap: &str, state_dir: &Path) -> Application {
    let builder = StreamsBuilder::new();
    builder
        .stream(INPUT, Consumed::with(string(), string()))
        .group_by_key(Grouped::inherited())
        .count(Materialized::named("counts"))
        .to_stream()
        .to(OUTPUT, Produced::with(string(), nullable(i64())));
    let topology = builder.build().unwrap();
    let properties = properties(&[
        ("bootstrap.servers", bootstrap),
        ("application.id", "visits"),
        ("state.dir", state_dir.to_str().unwrap()),
        ("processing.guarantee", "exactly_once_v2"),
        ("statestore.cache.max.bytes", "0"),
        ("acceptable.recovery.lag", "100"),
        ("consumer.session.timeout.ms", "1500"),
        ("consumer.heartbeat.interval.ms", "200"),
        ("producer.transaction.timeout.ms", "3000"),
    ]);
    let mut config = StreamsConfig::from_properties(&properties).unwrap();
    config.thread_failures = ThreadFailureHandler::new(|_| ThreadFailureResponse::ReplaceThread);
    // The broker may be down.
    eventually(|| Application::start(&topology, &config).map_err(|error| error.to_string()))
}
