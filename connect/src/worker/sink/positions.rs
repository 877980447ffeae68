//! Decides from where a sink task reads each of its partitions, and whether it may read it at all.
//!
//! A partition is paused from its assignment until its position has been checked. The check is repeated every few
//! seconds:
//!
//! ```text
//! topic recreated, or target dropped   -> the owner of partition 0 starts an epoch; the others wait for it
//! the topic has a new epoch            -> rewind to the log start
//! unread records are gone              -> stop or skip, by `rules`
//! ```

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::retention::{LogInspector, TopicLog};
use tidemill_client::{AutoOffsetReset, BlockingConsumer, TopicPartition};
use tidemill_connect_api::{TargetKind, TargetName, TopicBinding};

use super::checkpoint::SinkCheckpoints;
use super::checkpoint::{OtherSinkTarget, RepairRequester, StoredTarget, TopicCheckpoint};
use super::cleanup::Cleanups;
use super::delivery::SinkDelivery;
use super::isolation::FailedTopics;
use super::new_topics::{deleted_matches, missing_topics, preview_topics};
use super::order_warnings::order_warning;
use super::partition::{AssignedPartition, PartitionPhase, PartitionReader};
use super::rewind::{Rewind, StaleRowFindings};
use super::rules::{self, LossAction};
use super::shared_targets::SharedTargets;
use super::targets::{TargetIds, has_other_address, has_other_name};
use crate::transforms::Routing;
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_health::TaskProblems;
use crate::worker::task_job::TaskJob;

/// The time between checks, which bounds how long a dropped target goes unnoticed.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The time between checks while a partition waits for another task.
const WAIT_INTERVAL: Duration = Duration::from_millis(500);

/// The positions of one sink task.
pub(super) struct SinkPositions {
    pub(super) job: TaskJob,
    pub(super) inspector: LogInspector,
    /// When the task started, in epoch milliseconds.
    pub(super) started_ms: i64,
    pub(super) action: LossAction,
    pub(super) has_other_writers: bool,
    reset: AutoOffsetReset,
    pub(super) routing: Routing,
    pub(super) assigned: BTreeMap<TopicPartition, AssignedPartition>,
    /// Whether the checkpoints of new partitions must be read.
    pub(super) has_new_partitions: bool,
    /// The monotonic time of the next check.
    pub(super) next_check: Duration,
    /// The warnings about whole topics, as of the last check; `None` before the first.
    topic_warnings: Option<Vec<String>>,
    /// The topics that the sink has written under other settings, and whose targets no cleanup can check.
    pub(super) outdated_topics: BTreeSet<String>,
    pub(super) failed: FailedTopics,
    pub(super) cleanups: Cleanups,
    /// A target of each topic that the sink has written and no longer subscribes to.
    pub(super) former_topics: OnceCell<BTreeMap<String, StoredTarget>>,
    /// A target of each topic that the sink has written, as of the current check.
    pub(super) own_targets: OnceCell<BTreeMap<String, StoredTarget>>,
    /// The targets of the other connectors, as of the current check.
    pub(super) targets_of_others: OnceCell<Vec<OtherSinkTarget>>,
    pub(super) shared_targets: SharedTargets,
}

/// What one check knows about a topic.
struct TopicFacts<'a> {
    log: &'a TopicLog,
    checkpoint: &'a TopicCheckpoint,
    targets: &'a TargetIds,
}

