//! The changes that pass between operators, and the ways to combine them.

use std::hash::BuildHasher as _;
use std::ops::Range;

use hashbrown::{DefaultHashBuilder, HashMap, HashTable};
use tidemill_sql_core::value::Row;

use crate::encoding;

/// Inserts a row `weight` times, or retracts it if the weight is negative.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub row: Row,
    pub weight: i64,
}

/// A distinct row of some changes, with the sum of its weights.
pub(crate) struct ConsolidatedRow<'a> {
    pub row: &'a Row,
    pub weight: i64,
    /// The range of the row's encoding in the buffer of [`sums`].
    pub bytes: Range<usize>,
}

/// Adds up the weights of equal rows, and removes the rows that cancel out. The order of first occurrences is kept. The rows
/// are encoded into `bytes`.
pub(crate) fn sums<'a>(changes: &'a [Change], bytes: &mut Vec<u8>) -> Vec<ConsolidatedRow<'a>> {
    let hasher = DefaultHashBuilder::default();
    let mut sums = Vec::<ConsolidatedRow<'a>>::with_capacity(changes.len());
    let mut positions = HashTable::<(u64, usize)>::with_capacity(changes.len());
    for Change { row, weight } in changes {
        let start = bytes.len();
        encoding::write_all(row.iter(), bytes);
        let hash = hasher.hash_one(&bytes[start..]);
        if let Some((_, known)) =
            positions.find(hash, |(_, known)| bytes[sums[*known].bytes.clone()] == bytes[start..])
        {
            sums[*known].weight += weight;
            bytes.truncate(start);
        } else {
            positions.insert_unique(hash, (hash, sums.len()), |(hash, _)| *hash);
            sums.push(ConsolidatedRow { row, weight: *weight, bytes: start..bytes.len() });
        }
    }
    sums.retain(|sum| sum.weight != 0);
    sums
}

/// Returns the [`sums`] as changes.
pub(crate) fn consolidate(changes: &[Change]) -> Vec<Change> {
    sums(changes, &mut Vec::new())
        .into_iter()
        .map(|sum| Change { row: sum.row.clone(), weight: sum.weight })
        .collect()
}

/// Consolidates changes if any is a retraction. Insertions cannot cancel out, so they are returned as they
/// are.
pub(super) fn net(changes: Vec<Change>) -> Vec<Change> {
    if changes.iter().all(|change| change.weight > 0) { changes } else { consolidate(&changes) }
}

/// Groups changes by the encoding of some columns, which follows `prefix`. The groups are in the order of the store.
pub(crate) fn grouped<'a>(
    changes: &'a [Change],
    prefix: &[u8],
    columns: &[usize],
) -> Vec<(Vec<u8>, Vec<&'a Change>)> {
    let mut groups = HashMap::<Vec<u8>, Vec<&Change>>::new();
    let mut key = prefix.to_vec();
    for change in changes {
        key.truncate(prefix.len());
        encoding::write_all(columns.iter().map(|column| &change.row[*column]), &mut key);
        groups.entry_ref(&key[..]).or_default().push(change);
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    groups
}
