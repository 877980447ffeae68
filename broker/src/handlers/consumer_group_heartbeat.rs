//! ConsumerGroupHeartbeat (KIP-848): needs Read on the group, and Describe on the topics that it names.

use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::coordinators;
use crate::group::api::find_coordinator::CoordinatorKind;
use crate::group::consumer_group::{Heartbeat, HeartbeatError};

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=1;
/// First version in which the client generates its member id (KIP-1082).
const OWN_MEMBER_ID_SINCE: i16 = 1;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    heartbeat(broker, context, request).await.unwrap_or_else(Into::into)
}

async fn heartbeat(
    broker: &BrokerState,
    context: &RequestContext,
    mut request: ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, HeartbeatError> {
    context.authorize_group(AclOperation::Read, &request.group_id)?;
    for name in request.subscribed_topic_names.iter().flatten() {
        context.authorize_topic(AclOperation::Describe, name)?;
    }
    if context.version < OWN_MEMBER_ID_SINCE && request.member_epoch == 0 && request.member_id.is_empty() {
        request.member_id = crate::data_dir::random_id(broker.random.lock().as_mut()).to_string();
    }
    coordinators::await_topic(broker, CoordinatorKind::Group).await;
    let heartbeat = Heartbeat {
        request,
        client_id: context.client_id.as_deref().unwrap_or_default().to_owned(),
        client_host: format!("/{}", context.peer.ip()),
        image: broker.metadata.image(),
        permissions: context.permissions.clone(),
    };
    Ok(broker.groups.consumer_heartbeat(heartbeat).await?)
}
