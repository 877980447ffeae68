//! Tests that a restore from a long changelog recovers every record.
//!
//! `TIDEMILL_RESTORED` sets the number of records: `make faults`.

use std::time::Duration;

use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_streams::serde::i64;
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, RestoreProgress, StreamsBuilder,
};
use tidemill_testkit::{TIMEOUT, setting, wait_for};

use crate::cluster::Cluster;

/// Enough for the store to ingest them as a file.
const RECORDS: i64 = 250_000;
const PORTION: usize = 10_000;
/// How long ten million records may take.
const LONG: Duration = Duration::from_secs(600);

fn value_of(key: i64) -> i64 {
    key.wrapping_mul(0x9E37_79B9_7F4A_7C15_u64 as i64)
}

/// Writes each key once, in an order that is not that of the keys.
fn write_changelog(cluster: &Cluster, records: i64) {
    let mut config = ProducerConfig::new(&cluster.bootstrap_servers());
    config.linger = Duration::from_millis(20);
    let producer = Producer::connect(config).unwrap().blocking();
    let keys: Vec<i64> = (0..records).map(|number| number / 2 + (number % 2) * (records / 2)).collect();
    for keys in keys.chunks(PORTION) {
        let sent = keys.iter().map(|key| {
            let record = ProducerRecord::new("restored-latest-changelog").key(key.to_be_bytes().to_vec());
            producer.send(record.value(value_of(*key).to_be_bytes().to_vec()).timestamp(*key)).unwrap()
        });
        let sent: Vec<_> = sent.collect();
        producer.flush().unwrap();
        sent.into_iter().for_each(|delivery| drop(delivery.wait().unwrap()));
    }
}

/// Waits until the application has started or failed, checking that its restore progress always adds up.
fn watch(application: &Application, records: i64) -> ApplicationState {
    let step = Duration::from_millis(1);
    for _ in 0..LONG.as_millis() {
        let RestoreProgress { tasks, restored_records, restored_bytes, remaining_records, .. } =
            application.restore_progress();
        if tasks > 0 {
            assert_eq!(restored_records + remaining_records, records.unsigned_abs());
            assert!(restored_bytes >= 16 * restored_records, "keys and values have 8 bytes each");
        }
        let state = application.wait_until_running(step);
        if state != ApplicationState::Starting {
            return state;
        }
    }
    ApplicationState::Starting
}

#[test]
fn a_long_changelog_is_restored_whole() {
    let records = setting("TIDEMILL_RESTORED", RECORDS);
    let cluster = Cluster::start();
    cluster.create_topic("numbers", 1);
    let builder = StreamsBuilder::new();
    let numbers = builder.stream("numbers", Consumed::with(i64(), i64()));
    numbers.group_by_key(Grouped::inherited()).reduce(|_, latest| *latest, Materialized::named("latest"));
    let topology = builder.build().unwrap();
    let config = |instance: &str| {
        let mut config = cluster.config("restored", &cluster.state_dir(instance));
        config.static_membership = false;
        config
    };
    // The first process creates the changelog.
    cluster.start_application(&topology, &config("one")).close(TIMEOUT);
    write_changelog(&cluster, records);
    let application = Application::start(&topology, &config("two")).unwrap();
    let state = watch(&application, records);
    assert_eq!(state, ApplicationState::Running, "{:?}", application.failure());

    let store = application.key_value_store::<i64, i64>("latest").unwrap();
    let mut next = 0;
    while next < records {
        let entries = store.range(&next, &i64::MAX, PORTION).unwrap();
        assert!(!entries.is_empty(), "{next} of {records} are there");
        for entry in entries {
            assert_eq!((entry.key, entry.value, entry.timestamp), (next, value_of(next), next));
            next += 1;
        }
    }
    assert_eq!(store.range(&next, &i64::MAX, 1).unwrap(), []);
    println!("restored: {records} records, all equal");
}

#[test]
fn each_partition_reports_its_own_position() {
    let cluster = Cluster::start();
    cluster.create_topic("numbers", 2);
    let builder = StreamsBuilder::new();
    drop(builder.table("numbers", Consumed::with(i64(), i64()), Materialized::named("latest")));
    let topology = builder.build().unwrap();
    let mut config = cluster.config("restored", &cluster.state_dir("one"));
    cluster.start_application(&topology, &config).close(TIMEOUT);
    let records = [0, 0, 0, 1].map(|partition| {
        ProducerRecord::new("restored-latest-changelog")
            .partition(partition)
            .key(vec![0; 8])
            .value(vec![0; 8])
    });
    cluster.produce_all(records);
    // The fetch waits for more records, which holds the restore at its start.
    for (key, value) in [("fetch.min.bytes", "100000"), ("fetch.max.wait.ms", "20000")] {
        config.client_properties.insert(format!("restore.consumer.{key}"), value.to_owned());
    }
    let application = Application::start(&topology, &config).unwrap();
    let positions = || {
        Vec::from_iter(
            application
                .restoring_stores()
                .iter()
                .map(|store| (store.partition, store.offset, store.end_offset)),
        )
    };
    wait_for("both positions", positions, |positions| *positions == [(0, 0, 3), (1, 0, 1)]);
}
