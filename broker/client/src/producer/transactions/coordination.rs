//! The transaction state shared by the producer handle and the sending task.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::effects::{NumberedCall, Operation, TransactionEffect, TransactionSettings};
use super::errors::TransactionError;
use super::machine::Transactions;
use super::requests::Coordinators;
use crate::cluster::Cluster;
use crate::config::ProducerConfig;
use crate::network;
use crate::producer::accumulator::Accumulator;

/// The transaction state machine of one producer, and its links to the coordinators.
///
/// Lock order: the state machine, then the accumulator. Appends are enabled and disabled under the same lock
/// as the state change, so a commit knows which records belong to it.
#[derive(Debug)]
pub(in crate::producer) struct Coordination {
    machine: Mutex<Transactions>,
    coordinators: Coordinators,
    accumulator: Arc<Accumulator>,
    /// Notified when an operation may have ended.
    ended: Notify,
}

impl Coordination {
    /// Creates the transaction state of a producer, or returns `None` without a `transactional.id`.
    pub(in crate::producer) fn start(
        config: &ProducerConfig,
        cluster: &Cluster,
        accumulator: &Arc<Accumulator>,
    ) -> Option<Arc<Self>> {
        let transactional_id = config.transactional_id.clone()?;
        let settings = TransactionSettings {
            backoff: cluster.retry_backoff(),
            max_version: config.max_transaction_version,
            close_timeout: config.transaction_timeout.min(cluster.request_timeout()),
        };
        accumulator.accept(false);
        let timeout_ms = i32::try_from(config.transaction_timeout.as_millis()).unwrap_or(i32::MAX);
        Some(Arc::new(Self {
            machine: Mutex::new(Transactions::new(settings, network::random())),
            coordinators: Coordinators::new(transactional_id, timeout_ms, cluster.clone()),
            accumulator: Arc::clone(accumulator),
            ended: Notify::new(),
        }))
    }

    /// Returns `transactional.id`.
    pub(in crate::producer) fn transactional_id(&self) -> &str {
        &self.coordinators.transactional_id
    }

    /// Runs `change` on the state machine, then enables or disables appends according to its state.
    pub(in crate::producer) fn with<T>(&self, change: impl FnOnce(&mut Transactions) -> T) -> T {
        let mut machine = self.machine.lock();
        let result = change(&mut machine);
        self.accumulator.accept(machine.accepts_records());
        result
    }

    /// Changes the machine on behalf of a caller and wakes the sending task.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut Transactions) -> T) -> T {
        let result = self.with(change);
        self.accumulator.wake.notify_one();
        result
    }

    /// Returns the error for a record that is sent outside an open transaction.
    pub(in crate::producer) fn refusal(&self) -> TransactionError {
        self.machine.lock().refusal("send")
    }

    /// Aborts any open transaction. The sending task ends afterwards.
    pub(in crate::producer) fn close(&self) {
        self.change(Transactions::close);
    }

    /// Whether a closed producer has no transaction left to complete.
    pub(in crate::producer) fn is_finished(&self, now: Duration) -> bool {
        self.machine.lock().is_finished(now)
    }

    /// Drains the state machine. `is_settled` is evaluated under its lock.
    pub(in crate::producer) fn drain(
        &self,
        now: Duration,
        is_settled: impl FnOnce() -> bool,
    ) -> (Vec<TransactionEffect>, Option<Duration>) {
        let drained = self.with(|machine| {
            let settled = is_settled();
            machine.drain(now, settled)
        });
        self.ended.notify_waiters();
        drained
    }

    /// Sends a coordinator request and passes the result to the state machine.
    pub(in crate::producer) async fn perform(&self, call: NumberedCall) {
        let slots = self.accumulator.slots();
        let end = self.coordinators.perform(&call, |slot| slots[slot].partition.clone()).await;
        self.coordinators.notice(&end);
        tracing::debug!(
            transactional_id = self.transactional_id(),
            call = call.name(),
            ?end,
            "coordinator call ended"
        );
        let now = network::now().monotonic;
        self.change(|machine| machine.on_call_end(call.number, end, now));
    }

    /// Waits for the result of `operation`. The operation continues if the wait times out or is cancelled.
    pub(super) async fn outcome(
        &self,
        operation: Operation,
        timeout: Duration,
    ) -> Result<(), TransactionError> {
        let ended = async {
            loop {
                let mut notified = std::pin::pin!(self.ended.notified());
                notified.as_mut().enable();
                if let Some(result) = self.with(|machine| machine.take_outcome(operation)) {
                    return result;
                }
                notified.await;
            }
        };
        match tokio::time::timeout(timeout, ended).await {
            Ok(result) => result,
            Err(_) => {
                let last = self.machine.lock().last.clone();
                Err(TransactionError::Timeout { operation: operation.name(), waited: timeout, last })
            }
        }
    }

    /// Waits until a closed producer has no transaction left to complete.
    pub(in crate::producer) async fn rest(&self) {
        loop {
            let mut notified = std::pin::pin!(self.ended.notified());
            notified.as_mut().enable();
            if self.is_finished(network::now().monotonic) {
                return;
            }
            notified.await;
        }
    }
}
