//! An application continues while the broker holds a request of its purge, as Kafka does after a follower has died.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use tidemill_client::ProducerRecord;
use tidemill_streams::serde::string;
use tidemill_streams::{Application, Consumed, Grouped, Materialized, StreamsBuilder, StreamsConfig};
use tidemill_testkit::{ApiKey, delaying_broker, end_offsets, wait_until};

#[test]
fn processing_continues_while_a_purge_waits() {
    let held = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&held);
    let (broker, advertised) = delaying_broker(move |api_key| {
        if api_key == ApiKey::DeleteRecords {
            counter.fetch_add(1, Ordering::SeqCst);
            loop {
                thread::park();
            }
        }
    });
    broker.create_topic("words", 1);
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::keyless(string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()))
        .count(Materialized::named("counts"));
    let mut config = StreamsConfig::new("counting", &advertised.to_string());
    config.state_dir = broker.path("state");
    config.commit_interval = Duration::from_millis(20);
    config.purge_interval = Duration::ZERO;
    for key in ["admin.request.timeout.ms", "admin.default.api.timeout.ms"] {
        config.client_properties.insert(key.to_owned(), "3600000".to_owned());
    }
    let _application = Application::start(&builder.build().unwrap(), &config).unwrap();
    let admin = broker.admin();
    let process = |word: &'static str| {
        broker.produce_all([ProducerRecord::new("words").value(word)]);
        let ends = end_offsets(&admin, "words").unwrap();
        wait_until("the word is committed", || {
            let committed = admin.list_group_offsets("counting", None).unwrap();
            ends.iter().all(|(words, end)| committed.get(words).is_some_and(|next| next.offset == *end))
        });
    };

    process("first");
    wait_until("a purge is held", || held.load(Ordering::SeqCst) > 0);
    process("second");
    process("third");
    assert_eq!(held.load(Ordering::SeqCst), 1, "one request at a time");
}
