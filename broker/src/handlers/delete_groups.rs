//! DeleteGroups: delegates to the group coordinator (`group::api::delete_groups`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse};

use super::RequestContext;
use super::group_access::AuthorizedGroups;
use crate::broker_state::BrokerState;
use crate::group::api::delete_groups;

pub(super) use crate::group::api::delete_groups::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DeleteGroupsRequest,
) -> DeleteGroupsResponse {
    delete_groups::handle(&AuthorizedGroups::new(broker, context, AclOperation::Delete), request).await
}
