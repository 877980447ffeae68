//! Applies the events of the replication stream to the state of the tables.

use super::fingerprint::RelationDescription;
use super::state::{RepairMethod, RepairStage, TableState};
use super::tracker::DriftTracker;
use crate::postgres::source::config::selection::TableName;

/// The limit on remembered tables that are not captured.
const MAX_IGNORED: usize = 100_000;

/// An event in the replication stream that can indicate drift.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Incident {
    /// A `Relation` message has described a captured table.
    Defined {
        table: TableName,
        description: RelationDescription,
    },
    /// A table that is not captured has changed.
    Ignored {
        id: u32,
    },
    Truncated {
        table: TableName,
        lsn: u64,
        is_emitted: bool,
    },
    /// A change could not be followed.
    Drifted {
        table: TableName,
        cause: &'static str,
    },
}

impl DriftTracker {
    pub(super) fn note_incident(&mut self, incident: Incident, lsn: u64) {
        match incident {
            Incident::Ignored { id } => self.note_ignored(id.into()),
            Incident::Defined { table, .. } if self.options.selection.is_signal_table(&table) => {}
            Incident::Defined { table, description } if !self.tables.contains_key(&table) => {
                self.note_redefinition(&table, &description, lsn);
                // The table may be dropped before a check sees it. A check before `lsn` does not count.
                let state = TableState::new(&table, &self.options, description.has_key);
                let state = TableState { lsn, has_keyless_rows: !description.has_key, ..state };
                self.changed.insert(table.clone());
                self.tables.insert(table, state);
            }
            Incident::Defined { table, description } => {
                self.note_redefinition(&table, &description, lsn);
                let is_first_keyless =
                    |state: &&mut TableState| !description.has_key && !state.has_keyless_rows;
                if let Some(state) = self.tables.get_mut(&table).filter(is_first_keyless) {
                    state.has_keyless_rows = true;
                    self.changed.insert(table.clone());
                }
                // Its records follow the marks for the table that was dropped.
                if let Some(state) = self.tables.get_mut(&table).filter(|state| state.is_gone) {
                    state.is_gone = false;
                    state.lsn = lsn;
                    self.set_drift(&table, "it was replaced by another table", RepairStage::Reported);
                }
            }
            Incident::Truncated { table, lsn, is_emitted } => {
                let Some(state) = self.tables.get_mut(&table) else { return };
                state.truncated_lsn = Some(lsn);
                let is_sweep_enough =
                    matches!(state.stage(), None | Some(RepairStage::Sweeping { has_rows: false, .. }));
                self.changed.insert(table.clone());
                if !is_emitted && self.options.records.emits("d") {
                    self.note(
                        &table,
                        "it was truncated",
                        if is_sweep_enough { RepairMethod::None } else { RepairMethod::Own },
                    );
                }
            }
            Incident::Drifted { table, cause } => self.note(&table, cause, RepairMethod::Own),
        }
    }

    /// Notes a change under a name that is not captured. If the table is known by another name, the note is stored, so that
    /// a check after a restart has it too.
    fn note_ignored(&mut self, id: i64) {
        if self.ignored.len() < MAX_IGNORED {
            self.ignored.insert(id);
        }
        let has_id = |table: &&mut TableState| table.fingerprint.as_ref().is_some_and(|known| known.id == id);
        if let Some(table) = self.tables.values_mut().find(has_id) {
            table.has_ignored_changes = true;
            self.changed.insert(table.name.clone());
        }
    }

    /// Notes the tables whose fingerprints a description contradicts. Their next check may find them as they were.
    fn note_redefinition(&mut self, name: &TableName, description: &RelationDescription, lsn: u64) {
        for table in self.tables.values_mut() {
            let Some(known) = &table.fingerprint else { continue };
            let is_redefined = if table.name == *name {
                // The preset sinks keep a column until they get rows without it.
                known.contradicts(description)
                    || (self.options.repairs_drift && known.lacks_column_of(description))
            } else {
                known.id == i64::from(description.id)
            };
            if is_redefined {
                table.redefined_lsn = Some(lsn);
                self.changed.insert(table.name.clone());
            }
        }
    }
}
