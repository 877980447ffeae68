//! An application reports an outage of its cluster and continues afterwards.

use std::time::Duration;

use tidemill_broker::{Broker, BrokerConfig};
use tidemill_client::{Admin, AdminConfig, NewTopic, Producer, ProducerConfig, ProducerRecord};
use tidemill_streams::serde::string;
use tidemill_streams::{Application, ApplicationState, Consumed, Produced, StreamsBuilder, StreamsConfig};

use crate::cluster::{TIMEOUT, eventually};

#[test]
fn an_application_is_not_running_while_its_cluster_is_down() {
    let folder = tempfile::tempdir().unwrap();
    let mut broker_config = BrokerConfig::for_tests(&folder.path().join("broker")).fixed;
    let broker = Broker::start(BrokerConfig::from_properties(broker_config.clone()).unwrap()).unwrap();
    let address = broker.bootstrap_servers();
    let admin = Admin::connect(AdminConfig::new(&address)).unwrap().blocking();
    admin.create_topics(vec![NewTopic::new("in", 2), NewTopic::new("out", 2)]).unwrap();
    let builder = StreamsBuilder::new();
    builder.stream("in", Consumed::keyless(string())).to("out", Produced::inherited());
    let mut config = StreamsConfig::new("copying", &address).exactly_once();
    config.state_dir = folder.path().join("state");
    let application = Application::start(&builder.build().unwrap(), &config).unwrap();
    assert_eq!(application.wait_until_running(TIMEOUT), ApplicationState::Running);

    broker.shutdown();
    let state = || application.wait_until_stopped(Duration::from_millis(100));
    eventually("the outage is reported", state, |state| *state == ApplicationState::Starting);

    broker_config.insert("listeners".to_owned(), format!("PLAINTEXT://{address}"));
    let _broker = Broker::start(BrokerConfig::from_properties(broker_config).unwrap()).unwrap();
    let producer = Producer::connect(ProducerConfig::new(&address)).unwrap().blocking();
    producer.send(ProducerRecord::new("in").value("after")).unwrap().wait().unwrap();
    let progress = || (state(), application.metrics().processed_records);
    eventually("the record is processed", progress, |progress| *progress == (ApplicationState::Running, 1));
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
}
