//! One replica of a partition: its log, its role, its high watermark, and the requests that wait for it.
//!
//! Appends are serialized (see `group_commit`), and reads may come from any thread. The role changes only under the log's
//! write lock, so an operation that holds the lock and has checked the leader epoch completes within that epoch.
//! Locks are taken in the order log, leadership, waiters.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};
use tidemill_environment::Now;
use tidemill_log::{
    AppendError, AppendOptions, AppendOrigin, AppendedInfo, MaintenanceError, PartitionLog, SyncError,
    ValidatedBatches,
};
use tidemill_protocol::Uuid;

use super::fault::{Fault, FaultKind};
use super::group_commit::AppendFailure;
use super::leadership::Leadership;
use super::waiters::{Closed, Waiters};
use crate::catalog::cluster::PartitionImage;
use crate::config::flush_policy::FlushPolicy;
use crate::environment::blocking;
use crate::error_chain::chain;

/// How long a network thread waits for a log before it hands its other tasks to another thread. The holder of the lock may
/// be stuck on the disk.
const LOCK_WAIT: Duration = Duration::from_millis(20);

/// A partition's identity inside the broker. Names can be reused, ids cannot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct PartitionId {
    pub(crate) topic_id: Uuid,
    pub(crate) index: i32,
}

/// The role of a replica in one leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Leader {
        epoch: i32,
    },
    Follower {
        epoch: i32,
    },
    /// The partition has no leader, or this broker is not registered.
    Idle,
}

/// The reason to believe that a follower's log lacks no tombstone for a record that it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Provenance {
    /// None. The log was found on the disk, and may be an old copy.
    Unknown,
    /// The log was empty in this leader epoch, so all of it comes from one leader's log.
    CopiedIn { epoch: i32 },
    /// The replica has been in the ISR. Since then, the leaders have kept every tombstone that it has not copied.
    InSync,
}

/// The metadata and configuration that apply to a replica.
#[derive(Debug, Clone)]
pub(crate) struct ReplicaAssignment {
    pub(crate) node_id: i32,
    pub(crate) state: Arc<PartitionImage>,
    /// Capped at the replication factor.
    pub(crate) min_isr: usize,
    /// Whether records count as replicated only after an fsync.
    pub(crate) syncs: bool,
}

/// A replica on this broker.
#[derive(Debug)]
pub(crate) struct Partition {
    id: PartitionId,
    topic: Arc<str>,
    role: Mutex<Role>,
    /// `Some` while this broker is the leader.
    leadership: Mutex<Option<Leadership>>,
    syncs: AtomicBool,
    flush_policy: Mutex<FlushPolicy>,
    log: RwLock<PartitionLog>,
    high_watermark: AtomicI64,
    /// The offset below which every replica, in sync or not, is known to have the log.
    copied_by_all: AtomicI64,
    /// The lowest offset from which the log was replaced since the cleaner last asked.
    replaced_from: AtomicI64,
    provenance: Mutex<Provenance>,
    waiters: Mutex<Waiters>,
    /// Set while the partition is in its shard's sync list.
    awaits_sync: AtomicBool,
    closed: AtomicBool,
    /// Set after an append fails with a storage error and cleared on success, so that the failure is logged
    /// once.
    writes_fail: AtomicBool,
    /// Set after a failed sync.
    failed: AtomicBool,
    fault: Mutex<Option<Fault>>,
    lost_offsets: AtomicI64,
    /// Held while the cleaner writes into the partition's directory.
    background: Mutex<()>,
}

/// Whether a partition must be put on its shard's list of logs to sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MustSync(pub(super) bool);

impl Partition {
    /// Wraps an opened log. The replica is idle until [`Self::assign`] gives it a role.
    pub(crate) fn new(id: PartitionId, topic: Arc<str>, log: PartitionLog, high_watermark: i64) -> Self {
        Self {
            id,
            topic,
            role: Mutex::new(Role::Idle),
            leadership: Mutex::default(),
            syncs: AtomicBool::new(true),
            flush_policy: Mutex::default(),
            high_watermark: AtomicI64::new(high_watermark.clamp(log.start_offset(), log.end_offset())),
            copied_by_all: AtomicI64::new(0),
            replaced_from: AtomicI64::new(log.end_offset()),
            log: RwLock::new(log),
            provenance: Mutex::new(Provenance::Unknown),
            waiters: Mutex::new(Waiters::new(id)),
            awaits_sync: AtomicBool::new(false),
            closed: AtomicBool::new(false),
            writes_fail: AtomicBool::new(false),
            failed: AtomicBool::new(false),
            fault: Mutex::default(),
            lost_offsets: AtomicI64::new(0),
            background: Mutex::default(),
        }
    }

