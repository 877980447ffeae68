//! Reads all cut topics of a cluster on one thread, for any number of readers in a process.
//!
//! A publisher lists a topic in a cut before it writes the topic's first record. A reader that has fetched such a record
//! therefore asks for a *sync*, after which the history has every cut that was written before the request.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use tidemill_client::{
    Admin, AutoOffsetReset, ConfigError, ConsumedBatch, Consumer, ConsumerConfig, ErrorCode, IsolationLevel,
    PollError, TopicPartition, park_until, sleep,
};
use tokio::sync::Notify;

use crate::history::CutHistory;
use crate::record::{Cut, is_connector_cut_topic, is_cut_topic};

/// A new cut topic is read from this many offsets before its end. Transaction markers are among them.
const TAIL_OFFSETS: i64 = 256;
/// How often new and deleted cut topics are looked for without a request.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(10);
/// A new cut topic is fetched only after the running fetch has ended.
const FETCH_WAIT: Duration = Duration::from_millis(100);
const POLL: Duration = Duration::from_secs(1);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const BACKOFF: Duration = Duration::from_millis(200);
const CHECK_INTERVAL: Duration = Duration::from_millis(2);
/// A sync starts again after this many checks, because a cut topic may have been deleted meanwhile.
const MAX_CHECKS: u32 = 500;

/// Keeps a [`CutHistory`] up to date. Its thread starts with the first use, and ends when it is dropped.
pub struct CutFollower {
    shared: Arc<FollowerState>,
    start: Once,
}

/// Identifies a request for a sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SyncTicket(u64);

/// Tells one reader of the cuts of its topics, until it is dropped.
pub struct CutSubscription {
    topics: BTreeSet<Arc<str>>,
    has_news: AtomicBool,
    wake: Box<dyn Fn() + Send + Sync>,
}

struct FollowerState {
    admin: Admin,
    consumer: Consumer,
    history: RwLock<CutHistory>,
    subscriptions: Mutex<Vec<Weak<CutSubscription>>>,
    syncs: Mutex<SyncProgress>,
    /// The cut topics that the process may not read.
    forbidden: Mutex<BTreeSet<Arc<str>>>,
    sync_requested: Notify,
    stop_requested: Notify,
}

#[derive(Default)]
struct SyncProgress {
    requested: u64,
    completed: u64,
    /// Why the last attempt has failed.
    error: Option<String>,
}

impl CutSubscription {
    /// Returns whether the history has changed for its topics since [`take_news`](Self::take_news).
    #[must_use]
    pub fn has_news(&self) -> bool {
        self.has_news.load(Ordering::Acquire)
    }

    /// Makes it have news, for a reader that has not acted on all of them.
    pub fn renew(&self) {
        self.has_news.store(true, Ordering::Release);
    }

    /// Returns [`has_news`](Self::has_news), and resets it.
    pub fn take_news(&self) -> bool {
        self.has_news.swap(false, Ordering::AcqRel)
    }
}

impl CutFollower {
    /// Creates a follower whose consumer has the connection settings of `config`.
    ///
    /// # Errors
    /// [`ConfigError`] if they are invalid.
    pub fn new(admin: Admin, mut config: ConsumerConfig) -> Result<Self, ConfigError> {
        config.group_id = None;
        config.enable_auto_commit = false;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.allow_auto_create_topics = false;
        config.fetch_min_bytes = 1;
        config.fetch_max_wait = FETCH_WAIT;
        let shared = FollowerState {
            admin,
            consumer: Consumer::connect(config)?,
            history: RwLock::default(),
            subscriptions: Mutex::default(),
            syncs: Mutex::default(),
            forbidden: Mutex::default(),
            sync_requested: Notify::new(),
            stop_requested: Notify::new(),
        };
        Ok(Self { shared: Arc::new(shared), start: Once::new() })
    }

