//! The connectors of Tidemill: a folder each. `file` is the one to copy for a new one; `all` is their only registration.

mod change_event;
mod datagen;
mod elasticsearch;
mod file;
mod postgres;

use std::path::Path;
use std::sync::Arc;

use tidemill_connect_api::Connector;

pub use datagen::Datagen;
pub use elasticsearch::{SearchSink, SearchSource};
pub use file::{FileSink, FileSource};
pub use postgres::{PostgresSink, PostgresSource};

/// Returns all connectors; those for files only with a folder that they may use.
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
    ];
    if let Some(folder) = files {
        all.push(Arc::new(FileSource::new(folder)));
        all.push(Arc::new(FileSink::new(folder)));
    }
    all
}
