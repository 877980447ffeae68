//! The simulated clients, and the judgement of their observations: an idempotent producer, a transactional producer of each
//! protocol version, a consumer, and an administrator who moves partitions.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tidemill_history::{Event, EventKind, Function, Limits, MicroOperation, Options, Recorder, Statistics};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use tidemill_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use tidemill_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use tidemill_protocol::messages::end_txn::EndTxnRequest;
use tidemill_protocol::messages::init_producer_id::InitProducerIdRequest;
use tidemill_protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use tidemill_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use tidemill_protocol::records::ProducerIdentity;

use super::client::{Client, Route, TOPIC};
use super::table;

const PARTITIONS: i32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Starting,
    Working,
    Finishing,
    Done,
}

/// The state that all clients share.
pub(super) struct Workload {
    nodes: i32,
    phase: Cell<Phase>,
    recorder: RefCell<Recorder<Vec<u8>>>,
    last_value: Cell<u64>,
    acknowledged: RefCell<BTreeSet<u64>>,
    findings: RefCell<Vec<String>>,
}

/// A transactional producer. Its id is also the group to which each transaction commits its first value as an offset.
struct Transactor {
    id: &'static str,
    /// Whether it uses transaction protocol 2 (KIP-890).
    bumps_epoch: bool,
    client: Client,
    producer: (i64, i16),
    sequences: BTreeMap<i32, i32>,
}

fn send(index: i32, offset: Option<i64>, value: u64) -> MicroOperation {
    MicroOperation::Send { key: format!("{TOPIC}-{index}"), offset, value }
}

impl Workload {
    pub(super) fn new(nodes: i32) -> Self {
        let (last_value, acknowledged, findings) = Default::default();
        let recorder = RefCell::new(Recorder::new(Vec::new()));
        Self { nodes, phase: Cell::new(Phase::Starting), recorder, last_value, acknowledged, findings }
    }

    pub(super) fn enter(&self, phase: Phase) {
        self.phase.set(phase);
    }

    pub(super) fn is_in(&self, phase: Phase) -> Result<(), String> {
        if self.phase.get() == phase {
            Ok(())
        } else {
            Err(format!("the clients are {:?}", self.phase.get()))
        }
    }

    pub(super) async fn run(self: Rc<Self>, seed: u64) -> turmoil::Result {
        let client = |number: u64| Client::new(seed ^ number, self.nodes);
        let mut admin = client(0);
        admin.create_topic(TOPIC, PARTITIONS, &[("internal.segment.bytes", "2000")]).await;
        admin.create_topic(table::TOPIC, 1, &table::CONFIG).await;
        self.enter(Phase::Working);
        let transactor = |id, bumps_epoch, client| Transactor {
            id,
            bumps_epoch,
            client,
            producer: (-1, -1),
            sequences: BTreeMap::new(),
        };
        let (_, old, new, ..) = tokio::join!(
            self.produce(1, client(1)),
            self.transact(2, transactor("old", false, client(2))),
            self.transact(3, transactor("new", true, client(3))),
            self.consume(4, client(4), false),
            self.reassign(admin),
            table::write(client(7), || self.phase.get() == Phase::Working),
        );
        // The last markers are written, and new leaders catch up.
        tokio::time::sleep(std::time::Duration::from_secs(3)).await;
        let read = self.consume(5, client(5), true).await;
        if let Some(lost) = self.acknowledged.borrow().difference(&read).next() {
            self.findings.borrow_mut().push(format!("the acknowledged value {lost} is not in the log"));
        }
        for (group, firsts) in [("old", old), ("new", new)] {
            let expected =
                firsts.into_iter().rfind(|first| read.contains(first)).map_or(-1, u64::cast_signed);
            let found = committed_offset(&mut client(6), group).await;
            if found != Ok(expected) {
                self.findings.borrow_mut().push(format!(
                    "group {group} has offset {found:?}, but transaction {expected} committed last"
                ));
            }
        }
        self.enter(Phase::Done);
        std::future::pending().await
    }

    /// Returns the statistics and the history, or the anomalies.
    pub(super) fn check(&self) -> Result<(Statistics, String), String> {
        let text = self.recorder.replace(Recorder::new(Vec::new())).finish().unwrap();
        let history =
            tidemill_history::read(text.as_slice(), Limits::default()).map_err(|error| error.to_string())?;
        let report = tidemill_history::check(&history, Options::default());
        let mut findings = self.findings.take();
        if !report.is_clean() {
            findings.push(report.text(&history));
        }
        if findings.is_empty() {
            Ok((report.statistics, String::from_utf8(text).unwrap()))
        } else {
            Err(findings.join("\n"))
        }
    }

