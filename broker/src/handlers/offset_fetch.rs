//! OffsetFetch: delegates to the group coordinator (`group::api::offset_fetch`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchResponse};

use super::RequestContext;
use super::group_access::{AuthorizedGroups, AuthorizedTopics};
use crate::broker_state::BrokerState;
use crate::group::api::offset_fetch;

pub(super) use crate::group::api::offset_fetch::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: OffsetFetchRequest,
) -> OffsetFetchResponse {
    let topics = AuthorizedTopics::new(broker, context, AclOperation::Describe);
    offset_fetch::handle(
        &AuthorizedGroups::new(broker, context, AclOperation::Describe),
        &topics,
        request,
        context.version,
    )
    .await
}
