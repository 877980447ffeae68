//! Advances the repairs of tables by the worker's events and the end of snapshots.

use serde_json::Value as Json;
use tidemill_connect_api::RepairStep;

use super::state::{Drift, RepairMethod, RepairStage, TableState};
use super::tracker::DriftTracker;
use crate::postgres::source::config::selection::TableName;

impl DriftTracker {
    /// Accepts a request for the repair of some topics, and of all reported tables.
    pub(super) fn request(&mut self, id: i64, topics: &[String]) {
        if id <= self.shared.request {
            return;
        }
        self.shared.request = id;
        self.shared.is_request_running = true;
        self.is_shared_changed = true;
        for table in self.tables.clone().into_values() {
            let is_wanted = topics.contains(&table.topic) || table.drift.is_some() || table.loss.is_some();
            let cause = table.drift.as_ref().map_or(Drift::REQUESTED, |drift| &drift.cause);
            if is_wanted && (table.is_gone || table.fingerprint.is_some()) {
                self.set_drift(
                    &table.name,
                    cause,
                    RepairStage::Marking(if table.is_gone { RepairMethod::None } else { RepairMethod::Own }),
                );
            }
        }
    }

    /// Returns the tables with a running repair, with its stage.
    pub(super) fn stages(&self) -> impl Iterator<Item = (&TableState, &RepairStage)> {
        let tables = self.repairing.iter().filter_map(|name| self.tables.get(name));
        tables.filter_map(|table| Some((table, table.stage()?)))
    }

    /// Returns the topics of the tables with a running repair.
    pub(crate) fn repaired_topics(&self) -> impl Iterator<Item = String> {
        self.stages().filter(|_| self.is_enabled).map(|(table, _)| table.topic.clone())
    }

    /// Returns what the worker must do. A snapshot of its own waits until `can_copy`.
    pub(super) fn steps(&self, can_copy: bool) -> Vec<RepairStep> {
        let step = |(table, stage): (&TableState, &RepairStage)| match stage {
            RepairStage::Marking(RepairMethod::Own) if !can_copy => None,
            RepairStage::Marking(RepairMethod::None) if table.is_gone && !can_copy => None,
            RepairStage::Marking(_) => Some(RepairStep::Mark { topic: table.topic.clone() }),
            RepairStage::Sweeping { .. } if self.awaited_checks.contains_key(&table.name) => None,
            RepairStage::Sweeping { marks, .. } => {
                let mut topic = self.options.table_topic(&table.name, table.has_key);
                topic.is_dropped = table.is_gone;
                topic.has_drifted = table.drift.as_ref().is_some_and(Drift::is_of_table);
                Some(RepairStep::Sweep { table: topic, marks: marks.clone() })
            }
            _ => None,
        };
        self.stages().filter_map(step).collect()
    }

    pub(super) fn marked(&mut self, topic: &str, marks: Json, is_empty: bool) {
        let marking = self.stages().find(|(table, _)| table.topic == topic);
        let Some((table, RepairStage::Marking(rows))) = marking else { return };
        let next = match rows {
            RepairMethod::First => (!is_empty).then_some(RepairStage::Reported),
            RepairMethod::Shared => Some(RepairStage::Snapshot(marks)),
            RepairMethod::None if table.has_key => Some(RepairStage::Sweeping { marks, has_rows: false }),
            RepairMethod::None | RepairMethod::Own => Some(RepairStage::Marked(marks)),
        };
        let name = table.name.clone();
        let sends_rows = matches!(rows, RepairMethod::Shared | RepairMethod::Own);
        self.advance(&name, next);
        if let Some(table) = self.tables.get_mut(&name).filter(|_| sends_rows) {
            table.loss = None;
        }
    }

    pub(super) fn swept(&mut self, topic: &str, swept: &Json, must_repeat: bool) {
        let sweeping = self.stages().find(|(table, _)| table.topic == topic);
        let Some((table, RepairStage::Sweeping { marks, .. })) = sweeping else { return };
        if marks == swept {
            let next = (must_repeat && !table.is_gone).then_some(RepairStage::Marking(RepairMethod::Own));
            tracing::debug!(table = %table.name, must_repeat, "swept the topic of a table");
            self.advance(&table.name.clone(), next);
        }
    }

    /// Notes that a blocking snapshot has sent all rows of its tables.
    pub(crate) fn end_snapshot(&mut self) {
        let sent = |(table, stage): (&TableState, &RepairStage)| match stage {
            RepairStage::Snapshot(marks) => Some((table.name.clone(), marks.clone())),
            _ => None,
        };
        for (table, marks) in self.stages().filter_map(sent).collect::<Vec<_>>() {
            self.advance(&table, Some(RepairStage::Sweeping { marks, has_rows: true }));
        }
    }

    /// Returns whether a blocking snapshot is sending a table for its repair.
    pub(crate) fn is_copying(&self, table: &TableName) -> bool {
        matches!(self.tables.get(table).and_then(TableState::stage), Some(RepairStage::Snapshot(_)))
    }

    pub(crate) fn wants_marks(&self) -> bool {
        self.is_enabled && self.stages().any(|(_, stage)| *stage == RepairStage::Marking(RepairMethod::None))
    }

    pub(crate) fn is_sweeping(&self) -> bool {
        self.stages().any(|(_, stage)| matches!(stage, RepairStage::Sweeping { .. }))
    }

    /// Returns whether a repair is running.
    pub(crate) fn is_busy(&self) -> bool {
        self.is_enabled && !self.repairing.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tidemill_connect_api::{OffsetMap, SourceOffset, StoredOffsets};

    use super::*;
    use crate::postgres::source::config::options::SourceOptions;
    use crate::postgres::source::drift::StoredTables;
    use crate::postgres::source::fixtures::settings;

    struct VisibleCheckpoints(Vec<SourceOffset>);

    impl StoredOffsets for VisibleCheckpoints {
        fn get(&self, partition: &OffsetMap) -> Option<OffsetMap> {
            self.0.iter().find(|stored| *stored.partition == *partition).map(|stored| stored.offset.clone())
        }
    }

    #[test]
    fn a_request_is_not_finished_while_the_checkpoint_of_its_table_is_still_being_written() {
        let options = Arc::new(SourceOptions::read(&settings(&[])).unwrap());
        let mut tracker = DriftTracker::load(&options, &VisibleCheckpoints(Vec::new()), None);
        tracker.is_enabled = true;
        let name = TableName { schema: "public".to_owned(), table: "t".to_owned() };
        let table = TableState { is_gone: true, ..TableState::new(&name, &options, true) };
        let topics = [table.topic.clone()];
        tracker.tables.insert(name.clone(), table);
        // Without `checkpoint_names`, a reader finds only the shared checkpoint.
        let is_repaired =
            |checkpoints| StoredTables::load(&options, &VisibleCheckpoints(checkpoints)).is_repaired(7);

        tracker.request(7, &topics);
        assert!(!is_repaired(tracker.take_checkpoints(1)));
        tracker.advance(&name, None);
        assert!(is_repaired(tracker.take_checkpoints(2)));
    }
}
