//! OffsetCommit: delegates to the group coordinator (`group::api::offset_commit`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitResponse};

use super::RequestContext;
use super::group_access::AuthorizedTopics;
use crate::broker_state::BrokerState;
use crate::coordinators;
use crate::group::api::find_coordinator::CoordinatorKind;
use crate::group::api::offset_commit;

pub(super) use crate::group::api::offset_commit::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: OffsetCommitRequest,
) -> OffsetCommitResponse {
    let allowed = context.authorize_group(AclOperation::Read, &request.group_id);
    let topics = AuthorizedTopics::new(broker, context, AclOperation::Read).within(allowed);
    coordinators::await_topic(broker, CoordinatorKind::Group).await;
    offset_commit::handle(&broker.groups, &topics, request, context.version).await
}
