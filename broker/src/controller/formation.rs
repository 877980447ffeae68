//! Forms a new quorum, or keeps a controller in touch with an existing one.
//!
//! A quorum is formed only when every configured voter answers and none has a log. A majority would not do: two nodes with
//! empty disks could otherwise replace the metadata of a third that is down.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::service::Controller;
use crate::broker_state::BrokerState;
use crate::catalog::image::MetadataImage;
use crate::cluster::credentials;
use crate::cluster::health::Problem;
use crate::cluster::node::Cluster;
use crate::config::cluster_config::ConfiguredVoter;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::peer::connection::PeerError;
use crate::peer::messages::{ControllerRequest, PeerRequest, QuorumStatus, Rejection, VoterIdentity};
use crate::quorum::stored::Voter;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// Returns this controller's answer to [`PeerRequest::Identify`].
pub(crate) fn identity(broker: &BrokerState, cluster: &Cluster, controller: &Controller) -> VoterIdentity {
    let name =
        |voter: &ConfiguredVoter| voter.id.map_or_else(|| voter.address.to_string(), |id| id.to_string());
    let mut configured: Vec<String> = cluster.config.voters.iter().map(name).collect();
    configured.sort();
    VoterIdentity {
        id: controller.quorum.id(),
        configured,
        has_log: controller.quorum.has_log(),
        was_member: broker.data_dir.quorum_id().is_some(),
        has_standalone_data: cluster.standalone.is_some(),
        obstacle: cluster.voter.as_ref().and_then(|role| role.formation_obstacle.lock().clone()),
    }
}

