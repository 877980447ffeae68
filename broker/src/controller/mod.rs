//! The controller: the only writer of a cluster's metadata. The leader of the quorum is the active one.
//!
//! It decides on registrations, fencing, ISR changes and elections. Brokers compute all other changes, such as a new topic,
//! from their own image, and the controller commits them if that image was current.
//!
//! Reading order: `decisions` turns requests into changes without I/O; `sessions` tracks the brokers' heartbeats; `service`
//! serves the requests; `duties` is the periodic work; `voters` changes the quorum; `formation` creates it; `freshness`
//! keeps a restored voter out of it. `offline_election` elects leaders by their logs, which `best_log` ranks.

mod best_log;
pub(crate) mod decisions;
pub(crate) mod duties;
pub(crate) mod formation;
pub(crate) mod freshness;
mod offline_election;
pub(crate) mod service;
mod sessions;
mod voters;
