//! The rebalance listener of a stream thread, which adds and revokes its tasks.

use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::{BlockingConsumer, RebalanceListener, TopicPartition};

use super::tasks::ThreadTasks;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::restorer::consumer_error;
use crate::runtime::status::Status;

/// The tasks, shared by the loop and the rebalance listener. Both run on the same thread, so the lock is
/// uncontended. The consumer and its listener briefly outlive the thread; `tasks` is `None` by then.
pub(super) struct OwnedTasks {
    status: Arc<Status>,
    pub(super) tasks: Mutex<Option<ThreadTasks>>,
    pub(super) assignment: Mutex<ThreadAssignment>,
}

#[derive(Default)]
pub(super) struct ThreadAssignment {
    /// Whether an assignment has arrived, even an empty one.
    pub(super) received: bool,
    pub(super) failure: Option<ThreadError>,
}

impl OwnedTasks {
    pub(super) fn new(status: Arc<Status>, tasks: ThreadTasks) -> Self {
        Self { status, tasks: Mutex::new(Some(tasks)), assignment: Mutex::default() }
    }

    /// Calls `act` with the tasks, unless the thread has ended.
    pub(super) fn with_tasks<T: Default>(
        &self,
        act: impl FnOnce(&mut ThreadTasks) -> Result<T, ThreadError>,
    ) -> Result<T, ThreadError> {
        self.tasks.lock().as_mut().map_or_else(|| Ok(T::default()), act)
    }

    fn note(&self, outcome: Result<(), ThreadError>) {
        let mut assignment = self.assignment.lock();
        assignment.received = true;
        if let Err(failure) = outcome {
            assignment.failure.get_or_insert(failure);
        }
        // Interrupt the poll, so that the loop handles the rebalance.
        self.status.wake_threads();
    }
}

impl RebalanceListener for OwnedTasks {
    fn on_assigned(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        tracing::info!(partitions = partitions.len(), "partitions assigned");
        self.note(self.with_tasks(|tasks| {
            tasks.assign(partitions)?;
            // Nothing is fetched before the state of its task is restored.
            consumer.pause(partitions).map_err(consumer_error("pause source topics"))
        }));
    }

    fn on_revoked(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        tracing::info!(partitions = partitions.len(), "partitions revoked");
        self.note(self.with_tasks(|tasks| tasks.revoke(partitions, consumer)));
    }

    fn on_lost(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        tracing::warn!(partitions = partitions.len(), "partitions lost");
        self.note(self.with_tasks(|tasks| tasks.lose(partitions, consumer)));
    }
}
