//! The client and request details that every handler gets, and the permission checks that the handlers share.

use std::net::SocketAddr;
use std::sync::Arc;

use tidemill_access::{AclOperation, CLUSTER_NAME, Identity, Permissions, ResourceType};
use tidemill_protocol::ErrorCode;

use super::call::Call;
use super::throttle::MuteDeadline;
use crate::broker_state::{BrokerState, Endpoint};

/// Connection and request details passed to a handler.
#[derive(Debug, Clone)]
pub(crate) struct RequestContext {
    pub(crate) peer: SocketAddr,
    pub(crate) endpoint: Endpoint,
    pub(crate) client_id: Option<Arc<str>>,
    pub(crate) version: i16,
    /// The client's permissions when the request started.
    pub(crate) permissions: Permissions,
    pub(crate) mute: MuteDeadline,
}

impl RequestContext {
    /// Creates the context of a new, anonymous connection.
    pub(crate) fn new(peer: SocketAddr, endpoint: Endpoint) -> Self {
        let permissions = Permissions::unrestricted(Identity::anonymous(peer.ip()));
        Self { peer, endpoint, client_id: None, version: 0, permissions, mute: MuteDeadline::default() }
    }

    /// Records the authenticated user. The permissions are looked up when a request begins.
    pub(crate) fn set_user(&mut self, user: &str) {
        self.permissions = Permissions::unrestricted(Identity::new(user, self.peer.ip()));
    }

    /// Moves on to the next request, with the current ACLs.
    pub(super) fn begin(&mut self, broker: &BrokerState, call: &Call) {
        self.version = call.version;
        if self.client_id.as_deref() != call.client_id() {
            self.client_id = call.client_id().map(Arc::from);
        }
        self.update_permissions(broker);
    }

    pub(super) fn update_permissions(&mut self, broker: &BrokerState) {
        if let Some(policy) = &broker.policy {
            let acls = Arc::clone(&broker.metadata.image().security().acls);
            self.permissions = policy.permissions(self.permissions.identity().clone(), acls);
        }
    }

    pub(super) fn authorize_topic(&self, operation: AclOperation, name: &str) -> Result<(), ErrorCode> {
        let checked = self.permissions.check(operation, ResourceType::Topic, name);
        checked.map_err(|_| ErrorCode::TopicAuthorizationFailed)
    }

    pub(super) fn authorize_group(&self, operation: AclOperation, id: &str) -> Result<(), ErrorCode> {
        let checked = self.permissions.check(operation, ResourceType::Group, id);
        checked.map_err(|_| ErrorCode::GroupAuthorizationFailed)
    }

    pub(super) fn authorize_transaction(&self, operation: AclOperation, id: &str) -> Result<(), ErrorCode> {
        let checked = self.permissions.check(operation, ResourceType::TransactionalId, id);
        checked.map_err(|_| ErrorCode::TransactionalIdAuthorizationFailed)
    }

    pub(super) fn authorize_cluster(&self, operation: AclOperation) -> Result<(), ErrorCode> {
        let checked = self.permissions.check(operation, ResourceType::Cluster, CLUSTER_NAME);
        checked.map_err(|_| ErrorCode::ClusterAuthorizationFailed)
    }

    /// Authorizes an operation on a topic that the same operation on the cluster also grants.
    pub(super) fn authorize_cluster_or_topic(
        &self,
        operation: AclOperation,
        name: &str,
    ) -> Result<(), ErrorCode> {
        if self.cluster_allows(operation) { Ok(()) } else { self.authorize_topic(operation, name) }
    }

    /// Tests one of several ways to be authorized, without logging a denial.
    pub(super) fn cluster_allows(&self, operation: AclOperation) -> bool {
        self.permissions.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Returns whether a resource may appear in a listing.
    pub(super) fn may_describe(&self, resource_type: ResourceType, name: &str) -> bool {
        self.permissions.allows(AclOperation::Describe, resource_type, name)
    }

    /// Returns the bit set of allowed cluster operations, which is empty without Describe.
    pub(super) fn cluster_operations(&self) -> i32 {
        match self.cluster_allows(AclOperation::Describe) {
            true => self.permissions.authorized_operations(ResourceType::Cluster, CLUSTER_NAME),
            false => 0,
        }
    }
}
