//! Pauses fetching of a partition while its queue exceeds `buffered.records.per.partition`.

use std::collections::BTreeSet;

use tidemill_client::{BlockingConsumer, TopicPartition};

use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::restorer::consumer_error;

/// The partitions that are paused because their queues are full.
pub(super) struct FetchFlow {
    max_queued: usize,
    stopped: BTreeSet<TopicPartition>,
}

impl FetchFlow {
    /// Allows `max_queued` queued records per partition.
    pub(crate) fn new(max_queued: usize) -> Self {
        Self { max_queued, stopped: BTreeSet::new() }
    }

    /// Pauses and resumes partitions by queue length. `queued` covers the partitions of all running tasks.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if a consumer operation fails.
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
                    paused.map_err(consumer_error("pause a full partition"))?;
                }
                stopped.insert(partition);
            } else if was_stopped {
                let resumed = consumer.resume(std::slice::from_ref(&partition));
                resumed.map_err(consumer_error("resume a partition"))?;
            }
        }
        self.stopped = stopped;
        Ok(())
    }
}
