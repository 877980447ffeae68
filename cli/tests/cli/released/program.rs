//! Compiles and runs the frozen programs.

#![allow(
    warnings,
    deprecated,
    unused,
    unreachable_pub,
    clippy::all,
    clippy::pedantic,
    clippy::restriction,
    reason = "the frozen programs cannot be edited to satisfy a lint"
)]

#[rustfmt::skip]
#[path = "../../../../compatibility/v0.1/program/mod.rs"]
pub(super) mod v0_1;

#[rustfmt::skip]
#[path = "../../../../compatibility/v0.2/program/mod.rs"]
mod v0_2;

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
    let broker = Broker::start();
    let state = tempfile::tempdir().unwrap();
    v0_1::application::word_count(broker.address(), state.path(), |_| {});
}

#[test]
fn custom_connectors_run_on_an_embedded_worker() {
    v0_1::connectors::source_and_sink(Broker::start().address());
}

#[test]
fn configuration_and_conversions_give_the_same_results() {
    v0_2::configuration::catalogs();
    v0_2::configuration::files_and_providers(tempfile::tempdir().unwrap().path());
    v0_2::configuration::conversions();
}

#[test]
fn schemas_encode_the_same_payloads_with_an_embedded_registry() {
    v0_2::schemas::payloads_and_compatibility();
    v0_2::schemas::converters();
    v0_2::schemas::registry_and_serdes(tempfile::tempdir().unwrap().path());
}

#[test]
fn users_acls_and_quotas_are_administered_and_enforced() {
    v0_2::security::policies();
    v0_2::security::scram_exchange();
    v0_2::security::administration(tempfile::tempdir().unwrap().path());
}

#[test]
fn embedded_servers_run_user_functions_and_the_console() {
    v0_2::servers::user_functions_and_console(tempfile::tempdir().unwrap().path());
}
