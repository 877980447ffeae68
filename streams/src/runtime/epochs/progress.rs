//! Decides how far a task that runs in epochs processes, and when it commits.
//!
//! The task processes up to a target: a cut of the topics that have a publisher, and any offsets of the others. Once a commit
//! is due, the epoch *closes*: the task keeps its target, takes no more records of the other topics, and commits when it has
//! reached the target and its processors have finished their work.
//!
//! A commit can also happen within an epoch, if memory or time runs out, or the task moves. Readers then keep the previous
//! snapshot, and the task's own cut is not settled.
//!
//! A task is *readable* once it has been at a cut. For the first time, it must also have read the other topics to the ends
//! that they had when it started.
//!
//! While compaction has left gaps in the processed records, no target is a cut, and the epoch continues with the next one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, TopicPartition};
use tidemill_cuts::{
    AppendTimes, CompactionGaps, Cut, CutFollower, CutSelector, CutSubscription, ReadPartition, Target,
};
use tidemill_environment::Now;

use super::output::CommitCut;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::status::Status;
use crate::runtime::task::stream_task::Task;
use crate::state::EpochStatus;
use crate::topology::EpochOptions;

/// An epoch that lasts longer is committed in parts, so that its transaction does not time out.
const MAX_UNCOMMITTED: Duration = Duration::from_secs(3);
/// After this time without progress, the task checks that its publishers and its target still exist.
const STALL_CHECK: Duration = Duration::from_secs(2);
/// After this time without progress, the task warns.
const STALL_WARNING: Duration = Duration::from_secs(10);

/// The ends of all input partitions at one time.
struct InputEnds {
    time_ms: i64,
    offsets: BTreeMap<TopicPartition, i64>,
}

pub(crate) struct EpochProgress {
    follower: Arc<CutFollower>,
    subscription: Arc<CutSubscription>,
    captured_topics: BTreeSet<Arc<str>>,
    is_output_incomplete: Arc<dyn Fn() -> bool + Send + Sync>,
    selector: CutSelector,
    target: Option<Target>,
    append_times: AppendTimes,
    gaps: CompactionGaps,
    /// Whether the task must not choose a target before the requested sync is complete.
    needs_sync: bool,
    /// The topics that had no record at the last required sync, so that a publisher may have announced them since.
    empty_topics: BTreeSet<Arc<str>>,
    /// Whether a sync has been required since the target was chosen.
    may_have_new_publishers: bool,
    is_readable: bool,
    /// Whether the records that were processed before the current target was chosen are a cut.
    began_at_cut: bool,
    is_closing: bool,
    /// Whether the next cut must be published even if nothing has changed.
    must_publish: bool,
    /// The ends that the task has yet to reach.
    ends: Option<InputEnds>,
    /// The time of the last ends that the task has reached.
    caught_up_ms: i64,
    uncommitted_since: Option<Duration>,
    /// When the task last processed a record or had nothing to wait for, and when it last checked a stall.
    progressed_at: Duration,
    checked_at: Duration,
    processed_records: u64,
}

impl EpochProgress {
    /// Starts with a task that has its partitions. `is_at_cut` tells whether its last commit was at a cut.
    pub(crate) fn new(
        options: &EpochOptions,
        task: &Task,
        is_at_cut: bool,
        status: &Arc<Status>,
        now: Now,
    ) -> Self {
        let topics: BTreeSet<Arc<str>> =
            task.inputs().map(|input| Arc::clone(&input.partition.topic)).collect();
        let status = Arc::downgrade(status);
        let wake = move || status.upgrade().iter().for_each(|status| status.wake_threads());
        let mut progress = Self {
            follower: Arc::clone(&options.follower),
            subscription: options.follower.subscribe(topics, wake),
            captured_topics: options.captured_topics.clone(),
            is_output_incomplete: Arc::clone(&options.is_output_incomplete),
            selector: CutSelector::default(),
            target: None,
            append_times: AppendTimes::default(),
            gaps: CompactionGaps::default(),
            needs_sync: false,
            empty_topics: BTreeSet::new(),
            may_have_new_publishers: true,
            is_readable: is_at_cut,
            began_at_cut: is_at_cut,
            is_closing: false,
            must_publish: true,
            ends: None,
            caught_up_ms: task
                .inputs()
                .map(|input| input.queue.taken_time_ms())
                .max()
                .unwrap_or(-1)
                .min(now.wall_ms),
            uncommitted_since: None,
            progressed_at: now.monotonic,
            checked_at: now.monotonic,
            processed_records: 0,
        };
        progress.request_sync(task, true);
        progress
    }

