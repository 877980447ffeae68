//! The stream threads of an application: started, replaced when they fail, added and removed while it runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::THREAD_STACK_BYTES;
use tidemill_client::{Admin, AdminError, ConfigError, Consumer, park_until};

use super::record_sender::RecordSender;
use super::shared_context::TaskSurroundings;
use super::stream_thread::{StreamThread, ThreadOptions};
use super::tasks::ThreadTasks;
use super::waiting::caught;
use crate::runtime::assignor::{GroupView, Inbox, TaskAssignor};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::{StartError, ThreadError};
use crate::runtime::errors::uncaught::ThreadFailureResponse;
use crate::runtime::restore::changelogs::Changelogs;
use crate::runtime::restore::restorer::Restorer;
use crate::task_id::TaskId;

/// How long a thread pauses before it takes the place of one that failed; doubled with each failure in a row.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// See the module.
pub(crate) struct StreamThreads {
    pub(crate) config: StreamsConfig,
    pub(crate) surroundings: Arc<TaskSurroundings>,
    pub(crate) admin: Admin,
    pub(crate) group: Arc<GroupView>,
    /// `task.timeout.ms`.
    pub(crate) task_timeout: Duration,
}

/// A thread of an application that was started.
pub(crate) enum RunningThread {
    /// It has a thread to itself.
    Own(JoinHandle<()>),
    /// It shares threads with others; the sender is gone when nothing is left of it.
    Shared(Receiver<()>),
}

impl RunningThread {
    /// Waits for the end. What it panicked with was caught and reported.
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
    /// Starts the thread `number`, which the status knows already.
    ///
    /// # Errors
    /// [`StartError`] if a client refuses its configuration or the operating system the thread.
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

    /// Runs a thread and, if that is wanted, others in its place after it failed.
    async fn run(&self, number: usize, mut thread: StreamThread) {
        let status = &self.surroundings.status;
        let mut pause = FIRST_PAUSE;
        let mut timing_out_since = None;
        loop {
            let started = self.surroundings.clock.now().monotonic;
            let failure = match caught(thread.run()).await {
                Ok(Ok(())) => break,
                Ok(Err(error)) => error,
                Err(_) => ThreadError::Panicked,
            };
            tracing::error!(thread = number, error = %failure, "stream thread failed");
            let after_refusal = failure.is_refused_record();
            if thread.has_committed() {
                timing_out_since = None;
            }
            let response = self.response_to(&failure, &mut timing_out_since);
            if self.surroundings.clock.now().monotonic.saturating_sub(started) > MAX_PAUSE {
                pause = FIRST_PAUSE;
            }
            match response {
                ThreadFailureResponse::ReplaceThread => {
                    thread.abandon(false);
                    status.note_replaced(number, thread.take_metrics());
                    status.rest(pause).await;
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
                    // A member that was told to stop would be told again if it came back as the same.
                    thread.abandon(matches!(failure, ThreadError::StoppedByGroup));
                    status.fail(failure);
                    break;
                }
                ThreadFailureResponse::ShutDownApplication => {
                    status.fail(failure);
                    self.group.stop_all();
                    thread.tell_group();
                    thread.abandon(true);
                    break;
                }
            }
        }
        status.note_stopped(number, thread.take_metrics());
    }

    /// Decides what follows a failure. Timeouts of the cluster restart the thread until they have lasted `task.timeout.ms`.
    fn response_to(
        &self,
        failure: &ThreadError,
        timing_out_since: &mut Option<Duration>,
    ) -> ThreadFailureResponse {
        let now = self.surroundings.clock.now().monotonic;
        if matches!(failure, ThreadError::StoppedByGroup) {
            ThreadFailureResponse::ShutDownClient
        } else if failure.is_cluster_timeout()
            && now - *timing_out_since.get_or_insert(now) < self.task_timeout
        {
            ThreadFailureResponse::ReplaceThread
        } else {
            self.config.thread_failures.response_to(failure)
        }
    }

    /// Returns how many changelog records the state of each task lacks that is in this process.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not answer.
    pub(crate) fn changelog_lags(&self) -> Result<BTreeMap<TaskId, i64>, AdminError> {
        let offsets = self.surroundings.directory.changelog_offsets();
        let ends = self.changelogs().ends(offsets.keys().copied())?;
        let lag = |(task, offset): (TaskId, i64)| Some((task, (ends.get(&task)? - offset).max(0)));
        Ok(offsets.into_iter().filter_map(lag).collect())
    }

    fn changelogs(&self) -> Changelogs {
        Changelogs::new(&self.surroundings.topology, &self.config.application_id, self.admin.blocking())
    }

    /// Makes a thread with clients of its own. `after_refusal` says that it takes the place of one that failed for a refused record.
    fn connect(&self, number: usize, after_refusal: bool) -> Result<StreamThread, ConfigError> {
        let (config, surroundings) = (&self.config, &self.surroundings);
        let process_id = surroundings.directory.process_id();
        let handler = config.production_exceptions.clone();
        let handler = if after_refusal { handler.at_once() } else { handler };
        let sender = RecordSender::connect(config.producer(process_id, number)?, handler)?;
        let restore_consumer = Consumer::connect(config.restore_consumer()?)?.blocking();
        let restorer = Restorer::new(Arc::clone(surroundings), restore_consumer, self.changelogs());
        let inbox = Arc::new(Inbox::default());
        let assignor = TaskAssignor {
            directory: Arc::downgrade(&surroundings.directory),
            sources: Arc::downgrade(&surroundings.sources),
            changelogs: self.changelogs(),
            rules: surroundings.standby_rules,
            view: Arc::clone(&self.group),
            inbox: Arc::clone(&inbox),
        };
        let consumer_config = config.group_consumer(process_id, number)?;
        let consumer =
            Consumer::connect_with_assignors(consumer_config, vec![Arc::new(assignor)])?.blocking();
        let options = ThreadOptions {
            number,
            config: config.clone(),
            sources: Arc::clone(&surroundings.sources),
            clock: Arc::clone(&surroundings.clock),
            status: Arc::clone(&surroundings.status),
            inbox,
        };
        let tasks =
            ThreadTasks::new(Arc::clone(surroundings), sender, restorer, self.admin.blocking(), config);
        Ok(StreamThread::new(options, consumer, tasks))
    }
}
