//! Executes the statements of a `/ksql` request.
//!
//! `executor` validates all statements, passes their `step`s through `authorization`, and then runs them. `settings`
//! handles `SET`, `guarantee` selects the processing guarantee, and `inference` infers columns. `topics` creates
//! missing topics, and `table_logs` checks the existing ones. `inserts`, `assertions` and `connectors` each implement
//! one statement family, the last through `connect_worker`. `schema_access` authorizes subjects and schema ids.
//! `headless` executes a queries file at startup.

pub(super) mod assertions;
mod authorization;
mod connect_worker;
pub(super) mod connectors;
pub(super) mod executor;
mod guarantee;
mod header_keys;
pub(super) mod headless;
pub(super) mod inference;
pub(super) mod inserts;
mod schema_access;
mod schemas;
mod scripts;
pub(super) mod settings;
pub(super) mod step;
pub(super) mod table_logs;
pub(super) mod topics;
