//! The controller: the only writer of a cluster's metadata. The leader of the quorum is the active one.
//!
//! It decides on registrations, fencing, ISR changes and elections. Brokers compute all other changes, such as a new topic,
//! from their own image, and the controller commits them if that image was current.
//!
//! # Invariants
//!
//! * Decisions are made one at a time, and each is committed as one atomic record. A record takes effect only
//!   if the metadata still ends at the offset that it was computed from, so a deposed controller cannot apply
//!   a stale decision.
//! * A broker registers as fenced, and its broker epoch is the offset of that registration. It becomes active
//!   when a heartbeat reports it ready, and is fenced when its session expires. Heartbeats of another epoch
//!   are rejected.
//! * An ISR proposal applies only if it comes from the partition's leader in the current partition epoch. A
//!   follower joins only if it is still active in the broker epoch of its fetch (KIP-903).
//! * Sessions are not replicated. A new active controller gives every active broker a full session.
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
