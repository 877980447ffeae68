//! Commits offsets sequentially, so that an older commit never overwrites a newer one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tokio::sync::{mpsc, oneshot};

use super::errors::CommitError;
use super::handle::Consumer;
use super::membership::Membership;
use super::state::{ConsumerCore, SubscriptionMode};
use crate::cluster::{CoordinatorError, CoordinatorLink};
use crate::committed::{self, CommitIdentity};
use crate::network;
use crate::{OffsetAndMetadata, TopicPartition};

/// Capacity of the commit queue.
pub(super) const COMMIT_QUEUE: usize = 1_024;

/// Offsets to commit: the next offset to read in each partition.
pub(super) type Offsets = BTreeMap<TopicPartition, OffsetAndMetadata>;

/// A queued commit.
pub(super) struct CommitJob {
    offsets: Offsets,
    /// The member's identity when the commit was requested, so that it cannot apply to a later generation.
    identity: Option<CommitIdentity>,
    /// How long to retry. Zero means a single attempt.
    timeout: Duration,
    done: Box<dyn FnOnce(Result<(), CommitError>) + Send>,
}

/// Executes queued commits until the consumer is closed.
pub(super) async fn run(shared: Arc<ConsumerCore>, mut jobs: mpsc::Receiver<CommitJob>) {
    while let Some(CommitJob { offsets, identity, timeout, done }) = jobs.recv().await {
        done(commit(&shared, offsets, identity.as_ref(), timeout).await);
        if shared.is_closed() && jobs.is_empty() {
            return;
        }
    }
}

async fn commit(
    shared: &ConsumerCore,
    mut offsets: Offsets,
    identity: Option<&CommitIdentity>,
    timeout: Duration,
) -> Result<(), CommitError> {
    let Some(group) = &shared.group else {
        return Err(CommitError::NoGroup);
    };
    if offsets.is_empty() {
        return Ok(());
    }
    let Some(identity) = identity else {
        // The coordinator would reject it too, because other members may have committed later offsets.
        let group_id = group.key.clone();
        let code = ErrorCode::UnknownMemberId;
        return Err(CommitError::Fenced { group_id, code });
    };
    let started = network::now().monotonic;
    let backoff = shared.cluster.retry_backoff();
    let mut random = network::random();
    let mut failures = 0;
    while !offsets.is_empty() {
        let error = match try_commit(group, identity, &offsets).await {
            Ok(()) => return Ok(()),
            Err(CommitFailure::Permanent(error)) => return Err(error),
            Err(CommitFailure::Retriable(last)) => last,
            Err(CommitFailure::UnknownTopic(topic)) if is_gone(shared, &topic) => {
                offsets.retain(|partition, _| partition.topic != topic);
                continue;
            }
            Err(CommitFailure::UnknownTopic(_)) => {
                shared.cluster.request_refresh();
                ErrorCode::UnknownTopicOrPartition.name().to_owned()
            }
        };
        failures += 1;
        let delay = backoff.delay(failures, &mut random);
        if network::now().monotonic.saturating_sub(started) + delay >= timeout {
            return Err(CommitError::Timeout { timeout, last: error });
        }
        tokio::time::sleep(delay).await;
    }
    Ok(())
}

/// Whether a topic has dropped out of a pattern subscription, so that its offsets can be skipped.
fn is_gone(shared: &ConsumerCore, topic: &str) -> bool {
    let state = shared.state.lock();
    let reads_others = |member: &Membership| !member.topics().contains(topic);
    matches!(state.subscription, SubscriptionMode::Pattern { .. })
        && state.membership.as_ref().is_some_and(reads_others)
}

/// The failure of one attempt to commit.
enum CommitFailure {
    Retriable(String),
    /// The topic was deleted, or is not yet in the coordinator's metadata.
    UnknownTopic(Arc<str>),
    Permanent(CommitError),
}

async fn try_commit(
    group: &CoordinatorLink,
    identity: &CommitIdentity,
    offsets: &Offsets,
) -> Result<(), CommitFailure> {
    let call = group.ordinary(committed::OFFSET_COMMIT_LIMIT);
    let answer = group.call(call, |_| committed::offset_commit_request(identity, offsets)).await;
    let answer = match answer {
        Ok(answer) => answer,
        Err(error) if error.is_retriable() => return Err(CommitFailure::Retriable(error.to_string())),
        Err(CoordinatorError::Call(source)) => {
            return Err(CommitFailure::Permanent(CommitError::Call { source }));
        }
        Err(error) => return Err(CommitFailure::Retriable(error.to_string())),
    };
    let group_id = || group.key.clone();
    for (partition, code) in committed::commit_results(answer) {
        group.notice(code);
        match code {
            ErrorCode::None => {}
            ErrorCode::RebalanceInProgress => {
                return Err(CommitFailure::Permanent(CommitError::Rebalancing { group_id: group_id() }));
            }
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::FencedInstanceId => {
                return Err(CommitFailure::Permanent(CommitError::Fenced { group_id: group_id(), code }));
            }
            ErrorCode::UnknownTopicOrPartition => return Err(CommitFailure::UnknownTopic(partition.topic)),
            code if code.is_retriable() => return Err(CommitFailure::Retriable(code.name().to_owned())),
            code => return Err(CommitFailure::Permanent(CommitError::Refused { partition, code })),
        }
    }
    Ok(())
}

