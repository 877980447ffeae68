//! Starts the stream threads of an application, creates their clients, and replaces threads that fail.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::Receiver;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::THREAD_STACK_BYTES;
use parking_lot::Mutex;
use tidemill_client::{Admin, AdminError, ConfigError, Consumer, ConsumerGroupMetadata, park_until};
use tracing::Instrument as _;

use super::record_sender::RecordSender;
use super::shared_context::SharedTaskContext;
use super::stream_thread::{LEAVE_TIMEOUT, StreamThread, ThreadOptions};
use super::tasks::ThreadTasks;
use super::waiting::caught;
use crate::runtime::assignor::{AssignmentInbox, GroupView, TaskAssignor};
use crate::runtime::config::StreamsConfig;
use crate::runtime::deployed::note_closed_member;
use crate::runtime::errors::kinds::{StartError, ThreadError};
use crate::runtime::errors::uncaught::ThreadFailureResponse;
use crate::runtime::restore::changelogs::Changelogs;
use crate::runtime::restore::expired_changelogs::ExpiryWatch;
use crate::runtime::restore::restorer::Restorer;
use crate::runtime::topics::offset_backup::OffsetBackup;
use crate::task_id::TaskId;

/// The initial backoff before a failed thread is replaced; it doubles with each consecutive failure.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// The factory and supervisor of an application's stream threads.
pub(crate) struct StreamThreads {
    pub(crate) config: StreamsConfig,
    pub(crate) context: Arc<SharedTaskContext>,
    pub(crate) admin: Admin,
    pub(crate) group: Arc<GroupView>,
    /// `task.timeout.ms`.
    task_timeout: Duration,
    /// By thread number, the static member that the last failure has left in the group.
    abandoned: Mutex<BTreeMap<usize, ConsumerGroupMetadata>>,
}

/// The handle of a started stream thread.
pub(crate) enum RunningThread {
    /// Runs on a dedicated OS thread.
    Own(JoinHandle<()>),
    /// Runs on a shared runtime. The channel disconnects once the stream thread has been dropped.
    Shared(Receiver<()>),
}

impl RunningThread {
    /// Waits for the thread to finish. Any panic has already been caught and reported.
    pub(crate) fn join(self) {
        match self {
            Self::Own(thread) => {
                let _ = thread.join();
            }
            Self::Shared(end) => {
                let _ = end.recv();
            }
        }
    }
}

impl StreamThreads {
    pub(crate) fn new(
        config: StreamsConfig,
        context: Arc<SharedTaskContext>,
        admin: Admin,
        group: Arc<GroupView>,
        task_timeout: Duration,
    ) -> Self {
        Self { config, context, admin, group, task_timeout, abandoned: Mutex::default() }
    }

    /// Starts thread `number`, which is already registered in the status.
    ///
    /// # Errors
    /// [`StartError`] if a client configuration is invalid or the thread cannot be spawned.
    pub(crate) fn start(self: &Arc<Self>, number: usize) -> Result<RunningThread, StartError> {
        let first = self.connect(number, false).map_err(StartError::Config)?;
        let threads = Arc::clone(self);
        let running = async move { threads.run(number, first).await };
        if let Some(runtime) = &self.config.runtime {
            return Ok(RunningThread::Shared(runtime.run(running)));
        }
        let name = format!("{}-stream-{}", self.config.application_id, number + 1);
        let started = thread::Builder::new()
            .name(name)
            .stack_size(THREAD_STACK_BYTES)
            .spawn(move || park_until(running));
        started.map(RunningThread::Own).map_err(|source| StartError::Thread { source })
    }

    /// Runs a thread, and its replacements if the failure handler chooses them.
    async fn run(&self, number: usize, mut thread: StreamThread) {
        let status = &self.context.status;
        let span = tracing::info_span!("application", id = ?self.context.application_id, thread = number);
        let mut pause = FIRST_PAUSE;
        let mut timing_out_since = None;
        loop {
            let started = self.context.clock.now().monotonic;
            let failure = match caught(thread.run().instrument(span.clone())).await {
                Ok(Ok(Some(member))) if self.context.has_topology_topic.load(Ordering::Relaxed) => {
                    note_closed_member(&self.config, &member.member_id);
                    break;
                }
                Ok(Ok(_)) => break,
                Ok(Err(error)) => error,
                Err(_) => ThreadError::Panicked,
            };
            tracing::error!(thread = number, error = %failure, "stream thread failed");
            status.count_failed_thread();
            let after_refusal = failure.is_refused_record();
            if thread.has_committed() {
                timing_out_since = None;
            }
            let response = self.response_to(&failure, &mut timing_out_since);
            // A member that broadcasts a shutdown must stay in the group until the others have the request.
            if response != ThreadFailureResponse::ShutDownApplication {
                self.abandoned.lock().extend(thread.static_member().map(|member| (number, member)));
            }
            if self.context.clock.now().monotonic.saturating_sub(started) > MAX_PAUSE {
                pause = FIRST_PAUSE;
            }
            match response {
                ThreadFailureResponse::ReplaceThread => {
                    thread.abandon(false);
                    status.note_replaced(number, thread.take_metrics());
                    status.back_off(number, pause).await;
                    pause = (pause * 2).min(MAX_PAUSE);
                    if status.is_stopping(number) {
                        break;
                    }
                    match self.connect(number, after_refusal) {
                        Ok(next) => thread = next,
                        Err(error) => {
                            status.fail(ThreadError::Producer(error));
                            break;
                        }
                    }
                }
                ThreadFailureResponse::ShutDownClient => {
                    // Leave the group permanently: a static member that rejoined would receive the stop
                    // request again.
                    thread.abandon(matches!(failure, ThreadError::StoppedByGroup));
                    status.fail(failure);
                    break;
                }
                ThreadFailureResponse::ShutDownApplication => {
                    status.fail(failure);
                    self.group.stop_all();
                    thread.broadcast_shutdown();
                    thread.abandon(true);
                    break;
                }
            }
        }
        self.remove_abandoned_members(LEAVE_TIMEOUT);
        status.note_stopped(number, thread.take_metrics());
    }

