//! A minimal Kafka client for the simulation. The real one has its own threads and clock.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_environment::{Random, SeededRandom};
use tidemill_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use tidemill_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use tidemill_protocol::messages::find_coordinator::FindCoordinatorRequest;
use tidemill_protocol::messages::metadata::MetadataRequest;
use tidemill_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tidemill_protocol::records::{
    BatchBuilder, BatchOptions, EndTransactionMarker, ProducerIdentity, RecordBatch,
};
use tidemill_protocol::{ErrorCode, Records, Request};

use super::nodes::{CLIENT_PORT, SimulatedNetwork, host};
use crate::catalog::cluster::Address;
use crate::peer::connection::PeerConnection;
use crate::security::outgoing::Credentials;

pub(super) const TOPIC: &str = "events";

/// The broker that a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Route {
    Any,
    Leader(i32),
    /// The leader of the compacted topic.
    Table,
    Group(&'static str),
    Transaction(&'static str),
}

/// The result of a fetch under read_committed.
pub(super) struct Fetched {
    /// Offsets and values.
    pub(super) records: Vec<(i64, u64)>,
    pub(super) next_offset: i64,
    pub(super) high_watermark: i64,
}

/// One process's connections and routes. Like a real client, it keeps a route until a request on it fails.
pub(super) struct Client {
    pub(super) random: SeededRandom,
    pub(super) nodes: i32,
    /// Set when a request gets no response, so that it may still arrive.
    pub(super) has_lost_response: bool,
    connections: BTreeMap<i32, PeerConnection>,
    routes: BTreeMap<Route, i32>,
}

impl Client {
    pub(super) fn new(seed: u64, nodes: i32) -> Self {
        Self {
            random: SeededRandom::new(seed),
            nodes,
            has_lost_response: false,
            connections: BTreeMap::new(),
            routes: BTreeMap::new(),
        }
    }

    pub(super) fn below(&mut self, bound: i32) -> i32 {
        self.random.below(bound.unsigned_abs().into()).try_into().unwrap()
    }

    pub(super) async fn pause(&mut self, longest_ms: u64) {
        tokio::time::sleep(Duration::from_millis(self.random.below(longest_ms))).await;
    }

    async fn send_to<R: Request>(&mut self, node: i32, request: &R, version: i16) -> Option<R::Response> {
        // Short timeouts leave requests in flight; long ones outlast a leader change.
        let timeout = Duration::from_millis(if self.random.below(2) == 0 { 700 } else { 5000 });
        let known = self.connections.remove(&node);
        let exchange = async {
            let address = Address { host: host(node), port: CLIENT_PORT };
            let mut connection = match known {
                Some(connection) => connection,
                None => {
                    PeerConnection::open(&SimulatedNetwork, &address, &Credentials::default()).await.ok()?
                }
            };
            Some((connection.call(request, version).await.ok()?, connection))
        };
        let (response, connection) = tokio::time::timeout(timeout, exchange).await.ok()??;
        self.connections.insert(node, connection);
        Some(response)
    }

    /// Like a client without KIP-320, it follows outdated metadata too.
    async fn look_up_leader(&mut self, node: i32, name: &str, index: i32) -> Option<i32> {
        let response = self.send_to(node, &MetadataRequest { topics: None, ..Default::default() }, 9).await?;
        let topic = response.topics.iter().find(|topic| topic.name.as_deref() == Some(name))?;
        Some(topic.partitions[usize::try_from(index).unwrap()].leader_id)
    }

    async fn look_up(&mut self, route: Route) -> Option<i32> {
        let any = 1 + self.below(self.nodes);
        let (key_type, key) = match route {
            Route::Any => return Some(any),
            Route::Leader(index) => return self.look_up_leader(any, TOPIC, index).await,
            Route::Table => return self.look_up_leader(any, super::table::TOPIC, 0).await,
            Route::Group(key) => (0, key),
            Route::Transaction(key) => (1, key),
        };
        let request = FindCoordinatorRequest { key_type, key: key.to_owned(), ..Default::default() };
        Some(self.send_to(any, &request, 3).await?.node_id)
    }

    /// Sends a request once. `code` extracts the error from the response.
    pub(super) async fn attempt<R: Request>(
        &mut self,
        route: Route,
        request: &R,
        version: i16,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, ErrorCode> {
        let node = match self.routes.remove(&route) {
            Some(node) => node,
            None => {
                self.look_up(route).await.filter(|node| *node > 0).ok_or(ErrorCode::LeaderNotAvailable)?
            }
        };
        let response = self.send_to(node, request, version).await;
        self.has_lost_response |= response.is_none();
        let response = response.ok_or(ErrorCode::NetworkException)?;
        let error = ErrorCode::from_code(code(&response));
        if matches!(error, ErrorCode::None | ErrorCode::ConcurrentTransactions) && route != Route::Any {
            self.routes.insert(route, node);
        }
        if error == ErrorCode::None { Ok(response) } else { Err(error) }
    }

    /// Repeats a request until it succeeds or has an error that is not retriable.
    pub(super) async fn call<R: Request>(
        &mut self,
        route: Route,
        request: &R,
        version: i16,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, ErrorCode> {
        loop {
            match self.attempt(route, request, version, &code).await {
                Err(error) if error.is_retriable() || error == ErrorCode::ConcurrentTransactions => {
                    self.pause(100).await
                }
                outcome => return outcome,
            }
        }
    }

    /// Creates a topic with three replicas, unless it exists.
    pub(super) async fn create_topic(&mut self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
            name: name.to_string(),
            value: Some(value.to_string()),
        };
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: partitions,
            replication_factor: 3,
            configs: configs.iter().map(config).collect(),
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
        while !matches!(
            self.call(Route::Any, &request, 7, |all| all.topics[0].error_code).await,
            Ok(_) | Err(ErrorCode::TopicAlreadyExists)
        ) {
            self.pause(100).await;
        }
    }

    /// Writes one value with `acks=all`, and returns its offset. `transaction` has the id and the Produce version.
    pub(super) async fn produce(
        &mut self,
        index: i32,
        value: u64,
        producer: ProducerIdentity,
        transaction: Option<(&str, i16)>,
    ) -> Result<i64, ErrorCode> {
        let options = BatchOptions {
            producer: Some(producer),
            transactional: transaction.is_some(),
            ..Default::default()
        };
        let mut batch = BatchBuilder::new(options);
        batch.try_append(1_700_000_000_000, None, Some(&value.to_be_bytes()), &[]).unwrap();
        let partition_data =
            vec![PartitionProduceData { index, records: Some(Records::Inline(batch.build().unwrap())) }];
        let request = ProduceRequest {
            transactional_id: transaction.map(|(id, _)| id.to_owned()),
            acks: -1,
            timeout_ms: 4000,
            topic_data: vec![TopicProduceData {
                name: TOPIC.to_owned(),
                partition_data,
                ..Default::default()
            }],
        };
        let version = transaction.map_or(12, |(_, version)| version);
        let response = self.call(Route::Leader(index), &request, version, |all| {
            all.responses[0].partition_responses[0].error_code
        });
        Ok(response.await?.responses[0].partition_responses[0].base_offset)
    }

    /// Fetches once, and drops the records of aborted transactions.
    pub(super) async fn fetch(&mut self, index: i32, fetch_offset: i64) -> Result<Fetched, ErrorCode> {
        let wanted = FetchPartition {
            partition: index,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let topics =
            vec![FetchTopic { topic: TOPIC.to_owned(), partitions: vec![wanted], ..Default::default() }];
        let request = FetchRequest { isolation_level: 1, topics, ..Default::default() };
        let mut response = self
            .attempt(Route::Leader(index), &request, 12, |all| all.responses[0].partitions[0].error_code)
            .await?;
        let data = response.responses.remove(0).partitions.remove(0);
        let mut fetched =
            Fetched { records: Vec::new(), next_offset: fetch_offset, high_watermark: data.high_watermark };
        let (mut aborted, Some(Records::Inline(mut bytes))) =
            (data.aborted_transactions.unwrap_or_default(), data.records)
        else {
            return Ok(fetched);
        };
        while let Some(batch) = RecordBatch::decode_next(&mut bytes).unwrap() {
            let offset = batch.base_offset();
            let records = batch.records(1 << 20).unwrap();
            let record = records.iter().next().unwrap().unwrap();
            let open = aborted
                .iter()
                .position(|one| one.producer_id == batch.header().producer_id && one.first_offset <= offset);
            match open {
                Some(at) if batch.is_control() => {
                    assert!(
                        !EndTransactionMarker::decode(record.key.unwrap(), record.value.unwrap())
                            .unwrap()
                            .committed
                    );
                    aborted.remove(at);
                }
                None if !batch.is_control() => {
                    fetched
                        .records
                        .push((offset, u64::from_be_bytes(record.value.unwrap().try_into().unwrap())));
                }
                _ => {}
            }
            fetched.next_offset = batch.last_offset() + 1;
        }
        Ok(fetched)
    }
}
