//! Postgres.
//!
//! * `source`: reads the changes of a database, with the configuration and the records of Debezium's connector;
//! * `sink`: writes records to tables, with the configurations of Confluent's, Aiven's and Debezium's connectors;
//! * `connection`: how to reach a server, and what its errors mean for a task;
//! * `tls`: how the replication protocol is encrypted.

mod connection;
mod sink;
mod source;
mod tls;
mod tls_relay;

pub use sink::PostgresSink;
pub use source::PostgresSource;
