//! Decides what each finding means for a table, and stores that. It does no I/O.
//!
//! ```text
//! Reported -> Marking -> Marked -> Copying or Snapshot -> Sweeping -> no drift
//! ```
//!
//! A new finding starts the repair of its table again.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use tidemill_connect_api::{SourceOffset, StoredOffsets};

use super::observation::{DriftVerdict, Observation, ObservedTable, PreviousCheck, UncapturedReason};
use super::state::{
    Drift, RepairMethod, RepairStage, SharedState, StoredTables, TableState, shared_checkpoint,
    table_checkpoint,
};
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::position::SourcePosition;
use crate::postgres::source::start_plan::{StartPlan, TaskStart};

/// The cause for the sweep that follows a first snapshot.
pub(super) const FIRST_SNAPSHOT: &str = "its topic had records before the first snapshot";

/// The state of all tables.
pub(crate) struct DriftTracker {
    pub(super) options: Arc<SourceOptions>,
    /// Whether the worker takes part in repairs. Without it, the topics do not hold tables.
    pub(super) is_enabled: bool,
    pub(super) shared: SharedState,
    pub(super) tables: BTreeMap<TableName, TableState>,
    /// The tables with a running repair.
    pub(super) repairing: BTreeSet<TableName>,
    /// The number of checks that the sweep of a table still waits for.
    pub(super) awaited_checks: BTreeMap<TableName, u8>,
    /// The tables whose checkpoints must be written, and whether the shared one must.
    pub(super) changed: BTreeSet<TableName>,
    pub(super) is_shared_changed: bool,
    generation: u64,
    /// No repair starts before the stream is at this LSN, up to which an earlier run had come.
    pub(super) resumed_lsn: u64,
    /// Whether the stored offset is beyond the point at which a promoted standby left its timeline.
    pub(super) is_ahead_of_server: bool,
    /// The OIDs of tables whose changes were ignored.
    pub(super) ignored: HashSet<i64>,
    /// The lasting problems that the last check has found.
    pub(super) risks: BTreeMap<TableName, String>,
    pub(super) wants_commit: bool,
}

impl DriftTracker {
    /// Loads the state that belongs to `position`.
    pub(crate) fn load(
        options: &Arc<SourceOptions>,
        offsets: &dyn StoredOffsets,
        position: Option<&SourcePosition>,
    ) -> Self {
        let StoredTables { shared, tables } = StoredTables::load(options, offsets);
        let mut tracker = Self {
            options: Arc::clone(options),
            is_enabled: false,
            generation: tables.values().map(|table| table.generation).max().unwrap_or(0),
            repairing: tables
                .values()
                .filter(|table| table.is_repairing())
                .map(|table| table.name.clone())
                .collect(),
            shared,
            tables,
            awaited_checks: BTreeMap::new(),
            changed: BTreeSet::new(),
            is_shared_changed: false,
            resumed_lsn: 0,
            is_ahead_of_server: false,
            ignored: HashSet::new(),
            risks: BTreeMap::new(),
            wants_commit: false,
        };
        for (name, table) in tracker.tables.clone() {
            match position {
                Some(position) if table.topic == options.topics.of(&name) => tracker.resume(&table, position),
                _ => tracker.forget(&name),
            }
        }
        match position {
            Some(position) => tracker.generation = tracker.generation.max(position.generation),
            None => tracker.shared.server = None,
        }
        tracker
    }

