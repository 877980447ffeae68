//! One controller's part in the quorum: leadership, commits, and changes of the voters.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::rt::{Instant, WatchReceiver};
use openraft::{ChangeMembers, Config, Raft, RaftMetrics, ReadPolicy, ServerState, SnapshotPolicy};
use serde_json::value::{RawValue, to_raw_value};
use tidemill_protocol::ErrorCode;

use super::files::VoterFiles;
use super::log_store::failed;
use super::network::{SNAPSHOT_TIMEOUT, VoterClients};
use super::state_machine::{StateMachine, described};
use super::stored::{Record, Runtime, Types, Voter, VoterId};
use super::wire::{AppendOutcome, Ballot, RaftRequest, SnapshotReceipt, TransferRejection};
use crate::catalog::change::Change;
use crate::config::cluster_config::ClusterConfig;
use crate::peer::messages::{QuorumStatus, Rejection, ReplicaProgress};
use crate::peer::pool::Peers;

/// The entries that are kept after a snapshot, for voters that are slightly behind.
const KEPT_ENTRIES: u64 = 32;
/// The time limit for a new voter to copy the log, and for the change to commit.
const VOTER_CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// A running Raft node.
pub(crate) struct QuorumNode {
    raft: Raft<Types, StateMachine>,
    files: VoterFiles,
    config: Arc<ClusterConfig>,
    /// The reason why Raft has stopped.
    failure: OnceLock<String>,
}

impl QuorumNode {
    /// Starts the node on the current runtime. `seed` determines its election timeouts.
    pub(crate) async fn start(
        files: VoterFiles,
        config: Arc<ClusterConfig>,
        peers: Peers,
        seed: u64,
    ) -> io::Result<Self> {
        let timeout_ms = millis(config.election_timeout);
        let settings = Config {
            heartbeat_interval: timeout_ms / 3,
            election_timeout_min: timeout_ms,
            election_timeout_max: timeout_ms * 3 / 2,
            // A voter that was cut off must not disturb the others when it returns, nor a leader that cannot commit.
            enable_pre_vote: Some(true),
            quorum_loss_probe_interval: Some(timeout_ms * 3),
            // A volume snapshot from the voter's current run passes for its directory. The leader sends the rest again.
            allow_log_reversion: Some(true),
            enable_leader_restore: Some(false),
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: KEPT_ENTRIES,
            max_payload_entries: KEPT_ENTRIES,
            install_snapshot_timeout: millis(SNAPSHOT_TIMEOUT),
            replication_lag_threshold: KEPT_ENTRIES,
            backoff: Some("50ms 100ms ...200ms".to_owned()),
            ..Config::default()
        };
        let clients =
            VoterClients { peers: Arc::new(peers), config: Arc::clone(&config), disk: files.disk.clone() };
        let settings = Arc::new(settings.validate().map_err(failed)?);
        let starting =
            Raft::new(files.log.id(), settings, clients, files.log.clone(), files.metadata.clone());
        let raft = Runtime::scope(seed, starting).await.map_err(failed)?;
        Ok(Self { raft, files, config, failure: OnceLock::new() })
    }

    pub(crate) fn id(&self) -> VoterId {
        self.files.log.id()
    }

    pub(crate) fn has_log(&self) -> bool {
        self.files.log.has_entries()
    }

    pub(crate) fn metadata(&self) -> &StateMachine {
        &self.files.metadata
    }

    fn metrics<T>(&self, read: impl FnOnce(&RaftMetrics<Types>) -> T) -> T {
        read(&self.raft.metrics().borrow_watched())
    }

    /// Waits until Raft stops, and returns the reason.
    pub(crate) async fn wait_for_failure(&self) -> &str {
        let mut metrics = self.raft.metrics();
        let failure = loop {
            if let Err(error) = &metrics.borrow_watched().running_state {
                break error.to_string();
            }
            if metrics.changed().await.is_err() && metrics.borrow_watched().running_state.is_ok() {
                break "Raft has panicked".to_owned();
            }
        };
        self.failure.get_or_init(|| failure)
    }

