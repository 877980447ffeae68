//! JoinGroup: delegates to the group coordinator (`group::api::join_group`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};

use super::RequestContext;
use super::group_access::AuthorizedGroups;
use crate::broker_state::BrokerState;
use crate::group::api::join_group;
use crate::group::api::join_group::ClientIdentity;

pub(super) use crate::group::api::join_group::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: JoinGroupRequest,
) -> JoinGroupResponse {
    let client = ClientIdentity {
        client_id: context.client_id.as_deref().unwrap_or_default().to_owned(),
        host: format!("/{}", context.peer.ip()),
    };
    join_group::handle(
        &AuthorizedGroups::new(broker, context, AclOperation::Read),
        request,
        context.version,
        client,
    )
    .await
}