    /// Starts a repair again, unless the offset has its progress.
    fn resume(&mut self, table: &TableState, position: &SourcePosition) {
        let name = table.name.to_string();
        let is_ahead = table.generation > position.generation;
        let is_queued =
            position.incremental.tables.iter().any(|queued| queued.is_repair && queued.name == name);
        let can_continue = match table.stage() {
            Some(RepairStage::Reported) => return,
            None | Some(RepairStage::Sweeping { has_rows: false, .. } | RepairStage::Marked(_)) => true,
            Some(RepairStage::Copying(_)) => is_queued,
            Some(
                RepairStage::Snapshot(_) | RepairStage::Marking(RepairMethod::Shared | RepairMethod::First),
            ) => position.snapshot.is_some(),
            // An interrupted sweep does not know whether its deletes have hit keys of another encoding.
            Some(RepairStage::Marking(_) | RepairStage::Sweeping { .. }) => false,
        };
        if is_ahead || !can_continue {
            self.resumed_lsn = self.resumed_lsn.max(table.lsn);
            let cause = table.drift.as_ref().map_or("its repair was interrupted", |drift| &drift.cause);
            self.set_drift(
                &table.name,
                cause,
                RepairStage::Marking(if table.is_gone { RepairMethod::None } else { RepairMethod::Own }),
            );
        }
    }

    /// Takes the tables as they are before a snapshot of all of them, or before the first check.
    pub(crate) fn start(&mut self, observation: Option<Observation>, start: &TaskStart) {
        let Some(observation) = observation else { return };
        let names: Vec<TableName> = observation.tables.keys().cloned().collect();
        if start.has_gap {
            self.resumed_lsn = 0;
            self.shared.server = None;
        }
        self.apply(observation);
        let has_snapshot = matches!(
            start.plan,
            StartPlan::CreateSlot { snapshot: Some(_) } | StartPlan::Resume { snapshot: Some(_), .. }
        );
        let is_new = start.is_first || (self.options.repairs_drift && start.is_without_offsets);
        for name in names.iter().filter(|_| has_snapshot && (start.has_gap || is_new)) {
            let snapshot = &self.options.snapshot;
            let is_whole = self.is_snapshotted(name) && !snapshot.statements.contains_key(&name.to_string());
            // Only a repair of its own removes the rows that a table had before it gained a key.
            let has_gained_key = self.tables.get(name).is_some_and(|table| self.has_gained_key(table));
            match start.has_gap {
                true if is_whole && !has_gained_key => {
                    self.set_drift(name, "changes were lost", RepairStage::Marking(RepairMethod::Shared))
                }
                true => self.note(name, "changes were lost", RepairMethod::Own),
                false if is_whole => {
                    let rows =
                        if self.options.repairs_drift { RepairMethod::Shared } else { RepairMethod::First };
                    self.set_drift(name, FIRST_SNAPSHOT, RepairStage::Marking(rows));
                }
                false => {}
            }
        }
    }

    /// Returns whether the topic of a table with a key needs a truncate event for its rows without one.
    pub(super) fn has_gained_key(&self, table: &TableState) -> bool {
        table.has_key && table.has_keyless_rows && self.options.is_exact
    }

    /// Returns whether the user wants the rows that a table has when its capture begins.
    fn is_snapshotted(&self, table: &TableName) -> bool {
        let snapshot = &self.options.snapshot;
        snapshot.mode.at_first
            && snapshot.tables.as_ref().is_none_or(|tables| tables.is_match(&table.to_string()))
    }

    pub(super) fn known(&self) -> PreviousCheck {
        let fingerprint =
            |table: &TableState| Some((table.name.clone(), Arc::clone(table.fingerprint.as_ref()?)));
        PreviousCheck {
            server: self.shared.server.clone(),
            tables: self.tables.values().filter_map(fingerprint).collect(),
        }
    }

    /// Returns the OID that the publication had at the last check.
    pub(crate) fn publication(&self) -> Option<i64> {
        self.shared.server.as_ref()?.publication
    }

    /// Returns the key that a table had at the last check.
    pub(crate) fn key_of(&self, id: u32) -> Vec<String> {
        let mut fingerprints = self.tables.values().filter_map(|table| table.fingerprint.as_ref());
        fingerprints
            .find(|known| known.id == i64::from(id))
            .map(|known| known.key.clone())
            .unwrap_or_default()
    }

