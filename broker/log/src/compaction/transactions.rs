//! Tracks transactions during a compaction pass, to identify aborted batches and unneeded markers.
//!
//! A marker may be removed once no batch of its transaction precedes it. A retained abort marker keeps its
//! transaction index entry; otherwise consumers would treat the preceding aborted batches as committed.

use crate::transaction_index::AbortedTransaction;
use std::collections::{HashMap, HashSet, VecDeque};
use tidemill_protocol::records::{BatchHeader, EndTransactionMarker};

/// Whether a transaction marker is still needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MarkerFate {
    /// Batches of its transaction remain, so it is retained, with its transaction index entry if it has one.
    Needed(Option<AbortedTransaction>),
    /// No batch of its transaction remains.
    Unneeded,
}

/// The transactions that are open at one point of a pass over a log.
#[derive(Debug)]
pub(super) struct PassedTransactions {
    /// Aborted transactions that start later, ordered by first offset.
    ahead: VecDeque<AbortedTransaction>,
    /// Each producer's current aborted transaction, and whether a batch of it has been seen.
    aborted: HashMap<i64, (AbortedTransaction, bool)>,
    /// Producers for which a batch of a non-aborted transaction has been seen.
    committed: HashSet<i64>,
}

impl PassedTransactions {
    /// Begins a pass; `aborted` are sorted by first offset.
    pub(super) fn new(aborted: &[AbortedTransaction]) -> Self {
        Self { ahead: aborted.iter().copied().collect(), aborted: HashMap::new(), committed: HashSet::new() }
    }

    /// Records a data batch and returns whether it is aborted.
    pub(super) fn note_data(&mut self, header: &BatchHeader) -> bool {
        self.enter(header.last_offset());
        if !header.attributes.is_transactional() {
            return false;
        }
        match self.aborted.get_mut(&header.producer_id) {
            // A transaction ends at its marker's offset, even if the marker has been removed.
            Some((transaction, met)) if header.last_offset() < transaction.last_offset => {
                *met = true;
                true
            }
            _ => {
                self.committed.insert(header.producer_id);
                false
            }
        }
    }

    /// Records a control batch. `marker` is `None` if the batch is not a transaction marker or is already
    /// empty.
    pub(super) fn note_marker(
        &mut self,
        header: &BatchHeader,
        marker: Option<&EndTransactionMarker>,
    ) -> MarkerFate {
        self.enter(header.last_offset());
        let producer_id = header.producer_id;
        let Some(marker) = marker else {
            return if header.record_count == 0 { MarkerFate::Unneeded } else { MarkerFate::Needed(None) };
        };
        let has_committed = self.committed.remove(&producer_id);
        if !marker.committed
            && let Some((transaction, true)) = self.aborted.remove(&producer_id)
        {
            return MarkerFate::Needed(Some(transaction));
        }
        if has_committed { MarkerFate::Needed(None) } else { MarkerFate::Unneeded }
    }

    /// Activates the aborted transactions that start at or before `offset`.
    fn enter(&mut self, offset: i64) {
        while let Some(transaction) = self.ahead.pop_front_if(|next| next.first_offset <= offset) {
            let (current, met) = self.aborted.entry(transaction.producer_id).or_insert((transaction, false));
            if current.last_offset < transaction.first_offset {
                *current = transaction;
                *met = false;
            }
        }
    }
}
