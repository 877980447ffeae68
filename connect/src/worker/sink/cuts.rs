//! Lets a sink commit only at the cuts of its topics, so that its target shows only committed states of their source.
//!
//! The task delivers records up to a target, and holds back later ones. Once it has been at a cut, all records up to the next
//! target are one transaction. Before that it is *loading*: it commits as often as it likes, and does not wait for the end of a
//! snapshot. A transaction continues past the targets that compaction has overtaken. The group's offsets tell the next
//! instance of the task whether it is loading.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, ConsumedBatch, TopicPartition};
use tidemill_cuts::{
    AppendTimes, CUT_METADATA, CompactionGaps, CutFollower, CutSelector, CutSubscription, ReadPartition,
    Target,
};
use tidemill_environment::Now;

use super::held_batches::{BatchPart, HeldBatches};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// The poll timeout while records wait for a cut.
const CUT_POLL: Duration = Duration::from_millis(5);
/// After this time without progress, the task checks that its publishers still exist, and polls less often.
const STALL_CHECK: Duration = Duration::from_secs(2);
/// After this time without progress, the task warns, and gives up a target that is beyond the end of its topics.
const STALL_WARNING: Duration = Duration::from_secs(10);

pub(super) struct SinkCuts {
    follower: CutFollower,
    subscription: Arc<CutSubscription>,
    selector: CutSelector,
    /// The partitions that follow cuts, each with the offset after the last record that this instance has delivered.
    inputs: BTreeMap<TopicPartition, i64>,
    held: HeldBatches,
    target: Option<Target>,
    has_reached_target: bool,
    /// Whether the last commit was at a cut; `None` until the group's offsets have been read.
    is_at_cut: Option<bool>,
    append_times: AppendTimes,
    gaps: CompactionGaps,
    /// Since when each topic has had held records, and none that were delivered. A check that gives them back keeps the time.
    waiting_since: BTreeMap<Arc<str>, Duration>,
    /// When the task next checks that an unreached target still exists.
    target_check_at: Duration,
    stall_check_at: Duration,
}

impl SinkCuts {
    pub(super) fn new(job: &TaskJob) -> Result<Self, TaskError> {
        let follower =
            CutFollower::new(job.topic_admin()?, job.topic_reader()?).map_err(TaskError::Client)?;
        Ok(Self {
            subscription: follower.subscribe(BTreeSet::new(), || ()),
            follower,
            selector: CutSelector::default(),
            inputs: BTreeMap::new(),
            held: HeldBatches::default(),
            target: None,
            has_reached_target: false,
            is_at_cut: None,
            append_times: AppendTimes::default(),
            gaps: CompactionGaps::default(),
            waiting_since: BTreeMap::new(),
            target_check_at: Duration::ZERO,
            stall_check_at: Duration::ZERO,
        })
    }

    /// Returns whether the last commit was at a cut, so that the next one must be at a cut too.
    pub(super) fn is_at_cut(&self) -> bool {
        self.is_at_cut == Some(true)
    }

    /// Shortens the timeout of a poll during which a cut may release held records.
    pub(super) fn poll_timeout(&self, timeout: Duration, now: Duration) -> Duration {
        let is_waiting = self.waiting_since.values().any(|since| now < *since + STALL_CHECK);
        if is_waiting { CUT_POLL } else { timeout }
    }

    /// Takes fetched batches, and returns the records that the sink may get now.
    pub(super) fn admit(
        &mut self,
        batches: Vec<ConsumedBatch>,
        consumer: &BlockingConsumer,
        now: Duration,
    ) -> Result<Vec<BatchPart>, TaskError> {
        batches.into_iter().for_each(|batch| self.held.add(batch));
        if self.append_times.complete_sync(&self.follower) {
            self.subscription.renew();
        }
        let may_choose = match &self.target {
            Some(_) => self.has_reached_target,
            None => !(self.is_at_cut() && self.append_times.awaits_sync()),
        };
        if may_choose && (self.subscription.take_news() || self.target.is_none()) {
            self.choose_target(consumer);
            self.target_check_at = now + STALL_WARNING;
        }
        let parts = self.held.take_before(|partition| match &self.target {
            Some(target) => target.limits.get(partition).copied().unwrap_or(i64::MAX),
            None if self.inputs.contains_key(partition) => 0,
            None => i64::MAX,
        });
        for part in &parts {
            let partition = part.batch.topic_partition();
            self.inputs.entry(partition.clone()).and_modify(|consumed| *consumed = part.offsets.end);
            self.waiting_since.remove(&partition.topic);
        }
        for batch in self.held.newest() {
            self.waiting_since.entry(Arc::clone(batch.topic())).or_insert(now);
        }
        self.held.limit_size(consumer)?;
        Ok(parts)
    }

    fn choose_target(&mut self, consumer: &BlockingConsumer) {
        let input = |(partition, consumed): (&TopicPartition, &i64)| ReadPartition {
            partition: partition.clone(),
            topic_id: consumer.topic_id(&partition.topic),
            consumed: *consumed,
            record_ms: self.append_times.synced_ms(partition),
        };
        let inputs: Vec<ReadPartition> = self.inputs.iter().map(input).collect();
        let history = self.follower.history();
        let is_at_cut = self.is_at_cut();
        let mut target = self.selector.next(&history, &inputs, is_at_cut);
        let is_unsettled = |partition: &TopicPartition| {
            let mut latest =
                target.cut_topics.iter().filter_map(|cut_topic| history.latest(cut_topic, &partition.topic));
            latest.any(|part| !part.is_settled)
        };
        if !target.is_complete && self.inputs.keys().any(is_unsettled) {
            target.limits.clear();
        }
        if target.is_anchor {
            // Later cuts may have been read already.
            self.subscription.renew();
        }
        if target.limits.is_empty() && !self.inputs.is_empty() {
            self.is_at_cut = Some(false);
        }
        self.target = Some(target);
        self.has_reached_target = false;
    }

