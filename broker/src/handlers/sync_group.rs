//! SyncGroup: delegates to the group coordinator (`group::api::sync_group`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use super::RequestContext;
use super::group_access::AuthorizedGroups;
use crate::broker_state::BrokerState;
use crate::group::api::sync_group;

pub(super) use crate::group::api::sync_group::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: SyncGroupRequest,
) -> SyncGroupResponse {
    sync_group::handle(&AuthorizedGroups::new(broker, context, AclOperation::Read), request).await
}
