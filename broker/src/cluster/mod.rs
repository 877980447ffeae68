//! A node's membership in a cluster.
//!
//! ```text
//! lifecycle ------- register, heartbeat -------> active controller
//! metadata_feed <-- committed records ---------/
//!      \--> replicas: opens logs, assigns roles, loads coordinators, then publishes the image to the handlers
//! ```
//!
//! Reading order: `node` holds the state, which `opening` builds with its `credentials`;
//! `controller_client` finds the active controller;
//! `lifecycle`, `metadata_feed` and `replicas` are the tasks above; `proposals` changes the metadata; `read_barrier` detects
//! outdated metadata, and `last_seen` a restored directory; `failed_replicas` handles storage failures;
//! `health` collects the problems to report.

pub(crate) mod controller_client;
pub(crate) mod credentials;
pub(crate) mod failed_replicas;
pub(crate) mod health;
pub(crate) mod last_seen;
pub(crate) mod lifecycle;
pub(crate) mod metadata_feed;
pub(crate) mod node;
pub(crate) mod opening;
pub(crate) mod proposals;
pub(crate) mod read_barrier;
pub(crate) mod replicas;
