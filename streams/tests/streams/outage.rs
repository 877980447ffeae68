//! An application reports an outage of its cluster and continues afterwards.

use std::time::Duration;

use tidemill_client::ProducerRecord;
use tidemill_streams::serde::string;
use tidemill_streams::{Application, ApplicationState, Consumed, Produced, StreamsBuilder, StreamsConfig};
use tidemill_testkit::{TIMEOUT, TestBroker, free_address, wait_for};

#[test]
fn an_application_is_not_running_while_its_cluster_is_down() {
    let address = free_address().to_string();
    let mut broker = TestBroker::with(&[("listeners", &format!("PLAINTEXT://{address}"))]);
    broker.create_topic("in", 2);
    broker.create_topic("out", 2);
    let builder = StreamsBuilder::new();
    builder.stream("in", Consumed::keyless(string())).to("out", Produced::inherited());
    let mut config = StreamsConfig::new("copying", &address).exactly_once();
    config.state_dir = broker.path("state");
    let application = Application::start(&builder.build().unwrap(), &config).unwrap();
    assert_eq!(application.wait_until_running(TIMEOUT), ApplicationState::Running);

    broker.stop();
    let state = || application.wait_until_stopped(Duration::from_millis(100));
    wait_for("the outage is reported", state, |state| *state == ApplicationState::Starting);

    broker.start_again();
    broker.produce_all([ProducerRecord::new("in").value("after")]);
    let progress = || (state(), application.metrics().processed_records);
    wait_for("the record is processed", progress, |progress| *progress == (ApplicationState::Running, 1));
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
}
