//! Aligns the tasks of an application by event time, so that replaying in-order partitions writes in-order topics.
//!
//! Without alignment one task can run days ahead of another, and windows downstream of a repartition topic
//! close before the slower task's records arrive. With it, the tasks of a sub-topology (a `stage`) advance in
//! rounds up to a common event time, the horizon. The frontier of a partition is the event time of its next
//! record.
//!
//! | input | limits the horizon to |
//! |---|---|
//! | a partition of this thread | its last queued record; the round's output is merged by timestamp, so the order is exact |
//! | a partition of another thread or instance (`peers`) | the next event time that it committed, plus the allowed drift |
//! | a repartition topic that is read to its end | the event time that the upstream tasks had reached at the last checkpoint |
//!
//! A thread that cannot advance takes a checkpoint: it commits, then reads the peers' progress and the end offsets of its
//! repartition topics.

mod peers;
mod stage;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_client::{BlockingAdmin, BlockingConsumer, ErrorCode, OffsetSpec, TopicPartition};
use tidemill_config::Settings;
use tidemill_environment::Now;

use self::peers::Peers;
use self::stage::{AlignedInput, Stage, inputs_of};
use super::config::StreamsConfig;
use super::errors::kinds::ThreadError;
use super::task::stream_task::Task;
use super::topics::internal::TopicPlan;
use crate::operator::output::OutgoingRecord;
use crate::task_id::TaskId;
use crate::topology::Topology;

const ALIGNMENT_KEY: &str = "tidemill.task.alignment";
const DRIFT_KEY: &str = "tidemill.task.alignment.drift.ms";
/// The frontier of a partition without a backlog.
const CAUGHT_UP: i64 = i64::MAX;
/// Records younger than this are live traffic, which waits for neither idle partitions nor other instances.
const LIVE_MS: i64 = 10_000;
/// How long a replay waits for a partition that currently has no records.
const IDLE_TIMEOUT: Duration = Duration::from_millis(250);
/// The minimum time between checkpoints of a thread that waits for a peer.
pub(super) const PEER_WAIT: Duration = Duration::from_millis(10);
/// The minimum time between other checkpoints.
const CHECKPOINT_INTERVAL: Duration = Duration::from_millis(100);

type Tasks = BTreeMap<TaskId, Task>;

/// The stages of an application, before any has run.
#[derive(Clone, Default)]
pub(super) struct AlignmentPlan {
    stages: BTreeMap<usize, Stage>,
    drift: peers::Drift,
    has_pattern: bool,
    /// Whether the user has chosen neither the alignment nor its drift, and so may not know of the drift.
    warns_of_drift: bool,
}

impl AlignmentPlan {
    /// Plans no stage unless the settings or the topology ask for alignment, and `max_task_idle` lets tasks wait.
    pub(super) fn new(
        topology: &Topology,
        topics: &TopicPlan,
        config: &StreamsConfig,
        settings: &Settings<'_>,
    ) -> Self {
        let is_chosen = settings.is_set(ALIGNMENT_KEY);
        let is_on = if is_chosen { settings.boolean(ALIGNMENT_KEY) } else { topology.needs_alignment() };
        let Some(max_idle) = config.max_task_idle.filter(|_| is_on) else { return Self::default() };
        let drift = peers::Drift {
            ahead_ms: settings.integer(DRIFT_KEY),
            step_ms: settings.integer("tidemill.task.alignment.step.ms"),
        };
        let has_pattern = topology.nodes().iter().any(|node| node.role.pattern().is_some());
        let warns_of_drift = !is_chosen && !settings.is_set(DRIFT_KEY);
        Self {
            stages: stage::plan(topology, topics, &config.application_id, max_idle),
            drift,
            has_pattern,
            warns_of_drift,
        }
    }
}

/// One round, in which the local tasks of a sub-topology advance to a common horizon.
#[derive(Clone, Copy)]
pub(super) struct AlignmentRound {
    pub(super) sub_topology: usize,
    /// The approximate number of records to process from each partition.
    pub(super) portion: usize,
    pub(super) now: Now,
}

/// The alignment of one thread's tasks.
pub(super) struct Alignment {
    stages: BTreeMap<usize, Stage>,
    peers: Peers,
    admin: BlockingAdmin,
    /// The end offsets of the local repartition partitions at the last checkpoint.
    ends: BTreeMap<TopicPartition, i64>,
    /// Whether a local task may have written to a repartition topic since then.
    has_written: bool,
    last_checkpoint: Duration,
    /// Whether a source has a pattern, whose topics may be deleted.
    has_pattern: bool,
    /// See [`AlignmentPlan::warns_of_drift`]; cleared by the warning.
    warns_of_drift: bool,
}

impl Alignment {
    pub(super) fn new(plan: AlignmentPlan, admin: BlockingAdmin) -> Self {
        let AlignmentPlan { stages, drift, has_pattern, warns_of_drift } = plan;
        Self {
            stages,
            peers: Peers::new(drift),
            admin,
            ends: BTreeMap::new(),
            has_written: true,
            last_checkpoint: Duration::ZERO,
            has_pattern,
            warns_of_drift,
        }
    }

