//! The rules for changing a partition's replicas, ISR and leader (KIP-455, KIP-966). No I/O.
//!
//! ```text
//!          leaves while the ISR is, or falls, below its minimum        unclean shutdown
//! ISR ------------------------------------------------------> ELR ----------------------> last known ELR
//! ```
//!
//! A leader is chosen from the ISR, then from the ELR. Both lists hold only replicas with every committed record.
//!
//! After every change, the ISR has only active brokers, the leader is a member of the ISR or there is none,
//! and the ELR is empty unless the ISR is below its minimum. Every record increases the partition epoch, and
//! a change of the leader also increases the leader epoch.

use tidemill_protocol::ErrorCode;

use super::change::{Change, TopicId};
use super::cluster::{PartitionImage, without};
use super::image::{MetadataImage, TopicImage};

/// The next state of a partition. [`Self::finish`] restores the invariants and returns the record.
pub(crate) struct PartitionChange<'a> {
    image: &'a MetadataImage,
    topic: &'a TopicImage,
    index: i32,
    before: &'a PartitionImage,
    state: PartitionImage,
}

impl<'a> PartitionChange<'a> {
    /// Starts a change; `None` if the partition does not exist.
    pub(crate) fn new(image: &'a MetadataImage, topic: &'a TopicImage, index: i32) -> Option<Self> {
        let before = topic.partition(index)?;
        Some(Self { image, topic, index, before, state: PartitionImage::clone(before) })
    }

    /// Starts a change of every partition for which `is_affected` holds.
    pub(crate) fn each(
        image: &'a MetadataImage,
        is_affected: impl Fn(&PartitionImage) -> bool + Copy,
    ) -> impl Iterator<Item = Self> {
        image.topics().flat_map(move |topic| {
            let affected = topic.indexed_partitions().filter(move |(_, state)| is_affected(state));
            affected.filter_map(move |(index, _)| Self::new(image, topic, index))
        })
    }