    /// Returns the cuts that have been read. No cut is added while the guard exists.
    pub fn history(&self) -> RwLockReadGuard<'_, CutHistory> {
        self.shared.history.read()
    }

    /// Has `wake` called after each cut of one of `topics`, and after each requested sync. It must not block.
    pub fn subscribe(
        &self,
        topics: BTreeSet<Arc<str>>,
        wake: impl Fn() + Send + Sync + 'static,
    ) -> Arc<CutSubscription> {
        let subscription =
            Arc::new(CutSubscription { topics, has_news: AtomicBool::new(true), wake: Box::new(wake) });
        self.shared.subscriptions.lock().push(Arc::downgrade(&subscription));
        subscription
    }

    /// Names the cut topic of each topic whose readers must wait for its first cut. It replaces the earlier list.
    pub fn expect_publishers(&self, cut_topics: BTreeMap<Arc<str>, Arc<str>>) {
        if self.history().expected != cut_topics {
            self.shared.history.write().expected = cut_topics;
            self.request_sync();
        }
    }

    /// Asks for the history to include all cuts that have been written so far.
    pub fn request_sync(&self) -> SyncTicket {
        self.start.call_once(|| self.start_thread());
        let mut syncs = self.shared.syncs.lock();
        syncs.requested += 1;
        self.shared.sync_requested.notify_one();
        SyncTicket(syncs.requested)
    }

    /// Returns whether a requested sync is complete.
    #[must_use]
    pub fn is_synced(&self, ticket: SyncTicket) -> bool {
        self.shared.syncs.lock().completed >= ticket.0
    }

    /// Explains why a reader that follows these cut topics does not advance.
    #[must_use]
    pub fn stall_warning(&self, cut_topics: &[Arc<str>]) -> String {
        let cause = match &self.shared.syncs.lock().error {
            Some(error) => format!("the cuts of its input cannot be read: {error}"),
            None if cut_topics.is_empty() => "its input cannot be fetched".to_owned(),
            None if !cut_topics.iter().any(|name| is_connector_cut_topic(name)) => format!(
                "it waits for a cut in {}. The view that it reads is backfilling, paused, being replaced, in the state ERROR \
                 or waiting for its own input; see SHOW MATERIALIZED VIEWS",
                cut_topics.join(" and ")
            ),
            None => format!(
                "it waits for a cut in {}. Its source is in a snapshot, a repair or a large transaction, is catching up after \
                 a restart or on reselected values, or has stopped; see the status of that source. If the source was deleted, \
                 delete its cut topic too. For a view among these, see SHOW MATERIALIZED VIEWS",
                cut_topics.join(" and ")
            ),
        };
        format!("the result does not advance, because {cause}")
    }

    /// Ends the reading and closes its connections, so that they do not outlive the cluster.
    pub fn stop(&self) {
        self.shared.stop_requested.notify_one();
        self.shared.consumer.blocking().close(CLOSE_TIMEOUT);
    }

    fn start_thread(&self) {
        let shared = Arc::clone(&self.shared);
        let follow = move || {
            park_until(async {
                tokio::select! {
                    () = shared.stop_requested.notified() => {}
                    () = shared.read_cuts() => {}
                    () = shared.serve_syncs() => {}
                    () = shared.retry_forbidden() => {}
                }
            });
        };
        if let Err(error) = std::thread::Builder::new().name("cuts".to_owned()).spawn(follow) {
            self.shared.syncs.lock().error = Some(format!("cannot start a thread: {error}"));
        }
    }
}

impl Drop for CutFollower {
    fn drop(&mut self) {
        self.shared.stop_requested.notify_one();
    }
}

impl FollowerState {
    async fn read_cuts(&self) {
        loop {
            match self.consumer.poll(POLL).await {
                Ok(polled) => polled.batches().for_each(|batch| self.add(batch)),
                Err(PollError::NothingToPoll) => sleep(FETCH_WAIT).await,
                Err(PollError::Refused { partition, code: ErrorCode::TopicAuthorizationFailed }) => {
                    self.forbid(&partition.topic);
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot read the cut topics; retrying");
                    sleep(BACKOFF).await;
                }
            }
        }
    }

    fn add(&self, batch: &ConsumedBatch) {
        for record in batch.records().flatten() {
            let Some(cut) = record.value.and_then(Cut::decode) else {
                tracing::warn!(topic = %batch.topic(), offset = record.offset, "ignoring a record that is not a known kind of cut");
                continue;
            };
            let is_concerned = |subscription: &Arc<CutSubscription>| {
                subscription.topics.iter().any(|topic| cut.topics.contains_key(&**topic))
            };
            let concerned: Vec<_> = self.subscribers().into_iter().filter(is_concerned).collect();
            self.history.write().add(batch.topic(), record.timestamp, cut);
            notify(&concerned);
        }
    }

    fn subscribers(&self) -> Vec<Arc<CutSubscription>> {
        let mut subscriptions = self.subscriptions.lock();
        subscriptions.retain(|subscription| subscription.strong_count() > 0);
        subscriptions.iter().filter_map(Weak::upgrade).collect()
    }

