//! Keeps the number of documents for equal rows of a keyless table right, although writes to several documents are not
//! atomic.
//!
//! The copies of a row have the IDs `HASH-0`, `HASH-1` and so on. Two rules let a task continue after any part of the
//! writes of an earlier one:
//!
//! 1. A change writes its version to the copy that is last after it. The newest copy therefore tells both the last
//!    applied change and the count. Later copies are left over, and are deleted only after it is written.
//! 2. The copies form tiers of growing size: 0, 1, 2-3, 4-7 and so on. Tiers are written upwards and deleted downwards,
//!    one at a time, so a lookup can end at the first empty tier.
//!
//! A row without copies has no version, so its redelivered changes are applied again, up to its last delete. The server
//! rejects the first copy for as long as it remembers that delete, and then the other copies are not written either.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;
use std::sync::Arc;

use reqwest::Method;
use serde_json::json;
use tidemill_connect_api::{ConnectorError, Datum, Record};

use super::keyless::{CopyChange, change_version};
use crate::elasticsearch::client::SearchClient;

/// The limit on the IDs of one lookup request.
const MAX_IDS: usize = 10_000;

/// The version of each copy of a row that the index has, by its number.
type StoredCopies = BTreeMap<usize, i64>;

/// An insert or a delete of a row.
#[derive(Debug, Clone, Copy)]
struct CountChange {
    version: i64,
    is_added: bool,
}

/// The operations on one tier. The steps are applied in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TierStep {
    Write(u32),
    Delete(Reverse<u32>),
}

/// A write or a delete of one copy.
#[derive(Debug, Clone, Copy)]
struct CopyOperation {
    step: TierStep,
    number: usize,
    /// The position of the change whose version the operation has.
    change: usize,
}

/// An operation on a copy, with the change that it belongs to.
struct PendingOperation<'a> {
    number: usize,
    change: &'a CopyChange,
}

/// The operations that remain of a batch of changes.
pub(super) struct PendingSteps<'a> {
    client: Arc<SearchClient>,
    index: &'a str,
    /// The copies of each row hash before the first step.
    stored_rows: BTreeMap<&'a str, StoredCopies>,
    steps: BTreeMap<TierStep, Vec<PendingOperation<'a>>>,
}

impl<'a> PendingSteps<'a> {
    /// Plans the changes that the index lacks.
    pub(super) async fn of(
        client: &Arc<SearchClient>,
        index: &'a str,
        version_base: i64,
        changes: &'a [CopyChange],
    ) -> Result<Self, ConnectorError> {
        let mut rows: BTreeMap<&str, Vec<&CopyChange>> = BTreeMap::new();
        for change in changes {
            rows.entry(&change.hash).or_default().push(change);
        }
        let stored_rows = look_up(client, index, rows.keys().copied().collect()).await?;
        let count_change = |change: &&CopyChange| CountChange {
            version: version_base + offset(&change.row),
            is_added: change.is_added,
        };
        let mut steps: BTreeMap<TierStep, Vec<PendingOperation<'_>>> = BTreeMap::new();
        for (hash, changes) in rows {
            for CopyOperation { step, number, change } in
                plan(&stored_rows[hash], changes.iter().map(count_change))
            {
                steps.entry(step).or_default().push(PendingOperation { number, change: changes[change] });
            }
        }
        Ok(Self { client: Arc::clone(client), index, stored_rows, steps })
    }

