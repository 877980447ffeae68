//! The tasks of one sub-topology, and the event time up to which they may advance together.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tidemill_client::{BlockingConsumer, TopicPartition};

use super::peers::Peers;
use super::{AlignmentRound, CAUGHT_UP, IDLE_TIMEOUT, Tasks, is_live};
use crate::operator::PartitionQueue;
use crate::runtime::{Task, TopicPlan};
use crate::task_id::TaskId;
use crate::topology::{NodeRole, Topology};

/// The alignment state of one sub-topology.
#[derive(Clone, Default)]
pub(super) struct Stage {
    /// False if the order among its partitions has no effect; its progress may still hold back later stages.
    pub(super) is_aligned: bool,
    /// Its source partitions on all instances.
    pub(super) partitions: BTreeSet<TopicPartition>,
    repartition_topics: BTreeSet<String>,
    /// The topics that its own cycle writes, as in a foreign-key join.
    cyclic_topics: BTreeSet<String>,
    /// The stages whose output reaches it, without those of its own cycle, because waiting for them would deadlock.
    pub(super) upstream: BTreeSet<usize>,
    /// `max.task.idle.ms`.
    max_idle: Duration,
    /// Its repartition topics are complete up to this event time at the offsets of the last checkpoint.
    pub(super) settled_ms: i64,
    arrivals: HashMap<TopicPartition, Duration>,
    /// When records were first queued after a quiet period, and when they last were.
    busy: Option<(Duration, Duration)>,
    pub(super) blocked_since: Option<Duration>,
    pub(super) waits_for_peer: bool,
    /// Whether its next record is older than live traffic.
    pub(super) is_replaying: bool,
}

/// A source partition of a running task.
pub(super) struct AlignedInput<'a> {
    pub(super) partition: TopicPartition,
    pub(super) queue: &'a dyn PartitionQueue,
    pub(super) lag: Option<i64>,
}

impl AlignedInput<'_> {
    /// Returns the event time of its next record, as far as it is known.
    pub(super) fn frontier(&self) -> i64 {
        let unfetched = || if self.lag == Some(0) { CAUGHT_UP } else { self.queue.taken_time_ms() };
        self.queue.head_timestamp().unwrap_or_else(unfetched)
    }
}

/// Returns the inputs of a task.
pub(super) fn task_inputs<'a>(
    id: TaskId,
    task: &'a Task,
    consumer: &BlockingConsumer,
) -> Vec<AlignedInput<'a>> {
    let inputs = task.queues().map(|(topic, queue)| {
        let partition = TopicPartition::new(std::sync::Arc::clone(topic), id.partition);
        AlignedInput { lag: consumer.lag(&partition), partition, queue }
    });
    inputs.collect()
}

/// Returns the inputs of the running tasks of a sub-topology.
pub(super) fn inputs_of<'a>(
    sub_topology: usize,
    tasks: &'a Tasks,
    consumer: &BlockingConsumer,
) -> Vec<AlignedInput<'a>> {
    let own = tasks.iter().filter(|(id, _)| id.sub_topology == sub_topology);
    own.flat_map(|(id, task)| task_inputs(*id, task, consumer)).collect()
}

/// Returns a stage for each sub-topology that reads named topics.
pub(super) fn plan(
    topology: &Topology,
    topics: &TopicPlan,
    application_id: &str,
    max_idle: Duration,
) -> BTreeMap<usize, Stage> {
    let mut edges = BTreeSet::new();
    let mut writers = Vec::new();
    for (writer, sub_topology) in topology.sub_topologies().iter().enumerate() {
        for node in &sub_topology.nodes {
            if let NodeRole::Sink { topic: Some(topic), .. } = &topology.nodes()[*node].role {
                let topic = topic.resolve(application_id);
                edges.extend(topics.readers.get(&topic).map(|reader| (writer, *reader)));
                writers.push((writer, topic));
            }
        }
    }
    let internal = topics.repartition_topics();
    let mut stages: BTreeMap<usize, Stage> = BTreeMap::new();
    for (topic, reader) in &topics.readers {
        let stage = stages.entry(*reader).or_insert_with(|| Stage {
            max_idle,
            settled_ms: i64::MIN,
            ..Stage::default()
        });
        let count = topics.source_partitions.get(topic).copied().unwrap_or_default();
        stage.partitions.extend((0..count).map(|partition| TopicPartition::new(topic.as_str(), partition)));
        stage.repartition_topics.extend(internal.get(topic).cloned());
    }
    let known: BTreeSet<usize> = stages.keys().copied().collect();
    for (number, stage) in &mut stages {
        let is_downstream = |other: usize| ancestors(other, &edges).contains(number);
        stage.upstream = &ancestors(*number, &edges) & &known;
        stage.upstream.retain(|ancestor| !is_downstream(*ancestor));
        let cyclic = writers.iter().filter(|(writer, _)| is_downstream(*writer));
        stage.cyclic_topics = cyclic.map(|(_, topic)| topic.clone()).collect();
        let sources = topics.readers.values().filter(|reader| *reader == number).count();
        // The tasks behind a single repartition topic keep its keys, so they write to different partitions.
        let keeps_keys = sources == 1
            && !stage.repartition_topics.is_empty()
            && edges.iter().all(|(writer, _)| writer != number);
        stage.is_aligned = stage.partitions.len() > 1 && !keeps_keys;
    }
    stages
}