    /// Takes in an observation that the stream has passed.
    pub(super) fn apply(&mut self, observation: Observation) {
        let Observation { lsn, server, tables, uncaptured, risks } = observation;
        let has_failed_over = self.has_lost_changes(server.timeline.as_ref());
        self.is_shared_changed |= self.shared.server.as_ref() != Some(&server);
        self.shared.server = Some(server);
        self.risks = risks;
        self.awaited_checks.values_mut().for_each(|checks| *checks -= 1);
        self.awaited_checks.retain(|_, checks| *checks > 0);
        let missing = self.tables.values().filter(|table| {
            !tables.contains_key(&table.name) && (table.lsn <= lsn || table.fingerprint.is_some())
        });
        for name in missing.map(|table| table.name.clone()).collect::<Vec<_>>() {
            self.apply_missing(&name, uncaptured.get(&name).copied());
        }
        for (name, mut observed) in tables {
            if has_failed_over {
                observed.verdict = DriftVerdict::Drifted("the database has failed over".to_owned());
            }
            self.apply_table(&name, observed, lsn);
        }
    }

    fn apply_table(&mut self, name: &TableName, observed: ObservedTable, lsn: u64) {
        let ObservedTable { fingerprint, verdict } = observed;
        let earlier = self.tables.get(name).cloned();
        let mut table = earlier.clone().unwrap_or_else(|| TableState::new(name, &self.options, false));
        let was_ignored = self.ignored.remove(&fingerprint.id) || table.has_ignored_changes;
        table.has_ignored_changes = false;
        let was_truncated = table.truncated_lsn.is_some();
        let is_new = table.fingerprint.is_none();
        // The topic has the rows of an earlier table, or of an earlier capture.
        let has_history = is_new && (table.is_gone || table.drift.is_some());
        table.truncated_lsn.take_if(|truncated| *truncated < lsn);
        // The stream can be ahead of the check that explains a redefinition.
        let is_checked = |redefined: &mut u64| *redefined < lsn || verdict != DriftVerdict::Equal;
        let was_redefined = table.redefined_lsn.take_if(is_checked).is_some();
        table.has_key = !fingerprint.key.is_empty();
        table.has_keyless_rows |= !table.has_key;
        table.fingerprint = Some(fingerprint);
        table.is_gone = false;
        if earlier.as_ref() != Some(&table) {
            self.changed.insert(name.clone());
            self.tables.insert(name.clone(), table);
        }
        let repairs = self.options.repairs_drift;
        let cause = match verdict {
            _ if has_history => "it was replaced by another table".to_owned(),
            _ if is_new && !self.is_snapshotted(name) => return,
            DriftVerdict::New if repairs || was_ignored => "it is newly captured".to_owned(),
            DriftVerdict::Emptied if !was_truncated => {
                "it was truncated, or loaded while it was unlogged".to_owned()
            }
            DriftVerdict::OutdatedColumns(cause) if repairs => cause,
            DriftVerdict::Drifted(cause) => cause,
            DriftVerdict::Equal if was_redefined => {
                "its name, key or columns were changed temporarily".to_owned()
            }
            _ if was_ignored => "it has changed under a name that is not captured".to_owned(),
            _ => return,
        };
        self.note(name, &cause, RepairMethod::Own);
    }

    fn apply_missing(&mut self, name: &TableName, reason: Option<UncapturedReason>) {
        let Some(table) = self.tables.get_mut(name) else { return };
        if !self.options.selection.has_table(name) {
            return self.forget(name);
        }
        let was_captured = table.fingerprint.take().is_some();
        let reported = table.drift.as_ref().and_then(|drift| UncapturedReason::of_cause(&drift.cause));
        let reason = match reason {
            None if table.is_gone => return,
            None => {
                table.is_gone = true;
                return self.note(name, "it was dropped or renamed", RepairMethod::None);
            }
            // The reason can change. A check that races with DDL can also have a wrong one, because
            // `pg_publication_tables` does not read the snapshot of its transaction.
            Some(reason) if reported.is_some_and(|reported| reported != reason) && !table.is_repairing() => {
                reason
            }
            Some(_) if !was_captured && table.drift.is_some() => return,
            // Postgres also describes a partition whose changes it publishes through the root.
            Some(UncapturedReason::Partitioning) if !was_captured => return self.forget(name),
            Some(reason) => reason,
        };
        self.set_drift(name, reason.cause(), RepairStage::Reported);
    }

