//! Topics, records, groups and transactions in the released data directories.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use tidemill_client::IsolationLevel::{ReadCommitted, ReadUncommitted};
use tidemill_client::{
    BlockingAdmin, ConfigResource, ErrorCode, OffsetSpec, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use tidemill_protocol::messages::{ConsumerGroupDescribeRequest, EndTxnRequest};
use tidemill_testkit::{Wire, until_settled, wait_for};

use super::frozen::{V0_1, V0_2, VIEWS_ARCHIVE, for_each_data_directory};
use super::servers::{admin, only, records, start_dev_broker, values, wait_for_value};
use crate::dev::Dev;

/// Returns the offset and metadata that a group has committed for each partition of `events`.
fn group_offsets(admin: &BlockingAdmin, group: &str) -> Vec<(i64, String)> {
    let offsets = admin.list_group_offsets(group, None).unwrap();
    assert!(offsets.keys().all(|partition| &*partition.topic == "events"), "{offsets:?}");
    offsets.into_values().map(|committed| (committed.offset, committed.metadata)).collect()
}

#[test]
fn records_configs_and_group_offsets_are_intact() {
    for_each_data_directory(|folder| {
        let dev = Dev::start(folder);
        let admin = admin(&dev.kafka);
        let mut expected = V0_1.json_lines("data/events.jsonl");
        let mut end_offsets = [0; 3];
        for event in &mut expected {
            let end_offset = &mut end_offsets[usize::try_from(event["partition"].as_u64().unwrap()).unwrap()];
            event.as_object_mut().unwrap().remove("compression");
            event["offset"] = json!(*end_offset);
            *end_offset += 1;
        }
        expected.sort_by_key(|event| event["partition"].as_i64());
        assert_eq!(records(&dev.kafka, "events", ReadCommitted), expected);
        for event in expected.iter().filter(|event| event["partition"] == 1) {
            let spec = OffsetSpec::AtOrAfter(event["timestamp"].as_i64().unwrap());
            let found = only(admin.list_offsets(&BTreeMap::from([(TopicPartition::new("events", 1), spec)])));
            assert_eq!(event["offset"], found.unwrap().offset);
        }
        assert_eq!(values(&dev.kafka, "truncated"), ["third"]);
        assert!(admin.list_topics().unwrap().iter().all(|topic| &*topic.name != "deleted"));
        let config = only(admin.describe_configs(&[ConfigResource::topic("events")]));
        assert_eq!([config.value("segment.bytes"), config.value("retention.ms")], [Some("400"), Some("-1")]);
        assert_eq!(group_offsets(&admin, "readers"), end_offsets.map(|offset| (offset, String::new())));

        let producer = Producer::connect(ProducerConfig::new(&dev.kafka)).unwrap().blocking();
        let sent = producer.send(ProducerRecord::new("events").partition(2).value("new")).unwrap();
        assert_eq!(sent.wait().unwrap().offset, end_offsets[2]);
        let mut all = records(&dev.kafka, "events", ReadCommitted);
        assert_eq!(all.pop().unwrap()["value"], "new");
        assert_eq!(all, expected);
    });
}

/// Each transaction wrote its own name to `ledger`, and an offset (1 to 4) for the group of the same name.
#[test]
fn open_transactions_stay_open_until_committed_or_fenced() {
    for_each_data_directory(|folder| {
        let names = ["committed", "aborted", "open-to-commit", "open-to-abort"];
        let dev = Dev::start(folder);
        let admin = admin(&dev.kafka);
        let stored = names.map(|name| only(admin.describe_transactions(&[name])));
        let states = stored.each_ref().map(|transaction| &*transaction.state);
        assert_eq!(states, ["CompleteCommit", "CompleteAbort", "Ongoing", "Ongoing"]);
        assert_eq!(stored[2].timeout, Duration::from_secs(900));
        let uncommitted = records(&dev.kafka, "ledger", ReadUncommitted);
        assert_eq!(uncommitted.iter().map(|record| &record["value"]).collect::<Vec<&Value>>(), names);
        assert_eq!(values(&dev.kafka, "ledger"), ["committed"]);
        assert_eq!(group_offsets(&admin, "committed"), [(1, "metadata of committed".to_owned())]);
        assert_eq!(group_offsets(&admin, "aborted"), []);
        // Offsets 1 and 3 are the markers of the finished transactions.
        let producers = only(admin.describe_producers(&[TopicPartition::new("ledger", 0)]));
        let progress = stored.each_ref().map(|transaction| {
            let producer = producers.iter().find(|producer| producer.producer_id == transaction.producer_id);
            producer.map(|producer| (producer.last_sequence, producer.transaction_start_offset))
        });
        assert_eq!(progress, [None, None, Some(4), Some(5)].map(|start| Some((0, start))));

        let mut wire = Wire::connect(&dev.kafka);
        let mut commit_as_original_producer = |index: usize| {
            let request = EndTxnRequest {
                transactional_id: names[index].to_owned(),
                producer_id: stored[index].producer_id,
                producer_epoch: stored[index].producer_epoch,
                committed: true,
            };
            until_settled(|| ErrorCode::from_code(wire.call(&request, 3).error_code))
        };
        assert_eq!(commit_as_original_producer(2), ErrorCode::None);
        let mut config = ProducerConfig::new(&dev.kafka);
        config.transactional_id = Some("open-to-abort".to_owned());
        let successor = Producer::connect(config).unwrap().blocking();
        successor.init_transactions().unwrap();
        assert_eq!(commit_as_original_producer(3), ErrorCode::ProducerFenced);
        successor.begin_transaction().unwrap();
        successor.send(ProducerRecord::new("ledger").value("successor")).unwrap().wait().unwrap();
        successor.commit_transaction().unwrap();

        let committed = ["committed", "open-to-commit", "successor"].map(str::to_owned).to_vec();
        wait_for_value("ledger", &committed, || values(&dev.kafka, "ledger"));
        let offsets = vec![(3, "metadata of open-to-commit".to_owned())];
        wait_for_value("offsets of open-to-commit", &offsets, || group_offsets(&admin, "open-to-commit"));
        assert_eq!(group_offsets(&admin, "open-to-abort"), []);
        let (new_producer_id, _) = only(admin.fence_producers(&["new"]));
        assert!(stored.iter().all(|transaction| transaction.producer_id < new_producer_id));
    });
}

#[test]
fn consumer_protocol_group_and_dynamic_config_are_intact() {
    let folder = V0_2.unpack(VIEWS_ARCHIVE);
    // The stored member sends no heartbeats.
    let sessions =
        ["group.consumer.session.timeout.ms=900000", "group.consumer.max.session.timeout.ms=900000"];
    let broker = start_dev_broker(folder.path(), &sessions);
    let mut wire = Wire::connect(broker.address("kafka"));
    let group_ids = vec!["incremental".to_owned()];
    let request = ConsumerGroupDescribeRequest { group_ids, include_authorized_operations: false };
    let describe = || wire.call(&request, 0).groups.remove(0);
    let group = wait_for("the stored group", describe, |group| group.error_code == 0);
    let [member] = &group.members[..] else { panic!("{group:?}") };
    assert_eq!(member.member_id, "stored-member");
    assert_eq!(member.subscribed_topic_names, ["players"]);
    assert_eq!(member.assignment.topic_partitions[0].partitions, [0, 1]);

    // A new topic inherits the stored `log.retention.ms` of the cluster.
    wire.create_topic("new", 1, &[]);
    let config = only(admin(broker.address("kafka")).describe_configs(&[ConfigResource::topic("new")]));
    assert_eq!(config.value("retention.ms"), Some("-1"));
}
