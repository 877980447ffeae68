//! Pins the shape of the public API that is new in this release: a call of each function, a literal of each struct that
//! users can build, an exhaustive match of each enum, and the implemented traits.

mod access;
mod broker;
mod client;
mod config;
mod connect;
mod connect_api;
mod connectors;
mod console;
mod converters;
mod credentials;
mod http;
mod http_server;
mod recovery;
mod registry;
mod registry_client;
mod schemas;
mod sql;
mod streams;
mod text;

/// An argument whose type belongs to another project's crate, and so is not pinned.
fn foreign<T>() -> T {
    unreachable!()
}
