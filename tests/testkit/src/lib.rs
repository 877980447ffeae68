//! The harness of the integration tests. Its functions panic on failure, which fails the test.
//!
//! * `polling`: [`eventually`] and its short forms;
//! * `scale`: round counts and seeds from the environment;
//! * `ports`: free loopback ports;
//! * `process`: [`Process`], a child process that may print a READY line;
//! * `child_program`: [`ChildProgram`], a function of a test that runs in a child process;
//! * `broker`: [`TestBroker`], an in-process broker or Apache Kafka;
//! * `proxy`: [`delaying_broker`], a broker whose requests a test can hold;
//! * `managed_service`: a broker with the [`Restrictions`] of a cloud service;
//! * `wire`: [`Wire`], a raw Kafka protocol client;
//! * `http`: [`HttpClient`].
//!
//! Fixtures that only one crate needs belong in that crate's tests.

mod broker;
mod child_program;
mod http;
mod managed_service;
mod polling;
mod ports;
mod process;
mod proxy;
mod scale;
mod wire;

pub use broker::{TestBroker, end_offsets, properties};
pub use child_program::ChildProgram;
pub use http::{HttpClient, HttpResponse, StreamingResponse};
pub use managed_service::Restrictions;
pub use polling::{TIMEOUT, eventually, eventually_within, wait_for, wait_for_some, wait_until};
pub use ports::{free_address, free_port};
pub use process::Process;
pub use proxy::delaying_broker;
pub use rustix::process::Signal;
pub use scale::{rounds, seed, setting};
pub use tidemill_protocol::ApiKey;
pub use wire::{Wire, encode_request, fetch_request, produce_request, until_done, until_settled};
