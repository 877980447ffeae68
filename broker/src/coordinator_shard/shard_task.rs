//! The task that runs one coordinator shard: loads it from its log, serves requests, and reloads it after a
//! failed append.
//!
//! The task has exclusive access to its shard. Requests wait in a bounded queue, and those that arrive during
//! an append share the next batch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::{Clock, Now, SeededRandom};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::RecordBatch;
use tokio::sync::{mpsc, oneshot};

use super::batches::batches;
use super::held_replies::HeldReplies;
use super::shard::Shard;
use super::shard_log::{ShardLog, ShardLogError, WhenDurable};
use super::step::{Output, ProducerCheck, ReplyToken};

/// Maximum number of requests whose records are appended together.
const MAX_REQUESTS_PER_APPEND: usize = 64;

/// The result of a request.
pub(super) type ShardResult<S> = Result<<S as Shard>::Reply, ErrorCode>;

/// An item in a shard's queue.
pub(super) enum ShardMessage<S: Shard> {
    /// A request and the channel for its reply.
    Request { request: S::Request, answer: oneshot::Sender<ShardResult<S>> },
    /// Topics that were deleted.
    TopicsDeleted(Vec<String>),
}

impl<S: Shard> ShardMessage<S> {
    fn producer_check(&self) -> Option<ProducerCheck> {
        match self {
            Self::Request { request, .. } => S::producer_check(request),
            Self::TopicsDeleted(_) => None,
        }
    }
}

/// The dependencies of a shard task.
pub(super) struct ShardOptions<S: Shard, L> {
    pub(super) log: Arc<L>,
    pub(super) config: S::Config,
    pub(super) clock: Arc<dyn Clock>,
    /// The seed of the shard's random number generator.
    pub(super) seed: u64,
    /// Backoff before reloading a shard whose log failed.
    pub(super) reload_pause: Duration,
}

/// A shard, its log and its queue.
pub(super) struct ShardTask<S: Shard, L> {
    log: Arc<L>,
    config: S::Config,
    clock: Arc<dyn Clock>,
    random: SeededRandom,
    reload_pause: Duration,
    jobs: mpsc::Receiver<ShardMessage<S>>,
    /// A dequeued job that must be handled in its own step.
    next_job: Option<ShardMessage<S>>,
    waiting: BTreeMap<ReplyToken, oneshot::Sender<ShardResult<S>>>,
    next_token: u64,
    /// Topics deleted while the shard was not loaded.
    deleted_topics: Vec<String>,
}

/// Why a shard stopped serving.
enum StopReason {
    /// The queue was closed because the leader changed or the broker is shutting down.
    Closed,
    /// The log failed.
    LogFailed(ShardLogError),
}

/// A loaded shard and its held replies.
struct LoadedShard<S: Shard> {
    shard: S,
    held: HeldReplies<S::Reply>,
    end_offset: i64,
    /// Resolves when the log is durable up to the offset that the oldest held replies wait for.
    durable: Option<WhenDurable>,
}

impl<S: Shard, L: ShardLog> ShardTask<S, L> {
    pub(super) fn new(options: ShardOptions<S, L>, jobs: mpsc::Receiver<ShardMessage<S>>) -> Self {
        let ShardOptions { log, config, clock, seed, reload_pause } = options;
        let random = SeededRandom::new(seed);
        Self {
            log,
            config,
            clock,
            random,
            reload_pause,
            jobs,
            next_job: None,
            waiting: BTreeMap::new(),
            next_token: 0,
            deleted_topics: Vec::new(),
        }
    }

    /// Runs until the queue is closed.
    pub(super) async fn run(mut self) {
        let mut logged = String::new();
        loop {
            let stopped = match self.load().await {
                Ok(shard) => {
                    logged.clear();
                    self.serve(shard).await
                }
                Err(stopped) => stopped,
            };
            match stopped {
                StopReason::Closed => return self.answer_all(ErrorCode::CoordinatorNotAvailable),
                StopReason::LogFailed(error) => {
                    if std::mem::replace(&mut logged, error.to_string()) != logged && !self.jobs.is_closed() {
                        tracing::warn!(coordinator = S::NAME, %error, "cannot use the coordinator's log; reloading the shard");
                    }
                    self.answer_all(match error {
                        ShardLogError::TooLarge => ErrorCode::UnknownServerError,
                        _ => ErrorCode::CoordinatorNotAvailable,
                    });
                }
            }
            let pause = tokio::time::sleep(self.reload_pause);
            tokio::pin!(pause);
            if self.refuse_until(pause, ErrorCode::CoordinatorNotAvailable).await.is_none() {
                return;
            }
        }
    }