    /// Stops reading a cut topic until the next retry.
    fn forbid(&self, cut_topic: &Arc<str>) {
        tracing::warn!(topic = %cut_topic, "the cuts in a topic are ignored, because reading it is not allowed");
        self.forbidden.lock().insert(Arc::clone(cut_topic));
        let mut assignment = self.consumer.assignment();
        assignment.retain(|partition| partition.topic != *cut_topic);
        if let Err(error) = self.consumer.assign(assignment) {
            tracing::debug!(%error, "cannot stop reading a cut topic");
        }
        self.history.write().remove(cut_topic);
        self.sync_requested.notify_one();
    }

    async fn serve_syncs(&self) {
        let mut topic_ids = BTreeMap::new();
        let mut pause = BACKOFF;
        loop {
            let requested = self.syncs.lock().requested;
            let known_ids = topic_ids.clone();
            let error = self.sync(&mut topic_ids).await.err().map(|error| error.to_string());
            if let Some(error) = error {
                tracing::debug!(error, "cannot read the cut topics to their ends; retrying");
                self.syncs.lock().error = Some(error);
                sleep(BACKOFF).await;
                continue;
            }
            self.syncs.lock().error = None;
            let was_requested = std::mem::replace(&mut self.syncs.lock().completed, requested) < requested;
            if was_requested || topic_ids != known_ids {
                notify(&self.subscribers());
            }
            // A publisher that is starting creates its cut topic soon, and one that has failed may never do so.
            let is_lacking = self.lacks_expected_topic(&topic_ids);
            pause = if is_lacking && was_requested {
                BACKOFF
            } else if is_lacking {
                pause * 2
            } else {
                DISCOVERY_INTERVAL
            };
            pause = pause.min(DISCOVERY_INTERVAL);
            tokio::select! {
                () = self.sync_requested.notified() => {}
                () = sleep(pause) => {}
            }
        }
    }

    /// Lets the next sync try the forbidden topics again, at regular intervals.
    async fn retry_forbidden(&self) {
        loop {
            sleep(DISCOVERY_INTERVAL).await;
            self.forbidden.lock().clear();
        }
    }

    fn lacks_expected_topic(&self, topic_ids: &BTreeMap<Arc<str>, String>) -> bool {
        let is_lacking =
            |name: &Arc<str>| !topic_ids.contains_key(name) && !self.forbidden.lock().contains(name);
        self.history.read().expected.values().any(is_lacking)
    }

    /// Finds the cut topics, and waits until they are read to their ends. `topic_ids` has those that are being read.
    async fn sync(&self, topic_ids: &mut BTreeMap<Arc<str>, String>) -> Result<(), Box<dyn Error>> {
        let mut listed = self.admin.list_topics().await?;
        listed.retain(|topic| is_cut_topic(&topic.name) && !self.forbidden.lock().contains(&topic.name));
        let current: BTreeMap<Arc<str>, String> =
            listed.into_iter().map(|topic| (topic.name, topic.id.to_string())).collect();
        for (deleted, _) in topic_ids.extract_if(.., |name, id| current.get(name) != Some(id)) {
            self.history.write().remove(&deleted);
        }
        let partitions: Vec<TopicPartition> =
            current.keys().map(|name| TopicPartition::new(Arc::clone(name), 0)).collect();
        let ends = self.end_offsets(&partitions).await?;
        self.consumer.assign(partitions)?;
        for (partition, end) in &ends {
            if topic_ids.insert(Arc::clone(&partition.topic), current[&partition.topic].clone()).is_none() {
                self.consumer.seek(partition, (end - TAIL_OFFSETS).max(0))?;
            }
        }
        let is_read = |partition: &TopicPartition, end: i64| {
            self.consumer.known_position(partition).is_some_and(|position| position >= end)
                || self.forbidden.lock().contains(&partition.topic)
        };
        for _ in 0..MAX_CHECKS {
            if ends.iter().all(|(partition, end)| is_read(partition, *end)) {
                return Ok(());
            }
            sleep(CHECK_INTERVAL).await;
        }
        Err("a cut topic was not read to its end in time".into())
    }

    /// Looks up the ends for a limited time, because the lookup would keep waiting for a topic that was deleted.
    async fn end_offsets(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, Box<dyn Error>> {
        if partitions.is_empty() {
            return Ok(BTreeMap::new());
        }
        tokio::select! {
            ends = self.consumer.end_offsets(partitions) => Ok(ends?),
            () = sleep(CHECK_INTERVAL * MAX_CHECKS * 2) => Err("the leader of a cut topic does not respond".into()),
        }
    }
}

fn notify(subscriptions: &[Arc<CutSubscription>]) {
    for subscription in subscriptions {
        subscription.renew();
        (subscription.wake)();
    }
}
