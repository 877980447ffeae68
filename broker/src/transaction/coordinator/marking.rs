//! Tracks transactions in a Prepare state until all their markers are written.
//!
//! The marker writer long-polls for them and receives each once its decision is durable. A shard instance
//! hands out each transaction once. After a reload, the new instance hands them out again and ignores
//! completions from the old writer, which may still be running when a later transaction is open.

use std::collections::{BTreeMap, BTreeSet};

use super::request::TransactionReply;
use crate::coordinator_shard::step::{Output, ReplyToken};
use crate::transaction::transactional_id::{Producer, TopicPartition, Transaction};

/// Identifies one hand-off of a transaction to the marker writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MarkerHandoff(ReplyToken);

/// A transaction that needs markers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DecidedTransaction {
    pub(crate) transactional_id: String,
    pub(crate) handed: MarkerHandoff,
    /// The producer id and epoch for the markers.
    pub(crate) producer: Producer,
    pub(crate) committed: bool,
    pub(crate) partitions: BTreeSet<TopicPartition>,
}

/// A shard's reply to its marker writer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MarkerWork {
    /// Identifies the shard instance. A new instance hands out all unfinished transactions again.
    pub(crate) shard_life: ReplyToken,
    pub(crate) transactions: Vec<DecidedTransaction>,
}

/// A shard's decided transactions and its waiting marker writer.
#[derive(Debug, Default)]
pub(super) struct Marking {
    waiting: BTreeSet<String>,
    handed: BTreeMap<String, MarkerHandoff>,
    writer: Option<ReplyToken>,
    /// The first writer's token. Tokens are never reused, so it identifies this shard instance.
    life: Option<ReplyToken>,
}

impl Marking {
    /// Queues a decided transaction for marker writing.
    pub(super) fn decided(&mut self, transactional_id: &str) {
        self.handed.remove(transactional_id);
        self.waiting.insert(transactional_id.to_owned());
    }

    /// Registers a waiting writer. A previous one that is still waiting gets an empty reply.
    pub(super) fn ready(&mut self, writer: ReplyToken, output: &mut Output<TransactionReply>) {
        let shard_life = *self.life.get_or_insert(writer);
        if let Some(earlier) = self.writer.replace(writer) {
            let nothing = MarkerWork { shard_life, transactions: Vec::new() };
            output.replies.push((earlier, TransactionReply::Decided(nothing)));
        }
    }

    /// Hands the queued transactions to the writer, if one is waiting.
    pub(super) fn hand_out(
        &mut self,
        transactions: &BTreeMap<String, Transaction>,
        output: &mut Output<TransactionReply>,
    ) {
        if self.waiting.is_empty() {
            return;
        }
        let Some(writer) = self.writer.take() else {
            return;
        };
        let shard_life = self.life.unwrap_or(writer);
        let mut handed_out = Vec::with_capacity(self.waiting.len());
        for transactional_id in std::mem::take(&mut self.waiting) {
            let Some(transaction) = transactions.get(&transactional_id) else { continue };
            let Some(committed) = transaction.state.preparing() else { continue };
            let handed = MarkerHandoff(writer);
            self.handed.insert(transactional_id.clone(), handed);
            let producer = transaction.producer;
            let partitions = transaction.partitions.clone();
            handed_out.push(DecidedTransaction { transactional_id, handed, producer, committed, partitions });
        }
        let decided = MarkerWork { shard_life, transactions: handed_out };
        output.replies.push((writer, TransactionReply::Decided(decided)));
    }

    /// Records that a transaction's markers are written. Returns false if `handed` is not the latest
    /// hand-off.
    pub(super) fn written(&mut self, transactional_id: &str, handed: MarkerHandoff) -> bool {
        let expected = self.handed.get(transactional_id) == Some(&handed);
        if expected {
            self.handed.remove(transactional_id);
        }
        expected
    }

    /// Returns the token of the waiting writer when the shard is discarded.
    pub(super) fn into_parked(self) -> Vec<ReplyToken> {
        self.writer.into_iter().collect()
    }
}

/// A transaction without partitions that is to be committed.
#[cfg(test)]
pub(crate) fn decided_for_tests(transactional_id: &str) -> DecidedTransaction {
    DecidedTransaction {
        transactional_id: transactional_id.to_owned(),
        handed: MarkerHandoff(ReplyToken(0)),
        producer: Producer { id: 1, epoch: 0 },
        committed: true,
        partitions: BTreeSet::new(),
    }
}
