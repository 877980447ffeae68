//! The transaction coordinator: assigns producers to transactional ids, and commits or aborts their
//! transactions.
//!
//! ```text
//! Empty --add--> Ongoing --end--> PrepareCommit | PrepareAbort --markers written--> CompleteCommit | CompleteAbort
//!   ^                ^  \--timeout, new producer--> PrepareAbort, epoch + 1                  |
//!   |                \-----------------------------add---------------------------------------+
//!   +-----------------------------new producer (epoch + 1)-----------------------------------+
//! ```
//! The commit point is the Prepare record. Once it is durable the outcome never changes, and markers are
//! retried, across restarts, until every partition has one. The state is rebuilt by replaying
//! `__transaction_state` (KIP-98).
//!
//! Both transaction protocols are supported. In version 1, the producer adds each partition before writing to
//! it and keeps its epoch; the broker verifies produce requests against the added partitions. In version 2
//! (KIP-890, `transaction.version=2`), the broker adds partitions as the producer writes, and every EndTxn
//! bumps the epoch, so that late writes can never join a later transaction.
//!
//! Reading order:
//! * [`state`]: the states and their names;
//! * [`transactional_id`]: the state machine of one transactional id;
//! * [`records`]: the record format of `__transaction_state`;
//! * [`coordinator`]: a shard, which holds all transactional ids of one partition of `__transaction_state`;
//! * [`service`]: runs the shards and verifies partitions for producers;
//! * [`admission`]: verification of the batches in a produce request;
//! * [`markers`]: the marker writers; [`marker_log`]: their counterpart on a partition's leader;
//! * `marker_tasks`: supervision of their tasks.

pub(crate) mod admission;
pub(crate) mod coordinator;
pub(crate) mod marker_log;
mod marker_tasks;
pub(crate) mod markers;
pub(crate) mod records;
pub(crate) mod service;
pub(crate) mod state;
pub(crate) mod transactional_id;
