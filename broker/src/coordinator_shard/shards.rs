//! Owns a coordinator's shard tasks and routes each request to the shard for its id.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tidemill_environment::{Clock, Random};
use tidemill_protocol::ErrorCode;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use super::partitioning::partition_of;
use super::shard::Shard;
use super::shard_log::ShardLog;
use super::shard_task::{Answer, Job, ShardOptions, ShardTask};

/// Capacity of a shard's queue. When it is full, connections stop reading requests.
const QUEUE_LENGTH: usize = 1024;
/// How long a shard whose log failed returns COORDINATOR_NOT_AVAILABLE before it is reloaded.
const RELOAD_PAUSE: Duration = Duration::from_secs(1);

/// The shards of one coordinator, none until its topic exists.
pub struct Shards<S: Shard> {
    config: S::Config,
    clock: Arc<dyn Clock>,
    reload_pause: Duration,
    queues: RwLock<Vec<mpsc::Sender<Job<S>>>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl<S: Shard> Shards<S> {
    /// Creates a coordinator with no shards.
    #[must_use]
    pub fn new(config: S::Config, clock: Arc<dyn Clock>) -> Self {
        let (queues, tasks) = (RwLock::default(), Mutex::default());
        Self { config, clock, reload_pause: RELOAD_PAUSE, queues, tasks }
    }

    /// Sets the backoff before reloading a shard whose log failed.
    #[cfg(test)]
    pub(crate) fn with_reload_pause(self, reload_pause: Duration) -> Self {
        Self { reload_pause, ..self }
    }

    /// Starts one shard for each partition of the coordinator's topic, in order of their indexes, and loads it.
    ///
    /// Does nothing if the shards are already running. Call inside the network runtime.
    pub fn start<L: ShardLog>(&self, logs: Vec<L>, random: &mut dyn Random) {
        let mut queues = self.queues.write();
        if !queues.is_empty() {
            return;
        }
        for log in logs {
            let (sender, jobs) = mpsc::channel(QUEUE_LENGTH);
            let options = ShardOptions {
                log: Arc::new(log),
                config: self.config.clone(),
                clock: Arc::clone(&self.clock),
                seed: random.next_u64(),
                reload_pause: self.reload_pause,
            };
            let task = ShardTask::<S, L>::new(options, jobs);
            self.tasks.lock().push(tokio::spawn(task.run()));
            queues.push(sender);
        }
    }

    /// Returns whether the shards are running.
    #[must_use]
    pub fn is_started(&self) -> bool {
        !self.queues.read().is_empty()
    }

    /// Returns the number of shards, or 0 if they are not running.
    #[must_use]
    pub fn count(&self) -> i32 {
        i32::try_from(self.queues.read().len()).unwrap_or(i32::MAX)
    }

    /// Sends a request to the shard that owns `id` and returns the reply once it is durable.
    ///
    /// # Errors
    /// COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, or an error from [`Shard::handle`].
    pub async fn ask(&self, id: &str, request: S::Request) -> Answer<S> {
        self.ask_at(partition_of(id, self.count()), request).await
    }

    /// Sends a request to the shard of partition `index`; see [`Self::ask`].
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn ask_at(&self, index: i32, request: S::Request) -> Answer<S> {
        let queue = usize::try_from(index).ok().and_then(|index| self.queues.read().get(index).cloned());
        ask_shard(queue, request).await
    }

    /// Sends a request to every shard, sequentially.
    pub async fn ask_all(&self, request: S::Request) -> Vec<Answer<S>>
    where
        S::Request: Clone,
    {
        let queues = self.queues.read().clone();
        let mut replies = Vec::with_capacity(queues.len());
        for queue in queues {
            replies.push(ask_shard(Some(queue), request.clone()).await);
        }
        replies
    }

    /// Notifies every shard of deleted topics.
    pub async fn forget_topics(&self, topics: &[String]) {
        let queues = self.queues.read().clone();
        for queue in queues {
            // A closed queue means that the broker is shutting down.
            let _ = queue.send(Job::TopicsDeleted(topics.to_vec())).await;
        }
    }

    /// Stops every shard and releases the logs. Pending requests fail with COORDINATOR_NOT_AVAILABLE.
    pub async fn stop(&self) {
        self.queues.write().clear();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            // A task that panicked has reported it.
            let _ = task.await;
        }
    }
}

async fn ask_shard<S: Shard>(queue: Option<mpsc::Sender<Job<S>>>, request: S::Request) -> Answer<S> {
    let queue = queue.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let (answer, answered) = oneshot::channel();
    let sent = queue.send(Job::Request { request, answer }).await;
    sent.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    // Drop the sender so that the queue can close while this request is parked.
    drop(queue);
    answered.await.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
}
