//! Tidemill's built-in connectors: Postgres, Elasticsearch/OpenSearch, files and sample data.
//!
//! Each has its own module. To add one, use `file` as a template and register it in [`all`].

mod change_event;
mod datagen;
mod elasticsearch;
mod file;
mod postgres;
mod preset;
mod topic_targets;

use std::path::Path;
use std::sync::Arc;

use tidemill_connect_api::Connector;

pub use datagen::Datagen;
pub use elasticsearch::{SearchSink, SearchSource};
pub use file::{FileSink, FileSource};
#[doc(hidden)]
pub use postgres::fuzzing;
pub use postgres::{PostgresSink, PostgresSource, PostgresSourcePreset};

/// Returns all built-in connectors. The file connectors are included only if `files` names the directory that
/// they may access.
#[must_use]
pub fn all(files: Option<&Path>) -> Vec<Arc<dyn Connector>> {
    let mut all: Vec<Arc<dyn Connector>> = vec![
        Arc::new(PostgresSource),
        Arc::new(PostgresSink::with_confluent_keys()),
        Arc::new(PostgresSink::with_debezium_keys()),
        Arc::new(SearchSink::elasticsearch()),
        Arc::new(SearchSink::opensearch()),
        Arc::new(SearchSource),
        Arc::new(Datagen),
        // The presets come last, because the short names `PostgresSource` and `PostgresSink` select the Java classes.
        Arc::new(PostgresSourcePreset),
        Arc::new(PostgresSink::preset()),
        Arc::new(SearchSink::preset()),
    ];
    if let Some(folder) = files {
        all.push(Arc::new(FileSource::new(folder)));
        all.push(Arc::new(FileSink::new(folder)));
    }
    all
}