    /// Returns the records of the next step, keyed by document ID. Those of the previous step must have been applied.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Record>>, ConnectorError> {
        if self.steps.keys().next() == Some(&TierStep::Write(1)) {
            self.redirect_rejected_rows().await?;
        }
        let Some((step, mut operations)) = self.steps.pop_first() else { return Ok(None) };
        // The mapping follows the schemas of the records in their order.
        operations.sort_by_key(|operation| offset(&operation.change.row));
        let record = |PendingOperation { number, change }: PendingOperation<'_>| {
            let mut record = change.row.clone();
            record.key = Datum::schemaless(format!("{}-{number}", change.hash).into());
            if matches!(step, TierStep::Delete(_)) {
                record.value = Datum::NULL;
            }
            record
        };
        Ok(Some(operations.into_iter().map(record).collect()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Gives all writes of a new row the ID of its first copy, if the server has rejected that copy. The server rejects
    /// them for the same reason, so each record of a malformed row is still reported.
    async fn redirect_rejected_rows(&mut self) -> Result<(), ConnectorError> {
        let hashes = self.steps[&TierStep::Write(1)].iter().map(|operation| operation.change.hash.as_str());
        let new_rows = hashes.filter(|hash| self.stored_rows[hash].is_empty()).collect();
        let mut rejected_rows = look_up(&self.client, self.index, new_rows).await?;
        rejected_rows.retain(|_, copies| copies.is_empty());
        let writes = self.steps.iter_mut().filter(|(step, _)| matches!(step, TierStep::Write(_)));
        for operation in writes.flat_map(|(_, operations)| operations) {
            if rejected_rows.contains_key(operation.change.hash.as_str()) {
                operation.number = 0;
            }
        }
        Ok(())
    }
}

pub(super) fn offset(record: &Record) -> i64 {
    record.origin.as_ref().map_or(0, |origin| origin.offset)
}

fn has_tier(copies: &StoredCopies, wanted_tier: u32) -> bool {
    copies.keys().any(|number| tier(*number) == wanted_tier)
}

fn tier(number: usize) -> u32 {
    usize::BITS - number.leading_zeros()
}

/// Returns the operations that apply consecutive changes of one row to its stored copies.
fn plan(copies: &StoredCopies, changes: impl Iterator<Item = CountChange>) -> Vec<CopyOperation> {
    // Of several copies with the newest version, `max_by_key` returns the last.
    let newest_copy = copies.iter().max_by_key(|(_, version)| **version);
    let applied_version = newest_copy.map(|(_, version)| *version);
    // For each copy that should exist, the position of the change that writes it, if any.
    let mut writes: Vec<Option<usize>> = vec![None; newest_copy.map_or(0, |(number, _)| number + 1)];
    // A copy that only exists between two changes is deleted too, because an earlier task may still be writing it.
    let mut used_numbers = copies.last_key_value().map_or(0, |(number, _)| number + 1);
    let mut last_change = None;
    let mut last_removed_write = None;
    for (position, change) in changes.enumerate() {
        match Some(change.version).cmp(&applied_version) {
            Ordering::Less => continue,
            // The step that wrote the newest copy may have been interrupted.
            Ordering::Equal => {
                for number in (0..writes.len()).filter(|number| !copies.contains_key(number)) {
                    writes[number] = Some(position);
                }
            }
            Ordering::Greater if change.is_added => writes.push(Some(position)),
            Ordering::Greater => {
                last_removed_write = writes.pop().unwrap_or(last_removed_write);
                if let Some(write) = writes.last_mut() {
                    *write = Some(position);
                }
            }
        }
        used_numbers = used_numbers.max(writes.len());
        last_change = Some(position);
    }
    let Some(last_change) = last_change else { return Vec::new() };
    let write = |number, change| CopyOperation { step: TierStep::Write(tier(number)), number, change };
    let delete =
        |number| CopyOperation { step: TierStep::Delete(Reverse(tier(number))), number, change: last_change };
    let mut operations: Vec<CopyOperation> = (writes.len()..used_numbers).map(delete).collect();
    if writes.is_empty() && used_numbers > 1 {
        // The first copy is deleted last, and tells until then that the others are left over.
        writes.push(last_removed_write);
    }
    operations
        .extend(writes.iter().enumerate().filter_map(|(number, change)| Some(write(number, (*change)?))));
    operations
}

/// Returns the stored copies of rows, by their hashes.
async fn look_up<'a>(
    client: &SearchClient,
    index: &str,
    mut pending_hashes: Vec<&'a str>,
) -> Result<BTreeMap<&'a str, StoredCopies>, ConnectorError> {
    let mut rows: BTreeMap<&str, StoredCopies> = BTreeMap::new();
    // The first request has two tiers, so that it suffices for rows without duplicates.
    let mut numbers = 0..2;
    while !pending_hashes.is_empty() {
        let copies: Vec<(&str, usize)> = pending_hashes
            .iter()
            .flat_map(|hash| numbers.clone().map(move |number| (*hash, number)))
            .collect();
        for copies in copies.chunks(MAX_IDS) {
            let ids = copies.iter().map(|(hash, number)| format!("{hash}-{number}")).collect();
            for ((hash, number), version) in copies.iter().zip(versions(client, index, ids).await?) {
                rows.entry(hash).or_default().extend(version.map(|version| (*number, version)));
            }
        }
        pending_hashes.retain(|hash| has_tier(&rows[hash], tier(numbers.end - 1)));
        numbers = numbers.end..numbers.end * 2;
    }
    Ok(rows)
}

/// Returns the version of the last change of each copy, or `None` if it does not exist.
async fn versions(
    client: &SearchClient,
    index: &str,
    ids: Vec<String>,
) -> Result<Vec<Option<i64>>, ConnectorError> {
    let action = format!("count the copies of rows in {index}");
    let path = format!("/{index}/_mget?_source=false");
    let response = client.send(Method::POST, &path, &json!({ "ids": ids })).await;
    let response = response.map_err(|error| error.during(&action))?;
    let documents = response["docs"].as_array().filter(|documents| {
        documents.len() == ids.len() && documents.iter().all(|document| document["found"].is_boolean())
    });
    let documents =
        documents.ok_or_else(|| ConnectorError::retriable(&action, "a shard is not available"))?;
    let stored_versions = documents.iter().map(|document| document["_version"].as_i64());
    Ok(stored_versions.zip(&ids).map(|(version, id)| Some(change_version(id, version?))).collect())
}

#[cfg(test)]
mod tests;
