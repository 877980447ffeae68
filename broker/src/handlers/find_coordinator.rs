//! FindCoordinator: the leader of the key's partition of the coordinator's topic.
//!
//! The first group lookup creates `__consumer_offsets`, and the first transactional id lookup creates
//! `__transaction_state`.

use tidemill_access::{AclOperation, ResourceType};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};

use super::RequestContext;
use crate::broker_state::{Advertised, BrokerState};
use crate::coordinators;
pub(super) use crate::group::api::find_coordinator::VERSIONS;
use crate::group::api::find_coordinator::{self, CoordinatorKind, Endpoint};

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    let keys = if request.coordinator_keys.is_empty() {
        std::slice::from_ref(&request.key)
    } else {
        &request.coordinator_keys
    };
    let has_topic = match request.key_type {
        0 if keys.iter().any(|key| context.may_describe(ResourceType::Group, key)) => {
            coordinators::ensure_topic(broker, CoordinatorKind::Group).await
        }
        1 if keys
            .iter()
            .any(|key| !key.is_empty() && context.may_describe(ResourceType::TransactionalId, key)) =>
        {
            coordinators::ensure_topic(broker, CoordinatorKind::Transaction).await
        }
        _ => Ok(()),
    };
    find_coordinator::handle(request, context.version, |kind, key| {
        match kind {
            CoordinatorKind::Group => context.authorize_group(AclOperation::Describe, key)?,
            CoordinatorKind::Transaction => {
                context.authorize_transaction(AclOperation::Describe, key)?;
                if key.is_empty() {
                    return Err(ErrorCode::InvalidRequest);
                }
            }
        }
        has_topic?;
        let advertised = broker.advertised(
            &broker.metadata.image(),
            coordinators::find(broker, kind, key)?,
            &context.endpoint,
        );
        let Advertised { node_id, host, port, .. } = advertised.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        Ok(Endpoint { node_id, host, port })
    })
}
