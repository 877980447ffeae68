//! A closed producer batch: encoding, stamping with sequence numbers, and splitting.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tidemill_protocol::records::{
    BatchBuilder, BatchOptions, CompressionError, HeaderRef, ProducerIdentity, RecordBatch, RecordRef,
};

use super::buffer_memory::BufferReservation;
use super::delivery::BatchDelivery;
use super::effects::Divisible;

/// A batch that accepts no more records. It is compressed and gets its sequence numbers when it is first
/// sent.
#[derive(Debug)]
pub(super) struct ClosedBatch {
    content: Mutex<BatchContent>,
    /// Reports the result to the callers, and identifies the partition.
    pub(super) delivery: Arc<BatchDelivery>,
    /// Released when the batch, or the last part of a split batch, is dropped.
    memory: Arc<BufferReservation>,
}

#[derive(Debug)]
enum BatchContent {
    Collected(BatchBuilder),
    Encoded {
        batch: RecordBatch,
        identity: Option<ProducerIdentity>,
    },
    /// Compression failed, so the batch is about to fail.
    Lost,
}

impl ClosedBatch {
    /// Closes a batch.
    pub(super) fn new(
        builder: BatchBuilder,
        delivery: Arc<BatchDelivery>,
        memory: BufferReservation,
    ) -> Self {
        Self { content: Mutex::new(BatchContent::Collected(builder)), delivery, memory: Arc::new(memory) }
    }

    /// Encodes the batch with the producer id, epoch and base sequence in `identity`.
    ///
    /// # Errors
    /// [`CompressionError`] if the codec fails.
    pub(super) fn encode(&self, identity: Option<ProducerIdentity>) -> Result<Bytes, CompressionError> {
        let mut content = self.content.lock();
        let batch = match std::mem::replace(&mut *content, BatchContent::Lost) {
            BatchContent::Collected(mut builder) => {
                if let Some(identity) = identity {
                    builder.set_producer(identity);
                }
                decode_own(builder.build()?)
            }
            BatchContent::Encoded { batch, identity: known } if known == identity => batch,
            BatchContent::Encoded { batch, .. } => stamp(&batch, identity),
            BatchContent::Lost => return Ok(Bytes::new()),
        };
        let bytes = batch.bytes().clone();
        *content = BatchContent::Encoded { batch, identity };
        Ok(bytes)
    }
}

impl Divisible for Arc<ClosedBatch> {
    fn divide(&self) -> Option<[(Self, i32); 2]> {
        let BatchContent::Encoded { batch, .. } = &*self.content.lock() else {
            return None;
        };
        let set = batch.records(usize::MAX).ok()?;
        let records: Vec<RecordRef<'_>> = set.iter().collect::<Result<_, _>>().ok()?;
        let middle = records.len().checked_div(2).filter(|middle| *middle > 0)?;
        let options = BatchOptions {
            compression: batch.header().attributes.compression().ok()?,
            transactional: batch.is_transactional(),
            ..BatchOptions::default()
        };
        let (first, second) = records.split_at(middle);
        let deliveries = self.delivery.divide(i32::try_from(middle).ok()?)?;
        let half = |records: &[RecordRef<'_>], delivery| {
            let part = ClosedBatch {
                content: Mutex::new(BatchContent::Collected(collect(records, options.clone()))),
                delivery,
                memory: Arc::clone(&self.memory),
            };
            (Arc::new(part), i32::try_from(records.len()).expect("a batch counts its records in an i32"))
        };
        let [of_first, of_second] = deliveries;
        Some([half(first, of_first), half(second, of_second)])
    }
}

/// Builds a batch from records of another batch.
fn collect(records: &[RecordRef<'_>], options: BatchOptions) -> BatchBuilder {
    let mut builder = BatchBuilder::new(options);
    for record in records {
        let headers: Vec<HeaderRef<'_>> = record.headers.clone().collect();
        let appended = builder.try_append(record.timestamp, record.key, record.value, &headers);
        appended.expect("a part is smaller than the whole, which fitted");
    }
    builder
}

/// Decodes the builder's output.
fn decode_own(bytes: Bytes) -> RecordBatch {
    let mut input = bytes;
    let decoded = RecordBatch::decode_next(&mut input).expect("the builder writes valid batches");
    decoded.expect("the builder writes one batch")
}

/// Rewrites the producer id, epoch, base sequence and checksum of an encoded batch.
fn stamp(batch: &RecordBatch, identity: Option<ProducerIdentity>) -> RecordBatch {
    let mut header = *batch.header();
    if let Some(identity) = identity {
        header.producer_id = identity.id;
        header.producer_epoch = identity.epoch;
        header.base_sequence = identity.base_sequence;
    }
    header.crc = header.checksum(&batch.payload());
    batch.with_header(header)
}
