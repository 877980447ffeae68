//! Applies a client's permissions to the group APIs, which see only a coordinator and a view of the topics.

use std::sync::Arc;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::{ErrorCode, Uuid};

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::catalog::image::MetadataImage;
use crate::coordinators;
use crate::group::api::coordinator::Coordinator;
use crate::group::api::find_coordinator::CoordinatorKind;
use crate::group::api::topics::TopicView;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// A coordinator that rejects requests for groups on which the client lacks an operation.
pub(super) struct AuthorizedGroups<'a> {
    broker: &'a BrokerState,
    context: &'a RequestContext,
    operation: AclOperation,
}

/// A view that rejects topics on which the client lacks an operation.
pub(super) struct AuthorizedTopics<'a> {
    image: Arc<MetadataImage>,
    context: &'a RequestContext,
    operation: AclOperation,
    request: Result<(), ErrorCode>,
}

impl<'a> AuthorizedGroups<'a> {
    pub(super) fn new(broker: &'a BrokerState, context: &'a RequestContext, operation: AclOperation) -> Self {
        Self { broker, context, operation }
    }
}

impl Coordinator for AuthorizedGroups<'_> {
    async fn ask(&self, group_id: &str, request: GroupRequest) -> Result<Reply, ErrorCode> {
        self.context.authorize_group(self.operation, group_id)?;
        coordinators::await_topic(self.broker, CoordinatorKind::Group).await;
        self.broker.groups.ask_with_image(group_id, request, self.broker.metadata.image()).await
    }

    async fn ask_all(&self, request: GroupRequest) -> Vec<Result<Reply, ErrorCode>> {
        let mut replies = self.broker.groups.ask_all(request).await;
        if !self.context.cluster_allows(self.operation) {
            for reply in &mut replies {
                if let Ok(Reply::List(groups)) = reply {
                    let permissions = &self.context.permissions;
                    groups.retain(|group| {
                        permissions.allows(self.operation, ResourceType::Group, &group.group_id)
                    });
                }
            }
        }
        replies
    }
}

impl<'a> AuthorizedTopics<'a> {
    pub(super) fn new(broker: &BrokerState, context: &'a RequestContext, operation: AclOperation) -> Self {
        Self { image: broker.metadata.image(), context, operation, request: Ok(()) }
    }

    /// Rejects every topic if the request as a whole is not authorized.
    pub(super) fn within(self, request: Result<(), ErrorCode>) -> Self {
        Self { request, ..self }
    }
}

impl TopicView for AuthorizedTopics<'_> {
    fn id_of(&self, name: &str) -> Option<Uuid> {
        self.image.id_of(name)
    }

    fn name_of(&self, id: Uuid) -> Option<String> {
        self.image.name_of(id)
    }

    fn has_partition(&self, name: &str, index: i32) -> bool {
        self.image.has_partition(name, index)
    }

    fn authorize(&self, name: Option<&str>) -> Result<(), ErrorCode> {
        self.request?;
        name.map_or(Ok(()), |name| self.context.authorize_topic(self.operation, name))
    }

    fn is_listed(&self, name: &str) -> bool {
        self.context.permissions.allows(self.operation, ResourceType::Topic, name)
    }
}
