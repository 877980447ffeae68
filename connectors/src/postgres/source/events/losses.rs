//! Collects, by table, why its records lack a value. The status of the task shows these until the table is repaired.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::postgres::source::config::selection::TableName;

/// Shared by the threads that convert rows.
#[derive(Debug, Clone, Default)]
pub(crate) struct Losses(Arc<Mutex<BTreeMap<TableName, String>>>);

impl Losses {
    /// Notes a loss with its remedy, unless the table has one.
    pub(crate) fn note(&self, table: &TableName, message: impl FnOnce() -> String) {
        let mut losses = self.0.lock();
        if !losses.contains_key(table) {
            losses.insert(table.clone(), message());
        }
    }

    pub(crate) fn take(&self) -> BTreeMap<TableName, String> {
        std::mem::take(&mut self.0.lock())
    }
}
