//! The progress and the results of a verification, as the REST API returns them.

use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;

/// The number of differing keys that are listed for each table.
const MAX_LISTED_KEYS: usize = 100;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum VerificationState {
    #[default]
    Running,
    Done,
    Failed,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct VerificationReport {
    pub(super) state: VerificationState,
    pub(super) repair: bool,
    /// What the verification is doing, and how many records or rows that step has read.
    pub(super) step: String,
    pub(super) read: u64,
    pub(super) total_tables: usize,
    pub(super) tables: Vec<TableResult>,
    pub(super) error: Option<String>,
}

/// The outcome for one table or index.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct TableResult {
    pub(super) table: String,
    pub(super) topics: Vec<String>,
    pub(super) rows: u64,
    pub(super) differing: u64,
    /// The number of those keys that only the table has.
    #[serde(skip)]
    pub(super) extra: u64,
    /// The first differing keys.
    pub(super) keys: Vec<DifferingKey>,
    /// The keys that were not compared, because they were written during the comparison.
    pub(super) changed: u64,
    /// Why the table was not compared.
    pub(super) skipped: Option<String>,
    /// After a repair, the number of keys that still differ.
    pub(super) remaining: Option<u64>,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct DifferingKey {
    key: String,
    difference: RowDifference,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum RowDifference {
    OnlyInTopic,
    OnlyInTable,
    Values,
}

impl TableResult {
    pub(super) fn new(table: &str, topics: Vec<String>) -> Self {
        Self { table: table.to_owned(), topics, ..Self::default() }
    }

    pub(super) fn skip(self, reason: impl Into<String>) -> Self {
        Self { skipped: Some(reason.into()), ..self }
    }

    pub(super) fn add(&mut self, key: &str, difference: RowDifference) {
        /// Longer keys are cut.
        const MAX_CHARS: usize = 200;
        self.differing += 1;
        self.extra += u64::from(difference == RowDifference::OnlyInTable);
        if self.keys.len() < MAX_LISTED_KEYS {
            self.keys.push(DifferingKey { key: key.chars().take(MAX_CHARS).collect(), difference });
        }
    }
}

/// A report that the verifying thread shares with the REST handlers.
#[derive(Debug, Clone, Default)]
pub(super) struct SharedReport(pub(super) Arc<Mutex<VerificationReport>>);

impl SharedReport {
    pub(super) fn begin(&self, step: String) {
        let mut report = self.0.lock();
        report.step = step;
        report.read = 0;
    }

    pub(super) fn count(&self, read: usize) {
        self.0.lock().read += read as u64;
    }

    /// Returns the indexes of the tables that differ.
    pub(super) fn differing(&self) -> Vec<usize> {
        let report = self.0.lock();
        (0..report.tables.len()).filter(|index| report.tables[*index].differing > 0).collect()
    }
}
