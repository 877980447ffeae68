//! The private requests between nodes (see `crate::peer`). All of them need ClusterAction.

use std::sync::Arc;

use serde_json::value::RawValue;
use tidemill_access::AclOperation;
use tidemill_protocol::ErrorCode;

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::controller::service::encode;
use crate::controller::{formation, freshness};
use crate::peer::messages::{Envelope, PREFIX, PeerRequest, Rejection};
use crate::transaction::marker_log;

/// Returns the body of the response.
pub(super) async fn handle(broker: &BrokerState, context: &RequestContext, frame: &[u8]) -> Vec<u8> {
    serde_json::to_vec(&answer(broker, context, &frame[PREFIX.len()..]).await)
        .expect("responses serialize to JSON")
}

async fn answer(
    broker: &BrokerState,
    context: &RequestContext,
    body: &[u8],
) -> Result<Box<RawValue>, Rejection> {
    let invalid = |message: &dyn std::fmt::Display| Rejection::refused(ErrorCode::InvalidRequest, message);
    if !context.cluster_allows(AclOperation::ClusterAction) {
        return Err(Rejection::Unauthorized {
            principal: context.permissions.identity().principal().to_owned(),
        });
    }
    let cluster = broker.cluster.as_ref().ok_or(Rejection::WrongListener)?;
    // Client listeners are not for nodes, and must not spend memory on parsing such requests.
    let inter_broker = cluster.config.inter_broker_listener.as_ref();
    if !context.endpoint.is_controller
        && inter_broker.is_none_or(|listener| listener.name != *context.endpoint.listener)
    {
        return Err(Rejection::WrongListener);
    }
    let Envelope { cluster_id, request } = serde_json::from_slice(body).map_err(|error| invalid(&error))?;
    if cluster_id != broker.cluster_id() {
        return Err(Rejection::WrongCluster { theirs: broker.cluster_id().to_owned(), ours: cluster_id });
    }
    let controller = || match context.endpoint.is_controller {
        true => cluster.controller.get().map(Arc::clone).ok_or(Rejection::NotController { leader: None }),
        false => Err(Rejection::WrongListener),
    };
    match request {
        PeerRequest::Identify => encode(Ok(formation::identity(broker, cluster, &*controller()?))),
        PeerRequest::ReportStarts(report) => {
            let role = cluster.voter.as_ref().filter(|_| context.endpoint.is_controller);
            encode(Ok(freshness::note_starts(broker, role.ok_or(Rejection::WrongListener)?, report)))
        }
        PeerRequest::Raft { target, request } => {
            let controller = controller()?;
            if target != controller.quorum.id() {
                return Err(invalid(&format!("it is voter {}, not {target}", controller.quorum.id())));
            }
            controller.quorum.handle(request).await.map_err(|error| invalid(&error))
        }
        PeerRequest::Controller(request) => controller()?.handle(request).await,
        PeerRequest::Admit(admission) => {
            encode(Ok(broker.admit_to_transaction(admission).await.err().unwrap_or(ErrorCode::None).code()))
        }
        PeerRequest::HighWatermarks(partitions) => {
            encode(Ok(crate::metrics::groups::high_watermarks(broker, partitions)))
        }
        PeerRequest::WriteMarkers(request) => {
            let errors = marker_log::write_in_order(broker, request).await;
            encode(Ok(errors.into_iter().map(ErrorCode::code).collect::<Vec<_>>()))
        }
    }
}
