//! The trait that a coordinator's per-partition state machine implements.

use std::time::Duration;

use tidemill_environment::{Now, Random};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::RecordBatch;

use super::step::{LogEntry, Output, ProducerCheck, ReplyToken};

/// The state machine for one partition of a coordinator's internal topic. It performs no I/O.
///
/// A shard applies its records as it generates them. If the append fails, the shard is discarded, pending
/// requests fail with COORDINATOR_NOT_AVAILABLE, and a new shard is loaded from the log.
pub trait Shard: Sized + Send + 'static {
    /// The shard's configuration.
    type Config: Clone + Send + Sync + 'static;
    /// The request type.
    type Request: Send + 'static;
    /// The reply type.
    type Reply: Send + 'static;
    /// The appended type: [`LogEntry`] if the shard takes part in transactions, otherwise plain records.
    type Entry: Into<LogEntry> + Send + 'static;
    /// The coordinator's name, for log messages.
    const NAME: &'static str;

    /// Creates an empty shard. The caller replays the partition into it, then calls [`Self::finish_loading`].
    fn new(config: Self::Config) -> Self;

    /// Applies a batch of the partition.
    ///
    /// # Errors
    /// A description of why the batch is invalid.
    fn replay(&mut self, batch: &RecordBatch) -> Result<(), String>;

    /// Sets the log end offset after replay. The shard's next entry is written at this offset.
    fn note_end_offset(&mut self, _end_offset: i64) {}

    /// Returns the producer check that the log must pass before this request is handled, if any.
    fn producer_check(_request: &Self::Request) -> Option<ProducerCheck> {
        None
    }

    /// Starts serving, after the last batch has been replayed.
    fn finish_loading(&mut self, now: Now) -> Output<Self::Reply, Self::Entry>;

    /// Handles a request.
    ///
    /// The reply to `token` is in this output or in that of a later call; it is never lost while the shard lives.
    ///
    /// # Errors
    /// The error code to respond with. The state is unchanged.
    fn handle(
        &mut self,
        now: Now,
        random: &mut dyn Random,
        request: Self::Request,
        token: ReplyToken,
    ) -> Result<Output<Self::Reply, Self::Entry>, ErrorCode>;

    /// Returns the monotonic time at which [`Self::on_time`] must next be called.
    fn next_deadline(&self) -> Option<Duration>;

    /// Runs the timers that are due.
    fn on_time(&mut self, now: Now) -> Output<Self::Reply, Self::Entry>;

    /// Removes the state that belongs to deleted topics.
    fn on_topics_deleted(&mut self, now: Now, topics: &[String]) -> Output<Self::Reply, Self::Entry>;

    /// Consumes the shard and returns the tokens of the requests that still wait for a reply.
    fn into_parked(self) -> Vec<ReplyToken>;

    /// Returns the number of groups or transactional ids in the shard.
    fn entry_count(&self) -> usize;
}
