//! The Postgres source connector: its keys, validation and task creation.

use tidemill_connect_api::TableTopic;
use tidemill_connect_api::{BoxFuture, Config, ConfigKey, ConfigProblem, Connector, Settings, Task};

use super::config::keys::{KEYS, ignored};
use super::config::options::Options;
use super::preflight::advice;
use super::preflight::preview::Preview;
use super::preflight::server_checks;
use super::task::DatabaseReader;

/// A change data capture source for PostgreSQL, compatible with the configuration and events of Debezium's
/// `PostgresConnector`.
#[derive(Debug, Clone, Copy)]
pub struct PostgresSource;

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

    fn ignored_keys(&self) -> Vec<&'static str> {
        ignored().collect()
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        Box::pin(async {
            match Options::read(settings) {
                Ok(options) => server_checks::problems(&options).await,
                Err(problems) => problems,
            }
        })
    }

    fn advise<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<String>> {
        Box::pin(async {
            let Ok(options) = Settings::read(KEYS, config).and_then(|settings| Options::read(&settings))
            else {
                return Vec::new();
            };
            advice::warnings(&options, config).await.unwrap_or_else(|error| vec![error.to_string()])
        })
    }

    fn captures_tables(&self) -> bool {
        true
    }

    fn table_topics<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<TableTopic>> {
        Box::pin(async {
            match Settings::read(KEYS, config).and_then(|settings| Options::read(&settings)) {
                Ok(options) => advice::table_topics(&options).await.unwrap_or_default(),
                Err(_) => Vec::new(),
            }
        })
    }

    fn task_configs(&self, config: &Config, _max_tasks: usize) -> Vec<Config> {
        vec![config.clone()]
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(DatabaseReader::default()))
    }

    fn preview_task(&self, max_records: usize) -> Task {
        Task::Source(Box::new(Preview::new(max_records)))
    }
}
