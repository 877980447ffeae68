//! The metadata quorum: `openraft` replicates the metadata records among the voters. No other module names its types.
//!
//! ```text
//! metadata-quorum/state.json      the voter's id, its vote, and the last purged entry
//! metadata-quorum/snapshot.json   the metadata and the voters as of one entry
//! metadata-quorum/starts.json     the number of starts of each voter
//! metadata-quorum/log/            the later entries, as an ordinary partition log whose offsets are Raft indexes
//! ```
//!
//! Reading order: `stored` and `wire` define the formats; `log_store`, `state_machine` and `network` implement the library's
//! traits; `disk` runs their writes; `files` opens and recovers them; `starts` detects an old copy; `node` is the interface to the controller.

mod disk;
pub(crate) mod files;
pub(crate) mod log_store;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod starts;
pub(crate) mod state_machine;
pub(crate) mod stored;
pub(crate) mod wire;
