//! Keeps queues short: a partition of which too many records wait is not fetched until its task has caught up.

use std::collections::BTreeSet;

use tidemill_client::{BlockingConsumer, TopicPartition};

use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::restorer::consumer_refused;

/// See the module.
pub(super) struct FetchFlow {
    max_queued: usize,
    stopped: BTreeSet<TopicPartition>,
}

impl FetchFlow {
    /// Lets `max_queued` records of a partition wait.
    pub(crate) fn new(max_queued: usize) -> Self {
        Self { max_queued, stopped: BTreeSet::new() }
    }

    /// Pauses and resumes partitions by how many of their records wait; `queued` has those of all running tasks.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if the consumer refuses.
    pub(super) fn regulate(
        &mut self,
        consumer: &BlockingConsumer,
        queued: impl Iterator<Item = (TopicPartition, usize)>,
    ) -> Result<(), ThreadError> {
        let mut stopped = BTreeSet::new();
        for (partition, count) in queued {
            let was_stopped = self.stopped.contains(&partition);
            if count > self.max_queued {
                if !was_stopped {
                    let paused = consumer.pause(std::slice::from_ref(&partition));
                    paused.map_err(consumer_refused("pause a full partition"))?;
                }
                stopped.insert(partition);
            } else if was_stopped {
                let resumed = consumer.resume(std::slice::from_ref(&partition));
                resumed.map_err(consumer_refused("resume a partition"))?;
            }
        }
        self.stopped = stopped;
        Ok(())
    }
}