impl SinkPositions {
    pub(super) fn new(job: &TaskJob, failed: FailedTopics) -> Result<Self, TaskError> {
        let consumer = job.shared.config.consumer(None, &job.connector_config).map_err(TaskError::Client)?;
        Ok(Self {
            job: job.clone(),
            inspector: job.inspector()?,
            started_ms: job.shared.clock.now().wall_ms,
            action: LossAction::read(job)?,
            has_other_writers: rules::has_other_writers(job)?,
            reset: consumer.auto_offset_reset,
            routing: Routing::of(&job.connector_config),
            assigned: BTreeMap::new(),
            has_new_partitions: false,
            next_check: job.shared.clock.now().monotonic + CHECK_INTERVAL,
            topic_warnings: None,
            outdated_topics: BTreeSet::new(),
            failed,
            cleanups: Cleanups::default(),
            former_topics: OnceCell::new(),
            own_targets: OnceCell::new(),
            targets_of_others: OnceCell::new(),
            shared_targets: SharedTargets::default(),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.assigned.is_empty()
    }

    /// Adds paused partitions. `stored` has the offsets that the sink keeps in its target system.
    pub(super) fn assign(&mut self, partitions: &[TopicPartition], stored: &BTreeMap<TopicPartition, i64>) {
        for partition in partitions {
            self.assigned.insert(partition.clone(), AssignedPartition::new(stored.get(partition).copied()));
        }
        self.has_new_partitions = true;
        self.next_check = Duration::ZERO;
    }

    pub(super) fn revoke(&mut self, partitions: &[TopicPartition]) {
        self.assigned.retain(|partition, _| !partitions.contains(partition));
    }

    /// Notes that the consumer has stopped a partition at an offset that is not in the log.
    pub(super) fn invalidate(&mut self, partition: &TopicPartition, offset: i64) {
        if let Some(assigned) =
            self.assigned.get_mut(partition).filter(|assigned| assigned.phase == PartitionPhase::Reading)
        {
            assigned.phase = PartitionPhase::Unchecked(Some(offset));
            self.next_check = Duration::ZERO;
        }
    }

    /// Returns the partitions of the topics whose assigned partitions are all being read.
    pub(super) fn readable(&self) -> Vec<TopicPartition> {
        let waiting = self.assigned.iter().filter(|(_, assigned)| assigned.phase != PartitionPhase::Reading);
        let waiting: BTreeSet<&Arc<str>> = waiting.map(|(partition, _)| &partition.topic).collect();
        self.assigned.keys().filter(|partition| !waiting.contains(&partition.topic)).cloned().collect()
    }

    pub(super) fn is_check_due(&self, now: Duration) -> bool {
        now >= self.next_check
    }

    /// Publishes the problems of the topics and those of the connector's task.
    pub(super) fn report(&self, mut warnings: Vec<String>) {
        // The problems of an earlier run stay until they have been checked again.
        let Some(topic_warnings) = &self.topic_warnings else { return };
        warnings.extend_from_slice(topic_warnings);
        warnings.extend(self.outdated_topics.iter().map(|topic| rules::outdated_message(&self.job, topic)));
        let mut failures = Vec::new();
        for (partition, assigned) in &self.assigned {
            match &assigned.phase {
                PartitionPhase::Stopped { message, .. } => failures.push(message.clone()),
                _ => failures.extend(self.failed.retry_message(&partition.topic).map(str::to_owned)),
            }
            warnings.extend(assigned.checkpoint.as_ref().and_then(|checkpoint| checkpoint.skipped.clone()));
            warnings.extend(assigned.skipped.clone());
        }
        if self.action == LossAction::Repair {
            // These topics continue by themselves once the cause is gone.
            warnings.append(&mut failures);
        }
        self.job.health.report(TaskProblems { warnings, failures }, &self.job.masked);
    }

    /// Checks all partitions. The sink must have been flushed.
    ///
    /// An outage of the Kafka cluster only postpones the check, because the consumer waits for the cluster too.
    pub(super) fn check(
        &mut self,
        delivery: &mut SinkDelivery,
        consumer: &BlockingConsumer,
    ) -> Result<(), TaskError> {
        let checked = self.check_topics(delivery, consumer);
        let is_waiting = self.assigned.iter().any(|(partition, assigned)| {
            matches!(assigned.phase, PartitionPhase::Unchecked(_))
                && self.failed.retry_message(&partition.topic).is_none()
        });
        let interval = if is_waiting { WAIT_INTERVAL } else { CHECK_INTERVAL };
        self.next_check = self.job.shared.clock.now().monotonic + interval;
        match checked {
            Err(error @ (TaskError::ClusterTimeout { .. } | TaskError::Topics(_)))
                if error.is_retriable() =>
            {
                tracing::debug!("cannot check the topics of a sink: {}", explain(&error));
                Ok(())
            }
            checked => checked,
        }
    }

    fn check_topics(
        &mut self,
        delivery: &mut SinkDelivery,
        consumer: &BlockingConsumer,
    ) -> Result<(), TaskError> {
        self.load_checkpoints(delivery)?;
        self.targets_of_others.take();
        self.own_targets.take();
        self.cleanups.begin_check(self.job.shared.clock.now().wall_ms);
        let topics: BTreeSet<Arc<str>> =
            self.assigned.keys().map(|partition| Arc::clone(&partition.topic)).collect();
        let described: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
        let logs = delivery
            .calls
            .ask_cluster(async { self.inspector.describe(&described).await.map_err(TaskError::Topics) })?;
        self.tell_progress(delivery, consumer, &logs)?;
        let mut warnings = missing_topics(&self.job, &self.inspector, self.started_ms, delivery, &logs)?;
        warnings.extend(deleted_matches(&self.job, &self.inspector, delivery, &logs)?);
        preview_topics(&self.job, delivery, &self.unread_topics(&logs), None)?;
        let mut target_names = Vec::new();
        for (topic, log) in topics.iter().filter_map(|topic| Some((topic, logs.get(&**topic)?))) {
            let checkpoint = self.topic_checkpoint(topic).unwrap_or_default();
            let stored = self.bind(delivery, log, &checkpoint);
            if let Some(TargetName::One(name)) = delivery.task.target().map(|target| target.name(topic)) {
                target_names.push(name);
            }
            target_names.extend(stored.into_iter().map(|target| target.name));
        }
        if self.action == LossAction::Repair {
            self.shared_targets.update(&self.job, &self.inspector, delivery, &described)?;
        }
        let is_tracked = self.routing != Routing::ByRecord;
        let targets = TargetIds::look_up(delivery, if is_tracked { target_names } else { Vec::new() })?;
        for log in topics.iter().filter_map(|topic| logs.get(&**topic)) {
            let checkpoint = self.current_epoch(delivery, log, &targets)?;
            if let Some(checkpoint) = &checkpoint {
                // This task or another one may have started an epoch meanwhile.
                self.bind(delivery, log, checkpoint);
            }
            let partitions = self.assigned.keys().filter(|partition| *partition.topic == log.name);
            for partition in partitions.cloned().collect::<Vec<TopicPartition>>() {
                match &checkpoint {
                    Some(checkpoint) => {
                        let facts = TopicFacts { log, checkpoint, targets: &targets };
                        self.check_partition(delivery, consumer, &partition, &facts)?;
                    }
                    None => self.suspend(consumer, &partition)?,
                }
            }
            let Some(checkpoint) = checkpoint else { continue };
            // The offsets of a restored target can have moved a partition back.
            self.bind(delivery, log, &checkpoint);
            if self.leads(log) {
                warnings.extend(order_warning(&self.partition_checkpoints(log, &checkpoint)));
                warnings.extend(self.clean_up(delivery, log, checkpoint, &targets)?);
            }
        }
        self.cleanups.start_next(&self.job, &delivery.calls)?;
        self.topic_warnings = Some(warnings);
        self.store_checkpoints(delivery)
    }

    /// Returns the topics that the task is about to read for the first time.
    fn unread_topics<'a>(&self, logs: &'a BTreeMap<String, TopicLog>) -> Vec<&'a TopicLog> {
        let mut unread = BTreeSet::new();
        for (partition, assigned) in &self.assigned {
            let is_unread = assigned.checkpoint.as_ref().is_none_or(|checkpoint| checkpoint.target.is_none());
            if is_unread && matches!(assigned.phase, PartitionPhase::Unchecked(_)) {
                unread.insert(&*partition.topic);
            }
        }
        let now = self.job.shared.clock.now().monotonic;
        unread.retain(|topic| self.failed.stop_message(topic, now).is_none());
        unread.into_iter().filter_map(|topic| logs.get(topic)).collect()
    }