    /// Returns the sub-topologies whose tasks advance in rounds.
    pub(super) fn aligned(&self) -> Vec<usize> {
        self.stages.iter().filter(|(_, stage)| stage.is_aligned).map(|(number, _)| *number).collect()
    }

    /// Returns whether queued records wait for another partition.
    pub(super) fn is_waiting(&self) -> bool {
        self.stages.values().any(|stage| stage.blocked_since.is_some())
    }

    /// Notes that records of a partition were fetched.
    pub(super) fn note_arrival(&mut self, task: TaskId, partition: &TopicPartition, now: Duration) {
        if let Some(stage) = self.stages.get_mut(&task.sub_topology) {
            stage.note_arrival(partition, now);
        }
    }

    /// Notes that a task has processed records.
    pub(super) fn note_processed(&mut self, sub_topology: usize) {
        self.has_written |= self.stages.values().any(|stage| stage.upstream.contains(&sub_topology));
    }

    /// Returns the event time up to which the tasks may process in `round`.
    pub(super) fn horizon(
        &mut self,
        round: AlignmentRound,
        tasks: &Tasks,
        consumer: &BlockingConsumer,
    ) -> Option<i64> {
        let sub_topology = round.sub_topology;
        let inputs = inputs_of(sub_topology, tasks, consumer);
        // Nothing is in flight if all upstream tasks are here and have been idle since the checkpoint.
        if !self.has_written && self.stages.get(&sub_topology)?.is_gated() && self.remote(tasks).is_empty() {
            self.settle(sub_topology, tasks, consumer);
        }
        let is_complete = |input: &AlignedInput<'_>| self.is_read_to_checkpoint(input, consumer);
        let complete: Vec<bool> = inputs.iter().map(is_complete).collect();
        let stage = self.stages.get_mut(&sub_topology)?;
        let horizon = stage.horizon(round, &inputs, &complete, &self.peers)?;
        if self.warns_of_drift && stage.is_replaying && stage.remote(&inputs).next().is_some() {
            self.warns_of_drift = false;
            tidemill_config::warn(&format_args!(
                "a backlog is replayed while other tasks restore or run elsewhere, so a join or window can see the changes of a \
                 captured table up to {DRIFT_KEY} late; for the exact order, set that key to 0, which is slow across threads"
            ));
        }
        Some(horizon)
    }

    /// Returns whether the thread must commit now and call [`checkpoint`](Self::checkpoint). Tasks whose
    /// committed frontier is outdated are marked for that commit.
    ///
    /// # Errors
    /// [`ThreadError`] if the position in a partition is unknown.
    pub(super) fn prepare_checkpoint(
        &mut self,
        tasks: &mut Tasks,
        consumer: &BlockingConsumer,
        now: Now,
    ) -> Result<bool, ThreadError> {
        let since = now.monotonic.saturating_sub(self.last_checkpoint);
        if self.stages.is_empty() || since < PEER_WAIT {
            return Ok(false);
        }
        let has_peers = !self.remote(tasks).is_empty();
        let waits_for_peer = self.stages.values().any(|stage| stage.waits_for_peer);
        if !waits_for_peer && since < CHECKPOINT_INTERVAL {
            return Ok(false);
        }
        let has_waited = |stage: &Stage| {
            let is_long = |since| now.monotonic.saturating_sub(since) >= PEER_WAIT;
            stage.is_gated() && stage.blocked_since.is_some_and(is_long)
        };
        let is_outdated = has_peers && self.peers.mark_outdated(tasks, consumer, now)?;
        let replays = has_peers && self.stages.values().any(|stage| stage.is_replaying);
        Ok(waits_for_peer || is_outdated || replays || self.stages.values().any(has_waited))
    }

    /// Reads the peers' progress and the end offsets of the repartition topics. Call it right after a commit.
    ///
    /// # Errors
    /// [`ThreadError`] if the group coordinator does not respond.
    pub(super) fn checkpoint(
        &mut self,
        tasks: &Tasks,
        consumer: &BlockingConsumer,
        now: Now,
    ) -> Result<(), ThreadError> {
        self.last_checkpoint = now.monotonic;
        if self.has_pattern {
            self.remove_deleted_topics(tasks);
        }
        for partition in self.peers.refresh(&self.remote(tasks), consumer)? {
            let readers = self.stages.values_mut().filter(|stage| stage.partitions.contains(&partition));
            readers.for_each(|stage| stage.note_arrival(&partition, now.monotonic));
        }
        let gated: Vec<usize> =
            self.stages.iter().filter(|(_, stage)| stage.is_gated()).map(|(number, _)| *number).collect();
        if gated.is_empty() {
            return Ok(());
        }
        // After the peers' progress, so that the ends include everything that they had written by then.
        let inputs = self.stages.keys().flat_map(|number| inputs_of(*number, tasks, consumer));
        let is_repartition =
            |input: &AlignedInput<'_>| self.stages.values().any(|stage| stage.is_repartition(input));
        let wanted =
            inputs.filter(is_repartition).map(|input| (input.partition, OffsetSpec::Latest)).collect();
        let Ok(found) = self.admin.list_offsets(&wanted) else { return Ok(()) };
        let ends = found.into_iter().map(|(partition, end)| Some((partition, end.ok()??.offset)));
        // After a failure the stages wait for the next checkpoint.
        if let Some(ends) = ends.collect() {
            self.ends = ends;
            self.has_written = false;
            gated.into_iter().for_each(|number| self.settle(number, tasks, consumer));
        }
        Ok(())
    }

