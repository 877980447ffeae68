//! Adds, removes and replaces voters (KIP-853).

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_protocol::ErrorCode;

use super::service::Controller;
use super::sessions::Announcement;
use crate::catalog::cluster::Address;
use crate::cluster::controller_client::RETRY_BACKOFF;
use crate::peer::messages::{PeerRequest, QuorumStatus, Rejection, ReplicaProgress, VoterIdentity};
use crate::quorum::node::millis;
use crate::quorum::stored::{Voter, VoterId};

/// Records a controller's announcement. A voter that has come back with an empty disk replaces its former self.
pub(super) async fn announce(
    controller: &Arc<Controller>,
    id: VoterId,
    address: Address,
    wants_to_vote: bool,
) -> Result<QuorumStatus, Rejection> {
    let mut voters = controller.quorum.voters();
    let former = voters.iter().find(|(known, _)| known.node_id == id.node_id);
    match former.map(|(known, voter)| (*known, controller.config.voter_address(id.node_id, &voter.address))) {
        Some((known, _)) if known == id => {}
        Some((known, address)) => {
            if !answers_as(controller, &address, id).await {
                let node_id = id.node_id;
                let message = if answers_as(controller, &address, known).await {
                    format!("duplicate node.id {node_id}: the voter at {address} has it; choose another id")
                } else {
                    controller.sessions.lock().superseded.insert(known, controller.now());
                    format!(
                        "node {} expects voter {node_id} at {address}, where it does not answer; if this node replaces it, \
                         update controller.quorum.voters on all nodes",
                        controller.quorum.id().node_id
                    )
                };
                return Err(Rejection::refused(ErrorCode::DuplicateVoter, message));
            }
            voters.remove(&known);
            voters.insert(id, Voter { address, has_standalone_data: false });
            drop(begin_change(controller, voters));
        }
        None => {
            let announcement = Announcement { id, address, heard_at: controller.now() };
            controller.sessions.lock().controllers.insert(id.node_id, announcement);
            if wants_to_vote {
                drop(begin_change(controller, with_observer(controller, id.node_id).await?));
            }
        }
    }
    Ok(status(controller))
}

