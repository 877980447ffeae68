//! Pins the shape of the public API: a call of each function, a literal of each struct that users can build, an
//! exhaustive match of each enum, an implementation of each trait, and the derived traits.

mod broker;
mod client;
mod connect;
mod connect_api;
mod connectors;
mod sql;
mod streams;
mod streams_dsl;

fn shared_between_threads<T: Send + Sync + 'static>() {}

fn handles_and_errors_are_send_and_sync() {
    shared_between_threads::<tidemill_client::Admin>();
    shared_between_threads::<tidemill_client::AdminError>();
    shared_between_threads::<tidemill_client::Consumer>();
    shared_between_threads::<tidemill_client::PollError>();
    shared_between_threads::<tidemill_client::Producer>();
    shared_between_threads::<tidemill_client::SendError>();
    shared_between_threads::<tidemill_client::TransactionError>();
    shared_between_threads::<tidemill_connect::StartError>();
    shared_between_threads::<tidemill_connect_api::ConnectorError>();
    shared_between_threads::<tidemill_streams::Application>();
    shared_between_threads::<tidemill_streams::StartError>();
    shared_between_threads::<tidemill_streams::StreamsConfig>();
    shared_between_threads::<tidemill_streams::Topology>();
}
