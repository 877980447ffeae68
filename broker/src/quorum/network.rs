//! Carries Raft's messages between voters.

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::stored::{StoredSnapshot, Types, Voter, VoterId};
use crate::catalog::cluster::Address;
use crate::config::cluster_config::ClusterConfig;
use crate::peer::messages::PeerRequest;
use crate::peer::pool::Peers;

/// The time limit for sending and installing a snapshot.
pub(super) const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);

/// A message of the Raft protocol.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RaftRequest {
    Append(AppendEntriesRequest<Types>),
    PreVote(VoteRequest<Types>),
    Vote(VoteRequest<Types>),
    Snapshot { vote: VoteOf<Types>, snapshot: StoredSnapshot },
    TransferLeader(TransferLeaderRequest<Types>),
}

/// Creates the client of each voter.
pub(super) struct VoterClients {
    pub(super) peers: Arc<Peers>,
    pub(super) config: Arc<ClusterConfig>,
}

/// Sends messages to one voter.
pub(super) struct VoterClient {
    peers: Arc<Peers>,
    target: VoterId,
    address: Address,
    timeout: Duration,
}

impl RaftNetworkFactory<Types> for VoterClients {
    type Network = VoterClient;

    async fn new_client(&mut self, target: VoterId, voter: &Voter) -> VoterClient {
        let address = self.config.voter_address(target.node_id, &voter.address);
        VoterClient {
            peers: Arc::clone(&self.peers),
            target,
            address,
            timeout: self.config.election_timeout * 3,
        }
    }
}

impl VoterClient {
    async fn call<T: DeserializeOwned + Send + 'static>(
        &self,
        request: RaftRequest,
    ) -> Result<T, Unreachable<Types>> {
        let timeout =
            if matches!(request, RaftRequest::Snapshot { .. }) { SNAPSHOT_TIMEOUT } else { self.timeout };
        let (peers, address) = (Arc::clone(&self.peers), self.address.clone());
        let request = PeerRequest::Raft { target: self.target, request };
        // Raft abandons a call after one heartbeat interval. Its own task lets a slower handshake complete.
        let call = tokio::spawn(async move { peers.call(&address, &request, timeout).await });
        call.await.map_err(|error| Unreachable::new(&error))?.map_err(|error| Unreachable::new(&error))
    }
}

impl RaftNetworkV2<Types> for VoterClient {
    type SnapshotData = StoredSnapshot;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        Ok(self.call(RaftRequest::Append(request)).await?)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.call(RaftRequest::PreVote(request)).await?)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.call(RaftRequest::Vote(request)).await?)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, StoredSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            response = self.call(RaftRequest::Snapshot { vote, snapshot: snapshot.snapshot }) => Ok(response?),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        Ok(self.call(RaftRequest::TransferLeader(request)).await?)
    }
}