    /// Returns the reason why Raft has stopped, once [`Self::wait_for_failure`] has noticed it.
    pub(crate) fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Stops Raft for the rest of the process.
    pub(crate) async fn stop(&self, reason: &str) {
        self.failure.get_or_init(|| reason.to_owned());
        // An error means that it has stopped already.
        drop(self.raft.shutdown().await);
    }

    /// Returns the term if this node is the active controller: it leads, has applied the entries of all earlier terms, and
    /// has recently heard from a majority.
    pub(crate) fn active_term(&self) -> Result<u64, Rejection> {
        if self.failure().is_some() || self.files.disk.check_usable().is_err() {
            return Err(Rejection::NotController { leader: None });
        }
        self.metrics(|metrics| {
            let has_majority = metrics.membership_config.voter_ids().count() == 1
                || metrics
                    .last_quorum_acked
                    .as_ref()
                    .is_some_and(|at| at.elapsed() < self.config.election_timeout * 2);
            let is_current =
                metrics.last_applied.is_some_and(|applied| applied.leader_id.term == metrics.current_term);
            if metrics.state == ServerState::Leader && has_majority && is_current {
                return Ok(metrics.current_term);
            }
            let other = metrics.current_leader.filter(|leader| *leader != metrics.id);
            let leader = other
                .and_then(|id| Some((id.node_id, metrics.membership_config.get_node(&id)?.address.clone())));
            Err(Rejection::NotController { leader })
        })
    }

    /// Commits changes that were computed from the image at `base`. After an error they may still be committed.
    pub(crate) async fn commit(&self, base: i64, changes: Vec<Change>) -> Result<(), Rejection> {
        let written = self.raft.client_write(Record { base, changes: Arc::new(changes) });
        match tokio::time::timeout(self.config.election_timeout * 5, written).await {
            Ok(Ok(response)) if response.data => Ok(()),
            _ => Err(Rejection::NotController { leader: None }),
        }
    }

    /// Returns the end offset of the metadata, once a majority has confirmed that this node still leads.
    pub(crate) async fn read_index(&self) -> Result<i64, Rejection> {
        let confirmed = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        match tokio::time::timeout(self.config.election_timeout, confirmed).await {
            Ok(Ok(_)) => Ok(self.metadata().image().end_offset()),
            _ => Err(Rejection::NotController { leader: None }),
        }
    }

    /// Handles a message from another voter, and returns the response.
    pub(crate) async fn handle(&self, request: RaftRequest) -> io::Result<Box<RawValue>> {
        self.files.disk.check_usable()?;
        let raft = &self.raft;
        let own_vote = self.metrics(|metrics| metrics.vote);
        Ok(match request {
            RaftRequest::Append(request) => {
                let result = raft.append_entries(request.into()).await.map_err(failed)?;
                to_raw_value(&AppendOutcome::from(result))
            }
            RaftRequest::PreVote(request) => {
                let response = raft.pre_vote(request.into_request(own_vote)).await.map_err(failed)?;
                to_raw_value(&Ballot::from(response))
            }
            RaftRequest::Vote(request) => {
                let response = raft.vote(request.into_request(own_vote)).await.map_err(failed)?;
                to_raw_value(&Ballot::from(response))
            }
            RaftRequest::Snapshot { vote, snapshot } => {
                let installed = raft.install_full_snapshot(vote.into(), described(snapshot)).await;
                to_raw_value(&SnapshotReceipt { vote: (&installed.map_err(failed)?.vote).into() })
            }
            RaftRequest::TransferLeader(request) => {
                let response = raft.handle_transfer_leader(request.into()).await.map_err(failed)?;
                to_raw_value(&response.map_err(TransferRejection::from))
            }
        }?)
    }

    /// Writes the first entry of a new quorum.
    pub(crate) async fn initialize(&self, voters: BTreeMap<VoterId, Voter>) -> io::Result<()> {
        self.raft.initialize(voters).await.map_err(failed)
    }