    pub(crate) fn id(&self) -> PartitionId {
        self.id
    }

    pub(crate) fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    pub(crate) fn role(&self) -> Role {
        *self.role.lock()
    }

    pub(crate) fn flush_policy(&self) -> FlushPolicy {
        *self.flush_policy.lock()
    }

    pub(super) fn set_flush_policy(&self, policy: FlushPolicy) {
        *self.flush_policy.lock() = policy;
    }

    /// The first offset that a consumer may not see yet.
    pub(crate) fn high_watermark(&self) -> i64 {
        self.high_watermark.load(Ordering::Acquire)
    }

    /// Calls `look` with the log under a read lock.
    pub(crate) fn with_log<T>(&self, look: impl FnOnce(&PartitionLog) -> T) -> T {
        look(&self.read_log())
    }

    /// Calls `change` with the log under the write lock. Not for appends.
    pub(crate) fn with_log_mut<T>(&self, change: impl FnOnce(&mut PartitionLog) -> T) -> T {
        change(&mut self.write_log())
    }

    /// Applies the partition's committed metadata. Blocks on disk I/O if the replica must now sync its log.
    pub(crate) fn assign(&self, assignment: ReplicaAssignment, now: Duration) {
        let ReplicaAssignment { node_id, state, min_isr, syncs } = assignment;
        let log = self.write_log();
        let role = match state.leader {
            Some(leader) if leader == node_id => Role::Leader { epoch: state.leader_epoch },
            Some(_) => Role::Follower { epoch: state.leader_epoch },
            None => Role::Idle,
        };
        self.syncs.store(syncs, Ordering::Release);
        self.set_role(role);
        if state.isr.contains(&node_id) {
            *self.provenance.lock() = Provenance::InSync;
        } else if role == Role::Idle && !state.elr.contains(&node_id) {
            // The next leader may have lost records that this replica has.
            *self.provenance.lock() = Provenance::Unknown;
        }
        if matches!(role, Role::Leader { .. }) {
            let mut leadership = self.leadership.lock();
            let leadership = leadership
                .get_or_insert_with(|| Leadership::new(node_id, Arc::clone(&state), log.end_offset()));
            leadership.follow(state, min_isr, now);
            self.advance(&log, leadership, now);
            if leadership.is_under_min_isr() {
                self.waiters().close(Closed::NotEnoughReplicas);
            }
        }
        let must_sync = syncs && log.synced_offset() < log.end_offset();
        drop(log);
        if must_sync {
            self.sync(now);
        }
    }

    /// Gives up the role, because the broker's registration has ended.
    pub(crate) fn make_idle(&self) {
        let _log = self.write_log();
        self.set_role(Role::Idle);
    }

    /// The caller holds the log's write lock.
    fn set_role(&self, role: Role) {
        if std::mem::replace(&mut *self.role.lock(), role) != role {
            *self.leadership.lock() = None;
            self.copied_by_all.store(0, Ordering::Release);
            // The awaited offsets may be truncated and then hold other records.
            self.waiters().close(Closed::Gone);
        }
    }

    /// Calls `change` if this broker is the leader, then advances the high watermark as far as possible.
    pub(crate) fn lead<T>(
        &self,
        now: Duration,
        change: impl FnOnce(&PartitionLog, &mut Leadership) -> T,
    ) -> Option<T> {
        let log = self.read_log();
        let mut leadership = self.leadership.lock();
        let leadership = leadership.as_mut()?;
        let result = change(&log, leadership);
        self.advance(&log, leadership, now);
        Some(result)
    }

