//! Connectors for PostgreSQL.
//!
//! * `source`: change data capture, with the configuration and event format of Debezium's connector;
//! * `sink`: writes records to tables, with the configuration of Confluent's, Aiven's or Debezium's JDBC
//!   sink;
//! * `connection`: SQL connections and error classification; `comparison`: conditions on key columns;
//! * `special_index`: unique indexes with expressions, conditions or their own equality;
//! * `tls`: TLS for replication connections; `tls_relay`: TLS for SQL connections that use `sslrootcert`.

mod comparison;
mod connection;
mod hosts;
mod sink;
mod source;
mod special_index;
mod tls;
mod tls_relay;

pub use sink::PostgresSink;
pub use source::fuzzing;
pub use source::{PostgresSource, PostgresSourcePreset};
