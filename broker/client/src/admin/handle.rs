//! The admin client, and the routing of its requests to any broker, the controller, a coordinator or a
//! partition leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use tidemill_protocol::messages::find_coordinator::FindCoordinatorResponse;
use tidemill_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use tidemill_protocol::{ErrorCode, Request};

use super::retry::Retry;
use super::{AdminError, BlockingAdmin};
use crate::TopicPartition;
use crate::cluster::{Cluster, CoordinatorOf, Metadata, PartitionMetadata, TopicMetadata, find_coordinator};
use crate::config::{AdminConfig, ConfigError};
use crate::connection::CallError;

/// Time between two checks that a broker has applied a change.
const PROPAGATION_POLL: Duration = Duration::from_millis(20);

/// The per-item results of an admin call.
pub type ItemResults<K, T> = Vec<(K, Result<T, AdminError>)>;

/// The group or transactional id whose coordinator receives a request.
#[derive(Clone, Copy)]
pub(super) enum CoordinatorKey<'a> {
    Group(&'a str),
    TransactionalId(&'a str),
}

/// A Kafka admin client. Clones share connections.
#[derive(Debug, Clone)]
pub struct Admin {
    pub(super) cluster: Cluster,
    config: AdminConfig,
}

impl Admin {
    /// Creates an admin client. Connections are opened on demand.
    ///
    /// # Errors
    /// [`ConfigError`] if the configuration is invalid or the network threads cannot be started.
    pub fn connect(config: AdminConfig) -> Result<Self, ConfigError> {
        for warning in &config.warnings {
            tidemill_config::warn(warning);
        }
        let cluster = Cluster::start(config.connection.clone(), false)?;
        Ok(Self { cluster, config })
    }

    /// Returns a blocking wrapper that shares this client.
    #[must_use]
    pub fn blocking(&self) -> BlockingAdmin {
        BlockingAdmin::new(self.clone())
    }

    pub(super) fn retry(&self, subject: &str) -> Retry {
        Retry::new(subject, self.config.api_timeout, self.cluster.retry_backoff())
    }

    /// The `timeout_ms` field of requests that change something.
    pub(super) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.cluster.request_timeout().as_millis()).unwrap_or(i32::MAX)
    }

    /// Sends a read-only request to any broker, with retries.
    pub(super) async fn request_any<R: Request>(
        &self,
        subject: &str,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, AdminError> {
        let mut retry = self.retry(subject);
        loop {
            match self.cluster.call_any(&build).await {
                Ok(answer) => return Ok(answer),
                Err(error) => retry.after(call_error(subject, error)).await?,
            }
        }
    }

    /// Sends a request to one broker, and retries while the broker is unreachable or its coordinator is
    /// loading.
    pub(super) async fn request_node<R: Request>(
        &self,
        subject: &str,
        node: i32,
        build: impl Fn(i16) -> R,
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, AdminError> {
        let mut retry = self.retry(subject);
        loop {
            self.ensure_node_known(node).await;
            let error = match self.cluster.call_node(node, &build).await {
                Ok(answer) => match ErrorCode::from_code(code_of(&answer)) {
                    code if is_busy(code) => {
                        AdminError::Refused { subject: subject.to_owned(), code, message: None }
                    }
                    _ => return Ok(answer),
                },
                Err(error) => call_error(subject, error),
            };
            retry.after(error).await?;
        }
    }

    /// Sends a change to `node`, or else to the controller, until the response is not NOT_CONTROLLER.
    ///
    /// In a ZooKeeper cluster only the controller accepts changes to topics. A KRaft cluster names a broker that forwards them.
    pub(super) async fn send_change<R: Request>(
        &self,
        subject: &str,
        node: Option<i32>,
        build: impl Fn(i16) -> R,
        first_code: impl Fn(&R::Response) -> Option<i16>,
    ) -> Result<R::Response, AdminError> {
        let mut retry = self.retry(subject);
        loop {
            let node = match node {
                Some(node) => node,
                None => self.request_any(subject, |_| metadata_request(&[])).await?.controller_id,
            };
            self.ensure_node_known(node).await;
            let code = ErrorCode::NotController;
            let error = match self.cluster.call_node(node, &build).await {
                Ok(answer) if first_code(&answer) != Some(code.code()) => return Ok(answer),
                Ok(_) => AdminError::Refused { subject: subject.to_owned(), code, message: None },
                Err(error) => call_error(subject, error),
            };
            retry.after(error).await?;
        }
    }

    /// Waits at most `timeout` until every reachable broker reports each of `topics` in a state that `is_applied` accepts.
    ///
    /// Brokers learn of a change after the controller has acknowledged it, and the caller's next request may go to any of them.
    pub(super) async fn await_propagation(
        &self,
        topics: &[&str],
        timeout: Duration,
        is_applied: impl Fn(&str, Option<&TopicMetadata>) -> bool,
    ) {
        if topics.is_empty() {
            return;
        }
        let on_broker = |node: i32| {
            let is_applied = &is_applied;
            async move {
                while let Ok(answer) = self.cluster.call_node(node, |_| metadata_request(topics)).await {
                    let view = Metadata::from_response(answer);
                    let found = |name: &str| view.topics.get(name).filter(|topic| topic.error.is_none());
                    if topics.iter().all(|name| is_applied(name, found(name))) {
                        return;
                    }
                    tokio::time::sleep(PROPAGATION_POLL).await;
                }
            }
        };
        let on_all = join_all(self.cluster.metadata().brokers.keys().copied().map(on_broker));
        if tokio::time::timeout(timeout, on_all).await.is_err() {
            tracing::debug!(?topics, "a change has not reached every broker yet");
        }
    }

    /// Sends a request to the coordinator of `group`, and retries while the coordinator is moving or loading.
    pub(super) async fn request_coordinator<R: Request>(
        &self,
        group: &str,
        build: impl Fn(i16) -> R,
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, AdminError> {
        self.request_coordinator_of(CoordinatorKey::Group(group), i16::MAX, build, code_of).await
    }

    /// Like [`Admin::request_coordinator`], for a group or a transactional id, with a request version of at most
    /// `limit`.
    pub(super) async fn request_coordinator_of<R: Request>(
        &self,
        key: CoordinatorKey<'_>,
        limit: i16,
        build: impl Fn(i16) -> R,
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, AdminError> {
        let subject = match key {
            CoordinatorKey::Group(group) => format!("group {group}"),
            CoordinatorKey::TransactionalId(id) => format!("transactional id {id}"),
        };
        let mut retry = self.retry(&subject);
        loop {
            let error = match self.try_coordinator(&subject, key, limit, &build).await {
                Ok(answer) => match ErrorCode::from_code(code_of(&answer)) {
                    code if is_busy(code) => {
                        AdminError::Refused { subject: subject.clone(), code, message: None }
                    }
                    _ => return Ok(answer),
                },
                Err(error) => error,
            };
            retry.after(error).await?;
        }
    }

    async fn try_coordinator<R: Request>(
        &self,
        subject: &str,
        key: CoordinatorKey<'_>,
        limit: i16,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, AdminError> {
        let build_find = |version| match key {
            CoordinatorKey::Group(group) => find_coordinator(CoordinatorOf::Group, group, version),
            CoordinatorKey::TransactionalId(id) => find_coordinator(CoordinatorOf::Transactions, id, version),
        };
        let found = self.cluster.call_any(build_find).await;
        let node = coordinator_node(subject, found.map_err(|error| call_error(subject, error))?)?;
        self.ensure_node_known(node).await;
        self.cluster.call_node_up_to(node, limit, build).await.map_err(|error| call_error(subject, error))
    }

    /// Refreshes the metadata if `node` is not in it.
    pub(super) async fn ensure_node_known(&self, node: i32) {
        if !self.cluster.metadata().brokers.contains_key(&node) {
            let number = self.cluster.request_refresh();
            // After a timeout, the following call fails and is retried.
            drop(tokio::time::timeout(self.cluster.request_timeout(), self.cluster.refreshed(number)).await);
        }
    }

    /// Groups partitions by leader. It sends its own Metadata request, so concurrent calls for other topics
    /// do not interfere.
    pub(super) async fn by_leader(
        &self,
        partitions: &[TopicPartition],
    ) -> (BTreeMap<i32, Vec<TopicPartition>>, ItemResults<TopicPartition, ()>) {
        let topics: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let request = metadata_request(&Vec::from_iter(topics));
        let view = self.cluster.call_any(|_| request.clone()).await.map(Metadata::from_response);
        let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        let mut unknown = Vec::new();
        for partition in partitions {
            let subject = partition.to_string();
            let refused = |code| AdminError::Refused { subject: subject.clone(), code, message: None };
            let found = view.as_ref().map(|view| view.partition(&partition.topic, partition.partition));
            let error = match found {
                Ok(Some(PartitionMetadata { leader: Some(leader), .. })) => {
                    by_leader.entry(*leader).or_default().push(partition.clone());
                    continue;
                }
                Ok(Some(_)) => refused(ErrorCode::LeaderNotAvailable),
                Ok(None) => refused(ErrorCode::UnknownTopicOrPartition),
                Err(error) => call_error(&subject, error.clone()),
            };
            unknown.push((partition.clone(), Err(error)));
        }
        for leader in by_leader.keys() {
            self.ensure_node_known(*leader).await;
        }
        (by_leader, unknown)
    }
}

/// Builds a request for the brokers and these topics, without creating them.
pub(super) fn metadata_request(topics: &[&str]) -> MetadataRequest {
    let named = |name: &&str| MetadataRequestTopic {
        name: Some((*name).to_owned()),
        ..MetadataRequestTopic::default()
    };
    MetadataRequest {
        topics: Some(topics.iter().map(named).collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    }
}

/// Wraps a transport error with the subject of the call.
pub(super) fn call_error(subject: &str, source: CallError) -> AdminError {
    AdminError::Call { subject: subject.to_owned(), source }
}

fn coordinator_node(subject: &str, answer: FindCoordinatorResponse) -> Result<i32, AdminError> {
    let (code, node, message) = match answer.coordinators.into_iter().next() {
        Some(found) => (found.error_code, found.node_id, found.error_message),
        None => (answer.error_code, answer.node_id, answer.error_message),
    };
    AdminError::check(subject, code, message)?;
    Ok(node)
}

/// Whether the coordinator is moving, loading, or still completing a transaction of the same id.
fn is_busy(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::ConcurrentTransactions
    )
}