    pub(super) fn has_lost_rows(&self, delivery: &SinkDelivery, log: &TopicLog) -> Result<bool, TaskError> {
        delivery
            .calls
            .ask_cluster(async { self.inspector.has_lost_rows(log).await.map_err(TaskError::Topics) })
    }

    fn leads(&self, log: &TopicLog) -> bool {
        self.assigned.contains_key(&TopicPartition::new(log.name.as_str(), 0))
    }

    fn topic_checkpoint(&self, topic: &str) -> Option<TopicCheckpoint> {
        SinkCheckpoints::new(&self.job).topic(topic)
    }

    /// Tells the connector the log and the epoch of a topic, and returns its [stored targets](Self::stored_targets).
    fn bind(
        &self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        checkpoint: &TopicCheckpoint,
    ) -> Vec<StoredTarget> {
        let stored = self.stored_targets(log, checkpoint);
        let mut binding = TopicBinding::default();
        binding.topic_id.clone_from(&log.id);
        binding.epoch.clone_from(&checkpoint.epoch);
        binding.is_routed = self.routing != Routing::None;
        binding.partitions = log.offsets.len();
        binding.has_other_writers = self.has_other_writers;
        binding.is_past_start = self.is_past_start(log, checkpoint);
        binding.has_consumed =
            self.partition_checkpoints(log, checkpoint).iter().any(|partition| partition.is_past_start(0));
        if let [target] = stored.as_slice() {
            binding.earlier_target = Some(target.name.clone()).filter(|name| !name.is_empty());
        }
        if let Some(target) = delivery.task.target() {
            target.bind(&log.name.as_str().into(), binding);
        }
        stored
    }

