//! Deserializes the records of one poll on a second thread, while the stream thread processes those of the previous poll.
//!
//! Each thread claims the next batch that nobody has started. The stream thread therefore never waits for a helper that
//! has not got a core, and it shares the work if decoding takes longer than processing. A helper stops at a record that it
//! cannot decode. The stream thread reads that record again, and handles its error.

use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use tidemill_client::{ConsumedBatch, Polled, TopicPartition};

use super::fetched::records_of;
use crate::operator::partition_queue::RecordDecoder;
use crate::operator::run::ErasedRun;
use crate::runtime::shared_runtime::SharedRuntime;

/// Fewer records are decoded in about the time that waking a thread takes.
const MIN_RECORDS: usize = 200;

static HAS_SEVERAL_CORES: LazyLock<bool> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get) > 1);

/// Returns whether a second thread should decode the records of a poll.
pub(super) fn is_worth_a_thread(polled: &Polled) -> bool {
    polled.record_count() >= MIN_RECORDS && *HAS_SEVERAL_CORES
}

/// The batches of one poll. The thread that decodes a batch holds its lock.
pub(super) struct Decoding {
    batches: Vec<Mutex<BatchDecoding>>,
}

struct BatchDecoding {
    /// `None` once a thread has decoded it, or if no task reads it.
    waiting: Option<(ConsumedBatch, RecordDecoder)>,
    decoded: Option<ErasedRun>,
}

impl BatchDecoding {
    fn decode(&mut self) {
        let Some((batch, decoder)) = self.waiting.take() else { return };
        let decode = || records_of(&batch).ok().map(|records| decoder(&records));
        self.decoded = catch_unwind(AssertUnwindSafe(decode)).ok().flatten();
    }
}

impl Decoding {
    pub(super) fn new(
        polled: &Polled,
        mut decoder_of: impl FnMut(&TopicPartition) -> Option<RecordDecoder>,
    ) -> Self {
        let batches = polled.batches().map(|batch| {
            let waiting = decoder_of(batch.topic_partition()).map(|decoder| (batch.clone(), decoder));
            Mutex::new(BatchDecoding { waiting, decoded: None })
        });
        Self { batches: batches.collect() }
    }

    /// Starts the helper.
    pub(super) fn start(self, runtime: &SharedRuntime) -> Arc<Self> {
        let decoding = Arc::new(self);
        let of_helper = Arc::clone(&decoding);
        drop(runtime.run(async move { of_helper.decode_unclaimed() }));
        decoding
    }

    fn decode_unclaimed(&self) {
        for mut batch in self.batches.iter().filter_map(Mutex::try_lock) {
            batch.decode();
        }
    }

    /// Decodes the remaining batches, and returns the decoded records of each.
    pub(super) fn finish(&self) -> Vec<Option<ErasedRun>> {
        self.decode_unclaimed();
        self.batches.iter().map(|batch| batch.lock().decoded.take()).collect()
    }
}