    /// Starts a snapshot if enough records have been applied since the last one.
    pub(crate) async fn snapshot_if_due(&self) {
        if self.files.metadata.bytes_since_snapshot() >= self.config.snapshot_interval_bytes {
            // `failure` reports the only possible error.
            drop(self.raft.trigger().snapshot().await);
        }
    }

    /// Returns the voters. During a change, these are the new ones.
    pub(crate) fn voters(&self) -> BTreeMap<VoterId, Voter> {
        self.metrics(|metrics| {
            let members = &metrics.membership_config;
            let ids = members.get_joint_config().last().into_iter().flatten();
            ids.filter_map(|id| Some((*id, members.get_node(id)?.clone()))).collect()
        })
    }

    /// Returns whether a change of the voters was interrupted. Repeating [`Self::set_voters`] cleans up.
    pub(crate) fn has_unfinished_change(&self) -> bool {
        self.metrics(|metrics| {
            let members = metrics.membership_config.membership();
            members.get_joint_config().len() > 1 || members.non_write_voter_ids().next().is_some()
        })
    }

    /// Lets the new ones among `voters` copy the log, then replaces the set of voters.
    pub(crate) async fn set_voters(&self, voters: BTreeMap<VoterId, Voter>) -> Result<(), Rejection> {
        let change = async {
            let current = self.voters();
            for (id, voter) in voters.iter().filter(|(id, _)| !current.contains_key(id)) {
                self.raft.add_learner(*id, voter.clone(), true).await?;
            }
            let changed = self
                .raft
                .change_membership(ChangeMembers::ReplaceAllVoters(voters.into_keys().collect()), false)
                .await?;
            let learners: BTreeSet<VoterId> =
                changed.membership.iter().flat_map(|members| members.non_write_voter_ids()).collect();
            if learners.is_empty() {
                Ok(changed)
            } else {
                self.raft.change_membership(ChangeMembers::RemoveNodes(learners), false).await
            }
        };
        let reason = match tokio::time::timeout(VOTER_CHANGE_TIMEOUT, change).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "a new voter or a majority does not respond".to_owned(),
        };
        Err(Rejection::refused(ErrorCode::RequestTimedOut, format!("cannot change the voters: {reason}")))
    }

    /// Describes the voters, as their leader sees them.
    pub(crate) fn status(&self) -> QuorumStatus {
        let voters = self.voters();
        self.metrics(|metrics| {
            let progress = |id: &VoterId| {
                let matched = metrics.replication.as_ref().and_then(|all| *all.get(id)?);
                let acknowledged = metrics.heartbeat.as_ref().and_then(|all| all.get(id)?.as_ref());
                let silent_ms =
                    if *id == metrics.id { Some(0) } else { acknowledged.map(|at| millis(at.elapsed())) };
                ReplicaProgress { end: matched.map_or(0, |last| last.index + 1), silent_ms }
            };
            QuorumStatus {
                leader: metrics.id.node_id,
                term: metrics.current_term,
                committed_end: metrics.last_applied.map_or(0, |last| last.index + 1),
                voters: voters.into_iter().map(|(id, voter)| (id, voter, progress(&id))).collect(),
                observers: Vec::new(),
            }
        })
    }

    /// Hands the leadership to the most recently heard voter, so that the others need not wait for an election timeout.
    pub(crate) async fn hand_over(&self) {
        let others = self.status().voters.into_iter().filter(|(id, ..)| *id != self.id());
        let successor = others.filter_map(|(id, _, progress)| Some((progress.silent_ms?, id))).min();
        if let (Ok(_), Some((_, successor))) = (self.active_term(), successor)
            && self.raft.trigger().transfer_leader(successor).await.is_ok()
        {
            // Without a successor in time, the others hold an ordinary election.
            drop(
                self.raft
                    .wait(Some(self.config.election_timeout))
                    .current_leader(successor, "hand over")
                    .await,
            );
        }
    }
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
