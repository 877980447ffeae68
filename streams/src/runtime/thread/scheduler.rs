//! Chooses which of a thread's tasks process next, and how many records: in turn, or in aligned rounds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, TopicPartition};

use super::record_sender::RecordSender;
use super::run_size::{MAX_PROCESSING, Pace};
use super::shared_context::SharedTaskContext;
use crate::operator::output::OutgoingRecord;
use crate::runtime::alignment::{Alignment, AlignmentRound, merge};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::stream_task::Task;
use crate::task_id::TaskId;

/// The turn of a task that delays records. Any record may have to wait for a call, so the clock is read after each.
const DELAYING_TURN: Duration = Duration::from_millis(10);

type Tasks = BTreeMap<TaskId, Task>;

/// The round-robin position and processing rates of one thread.
pub(super) struct Scheduler {
    context: Arc<SharedTaskContext>,
    pub(crate) alignment: Alignment,
    /// One per sub-topology: a record of one may take a thousand times as long as a record of another.
    paces: BTreeMap<usize, Pace>,
    last_served: Option<TaskId>,
}

/// The result of one turn.
#[derive(Default)]
struct TurnResult {
    records: usize,
    output: Vec<OutgoingRecord>,
}

impl Scheduler {
    pub(crate) fn new(context: Arc<SharedTaskContext>, alignment: Alignment) -> Self {
        Self { context, alignment, paces: BTreeMap::new(), last_served: None }
    }

    /// Gives each task or aligned sub-topology a turn, sends the output, and returns whether any record was processed. Stops after
    /// the turn during which `time_left` ends; the next call begins with the following one.
    ///
    /// # Errors
    /// [`ThreadError`] if a task fails or a record cannot be sent.
    pub(crate) fn process(
        &mut self,
        tasks: &mut Tasks,
        sender: &mut RecordSender,
        consumer: &BlockingConsumer,
        time_left: Duration,
    ) -> Result<bool, ThreadError> {
        let began = self.context.clock.now().monotonic;
        let mut any = false;
        let mut now = began;
        let aligned = self.alignment.aligned();
        let is_aligned = |id: &TaskId| aligned.contains(&id.sub_topology);
        let mut turns: Vec<TaskId> = tasks.keys().copied().filter(|id| !is_aligned(id)).collect();
        turns.extend(aligned.iter().map(|number| TaskId { sub_topology: *number, partition: 0 }));
        turns.sort_unstable();
        let first = turns.partition_point(|id| self.last_served.is_some_and(|last| *id <= last));
        turns.rotate_left(first);
        for id in turns {
            self.last_served = Some(id);
            let pace = self.paces.entry(id.sub_topology).or_default();
            let first_task =
                tasks.range(id..).next().filter(|(first, _)| first.sub_topology == id.sub_topology);
            let portion = match first_task.is_some_and(|(_, task)| task.has_delays()) {
                false => pace.records_within(self.context.commit_interval, self.context.max_run_records),
                // A round waits for its calls, and must be long enough for them to overlap.
                true if is_aligned(&id) => pace.records_within(MAX_PROCESSING, self.context.max_run_records),
                true => self.context.max_run_records,
            };
            let served = if is_aligned(&id) {
                self.serve_round(id.sub_topology, tasks, consumer, portion)?
            } else {
                self.serve_task(id, tasks, consumer, portion)?
            };
            sender.send_all(served.output)?;
            if served.records > 0 {
                any = true;
                self.alignment.note_processed(id.sub_topology);
            }
            let before = std::mem::replace(&mut now, self.context.clock.now().monotonic);
            let took = now.saturating_sub(before);
            self.paces.entry(id.sub_topology).or_default().note(served.records, took);
            if served.records > 0 {
                self.context.latencies.process.observe(took.as_secs_f64());
            }
            if now.saturating_sub(began) >= time_left {
                break;
            }
        }
        Ok(any)
    }

    fn serve_task(
        &self,
        id: TaskId,
        tasks: &mut Tasks,
        consumer: &BlockingConsumer,
        portion: usize,
    ) -> Result<TurnResult, ThreadError> {
        let max_idle = self.context.max_task_idle;
        let now = self.context.clock.now().monotonic;
        let lag = |partition: &TopicPartition| consumer.lag(partition);
        let Some(task) = tasks.get_mut(&id) else { return Ok(TurnResult::default()) };
        if max_idle.is_some_and(|max_idle| !task.knows_next(now, max_idle, lag)) {
            return Ok(TurnResult::default());
        }
        // Runs are short if the timestamps of several queues interleave.
        let mut records = 0;
        while records < portion {
            let processed = task
                .process(if task.has_delays() { 1 } else { portion - records })
                .map_err(ThreadError::Task)?;
            records += processed;
            let is_turn_over = task.has_delays() && self.context.clock.now().monotonic >= now + DELAYING_TURN;
            if processed == 0 || is_turn_over || (max_idle.is_some() && task.has_empty_queue()) {
                break;
            }
        }
        Ok(TurnResult { records, output: task.take_output() })
    }

    fn serve_round(
        &mut self,
        sub_topology: usize,
        tasks: &mut Tasks,
        consumer: &BlockingConsumer,
        portion: usize,
    ) -> Result<TurnResult, ThreadError> {
        let now = self.context.clock.now();
        let round = AlignmentRound { sub_topology, portion, now };
        let Some(horizon) = self.alignment.horizon(round, tasks, consumer) else {
            return Ok(TurnResult::default());
        };
        let mut records = 0;
        let mut outputs = Vec::new();
        for (_, task) in tasks.iter_mut().filter(|(id, _)| id.sub_topology == sub_topology) {
            // Only equal or out-of-order timestamps put more than a portion of each queue below the horizon.
            let limit = records + portion * task.queues().count();
            while records < limit {
                match task.process_until(portion.min(limit - records), horizon).map_err(ThreadError::Task)? {
                    0 => break,
                    processed => records += processed,
                }
            }
            task.release_delayed().map_err(ThreadError::Task)?;
            outputs.push(task.take_output());
        }
        Ok(TurnResult { records, output: merge(outputs) })
    }
}
