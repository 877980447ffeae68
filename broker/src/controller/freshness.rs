//! Keeps a voter whose directory is an old copy out of the quorum. `quorum::starts` explains the test.
//!
//! The copy is moved aside, and the node continues like one with a new disk. Only a voter that was running during a later
//! start can notice the copy.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use tidemill_protocol::ErrorCode;

use crate::broker_state::BrokerState;
use crate::catalog::cluster::Address;
use crate::catalog::recovery;
use crate::cluster::controller_client::RETRY_BACKOFF;
use crate::cluster::health::Problem;
use crate::cluster::node::{Cluster, VoterRole};
use crate::data_dir::random_id;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::partition::strays;
use crate::peer::connection::PeerError;
use crate::peer::messages::{KnownStarts, PeerRequest, Rejection, StartsReport};
use crate::quorum::files::VoterFiles;
use crate::quorum::node::QuorumNode;
use crate::quorum::starts::REMOVED;
use crate::quorum::stored::{DIRECTORY, Voter, VoterId};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The responses to one report of this voter's count.
#[derive(Default)]
struct StartCountResponses {
    /// The node ids of the other controllers that have responded.
    nodes: BTreeSet<i32>,
    /// Whether one of them runs Raft and has a log.
    has_log: bool,
    is_outdated: bool,
    failures: Vec<String>,
}

/// Returns this controller's answer to [`PeerRequest::ReportStarts`].
pub(crate) fn note_starts(broker: &BrokerState, role: &VoterRole, report: StartsReport) -> KnownStarts {
    let StartsReport { voter, starts, copied_offset } = report;
    let known = role.starts.of(voter);
    let controller = broker.cluster.as_ref().and_then(|cluster| cluster.controller.get());
    let own_offset = controller.map(|controller| controller.quorum.metadata().image().end_offset());
    let is_new = copied_offset.is_some_and(|copied| {
        copied == 0 || own_offset.is_some_and(|own| recovery::generation(copied) >= recovery::generation(own))
    });
    // The voter repeats its report, so a failed write needs no handling.
    if voter.node_id != broker.node_id && starts > known {
        drop(blocking(|| role.starts.raise(voter, starts)));
    } else if is_new && known == REMOVED {
        // A new disk that was about to replace a lost one has nothing from before the recovery.
        drop(blocking(|| role.starts.readmit(voter, starts)));
    }
    let has_log = controller.is_some_and(|controller| controller.quorum.has_log());
    KnownStarts { node_id: broker.node_id, starts: role.starts.of(voter), has_log }
}

/// Returns the files to start Raft with, once a majority of the voters has vouched for them. Without a majority, Raft could
/// do nothing either. A controller that does not vote yet, but has copied the log, waits for one other with a log.
pub(crate) async fn vouched_files(
    broker: &BrokerState,
    cluster: &Cluster,
    role: &VoterRole,
    mut files: VoterFiles,
) -> io::Result<VoterFiles> {
    let id = files.log.id();
    let members = blocking(|| files.latest())?.members;
    let addresses = addresses(cluster, &members.nodes);
    let is_empty = !files.log.has_entries();
    let own = StartsReport { voter: id, starts: role.starts.of(id), copied_offset: is_empty.then_some(0) };
    loop {
        let responses = report(cluster, own, &addresses).await;
        if responses.is_outdated {
            drop(files);
            files = blocking(|| replace_files(broker))?;
            break;
        }
        let is_vouched = match members.has_voter(id) {
            true => {
                members.has_majority(|node_id| node_id == id.node_id || responses.nodes.contains(&node_id))
            }
            false => is_empty || responses.has_log,
        };
        if is_vouched {
            break;
        }
        let message =
            format!("no quorum: a majority of the voters must run; {}", responses.failures.join("; "));
        cluster.health.report_if_lasting(Problem::Quorum, message);
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    let id = files.log.id();
    if let Err(error) = blocking(|| role.starts.raise(id, role.starts.of(id) + 1)) {
        tracing::warn!(error = chain(&error), "cannot count this start of the voter");
    }
    Ok(files)
}

/// Reports this voter's count for the life of the node. Stops Raft if a voter that was down until now knows a higher one.
pub(crate) async fn keep_reporting(cluster: &Cluster, role: &VoterRole, quorum: &QuorumNode) {
    let id = quorum.id();
    let began_empty = !quorum.has_log();
    loop {
        let copied_offset = began_empty.then(|| quorum.metadata().image().end_offset());
        let own = StartsReport { voter: id, starts: role.starts.of(id), copied_offset };
        if report(cluster, own, &addresses(cluster, &quorum.voters())).await.is_outdated {
            return quorum
                .stop("its directory is older than its last start, or a recovery has removed it")
                .await;
        }
        tokio::time::sleep(REPORT_INTERVAL).await;
    }
}

/// Returns the addresses of the configured and the stored voters, each with its node id if that is known.
fn addresses(cluster: &Cluster, stored: &BTreeMap<VoterId, Voter>) -> BTreeMap<Address, Option<i32>> {
    let config = &cluster.config;
    let configured = config.voters.iter().map(|voter| (voter.address.clone(), voter.id));
    let stored =
        stored.iter().map(|(id, voter)| (config.voter_address(id.node_id, &voter.address), Some(id.node_id)));
    configured.chain(stored).collect()
}

async fn report(
    cluster: &Cluster,
    own: StartsReport,
    addresses: &BTreeMap<Address, Option<i32>>,
) -> StartCountResponses {
    let request = PeerRequest::ReportStarts(own);
    let peers = cluster.control.peers();
    let calls =
        addresses.keys().map(|address| peers.call(address, &request, cluster.config.election_timeout));
    let mut responses = StartCountResponses::default();
    for ((address, node_id), response) in addresses.iter().zip(join_all(calls).await) {
        match response {
            Ok(KnownStarts { node_id, .. }) if node_id == own.voter.node_id => {}
            Ok(known) => {
                responses.nodes.insert(known.node_id);
                responses.has_log |= known.has_log;
                responses.is_outdated |= known.starts > own.starts;
            }
            // Release 0.2 does not know the request.
            Err(PeerError::Rejected(Rejection::Refused { code, .. }))
                if code == ErrorCode::InvalidRequest.code() =>
            {
                responses.nodes.extend(node_id);
                responses.has_log = true;
            }
            Err(error) => responses.failures.push(format!("voter {address}: {error}")),
        }
    }
    #[cfg(test)]
    let responses = StartCountResponses {
        is_outdated: crate::simulation::Bug::TrustedBackup.instead(responses.is_outdated, false),
        ..responses
    };
    responses
}

fn replace_files(broker: &BrokerState) -> io::Result<VoterFiles> {
    let storage = broker.partitions.storage();
    let kept = strays::move_aside(&**storage, broker.data_dir_path(), DIRECTORY).map_err(io::Error::other)?;
    tracing::warn!(
        "this voter's log is older than its last start, or a recovery has removed the voter; it counts as a lost disk, \
         and is kept as {kept}"
    );
    let id = VoterId { node_id: broker.node_id, directory: random_id(broker.random.lock().as_mut()) };
    VoterFiles::open(storage, &broker.disk, id, &broker.clock)
}
