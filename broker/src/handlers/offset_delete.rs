//! OffsetDelete: delegates to the group coordinator (`group::api::offset_delete`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};

use super::RequestContext;
use super::group_access::{AuthorizedGroups, AuthorizedTopics};
use crate::broker_state::BrokerState;
use crate::group::api::offset_delete;

pub(super) use crate::group::api::offset_delete::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: OffsetDeleteRequest,
) -> OffsetDeleteResponse {
    let topics = AuthorizedTopics::new(broker, context, AclOperation::Read);
    offset_delete::handle(&AuthorizedGroups::new(broker, context, AclOperation::Delete), &topics, request)
        .await
}
