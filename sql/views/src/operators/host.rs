//! Runs an operator as a Streams processor: tracks the watermarks of its inputs, wakes it, and deletes its
//! expired state.
//!
//! The watermark of an operator is the lowest of its inputs, unless the operator changes it. Invariants:
//!
//! * The forwarded watermark only increases, and follows the changes of the same call.
//! * No watermark is forwarded while the operator has a backlog, so it never overtakes a change.
//! * An entry expires only when the forwarded watermark has passed its deadline, so a backlog still finds
//!   the state that it needs. Deletion is lazy, and emits nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tidemill_streams::{Processor, ProcessorContext, PunctuationId, PunctuationType, Record};

use super::failures::FailureCounter;
use super::interface::{Message, Operator, Outcome, StepContext};
use super::state::{OperatorState, Store};
use super::sweeper::StateSweeper;

/// The most changes in one message, which the next operator holds in memory at once.
const MAX_CHANGES: usize = 4_096;

/// A message and the number of the input that it comes from.
#[derive(Debug, Clone)]
pub(crate) struct PortMessage {
    pub(crate) port: usize,
    pub message: Message,
}

type Context<'a, 'b> = ProcessorContext<'a, 'b, (), Message>;

/// The processor of one operator.
pub(crate) struct OperatorHost {
    operator: Box<dyn Operator>,
    store: Arc<str>,
    has_started: bool,
    timer: Option<PunctuationId>,
    /// The watermark of each input. They are not stored, because the inputs resend them after a restart.
    watermarks: Vec<i64>,
    forwarded_watermark: i64,
    sweeper: StateSweeper,
    /// `None` for an operator without expressions.
    failures: Option<FailureCounter>,
    /// The output of all tasks, in changes.
    emitted: Arc<AtomicU64>,
}

impl OperatorHost {
    pub(crate) fn new(
        operator: Box<dyn Operator>,
        store: Arc<str>,
        inputs: usize,
        emitted: Arc<AtomicU64>,
    ) -> Self {
        Self {
            operator,
            store,
            has_started: false,
            timer: None,
            watermarks: vec![i64::MIN; inputs],
            forwarded_watermark: i64::MIN,
            sweeper: StateSweeper::new(),
            failures: None,
            emitted,
        }
    }

    pub(crate) fn with_failures(self, failures: Option<FailureCounter>) -> Self {
        Self { failures, ..self }
    }

    fn call(
        &mut self,
        context: &mut Context<'_, '_>,
        call: impl FnOnce(&mut dyn Operator, &mut StepContext<'_>) -> Outcome,
    ) -> Outcome {
        let now_ms = context.current_system_time_ms();
        let partition = context.task_id().partition;
        let input_partition = context.input_partition();
        let is_caught_up = context.is_caught_up();
        let lagging_partitions = Arc::clone(context.lagging_partitions());
        let store = if self.operator.is_stateful() {
            Some(Store::Streams(context.key_value_store(&self.store)?))
        } else {
            None
        };
        let watermark = self.watermarks.iter().copied().min().unwrap_or(i64::MIN);
        let state = OperatorState { store, now_ms, writes: 0 };
        let mut step = StepContext {
            state,
            output: Vec::new(),
            failures: Vec::new(),
            input_watermarks: &self.watermarks,
            partition,
            input_partition,
            now_ms,
            is_caught_up,
            lagging_partitions: &lagging_partitions,
            watermark,
            wake_after: None,
        };
        if !std::mem::replace(&mut self.has_started, true) {
            self.operator.start(&mut step)?;
        }
        call(self.operator.as_mut(), &mut step)?;
        let advances = step.watermark > self.forwarded_watermark && !self.operator.has_backlog();
        if self.operator.has_deadlines() {
            self.sweeper
                .sweep(&mut step.state, if advances { step.watermark } else { self.forwarded_watermark })?;
        }
        let StepContext { output, failures, watermark, wake_after, .. } = step;
        if let Some(counter) = self.failures.as_mut().filter(|_| !failures.is_empty()) {
            counter.record(failures, context)?;
        }
        self.emitted.fetch_add(output.len() as u64, Ordering::Relaxed);
        let mut output = output.into_iter();
        while output.len() > 0 {
            let changes = output.by_ref().take(MAX_CHANGES).collect();
            context.forward(Record::new((), Message::Changes(Arc::new(changes)), now_ms));
        }
        if advances {
            self.forwarded_watermark = watermark;
            context.forward(Record::new((), Message::Watermark(watermark), now_ms));
        }
        if let Some(delay) = wake_after {
            self.wake_after(delay, context);
        }
        Ok(())
    }

    fn wake_after(&mut self, delay: Duration, context: &mut Context<'_, '_>) {
        let timer = context.schedule(delay.max(Duration::from_millis(1)), PunctuationType::WallClockTime);
        if let Some(previous) = self.timer.replace(timer) {
            context.cancel(previous);
        }
    }
}

impl Processor<(), PortMessage, (), Message> for OperatorHost {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Outcome {
        if let Some(counter) = &mut self.failures {
            counter.load(context)?;
        }
        // An operator may have work without input.
        if self.operator.needs_wake_up() {
            self.wake_after(Duration::ZERO, context);
        }
        Ok(())
    }

    fn process(&mut self, record: Record<(), PortMessage>, context: &mut Context<'_, '_>) -> Outcome {
        match record.value {
            PortMessage { port, message: Message::Changes(changes) } => {
                self.call(context, |operator, step| operator.process(port, &changes, step))
            }
            PortMessage { port, message: Message::Watermark(time) } => {
                self.watermarks[port] = time.max(self.watermarks[port]);
                self.call(context, |operator, step| operator.advance(step))
            }
        }
    }

    fn flush(&mut self, context: &mut Context<'_, '_>) -> Outcome {
        if !self.operator.prepares_commits() {
            return Ok(());
        }
        self.call(context, |operator, step| operator.prepare_commit(step))
    }

    fn has_unfinished_work(&self) -> bool {
        self.operator.has_unfinished_work() || (!self.has_started && self.operator.needs_wake_up())
    }

    fn punctuate(&mut self, timer: PunctuationId, _: i64, context: &mut Context<'_, '_>) -> Outcome {
        context.cancel(timer);
        self.timer = None;
        self.call(context, |operator, step| operator.wake(step))
    }
}
