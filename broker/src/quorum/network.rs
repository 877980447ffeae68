//! Carries Raft's messages between voters.

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use serde::de::DeserializeOwned;

use super::disk::VoterDisk;
use super::stored::{StoredSnapshot, Types, Voter, VoterId};
use super::wire::{Append, AppendOutcome, Ballot, RaftRequest, SnapshotReceipt, TransferRejection};
use crate::catalog::cluster::Address;
use crate::config::cluster_config::ClusterConfig;
use crate::peer::connection::PeerError;
use crate::peer::messages::PeerRequest;
use crate::peer::pool::Peers;

/// The time limit for sending and installing a snapshot.
pub(super) const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);

/// Creates the client of each voter.
pub(super) struct VoterClients {
    pub(super) peers: Arc<Peers>,
    pub(super) config: Arc<ClusterConfig>,
    pub(super) disk: VoterDisk,
}

/// Sends messages to one voter.
pub(super) struct VoterClient {
    peers: Arc<Peers>,
    target: VoterId,
    address: Address,
    timeout: Duration,
    disk: VoterDisk,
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
            disk: self.disk.clone(),
        }
    }
}

impl VoterClient {
    async fn call<T: DeserializeOwned>(&self, request: RaftRequest) -> Result<T, Unreachable<Types>> {
        self.disk.check_usable().map_err(|error| Unreachable::new(&error))?;
        let timeout =
            if matches!(request, RaftRequest::Snapshot { .. }) { SNAPSHOT_TIMEOUT } else { self.timeout };
        let request = PeerRequest::Raft { target: self.target, request };
        self.peers.call(&self.address, &request, timeout).await.map_err(|error| Unreachable::new(&error))
    }
}

impl RaftNetworkV2<Types> for VoterClient {
    type SnapshotData = StoredSnapshot;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let request = Append::from(request);
        let range = request.range();
        let outcome: AppendOutcome = self.call(RaftRequest::Append(request)).await?;
        let invalid =
            || Unreachable::new(&PeerError::Malformed("a conflict before the first entry".to_owned()));
        Ok(outcome.into_result(range).ok_or_else(invalid)?)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.call::<Ballot>(RaftRequest::PreVote(request.into())).await?.into())
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.call::<Ballot>(RaftRequest::Vote(request.into())).await?.into())
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, StoredSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let request = RaftRequest::Snapshot { vote: (&vote).into(), snapshot: snapshot.snapshot };
        tokio::select! {
            closed = cancel => Err(closed.into()),
            receipt = self.call::<SnapshotReceipt>(request) => Ok(SnapshotResponse { vote: receipt?.vote.into() }),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let outcome: Result<(), TransferRejection> =
            self.call(RaftRequest::TransferLeader(request.into())).await?;
        Ok(outcome.map_err(Into::into))
    }
}
