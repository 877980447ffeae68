//! Summarizes the per-record errors of a query for the client that ran it. The processing log lists them
//! individually.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_client::TopicPartition;

/// Limit on the total size of large computed values in the result of a pull query, in bytes. Its rows are
/// computed page by page.
const MAX_PULLED_BYTES: usize = 128 << 20;

/// The error counts, warnings and failure of one query.
#[derive(Debug, Default)]
pub struct Tally {
    /// The count and the first message, by [`TallyKind`].
    counts: Mutex<[(u64, String); 4]>,
    notes: Mutex<Vec<String>>,
    failure: OnceLock<String>,
    /// For each partition of a table that this server reads, why some of its rows are outdated; empty if none is.
    withheld: Mutex<BTreeMap<TopicPartition, String>>,
    pulled_bytes: AtomicUsize,
    /// The changes that each node of a view has emitted.
    emitted: Mutex<BTreeMap<usize, Arc<AtomicU64>>>,
    /// The failures in the current rows of a view. They replace the total of [`TallyKind::Failed`] in its warnings.
    current_failures: Mutex<Option<BTreeMap<OperatorInstance, CurrentFailures>>>,
}

/// An operator of a view in one task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct OperatorInstance {
    pub node: usize,
    pub partition: i32,
}

/// The failed expressions of the rows that an operator has received and not retracted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CurrentFailures {
    /// The number of failures with each of a few messages, the oldest first.
    pub listed: Vec<(String, i64)>,
    /// The number of failures with other messages.
    pub unlisted: i64,
    /// Whether the operator's state has them, so that they move with its task.
    pub is_stored: bool,
}

impl CurrentFailures {
    pub fn count(&self) -> i64 {
        self.unlisted + self.listed.iter().map(|(_, count)| count).sum::<i64>()
    }
}

/// The counts and warnings of a [`Tally`], as one server sends them to another.
#[derive(Debug, Serialize, Deserialize)]
pub struct TallySummary {
    /// The count and the first message, by [`TallyKind`].
    counts: Vec<(u64, String)>,
    notes: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TallyKind {
    Skipped,
    Late,
    /// An expression failed and is null.
    Failed,
    Expired,
}

impl Tally {
    /// Counts a problem with a record; only the first message of a kind is kept.
    pub fn add(&self, kind: TallyKind, message: impl FnOnce() -> String) {
        let (count, first) = &mut self.counts.lock()[kind as usize];
        if *count == 0 {
            *first = message();
        }
        *count += 1;
    }

    pub fn count(&self, kind: TallyKind) -> u64 {
        self.counts.lock()[kind as usize].0
    }

    /// Returns the counter of the changes that a node of a view emits.
    pub fn emitted_by(&self, node: usize) -> Arc<AtomicU64> {
        Arc::clone(self.emitted.lock().entry(node).or_default())
    }

    pub fn current_failures(&self, instance: OperatorInstance) -> Option<CurrentFailures> {
        self.current_failures.lock().as_ref()?.get(&instance).cloned()
    }

    pub fn set_current_failures(&self, instance: OperatorInstance, failures: CurrentFailures) {
        let mut all = self.current_failures.lock();
        let all = all.get_or_insert_default();
        if failures.count() == 0 {
            all.remove(&instance);
        } else {
            all.insert(instance, failures);
        }
    }

    /// Adds a warning about the whole query, and returns whether it is new.
    pub fn note(&self, warning: &str) -> bool {
        let mut notes = self.notes.lock();
        let is_new = notes.iter().all(|known| known != warning);
        if is_new {
            notes.push(warning.to_owned());
        }
        is_new
    }

    /// Keeps a warning about a null that no expression has caused. The warnings of a view would omit it, because they
    /// count only the expressions that fail for its current rows.
    pub(super) fn note_lasting_null(&self, warning: &str) {
        if self.current_failures.lock().is_some() {
            self.note(warning);
        }
    }

    /// Starts with the counts and the warnings of an earlier run of the query.
    pub fn inherit_warnings(&self, earlier: &Self) {
        self.counts.lock().clone_from(&earlier.counts.lock());
        *self.notes.lock() = earlier.notes();
        let mut failures = earlier.current_failures.lock().clone();
        if let Some(failures) = &mut failures {
            failures.retain(|_, failures| !failures.is_stored);
        }
        *self.current_failures.lock() = failures;
    }

    pub fn summary(&self) -> TallySummary {
        let counts = self.counts.lock().to_vec();
        TallySummary { counts, notes: self.notes() }
    }

    /// Adds the counts and warnings of the part of the query that ran on another server.
    pub fn merge(&self, other: TallySummary) {
        for ((count, first), (other_count, other_first)) in self.counts.lock().iter_mut().zip(other.counts) {
            if *count == 0 {
                *first = other_first;
            }
            *count = count.saturating_add(other_count);
        }
        for note in &other.notes {
            self.note(note);
        }
    }

    /// Fails the query. Only the first reason is kept.
    pub fn fail(&self, reason: &dyn std::fmt::Display) {
        self.failure.get_or_init(|| reason.to_string());
    }

    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Sets why a partition has rows whose last record cannot be read; `None` when its task closes.
    pub(super) fn set_withheld(&self, partition: TopicPartition, reason: Option<String>) {
        match reason {
            Some(reason) => self.withheld.lock().insert(partition, reason),
            None => self.withheld.lock().remove(&partition),
        };
    }

    pub fn withheld(&self) -> BTreeMap<TopicPartition, String> {
        self.withheld.lock().clone()
    }

    /// Counts a large computed value of a pull query.
    pub(super) fn add_pulled(&self, bytes: usize) {
        if self.pulled_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes > MAX_PULLED_BYTES {
            self.fail(
                &"the query computes more than 128 MiB of large values; select fewer rows or shorter values",
            );
        }
    }

    /// Returns the warnings about the whole query.
    pub fn notes(&self) -> Vec<String> {
        self.notes.lock().clone()
    }

    /// Returns all warnings.
    pub fn warnings(&self) -> Vec<String> {
        let labels = [
            "skipped records",
            "late records, dropped from closed windows",
            "failed expressions, returned as null",
            "records removed by the TTL",
        ];
        let mut counts = self.counts.lock().clone();
        if let Some(failures) = &*self.current_failures.lock() {
            let count = failures.values().map(|failures| failures.count().unsigned_abs()).sum();
            let first = failures.values().find_map(|failures| failures.listed.first());
            let first = first.map_or("see the processing log", |(message, _)| message);
            counts[TallyKind::Failed as usize] = (count, first.to_owned());
        }
        let counted = labels.iter().zip(&counts).filter(|(_, (count, _))| *count > 0);
        counted
            .map(|(label, (count, first))| format!("{label}: {count}. First: {first}"))
            .chain(self.notes())
            .collect()
    }
}
