//! Requests between the nodes of a cluster.
//!
//! Followers copy records with Kafka's Fetch. All other requests use one private API key with a JSON body, on the same
//! listeners and after the same TLS and SASL exchange. Decision record 0022 explains why.
//!
//! Reading order: `messages` defines the requests; `connection` sends them over one socket; `pool` reuses connections.

pub(crate) mod connection;
pub(crate) mod messages;
pub(crate) mod pool;