/// Runs for the life of the node.
pub(crate) async fn run(broker: &BrokerState, cluster: &Cluster, controller: Arc<Controller>) {
    while !controller.quorum.has_log() {
        match form(broker, cluster, &controller).await {
            Ok(FormationProgress::HasQuorum) => break,
            Ok(FormationProgress::Waiting) => cluster.health.clear(Problem::Formation),
            Err(message) => cluster.health.report(Problem::Formation, message),
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    cluster.health.clear(Problem::Formation);
    loop {
        let announced = announce(cluster, &controller).await;
        *controller.last_status.lock() = announced.as_ref().ok().cloned();
        let interval = match announced {
            Ok(status) => {
                cluster.health.clear(Problem::Quorum);
                controller.first_committed_end.get_or_init(|| status.committed_end);
                note_voters(cluster, &controller, &status);
                ANNOUNCE_INTERVAL
            }
            Err(error) => {
                cluster.health.report_if_lasting(Problem::Quorum, error.to_string());
                RETRY_INTERVAL
            }
        };
        tokio::time::sleep(interval).await;
    }
}

/// Reports the end of Raft, such as after a failed write to its log.
pub(crate) async fn report_failure(cluster: &Cluster, controller: &Controller) {
    let failure = controller.quorum.wait_for_failure().await;
    let message = format!("this voter has stopped; fix the cause and restart it: {failure}");
    cluster.health.report(Problem::StoppedVoter, message);
}

enum FormationProgress {
    /// Another voter will form the quorum.
    Waiting,
    HasQuorum,
}

async fn form(
    broker: &BrokerState,
    cluster: &Cluster,
    controller: &Controller,
) -> Result<FormationProgress, String> {
    let own = identity(broker, cluster, controller);
    let voters = &cluster.config.voters;
    let request = PeerRequest::Identify;
    let asked = voters
        .iter()
        .map(|voter| controller.peers.call(&voter.address, &request, cluster.config.election_timeout));
    let answers: Vec<_> = voters.iter().zip(join_all(asked).await).collect();
    if answers.iter().any(|(_, answer)| matches!(answer, Ok(VoterIdentity { has_log: true, .. }))) {
        return match own.has_standalone_data {
            true => Err("the data directory has the topics of a standalone broker, and cannot join a cluster that was formed \
                         without it; empty this directory and lose those topics, or, if the other voters have no data \
                         worth keeping, empty theirs"
                .to_owned()),
            false => Ok(FormationProgress::HasQuorum),
        };
    }
    if let Some(role) = &cluster.voter {
        *role.formation_obstacle.lock() = obstacle(cluster, controller, &answers);
    }
    let identities = check(&own, answers)?;
    let mut with_data = identities.iter().filter(|(_, identity)| identity.has_standalone_data);
    let founder = match (with_data.next(), with_data.next()) {
        (Some((one, _)), Some((other, _))) => {
            return Err(format!(
                "voters {one} and {other} both have the topics of a standalone broker; empty one directory"
            ));
        }
        (Some((_, only)), None) => Some(only.id),
        (None, _) => identities.iter().map(|(_, identity)| identity.id).min(),
    };
    if founder != Some(own.id) {
        return Ok(FormationProgress::Waiting);
    }
    if own.has_standalone_data {
        blocking(|| broker.metadata.move_to_quorum(broker.clock.now())).map_err(|error| chain(&error))?;
    }
    let voter = |(configured, identity): (&ConfiguredVoter, VoterIdentity)| {
        (
            identity.id,
            Voter { address: configured.address.clone(), has_standalone_data: identity.has_standalone_data },
        )
    };
    let voters: BTreeMap<_, _> = identities.into_iter().map(voter).collect();
    tracing::info!(voters = own.configured.join(","), "forming a new quorum");
    controller.quorum.initialize(voters).await.map_err(|error| format!("cannot form the quorum: {error}"))?;
    Ok(FormationProgress::HasQuorum)
}

/// Returns the reason why this node could not work in a new quorum. Its formation cannot be undone, so every voter must
/// first have logged in to every other.
fn obstacle(
    cluster: &Cluster,
    controller: &Controller,
    answers: &[(&ConfiguredVoter, Result<VoterIdentity, PeerError>)],
) -> Option<String> {
    let mut imports_users = false;
    for (voter, answer) in answers {
        match answer {
            Ok(identity) => imports_users |= identity.has_standalone_data,
            Err(error) => return Some(format!("it cannot reach voter {voter}: {error}")),
        }
    }
    if imports_users {
        return None;
    }
    // Any voter may become the controller that stores its initial users.
    let initial = MetadataImage::default().after(&controller.founding.initial_users).ok()?;
    credentials::check_login(cluster.control.peers(), &initial).err().map(|error| error.to_string())
}

/// Checks that all voters have answered, agree with the configuration, and are new.
fn check<'a>(
    own: &VoterIdentity,
    answers: Vec<(&'a ConfiguredVoter, Result<VoterIdentity, PeerError>)>,
) -> Result<Vec<(&'a ConfiguredVoter, VoterIdentity)>, String> {
    let mut identities = Vec::<(_, VoterIdentity)>::new();
    let mut faults = Vec::new();
    for (voter, answer) in answers {
        let fault = match answer {
            Err(PeerError::Rejected(Rejection::NotController { .. })) => "it is starting".to_owned(),
            Err(error) => error.to_string(),
            Ok(other) if other.configured != own.configured => format!(
                "inconsistent controller.quorum.voters: it lists {}, but this node lists {}",
                other.configured.join(","),
                own.configured.join(",")
            ),
            Ok(other) if identities.iter().any(|(_, known)| known.id.node_id == other.id.node_id) => {
                format!("duplicate node.id {}", other.id.node_id)
            }
            Ok(other) if voter.id.is_some_and(|id| id != other.id.node_id) => {
                format!("it has node.id {}", other.id.node_id)
            }
            Ok(other) if other.was_member => {
                "it has belonged to a quorum, whose log is lost on all voters".to_owned()
            }
            Ok(VoterIdentity { obstacle: Some(obstacle), .. }) => obstacle,
            Ok(other) => {
                identities.push((voter, other));
                continue;
            }
        };
        faults.push(format!("voter {voter}: {fault}"));
    }
    if faults.is_empty() {
        Ok(identities)
    } else {
        Err(format!("a new cluster needs all its voters; {}", faults.join("; ")))
    }
}

async fn announce(
    cluster: &Cluster,
    controller: &Controller,
) -> Result<QuorumStatus, crate::cluster::controller_client::ControllerError> {
    let timeout = cluster.config.election_timeout * 2;
    if let (Some(standalone), None) = (&cluster.standalone, controller.quorum.metadata().image().quorum_id())
    {
        let form = ControllerRequest::Form { changes: standalone.to_changes() };
        cluster.control.call::<i64>(form, timeout * 5).await?;
    }
    let id = controller.quorum.id();
    let address = cluster.controller_address.clone();
    cluster
        .control
        .call(
            ControllerRequest::Announce { id, address, wants_to_vote: cluster.config.joins_quorum },
            timeout,
        )
        .await
}

/// Reports a difference between the configured and the actual voters. The quorum works regardless.
fn note_voters(cluster: &Cluster, controller: &Controller, status: &QuorumStatus) {
    let own = controller.quorum.id();
    if !status.voters.iter().any(|(id, ..)| id.node_id == own.node_id) {
        let message = format!(
            "this controller is not a voter; add it with `tidemill cluster add-voter {}`",
            own.node_id
        );
        return cluster.health.report_if_lasting(Problem::Voters, message);
    }
    let actual: Vec<i32> = status.voters.iter().map(|(id, ..)| id.node_id).collect();
    let configured: Option<std::collections::BTreeSet<i32>> =
        cluster.config.voters.iter().map(|voter| voter.id).collect();
    match configured.map(Vec::from_iter).filter(|configured| *configured != actual) {
        Some(configured) => cluster.health.report(
            Problem::Voters,
            format!("inconsistent controller.quorum.voters: this node lists {configured:?}, but the voters are {actual:?}"),
        ),
        None => cluster.health.clear(Problem::Voters),
    }
}
