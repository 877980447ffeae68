//! Moves changes and watermarks through a repartition topic. The format is durable, and uses `encoding`.
//!
//! ```text
//! record      value
//! changes     1 | (weight | row)..
//! watermark   2 | sending task | time
//! ```
//!
//! A task sends its watermark to every partition, after the changes that precede it. The receiver stores the
//! watermark of each sender, and forwards the lowest.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::murmur2_partition;
use tidemill_sql_core::value::Value;
use tidemill_streams::serde::bytes;
use tidemill_streams::{ProcessError, Processor, ProcessorContext, Record, Repartitioned};

use super::Messages;
use super::batch::{ChangeBatch, Context};
use crate::encoding::{self, Reader};
use crate::operators::{Change, Message, StateEntry, corrupt, sums};

const CHANGES: u8 = 1;
const WATERMARK: u8 = 2;
/// The size at which a record is sent. Streams limits its input queues by their number of records.
const RECORD_BYTES: usize = 2 << 10;
/// Timestamps are rounded to this, because a task switches between its inputs wherever their timestamps interleave.
const TIMESTAMP_STEP_MS: i64 = 1_000;

/// A repartition topic of a view.
#[derive(Clone)]
pub(super) struct ExchangeTopic {
    /// Also the name of the store of the senders' watermarks.
    pub(super) name: Arc<str>,
    pub(super) partitions: i32,
    pub(super) width: usize,
    pub(super) keys: Option<Vec<usize>>,
    pub(super) senders: Option<i32>,
}

impl ExchangeTopic {
    pub(super) fn lower(self, input: &Messages, batch: ChangeBatch) -> Messages {
        let addresses: Arc<[Bytes]> = addresses(self.partitions).into();
        let repartitioned =
            Repartitioned::with(bytes(), bytes()).named(&self.name).partitions(self.partitions);
        let name = Arc::clone(&self.name);
        let topic = self.clone();
        let stores = Vec::from_iter(self.senders.map(|_| &*name));
        let sent = input.process(
            move || ExchangeSender {
                topic: topic.clone(),
                addresses: Arc::clone(&addresses),
                watermark: None,
            },
            &[],
        );
        sent.repartition(repartitioned).process_in_batches(
            move || ExchangeReceiver { topic: self.clone(), batch: batch.clone() },
            &stores,
        )
    }

    fn partition_of(&self, row: &[Value], task: i32, key: &mut Vec<u8>) -> i32 {
        match self.keys.as_deref() {
            None => task % self.partitions,
            Some([]) => 0,
            Some(keys) => {
                key.clear();
                encoding::write_all(keys.iter().map(|column| &row[*column]), key);
                murmur2_partition(key, self.partitions)
            }
        }
    }
}

/// Returns, for each partition, a record key that the default partitioner sends there.
fn addresses(partitions: i32) -> Vec<Bytes> {
    let mut found = std::collections::BTreeMap::new();
    for key in (0..u32::MAX).map(u32::to_be_bytes) {
        found.entry(murmur2_partition(&key, partitions)).or_insert_with(|| Bytes::copy_from_slice(&key));
        if i32::try_from(found.len()) == Ok(partitions) {
            break;
        }
    }
    found.into_values().collect()
}

struct ExchangeSender {
    topic: ExchangeTopic,
    addresses: Arc<[Bytes]>,
    /// Sent with the next commit.
    watermark: Option<i64>,
}

type SenderContext<'a, 'b> = ProcessorContext<'a, 'b, Bytes, Bytes>;

fn send(address: &Bytes, value: Vec<u8>, context: &mut SenderContext<'_, '_>) {
    let timestamp = context.current_system_time_ms() / TIMESTAMP_STEP_MS * TIMESTAMP_STEP_MS;
    context.forward(Record::new(address.clone(), value.into(), timestamp));
}

impl Processor<(), Message, Bytes, Bytes> for ExchangeSender {
    fn process(
        &mut self,
        record: Record<(), Message>,
        context: &mut SenderContext<'_, '_>,
    ) -> Result<(), ProcessError> {
        let changes = match record.value {
            Message::Changes(changes) => changes,
            Message::Watermark(time) => {
                self.watermark = self.topic.senders.map(|_| time);
                return Ok(());
            }
        };
        let mut pending = std::collections::BTreeMap::<usize, Vec<u8>>::new();
        let mut encoded = Vec::new();
        let mut key = Vec::new();
        for sum in sums(&changes, &mut encoded) {
            let partition = self.topic.partition_of(sum.row, context.task_id().partition, &mut key);
            let partition = usize::try_from(partition).unwrap_or_default();
            let value = pending.entry(partition).or_insert_with(|| vec![CHANGES]);
            encoding::write_integer(sum.weight.into(), value);
            value.extend_from_slice(&encoded[sum.bytes]);
            if value.len() >= RECORD_BYTES
                && let Some(full) = pending.remove(&partition)
            {
                send(&self.addresses[partition], full, context);
            }
        }
        pending.into_iter().for_each(|(partition, value)| send(&self.addresses[partition], value, context));
        Ok(())
    }

    fn flush(&mut self, context: &mut SenderContext<'_, '_>) -> Result<(), ProcessError> {
        if let Some(time) = self.watermark.take() {
            let mut value = vec![WATERMARK];
            encoding::write_integer(context.task_id().partition.into(), &mut value);
            encoding::write_integer(time.into(), &mut value);
            self.addresses.iter().for_each(|address| send(address, value.clone(), context));
        }
        Ok(())
    }
}

struct ExchangeReceiver {
    topic: ExchangeTopic,
    batch: ChangeBatch,
}

impl ExchangeReceiver {
    /// Records the watermark of a sender, and forwards the lowest once all senders have one.
    fn note_watermark(
        &self,
        sender: usize,
        time: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let now_ms = context.current_system_time_ms();
        let key = Bytes::from_static(&[1]);
        let store = context.key_value_store::<Bytes, StateEntry>(&self.topic.name)?;
        let mut entry = store.get(&key)?.unwrap_or_default();
        entry.values.resize(
            usize::try_from(self.topic.senders.unwrap_or_default()).unwrap_or_default(),
            Value::Bigint(i64::MIN),
        );
        let known = entry.values.get_mut(sender).ok_or_else(corrupt)?;
        *known = Value::Bigint(known.as_bigint().map_or(time, |known| known.max(time)));
        let lowest = entry.values.iter().filter_map(Value::as_bigint).min().unwrap_or(i64::MIN);
        store.put(&key, entry, now_ms)?;
        context.forward(Record::new((), Message::Watermark(lowest), now_ms));
        Ok(())
    }
}

impl Processor<Bytes, Bytes, (), Message> for ExchangeReceiver {
    fn process(
        &mut self,
        record: Record<Bytes, Bytes>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let mut reader = Reader(&record.value);
        match reader.byte() {
            Some(CHANGES) => {
                while !reader.0.is_empty() {
                    let (weight, row) =
                        reader.integer().zip(reader.row(self.topic.width)).ok_or_else(corrupt)?;
                    self.batch.push(Change { row, weight });
                }
                self.batch.forward_if_full(context);
                Ok(())
            }
            Some(WATERMARK) => {
                let (sender, time) = reader.integer().zip(reader.integer()).ok_or_else(corrupt)?;
                self.batch.forward(context);
                self.note_watermark(sender, time, context)
            }
            _ => Err(corrupt()),
        }
    }

    fn end_run(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        self.batch.forward(context);
        Ok(())
    }
}