    /// Replays the log into a new shard. Meanwhile requests fail with COORDINATOR_LOAD_IN_PROGRESS.
    async fn load(&mut self) -> Result<LoadedShard<S>, StopReason> {
        // Wait until the last writes of the previous shard instance are durable.
        let durable = self.log.when_durable(self.log.end_offset());
        let durable = self.refuse_until(durable, ErrorCode::CoordinatorLoadInProgress).await;
        durable.ok_or(StopReason::Closed)?.map_err(StopReason::LogFailed)?;
        let log = Arc::clone(&self.log);
        let config = self.config.clone();
        let loading = crate::environment::in_background(move || replay::<S, L>(log.as_ref(), config));
        let loaded = self
            .refuse_until(loading, ErrorCode::CoordinatorLoadInProgress)
            .await
            .ok_or(StopReason::Closed)?;
        // A panic is a replay bug. The shard stays unavailable, but the broker keeps running.
        let loaded = loaded.map_err(|panic| ShardLogError::Unavailable { reason: panic.to_string() });
        let (mut shard, end_offset) = loaded.and_then(|loaded| loaded).map_err(StopReason::LogFailed)?;
        shard.note_end_offset(end_offset);
        let output = shard.finish_loading(self.clock.now());
        tracing::debug!(coordinator = S::NAME, end_offset, entries = shard.entry_count(), "loaded a shard");
        let mut serving = LoadedShard { shard, held: HeldReplies::default(), end_offset, durable: None };
        self.append(&mut serving, output).await.map_err(StopReason::LogFailed)?;
        let forgotten = serving.shard.on_topics_deleted(self.clock.now(), &self.deleted_topics);
        self.append(&mut serving, forgotten).await.map_err(StopReason::LogFailed)?;
        self.deleted_topics.clear();
        Ok(serving)
    }

    /// Fails every request with `error` until `done` resolves. Returns `None` if the queue closes first.
    async fn refuse_until<T>(&mut self, done: impl Future<Output = T>, error: ErrorCode) -> Option<T> {
        tokio::pin!(done);
        loop {
            tokio::select! {
                result = &mut done => return Some(result),
                job = self.jobs.recv() => match job? {
                    ShardMessage::Request { answer, .. } => send(answer, Err(error)),
                    ShardMessage::TopicsDeleted(topics) => self.deleted_topics.extend(topics),
                },
            }
        }
    }

    async fn serve(&mut self, mut serving: LoadedShard<S>) -> StopReason {
        loop {
            let deadline = serving.shard.next_deadline();
            let until_deadline = deadline.map(|deadline| deadline.saturating_sub(self.clock.now().monotonic));
            let step = tokio::select! {
                durable = when(serving.durable.as_mut()) => {
                    serving.durable = None;
                    match durable {
                        Ok(()) => Output::default(),
                        Err(error) => return self.discard_shard(serving, error),
                    }
                }
                job = next_job(&mut self.next_job, &mut self.jobs) => match job {
                    Some(job) => self.handle_queued(&mut serving.shard, job),
                    None => return self.finish(serving).await,
                },
                () = sleep(until_deadline) => serving.shard.on_time(self.clock.now()),
            };
            if let Err(error) = self.append(&mut serving, step).await {
                return self.discard_shard(serving, error);
            }
        }
    }

    /// At shutdown, waits for pending records to become durable and sends their replies.
    async fn finish(&mut self, mut serving: LoadedShard<S>) -> StopReason {
        while let Some(durable) = serving.durable.take() {
            let sent = match durable.await {
                Ok(()) => self.append(&mut serving, Output::default()).await,
                Err(error) => Err(error),
            };
            if let Err(error) = sent {
                tracing::debug!(coordinator = S::NAME, %error, "shard stopped with unsent replies");
                break;
            }
        }
        StopReason::Closed
    }

