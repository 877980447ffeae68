//! Runs the join cases on a broker, sending each input only after the previous one is fully committed.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tidemill_client::{BlockingAdmin, OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use tidemill_streams::{Emission, StreamsConfig, Topology};
use tidemill_testkit::{TIMEOUT, wait_for};

use super::case::{Case, Row};
use super::cluster::Cluster;

const APPLICATION: &str = "joins";
const INPUTS: [&str; 2] = ["left", "right"];

/// Returns all output records.
pub(crate) fn one_by_one(topology: &Topology, case: &Case, emission: Emission) -> Vec<Row> {
    let cluster = Cluster::start();
    INPUTS.iter().chain(&["output"]).for_each(|topic| cluster.create_topic(topic, 1));
    let config = cluster.config(APPLICATION, &cluster.state_dir("one"));
    let config = StreamsConfig { emission, commit_interval: Duration::from_millis(10), ..config };
    let application = cluster.start_application(topology, &config);
    let producer = Producer::connect(ProducerConfig::new(&cluster.bootstrap_servers())).unwrap().blocking();
    let admin = cluster.admin();
    for input in &case.input {
        let (key, value, timestamp) = input.row.clone();
        let sent = producer.send(ProducerRecord {
            key: key.map(|key| Bytes::copy_from_slice(&key.to_be_bytes())),
            value: value.map(Bytes::from),
            timestamp: Some(timestamp),
            ..ProducerRecord::new(input.topic.as_str())
        });
        producer.flush().unwrap();
        sent.unwrap().wait().unwrap();
        wait_for("a commit of all inputs", || is_committed(&admin), |is_committed| *is_committed);
    }
    application.close(TIMEOUT);
    let key = |key: Vec<u8>| i64::from_be_bytes(key.try_into().unwrap());
    let value = |value: Vec<u8>| String::from_utf8(value).unwrap();
    let rows = cluster.read_all("output").into_iter();
    rows.map(|row| (row.0.map(key), row.1.map(value), row.2)).collect()
}

/// Returns whether the application has committed everything that is in the topics it reads.
fn is_committed(admin: &BlockingAdmin) -> bool {
    // Read the committed offsets first: the output of a commit is written before its offsets.
    let committed = admin.list_group_offsets(APPLICATION, None).unwrap();
    let topics = admin.list_topics().unwrap();
    let is_read = |topic: &str| INPUTS.contains(&topic) || topic.ends_with("-repartition");
    let read = topics.iter().filter(|topic| is_read(&topic.name));
    let wanted: BTreeMap<TopicPartition, OffsetSpec> =
        read.map(|topic| (TopicPartition::new(&*topic.name, 0), OffsetSpec::Latest)).collect();
    admin.list_offsets(&wanted).unwrap().into_iter().all(|(partition, end)| {
        let end = end.unwrap().map_or(0, |end| end.offset);
        end == committed.get(&partition).map_or(0, |committed| committed.offset)
    })
}
