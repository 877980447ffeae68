//! The two classes of the Postgres source: their keys, validation and task creation.

use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, ConfigProblem, Connector, ConnectorError, Settings, StoredOffsets,
    TableReader, TableTopic, Task, TaskContext,
};

use super::config::ignored_keys::ignored;
use super::config::keys::KEYS;
use super::config::options::SourceOptions;
use super::config::preset;
use super::preflight::preview::PreviewTask;
use super::preflight::{advice, server_checks};
use super::table_reader::TableCursor;
use super::task::DatabaseReader;
use crate::preset::null_keeping_defaults;

/// A change data capture source for PostgreSQL, compatible with the configuration and events of Debezium's
/// `PostgresConnector`.
#[derive(Debug, Clone, Copy)]
pub struct PostgresSource;

/// `tidemill.PostgresSource`: the same source, with defaults that keep each topic equal to its table.
#[derive(Debug, Clone, Copy)]
pub struct PostgresSourcePreset;

impl PostgresSourcePreset {
    /// Returns the default name of a connector's replication slot and publication.
    #[must_use]
    pub fn slot_name(connector: &str) -> String {
        preset::slot_name(connector)
    }
}

impl Connector for PostgresSource {
    fn class(&self) -> &'static str {
        "io.debezium.connector.postgresql.PostgresConnector"
    }

    fn aliases(&self) -> &'static [&'static str] {
        &["PostgresSource"]
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        KEYS
    }

    fn defaults(&self, _config: &Config) -> Config {
        null_keeping_defaults()
    }

    fn ignored_keys(&self) -> Vec<&'static str> {
        ignored().collect()
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        Box::pin(async {
            match SourceOptions::read(settings) {
                Ok(options) => server_checks::problems(&options.on_primary().await).await,
                Err(problems) => problems,
            }
        })
    }

    fn advise<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<String>> {
        Box::pin(advise(KEYS, config))
    }

    fn captures_tables(&self) -> bool {
        true
    }

    fn table_topics<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<TableTopic>> {
        Box::pin(table_topics(KEYS, config))
    }

    fn table_reader<'a>(
        &'a self,
        context: &'a TaskContext,
        offsets: &'a dyn StoredOffsets,
    ) -> BoxFuture<'a, Result<Option<Box<dyn TableReader>>, ConnectorError>> {
        Box::pin(async { Ok(Some(Box::new(TableCursor::connect(context, offsets).await?) as _)) })
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(DatabaseReader::default()))
    }

    fn preview_task(&self, max_records: usize) -> Task {
        Task::Source(Box::new(PreviewTask::new(max_records)))
    }
}

impl Connector for PostgresSourcePreset {
    fn class(&self) -> &'static str {
        "tidemill.PostgresSource"
    }

    fn version(&self) -> &'static str {
        PostgresSource.version()
    }

    fn keys(&self) -> &'static [ConfigKey] {
        &preset::KEYS
    }

    fn defaults(&self, config: &Config) -> Config {
        preset::defaults(config)
    }

    fn ignored_keys(&self) -> Vec<&'static str> {
        PostgresSource.ignored_keys()
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        PostgresSource.validate(settings)
    }

    fn advise<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<String>> {
        Box::pin(advise(self.keys(), config))
    }

    fn captures_tables(&self) -> bool {
        true
    }

    fn table_topics<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<TableTopic>> {
        Box::pin(table_topics(self.keys(), config))
    }

    fn table_reader<'a>(
        &'a self,
        context: &'a TaskContext,
        offsets: &'a dyn StoredOffsets,
    ) -> BoxFuture<'a, Result<Option<Box<dyn TableReader>>, ConnectorError>> {
        PostgresSource.table_reader(context, offsets)
    }

    fn new_task(&self) -> Task {
        PostgresSource.new_task()
    }

    fn preview_task(&self, max_records: usize) -> Task {
        PostgresSource.preview_task(max_records)
    }
}

async fn valid_options(keys: &[ConfigKey], config: &Config) -> Option<SourceOptions> {
    Some(SourceOptions::read(&Settings::read(keys, config).ok()?).ok()?.on_primary().await)
}

async fn advise(keys: &[ConfigKey], config: &Config) -> Vec<String> {
    let Some(options) = valid_options(keys, config).await else { return Vec::new() };
    advice::warnings(&options, config).await.unwrap_or_else(|error| vec![error.to_string()])
}

async fn table_topics(keys: &[ConfigKey], config: &Config) -> Vec<TableTopic> {
    let Some(options) = valid_options(keys, config).await else { return Vec::new() };
    advice::table_topics(&options).await.unwrap_or_default()
}
