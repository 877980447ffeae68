//! Compiles and runs the frozen program.

#![allow(
    warnings,
    deprecated,
    unused,
    unreachable_pub,
    clippy::all,
    clippy::pedantic,
    clippy::restriction,
    reason = "the frozen program cannot be edited to satisfy a lint"
)]

#[rustfmt::skip]
#[path = "../../../../compatibility/v0.1/program/mod.rs"]
pub(super) mod v0_1;

use crate::process::Broker;

#[test]
fn clients_produce_consume_transact_and_administer() {
    let broker = Broker::start();
    v0_1::client::produce_and_consume(broker.address());
    v0_1::client::groups_and_transactions(broker.address());
    v0_1::client::administration(broker.address());
}

#[test]
fn topologies_compute_the_same_results() {
    v0_1::topologies::stateless_operators();
    v0_1::topologies::aggregations();
    v0_1::topologies::joins();
    v0_1::topologies::processor_and_stores();
}

#[test]
fn an_application_counts_words_across_a_restart() {
    let (broker, state) = (Broker::start(), tempfile::tempdir().unwrap());
    v0_1::application::word_count(broker.address(), state.path(), |_| {});
}

#[test]
fn custom_connectors_run_on_an_embedded_worker() {
    v0_1::connectors::source_and_sink(Broker::start().address());
}
