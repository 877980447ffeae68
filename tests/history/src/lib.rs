//! Checks a history of sends, polls and transactions against Kafka's ordering, durability and isolation
//! guarantees.
//!
//! A history is a JSON Lines file with one event for each operation's invocation and one for its completion.
//!
//! ```text
//! {"i":7,"t_ns":120,"proc":3,"type":"invoke","f":"txn","mops":[["send","orders-0",[null,41]],["poll",{}]]}
//! {"i":9,"t_ns":480,"proc":3,"type":"ok","f":"txn","mops":[["send","orders-0",[12,41]],["poll",{"orders-1":[[3,17]]}]]}
//! ```
//!
//! The checks are those of Jepsen's Kafka workload (`jepsen.tests.kafka`), extended with acknowledged
//! offsets, watermarks, group offsets and partition ownership. They use only client observations, so they
//! apply to any broker.
//!
//! [`Event`] is a line, [`History`] pairs events into operations, `derivation` reconstructs the logs,
//! `checks` finds anomalies, and [`Report`] lists them with the operations involved. The checker works
//! offline and holds the whole history in memory.

mod checks;
mod components;
mod derivation;
mod event;
mod history;
mod reader;
mod recorder;
mod report;

pub use checks::{Options, check};
pub use event::{Event, EventKind, Function, GroupView, MicroOperation, Watermarks};
pub use history::{History, HistoryError, Operation, Outcome};
pub use reader::{Limits, ReadError, parse, read};
pub use recorder::Recorder;
pub use report::{Anomaly, Finding, Report, Statistics};
