//! Finds and caches the coordinator of a group or transactional id, and rediscovers it when it moves.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use tidemill_protocol::{ErrorCode, Request};

use super::{Cluster, Lane};
use crate::connection::{CallError, Channel};

/// The coordinator type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CoordinatorOf {
    /// A group, by its `group.id`.
    Group,
    /// A producer's transactions, by its `transactional.id` (KIP-98).
    Transactions,
}

/// A group or transactional id, and its cached coordinator.
#[derive(Debug)]
pub(crate) struct CoordinatorLink {
    /// `group.id` or `transactional.id`.
    pub(crate) key: String,
    of: CoordinatorOf,
    cluster: Cluster,
    node: Mutex<Option<i32>>,
}

/// The failure of a request to a coordinator.
#[derive(Debug, Clone)]
pub(crate) enum CoordinatorError {
    /// No coordinator is currently available.
    Unavailable { reason: String },
    /// FindCoordinator failed with a non-retriable error.
    Refused(ErrorCode),
    /// The request failed without a valid response.
    Call(CallError),
}

impl std::fmt::Display for CoordinatorError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unavailable { reason } => write!(f, "the coordinator is not available: {reason}"),
            Self::Refused(code) => write!(f, "cannot find the coordinator: {}", code.name()),
            Self::Call(error) => error.fmt(f),
        }
    }
}

impl CoordinatorError {
    /// Whether a retry can succeed.
    pub(crate) fn is_retriable(&self) -> bool {
        match self {
            Self::Unavailable { .. } => true,
            Self::Refused(_) => false,
            Self::Call(error) => error.is_retriable(),
        }
    }
}

/// Options of a request to the coordinator.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CoordinatorCall {
    /// Highest request version to use.
    pub(crate) limit: i16,
    /// Timeout of the response.
    pub(crate) timeout: Duration,
    /// The connection to use. A request that waits for other members must not block the control lane.
    pub(crate) lane: Lane,
}

impl CoordinatorLink {
    /// Creates a link for the group or transactional id `key`.
    pub(crate) fn new(of: CoordinatorOf, key: String, cluster: Cluster) -> Self {
        Self { key, of, cluster, node: Mutex::new(None) }
    }

    /// Returns the options for a short request.
    pub(crate) fn ordinary(&self, limit: i16) -> CoordinatorCall {
        CoordinatorCall { limit, timeout: self.cluster.request_timeout(), lane: Lane::Control }
    }

    /// Calls the coordinator, finding it first if it is not known.
    pub(crate) async fn call<R: Request>(
        &self,
        call: CoordinatorCall,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, CoordinatorError> {
        let node = self.find().await?;
        let channel = self.noticing(self.cluster.lend(node, call.lane).await)?;
        let called = async {
            let version = channel.version::<R>(call.limit)?;
            channel.call(&build(version), version, call.timeout).await
        };
        let called = self.noticing(self.cluster.while_registered(node, called).await)?;
        self.cluster.give_back(call.lane, channel);
        Ok(called)
    }

    /// Returns a connection to the coordinator, finding it first if it is not known.
    pub(crate) async fn channel(&self, lane: Lane) -> Result<Arc<Channel>, CoordinatorError> {
        let node = self.find().await?;
        self.noticing(self.cluster.channel(node, lane).await)
    }

    fn noticing<T>(&self, result: Result<T, CallError>) -> Result<T, CoordinatorError> {
        if result.as_ref().is_err_and(CallError::is_retriable) {
            self.forget();
        }
        result.map_err(CoordinatorError::Call)
    }

    /// Discards the cached coordinator if `code` indicates that it has moved.
    pub(crate) fn notice(&self, code: ErrorCode) {
        if matches!(code, ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) {
            self.forget();
        }
    }

    /// Discards the cached coordinator.
    pub(crate) fn forget(&self) {
        *self.node.lock() = None;
    }

    async fn find(&self) -> Result<i32, CoordinatorError> {
        if let Some(node) = *self.node.lock() {
            return Ok(node);
        }
        let build = |version| find_coordinator(self.of, &self.key, version);
        let answer = self.cluster.call_any(build).await.map_err(CoordinatorError::Call)?;
        let (code, node) = first_row(&answer);
        match code {
            ErrorCode::None => {}
            code if code.is_retriable() => {
                return Err(CoordinatorError::Unavailable { reason: code.name().to_owned() });
            }
            code => return Err(CoordinatorError::Refused(code)),
        }
        if !self.cluster.metadata().brokers.contains_key(&node) {
            let number = self.cluster.request_refresh();
            let timeout = self.cluster.request_timeout();
            if tokio::time::timeout(timeout, self.cluster.refreshed(number)).await.is_err() {
                return Err(CoordinatorError::Unavailable {
                    reason: format!("broker {node} is not in the cluster metadata"),
                });
            }
        }
        tracing::debug!(of = ?self.of, key = %self.key, node, "found the coordinator");
        *self.node.lock() = Some(node);
        Ok(node)
    }
}

fn first_row(answer: &FindCoordinatorResponse) -> (ErrorCode, i32) {
    match answer.coordinators.first() {
        Some(row) => (ErrorCode::from_code(row.error_code), row.node_id),
        None => (ErrorCode::from_code(answer.error_code), answer.node_id),
    }
}

/// Builds the FindCoordinator request for the group or transactional id `key`.
pub(crate) fn find_coordinator(of: CoordinatorOf, key: &str, version: i16) -> FindCoordinatorRequest {
    let batched = version >= 4;
    FindCoordinatorRequest {
        key: if batched { String::new() } else { key.to_owned() },
        key_type: match of {
            CoordinatorOf::Group => 0,
            CoordinatorOf::Transactions => 1,
        },
        coordinator_keys: if batched { vec![key.to_owned()] } else { Vec::new() },
    }
}
