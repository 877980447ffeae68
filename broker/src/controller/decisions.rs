//! The controller's decisions. Each function returns the changes of one atomic record; none does I/O.

use tidemill_protocol::ErrorCode;

use crate::catalog::change::{Change, Resource};
use crate::catalog::cluster::{BrokerImage, BrokerStatus, PartitionImage};
use crate::catalog::image::{MIN_ISR, MetadataImage};
use crate::catalog::partition_change::{PartitionChange, with_partitions};
use crate::catalog::topics;
use crate::partition::leadership::IsrProposal;
use crate::peer::messages::{PartitionKey, Register, Rejection};
use crate::placement;

#[cfg(test)]
mod tests;

/// The most partitions that an automatic rebalance moves at a time.
const MAX_AUTOMATIC_MOVES: usize = 16;

/// The settings that a new cluster stores.
pub(crate) struct FormationSettings {
    pub(crate) quorum_id: String,
    pub(crate) min_isr: String,
    pub(crate) initial_users: Vec<Change>,
}

/// Returns the first record: the metadata of a standalone broker, if any, with all its partitions offline.
pub(super) fn form(
    image: &MetadataImage,
    mut changes: Vec<Change>,
    founding: &FormationSettings,
) -> Vec<Change> {
    let (None, Ok(imported)) = (image.quorum_id(), image.after(&changes)) else { return Vec::new() };
    if !imported.security().has_had_credentials {
        changes.extend_from_slice(&founding.initial_users);
    }
    if !imported.cluster_overrides().contains_key(MIN_ISR) {
        let value = Some(founding.min_isr.clone());
        changes.push(Change::ConfigChanged {
            resource: Resource::ClusterDefault,
            key: MIN_ISR.to_owned(),
            value,
        });
    }
    changes.push(Change::QuorumFormed { quorum_id: founding.quorum_id.clone() });
    with_partitions(image, changes, |_| true, |_| {})
}

/// Registers a broker as fenced. `is_in_session` tells whether its previous registration is still alive.
pub(super) fn register(
    image: &MetadataImage,
    request: &Register,
    is_in_session: bool,
) -> Result<Vec<Change>, Rejection> {
    let Register { broker: id, registration, .. } = request;
    if request.quorum_id.is_some() && request.quorum_id.as_deref() != image.quorum_id() {
        let message = "the data directory belongs to an earlier quorum with the same cluster id; restore the voters' \
                       directories, or empty this one and lose its records";
        return Err(Rejection::refused(ErrorCode::InconsistentClusterId, message));
    }
    let previous = image.brokers().get(id);
    let has_new_disk =
        previous.is_some_and(|known| known.registration.directory_id != registration.directory_id);
    if let Some(known) = previous.map(|known| &known.registration) {
        if known == registration {
            return Ok(Vec::new());
        }
        // The lock on the directory shows that the previous process has ended, unless the directory is a copy.
        if is_in_session && (has_new_disk || known.inter_broker != registration.inter_broker) {
            let message = format!(
                "duplicate node.id {id}: the broker at {} has it; choose another id, or stop that broker and \
                 wait for its session to expire",
                known.inter_broker
            );
            return Err(Rejection::refused(ErrorCode::DuplicateBrokerRegistration, message));
        }
    }
    let active_epoch = previous.filter(|_| !has_new_disk).and_then(|known| known.active_epoch);
    let is_outdated = request.last_epoch.is_some() && request.last_epoch < active_epoch;
    #[cfg(test)]
    let is_outdated = crate::simulation::Bug::TrustedBackup.instead(is_outdated, false);
    if is_outdated {
        return Err(Rejection::OutdatedDirectory);
    }
    let was_clean = previous.is_some_and(|known| Some(known.epoch) == request.clean_epoch);
    let broker = BrokerImage {
        epoch: image.end_offset(),
        registration: registration.clone(),
        status: BrokerStatus::Fenced,
        active_epoch,
        awaits_replicas: previous.is_none_or(|known| known.awaits_replicas),
    };
    let registered = vec![Change::BrokerChanged { id: *id, broker: Some(broker) }];
    Ok(with_partitions(
        image,
        registered,
        |state| state.replicas.contains(id),
        |change| {
            if has_new_disk || request.lost.contains(&key_of(change)) {
                change.note_lost_log(*id);
            } else if !was_clean {
                change.note_unclean_shutdown(*id);
            }
        },
    ))
}

/// Checks that a broker's request belongs to its current registration.
pub(super) fn registered(image: &MetadataImage, id: i32, epoch: i64) -> Result<&BrokerImage, Rejection> {
    let broker = image.brokers().get(&id).ok_or(Rejection::NotRegistered)?;
    if broker.epoch == epoch { Ok(broker) } else { Err(Rejection::StaleEpoch) }
}