    /// Returns the checkpoint of a topic, after starting a new epoch if the offsets are void. Returns `None` if
    /// another task must do that first.
    fn current_epoch(
        &mut self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        targets: &TargetIds,
    ) -> Result<Option<TopicCheckpoint>, TaskError> {
        let now_ms = self.job.shared.clock.now().wall_ms;
        let stored = self.topic_checkpoint(&log.name);
        let new = || TopicCheckpoint { first_read_ms: now_ms, ..TopicCheckpoint::default() };
        let mut checkpoint = stored.clone().unwrap_or_else(new);
        let found = self.find_rewind(delivery, log, &checkpoint, targets)?;
        if !self.leads(log) {
            return Ok(found.is_none().then_some(checkpoint));
        }
        let request = SinkCheckpoints::new(&self.job).pending_repair(&log.name);
        let mut rewind = request.map(|request| Rewind::Requested(request.requester)).or(found);
        let kind = delivery.kind(&log.name);
        if kind != TargetKind::Stream {
            let requested = rewind.filter(|rewind| *rewind == Rewind::Requested(RepairRequester::User));
            rewind = requested.or(self.follow_settings(delivery, log, &mut checkpoint)?).or(rewind);
        }
        let checkpoints = SinkCheckpoints::new(&self.job);
        if kind == TargetKind::Table {
            if stored.is_none() {
                // A sink that skips the first records does not look for earlier rows.
                checkpoint.may_have_foreign_rows =
                    self.reset == AutoOffsetReset::Latest || self.has_inherited_offsets(delivery, log)?;
            }
            checkpoint.may_have_foreign_rows |= rewind.is_some() && has_other_address(delivery, &checkpoint);
            let lost = async { self.inspector.lost_deletes_ms(log).await.map_err(TaskError::Topics) };
            let lost_deletes_ms = delivery.calls.ask_cluster(lost)?;
            if !checkpoints.has_read(log) {
                checkpoint.lost_deletes_ms = lost_deletes_ms;
            }
            let findings = StaleRowFindings { rewind, lost_deletes_ms, log, action: self.action, now_ms };
            findings.note(&mut checkpoint);
        }
        if let Some(rewind) = rewind {
            tracing::warn!(
                topic = log.name,
                "reading a topic from its beginning, because {}",
                rewind.cause()
            );
            checkpoint.repair_id = request.map_or(checkpoint.repair_id, |request| request.id);
            checkpoint.epoch = now_ms.to_string();
            self.outdated_topics.remove(&log.name);
            if log.is_recreated(checkpoint.topic_id.as_deref()) {
                checkpoint.recreated_ms = now_ms;
            }
        }
        checkpoint.topic_id.clone_from(&log.id);
        checkpoint.row_settings = self.row_settings(delivery);
        checkpoint.address = delivery.task.target().and_then(|target| target.address());
        checkpoint.system_id = delivery.task.target().and_then(|target| target.system_id());
        checkpoint.is_overwritten = false;
        if stored.as_ref() != Some(&checkpoint) {
            delivery.calls.ask_cluster(checkpoints.put(&log.name, &checkpoint))?;
        }
        Ok(Some(checkpoint))
    }

