//! FindCoordinator. On a single node, the coordinator is always this broker.
//!
//! The first group lookup creates `__consumer_offsets`, and the first transactional id lookup creates
//! `__transaction_state`.

use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};

use super::RequestContext;
use crate::broker_state::BrokerState;
pub(super) use crate::group::api::find_coordinator::VERSIONS;
use crate::group::api::find_coordinator::{self, CoordinatorKind, Endpoint};

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    find_coordinator::handle(request, context.version, |kind, key| {
        match kind {
            CoordinatorKind::Group => {
                context.authorize_group(AclOperation::Describe, key)?;
                tokio::task::block_in_place(|| broker.ensure_groups())?;
            }
            CoordinatorKind::Transaction => {
                context.authorize_transaction(AclOperation::Describe, key)?;
                if key.is_empty() {
                    return Err(ErrorCode::InvalidRequest);
                }
                tokio::task::block_in_place(|| broker.ensure_transactions())?;
            }
        }
        let advertised = broker.advertised(&context.endpoint);
        Ok(Endpoint { node_id: broker.node_id, host: advertised.host, port: advertised.port })
    })
}