/// Fences or unfences a broker, and moves the leaders accordingly. A broker that has shut down stays so. Its
/// `unopened` replicas are no longer eligible.
pub(super) fn set_status(
    image: &MetadataImage,
    id: i32,
    status: BrokerStatus,
    unopened: &[PartitionKey],
) -> Vec<Change> {
    let changeable =
        image.brokers().get(&id).filter(|known| ![status, BrokerStatus::ShutDown].contains(&known.status));
    let Some(known) = changeable else { return Vec::new() };
    let mut broker = BrokerImage { status, ..BrokerImage::clone(known) };
    if status == BrokerStatus::Active {
        broker.active_epoch = Some(broker.epoch);
    }
    let changed = Change::BrokerChanged { id, broker: Some(broker) };
    let withdraw = |change: &mut PartitionChange<'_>| {
        if unopened.contains(&key_of(change)) {
            change.note_unclean_shutdown(id);
        }
    };
    with_partitions(image, vec![changed], |state| state.replicas.contains(&id), withdraw)
}

/// Applies a leader's ISR proposals. Outdated ones are ignored.
///
/// A follower that may not join is left out, but the partition epoch increases all the same. The leader can then stop
/// waiting for that follower, because no copy of the request can succeed later.
pub(super) fn alter_isr(
    image: &MetadataImage,
    leader: i32,
    proposals: &[(PartitionKey, IsrProposal)],
) -> Vec<Change> {
    let alter = |(key, proposal): &(PartitionKey, IsrProposal)| {
        let mut change = change_of(image, *key)?;
        let state = change.state();
        if state.leader != Some(leader) || state.partition_epoch != proposal.partition_epoch {
            return None;
        }
        let may_join = |id: i32| {
            proposal.joining.iter().any(|joining| joining.0 == id && image.is_active_in(id, joining.1))
        };
        let is_member = |id: &i32| proposal.isr.contains(id) && (state.isr.contains(id) || may_join(*id));
        let isr: Vec<i32> = state.replicas.iter().copied().filter(is_member).collect();
        tracing::info!(topic = %change.topic().name, partition = key.index, from = ?state.isr, to = ?isr, "changing the ISR");
        change.set_isr(isr);
        Some(change.finish_in_new_epoch())
    };
    proposals.iter().filter_map(alter).collect()
}

/// Returns whether changes that a broker has computed from its image at `base` are still valid.
pub(super) fn is_current(image: &MetadataImage, base: i64, changes: &[Change]) -> bool {
    base >= image.changed_at()
        && changes.iter().all(|change| match change {
            Change::PartitionChanged { topic, index, state } => image
                .partition(topic.0, *index)
                .is_none_or(|now| now.partition_epoch + 1 == state.partition_epoch),
            _ => true,
        })
}

/// Hands partitions back to their preferred leaders.
pub(super) fn elect_preferred(image: &MetadataImage) -> Vec<Change> {
    let changes = PartitionChange::each(image, |state| {
        state.leader != state.replicas.first().copied() && !state.is_reassigning()
    });
    changes.filter_map(|mut change| change.elect_preferred().ok().and_then(|()| change.finish())).collect()
}

/// Takes the next step in giving new brokers their share of the replicas. It waits while a broker is down or a partition
/// is moving, and ends with a preferred leader election.
pub(super) fn spread_to_new_brokers(image: &MetadataImage) -> Vec<Change> {
    let brokers = image.brokers();
    let is_moving = image.topics().flat_map(|topic| &topic.partitions).any(|state| state.is_reassigning());
    if !brokers.values().any(|broker| broker.awaits_replicas)
        || !brokers.keys().all(|id| image.is_active(*id))
        || is_moving
    {
        return Vec::new();
    }
    let replicas = |state: &std::sync::Arc<PartitionImage>| state.replicas.clone();
    let current =
        image.topics().map(|topic| (topic.name.to_string(), topic.partitions.iter().map(replicas).collect()));
    let Ok(balanced) = placement::rebalance(&topics::candidates(image), &current.collect(), 1) else {
        return Vec::new();
    };
    let moves = PartitionChange::each(image, |_| true).filter_map(|mut change| {
        change.reassign(balanced.get(&*change.topic().name)?.get(usize::try_from(change.index()).ok()?)?);
        change.finish()
    });
    let mut changes: Vec<Change> = moves.take(MAX_AUTOMATIC_MOVES).collect();
    if changes.is_empty() {
        changes = elect_preferred(image);
        for (id, broker) in brokers.iter().filter(|(_, broker)| broker.awaits_replicas) {
            let broker = Some(BrokerImage { awaits_replicas: false, ..BrokerImage::clone(broker) });
            changes.push(Change::BrokerChanged { id: *id, broker });
        }
    }
    changes
}

pub(super) fn change_of(image: &MetadataImage, key: PartitionKey) -> Option<PartitionChange<'_>> {
    PartitionChange::new(image, image.topic_by_id(key.topic.0)?, key.index)
}

pub(super) fn key_of(change: &PartitionChange<'_>) -> PartitionKey {
    PartitionKey { topic: crate::catalog::change::TopicId(change.topic().id), index: change.index() }
}