    /// Returns why the offsets of a topic are void, if its log or its target has changed.
    fn find_rewind(
        &self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        checkpoint: &TopicCheckpoint,
        targets: &TargetIds,
    ) -> Result<Option<Rewind>, TaskError> {
        let is_recreated = log.is_recreated(checkpoint.topic_id.as_deref());
        let mut rewind = None;
        for target in self.stored_targets(log, checkpoint) {
            if self.routing == Routing::ByRecord || !targets.is_void(delivery, &log.name, &target)? {
                continue;
            }
            if target.id.is_empty() {
                let partitions = self.partition_checkpoints(log, checkpoint);
                let oldest = partitions.iter().map(|partition| partition.caught_up_ms).min();
                rewind = oldest.map(|caught_up_ms| Rewind::UnknownTarget { caught_up_ms });
            } else if targets.has_rows(delivery, &log.name, &target)? {
                let has_other_name = has_other_name(delivery, &log.name, &target);
                rewind = Some(Rewind::FilledTarget { has_other_name });
                break;
            } else {
                return Ok(Some(Rewind::EmptyTarget));
            }
        }
        Ok(if is_recreated { Some(Rewind::RecreatedTopic) } else { rewind })
    }

    /// Pauses a partition until the next check.
    fn suspend(&mut self, consumer: &BlockingConsumer, partition: &TopicPartition) -> Result<(), TaskError> {
        if let Some(assigned) =
            self.assigned.get_mut(partition).filter(|assigned| assigned.phase == PartitionPhase::Reading)
        {
            consumer.pause(std::slice::from_ref(partition)).map_err(TaskError::Seek)?;
            assigned.phase =
                PartitionPhase::Unchecked(Some(consumer.position(partition).map_err(TaskError::Seek)?));
        }
        Ok(())
    }

    fn check_partition(
        &mut self,
        delivery: &mut SinkDelivery,
        consumer: &BlockingConsumer,
        partition: &TopicPartition,
        facts: &TopicFacts<'_>,
    ) -> Result<(), TaskError> {
        let Some(assigned) = self.assigned.get_mut(partition) else { return Ok(()) };
        if self.failed.stop_message(&partition.topic, self.job.shared.clock.now().monotonic).is_some() {
            return Ok(());
        }
        let had_been_reading = assigned.phase == PartitionPhase::Reading;
        let reader = PartitionReader {
            job: &self.job,
            inspector: &self.inspector,
            action: self.action,
            reset: self.reset,
            consumer,
            partition,
            log: facts.log,
        };
        reader.check(delivery, assigned, facts.checkpoint)?;
        if had_been_reading {
            self.failed.forget(&partition.topic);
        }
        let checkpoint = assigned.checkpoint.as_mut().filter(|checkpoint| checkpoint.delivered_end > 0);
        let target = delivery.task.target().filter(|_| self.routing != Routing::ByRecord);
        if let Some((checkpoint, target)) = checkpoint.zip(target) {
            checkpoint.target = facts.targets.current(target, &partition.topic, checkpoint.target.as_ref());
            checkpoint.is_first_write = false;
        }
        Ok(())
    }
}