    fn request_sync(&mut self, task: &Task, is_required: bool) {
        task.inputs().for_each(|input| self.append_times.note_record(&input.partition, input.last_record_ms));
        self.append_times.request_sync(&self.follower);
        if is_required {
            self.needs_sync = true;
            self.may_have_new_publishers = true;
            // The first epoch cannot end before the next target is chosen.
            self.is_closing &= self.is_readable;
            self.empty_topics = task.inputs().map(|input| Arc::clone(&input.partition.topic)).collect();
            for input in task.inputs().filter(|input| input.has_had_records()) {
                self.empty_topics.remove(&input.partition.topic);
            }
        }
    }

    fn update_gaps(&mut self, task: &Task, consumer: &BlockingConsumer) {
        self.gaps.update(consumer, |partition| {
            let input = task.inputs().find(|input| input.partition == *partition);
            input.map_or(i64::MAX, |input| input.read_offset(consumer))
        });
        self.is_closing &= !self.gaps.are_open();
    }

    /// Returns whether a cut has arrived that the task can act on at once.
    pub(crate) fn has_news(&self, task: &Task, consumer: &BlockingConsumer) -> bool {
        self.subscription.has_news()
            && (self.append_times.is_sync_complete(&self.follower) || self.may_choose(task, consumer))
    }

    /// Returns whether the epoch can end at the current target.
    fn can_close(&self) -> bool {
        self.is_readable && !self.gaps.are_open()
    }

    fn may_choose(&self, task: &Task, consumer: &BlockingConsumer) -> bool {
        let must_commit = self.is_closing || (self.must_publish && self.can_close());
        let is_free = |target: &Target| {
            has_reached(task, consumer, &target.limits) && !(must_commit && target.is_complete)
        };
        !self.needs_sync && self.target.as_ref().is_none_or(is_free)
    }

    /// Sets the offsets up to which the task processes next.
    ///
    /// # Errors
    /// [`ThreadError`] if the end offsets of the input cannot be looked up.
    pub(crate) fn set_limits(
        &mut self,
        task: &mut Task,
        consumer: &BlockingConsumer,
        now: Now,
    ) -> Result<(), ThreadError> {
        self.update_gaps(task, consumer);
        self.check_stall(task, consumer, now);
        let is_governed =
            |partition| self.target.as_ref().is_some_and(|target| target.limits.contains_key(partition));
        let has_first_records = task.inputs().any(|input| {
            input.has_had_records()
                && self.empty_topics.contains(&input.partition.topic)
                && !is_governed(&input.partition)
        });
        if has_first_records {
            self.request_sync(task, true);
        }
        if self.append_times.complete_sync(&self.follower) {
            self.needs_sync = false;
            self.subscription.renew();
        }
        if self.may_choose(task, consumer) && self.subscription.take_news() {
            self.choose_target(task, consumer);
        }
        self.note_ends(task, consumer, now.wall_ms)?;
        let holds_others = self.is_closing || self.may_have_new_publishers;
        task.set_limits(|input| {
            match self.target.as_ref().map(|target| target.limits.get(&input.partition)) {
                Some(Some(limit)) => *limit,
                Some(None) if !holds_others => i64::MAX,
                _ => input.consumed,
            }
        });
        Ok(())
    }

    fn choose_target(&mut self, task: &Task, consumer: &BlockingConsumer) {
        let inputs = task.inputs().map(|input| ReadPartition {
            partition: input.partition.clone(),
            topic_id: consumer.topic_id(&input.partition.topic),
            consumed: input.consumed,
            record_ms: self.append_times.synced_ms(&input.partition),
        });
        let inputs: Vec<ReadPartition> = inputs.collect();
        if let Some(reached) = &self.target {
            self.began_at_cut = reached.is_complete && self.is_readable;
        }
        let target = self.selector.next(&self.follower.history(), &inputs, self.began_at_cut);
        if target.is_anchor {
            self.must_publish = true;
            // Later cuts may have been read already.
            self.subscription.renew();
        }
        self.is_closing &= self.is_readable;
        self.may_have_new_publishers = false;
        self.target = Some(target);
    }

