//! Integration tests that send raw Kafka protocol requests to a broker over a socket.

#![expect(clippy::unwrap_used, reason = "a test stops at what it did not expect")]
#![expect(clippy::disallowed_methods, reason = "these tests wait for a real broker in real time")]

mod bad_input;
mod batches;
mod compacted_state;
mod compatibility;
mod configs;
mod dynamic_keys;
mod fetch_sessions;
mod groups;
mod limits;
mod listeners;
mod log_life;
mod missing_data;
mod observation;
mod one_node;
mod produce_and_fetch;
mod read_committed;
mod restart;
mod topics;
mod transactional_offsets;
mod transactions;
