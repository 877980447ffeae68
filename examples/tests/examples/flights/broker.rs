//! Runs the flights topology on a broker, with three partitions and two stream threads.

use std::time::Duration;

use tidemill_client::ProducerRecord;
use tidemill_examples::flights::{HourSummary, INPUT_TOPIC, OUTPUT_TOPIC, STORE, topology};
use tidemill_streams::{Application, ApplicationState, StreamsConfig};
use tidemill_testkit::{TIMEOUT, TestBroker, eventually};

use super::batch::{Hours, batch, january, time_hour};

const PARTITIONS: i32 = 3;

fn hours(application: &Application) -> anyhow::Result<Hours> {
    let store = application.window_store::<String, HourSummary>(STORE)?;
    let entries = store.all(usize::MAX)?.into_iter();
    let hours = entries.map(|entry| {
        let summary = entry.value;
        let hour = (entry.key.key, time_hour(entry.key.window.start_ms));
        (hour, (summary.scheduled, summary.departed, summary.delay_minutes))
    });
    Ok(hours.collect())
}

#[test]
fn january_through_broker_and_application_equals_the_batch_computation() -> anyhow::Result<()> {
    let broker = TestBroker::start();
    broker.create_topic(INPUT_TOPIC, PARTITIONS);
    broker.create_topic(OUTPUT_TOPIC, PARTITIONS);
    let mut config = StreamsConfig::new("flights", &broker.bootstrap_servers());
    config.state_dir = broker.path("state");
    config.threads = 2;
    config.commit_interval = Duration::from_millis(200);
    let application = Application::start(&topology()?, &config)?;
    assert_eq!(
        application.wait_until_running(TIMEOUT),
        ApplicationState::Running,
        "{:?}",
        application.failure()
    );
    let text = january()?;
    broker.produce_all(text.lines().map(|line| ProducerRecord::new(INPUT_TOPIC).value(line.to_owned())));
    let expected = batch(&text)?;
    eventually(|| match hours(&application) {
        Ok(found) if found != expected => {
            Err(format!("{:?} {:?}", application.state(), application.metrics()))
        }
        result => Ok(result),
    })?;
    assert_eq!(application.metrics().late_records, 0);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    Ok(())
}
