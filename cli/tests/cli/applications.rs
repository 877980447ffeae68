//! Tests `tidemill streams` against a running Streams application.

use std::path::Path;
use std::time::Duration;

use tidemill_streams::serde::{nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, Produced, StreamsBuilder, StreamsConfig,
};

use super::process::Broker;

const PATIENCE: Duration = Duration::from_secs(60);

/// Starts an application that counts words and writes each count as it changes.
fn start(broker: &Broker, state_dir: &Path) -> Application {
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(nullable(string()), string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .count(Materialized::named("counts"))
        .to_stream()
        .map_values(|count| count.unwrap_or_default().to_string())
        .to("counted", Produced::with(string(), string()));
    let mut config = StreamsConfig::new("counting", broker.address());
    config.state_dir = state_dir.to_owned();
    config.commit_interval = Duration::from_millis(50);
    let application = Application::start(&builder.build().unwrap(), &config).unwrap();
    assert_eq!(application.wait_until_running(PATIENCE), ApplicationState::Running);
    application
}

#[test]
fn an_application_is_listed_with_its_lag_and_reprocesses_after_a_reset() {
    let broker = Broker::start();
    let state = tempfile::tempdir().unwrap();
    broker.run(&["topic", "create", "words", "counted", "-p", "1"]).succeeded();
    let produce = || broker.run_with_input(&["produce", "words"], b"tide\nmill\ntide\n").succeeded();
    let wait_for_count = |expected: &str| {
        let is_there = || {
            let counted = broker.rows(&["consume", "counted"]);
            counted.iter().rfind(|row| row["key"] == "tide").is_some_and(|row| row["value"] == expected)
        };
        assert!((0..200).any(|_| is_there()), "tide was not counted {expected} times");
    };
    produce();
    let application = start(&broker, state.path());
    wait_for_count("2");
    let running = &broker.rows(&["streams", "list"])[0];
    assert_eq!((&running["application"], &running["threads"]), (&"counting".into(), &1.into()));
    let state_rows = broker.rows(&["streams", "describe", "counting"]);
    let names = Vec::from_iter(state_rows.iter().map(|row| &row["name"]));
    assert_eq!(names, ["by-word-repartition", "counts"]);
    assert_eq!(state_rows[1]["value"], "i64");
    assert!(
        broker
            .run(&["streams", "describe", "counting", "--topology"])
            .succeeded()
            .contains("Sub-topology: 1")
    );
    let reset = ["streams", "reset", "counting", "--to-earliest", "--execute"];
    broker.run(&reset).failed(1, &["counting is still running", "hint: stop the members of the group first"]);
    application.close(PATIENCE);
    drop(application);
    produce();
    let stopped = &broker.rows(&["streams", "list"])[0];
    assert_eq!((&stopped["lag"], &stopped["internal_topics"]), (&3.into(), &3.into()), "{stopped}");

    broker.run(&reset[..4]).succeeded();
    let partial = broker.run(&[&reset[..4], &["--input-topic", "counted"]].concat());
    assert!(partial.stderr.contains("some offsets of words are kept"), "{}", partial.stderr);
    assert_eq!(broker.rows(&["streams", "list"])[0]["internal_topics"], 3, "that was a dry run");
    let changes = broker.rows(&reset);
    assert_eq!(changes.len(), 4, "{changes:?}");
    assert_eq!((&changes[0]["topic"], &changes[0]["to"]), (&"words".into(), &0.into()));
    let mut config = StreamsConfig::new("counting", broker.address());
    config.state_dir = state.path().to_owned();
    Application::clean_up(&config).unwrap();
    let application = start(&broker, state.path());
    // Counted from zero: on the old state it would be six.
    wait_for_count("4");
    broker.run(&reset).failed(1, &["counting is still running", "--force"]);
    application.close(PATIENCE);

    // Without the record of its close, the member looks like that of a crashed instance.
    broker.run(&["topic", "delete", "counting-tidemill-topology-changelog"]).succeeded();
    broker.run(&["streams", "describe", "counting"]).failed(1, &["has recorded no topology"]);
    broker.run(&reset).failed(1, &["--force"]);
    broker.run(&[&reset[..], &["--force"]].concat()).succeeded();
}

#[test]
fn resetting_an_unknown_application_fails() {
    let broker = Broker::start();
    broker
        .run(&["streams", "reset", "counting", "--to-earliest"])
        .failed(1, &["counting has neither", "--input-topic"]);
}
