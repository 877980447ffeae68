//! A model of one row, whose tasks crash in the middle of their writes.

use tidemill_environment::{Random, SeededRandom};
use tidemill_testkit::rounds;

use super::*;

#[derive(Clone, Copy)]
struct Document {
    version: i64,
    exists: bool,
}

#[derive(Default)]
struct Index(BTreeMap<usize, Document>);

impl Index {
    /// Applies an operation, whose change is a position in the whole topic, with external versioning.
    fn apply(&mut self, operation: CopyOperation) {
        let version = i64::try_from(operation.change).unwrap();
        if self.0.get(&operation.number).is_none_or(|stored| stored.version < version) {
            let exists = matches!(operation.step, TierStep::Write(_));
            self.0.insert(operation.number, Document { version, exists });
        }
    }

    fn copies(&self) -> StoredCopies {
        let existing = self.0.iter().filter(|(_, document)| document.exists);
        existing.map(|(number, document)| (*number, document.version)).collect()
    }

    /// Returns the copies that a lookup finds.
    fn found(&self) -> StoredCopies {
        let mut copies = self.copies();
        let empty_tier = (1..=usize::BITS).find(|tier| !has_tier(&copies, *tier)).unwrap();
        copies.retain(|number, _| tier(*number) < empty_tier);
        copies
    }
}

fn below(random: &mut SeededRandom, bound: usize) -> usize {
    usize::try_from(random.below(bound as u64)).unwrap()
}

/// Returns runs of inserts and deletes, and the number of rows that they leave.
fn history(random: &mut SeededRandom) -> (Vec<CountChange>, usize) {
    let mut changes = Vec::new();
    let mut count = 0;
    for _ in 0..=below(random, 8) {
        let target = if below(random, 4) == 0 { 0 } else { below(random, 12) };
        for _ in 0..target.abs_diff(count) {
            let version = i64::try_from(changes.len()).unwrap();
            changes.push(CountChange { version, is_added: target > count });
        }
        count = target;
    }
    (changes, count)
}

/// Delivers the changes in random batches. A crash leaves some operations of a step unapplied, and returns to the
/// committed offset. Some of them arrive later, but before the batch of the next crash.
fn deliver(changes: &[CountChange], random: &mut SeededRandom) -> Index {
    let mut index = Index::default();
    let mut late = Vec::new();
    let mut committed = 0;
    let mut next = 0;
    while next < changes.len() {
        let end = next + 1 + below(random, changes.len() - next);
        let is_crashing = below(random, 2) == 0;
        if is_crashing {
            late.drain(..).for_each(|operation| index.apply(operation));
        }
        let stored = index.found();
        let mut operations = plan(&stored, changes[next..end].iter().copied());
        operations.sort_by_key(|operation| operation.step);
        let interrupted = operations.get(below(random, operations.len() + 1)).filter(|_| is_crashing);
        let crash = interrupted.map(|operation| operation.step);
        let mut is_rejected = false;
        for mut operation in operations {
            operation.change += next;
            is_rejected |=
                operation.step == TierStep::Write(1) && stored.is_empty() && index.found().is_empty();
            if is_rejected && matches!(operation.step, TierStep::Write(_)) {
                operation.number = 0;
            }
            match crash.map_or(Ordering::Less, |crash| operation.step.cmp(&crash)) {
                Ordering::Less => index.apply(operation),
                Ordering::Equal if below(random, 2) == 0 => index.apply(operation),
                Ordering::Equal if below(random, 2) == 0 => late.push(operation),
                Ordering::Equal | Ordering::Greater => {}
            }
        }
        late.extract_if(.., |_| below(random, 3) == 0).for_each(|operation| index.apply(operation));
        if late.is_empty() {
            // The server forgets its deletes, the oldest first.
            let expired = i64::try_from(below(random, changes.len())).unwrap();
            index.0.retain(|_, document| document.exists || document.version >= expired);
        }
        next = if is_crashing { committed } else { end };
        if below(random, 3) == 0 {
            committed = next;
        }
    }
    late.into_iter().for_each(|operation| index.apply(operation));
    index
}

#[test]
fn the_copies_equal_the_rows_after_crashes_and_late_writes() {
    for seed in 0..rounds(10_000, 1_000_000) {
        let mut random = SeededRandom::new(seed);
        let (changes, count) = history(&mut random);
        let numbers = Vec::from_iter(deliver(&changes, &mut random).copies().into_keys());
        assert_eq!(numbers, Vec::from_iter(0..count), "seed {seed}");
    }
}
