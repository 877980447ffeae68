//! AddRaftVoter and RemoveRaftVoter (KIP-853). A voter is named by its node id: the controller knows the directory id and the
//! address of every running controller.

use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use tidemill_access::AclOperation;
use tidemill_protocol::messages::raft_voter::{
    AddRaftVoterRequest, RaftVoterResponse, RemoveRaftVoterRequest,
};
use tidemill_protocol::unlisted::{self, ADD_RAFT_VOTER, REMOVE_RAFT_VOTER};
use tidemill_protocol::{ErrorCode, Message, Reader};

use super::refusal::{ApiError, code_and_message};
use super::{RequestContext, RequestError};
use crate::broker_state::BrokerState;
use crate::peer::messages::ControllerRequest;

/// The API keys and their supported versions.
pub(super) const APIS: [(i16, RangeInclusive<i16>); 2] =
    [(ADD_RAFT_VOTER, AddRaftVoterRequest::VERSIONS), (REMOVE_RAFT_VOTER, RemoveRaftVoterRequest::VERSIONS)];
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) fn is_request(frame: &[u8]) -> bool {
    APIS.iter().any(|(key, _)| frame.starts_with(&key.to_be_bytes()))
}

/// Returns the response without its size.
pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    frame: Bytes,
) -> Result<Vec<u8>, RequestError> {
    let mut reader = Reader::new(frame);
    let header = unlisted::Header::decode(&mut reader).map_err(RequestError::Header)?;
    let unsupported =
        || RequestError::Unsupported { api_key: header.api_key, api_version: header.api_version };
    let (cluster_id, request) = if header.api_key == ADD_RAFT_VOTER {
        let request =
            AddRaftVoterRequest::decode(&mut reader, header.api_version).map_err(|_| unsupported())?;
        (request.cluster_id, ControllerRequest::AddVoter { node_id: request.voter_id })
    } else {
        let request =
            RemoveRaftVoterRequest::decode(&mut reader, header.api_version).map_err(|_| unsupported())?;
        (request.cluster_id, ControllerRequest::RemoveVoter { node_id: request.voter_id })
    };
    let (error_code, error_message) = code_and_message(change(broker, context, cluster_id, request).await);
    let response = RaftVoterResponse { throttle_time_ms: 0, error_code, error_message };
    header.encode_response(&response).map(Vec::from).map_err(|_| unsupported())
}

async fn change(
    broker: &BrokerState,
    context: &RequestContext,
    cluster_id: Option<String>,
    request: ControllerRequest,
) -> Result<(), ApiError> {
    context.authorize_cluster(AclOperation::Alter)?;
    if cluster_id.is_some_and(|id| id != broker.cluster_id()) {
        return Err(ErrorCode::InconsistentClusterId.into());
    }
    let cluster =
        broker.cluster.as_ref().ok_or_else(|| ApiError::invalid("a standalone broker has no quorum"))?;
    Ok(cluster.client.call(request, TIMEOUT).await?)
}
