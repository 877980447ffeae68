//! Decides how a task starts, from the stored offset, the state of the replication slot and `snapshot.mode`.
//!
//! A slot can resume at the stored LSN only if it exists, is valid, and that LSN is between its
//! `confirmed_flush_lsn` and the end of the server's WAL. Otherwise changes may be lost, and the task either
//! takes a new snapshot, if the snapshot mode allows recovery, or fails.

use std::fmt;

use tidemill_connect_api::ConnectorError;

use super::catalog::SourceCatalog;
use super::config::options::SourceOptions;
use super::config::snapshot_mode::SnapshotMode;
use super::drift::DriftTracker;
use super::position::{SnapshotPosition, SourcePosition};
use super::replication::missed_changes::MissedChanges;
use super::replication::{publication, replica_identity};
use crate::postgres::connection::failure;

/// The state of a slot in `pg_replication_slots`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SlotState {
    /// `confirmed_flush_lsn`. The slot cannot resend earlier changes. It is 0 while the slot is being created.
    pub(super) confirmed_lsn: u64,
    /// The start of the WAL that the slot needs; `None` if it is invalidated.
    pub(super) restart_lsn: Option<u64>,
    /// Whether the slot was invalidated because its WAL was removed (`max_slot_wal_keep_size`).
    pub(super) is_lost: bool,
    /// The current end of the server's WAL.
    pub(super) end_lsn: u64,
    /// The amount of WAL that the slot retains.
    pub(super) kept_bytes: u64,
    /// Whether a session is streaming from it.
    pub(super) is_active: bool,
}

/// What a task does first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum StartPlan {
    /// Creates the slot, replacing an invalidated one, and reads its exported snapshot if one is needed.
    CreateSlot { snapshot: Option<SnapshotPosition> },
    /// Streams from `lsn`. A snapshot, if needed, is read once the stream has caught up with it.
    Resume { lsn: u64, snapshot: Option<SnapshotPosition> },
    /// Does nothing: `initial_only` has completed.
    Rest,
}

impl fmt::Display for StartPlan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CreateSlot { snapshot: None } => write!(formatter, "create the slot"),
            Self::CreateSlot { snapshot: Some(_) } => {
                write!(formatter, "create the slot and take a snapshot")
            }
            Self::Resume { lsn, snapshot: None } => write!(formatter, "resume at LSN {lsn}"),
            Self::Resume { lsn, snapshot: Some(_) } => {
                write!(formatter, "resume at LSN {lsn} and take a snapshot")
            }
            Self::Rest => write!(formatter, "stay idle"),
        }
    }
}

/// How a task starts.
pub(super) struct TaskStart {
    pub(super) plan: StartPlan,
    /// Whether the connector has no offsets and no slot.
    pub(super) is_first: bool,
    pub(super) is_without_offsets: bool,
    /// Whether changes since the stored offset are lost.
    pub(super) has_gap: bool,
}

/// Prepares the tables and the publication, drops a slot that cannot be used, and chooses the plan.
pub(super) async fn prepare(
    catalog: &mut SourceCatalog,
    options: &SourceOptions,
    position: Option<SourcePosition>,
    drift: &DriftTracker,
) -> Result<TaskStart, ConnectorError> {
    let mode = options.snapshot.mode;
    let is_streaming = position.is_some() && mode.has_changes;
    let mut slot = catalog.slot(&options.slot).await?;
    // Until a slot has its first position, a gap between the stored offset and that position is invisible.
    if slot.as_ref().is_some_and(|slot| slot.confirmed_lsn == 0 && slot.is_active) {
        return Err(ConnectorError::retriable(
            format!("use the replication slot {}", options.slot),
            "another session is still creating it, which waits for open transactions on the server. Find them in \
             pg_stat_activity, by xact_start",
        ));
    }
    let last_restart_lsn = drift.last_restart_lsn(&mut catalog.connection).await?;
    let restart_lsn = slot.as_ref().and_then(|slot| slot.restart_lsn);
    let is_restored = is_streaming && restart_lsn.is_some_and(|lsn| lsn < last_restart_lsn);
    if is_streaming && options.recovers_from_gaps() {
        let current = publication::id(&mut catalog.connection, options).await?;
        let has_new_publication =
            current.is_none() || drift.publication().is_some_and(|earlier| Some(earlier) != current);
        if let Some((slot, position)) = slot.as_mut().zip(position.as_ref()) {
            slot.is_lost |= has_new_publication || is_restored || slot.end_lsn < position.lsn;
        }
    } else if is_restored {
        return Err(MissedChanges::Restored.into_error(options));
    } else if is_streaming {
        publication::check_not_skipping(&mut catalog.connection, options).await?;
    }
    let is_lost = slot.as_ref().is_some_and(|slot| slot.is_lost);
    let is_first = position.is_none() && slot.is_none();
    let stored_lsn = position.as_ref().map(|position| position.lsn);
    let plan = plan(mode, position, slot).map_err(|missed| missed.into_error(options))?;
    if is_lost && matches!(plan, StartPlan::CreateSlot { .. }) {
        let dropped = catalog.drop_slot(&options.slot).await;
        dropped.map_err(|error| failure("drop the replication slot, which has missed changes", error))?;
    }
    replica_identity::apply(&mut catalog.connection, options).await?;
    let mut withheld = Vec::new();
    if options.is_exact {
        let completed = replica_identity::complete(&mut catalog.connection, options).await;
        withheld = completed.map_err(|error| failure("set the replica identity of tables", error))?;
    }
    publication::prepare(&mut catalog.connection, options, &withheld).await?;
    let has_gap = match plan {
        StartPlan::CreateSlot { .. } => !is_first,
        StartPlan::Resume { lsn, .. } => stored_lsn.is_some_and(|stored| stored != lsn),
        StartPlan::Rest => false,
    };
    Ok(TaskStart { plan, is_first, is_without_offsets: stored_lsn.is_none(), has_gap })
}

