//! Owns a coordinator's shard tasks and routes each request to the shard for its id.

use std::collections::BTreeMap;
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
use super::shard_task::{ShardMessage, ShardOptions, ShardResult, ShardTask};

/// Capacity of a shard's queue. When it is full, connections stop reading requests.
const QUEUE_LENGTH: usize = 1024;
/// How long a shard whose log failed returns COORDINATOR_NOT_AVAILABLE before it is reloaded.
const RELOAD_PAUSE: Duration = Duration::from_secs(1);

/// The shards of one coordinator: one for each partition of its topic that this broker leads.
pub struct Shards<S: Shard> {
    config: S::Config,
    clock: Arc<dyn Clock>,
    reload_pause: Duration,
    queues: RwLock<ShardQueues<S>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

struct ShardQueues<S: Shard> {
    /// The number of partitions, on all brokers; 0 until the topic exists.
    count: i32,
    /// By partition: the leader epoch and the queue. A shard ends when its queue is dropped.
    running: BTreeMap<i32, (i32, mpsc::Sender<ShardMessage<S>>)>,
    is_stopped: bool,
}

/// The shard of one partition in one leader epoch. Requests never reach the shard of a later epoch.
pub(crate) struct ShardHandle<S: Shard> {
    pub(crate) epoch: i32,
    queue: mpsc::WeakSender<ShardMessage<S>>,
}

impl<S: Shard> Clone for ShardHandle<S> {
    fn clone(&self) -> Self {
        Self { epoch: self.epoch, queue: self.queue.clone() }
    }
}

impl<S: Shard> ShardHandle<S> {
    /// As [`Shards::ask`]; NOT_COORDINATOR once the epoch has ended.
    pub(crate) async fn ask(&self, request: S::Request) -> ShardResult<S> {
        ask_shard(self.queue.upgrade().ok_or(ErrorCode::NotCoordinator)?, request).await
    }
}

impl<S: Shard> Shards<S> {
    /// Creates a coordinator with no shards.
    #[must_use]
    pub fn new(config: S::Config, clock: Arc<dyn Clock>) -> Self {
        let queues = RwLock::new(ShardQueues { count: 0, running: BTreeMap::new(), is_stopped: false });
        Self { config, clock, reload_pause: RELOAD_PAUSE, queues, tasks: Mutex::default() }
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
        if !self.is_started() {
            self.queues.write().is_stopped = false;
            let count = i32::try_from(logs.len()).unwrap_or(i32::MAX);
            self.assign(count, (0..).zip(logs.into_iter().map(|log| (0, log))).collect(), random);
        }
    }

    /// Runs exactly the shards of `led`, which has a leader epoch and a log for each partition. A shard whose epoch is
    /// unchanged keeps running. `count` is the number of partitions. Call inside the network runtime.
    pub(crate) fn assign<L: ShardLog>(
        &self,
        count: i32,
        led: BTreeMap<i32, (i32, L)>,
        random: &mut dyn Random,
    ) {
        let mut queues = self.queues.write();
        if queues.is_stopped {
            return;
        }
        // Partitions that are added later stay unused, because ids would move to shards without their state.
        if queues.count == 0 || count == 0 {
            queues.count = count;
        }
        queues
            .running
            .retain(|index, (epoch, _)| led.get(index).is_some_and(|(current, _)| current == epoch));
        let mut tasks = self.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        for (index, (epoch, log)) in led {
            queues.running.entry(index).or_insert_with(|| {
                let (sender, jobs) = mpsc::channel(QUEUE_LENGTH);
                let options = ShardOptions {
                    log: Arc::new(log),
                    config: self.config.clone(),
                    clock: Arc::clone(&self.clock),
                    seed: random.next_u64(),
                    reload_pause: self.reload_pause,
                };
                tasks.push(tokio::spawn(ShardTask::<S, L>::new(options, jobs).run()));
                (epoch, sender)
            });
        }
    }

    /// Returns the running shards, by partition.
    pub(crate) fn handles(&self) -> BTreeMap<i32, ShardHandle<S>> {
        let handle = |(epoch, queue): &(i32, mpsc::Sender<ShardMessage<S>>)| ShardHandle {
            epoch: *epoch,
            queue: queue.downgrade(),
        };
        self.queues.read().running.iter().map(|(index, running)| (*index, handle(running))).collect()
    }

    /// Returns whether the coordinator's topic exists.
    #[must_use]
    pub fn is_started(&self) -> bool {
        self.count() > 0
    }

    /// Returns the number of shards on all brokers, or 0 if they are not running.
    #[must_use]
    pub fn count(&self) -> i32 {
        self.queues.read().count
    }

    /// Sends a request to the shard that owns `id` and returns the reply once it is durable.
    ///
    /// # Errors
    /// COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, or an error from [`Shard::handle`].
    pub async fn ask(&self, id: &str, request: S::Request) -> ShardResult<S> {
        self.ask_at(partition_of(id, self.count()), request).await
    }

    /// Sends a request to the shard of partition `index`; see [`Self::ask`].
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn ask_at(&self, index: i32, request: S::Request) -> ShardResult<S> {
        let queue = {
            let queues = self.queues.read();
            let missing = if (0..queues.count).contains(&index) {
                ErrorCode::NotCoordinator
            } else {
                ErrorCode::CoordinatorNotAvailable
            };
            queues.running.get(&index).ok_or(missing)?.1.clone()
        };
        ask_shard(queue, request).await
    }

    /// Sends a request to every shard on this broker, sequentially.
    pub async fn ask_all(&self, request: S::Request) -> Vec<ShardResult<S>>
    where
        S::Request: Clone,
    {
        let mut replies = Vec::new();
        for shard in self.handles().into_values() {
            replies.push(shard.ask(request.clone()).await.map_err(|error| match error {
                ErrorCode::NotCoordinator => ErrorCode::CoordinatorNotAvailable,
                error => error,
            }));
        }
        replies
    }

    /// Notifies every shard of deleted topics.
    pub async fn forget_topics(&self, topics: &[String]) {
        for queue in self.handles().into_values().filter_map(|shard| shard.queue.upgrade()) {
            // A closed queue means that the broker is shutting down.
            let _ = queue.send(ShardMessage::TopicsDeleted(topics.to_vec())).await;
        }
    }

    /// Stops every shard and releases the logs. Pending requests fail with COORDINATOR_NOT_AVAILABLE.
    pub async fn stop(&self) {
        *self.queues.write() = ShardQueues { count: 0, running: BTreeMap::new(), is_stopped: true };
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            // A task that panicked has reported it.
            let _ = task.await;
        }
    }
}

async fn ask_shard<S: Shard>(queue: mpsc::Sender<ShardMessage<S>>, request: S::Request) -> ShardResult<S> {
    let (answer, answered) = oneshot::channel();
    let sent = queue.send(ShardMessage::Request { request, answer }).await;
    sent.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    // Drop the sender so that the queue can close while this request is parked.
    drop(queue);
    answered.await.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
}