    /// Notes that the task has reached the ends of its input, and looks up the next ones.
    fn note_ends(
        &mut self,
        task: &Task,
        consumer: &BlockingConsumer,
        wall_ms: i64,
    ) -> Result<(), ThreadError> {
        let Some(ends) = &self.ends else {
            let partitions: Vec<TopicPartition> =
                task.inputs().map(|input| input.partition.clone()).collect();
            let offsets = consumer.end_offsets(&partitions).map_err(ThreadError::of_offsets)?;
            // An earlier owner that has committed a part of an epoch may have passed gaps.
            if !self.is_readable && task.inputs().any(|input| input.consumed > 0) {
                self.gaps.assume(&offsets);
            }
            self.ends = Some(InputEnds { time_ms: wall_ms, offsets });
            return Ok(());
        };
        if self.is_readable && ends.time_ms < wall_ms && has_reached(task, consumer, &ends.offsets) {
            self.caught_up_ms = ends.time_ms;
            let end = |partition: &TopicPartition| {
                Some(consumer.known_position(partition)? + consumer.lag(partition)?)
            };
            let offsets =
                task.inputs().filter_map(|input| Some((input.partition.clone(), end(&input.partition)?)));
            self.ends = Some(InputEnds { time_ms: wall_ms, offsets: offsets.collect() });
        }
        Ok(())
    }

    /// While records wait, looks for publishers that are gone, and gives up a target that is beyond the end of its topics.
    fn check_stall(&mut self, task: &Task, consumer: &BlockingConsumer, clock: Now) {
        let now = clock.monotonic;
        let processed_records = task.metrics().processed_records;
        let has_processed =
            std::mem::replace(&mut self.processed_records, processed_records) != processed_records;
        let is_waiting = !self.is_at_cut(task, consumer) || task.inputs().any(|input| input.queue.len() > 0);
        if has_processed || !is_waiting || task.has_unfinished_work() {
            self.progressed_at = now;
        }
        if now < self.progressed_at.max(self.checked_at) + STALL_CHECK {
            return;
        }
        self.checked_at = now;
        self.note_appends(task, consumer, clock.wall_ms);
        if !self.append_times.awaits_sync() {
            self.request_sync(task, false);
        }
        let is_past_end = |(partition, limit): (&TopicPartition, &i64)| {
            consumer.lag(partition) == Some(0)
                && consumer.known_position(partition).is_some_and(|end| end < *limit)
        };
        if self.target.take_if(|target| target.limits.iter().any(is_past_end)).is_some() {
            self.selector = CutSelector::default();
            self.began_at_cut = false;
            self.is_closing = false;
        }
    }

    /// Looks up the ends of the partitions with waiting records. The next check repeats a failed lookup.
    fn note_appends(&mut self, task: &Task, consumer: &BlockingConsumer, wall_ms: i64) {
        let waiting = task.inputs().filter(|input| input.queue.len() > 0);
        let partitions: Vec<TopicPartition> = waiting.map(|input| input.partition.clone()).collect();
        if !partitions.is_empty()
            && let Ok(ends) = consumer.end_offsets(&partitions)
        {
            self.append_times.note_ends(ends, wall_ms);
        }
    }

    /// Returns whether the processed records are a cut. The processors may still have work to do for them.
    fn is_at_cut(&self, task: &Task, consumer: &BlockingConsumer) -> bool {
        if self.gaps.are_open() {
            return false;
        }
        let Some(target) = &self.target else { return self.began_at_cut };
        let has_backfilled = || {
            let Some(ends) = self.ends.as_ref().filter(|_| !self.may_have_new_publishers) else {
                return false;
            };
            let mut others = ends.offsets.clone();
            others.retain(|partition, _| !target.limits.contains_key(partition));
            has_reached(task, consumer, &others)
        };
        target.is_complete
            && has_reached(task, consumer, &target.limits)
            && (self.is_readable || has_backfilled())
    }