    /// Stops waiting for the partitions of deleted topics, which no peer will read. A failure waits for the next checkpoint.
    fn remove_deleted_topics(&mut self, tasks: &Tasks) {
        let remote = self.remote(tasks);
        let topics = BTreeSet::from_iter(remote.iter().map(|partition| &*partition.topic));
        if topics.is_empty() {
            return;
        }
        for (topic, described) in self.admin.describe_topics(&Vec::from_iter(topics)).unwrap_or_default() {
            if described.is_err_and(|error| error.code() == Some(ErrorCode::UnknownTopicOrPartition)) {
                for stage in self.stages.values_mut() {
                    stage.partitions.retain(|partition| *partition.topic != *topic);
                }
            }
        }
    }

    /// Returns the frontiers to commit with the offsets of a task, by partition.
    pub(super) fn publish(
        &mut self,
        id: TaskId,
        task: &Task,
        consumer: &BlockingConsumer,
        now: Now,
    ) -> BTreeMap<TopicPartition, i64> {
        if self.stages.is_empty() { BTreeMap::new() } else { self.peers.publish(id, task, consumer, now) }
    }

    /// Discards the frontiers of a commit that did not take effect.
    pub(super) fn forget_published(&mut self) {
        self.peers.forget_published();
        self.has_written = true;
        self.ends.clear();
    }

    /// Records up to which event time the repartition topics of a stage are complete, once they are read to the checkpoint.
    fn settle(&mut self, sub_topology: usize, tasks: &Tasks, consumer: &BlockingConsumer) {
        let mut frontier = CAUGHT_UP;
        for number in &self.stages[&sub_topology].upstream {
            let stage = &self.stages[number];
            let inputs = inputs_of(*number, tasks, consumer);
            let local = inputs.iter().map(|input| match input.frontier() {
                CAUGHT_UP if stage.is_repartition(input) && !self.is_read_to_checkpoint(input, consumer) => {
                    input.queue.taken_time_ms()
                }
                frontier => frontier,
            });
            let remote = stage.remote(&inputs).map(|partition| self.peers.frontier(partition));
            frontier = local.chain(remote).fold(frontier, i64::min);
        }
        // Records that are fetched later may have been written after upstream records that are not fetched yet.
        let inputs = inputs_of(sub_topology, tasks, consumer);
        let queued = inputs.iter().filter_map(|input| input.queue.reach_ms(usize::MAX)).max();
        if let Some(stage) = self.stages.get_mut(&sub_topology) {
            stage.settled_ms = frontier.saturating_sub(1).min(queued.unwrap_or(i64::MIN));
        }
    }

    fn is_read_to_checkpoint(&self, input: &AlignedInput<'_>, consumer: &BlockingConsumer) -> bool {
        // A known lag implies a known position, so the call does not wait.
        let is_at = |end: &i64| consumer.position(&input.partition).is_ok_and(|position| position >= *end);
        input.lag.is_some() && self.ends.get(&input.partition).is_some_and(is_at)
    }

    /// Returns the source partitions of all tasks that do not run on this thread.
    fn remote(&self, tasks: &Tasks) -> Vec<TopicPartition> {
        let of_stage = self.stages.iter().flat_map(|(number, stage)| {
            let is_remote = move |source: &&TopicPartition| {
                !tasks.contains_key(&TaskId { sub_topology: *number, partition: source.partition })
            };
            stage.partitions.iter().filter(is_remote)
        });
        of_stage.cloned().collect()
    }
}

/// Merges the outputs of a round by timestamp, keeping the order of each task's records.
pub(super) fn merge(mut outputs: Vec<Vec<OutgoingRecord>>) -> Vec<OutgoingRecord> {
    outputs.retain(|output| !output.is_empty());
    if outputs.len() <= 1 {
        return outputs.pop().unwrap_or_default();
    }
    let mut timed = Vec::with_capacity(outputs.iter().map(Vec::len).sum());
    for output in outputs {
        let mut time_ms = i64::MIN;
        for record in output {
            time_ms = time_ms.max(record.timestamp);
            timed.push((time_ms, record));
        }
    }
    timed.sort_by_key(|(time_ms, _)| *time_ms);
    timed.into_iter().map(|(_, record)| record).collect()
}

fn is_live(timestamp: i64, now: Now) -> bool {
    timestamp >= now.wall_ms.saturating_sub(LIVE_MS)
}