    fn record(&self, process: u64, kind: EventKind, function: Function, operations: Vec<MicroOperation>) {
        tracing::debug!(process, ?kind, ?operations, "client");
        if kind == EventKind::Ok {
            let values = operations.iter().filter_map(|one| {
                if let MicroOperation::Send { value, .. } = one { Some(*value) } else { None }
            });
            self.acknowledged.borrow_mut().extend(values);
        }
        let event = Event { micro_operations: operations, ..Event::new(process, kind, function) };
        self.recorder.borrow_mut().record(turmoil::elapsed().as_nanos().try_into().unwrap(), event).unwrap();
    }

    fn next_value(&self) -> u64 {
        self.last_value.update(|value| value + 1);
        self.last_value.get()
    }

    async fn produce(&self, process: u64, mut client: Client) {
        let init = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let mut id = -1;
        let mut sequences = BTreeMap::new();
        while self.phase.get() == Phase::Working {
            // Short-lived producers reveal an id that is issued twice.
            if id < 0 || client.below(10) == 0 {
                id = client
                    .call(Route::Any, &init, 4, |response| response.error_code)
                    .await
                    .unwrap()
                    .producer_id;
                sequences.clear();
            }
            let index = client.below(PARTITIONS);
            let value = self.next_value();
            let base_sequence = *sequences.entry(index).and_modify(|last| *last += 1).or_insert(0);
            self.record(process, EventKind::Invoke, Function::Send, vec![send(index, None, value)]);
            match client.produce(index, value, ProducerIdentity { id, epoch: 0, base_sequence }, None).await {
                Ok(offset) => self.record(
                    process,
                    EventKind::Ok,
                    Function::Send,
                    vec![send(index, Some(offset), value)],
                ),
                Err(error) => {
                    return self
                        .findings
                        .borrow_mut()
                        .push(format!("the idempotent producer got {}", error.name()));
                }
            }
            client.pause(80).await;
        }
    }

    /// Returns the first value of each transaction.
    async fn transact(&self, process: u64, mut transactor: Transactor) -> Vec<u64> {
        let mut firsts = Vec::new();
        transactor.initialize().await;
        while self.phase.get() == Phase::Working {
            let writes: Vec<_> = (0..=transactor.client.below(3))
                .map(|_| (transactor.client.below(PARTITIONS), self.next_value()))
                .collect();
            let mut sends: Vec<_> = writes.iter().map(|&(index, value)| send(index, None, value)).collect();
            firsts.push(writes[0].1);
            self.record(process, EventKind::Invoke, Function::Txn, sends.clone());
            let written = transactor.write(&writes).await;
            if written == Err(ErrorCode::InvalidTxnState) {
                self.findings
                    .borrow_mut()
                    .push(format!("producer {} got the fatal INVALID_TXN_STATE", transactor.id));
            }
            let commits = written.is_ok() && transactor.client.below(5) > 0;
            let ended = if written.is_ok() {
                transactor.end(commits).await
            } else {
                Err(ErrorCode::TransactionAbortable)
            };
            if let Ok(offsets) = written {
                sends = writes
                    .iter()
                    .zip(offsets)
                    .map(|(&(index, value), offset)| send(index, Some(offset), value))
                    .collect();
            }
            let kind = if !commits {
                EventKind::Fail
            } else if ended.is_ok() {
                EventKind::Ok
            } else {
                EventKind::Info
            };
            self.record(process, kind, Function::Txn, sends);
            // Protocol 1 cannot tell a delayed request from one of the next transaction (KAFKA-17754), unless the epoch differs.
            if ended.is_err()
                || (std::mem::take(&mut transactor.client.has_lost_response) && !transactor.bumps_epoch)
            {
                transactor.initialize().await;
            }
            transactor.client.pause(60).await;
        }
        firsts
    }

    /// Polls all partitions from the beginning, and returns the values. It stops at their ends or with the producers.
    async fn consume(&self, process: u64, mut client: Client, to_the_end: bool) -> BTreeSet<u64> {
        let mut positions = BTreeMap::from_iter((0..PARTITIONS).map(|index| (index, 0)));
        let mut values = BTreeSet::new();
        while !positions.is_empty() && (to_the_end || self.phase.get() == Phase::Working) {
            let Some((&index, &position)) = positions.get_key_value(&client.below(PARTITIONS)) else {
                continue;
            };
            self.record(
                process,
                EventKind::Invoke,
                Function::Poll,
                vec![MicroOperation::Poll(BTreeMap::new())],
            );
            let mut polled = BTreeMap::new();
            match client.fetch(index, position).await {
                Ok(fetched) => {
                    positions.insert(index, fetched.next_offset);
                    positions
                        .retain(|at, next| !(to_the_end && *at == index && *next >= fetched.high_watermark));
                    values.extend(fetched.records.iter().map(|(_, value)| *value));
                    polled.insert(format!("{TOPIC}-{index}"), fetched.records);
                }
                Err(error) if error.is_retriable() => {}
                Err(error) => {
                    self.findings
                        .borrow_mut()
                        .push(format!("a consumer got {} at offset {position}", error.name()));
                    positions.remove(&index);
                }
            }
            self.record(process, EventKind::Ok, Function::Poll, vec![MicroOperation::Poll(polled)]);
            client.pause(if to_the_end { 10 } else { 120 }).await;
        }
        values
    }

