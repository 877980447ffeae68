//! Heartbeat: delegates to the group coordinator (`group::api::heartbeat`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use super::RequestContext;
use super::group_access::AuthorizedGroups;
use crate::broker_state::BrokerState;
use crate::group::api::heartbeat;

pub(super) use crate::group::api::heartbeat::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: HeartbeatRequest,
) -> HeartbeatResponse {
    heartbeat::handle(&AuthorizedGroups::new(broker, context, AclOperation::Read), request).await
}
