//! Where a task begins, worked out from what is stored, what the server has, and what is asked for.

use super::config::snapshot_mode::SnapshotMode;
use super::position::{Position, SnapshotPosition};
use super::replication::missed_changes::MissedChanges;

/// The slot as the server has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Slot {
    /// Changes before this place are gone for this slot.
    pub(super) confirmed_lsn: u64,
    /// Whether the server has thrown away changes that the slot still needed (`max_slot_wal_keep_size`).
    pub(super) is_lost: bool,
    /// Nothing was written to the log of the server from there on.
    pub(super) end_lsn: u64,
    /// How much of its log the server keeps for the slot.
    pub(super) kept_bytes: u64,
    /// Whether a session reads from it.
    pub(super) is_active: bool,
}

/// What a task does first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Plan {
    /// It makes the slot, in the place of one that is lost, and reads the rows of the moment at which the slot begins, if there
    /// is a snapshot.
    CreateSlot { snapshot: Option<SnapshotPosition> },
    /// It reads changes from there on, and if there is a snapshot, the rows once it has all changes before them.
    Resume { lsn: u64, snapshot: Option<SnapshotPosition> },
    /// There is nothing to do any more.
    Rest,
}

/// Works out what to do first.
pub(super) fn plan(
    mode: SnapshotMode,
    position: Option<Position>,
    slot: Option<Slot>,
) -> Result<Plan, MissedChanges> {
    let all_rows = Some(SnapshotPosition::default());
    let Some(Position { lsn, snapshot, .. }) = position else {
        return Ok(match (slot, all_rows.clone().filter(|_| mode.at_first)) {
            (None, snapshot) => Plan::CreateSlot { snapshot },
            (Some(slot), _) if slot.is_lost && mode.when_missed => Plan::CreateSlot { snapshot: all_rows },
            (Some(slot), _) if slot.is_lost => return Err(MissedChanges::Removed),
            // Perhaps a task has sent rows and ended before anything was stored: what became of them since is in the changes.
            (Some(slot), snapshot) => Plan::Resume { lsn: slot.confirmed_lsn, snapshot },
        });
    };
    if !mode.has_changes && snapshot.is_none() {
        return Ok(Plan::Rest);
    }
    let confirmed_lsn = slot.as_ref().map_or(0, |slot| slot.confirmed_lsn);
    let missed = match slot {
        None => MissedChanges::NoSlot,
        Some(slot) if slot.is_lost => MissedChanges::Removed,
        // The server would begin there, once it has written so much, and skip all before.
        Some(slot) if slot.end_lsn < lsn => MissedChanges::OtherServer,
        Some(slot) if slot.confirmed_lsn > lsn => MissedChanges::Skipped(slot.confirmed_lsn - lsn),
        Some(_) => {
            let snapshot = snapshot.or(all_rows.filter(|_| mode.at_each));
            return Ok(Plan::Resume { lsn, snapshot });
        }
    };
    match missed {
        MissedChanges::NoSlot | MissedChanges::Removed if mode.when_missed => {
            Ok(Plan::CreateSlot { snapshot: all_rows })
        }
        MissedChanges::Skipped(_) if mode.when_missed => {
            Ok(Plan::Resume { lsn: confirmed_lsn, snapshot: all_rows })
        }
        _ => Err(missed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT: Slot =
        Slot { confirmed_lsn: 10, is_lost: false, end_lsn: 30, kept_bytes: 25, is_active: false };

    fn plan(mode: &str, position: Option<Position>, slot: Option<Slot>) -> Result<Plan, MissedChanges> {
        super::plan(SnapshotMode::named(mode), position, slot)
    }

    fn at(lsn: u64) -> Option<Position> {
        Some(Position { lsn, ..Position::default() })
    }

    #[test]
    fn the_first_start_reads_rows_unless_told_otherwise() {
        let rows = Some(SnapshotPosition::default());
        assert_eq!(plan("initial", None, None), Ok(Plan::CreateSlot { snapshot: rows }));
        assert_eq!(plan("no_data", None, None), Ok(Plan::CreateSlot { snapshot: None }));
        let resume = |snapshot| Ok(Plan::Resume { lsn: 10, snapshot });
        assert_eq!(plan("no_data", None, Some(SLOT)), resume(None));
        assert_eq!(plan("initial", None, Some(SLOT)), resume(Some(SnapshotPosition::default())));
    }

    #[test]
    fn later_starts_go_on_and_finish_the_snapshot_that_was_interrupted() {
        let resume = |snapshot| Ok(Plan::Resume { lsn: 20, snapshot });
        let rows = Some(SnapshotPosition::default());
        assert_eq!(plan("initial", at(20), Some(SLOT)), resume(None));
        assert_eq!(plan("always", at(20), Some(SLOT)), resume(rows.clone()));
        let interrupted = Position { lsn: 20, snapshot: rows.clone(), ..Position::default() };
        assert_eq!(plan("initial_only", Some(interrupted), Some(SLOT)), resume(rows));
        assert_eq!(plan("initial_only", at(20), None), Ok(Plan::Rest));
    }

    #[test]
    fn changes_that_were_missed_are_never_skipped_in_silence() {
        let lost = Slot { is_lost: true, ..SLOT };
        assert_eq!(plan("initial", at(20), None), Err(MissedChanges::NoSlot));
        assert_eq!(plan("initial", at(20), Some(lost.clone())), Err(MissedChanges::Removed));
        assert_eq!(plan("initial", at(4), Some(SLOT)), Err(MissedChanges::Skipped(6)));
        assert_eq!(plan("initial", at(31), Some(SLOT)), Err(MissedChanges::OtherServer));
        let rows = Some(SnapshotPosition::default());
        let create = Plan::CreateSlot { snapshot: rows.clone() };
        assert_eq!(plan("when_needed", at(20), None), Ok(create.clone()));
        let resume = Plan::Resume { lsn: 10, snapshot: rows };
        assert_eq!(plan("when_needed", at(4), Some(SLOT)), Ok(resume));
        assert_eq!(plan("when_needed", at(20), Some(lost.clone())), Ok(create.clone()));
        assert_eq!(plan("when_needed", None, Some(lost)), Ok(create));
    }
}