    /// Returns whether the task should commit now. `is_due` tells whether the commit interval has passed.
    ///
    /// # Errors
    /// [`ThreadError::Task`] if a processor fails.
    pub(crate) fn wants_commit(
        &mut self,
        task: &mut Task,
        consumer: &BlockingConsumer,
        is_due: bool,
        now: Duration,
    ) -> Result<bool, ThreadError> {
        self.update_gaps(task, consumer);
        let is_at_cut = self.is_at_cut(task, consumer);
        self.is_closing |= self.can_close() && is_due && task.needs_commit();
        self.is_closing |= is_at_cut && self.must_publish && self.target.is_some();
        if self.is_closing && is_at_cut && task.finish_work().map_err(ThreadError::Task)? {
            task.require_commit();
            return Ok(true);
        }
        if !task.needs_commit() {
            return Ok(false);
        }
        let since = *self.uncommitted_since.get_or_insert(now);
        Ok(if self.is_readable { now >= since + MAX_UNCOMMITTED } else { is_due })
    }

    /// Describes the commit of a task after its first phase.
    pub(crate) fn commit_cut(&self, task: &Task, consumer: &BlockingConsumer) -> CommitCut {
        let is_settled = self.is_settled(task, consumer);
        let is_output_settled = is_settled && !(self.is_output_incomplete)();
        CommitCut { cut: self.cut(is_settled), is_settled, is_output_settled }
    }

    fn is_settled(&self, task: &Task, consumer: &BlockingConsumer) -> bool {
        self.is_at_cut(task, consumer) && !task.has_unfinished_work()
    }

    /// Returns the cut of a commit, without its topics.
    pub(crate) fn cut(&self, is_settled: bool) -> Cut {
        let mut cut = Cut::default();
        let first_ends_ms =
            self.ends.as_ref().filter(|_| is_settled && !self.is_readable).map(|ends| ends.time_ms);
        cut.time_ms = first_ends_ms.unwrap_or(self.caught_up_ms);
        cut.is_anchor = is_settled && self.must_publish;
        cut.sources = self.target.as_ref().map(|target| target.sources.clone()).unwrap_or_default();
        cut
    }

    pub(crate) fn note_commit(&mut self, commit: &CommitCut) {
        self.uncommitted_since = None;
        if commit.is_settled {
            self.caught_up_ms = commit.cut.time_ms;
            self.is_readable = true;
            self.is_closing = false;
            self.must_publish &= self.target.is_none();
        } else {
            self.must_publish = true;
        }
    }

    /// Returns the cut at which the task is, if its state is that of its last settled commit.
    pub(crate) fn unchanged_cut(&self, task: &Task, consumer: &BlockingConsumer) -> Option<Cut> {
        let is_unchanged = self.is_readable && !self.is_closing && !task.needs_commit();
        (is_unchanged && self.is_settled(task, consumer)).then(|| self.cut(true))
    }

    /// Returns whether the task waits for something other than the commit interval.
    pub(crate) fn awaits_cut(&self) -> bool {
        self.is_closing || (self.is_readable && self.gaps.are_open())
    }

    /// Notes that the task does not advance on purpose.
    pub(crate) fn note_pause(&mut self, now: Duration) {
        self.progressed_at = now;
    }

    pub(crate) fn status(&self, now: Duration) -> EpochStatus {
        let mut status = EpochStatus { follows_source: self.target.is_none(), ..EpochStatus::default() };
        if let Some(target) = &self.target {
            let history = self.follower.history();
            status.follows_source = target.cut_topics.iter().any(|cut_topic| history.has_sources(cut_topic));
            status.cut_topics = target.cut_topics.iter().cloned().collect();
            status.warnings = target.warnings();
            let written = self.captured_topics.difference(&self.empty_topics);
            status.warnings.extend(written.filter_map(|topic| target.missing_cuts_warning(topic)));
        }
        if now >= self.progressed_at + STALL_WARNING {
            status.warnings.push(self.follower.stall_warning(&status.cut_topics));
        }
        status
    }
}

/// Returns whether a task has processed all records before these offsets.
fn has_reached(task: &Task, consumer: &BlockingConsumer, offsets: &BTreeMap<TopicPartition, i64>) -> bool {
    task.inputs()
        .all(|input| offsets.get(&input.partition).is_none_or(|end| input.read_offset(consumer) >= *end))
}
