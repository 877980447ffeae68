//! The state of the disk under the data directory, as a whole. `partition::fault` has the failures of single replicas.
//!
//! Reading order: `watch` decides whether the disk is full or hangs; `watched` reports every file operation to it; `space`
//! measures the free space and keeps a reserve.

pub(crate) mod space;
pub(crate) mod watch;
pub(crate) mod watched;
