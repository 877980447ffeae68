//! Requests that create, write and read topics. Produce and Fetch address partition 0.

use bytes::Bytes;
use tidemill_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse,
};
use tidemill_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use tidemill_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use tidemill_protocol::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, TopicProduceData,
};
use tidemill_protocol::{Records, Uuid};

use super::Wire;

/// The last version of Produce and Fetch that identifies topics by name.
const LAST_VERSION_WITH_NAMES: i16 = 12;

impl Wire {
    /// Creates a topic with one replica, and asserts success.
    pub fn create_topic(&mut self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let response = self.try_create_topic(name, partitions, configs);
        assert_eq!(response.topics[0].error_code, 0, "{response:?}");
    }

    /// Requests a topic with one replica, and returns the response.
    pub fn try_create_topic(
        &mut self,
        name: &str,
        partitions: i32,
        configs: &[(&str, &str)],
    ) -> CreateTopicsResponse {
        let configs = configs
            .iter()
            .map(|(name, value)| CreatableTopicConfig { name: (*name).into(), value: Some((*value).into()) })
            .collect();
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: 1,
            configs,
            ..CreatableTopic::default()
        };
        self.newest(&CreateTopicsRequest { topics: vec![topic], ..CreateTopicsRequest::default() })
    }

    /// Returns the ID of an existing topic.
    pub fn topic_id(&mut self, name: &str) -> Uuid {
        let topic = MetadataRequestTopic { name: Some(name.into()), ..MetadataRequestTopic::default() };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };
        let response = self.newest(&request);
        assert_eq!(response.topics[0].error_code, 0);
        response.topics[0].topic_id
    }

    /// Produces one batch with the given acks.
    pub fn produce(&mut self, topic: &str, batch: Bytes, acks: i16) -> PartitionProduceResponse {
        let mut response = self.call(&produce_request(topic, batch, acks), LAST_VERSION_WITH_NAMES);
        response.responses.remove(0).partition_responses.remove(0)
    }

    /// Fetches up to 1 MiB from `offset`.
    pub fn fetch(&mut self, topic: &str, offset: i64, max_wait_ms: i32) -> PartitionData {
        let mut response = self.call(&fetch_request(topic, offset, max_wait_ms), LAST_VERSION_WITH_NAMES);
        response.responses.remove(0).partitions.remove(0)
    }
}

/// Returns a request that produces one batch.
pub fn produce_request(topic: &str, batch: Bytes, acks: i16) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(Records::Inline(batch)) }];
    let topic_data =
        vec![TopicProduceData { name: topic.into(), partition_data, ..TopicProduceData::default() }];
    ProduceRequest { acks, timeout_ms: 30_000, topic_data, ..ProduceRequest::default() }
}

/// Returns a request that fetches up to 1 MiB.
pub fn fetch_request(topic: &str, fetch_offset: i64, max_wait_ms: i32) -> FetchRequest {
    let partition =
        FetchPartition { fetch_offset, partition_max_bytes: 1024 * 1024, ..FetchPartition::default() };
    let topic = FetchTopic { topic: topic.into(), partitions: vec![partition], ..FetchTopic::default() };
    FetchRequest { max_wait_ms, min_bytes: 1, topics: vec![topic], ..FetchRequest::default() }
}