/// Makes a running controller a voter.
pub(super) async fn add(controller: &Arc<Controller>, node_id: i32) -> Result<(), Rejection> {
    if controller.quorum.voters().keys().any(|id| id.node_id == node_id) {
        return Err(Rejection::refused(
            ErrorCode::DuplicateVoter,
            format!("node {node_id} is already a voter"),
        ));
    }
    // A node that has just started may not have announced itself yet.
    let deadline = controller.now() + controller.config.election_timeout * 2;
    while controller.now() < deadline && !controller.sessions.lock().controllers.contains_key(&node_id) {
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    change(controller, with_observer(controller, node_id).await?).await
}

/// Removes a voter, unless the remaining ones could not commit.
pub(super) async fn remove(controller: &Arc<Controller>, node_id: i32) -> Result<(), Rejection> {
    let mut remaining = controller.quorum.status().voters;
    if remaining.extract_if(.., |(id, ..)| id.node_id == node_id).count() == 0 {
        return Err(Rejection::refused(ErrorCode::VoterNotFound, format!("node {node_id} is not a voter")));
    }
    let alive = remaining.iter().filter(|(.., progress)| is_running(controller, progress)).count();
    if alive * 2 <= remaining.len() {
        let message = format!("without node {node_id}, the running voters would not be a majority");
        return Err(Rejection::refused(ErrorCode::InvalidRequest, message));
    }
    change(controller, remaining.into_iter().map(|(id, voter, _)| (id, voter)).collect()).await
}

/// Returns whether the active controller has recently heard from a voter.
pub(super) fn is_running(controller: &Controller, progress: &ReplicaProgress) -> bool {
    progress.silent_ms.is_some_and(|silent_ms| silent_ms < millis(controller.config.election_timeout * 2))
}

/// Completes or undoes a change that the previous leader did not finish.
pub(super) fn finish_interrupted_change(controller: &Arc<Controller>) {
    if controller.quorum.has_unfinished_change() {
        drop(begin_change(controller, controller.quorum.voters()));
    }
}

/// Describes the voters, and the other nodes that are in contact.
pub(super) fn status(controller: &Controller) -> QuorumStatus {
    let mut status = controller.quorum.status();
    let now = controller.now();
    let end_offset = controller.quorum.metadata().image().end_offset();
    let sessions = controller.sessions.lock();
    for (id, _, progress) in &mut status.voters {
        let missed_at = sessions.superseded.get(id).map(|at| millis(now.saturating_sub(*at)));
        progress.silent_ms =
            progress.silent_ms.filter(|silent_ms| missed_at.is_none_or(|ago| *silent_ms < ago));
    }
    let mut contacts: BTreeMap<_, _> =
        sessions.controllers.iter().map(|(id, known)| (*id, (known.heard_at, 0))).collect();
    contacts.extend(&sessions.fetches);
    for (node_id, (heard_at, offset)) in contacts {
        let silence = now.saturating_sub(heard_at);
        if silence < controller.config.session_timeout
            && !status.voters.iter().any(|(id, ..)| id.node_id == node_id)
        {
            // Brokers count metadata records, which are a subset of the entries.
            let end = if offset == 0 {
                0
            } else {
                status.committed_end.saturating_sub(end_offset.abs_diff(offset))
            };
            status.observers.push((node_id, ReplicaProgress { end, silent_ms: Some(millis(silence)) }));
        }
    }
    status
}

/// Returns the voters and one more controller, which must have announced itself and be reachable.
async fn with_observer(controller: &Controller, node_id: i32) -> Result<BTreeMap<VoterId, Voter>, Rejection> {
    let refused = |message: String| Rejection::refused(ErrorCode::InvalidRequest, message);
    let announced = controller.sessions.lock().controllers.get(&node_id).cloned();
    let Announcement { id, address, .. } = announced
        .ok_or_else(|| refused(format!("node {node_id} is not running with process.roles=controller")))?;
    if !answers_as(controller, &controller.config.voter_address(node_id, &address), id).await {
        return Err(refused(format!(
            "node {node_id} does not answer at {address}; check its advertised.listeners"
        )));
    }
    let mut voters = controller.quorum.voters();
    voters.insert(id, Voter { address, has_standalone_data: false });
    Ok(voters)
}

async fn answers_as(controller: &Controller, address: &Address, id: VoterId) -> bool {
    let identity = controller.peers.call::<VoterIdentity>(
        address,
        &PeerRequest::Identify,
        controller.config.election_timeout,
    );
    identity.await.is_ok_and(|identity| identity.id == id)
}

async fn change(controller: &Arc<Controller>, voters: BTreeMap<VoterId, Voter>) -> Result<(), Rejection> {
    let busy =
        || Rejection::refused(ErrorCode::RequestTimedOut, "another change of the voters is in progress");
    begin_change(controller, voters).ok_or_else(busy)?.await.map_err(|_| busy())?
}

/// Starts a change in its own task, which outlives the request. Returns `None` if another change is in progress, or if
/// `voters` is outdated by more than the one node that may change.
fn begin_change(
    controller: &Arc<Controller>,
    voters: BTreeMap<VoterId, Voter>,
) -> Option<tokio::task::JoinHandle<Result<(), Rejection>>> {
    let turn = Arc::clone(&controller.changing_voters).try_lock_owned().ok()?;
    let current = controller.quorum.voters();
    let added = voters.keys().filter(|id| !current.contains_key(id));
    let mut differing =
        added.chain(current.keys().filter(|id| !voters.contains_key(id))).map(|id| id.node_id);
    if differing.next().is_some_and(|first| differing.any(|other| other != first)) {
        return None;
    }
    let controller = Arc::clone(controller);
    Some(tokio::spawn(async move {
        tracing::info!(voters = ?voters.keys().map(ToString::to_string).collect::<Vec<_>>(), "changing the voters");
        let changed = controller.quorum.set_voters(voters).await;
        drop(turn);
        changed.inspect_err(|error| tracing::warn!("{error}"))
    }))
}