    /// Notes that the admitted records are delivered. Returns whether the sink may commit them.
    pub(super) fn note_delivery(&mut self, consumer: &BlockingConsumer, now: Duration) -> bool {
        self.gaps.update(consumer, |partition| {
            if !self.inputs.contains_key(partition) {
                return i64::MAX;
            }
            self.held.first_offset(partition).or_else(|| consumer.known_position(partition)).unwrap_or(0)
        });
        let Some(target) = &self.target else { return true };
        let is_before = |partition: &TopicPartition, limit: i64| {
            limit > 0 && consumer.known_position(partition).is_none_or(|position| position < limit)
        };
        let unreached = target.limits.iter().filter(|(partition, limit)| is_before(partition, **limit));
        let unreached: Vec<TopicPartition> = unreached.map(|(partition, _)| partition.clone()).collect();
        if self.has_reached_target || unreached.is_empty() {
            self.has_reached_target = true;
            if target.is_complete && !target.limits.is_empty() && !self.gaps.are_open() {
                self.is_at_cut = Some(true);
            }
        } else if now >= self.target_check_at
            && unreached.iter().all(|partition| consumer.lag(partition) == Some(0))
        {
            self.target_check_at = now + STALL_WARNING;
            // The next check repeats a failed lookup.
            let ends = consumer.end_offsets(&unreached).unwrap_or_default();
            if ends.iter().any(|(partition, end)| *end < target.limits[partition]) {
                self.begin_loading();
            }
        }
        (self.has_reached_target && !self.gaps.are_open()) || !self.is_at_cut()
    }

    fn has_waited(&self, time: Duration, now: Duration) -> bool {
        self.waiting_since.values().any(|since| now >= *since + time)
    }

    /// Ends the guarantee until the next cut, because records were lost or are read again.
    fn begin_loading(&mut self) {
        self.selector = CutSelector::default();
        self.target = None;
        self.is_at_cut = Some(false);
        self.inputs.values_mut().for_each(|consumed| *consumed = 0);
    }

    /// Releases all records until the next check, because a partition cannot be read.
    pub(super) fn suspend(&mut self) {
        self.inputs.clear();
        self.begin_loading();
    }

    pub(super) fn revoke(&mut self, partitions: &[TopicPartition]) {
        self.held.revoke(partitions);
        self.inputs.retain(|partition, _| !partitions.contains(partition));
        self.target = None;
    }

    /// While records wait, looks up when they were appended, which reveals a topic that its connector has abandoned.
    pub(super) fn check_stall(&mut self, consumer: &BlockingConsumer, now: Now) {
        if now.monotonic < self.stall_check_at || !self.has_waited(STALL_CHECK, now.monotonic) {
            return;
        }
        self.stall_check_at = now.monotonic + STALL_CHECK;
        for batch in self.held.newest() {
            let last_ms = batch.records().map_while(Result::ok).last().map_or(-1, |record| record.timestamp);
            self.append_times.note_record(batch.topic_partition(), last_ms);
        }
        let waiting: Vec<TopicPartition> =
            self.held.newest().map(|batch| batch.topic_partition().clone()).collect();
        // The next check repeats a failed lookup.
        if !waiting.is_empty()
            && let Ok(ends) = consumer.end_offsets(&waiting)
        {
            self.append_times.note_ends(ends, now.wall_ms);
        }
        if !self.append_times.awaits_sync() {
            self.append_times.request_sync(&self.follower);
        }
    }

    /// Makes the consumer's positions those of the sink, as the check of the positions needs.
    pub(super) fn prepare_check(&mut self, consumer: &BlockingConsumer) -> Result<(), TaskError> {
        self.waiting_since.retain(|topic, _| self.held.newest().any(|batch| batch.topic() == topic));
        self.held.give_back(consumer)
    }

    /// Follows the cuts of the partitions that a check has found readable.
    pub(super) fn finish_check(
        &mut self,
        readable: Vec<TopicPartition>,
        consumer: &BlockingConsumer,
    ) -> Result<(), TaskError> {
        let is_rewound = |partition: &TopicPartition, consumed: i64| {
            consumer.known_position(partition).is_some_and(|position| position < consumed)
        };
        if self.inputs.iter().any(|(partition, consumed)| is_rewound(partition, *consumed)) {
            self.begin_loading();
        }
        if self.inputs.keys().eq(&readable) {
            return Ok(());
        }
        if self.is_at_cut.is_none() {
            let committed = consumer.committed(&readable).map_err(TaskError::Seek)?;
            self.is_at_cut = Some(committed.values().any(|next| next.metadata == CUT_METADATA));
        }
        let topics = readable.iter().map(|partition| Arc::clone(&partition.topic)).collect();
        self.subscription = self.follower.subscribe(topics, || ());
        self.inputs = readable.into_iter().map(|partition| (partition, 0)).collect();
        self.selector = CutSelector::default();
        self.target = None;
        self.append_times.request_sync(&self.follower);
        Ok(())
    }

    pub(super) fn warnings(&self, now: Duration) -> Vec<String> {
        let mut warnings = self.target.as_ref().map(Target::warnings).unwrap_or_default();
        if self.has_waited(STALL_WARNING, now) {
            let cut_topics: Vec<Arc<str>> =
                self.target.iter().flat_map(|target| &target.cut_topics).cloned().collect();
            warnings.push(self.follower.stall_warning(&cut_topics));
        }
        warnings
    }
}
