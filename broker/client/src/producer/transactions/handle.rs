//! The producer's public transaction methods.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::coordination::Coordination;
use super::effects::{GroupOffsets, Operation};
use super::errors::TransactionError;
use super::machine::Transactions;
use crate::network::within;
use crate::producer::Producer;
use crate::{ConsumerGroupMetadata, OffsetAndMetadata, TopicPartition};

impl Producer {
    /// Registers the `transactional.id` with its coordinator. Call it once, before the first transaction.
    ///
    /// Fences all earlier producers with the same id and waits until their open transaction has completed
    /// (KIP-98). Waits up to `max.block.ms`.
    ///
    /// # Errors
    /// [`TransactionError`]; after [`TransactionError::Timeout`] call it again.
    pub async fn init_transactions(&self) -> Result<(), TransactionError> {
        self.end(Operation::Init, Transactions::init).await
    }

    /// Opens a transaction: records are accepted until it is committed or aborted. Does not wait.
    ///
    /// # Errors
    /// [`TransactionError`] if the producer is not ready for one.
    pub fn begin_transaction(&self) -> Result<(), TransactionError> {
        self.coordination()?.change(Transactions::begin)
    }

    /// Adds `offsets` (the next offset to read in each partition) to the transaction, so that they are
    /// committed for the group atomically with its records. Waits up to `max.block.ms` for the group
    /// coordinator.
    ///
    /// `group` is the value of [`crate::Consumer::group_metadata`] at the time the records were polled. A
    /// member that has lost its partitions since then is fenced, so no record is processed twice (KIP-447).
    ///
    /// # Errors
    /// [`TransactionError::Abortable`] if the coordinator rejects the member or the offsets.
    pub async fn send_offsets_to_transaction(
        &self,
        offsets: BTreeMap<TopicPartition, OffsetAndMetadata>,
        group: &ConsumerGroupMetadata,
    ) -> Result<(), TransactionError> {
        let coordination = self.coordination()?;
        if offsets.is_empty() {
            return Ok(());
        }
        let offsets = GroupOffsets { group: group.clone(), offsets };
        let operation = coordination.change(|machine| machine.send_offsets(offsets))?;
        within(coordination.outcome(operation, self.max_block())).await
    }

    /// Flushes the accepted records and commits the transaction. Waits up to `max.block.ms`.
    ///
    /// If any record failed, nothing is committed and the transaction must be aborted. Committing an empty
    /// transaction sends no request.
    ///
    /// # Errors
    /// After [`TransactionError::Timeout`] the commit continues and its outcome is unknown: call this method
    /// again, and no other, to learn it. After [`TransactionError::Abortable`] nothing was committed: abort
    /// the transaction.
    pub async fn commit_transaction(&self) -> Result<(), TransactionError> {
        self.end(Operation::Commit, Transactions::commit).await
    }

    /// Drops the unsent records, waits for those in flight and aborts the transaction, so that
    /// `read_committed` consumers never see its records. Waits up to `max.block.ms`.
    ///
    /// Consumer positions are not rewound. To process the same records again, seek to the committed offsets
    /// (KAFKA-17582).
    ///
    /// # Errors
    /// [`TransactionError`]; after [`TransactionError::Timeout`] call it again.
    pub async fn abort_transaction(&self) -> Result<(), TransactionError> {
        self.end(Operation::Abort, Transactions::abort).await
    }

    async fn end(
        &self,
        operation: Operation,
        start: impl FnOnce(&mut Transactions) -> Result<(), TransactionError>,
    ) -> Result<(), TransactionError> {
        let coordination = self.coordination()?;
        coordination.change(start)?;
        if operation == Operation::Commit {
            // No more records are accepted, so the open batches need not linger.
            drop(self.close_batches());
        }
        within(coordination.outcome(operation, self.max_block())).await
    }

    fn coordination(&self) -> Result<&Arc<Coordination>, TransactionError> {
        self.transactions().ok_or(TransactionError::NotTransactional)
    }
}
