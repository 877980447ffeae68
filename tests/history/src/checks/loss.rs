//! Checks that every committed value is read: detects lost and unseen writes.

use std::collections::BTreeSet;

use super::Verdict;
use crate::derivation::Derivation;
use crate::report::Anomaly;

pub(super) fn check(derivation: &Derivation<'_>, reads_all: bool, verdict: &mut Verdict) {
    let passed_over = passed_over(derivation);
    for (value, sent) in derivation.sent.iter().filter(|(_, sent)| sent.committed) {
        if derivation.was_read(sent.key, *value) {
            continue;
        }
        if passed_over.contains(value) {
            let message = format!("{} value {value} was committed, but readers skipped it", sent.key);
            verdict.find(Anomaly::LostWrite, message, [sent.operation]);
        } else if reads_all {
            let message = format!("{} value {value} was committed, but never polled", sent.key);
            verdict.find(Anomaly::Unseen, message, [sent.operation]);
        }
    }
}

/// Returns the unread values whose offsets all precede a value that was read.
fn passed_over(derivation: &Derivation<'_>) -> BTreeSet<u64> {
    let mut found = BTreeSet::new();
    for (key, log) in &derivation.logs {
        let (read, unread): (Vec<u64>, Vec<u64>) =
            log.places.keys().partition(|value| derivation.was_read(key, **value));
        let bound = read.into_iter().filter_map(|value| log.first_index(value)).max();
        found.extend(unread.into_iter().filter(|value| log.last_index(*value) <= bound));
    }
    found
}