    pub(crate) fn topic(&self) -> &'a TopicImage {
        self.topic
    }

    pub(crate) fn index(&self) -> i32 {
        self.index
    }

    pub(crate) fn state(&self) -> &PartitionImage {
        &self.state
    }

    /// Replaces the ISR, and keeps the ELR consistent with it.
    pub(crate) fn set_isr(&mut self, isr: Vec<i32>) {
        let state = &mut self.state;
        if isr.len() >= state.min_isr(self.image.min_isr(self.topic)) {
            state.elr.clear();
            state.last_known_elr.clear();
        } else {
            state.elr = without(&[state.elr.as_slice(), &state.isr].concat(), &isr);
            state.last_known_elr = without(&state.last_known_elr, &isr);
        }
        if !isr.is_empty() {
            state.required_logs = 0;
        }
        state.isr = isr;
    }

    /// Handles a replica that may have lost unsynced records.
    pub(crate) fn note_unclean_shutdown(&mut self, broker: i32) {
        self.set_isr(without(&self.state.isr, &[broker]));
        if self.state.elr.contains(&broker) {
            self.state.elr.retain(|replica| *replica != broker);
            self.state.last_known_elr.push(broker);
        }
    }

    /// Handles a replica that has lost its whole log.
    pub(crate) fn note_lost_log(&mut self, broker: i32) {
        self.note_unclean_shutdown(broker);
        self.state.last_known_elr.retain(|replica| *replica != broker);
    }

    /// Makes another member of the ISR the leader, if there is one.
    pub(crate) fn hand_over(&mut self) {
        let others = without(&self.state.isr, self.state.leader.as_slice());
        self.state.leader = self.first_active(&others).or(self.state.leader);
    }

    /// Increases the leader epoch even if the leader stays, which makes it start afresh with all followers.
    pub(crate) fn begin_leader_epoch(&mut self) {
        self.state.leader_epoch += 1;
    }

    /// Makes the preferred replica the leader.
    ///
    /// # Errors
    /// ELECTION_NOT_NEEDED, or PREFERRED_LEADER_NOT_AVAILABLE if it is not in the ISR.
    pub(crate) fn elect_preferred(&mut self) -> Result<(), ErrorCode> {
        let preferred = self.state.replicas.first().copied();
        if self.state.leader == preferred {
            return Err(ErrorCode::ElectionNotNeeded);
        }
        if !preferred.is_some_and(|preferred| self.state.isr.contains(&preferred)) {
            return Err(ErrorCode::PreferredLeaderNotAvailable);
        }
        self.state.leader = preferred;
        Ok(())
    }

    /// Makes a replica of an offline partition the leader. The others will truncate their logs to match it, so they are no
    /// longer eligible.
    pub(crate) fn elect_outside_isr(&mut self, leader: i32) {
        let state = &mut self.state;
        state.last_known_elr.append(&mut state.elr);
        self.set_isr(vec![leader]);
        self.state.leader = Some(leader);
    }

    /// Handles the election of a log with an accepted loss, which the other replicas copy from its start.
    pub(crate) fn note_followers_start_empty(&mut self) {
        self.state.last_known_elr.clear();
    }

    /// Starts moving the partition to `target`, in place of any running reassignment.
    pub(crate) fn reassign(&mut self, target: &[i32]) {
        let state = &mut self.state;
        // An added replica that is already eligible may be the only one with all records, so it is removed like an old one.
        let is_old = |replica: &i32| {
            !state.adding.contains(replica)
                || [&state.isr, &state.elr, &state.last_known_elr].iter().any(|list| list.contains(replica))
                    && !target.contains(replica)
        };
        let old: Vec<i32> = state.replicas.iter().copied().filter(is_old).collect();
        state.adding = without(target, &old);
        state.removing = without(&old, target);
        state.replicas = [target, &state.removing].concat();
    }

    /// Returns to the replicas from before the running reassignment.
    ///
    /// # Errors
    /// NO_REASSIGNMENT_IN_PROGRESS.
    pub(crate) fn cancel_reassignment(&mut self) -> Result<(), ErrorCode> {
        if !self.state.is_reassigning() {
            return Err(ErrorCode::NoReassignmentInProgress);
        }
        self.reassign(&without(&self.state.replicas, &self.state.adding));
        Ok(())
    }

    /// Returns the record, or `None` if nothing changed.
    pub(crate) fn finish(mut self) -> Option<Change> {
        self.settle();
        (self.state != *self.before).then(|| self.into_change())
    }

    /// Returns a record even if nothing changed, which makes all requests with the old partition epoch fail.
    pub(crate) fn finish_in_new_epoch(mut self) -> Change {
        self.settle();
        self.into_change()
    }

    fn settle(&mut self) {
        let image = self.image;
        self.set_isr(self.state.isr.iter().copied().filter(|replica| image.is_active(*replica)).collect());
        if self.state.isr.is_empty()
            && let Some(eligible) = self.first_active(&self.state.elr)
        {
            self.set_isr(vec![eligible]);
        }
        self.complete_reassignment();
        if !self.state.leader.is_some_and(|leader| self.state.isr.contains(&leader)) {
            self.state.leader = self.first_active(&self.state.isr);
        }
    }

    /// Returns the most preferred active replica among `candidates`.
    fn first_active(&self, candidates: &[i32]) -> Option<i32> {
        let is_available = |replica: &i32| candidates.contains(replica) && self.image.is_active(*replica);
        self.state.replicas.iter().copied().find(is_available)
    }

    /// Drops the old replicas once all new ones are in sync, and enough remain to accept writes.
    fn complete_reassignment(&mut self) {
        let state = &mut self.state;
        let target = state.target_replicas();
        let isr = without(&state.isr, &state.removing);
        let has_caught_up = state.adding.iter().all(|replica| isr.contains(replica));
        if state.is_reassigning()
            && has_caught_up
            && isr.len() >= self.image.min_isr(self.topic).min(target.len())
        {
            state.replicas = target;
            state.adding.clear();
            state.removing.clear();
            self.set_isr(isr);
        }
    }

    fn into_change(self) -> Change {
        let mut state = self.state;
        state.partition_epoch += 1;
        state.leader_epoch += i32::from(state.leader != self.before.leader);
        Change::PartitionChanged { topic: TopicId(self.topic.id), index: self.index, state }
    }
}

/// Returns `changes`, followed by the changes that `edit` and the new state of the brokers cause in the affected partitions.
pub(crate) fn with_partitions(
    image: &MetadataImage,
    mut changes: Vec<Change>,
    is_affected: impl Fn(&PartitionImage) -> bool + Copy,
    edit: impl Fn(&mut PartitionChange<'_>),
) -> Vec<Change> {
    // Committing a conflicting change fails with the reason.
    if let Ok(after) = image.after(&changes) {
        changes.extend(PartitionChange::each(&after, is_affected).filter_map(|mut change| {
            edit(&mut change);
            change.finish()
        }));
    }
    changes
}
