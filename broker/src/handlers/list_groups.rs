//! ListGroups: delegates to the group coordinator (`group::api::list_groups`).

use tidemill_access::AclOperation;
use tidemill_protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse};

use super::RequestContext;
use super::group_access::AuthorizedGroups;
use crate::broker_state::BrokerState;
use crate::group::api::list_groups;

pub(super) use crate::group::api::list_groups::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ListGroupsRequest,
) -> ListGroupsResponse {
    list_groups::handle(&AuthorizedGroups::new(broker, context, AclOperation::Describe), request).await
}
