//! The checks behind `/health`. None of them waits for the disk or for another node.

use crate::broker_state::BrokerState;
use crate::catalog::cluster::PartitionImage;
use crate::cluster::health::Problem;
use crate::cluster::node::Startup;
use crate::partition::fault::FaultKind;

/// The number of partitions that a finding names.
const EXAMPLES: usize = 3;

/// The result of a check, which passes if there is no obstacle.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) obstacles: Vec<String>,
    pub(crate) remarks: Vec<String>,
}

/// Checks that every local replica accepts writes, and that the node is a working member of its cluster.
pub(crate) fn ready(broker: &BrokerState) -> Findings {
    let mut findings = Findings::default();
    if let Some(cluster) = &broker.cluster {
        if *cluster.startup.borrow() != Startup::Ready {
            findings.obstacles.push("this node has not joined its cluster yet".to_owned());
        }
        for (problem, message) in cluster.health.problems() {
            let list =
                if problem == Problem::Voters { &mut findings.remarks } else { &mut findings.obstacles };
            list.push(message);
        }
        findings.obstacles.dedup();
    }
    let path = broker.data_dir_path().display();
    let disk = broker.disk.state();
    if disk.is_hanging {
        findings.obstacles.push(format!("the disk of {path} does not respond"));
    }
    if disk.is_full {
        findings.obstacles.push(format!("the disk of {path} is full"));
    }
    let mut rejecting = Vec::new();
    let mut corrupt = Vec::new();
    for (id, fault) in broker.partitions.faults() {
        // A corrupt log that no other replica can replace continues to serve.
        let is_withdrawn =
            broker.cluster.as_ref().is_some_and(|cluster| cluster.withdrawn.borrow().contains(&id));
        let is_serving =
            broker.partitions.get(id).is_some_and(|open| !open.rejects_writes()) && !is_withdrawn;
        let list = if fault.kind == FaultKind::Corrupt && is_serving { &mut corrupt } else { &mut rejecting };
        list.push(fault.cause);
    }
    findings.obstacles.extend(summary("partitions reject writes after a storage failure", &rejecting));
    findings.remarks.extend(summary("partitions have corrupt records", &corrupt));
    findings
}

/// Checks that the node is ready and has caught up, so that a rollout may stop the next one.
pub(crate) fn in_sync(broker: &BrokerState) -> Findings {
    let mut findings = ready(broker);
    let own = broker.node_id;
    // A partition without a leader cannot be caught up with, and a reassignment takes nothing away until it completes.
    let behind = partitions_where(broker, |state, _| {
        state.leader.is_some()
            && state.replicas.contains(&own)
            && !state.isr.contains(&own)
            && !state.adding.contains(&own)
    });
    findings.obstacles.extend(summary("replicas are not in sync", &behind));
    let offline =
        partitions_where(broker, |state, _| state.leader.is_none() && state.replicas.contains(&own));
    findings.remarks.extend(summary("partitions have no leader", &offline));
    if let Some(cluster) = broker.cluster.as_ref().filter(|cluster| cluster.config.is_controller) {
        let is_behind = cluster.controller.get().is_none_or(|controller| {
            // A controller that is not meant to vote has nothing to catch up with.
            let is_listed = cluster.config.voters.iter().any(|voter| voter.id == Some(own));
            let voters = controller.quorum.voters();
            let is_expected = is_listed || voters.keys().any(|voter| voter.node_id == own);
            is_expected && !(voters.contains_key(&controller.quorum.id()) && controller.has_caught_up())
        });
        if is_behind {
            findings.obstacles.push("this voter has not caught up with the quorum".to_owned());
        }
    }
    findings
}

/// Checks that every partition that tolerates the loss of a replica still accepts writes without this node, and that the
/// quorum keeps its majority.
pub(crate) fn stoppable(broker: &BrokerState) -> Findings {
    let dependent = partitions_where(broker, |state, min_isr| {
        state.isr.contains(&broker.node_id)
            && state.isr.len() <= min_isr
            && state.replication_factor() > min_isr
    });
    let mut findings = Findings::default();
    findings.obstacles.extend(summary("partitions would fall below min.insync.replicas", &dependent));
    let controller = broker.cluster.as_ref().and_then(|cluster| cluster.controller.get());
    if controller.is_some_and(|controller| controller.is_needed_for_majority()) {
        findings.obstacles.push("the other running voters are not a majority".to_owned());
    }
    findings
}

/// Returns the names of the partitions that meet a condition on their state and their minimum ISR.
fn partitions_where(broker: &BrokerState, condition: impl Fn(&PartitionImage, usize) -> bool) -> Vec<String> {
    let image = broker.metadata.image();
    let mut names = Vec::new();
    for topic in image.topics() {
        let configured = image.min_isr(topic);
        let found =
            topic.indexed_partitions().filter(|(_, state)| condition(state, state.min_isr(configured)));
        names.extend(found.map(|(index, _)| format!("{}-{index}", topic.name)));
    }
    names
}

fn summary(predicate: &str, items: &[String]) -> Option<String> {
    let more = if items.len() > EXAMPLES { "; ..." } else { "" };
    let examples = items[..items.len().min(EXAMPLES)].join("; ");
    (!items.is_empty()).then(|| format!("{} {predicate}: {examples}{more}", items.len()))
}
