//! The producer: batching, idempotent retries and transactions.
//!
//! * Public API: `handle`, `run` (many records for one partition), `partitioner`, `delivery`, `errors`, and
//!   the wrappers `blocking` and `typed`.
//! * Batching: `accumulator` collects records into a `batch`, within `buffer_memory`.
//! * Sending: `sender` is the state machine, with `sender_responses`, `tracked` and `effects`. `dispatch`
//!   executes its effects, over one `node_link` per broker.
//! * `transactions` commits records and offsets atomically.

mod accumulator;
mod batch;
mod blocking;
mod buffer_memory;
mod delivery;
mod dispatch;
mod effects;
mod errors;
mod handle;
mod node_link;
mod partitioner;
mod run;
mod sender;
#[cfg(test)]
mod sender_repeat_tests;
mod sender_responses;
#[cfg(test)]
mod sender_tests;
mod tracked;
mod transactions;
mod typed;

pub use blocking::BlockingProducer;
pub use delivery::Delivery;
pub use errors::{DeliveryError, SendError};
pub use handle::{BorrowedRecord, Producer};
pub use partitioner::{
    Partitioner, PartitionerInput, RoundRobinPartitioner, StickyPartitioner, murmur2_partition,
};
pub use run::RunRecord;
pub use transactions::{TransactionError, TransactionFailure};
pub use typed::TypedProducer;
