//! Shows the latest row of each key of a push query, redrawn in place on a terminal.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_environment::{Clock, SystemClock};

use crate::drawing::Drawing;
use crate::output::aligned;

/// Minimum time between redraws.
const DRAW_INTERVAL: Duration = Duration::from_millis(100);
/// Limit on retained rows. It exceeds the terminal's height, so that other rows can replace deleted ones.
const MAX_ROWS: usize = 1_000;

pub(super) struct LiveTable {
    titles: Vec<String>,
    key_columns: Vec<usize>,
    /// By key: the sequence number of the row's last change, and its cells.
    rows: BTreeMap<Vec<String>, (u64, Vec<String>)>,
    changes: u64,
    /// The change count and the time of the last redraw.
    drawn: (u64, Duration),
    drawing: Drawing,
    clock: SystemClock,
}

impl LiveTable {
    pub(super) fn new(titles: Vec<String>, key_columns: Vec<usize>) -> Self {
        Self {
            titles,
            key_columns,
            rows: BTreeMap::new(),
            changes: 0,
            drawn: (0, Duration::ZERO),
            drawing: Drawing::default(),
            clock: SystemClock::new(),
        }
    }

    /// Upserts or deletes a row, and redraws unless the last redraw is too recent.
    pub(super) fn change(&mut self, cells: Vec<String>, is_deleted: bool) -> anyhow::Result<()> {
        self.note(cells, is_deleted);
        let (_, at) = self.drawn;
        if self.clock.now().monotonic < at + DRAW_INTERVAL { Ok(()) } else { self.draw() }
    }

    /// Redraws if any row has changed.
    pub(super) fn draw(&mut self) -> anyhow::Result<()> {
        if self.drawn.0 == self.changes {
            return Ok(());
        }
        self.drawn = (self.changes, self.clock.now().monotonic);
        // The titles take a line.
        let text = self.text(Drawing::height().saturating_sub(1));
        self.drawing.draw(&text)
    }

    fn note(&mut self, cells: Vec<String>, is_deleted: bool) {
        self.changes += 1;
        let key: Vec<String> =
            self.key_columns.iter().filter_map(|column| cells.get(*column).cloned()).collect();
        if is_deleted {
            self.rows.remove(&key);
            return;
        }
        self.rows.insert(key, (self.changes, cells));
        if self.rows.len() > MAX_ROWS {
            let oldest = self.rows.iter().min_by_key(|(_, (change, _))| *change);
            if let Some(key) = oldest.map(|(key, _)| key.clone()) {
                self.rows.remove(&key);
            }
        }
    }

    /// Formats the `height` most recently changed rows, ordered by key.
    fn text(&self, height: usize) -> String {
        let mut rows: Vec<_> = self.rows.iter().collect();
        rows.sort_by_key(|(_, (change, _))| Reverse(*change));
        rows.truncate(height);
        rows.sort_by_key(|(key, _)| *key);
        aligned(&self.titles, rows.into_iter().map(|(_, (_, cells))| cells.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_upserted_and_deleted_by_key() {
        let mut table = LiveTable::new(["N", "REGION"].map(str::to_owned).to_vec(), vec![1]);
        let mut note = |number: &str, region: &str, is_deleted| {
            table.note(vec![number.to_owned(), region.to_owned()], is_deleted);
        };
        note("1", "west", false);
        note("1", "east", false);
        note("1", "north", false);
        note("2", "west", false);
        note("null", "north", true);
        assert_eq!(table.text(9), "N  REGION\n1  east\n2  west\n");
        assert_eq!(table.text(1), "N  REGION\n2  west\n", "the newest stays");
    }
}
