//! Sends many records to one partition in a single call, which amortizes the per-call overhead.

use std::sync::Arc;

use tidemill_protocol::records::HeaderRef;

use super::handle::{NotYet, ProducerCore};
use super::{BlockingProducer, Delivery, Producer, SendError};
use crate::TopicPartition;
use crate::network::{self, block_on};

/// A record for [`Producer::send_run`], which supplies the topic and partition.
#[derive(Debug, Clone, Copy, Default)]
pub struct RunRecord<'a> {
    /// Key; `None` is Kafka's null.
    pub key: Option<&'a [u8]>,
    /// Value; `None` is Kafka's null.
    pub value: Option<&'a [u8]>,
    /// Headers in order.
    pub headers: &'a [HeaderRef<'a>],
    /// Milliseconds since the Unix epoch; `None` selects the current time.
    pub timestamp: Option<i64>,
}

/// The progress of one `send_run` call.
struct RunProgress {
    sent: usize,
    deliveries: Vec<Delivery>,
}

impl Producer {
    /// Appends records to one partition in order, waiting up to `max.block.ms` each time the buffer is full.
    /// Returns one delivery per batch, in order: that of the last record appended to the batch.
    ///
    /// # Errors
    /// [`SendError`] if a record was not accepted; those before it were.
    pub async fn send_run(
        &self,
        partition: &TopicPartition,
        records: &[RunRecord<'_>],
    ) -> Result<Vec<Delivery>, SendError> {
        let mut progress = RunProgress { sent: 0, deliveries: Vec::new() };
        network::within(async {
            while let Some(missing) = self.core.append_run(partition, records, &mut progress) {
                self.core.wait_for(missing, &partition.topic, network::now()).await?;
            }
            Ok(progress.deliveries)
        })
        .await
    }
}

impl BlockingProducer {
    /// See [`Producer::send_run`].
    ///
    /// # Errors
    /// The same as for the async method.
    pub fn send_run(
        &self,
        partition: &TopicPartition,
        records: &[RunRecord<'_>],
    ) -> Result<Vec<Delivery>, SendError> {
        let core = &self.producer().core;
        let mut progress = RunProgress { sent: 0, deliveries: Vec::new() };
        while let Some(missing) = core.append_run(partition, records, &mut progress) {
            block_on(core.wait_for(missing, &partition.topic, network::now()))?;
        }
        Ok(progress.deliveries)
    }
}

impl ProducerCore {
    /// Appends the remaining records until one cannot be appended, and returns the reason.
    fn append_run(
        self: &Arc<Self>,
        partition: &TopicPartition,
        records: &[RunRecord<'_>],
        progress: &mut RunProgress,
    ) -> Option<NotYet> {
        let Some(topic) = self.accumulator.topic(&partition.topic) else {
            return Some(NotYet::UnknownTopic);
        };
        let slot = usize::try_from(partition.partition).ok().and_then(|index| topic.slots.get(index));
        let Some(slot) = slot else {
            let count = topic.slots.len();
            return Some(NotYet::UnknownPartition { partition: partition.partition, count });
        };
        let now_ms = network::wall_ms();
        let mut refused = None;
        let checked = records[progress.sent..].iter().map_while(|record| {
            let timestamp = record.timestamp.unwrap_or(now_ms);
            let checked = self.check_fields(record.key, record.value, record.headers, timestamp);
            checked.map_err(|error| refused = Some(error)).ok()
        });
        let (count, outcome) =
            self.accumulator.append_run(slot, checked, &mut progress.deliveries, || network::now().monotonic);
        progress.sent += count;
        match outcome {
            Err(refusal) => Some(self.not_yet(refusal)),
            Ok(()) => refused.map(NotYet::Never),
        }
    }
}