fn ancestors(stage: usize, edges: &BTreeSet<(usize, usize)>) -> BTreeSet<usize> {
    let mut found = BTreeSet::new();
    let mut open = vec![stage];
    while let Some(next) = open.pop() {
        let writers = edges.iter().filter(|(_, reader)| *reader == next).map(|(writer, _)| *writer);
        open.extend(writers.filter(|writer| found.insert(*writer)));
    }
    found
}

impl Stage {
    /// Returns whether it waits for the output of other stages.
    pub(super) fn is_gated(&self) -> bool {
        self.is_aligned && !self.upstream.is_empty()
    }

    pub(super) fn is_repartition(&self, input: &AlignedInput<'_>) -> bool {
        self.repartition_topics.contains(&*input.partition.topic)
    }

    /// Returns its partitions that are not among the `local` ones.
    pub(super) fn remote<'a>(
        &'a self,
        local: &[AlignedInput<'_>],
    ) -> impl Iterator<Item = &'a TopicPartition> + use<'a> {
        let numbers: BTreeSet<i32> = local.iter().map(|input| input.partition.partition).collect();
        self.partitions.iter().filter(move |source| !numbers.contains(&source.partition))
    }

    pub(super) fn note_arrival(&mut self, partition: &TopicPartition, now: Duration) {
        self.arrivals.insert(partition.clone(), now);
    }

    /// Returns the horizon of `round`, or `None` if no queued record may be processed. `complete`
    /// marks the inputs that are read to the last checkpoint.
    pub(super) fn horizon(
        &mut self,
        round: AlignmentRound,
        inputs: &[AlignedInput<'_>],
        complete: &[bool],
        peers: &Peers,
    ) -> Option<i64> {
        let AlignmentRound { portion, now, .. } = round;
        let Some(next_ms) = inputs.iter().filter_map(|input| input.queue.head_timestamp()).min() else {
            self.blocked_since = None;
            self.waits_for_peer = false;
            self.is_replaying = false;
            self.settled_ms = i64::MIN;
            return None;
        };
        let is_recent = |(_, last): &(Duration, Duration)| {
            self.blocked_since.is_some() || now.monotonic.saturating_sub(*last) < IDLE_TIMEOUT
        };
        let burst = self.busy.filter(is_recent).map_or(now.monotonic, |(first, _)| first);
        self.busy = Some((burst, now.monotonic));
        self.is_replaying = !is_live(next_ms, now);
        let timeout = if self.is_replaying { self.max_idle.max(IDLE_TIMEOUT) } else { self.max_idle };
        let is_idle = |partition: &TopicPartition| {
            let since = self.arrivals.get(partition).map_or(burst, |arrival| burst.max(*arrival));
            now.monotonic.saturating_sub(since) >= timeout
        };
        let local = inputs.iter().zip(complete).map(|(input, is_complete)| {
            let reach_ms = input.queue.reach_ms(portion).unwrap_or(i64::MIN);
            if input.queue.len() > portion {
                reach_ms
            } else if self.is_gated()
                && self.is_repartition(input)
                && !self.cyclic_topics.contains(&*input.partition.topic)
            {
                if *is_complete { reach_ms.max(self.settled_ms) } else { reach_ms }
            } else if input.lag == Some(0) && is_idle(&input.partition) {
                CAUGHT_UP
            } else {
                reach_ms
            }
        });
        let local_ms = local.min().unwrap_or(CAUGHT_UP);
        let remote = self.remote(inputs).filter(|_| self.is_replaying);
        let remote_ms =
            remote.map(|partition| peers.limit(partition, is_idle(partition))).min().unwrap_or(CAUGHT_UP);
        let horizon = Some(local_ms.min(remote_ms)).filter(|horizon| next_ms <= *horizon);
        self.waits_for_peer = next_ms > remote_ms;
        self.blocked_since =
            if horizon.is_some() { None } else { self.blocked_since.or(Some(now.monotonic)) };
        horizon
    }
}
