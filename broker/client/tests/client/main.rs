//! Tests the clients against a real broker.
//!
//! By default one embedded broker serves all tests. With `TIDEMILL_TEST_BOOTSTRAP` they run against the
//! cluster at that address (see `kafka/run.sh`). Each test uses unique topic and group names, so that tests
//! can run in parallel.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod administration;
mod cluster;
mod consuming;
mod groups;
mod producing;
mod proxy;
mod secured_broker;
mod security;
mod transaction_administration;
mod transactions;
