//! DescribeGroups: delegates to the group coordinator (`group::api::describe_groups`).

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse};

use super::RequestContext;
use super::group_access::AuthorizedGroups;
use crate::broker_state::BrokerState;
use crate::group::api::describe_groups;

pub(super) use crate::group::api::describe_groups::VERSIONS;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeGroupsRequest,
) -> DescribeGroupsResponse {
    let includes_operations = request.include_authorized_operations;
    let mut response = describe_groups::handle(
        &AuthorizedGroups::new(broker, context, AclOperation::Describe),
        request,
        context.version,
    )
    .await;
    for group in response.groups.iter_mut().filter(|group| includes_operations && group.error_code == 0) {
        group.authorized_operations =
            context.permissions.authorized_operations(ResourceType::Group, &group.group_id);
    }
    response
}
