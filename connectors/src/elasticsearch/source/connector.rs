//! The Elasticsearch/OpenSearch source connector and its task.

use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, ConfigProblem, Connector, ConnectorError, Settings, SourceBatch,
    SourceTask, StoredOffsets, Task, TaskContext,
};

use super::config;
use super::rounds::PollingRounds;
use crate::elasticsearch::client::SearchClient;
use crate::elasticsearch::server::{self, ConnectionKeys, ServerVersion};

/// Minimum versions, which support point-in-time searches with a tiebreaker.
const ELASTICSEARCH: [u32; 2] = [7, 12];
const OPENSEARCH: [u32; 2] = [2, 4];

/// A source that polls Elasticsearch or OpenSearch and emits a record for each new or updated document. It
/// does not detect deletes.
#[derive(Debug, Clone, Copy, Default)]
pub struct SearchSource;

impl Connector for SearchSource {
    fn class(&self) -> &'static str {
        "com.github.dariobalinzo.ElasticSourceConnector"
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        config::KEYS
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        const KEYS: ConnectionKeys =
            ConnectionKeys { address: "es.host", user: "es.user", password: "es.password" };
        Box::pin(async move {
            let problem = match config::read(settings) {
                Ok(config) => server::problem(config.connection, &KEYS, ELASTICSEARCH, OPENSEARCH).await,
                Err(problem) => Some(problem),
            };
            problem.into_iter().collect()
        })
    }

    /// Divides `index.names` among the tasks. With `index.prefix`, a single task reads all indexes.
    fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> {
        let names: Vec<&str> = config.get("index.names").map_or("", String::as_str).split(',').collect();
        let count = max_tasks.min(names.len()).max(1);
        let of_task = |task: usize| {
            let mut config = config.clone();
            if count > 1 {
                let own: Vec<&str> = names.iter().copied().skip(task).step_by(count).collect();
                config.insert("index.names".to_owned(), own.join(","));
            }
            config
        };
        (0..count).map(of_task).collect()
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(IndexReader { rounds: None }))
    }
}

struct IndexReader {
    /// Set by `start`.
    rounds: Option<PollingRounds>,
}

impl SourceTask for IndexReader {
    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let problem = |problem| ConnectorError::failed("apply the configuration", problem);
            let config = config::read(&context.settings).map_err(problem)?;
            let client = SearchClient::new(&config.connection).map_err(problem)?;
            let server = ServerVersion::ask(&client).await;
            let dialect = server.map_err(|error| error.during("read the server version"))?.dialect;
            self.rounds = Some(PollingRounds::new(config, client, dialect, offsets));
            Ok(())
        })
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        const POLL_TIMEOUT: Duration = Duration::from_secs(1);
        Box::pin(async {
            let rounds = self.rounds.as_mut().expect("poll is called after start");
            rounds.next(POLL_TIMEOUT).await
        })
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(rounds) = &mut self.rounds {
                rounds.close_pit().await;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_indexes_are_divided_among_the_tasks() {
        let config = |names: &str| Config::from([("index.names".to_owned(), names.to_owned())]);
        let names = |config: &Config, tasks| {
            let configs = SearchSource.task_configs(config, tasks);
            configs.into_iter().map(|config| config["index.names"].clone()).collect::<Vec<_>>()
        };
        assert_eq!(names(&config("a,b,c"), 2), ["a,c", "b"]);
        assert_eq!(names(&config("a"), 3), ["a"]);
        assert_eq!(SearchSource.task_configs(&Config::new(), 3).len(), 1);
    }
}
