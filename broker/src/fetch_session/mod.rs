//! Incremental fetch sessions (KIP-227). A client sends its full partition list once. Later requests and
//! responses contain only changes.
//!
//! ```text
//! epoch 0   opens a session, closing the given one     epoch n   continues it
//! epoch -1  closes it and opens none
//! ```
//! Reading order: [`session`] (one session's partitions and response filtering), [`slots`] (the bounded cache
//! and its eviction policy), [`sessions`] (request handling on top of both), `followers` (their separate caches).
//!
//! Sessions are held in memory. After a restart, clients get FETCH_SESSION_ID_NOT_FOUND and open a new
//! session.

pub(crate) mod followers;
pub mod session;
pub mod sessions;
pub mod slots;
