//! The metadata quorum: `openraft` replicates the metadata records among the voters. No other module names its types.
//!
//! ```text
//! metadata-quorum/state.json      the voter's id, its vote, and the last purged entry
//! metadata-quorum/snapshot.json   the metadata and the voters as of one entry
//! metadata-quorum/log/            the later entries, as an ordinary partition log whose offsets are Raft indexes
//! ```
//!
//! Reading order: `stored` and `wire` define the formats; `log_store`, `state_machine` and `network` implement the library's
//! traits; `node` is the interface to the controller.

pub(crate) mod log_store;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod state_machine;
pub(crate) mod stored;
pub(crate) mod wire;
