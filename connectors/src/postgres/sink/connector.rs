//! The Postgres sink connector, with Confluent's and Aiven's keys, with Debezium's, and as a preset.

use std::collections::BTreeMap;

use tidemill_connect_api::TargetReader;
use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, ConfigProblem, Connector, ConnectorError, Settings, Task, TaskContext,
    TopicPartition,
};

use super::batch_builder::read_options;
use super::database::Database;
use super::options::{DeleteHandling, KeyMode, SinkOptions};
use super::preset;
use super::target_reader::TableComparer;
use super::task::TableWriter;
use super::{confluent_keys, debezium_keys, preflight};
use crate::postgres::connection::failure;
use crate::preset::{null_keeping_defaults, sink_defaults};

/// The class names and keys of a Java connector that the sink is compatible with.
#[derive(Debug)]
pub(super) struct CompatibleConnector {
    class: &'static str,
    aliases: &'static [&'static str],
    keys: fn() -> &'static [ConfigKey],
    defaults: fn() -> Config,
    pub(super) options: fn(&Settings) -> Result<SinkOptions, Vec<ConfigProblem>>,
}

const CONFLUENT: CompatibleConnector = CompatibleConnector {
    class: "io.confluent.connect.jdbc.JdbcSinkConnector",
    aliases: &["io.aiven.connect.jdbc.JdbcSinkConnector", "PostgresSink"],
    keys: || confluent_keys::KEYS,
    defaults: null_keeping_defaults,
    options: confluent_keys::options,
};

const DEBEZIUM: CompatibleConnector = CompatibleConnector {
    class: "io.debezium.connector.jdbc.JdbcSinkConnector",
    aliases: &[],
    keys: || debezium_keys::KEYS,
    defaults: null_keeping_defaults,
    options: debezium_keys::options,
};

const PRESET: CompatibleConnector = CompatibleConnector {
    class: "tidemill.PostgresSink",
    aliases: &[],
    keys: || &preset::KEYS,
    defaults: sink_defaults,
    options: preset::options,
};

/// A sink that writes records to PostgreSQL tables, configured like a JDBC sink connector.
#[derive(Debug, Clone, Copy)]
pub struct PostgresSink(&'static CompatibleConnector);

impl PostgresSink {
    /// Creates the connector with the class names and keys of Confluent's and Aiven's JDBC sinks.
    #[must_use]
    pub const fn with_confluent_keys() -> Self {
        Self(&CONFLUENT)
    }

    /// Creates the connector with the class name and keys of Debezium's JDBC sink.
    #[must_use]
    pub const fn with_debezium_keys() -> Self {
        Self(&DEBEZIUM)
    }

    /// Creates `tidemill.PostgresSink`, whose defaults keep a copy of each topic's table.
    #[must_use]
    pub const fn preset() -> Self {
        Self(&PRESET)
    }
}

impl Connector for PostgresSink {
    fn class(&self) -> &'static str {
        self.0.class
    }

    fn aliases(&self) -> &'static [&'static str] {
        self.0.aliases
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        (self.0.keys)()
    }

    fn defaults(&self, _config: &Config) -> Config {
        (self.0.defaults)()
    }

    fn target_reader<'a>(
        &'a self,
        context: &'a TaskContext,
    ) -> BoxFuture<'a, Result<Option<Box<dyn TargetReader>>, ConnectorError>> {
        Box::pin(async {
            let options = read_options(self.0, &context.settings).await?;
            Ok(Some(Box::new(TableComparer::connect(options).await?) as _))
        })
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        Box::pin(async {
            match (self.0.options)(settings) {
                Ok(options) => {
                    preflight::problems(&options.on_primary().await, settings.list("topics")).await
                }
                Err(problems) => problems,
            }
        })
    }

    fn advise<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<String>> {
        let options = Settings::read(self.keys(), config).and_then(|settings| (self.0.options)(&settings));
        let skips_deletes = options.is_ok_and(|options| {
            options.deletes == DeleteHandling::Skipped && options.key == KeyMode::RecordKey
        });
        let advice = "deletes are skipped, so deleted rows stay in the table. Set delete.enabled=true, or \
             false to keep them";
        let is_due = skips_deletes && !config.contains_key("delete.enabled");
        Box::pin(std::future::ready(is_due.then(|| advice.to_owned()).into_iter().collect()))
    }

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(TableWriter::new(self.0)))
    }

    fn alter_offsets<'a>(
        &'a self,
        context: &'a TaskContext,
        offsets: &'a BTreeMap<TopicPartition, Option<i64>>,
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async move {
            let options = read_options(self.0, &context.settings).await?;
            if !options.is_exactly_once {
                return Ok(());
            }
            let mut database = Database::open(&options, context).await?;
            let Some(kept) = &mut database.offsets else { return Ok(()) };
            let altered = kept.alter(&mut database.connection, offsets, 0).await;
            altered.map_err(|error| failure("change offsets in __connect_offsets", error))
        })
    }
}
