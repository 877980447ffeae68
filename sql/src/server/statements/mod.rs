//! Executes the statements of a `/ksql` request.
//!
//! `executor` validates all statements and then runs them. `settings` handles `SET`,
//! `guarantee` selects the processing guarantee, `inference` infers columns, and `topics`
//! creates missing topics. `inserts`, `assertions` and `connectors` each implement one statement family. `headless`
//! executes a queries file at startup.

pub(super) mod assertions;
pub(super) mod connectors;
pub(super) mod executor;
mod guarantee;
pub(super) mod headless;
pub(super) mod inference;
pub(super) mod inserts;
mod schemas;
pub(super) mod settings;
pub(super) mod topics;
