//! Producer transactions (KIP-98, KIP-360, KIP-447, KIP-890), which commit records and offsets atomically.
//!
//! ```text
//!                  init            begin                  commit, EndTxn
//! uninitialised --------> ready --------> in transaction ---------------> ready
//!                                              |   ^  \
//!                             a failure of one |   |   \ abort, EndTxn
//!                       batch, partition, group v   |    `--------------> ready
//!                                        abortable -+--------------------> (abort only)
//!      any state --- fenced, or a fatal error ---> failed (create a new producer)
//! ```
//!
//! * `handle`, `errors`: the public API;
//! * `machine`, `machine_responses`, `effects`: the state machine;
//! * `verdicts`: classifies broker errors (KIP-1050);
//! * `requests`: sends the coordinator requests;
//! * `coordination`: the state shared by the handle and the sending task.
//!
//! There are two protocol versions. In version 1, each partition and group is added to the transaction before
//! the first write (AddPartitionsToTxn, AddOffsetsToTxn). In version 2 (KIP-890, used when the cluster has
//! finalised `transaction.version=2`), the first write adds it, and every transaction ends with an epoch
//! bump, so that a delayed request cannot affect the next one. A producer keeps the version that it was
//! initialised with.

mod coordination;
mod effects;
mod errors;
#[cfg(test)]
mod failure_tests;
#[cfg(test)]
mod fixtures;
mod handle;
mod machine;
mod machine_responses;
mod requests;
#[cfg(test)]
mod tests;
mod verdicts;

pub(super) use coordination::Coordination;
pub(super) use effects::TransactionEffect;
pub use errors::{TransactionError, TransactionFailure};