/// Chooses the plan, or reports a gap in the change stream.
fn plan(
    mode: SnapshotMode,
    position: Option<SourcePosition>,
    slot: Option<SlotState>,
) -> Result<StartPlan, MissedChanges> {
    let all_rows = Some(SnapshotPosition::default());
    let Some(SourcePosition { lsn, snapshot, .. }) = position else {
        return Ok(match (slot, all_rows.clone().filter(|_| mode.at_first)) {
            (None, snapshot) => StartPlan::CreateSlot { snapshot },
            (Some(slot), _) if slot.is_lost && mode.when_missed => {
                StartPlan::CreateSlot { snapshot: all_rows }
            }
            (Some(slot), _) if slot.is_lost => return Err(MissedChanges::Removed),
            // A task may have emitted rows and died before committing an offset. The slot holds all later
            // changes to those rows.
            (Some(slot), snapshot) => StartPlan::Resume { lsn: slot.confirmed_lsn, snapshot },
        });
    };
    if !mode.has_changes && snapshot.is_none() {
        return Ok(StartPlan::Rest);
    }
    let confirmed_lsn = slot.as_ref().map_or(0, |slot| slot.confirmed_lsn);
    let missed = match slot {
        None => MissedChanges::NoSlot,
        Some(slot) if slot.is_lost => MissedChanges::Removed,
        // Once its WAL reached that LSN, the server would start there and skip all earlier changes.
        Some(slot) if slot.end_lsn < lsn => MissedChanges::OtherServer,
        Some(slot) if slot.confirmed_lsn > lsn => MissedChanges::Skipped(slot.confirmed_lsn - lsn),
        Some(_) => {
            let snapshot = snapshot.or(all_rows.filter(|_| mode.at_each));
            return Ok(StartPlan::Resume { lsn, snapshot });
        }
    };
    match missed {
        MissedChanges::NoSlot | MissedChanges::Removed if mode.when_missed => {
            Ok(StartPlan::CreateSlot { snapshot: all_rows })
        }
        MissedChanges::Skipped(_) if mode.when_missed => {
            Ok(StartPlan::Resume { lsn: confirmed_lsn, snapshot: all_rows })
        }
        _ => Err(missed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT: SlotState = SlotState {
        confirmed_lsn: 10,
        restart_lsn: Some(5),
        is_lost: false,
        end_lsn: 30,
        kept_bytes: 25,
        is_active: false,
    };

    fn plan(
        mode: &str,
        position: Option<SourcePosition>,
        slot: Option<SlotState>,
    ) -> Result<StartPlan, MissedChanges> {
        super::plan(SnapshotMode::named(mode), position, slot)
    }

    fn at(lsn: u64) -> Option<SourcePosition> {
        Some(SourcePosition { lsn, ..SourcePosition::default() })
    }

    #[test]
    fn the_first_start_takes_a_snapshot_unless_disabled() {
        let rows = Some(SnapshotPosition::default());
        assert_eq!(plan("initial", None, None), Ok(StartPlan::CreateSlot { snapshot: rows }));
        assert_eq!(plan("no_data", None, None), Ok(StartPlan::CreateSlot { snapshot: None }));
        let resume = |snapshot| Ok(StartPlan::Resume { lsn: 10, snapshot });
        assert_eq!(plan("no_data", None, Some(SLOT)), resume(None));
        assert_eq!(plan("initial", None, Some(SLOT)), resume(Some(SnapshotPosition::default())));
    }

    #[test]
    fn later_starts_resume_and_finish_an_interrupted_snapshot() {
        let resume = |snapshot| Ok(StartPlan::Resume { lsn: 20, snapshot });
        let rows = Some(SnapshotPosition::default());
        assert_eq!(plan("initial", at(20), Some(SLOT)), resume(None));
        assert_eq!(plan("always", at(20), Some(SLOT)), resume(rows.clone()));
        let interrupted = SourcePosition { lsn: 20, snapshot: rows.clone(), ..SourcePosition::default() };
        assert_eq!(plan("initial_only", Some(interrupted), Some(SLOT)), resume(rows));
        assert_eq!(plan("initial_only", at(20), None), Ok(StartPlan::Rest));
    }

    #[test]
    fn gaps_are_never_skipped_silently() {
        let lost = SlotState { is_lost: true, ..SLOT };
        assert_eq!(plan("initial", at(20), None), Err(MissedChanges::NoSlot));
        assert_eq!(plan("initial", at(20), Some(lost.clone())), Err(MissedChanges::Removed));
        assert_eq!(plan("initial", at(4), Some(SLOT)), Err(MissedChanges::Skipped(6)));
        assert_eq!(plan("initial", at(31), Some(SLOT)), Err(MissedChanges::OtherServer));
        let rows = Some(SnapshotPosition::default());
        let create = StartPlan::CreateSlot { snapshot: rows.clone() };
        assert_eq!(plan("when_needed", at(20), None), Ok(create.clone()));
        let resume = StartPlan::Resume { lsn: 10, snapshot: rows };
        assert_eq!(plan("when_needed", at(4), Some(SLOT)), Ok(resume));
        assert_eq!(plan("when_needed", at(20), Some(lost.clone())), Ok(create.clone()));
        assert_eq!(plan("when_needed", None, Some(lost)), Ok(create));
    }
}