    /// Handles `job` and the jobs already queued after it.
    ///
    /// A job with a producer check runs in its own step, because the check must see all earlier appends.
    fn handle_queued(&mut self, shard: &mut S, job: ShardMessage<S>) -> Output<S::Reply, S::Entry> {
        let now = self.clock.now();
        let is_alone = job.producer_check().is_some();
        let mut all = self.handle(shard, now, job);
        for _ in 1..MAX_REQUESTS_PER_APPEND {
            if is_alone {
                break;
            }
            let Ok(job) = self.jobs.try_recv() else { break };
            if job.producer_check().is_some() {
                self.next_job = Some(job);
                break;
            }
            all.extend(self.handle(shard, now, job));
        }
        all
    }

    fn handle(&mut self, shard: &mut S, now: Now, job: ShardMessage<S>) -> Output<S::Reply, S::Entry> {
        let check = job.producer_check();
        match job {
            ShardMessage::Request { request, answer } => {
                if let Some(Err(error)) = check.map(|check| self.log.check(check)) {
                    send(answer, Err(error));
                    return Output::default();
                }
                let token = ReplyToken(self.next_token);
                self.next_token += 1;
                match shard.handle(now, &mut self.random, request, token) {
                    Ok(output) => {
                        self.waiting.insert(token, answer);
                        output
                    }
                    Err(error) => {
                        send(answer, Err(error));
                        Output::default()
                    }
                }
            }
            ShardMessage::TopicsDeleted(topics) => shard.on_topics_deleted(now, &topics),
        }
    }

    /// Appends the records of a step and sends the replies that are durable.
    async fn append(
        &mut self,
        serving: &mut LoadedShard<S>,
        output: Output<S::Reply, S::Entry>,
    ) -> Result<(), ShardLogError> {
        let entries = output.records.into_iter().map(S::Entry::into);
        for batch in batches(entries, self.clock.now().wall_ms) {
            serving.end_offset = self.log.append(batch).await?;
        }
        serving.held.hold(serving.end_offset, output.replies);
        for (token, reply) in serving.held.release(self.log.high_watermark()) {
            if let Some(answer) = self.waiting.remove(&token) {
                send(answer, Ok(reply));
            }
        }
        if serving.durable.is_none()
            && let Some(end_offset) = serving.held.next_offset()
        {
            serving.durable = Some(self.log.when_durable(end_offset));
        }
        Ok(())
    }

    /// Discards a shard whose records were lost. Its held replies must never be sent.
    fn discard_shard(&mut self, mut serving: LoadedShard<S>, error: ShardLogError) -> StopReason {
        let lost = serving.held.discard().len() + serving.shard.into_parked().len();
        tracing::debug!(coordinator = S::NAME, lost, "discarded replies whose records were not durable");
        StopReason::LogFailed(error)
    }

    fn answer_all(&mut self, error: ErrorCode) {
        for (_, answer) in std::mem::take(&mut self.waiting) {
            send(answer, Err(error));
        }
    }
}

/// Sends a reply. The receiver may have been dropped if the connection closed.
fn send<R>(answer: oneshot::Sender<Result<R, ErrorCode>>, reply: Result<R, ErrorCode>) {
    let _ = answer.send(reply);
}

async fn when(durable: Option<&mut WhenDurable>) -> Result<(), ShardLogError> {
    match durable {
        Some(durable) => durable.await,
        None => std::future::pending().await,
    }
}

async fn next_job<S: Shard>(
    next: &mut Option<ShardMessage<S>>,
    queue: &mut mpsc::Receiver<ShardMessage<S>>,
) -> Option<ShardMessage<S>> {
    match next.take() {
        Some(job) => Some(job),
        None => queue.recv().await,
    }
}

async fn sleep(duration: Option<Duration>) {
    match duration {
        Some(duration) => tokio::time::sleep(duration).await,
        None => std::future::pending().await,
    }
}

/// Replays the log and returns the shard and the end offset.
fn replay<S: Shard, L: ShardLog>(log: &L, config: S::Config) -> Result<(S, i64), ShardLogError> {
    let mut shard = S::new(config);
    let mut offset = log.start_offset();
    while let Some(stored) = log.read_from(offset)? {
        let mut bytes = stored.bytes;
        let damaged = |reason: String| ShardLogError::Damaged { offset, reason };
        while let Some(batch) =
            RecordBatch::decode_next(&mut bytes).map_err(|error| damaged(error.to_string()))?
        {
            shard.replay(&batch).map_err(damaged)?;
        }
        offset = stored.end_offset;
    }
    Ok((shard, offset.max(log.high_watermark())))
}