    /// Moves partitions to random replicas, and sometimes cancels the move.
    async fn reassign(&self, mut client: Client) {
        while self.phase.get() == Phase::Working {
            let mut replicas: Vec<i32> = (1..=client.nodes).collect();
            replicas.rotate_left(client.below(client.nodes).try_into().unwrap());
            replicas.truncate(3);
            let name = [TOPIC, TOPIC, "__consumer_offsets", "__transaction_state"]
                [usize::try_from(client.below(4)).unwrap()];
            let partition = ReassignablePartition {
                partition_index: client.below(2),
                replicas: (client.below(5) > 0).then_some(replicas),
            };
            let topics = vec![ReassignableTopic { name: name.to_owned(), partitions: vec![partition] }];
            let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
            drop(client.attempt(Route::Any, &request, 0, |response| response.error_code).await);
            client.pause(3000).await;
        }
    }
}

impl Transactor {
    async fn initialize(&mut self) {
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.to_owned()),
            transaction_timeout_ms: 6000,
            ..Default::default()
        };
        let response = self
            .client
            .call(Route::Transaction(self.id), &request, 4, |response| response.error_code)
            .await
            .unwrap();
        self.producer = (response.producer_id, response.producer_epoch);
        self.sequences.clear();
    }

    /// Writes the values, each to its partition, and the group's offset. Returns the values' offsets.
    async fn write(&mut self, writes: &[(i32, u64)]) -> Result<Vec<i64>, ErrorCode> {
        let (producer_id, producer_epoch) = self.producer;
        let coordinator = Route::Transaction(self.id);
        let transactional_id = self.id.to_owned();
        let group_id = self.id.to_owned();
        let mut offsets = Vec::new();
        for &(index, value) in writes {
            if !self.bumps_epoch {
                let request = AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: transactional_id.clone(),
                    v3_and_below_producer_id: producer_id,
                    v3_and_below_producer_epoch: producer_epoch,
                    v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                        name: TOPIC.to_owned(),
                        partitions: vec![index],
                    }],
                    ..Default::default()
                };
                self.client
                    .call(coordinator, &request, 3, |all| {
                        all.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
                    })
                    .await?;
            }
            let base_sequence = *self.sequences.entry(index).and_modify(|last| *last += 1).or_insert(0);
            let identity = ProducerIdentity { id: producer_id, epoch: producer_epoch, base_sequence };
            offsets.push(
                self.client
                    .produce(index, value, identity, Some((self.id, if self.bumps_epoch { 12 } else { 11 })))
                    .await?,
            );
        }
        if !self.bumps_epoch {
            let request = AddOffsetsToTxnRequest {
                transactional_id: transactional_id.clone(),
                producer_id,
                producer_epoch,
                group_id: group_id.clone(),
            };
            self.client.call(coordinator, &request, 3, |response| response.error_code).await?;
        }
        let partitions = vec![TxnOffsetCommitRequestPartition {
            committed_offset: writes[0].1.cast_signed(),
            ..Default::default()
        }];
        let topics = vec![TxnOffsetCommitRequestTopic { name: TOPIC.to_owned(), partitions }];
        let request = TxnOffsetCommitRequest {
            transactional_id,
            group_id,
            producer_id,
            producer_epoch,
            topics,
            ..Default::default()
        };
        let version = if self.bumps_epoch { 5 } else { 4 };
        self.client
            .call(Route::Group(self.id), &request, version, |all| all.topics[0].partitions[0].error_code)
            .await?;
        Ok(offsets)
    }

    async fn end(&mut self, committed: bool) -> Result<(), ErrorCode> {
        let (producer_id, producer_epoch) = self.producer;
        let request =
            EndTxnRequest { transactional_id: self.id.to_owned(), producer_id, producer_epoch, committed };
        let version = if self.bumps_epoch { 5 } else { 4 };
        let response = self
            .client
            .call(Route::Transaction(self.id), &request, version, |response| response.error_code)
            .await?;
        if self.bumps_epoch {
            self.producer = (response.producer_id, response.producer_epoch);
            self.sequences.clear();
        }
        Ok(())
    }
}

async fn committed_offset(client: &mut Client, group: &'static str) -> Result<i64, ErrorCode> {
    let topics = Some(vec![OffsetFetchRequestTopic { name: TOPIC.to_owned(), partition_indexes: vec![0] }]);
    let request =
        OffsetFetchRequest { group_id: group.to_owned(), topics, require_stable: true, ..Default::default() };
    let code = |all: &tidemill_protocol::messages::offset_fetch::OffsetFetchResponse| {
        all.error_code.max(all.topics.first().map_or(0, |topic| topic.partitions[0].error_code))
    };
    Ok(client.call(Route::Group(group), &request, 7, code).await?.topics[0].partitions[0].committed_offset)
}