    pub(super) fn note_loss(&mut self, table: TableName, message: String) {
        if let Some(state) = self.tables.get_mut(&table).filter(|state| state.loss.is_none()) {
            state.loss = Some(message);
            self.changed.insert(table);
        }
    }

    /// Reports a drift, or starts its repair.
    pub(super) fn note(&mut self, table: &TableName, cause: &str, rows: RepairMethod) {
        let Some(state) = self.tables.get(table) else { return };
        if self.options.repairs_drift || state.is_repairing() {
            self.set_drift(table, cause, RepairStage::Marking(rows));
        } else if state.drift.is_none() {
            self.set_drift(table, cause, RepairStage::Reported);
        } else {
            self.changed.insert(table.clone());
        }
    }

    pub(super) fn set_drift(&mut self, table: &TableName, cause: &str, stage: RepairStage) {
        self.update(table, Some(Drift { cause: cause.to_owned(), stage }));
    }

    /// Moves a repair to its next stage; `None` ends it.
    pub(super) fn advance(&mut self, table: &TableName, stage: Option<RepairStage>) {
        let Some(state) = self.tables.get(table) else { return };
        if stage.is_none() && state.is_gone {
            return self.forget(table);
        }
        let cause = state.drift.as_ref().map(|drift| drift.cause.clone()).unwrap_or_default();
        self.update(table, stage.map(|stage| Drift { cause, stage }));
    }

    fn update(&mut self, table: &TableName, drift: Option<Drift>) {
        let Some(state) = self.tables.get_mut(table) else { return };
        let was_copying = state.is_repairing() && !matches!(state.stage(), Some(RepairStage::Marking(_)));
        state.drift = drift;
        // A drift from before the copy must be known to the sweep, which tells readers about lost deletes. The running
        // check may be too old for that, and the next one is not.
        self.awaited_checks.remove(table);
        if state
            .drift
            .as_ref()
            .is_some_and(|drift| matches!(drift.stage, RepairStage::Sweeping { .. }) && !drift.is_of_table())
        {
            self.awaited_checks.insert(table.clone(), 2);
        }
        if was_copying
            || (state.is_repairing() && state.stage() != Some(&RepairStage::Marking(RepairMethod::First)))
        {
            self.generation += 1;
            state.generation = self.generation;
        }
        if state.is_repairing() {
            self.repairing.insert(table.clone());
        } else {
            self.repairing.remove(table);
        }
        self.changed.insert(table.clone());
    }

    fn forget(&mut self, table: &TableName) {
        self.tables.remove(table);
        self.repairing.remove(table);
        self.changed.insert(table.clone());
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.is_enabled && (self.is_shared_changed || !self.changed.is_empty())
    }

    pub(crate) fn generation(&self) -> u64 {
        if self.is_enabled { self.generation } else { 0 }
    }

    /// Returns the checkpoints that have changed, for an offset at `lsn`.
    pub(crate) fn take_checkpoints(&mut self, lsn: u64) -> Vec<SourceOffset> {
        if self.shared.is_request_running && self.repairing.is_empty() {
            self.shared.is_request_running = false;
            self.is_shared_changed = true;
        }
        if !self.has_changed() {
            return Vec::new();
        }
        self.wants_commit = true;
        let mut checkpoints = Vec::new();
        for name in std::mem::take(&mut self.changed) {
            let table = self.tables.get_mut(&name).map(|table| {
                table.lsn = lsn.max(self.resumed_lsn);
                &*table
            });
            checkpoints.push(table_checkpoint(&name, table));
        }
        if std::mem::take(&mut self.is_shared_changed) {
            checkpoints.push(shared_checkpoint(&self.shared));
        }
        checkpoints
    }
}
