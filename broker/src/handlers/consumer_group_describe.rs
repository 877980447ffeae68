//! ConsumerGroupDescribe (KIP-848): needs Describe on the group and on its assigned topics. A classic group is not found.

use std::ops::RangeInclusive;

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::consumer_group_describe::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedGroup,
};

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::coordinators;
use crate::group::api::find_coordinator::CoordinatorKind;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> ConsumerGroupDescribeResponse {
    let mut response = ConsumerGroupDescribeResponse::default();
    for group_id in request.group_ids {
        response.groups.push(match describe(broker, context, &group_id).await {
            Ok(group) if request.include_authorized_operations => {
                let authorized_operations =
                    context.permissions.authorized_operations(ResourceType::Group, &group_id);
                DescribedGroup { authorized_operations, ..group }
            }
            Ok(group) => group,
            Err(error) => DescribedGroup { error_code: error.code(), group_id, ..DescribedGroup::default() },
        });
    }
    response
}

async fn describe(
    broker: &BrokerState,
    context: &RequestContext,
    group_id: &str,
) -> Result<DescribedGroup, ErrorCode> {
    context.authorize_group(AclOperation::Describe, group_id)?;
    coordinators::await_topic(broker, CoordinatorKind::Group).await;
    let mut group = broker.groups.describe_consumer_group(group_id).await?;
    let image = broker.metadata.image();
    for assignment in
        group.members.iter_mut().flat_map(|member| [&mut member.assignment, &mut member.target_assignment])
    {
        assignment.topic_partitions.retain_mut(|topic| {
            image.topic_by_id(topic.topic_id).map(|known| topic.topic_name = known.name.to_string()).is_some()
        });
        for topic in &assignment.topic_partitions {
            context.authorize_topic(AclOperation::Describe, &topic.topic_name)?;
        }
    }
    Ok(group)
}
