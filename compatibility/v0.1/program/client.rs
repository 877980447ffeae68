//! Producer, consumer, groups, transactions and admin against a broker.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tidemill_client::{
    Acks, AlterOperation, BlockingConsumer, Compression, ConfigAlteration, ConfigResource, ErrorCode, Header,
    HeaderRef, LongSerializer, NewPartitions, NewTopic, OffsetAndMetadata, OffsetSpec, Partitioner,
    PartitionerInput, Producer, ProducerConfig, ProducerRecord, RebalanceListener, StringSerializer,
    TopicPartition, TransactionError, TypedProducer, TypedRecord, park_until,
};

use super::{POLL, TIMEOUT, consumer, create_topics, eventually, read_values};

#[derive(Debug)]
struct LastPartition;

impl Partitioner for LastPartition {
    fn partition(&self, input: &PartitionerInput<'_>) -> Option<i32> {
        Some(input.partitions - 1)
    }
}

#[derive(Default)]
struct Assignments(Mutex<Vec<TopicPartition>>);

impl RebalanceListener for Assignments {
    fn on_assigned(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        self.0.lock().unwrap().extend_from_slice(partitions);
    }
}

pub fn produce_and_consume(bootstrap: &str) {
    create_topics(bootstrap, &["readings"], 2);
    let config =
        ProducerConfig { acks: Acks::All, compression: Compression::Zstd, ..ProducerConfig::new(bootstrap) };
    let producer = Producer::connect_with_partitioner(config, Box::new(LastPartition)).unwrap();
    let tombstone = ProducerRecord {
        topic: "readings".into(),
        partition: Some(0),
        key: Some(Bytes::from_static(b"pier")),
        value: None,
        headers: vec![Header { key: "unit".to_owned(), value: Some(Bytes::from_static(b"cm")) }],
        timestamp: Some(1_000),
    };
    let sent = park_until(async { producer.send(tombstone).await.unwrap().await }).unwrap();
    assert_eq!((&*sent.topic, sent.partition, sent.offset, sent.timestamp), ("readings", 0, 0, 1_000));
    let typed = TypedProducer::<str, i64>::new(&producer, "readings", StringSerializer, LongSerializer);
    assert_eq!(typed.send_blocking(Some("dock"), Some(&42)).unwrap().wait().unwrap().partition, 1);
    producer.blocking().close(TIMEOUT).unwrap();

    let consumer = consumer(bootstrap, "unused");
    let next_batch = |partition| {
        consumer.assign(vec![TopicPartition::new("readings", partition)]).unwrap();
        let mut batches = Vec::new();
        eventually(1, || {
            batches.extend(consumer.poll(POLL).unwrap().into_batches());
            batches.len()
        });
        batches.remove(0)
    };
    let batch = next_batch(0);
    let record = batch.records().next().unwrap().unwrap();
    assert_eq!((record.key, record.value, record.timestamp), (Some(&b"pier"[..]), None, 1_000));
    assert_eq!(record.headers.collect::<Vec<_>>(), [HeaderRef { key: b"unit", value: Some(b"cm") }]);
    let batch = next_batch(1);
    let TypedRecord { offset, timestamp: _, key, value } =
        batch.typed::<String, i64>(&StringSerializer, &LongSerializer).next().unwrap().unwrap();
    assert_eq!((offset, &*key, value), (0, "dock", 42));
    consumer.close(TIMEOUT);
}

