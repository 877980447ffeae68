//! Sends raw Kafka protocol requests, for sequences that a well-behaved client would never send.
//!
//! * `transactional`: the individual requests of a transactional producer;
//! * `reading`: `read_committed` fetches, filtered independently of Tidemill's client.

pub(crate) mod reading;
pub(crate) mod transactional;