    /// Returns the leader's state, which is `None` on other replicas.
    pub(super) fn leadership(&self) -> MutexGuard<'_, Option<Leadership>> {
        self.leadership.lock()
    }

    pub(super) fn waiters(&self) -> MutexGuard<'_, Waiters> {
        self.waiters.lock()
    }

    /// Raises a leader's high watermark, and releases the requests that waited for it.
    fn advance(&self, log: &PartitionLog, leadership: &Leadership, now: Duration) {
        let own_end_offset = if self.syncs() { log.synced_offset() } else { log.end_offset() };
        self.copied_by_all.store(leadership.copied_by_all(), Ordering::Release);
        let committed = leadership.committed_offset(own_end_offset, now);
        #[cfg(test)]
        let committed = crate::simulation::Bug::EarlyHighWatermark.instead(committed, Some(own_end_offset));
        if let Some(offset) = committed
            && offset > self.high_watermark.fetch_max(offset, Ordering::AcqRel)
        {
            self.waiters().advance(offset);
        }
    }

    /// Returns whether records count as replicated only after an fsync.
    pub(crate) fn syncs(&self) -> bool {
        self.syncs.load(Ordering::Acquire)
    }

    /// Appends batches and returns whether the caller must add the partition to its shard's sync list.
    ///
    /// The caller must hold the shard's append lock. Batches are validated before the log is locked, so that
    /// readers do not wait for decompression.
    pub(super) fn append(
        &self,
        records: Bytes,
        options: AppendOptions,
        now: Now,
    ) -> Result<(AppendedInfo, MustSync), AppendFailure> {
        let config = self.with_log(|log| log.config().clone());
        let batches = ValidatedBatches::new(records, options.origin, &config, now)?;
        let epoch = options.leader_epoch;
        let is_replica = options.origin == AppendOrigin::Replica;
        let mut log = self.write_log();
        if self.role() != if is_replica { Role::Follower { epoch } } else { Role::Leader { epoch } } {
            return Err(AppendFailure::Closed);
        }
        let appended = log.append_validated(batches, options, now);
        self.log_write_state(&appended);
        if let Err(error @ (AppendError::Storage(_) | AppendError::Refused(_))) = &appended {
            self.note_failed_write(&log, error);
        }
        let appended = appended?;
        if let Some(leadership) = &*self.leadership.lock() {
            self.advance(&log, leadership, now.monotonic);
        }
        // A follower syncs by itself, before its next fetch.
        let wanted = (self.syncs() && !is_replica) || log.has_unsynced_closed_segments();
        drop(log);
        self.waiters().wake_followers();
        // Only the first append adds the partition to the list, where it stays until the sync begins.
        Ok((appended, MustSync(wanted && !self.awaits_sync.swap(true, Ordering::AcqRel))))
    }

    /// Syncs the records that were appended before the call. Blocks on disk I/O.
    pub(crate) fn sync(&self, now: Duration) {
        // Cleared first: an append during the sync puts the partition on the list again.
        self.awaits_sync.store(false, Ordering::Release);
        let ticket = {
            let mut log = self.write_log();
            // The directory may belong to a recreated topic by now.
            if self.is_closed() {
                return;
            }
            log.forget_finished_transactions(self.high_watermark());
            log.begin_sync()
        };
        let outcome = ticket.run();
        let synced = self.write_log().complete_sync(outcome);
        match synced {
            Ok(()) => drop(self.lead(now, |_, _| {})),
            Err(_) if self.is_closed() => {}
            Err(error) => self.fail(&error),
        }
    }

    /// Calls `change` on a follower's log, unless the leader epoch has changed. Blocks on disk I/O.
    ///
    /// `change` may truncate the log at either end. The high watermark then stays inside it.
    pub(crate) fn repair(
        &self,
        epoch: i32,
        change: impl FnOnce(&mut PartitionLog) -> Result<(), MaintenanceError>,
    ) -> Result<(), MaintenanceError> {
        let mut log = self.write_log();
        if self.role() != (Role::Follower { epoch }) || self.is_closed() {
            return Ok(());
        }
        let changed = change(&mut log);
        let high_watermark = self.high_watermark().clamp(log.start_offset(), log.end_offset());
        self.high_watermark.store(high_watermark, Ordering::Release);
        self.replaced_from.fetch_min(log.end_offset(), Ordering::AcqRel);
        if let Err(error) = &changed {
            self.note_failed_write(&log, error);
        }
        changed
    }

    /// Returns whether this follower can skip the records that compaction has removed from the log of `epoch`'s leader.
    /// Otherwise they may include the tombstone for one of its own records. Call it before each append.
    pub(crate) fn can_skip_compacted(&self, epoch: i32) -> bool {
        let is_empty = self.with_log(|log| log.start_offset() == log.end_offset());
        let mut provenance = self.provenance.lock();
        if is_empty && *provenance != Provenance::InSync {
            *provenance = Provenance::CopiedIn { epoch };
        }
        [Provenance::InSync, Provenance::CopiedIn { epoch }].contains(&provenance)
    }

    /// Adopts the offsets in a leader's fetch response, unless the leader epoch has changed.
    pub(crate) fn follow_leader(&self, epoch: i32, high_watermark: i64, copied_by_all: i64) {
        let log = self.read_log();
        if self.role() == (Role::Follower { epoch }) {
            self.high_watermark.fetch_max(high_watermark.min(log.end_offset()), Ordering::AcqRel);
            self.copied_by_all.store(copied_by_all, Ordering::Release);
        }
    }

    /// Returns the offset below which every replica, in sync or not, is known to have the log.
    pub(crate) fn copied_by_all(&self) -> i64 {
        self.copied_by_all.load(Ordering::Acquire)
    }

    /// Returns the lowest offset that may hold other records than at the previous call.
    pub(super) fn take_replaced_from(&self) -> i64 {
        self.replaced_from.swap(i64::MAX, Ordering::AcqRel)
    }

    /// Fails every waiting request and all later appends and waits. Returns once no append is running.
    pub(crate) fn close(&self, reason: Closed) {
        self.closed.store(true, Ordering::Release);
        drop(self.write_log());
        self.waiters.lock().close(reason);
    }

    /// Returns a guard that excludes other background writers from the partition's directory.
    pub(super) fn background_gate(&self) -> MutexGuard<'_, ()> {
        self.background.lock()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Returns whether a sync has failed, after which the log rejects writes.
    pub(crate) fn has_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Returns the number of offsets that this replica lacks and others may have; see `accepted_loss`.
    pub(crate) fn lost_offsets(&self) -> i64 {
        self.lost_offsets.load(Ordering::Acquire)
    }

    pub(super) fn set_lost_offsets(&self, count: i64) {
        self.lost_offsets.store(count, Ordering::Release);
    }

    /// Returns the current storage failure, if any. It does not wait for the log.
    pub(crate) fn fault(&self) -> Option<Fault> {
        if self.lost_offsets() > 0 {
            let cause = format!("{}-{} was opened without some of its records", self.topic, self.id.index);
            return Some(Fault::new(FaultKind::Corrupt, &std::io::Error::other(cause)));
        }
        let is_deleted = |offset| self.log.try_read().is_some_and(|log| offset < log.start_offset());
        let mut fault = self.fault.lock();
        fault.take_if(|fault| {
            fault.has_passed() || (!self.has_failed() && fault.offset.is_some_and(is_deleted))
        });
        fault.clone()
    }

    /// Records a storage failure, unless a more severe one is known.
    pub(crate) fn note_fault(&self, fault: Fault) {
        let mut known = self.fault.lock();
        if known.as_ref().is_none_or(|known| known.kind <= fault.kind) {
            *known = Some(fault);
        }
    }

    /// Returns whether a sync or the latest append has failed.
    pub(crate) fn rejects_writes(&self) -> bool {
        self.has_failed() || self.writes_fail.load(Ordering::Relaxed)
    }

    /// Logs the first append that the disk rejects, and the first that succeeds afterwards.
    fn log_write_state(&self, appended: &Result<AppendedInfo, AppendError>) {
        match appended {
            Err(AppendError::Storage(error)) if !self.writes_fail.swap(true, Ordering::Relaxed) => {
                tracing::error!(topic = %self.topic, partition = self.id.index, error = chain(error),
                    "cannot write; producers get KAFKA_STORAGE_ERROR until the cause is fixed");
            }
            Ok(_) if self.writes_fail.swap(false, Ordering::Relaxed) => {
                tracing::info!(topic = %self.topic, partition = self.id.index, "writes succeed again");
            }
            _ => {}
        }
    }

    /// Consumes the partition and returns its log.
    pub(super) fn into_log(self) -> PartitionLog {
        self.log.into_inner()
    }

    fn note_failed_write(&self, log: &PartitionLog, error: &(dyn std::error::Error + 'static)) {
        match log.check_writable() {
            Ok(()) => self.note_fault(Fault::of_write(error)),
            Err(error) => self.fail(&error),
        }
    }

    fn fail(&self, error: &SyncError) {
        if !self.failed.swap(true, Ordering::AcqRel) {
            tracing::error!(topic = %self.topic, partition = self.id.index, %error,
                "sync failed: the log rejects writes until it is copied from another replica or the broker is restarted");
        }
        self.note_fault(Fault::new(FaultKind::Unsynced, error));
        self.waiters.lock().close(Closed::SyncFailed);
    }

    fn read_log(&self) -> RwLockReadGuard<'_, PartitionLog> {
        self.log.try_read_for(LOCK_WAIT).unwrap_or_else(|| blocking(|| self.log.read()))
    }

    fn write_log(&self) -> RwLockWriteGuard<'_, PartitionLog> {
        self.log.try_write_for(LOCK_WAIT).unwrap_or_else(|| blocking(|| self.log.write()))
    }
}