    /// Removes the abandoned members of the threads that are to leave the group, and returns the rest of `timeout`.
    ///
    /// The coordinator refuses the request for a member that a later thread or another process has replaced.
    pub(crate) fn remove_abandoned_members(&self, timeout: Duration) -> Duration {
        let clock = &self.context.clock;
        let started = clock.now().monotonic;
        let remaining = || timeout.saturating_sub(clock.now().monotonic.saturating_sub(started));
        let status = &self.context.status;
        let leaving: Vec<_> =
            self.abandoned.lock().extract_if(.., |number, _| status.leaves_group(*number)).collect();
        for (number, member) in leaving {
            let removed = self.admin.blocking().remove_static_member(&member, remaining().min(LEAVE_TIMEOUT));
            if let Err(error) = removed {
                tracing::debug!(thread = number, %error, "cannot remove a failed thread from its group");
            }
        }
        remaining()
    }

    /// Chooses the response to a failure. Outages restart the thread until they have lasted
    /// `task.timeout.ms`.
    fn response_to(
        &self,
        failure: &ThreadError,
        timing_out_since: &mut Option<Duration>,
    ) -> ThreadFailureResponse {
        let now = self.context.clock.now().monotonic;
        if matches!(failure, ThreadError::StoppedByGroup) {
            ThreadFailureResponse::ShutDownClient
        } else if failure.is_outage() && now - *timing_out_since.get_or_insert(now) < self.task_timeout {
            ThreadFailureResponse::ReplaceThread
        } else {
            self.config.thread_failures.response_to(failure)
        }
    }

    /// Returns the changelog lag of each task with state in this process.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not respond.
    pub(crate) fn changelog_lags(&self) -> Result<BTreeMap<TaskId, i64>, AdminError> {
        let offsets = self.context.directory.changelog_offsets();
        let ends = self.changelogs().ends(offsets.keys().copied())?;
        let lag = |(task, offset): (TaskId, i64)| Some((task, (ends.get(&task)? - offset).max(0)));
        Ok(offsets.into_iter().filter_map(lag).collect())
    }

    fn changelogs(&self) -> Changelogs {
        Changelogs::new(&self.context.topology, &self.config.application_id, self.admin.blocking())
    }

    /// Creates a thread with its own clients. `after_refusal` is set if its predecessor failed on a rejected
    /// record.
    fn connect(&self, number: usize, after_refusal: bool) -> Result<StreamThread, ConfigError> {
        let config = &self.config;
        let context = &self.context;
        let process_id = context.directory.process_id();
        let handler = config.production_exceptions.clone();
        let handler = if after_refusal { handler.without_deferral() } else { handler };
        let creates_topics = context.guard.as_ref().is_none_or(|guard| guard.creates_sink_topics);
        let sender = RecordSender::connect(config.producer(process_id, number)?, creates_topics, handler)?;
        let restore_consumer = Consumer::connect(config.restore_consumer()?)?.blocking();
        let expiry = ExpiryWatch::new(Arc::clone(context), self.admin.blocking(), config.is_exactly_once());
        let restorer = Restorer::new(Arc::clone(context), restore_consumer, self.changelogs(), expiry);
        let inbox = Arc::new(AssignmentInbox::default());
        let assignor = TaskAssignor {
            directory: Arc::downgrade(&context.directory),
            sources: Arc::downgrade(&context.sources),
            changelogs: self.changelogs(),
            rules: context.standby_rules,
            view: Arc::clone(&self.group),
            inbox: Arc::clone(&inbox),
            has_assignment: false.into(),
        };
        let consumer_config = config.group_consumer(process_id, number)?;
        let consumer =
            Consumer::connect_with_assignors(consumer_config, vec![Arc::new(assignor)])?.blocking();
        if context.guard.is_some() {
            consumer.report_lost_positions();
        }
        let options = ThreadOptions {
            number,
            config: config.clone(),
            sources: Arc::clone(&context.sources),
            guard: context.guard.clone(),
            clock: Arc::clone(&context.clock),
            status: Arc::clone(&context.status),
            inbox,
        };
        let mut tasks =
            ThreadTasks::new(Arc::clone(context), sender, restorer, self.admin.blocking(), config)?;
        if let Some(ids) = context.backup_topic_ids.clone() {
            let reader = config.restore_consumer()?;
            tasks.backup =
                Some(OffsetBackup::new(&config.application_id, self.admin.blocking(), reader, ids));
        }
        Ok(StreamThread::new(options, consumer, tasks))
    }
}