impl ConsumerCore {
    /// Creates a commit with the consumer's current identity, which is `None` if it is subscribed but not a
    /// member.
    fn commit_job(
        &self,
        offsets: Offsets,
        timeout: Duration,
        done: Box<dyn FnOnce(Result<(), CommitError>) + Send>,
    ) -> CommitJob {
        let group_id = self.config.group_id.clone().unwrap_or_default();
        let state = self.state.lock();
        let identity = match &state.membership {
            None => Some(CommitIdentity::outside_group(&group_id)),
            Some(member) => member.identity().map(|identity| CommitIdentity {
                group_id,
                generation_id: identity.generation,
                member_id: identity.member_id.clone(),
                group_instance_id: self.config.group_instance_id.clone(),
            }),
        };
        CommitJob { offsets, identity, timeout, done }
    }

    /// Wakes the commit task, so that it notices that the consumer is closed.
    pub(super) fn end_commits(&self) {
        let nothing = self.commit_job(Offsets::new(), Duration::ZERO, Box::new(drop));
        // If the queue is full, the queued commits wake it.
        drop(self.commits.try_send(nothing));
    }

    /// Queues a commit and waits for its result.
    pub(super) async fn commit_and_wait(
        &self,
        offsets: Offsets,
        timeout: Duration,
    ) -> Result<(), CommitError> {
        if self.group.is_none() {
            return Err(CommitError::NoGroup);
        }
        let (answer, answered) = oneshot::channel();
        let done = Box::new(move |result| drop(answer.send(result)));
        let late = |last: &str| CommitError::Timeout { timeout, last: last.to_owned() };
        self.commits
            .send(self.commit_job(offsets, timeout, done))
            .await
            .map_err(|_| late("the consumer is closed"))?;
        answered.await.unwrap_or_else(|_| Err(late("the consumer is closed")))
    }

    /// Commits the polled offsets if `enable.auto.commit` is set and the interval has elapsed.
    pub(super) fn auto_commit(&self, now: Duration) {
        if !self.config.enable_auto_commit || self.group.is_none() {
            return;
        }
        let offsets = {
            let mut state = self.state.lock();
            if now < state.next_auto_commit {
                return;
            }
            state.next_auto_commit = now + self.config.auto_commit_interval;
            state.fetcher.consumed()
        };
        let done = Box::new(|result: Result<(), CommitError>| {
            if let Err(error) = result {
                tracing::warn!(%error, "auto-commit failed; the next one includes its offsets");
            }
        });
        // If the queue is full, skip this commit; the next auto-commit includes its offsets.
        drop(self.commits.try_send(self.commit_job(offsets, Duration::ZERO, done)));
    }
}

impl Consumer {
    /// Commits `offsets`, or the current positions if it is `None`, and waits up to `default.api.timeout.ms`.
    /// Offsets of a deleted topic that a pattern had matched are skipped.
    ///
    /// # Errors
    /// [`CommitError`]. After [`CommitError::Rebalancing`], poll and then commit the partitions that are
    /// still assigned.
    pub async fn commit_sync(&self, offsets: Option<Offsets>) -> Result<(), CommitError> {
        let offsets = offsets.unwrap_or_else(|| self.shared.state.lock().fetcher.consumed());
        network::within(self.shared.commit_and_wait(offsets, self.shared.config.api_timeout)).await
    }

    /// Commits `offsets`, or the current positions if it is `None`, without waiting. Commits are executed in
    /// order.
    ///
    /// `done` runs on a network thread and must not block. A failed commit is not retried.
    pub fn commit_async(
        &self,
        offsets: Option<Offsets>,
        done: impl FnOnce(Result<(), CommitError>) + Send + 'static,
    ) {
        let offsets = offsets.unwrap_or_else(|| self.shared.state.lock().fetcher.consumed());
        let job = self.shared.commit_job(offsets, Duration::ZERO, Box::new(done));
        if let Err(refused) = self.shared.commits.try_send(job) {
            let last = "too many commits are queued for the coordinator".to_owned();
            let (mpsc::error::TrySendError::Full(job) | mpsc::error::TrySendError::Closed(job)) = refused;
            (job.done)(Err(CommitError::Timeout { timeout: Duration::ZERO, last }));
        }
    }
}
