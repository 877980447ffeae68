//! The global thread, which consumes all partitions of the global tables' topics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingAdmin, BlockingConsumer, OffsetSpec, Polled, TopicPartition};
use tidemill_environment::{Clock, SystemClock};

use super::fetched::records_of;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::restorer::consumer_error;
use crate::runtime::status::Status;
use crate::runtime::task::global_tables::GlobalTables;

/// The poll timeout, which bounds the delay in noticing a stop request.
const POLL: Duration = Duration::from_millis(100);

/// The consumer that updates the global tables.
pub(crate) struct GlobalThread {
    tables: Arc<GlobalTables>,
    consumer: BlockingConsumer,
    clock: SystemClock,
    /// The end offsets that the initial load has yet to reach.
    ends: BTreeMap<TopicPartition, i64>,
}

impl GlobalThread {
    /// Begins to read the topics of `tables`, whose partitions are given.
    ///
    /// # Errors
    /// [`ThreadError`] if the end offsets cannot be listed.
    pub(crate) fn new(
        tables: Arc<GlobalTables>,
        consumer: BlockingConsumer,
        admin: &BlockingAdmin,
        partitions_of: impl Fn(&str) -> i32,
    ) -> Result<Self, ThreadError> {
        let partitions: Vec<TopicPartition> = tables
            .topics()
            .flat_map(|topic| (0..partitions_of(topic)).map(move |number| TopicPartition::new(topic, number)))
            .collect();
        let wanted = partitions.iter().map(|partition| (partition.clone(), OffsetSpec::Latest)).collect();
        let mut ends = BTreeMap::new();
        for (partition, found) in admin.list_offsets(&wanted).map_err(ThreadError::Changelog)? {
            let end = found.map_err(ThreadError::Changelog)?.map_or(0, |found| found.offset);
            if end > 0 {
                ends.insert(partition, end);
            }
        }
        consumer.assign(partitions).map_err(consumer_error("read global tables"))?;
        Ok(Self { tables, consumer, clock: SystemClock::new(), ends })
    }

    /// Reads up to the end offsets at startup.
    ///
    /// # Errors
    /// [`ThreadError`] if records cannot be read or rows cannot be written.
    pub(crate) fn catch_up(&mut self) -> Result<(), ThreadError> {
        while let Some((partition, end)) = self.ends.first_key_value() {
            // Use the consumer position, which also passes trailing transaction markers.
            let position = self.consumer.position(partition).map_err(consumer_error("read global tables"))?;
            if position < *end {
                self.poll()?;
            } else {
                self.ends.pop_first();
            }
        }
        Ok(())
    }

    /// Keeps the tables up to date until the application stops.
    ///
    /// # Errors
    /// As [`catch_up`](Self::catch_up).
    pub(crate) fn run(&mut self, status: &Status) -> Result<(), ThreadError> {
        while !status.are_all_stopping() {
            self.poll()?;
        }
        Ok(())
    }

    fn poll(&self) -> Result<(), ThreadError> {
        let polled: Polled = self.consumer.poll(POLL).map_err(ThreadError::Poll)?;
        for batch in polled.batches() {
            let records = records_of(batch)?;
            let wall_ms = self.clock.now().wall_ms;
            self.tables
                .apply(batch.topic_partition(), &records, batch.next_offset(), wall_ms)
                .map_err(ThreadError::Task)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tidemill_client::{Consumer, ConsumerConfig};

    use super::*;
    use crate::runtime::Undecodable;
    use crate::serde::string;
    use crate::state::{MemoryBackend, StateBackend};
    use crate::{Consumed, Materialized, StreamsBuilder};

    #[test]
    fn catch_up_fails_if_the_leader_is_unreachable() {
        let builder = StreamsBuilder::new();
        drop(builder.global_table("places", Consumed::with(string(), string()), Materialized::default()));
        let topology = builder.build().unwrap();
        let in_memory = |layouts| Ok(Arc::new(MemoryBackend::new(layouts)) as Arc<dyn StateBackend>);
        let tables = GlobalTables::new(&topology, "vans", Undecodable::default(), in_memory).unwrap();
        // No broker listens on this port.
        let mut config = ConsumerConfig::new("127.0.0.1:1");
        config.api_timeout = Duration::from_millis(50);
        let consumer = Consumer::connect(config).unwrap().blocking();
        let partition = TopicPartition::new("places", 0);
        consumer.assign(vec![partition.clone()]).unwrap();
        let tables = Arc::new(tables);
        let ends = BTreeMap::from([(partition, 7)]);
        let mut thread = GlobalThread { tables, consumer, clock: SystemClock::new(), ends };
        let refused = thread.catch_up().unwrap_err().to_string();
        assert!(
            refused.starts_with("cannot read global tables: the offset lookup timed out after 50ms"),
            "{refused}"
        );
    }
}
