//! Tests that clients cannot overwrite the metadata log, and that missing files fail startup with their name.

use std::error::Error;
use std::fs;

use tidemill_broker::Broker;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use tidemill_testkit::TestBroker;

use crate::batches::{batch, records};

/// A stopped broker whose topics `orders` and `payments` have one record each.
fn stopped_with_records() -> TestBroker {
    let mut broker = TestBroker::start();
    for topic in ["orders", "payments"] {
        broker.connect().create_topic(topic, 1, &[]);
        assert_eq!(broker.connect().produce(topic, batch(&[topic]), -1).error_code, 0);
    }
    broker.stop();
    broker
}

fn assert_start_fails(broker: &TestBroker, expected: &[&str]) {
    let error = Broker::start(broker.config()).err().unwrap();
    let causes = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source());
    let message = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
    assert!(expected.iter().all(|part| message.contains(part)), "{message}");
}

#[test]
fn the_name_of_the_metadata_log_is_reserved() {
    let mut broker = stopped_with_records();
    broker.start_again();
    let mut wire = broker.connect();
    for name in ["__cluster_metadata", "__CLUSTER_METADATA"] {
        assert_eq!(
            wire.try_create_topic(name, 1, &[]).topics[0].error_code,
            ErrorCode::InvalidRequest.code()
        );
        let topics = Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]);
        let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        assert_eq!(wire.newest(&request).topics[0].error_code, ErrorCode::InvalidRequest.code());
        assert_ne!(wire.produce(name, batch(&["hi"]), -1).error_code, 0);
    }
    broker.restart();
    assert_eq!(records(&broker.connect().fetch("orders", 0, 0)).len(), 1);
}

#[test]
fn a_missing_directory_or_only_segment_stops_the_start_until_it_is_restored() {
    for (missing, named) in [
        ("orders-0", "orders-0"),
        ("orders-0/00000000000000000000.log", "orders-0"),
        ("__cluster_metadata-0/00000000000000000000.log", "__cluster_metadata-0"),
        ("__cluster_metadata-0", "__cluster_metadata-0"),
    ] {
        let mut broker = stopped_with_records();
        let backup = tempfile::tempdir().unwrap();
        let path = broker.data_dir().join(missing);
        let backup = backup.path().join("backup");
        fs::rename(&path, &backup).unwrap();
        assert_start_fails(&broker, &[named, "restore"]);
        // A failed start creates an empty metadata log.
        drop(fs::remove_dir_all(&path));
        fs::rename(&backup, &path).unwrap();
        broker.start_again();
        assert_eq!(records(&broker.connect().fetch("orders", 0, 0)), [(0, "orders".to_owned())], "{missing}");
    }
}

#[test]
fn a_lost_partition_starts_empty_once_the_loss_is_accepted() {
    let mut broker = stopped_with_records();
    let directory = broker.data_dir().join("orders-0");
    fs::remove_dir_all(&directory).unwrap();
    assert_start_fails(&broker, &["orders-0", "accept-data-loss"]);
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("accept-data-loss"), "").unwrap();
    broker.start_again();
    broker.restart();
    assert_eq!(broker.connect().produce("orders", batch(&["new"]), -1).base_offset, 0);
    assert_eq!(records(&broker.connect().fetch("payments", 0, 0)).len(), 1);
}

#[test]
fn a_directory_of_another_topic_stops_the_start_and_is_kept() {
    let broker = stopped_with_records();
    let [orders, payments, spare] =
        ["orders-0", "payments-0", "spare"].map(|name| broker.data_dir().join(name));
    for (from, to) in [(&orders, &spare), (&payments, &orders), (&spare, &payments)] {
        fs::rename(from, to).unwrap();
    }
    assert_start_fails(&broker, &["belongs to topic id"]);
    for directory in [orders, payments] {
        assert_ne!(fs::metadata(directory.join("00000000000000000000.log")).unwrap().len(), 0);
    }
}

#[test]
fn a_topic_whose_directory_cannot_be_created_does_not_exist() {
    let mut broker = TestBroker::start();
    let obstacle = broker.data_dir().join("orders-1");
    fs::write(&obstacle, "").unwrap();
    let refused = broker.connect().try_create_topic("orders", 2, &[]).topics.remove(0);
    assert_eq!(refused.error_code, ErrorCode::KafkaStorageError.code());
    assert!(refused.error_message.unwrap().contains("orders-1"));
    assert!(!broker.data_dir().join("orders-0").exists());
    fs::remove_file(obstacle).unwrap();
    broker.connect().create_topic("orders", 2, &[]);
    broker.restart();
    assert_eq!(broker.connect().produce("orders", batch(&["a"]), -1).error_code, 0);
}

#[test]
fn a_loss_of_metadata_cannot_be_accepted() {
    let broker = stopped_with_records();
    let directory = broker.data_dir().join("__cluster_metadata-0");
    fs::remove_file(directory.join("00000000000000000000.log")).unwrap();
    fs::write(directory.join("accept-data-loss"), "").unwrap();
    assert_start_fails(&broker, &["must be complete", "restore __cluster_metadata-0"]);
}
