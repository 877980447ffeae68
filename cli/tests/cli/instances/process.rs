//! An application instance, which runs as a child process so that it can be killed. The child is this test
//! binary, running one test that reads the broker address and state directory from an environment variable.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tidemill_client::Properties;
use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, Produced, StreamsBuilder, StreamsConfig,
    ThreadFailureHandler, ThreadFailureResponse,
};

use super::{INPUT, OUTPUT};

/// `BOOTSTRAP STATE_DIR`
const TASK: &str = "TIDEMILL_INSTANCE";

/// Starts an instance that runs until it is killed.
pub(super) fn start(bootstrap: &str, state_dir: &Path) -> Child {
    Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "instances::process::instance_child_process", "--nocapture"])
        .env(TASK, format!("{bootstrap} {}", state_dir.display()))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}

#[test]
fn instance_child_process() {
    // In a normal test run the variable is not set.
    let Ok(task) = std::env::var(TASK) else { return };
    let (bootstrap, state_dir) = task.split_once(' ').unwrap();
    let application = application(bootstrap, Path::new(state_dir));
    panic!("it stopped: {:?}", application.wait_until_stopped(Duration::MAX));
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
    let properties: Properties = [
        ("bootstrap.servers", bootstrap),
        ("application.id", "visits"),
        ("state.dir", state_dir.to_str().unwrap()),
        ("processing.guarantee", "exactly_once_v2"),
        ("statestore.cache.max.bytes", "0"),
        ("acceptable.recovery.lag", "100"),
        ("consumer.session.timeout.ms", "1500"),
        ("consumer.heartbeat.interval.ms", "200"),
        ("producer.transaction.timeout.ms", "3000"),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into();
    let mut config = StreamsConfig::from_properties(&properties).unwrap();
    config.thread_failures = ThreadFailureHandler::new(|_| ThreadFailureResponse::ReplaceThread);
    loop {
        // The broker may be away just now.
        match Application::start(&topology, &config) {
            Ok(application) => return application,
            Err(error) => eprintln!("once more: {error}"),
        }
    }
}