pub fn groups_and_transactions(bootstrap: &str) {
    let admin = create_topics(bootstrap, &["payments"], 1);
    let partition = TopicPartition { topic: "payments".into(), partition: 0 };
    let plain = Producer::connect(ProducerConfig::new(bootstrap)).unwrap().blocking();
    assert!(matches!(plain.begin_transaction(), Err(TransactionError::NotTransactional)));
    let mut config = ProducerConfig::new(bootstrap);
    config.transactional_id = Some("payer".to_owned());
    let producer = Producer::connect(config).unwrap().blocking();
    producer.init_transactions().unwrap();
    for (value, commits) in [("a", true), ("b", false), ("c", true)] {
        producer.begin_transaction().unwrap();
        producer.send(ProducerRecord::new("payments").key("card").value(value)).unwrap();
        producer.flush().unwrap();
        if commits { producer.commit_transaction() } else { producer.abort_transaction() }.unwrap();
    }

    let (member, assignments) = (consumer(bootstrap, "auditors"), Arc::new(Assignments::default()));
    member.subscribe_with(&["payments"], assignments.clone()).unwrap();
    assert_eq!(read_values(&member, 2), ["a", "c"]);
    assert_eq!(*assignments.0.lock().unwrap(), [partition.clone()]);
    let group = admin.describe_groups(&["auditors"]).unwrap().remove(0).1.unwrap();
    assert_eq!((&*group.state, &group.members[0].assignment), ("Stable", &vec![partition.clone()]));

    let offsets = |offset| BTreeMap::from([(partition.clone(), OffsetAndMetadata::new(offset))]);
    member.commit_sync(Some(offsets(1))).unwrap();
    assert_eq!(member.committed(&[partition.clone()]).unwrap()[&partition].offset, 1);
    producer.begin_transaction().unwrap();
    producer.send_offsets_to_transaction(offsets(5), &member.group_metadata().unwrap()).unwrap();
    producer.commit_transaction().unwrap();
    eventually(5, || admin.list_group_offsets("auditors", None).unwrap()[&partition].offset);
    member.seek(&partition, 4).unwrap();
    assert_eq!(read_values(&member, 1), ["c"]);
    member.close(TIMEOUT);
}

pub fn administration(bootstrap: &str) {
    let admin = create_topics(bootstrap, &["audit"], 1);
    let duplicate = admin.create_topics(vec![NewTopic::new("audit", 1)]).unwrap().remove(0).1;
    assert_eq!(duplicate.unwrap_err().code(), Some(ErrorCode::TopicAlreadyExists));
    let grown = [("audit", NewPartitions { total: 3, assignments: Vec::new() })];
    admin.create_partitions(&grown).unwrap().remove(0).1.unwrap();
    eventually(3, || admin.describe_topics(&["audit"]).unwrap().remove(0).1.unwrap().partitions.len());

    let topic = ConfigResource::topic("audit");
    let (name, value) = ("retention.ms".to_owned(), Some("-1".to_owned()));
    let alteration = ConfigAlteration { name, operation: AlterOperation::Set, value };
    admin.incremental_alter_configs(&[(topic.clone(), vec![alteration])]).unwrap().remove(0).1.unwrap();
    let described = admin.describe_configs(&[topic]).unwrap().remove(0).1.unwrap();
    assert_eq!(described.value("retention.ms"), Some("-1"));

    let producer = Producer::connect(ProducerConfig::new(bootstrap)).unwrap().blocking();
    for timestamp in [10, 20, 30] {
        producer.send(ProducerRecord::new("audit").partition(0).value("x").timestamp(timestamp)).unwrap();
    }
    producer.flush().unwrap();
    let partition = TopicPartition::new("audit", 0);
    admin.delete_records(&BTreeMap::from([(partition.clone(), 1)])).unwrap().remove(0).1.unwrap();
    let offsets = [OffsetSpec::Earliest, OffsetSpec::AtOrAfter(25), OffsetSpec::Latest].map(|spec| {
        let mut found = admin.list_offsets(&BTreeMap::from([(partition.clone(), spec)])).unwrap();
        found.remove(0).1.unwrap().unwrap().offset
    });
    assert_eq!(offsets, [1, 2, 3]);
    assert_eq!(admin.describe_cluster().unwrap().brokers.len(), 1);
    admin.delete_topics(&["audit"]).unwrap().remove(0).1.unwrap();
    eventually(false, || admin.list_topics().unwrap().iter().any(|topic| &*topic.name == "audit"));
}
