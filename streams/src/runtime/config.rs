//! [`StreamsConfig`]: parses the Kafka Streams configuration keys.
//!
//! The keys are declared in `config/keys.txt`. `clients` derives the client configurations.

use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tidemill_client::{ConfigError, Properties, keys, load_properties};
use tidemill_config::{Catalog, Settings, Warning};

use super::errors::uncaught::ThreadFailureHandler;
use super::shared_runtime::SharedRuntime;
use super::thread::overlay_memory::OverlayMemory;
use crate::operator::failure_handlers::{FailureHandlers, RecordFailureHandler, RecordFailureResponse};
use crate::state::{Emission, StateMemory};

mod clients;

/// The declarations of the keys of an application, including those of its clients.
pub static KEYS: LazyLock<Catalog> = LazyLock::new(|| {
    let own = Catalog::new(include_str!("config/keys.txt"));
    #[cfg(feature = "query-server")]
    let own = own.including("", &tidemill_http_server::KEYS);
    own.including("", &keys::ANY_CLIENT)
        .including("producer.", &keys::PRODUCER)
        .including("admin.", &keys::ADMIN)
        .including("consumer.", &keys::CONSUMER)
        .including("main.consumer.", &keys::CONSUMER)
        .including("restore.consumer.", &keys::CONSUMER)
        .including("global.consumer.", &keys::CONSUMER)
});

const MIB: usize = 1024 * 1024;
const STATE_MEMORY: &str = "tidemill.state.memory.bytes";
/// Default memory for the RocksDB block cache and write buffers.
const DATABASE_BYTES: usize = 160 * MIB;
/// One part in this many of the state memory is kept in reserve.
const RESERVE: usize = 4;
/// With less, a database writes a file every few thousand records.
const MIN_DATABASE_BYTES: usize = 8 * MIB;
/// Default `commit.interval.ms` with exactly-once processing, where output is invisible until it is
/// committed.
const EXACTLY_ONCE_COMMIT_INTERVAL: Duration = Duration::from_millis(100);
const DESERIALIZATION_HANDLER: &str = "deserialization.exception.handler";
const PROCESSING_HANDLER: &str = "processing.exception.handler";
const PRODUCTION_HANDLER: &str = "production.exception.handler";
const DEAD_LETTER_TOPIC: &str = "errors.dead.letter.queue.topic.name";

/// The response to a source record that cannot be deserialized (`deserialization.exception.handler`).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum DeserializationExceptionHandler {
    /// The application fails with an error that identifies the record (`LogAndFailExceptionHandler`).
    #[default]
    LogAndFail,
    /// The record is logged, counted as dropped and skipped (`LogAndContinueExceptionHandler`).
    LogAndContinue {
        /// `errors.dead.letter.queue.topic.name`: the topic that receives skipped records unchanged
        /// (KIP-1034).
        dead_letter_topic: Option<String>,
    },
}

/// The processing semantics of an application (`processing.guarantee`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ProcessingGuarantee {
    /// After a crash, uncommitted input is reprocessed, on state that may already reflect some of it.
    #[default]
    AtLeastOnce,
    /// Output, state and input offsets are committed together, in transactions (KIP-447). Consumers of the output must read
    /// with `isolation.level=read_committed`.
    ExactlyOnce,
}

/// Configuration of an application.
#[derive(Clone)]
pub struct StreamsConfig {
    /// `application.id`: the name of the consumer group, and the prefix of internal topics.
    pub application_id: String,
    /// `state.dir`: the directory of local state. Default: `tidemill-streams` in the temporary directory.
    pub state_dir: PathBuf,
    /// `num.stream.threads`: at least 1. Default 1.
    pub threads: usize,
    /// `processing.guarantee`: `at_least_once` or `exactly_once_v2`. Default at least once.
    pub guarantee: ProcessingGuarantee,
    /// `commit.interval.ms`. Default 30 s, or 100 ms with exactly-once processing. `transaction.timeout.ms`
    /// must be longer, and defaults to this interval plus 10 s.
    pub commit_interval: Duration,
    /// `tidemill.commit.interval.behind.ms`: the maximum time between commits of a lagging thread whose
    /// commits take more than a tenth of its time. Fewer commits coalesce more updates of a key. Default 0,
    /// which never postpones a commit.
    pub behind_commit_interval: Duration,
    /// `max.task.idle.ms`: how long a task with several input partitions waits for an empty one, so that
    /// joins see records in timestamp order (KIP-695). A partition with consumer lag is always waited for,
    /// except with `None`, which disables all waiting. Default 0.
    pub max_task_idle: Option<Duration>,
    /// `buffered.records.per.partition`: fetching a partition pauses above this many queued records. Default
    /// 1,000.
    pub buffered_records: usize,
    /// `repartition.purge.interval.ms`: how often committed records of repartition topics are deleted. Default 30 s.
    pub purge_interval: Duration,
    /// `deserialization.exception.handler`. Default: fail.
    pub deserialization_exceptions: DeserializationExceptionHandler,
    /// `processing.exception.handler`: the response when user code fails or panics on a record (KIP-1033).
    /// With at-least-once processing, a handler that may continue forces slower record-by-record processing.
    /// Default: fail.
    pub processing_exceptions: RecordFailureHandler,
    /// `production.exception.handler`: the response when a sink record cannot be serialized, is too large or
    /// is permanently rejected (KIP-210). Retriable errors are always retried. Default: fail.
    pub production_exceptions: RecordFailureHandler,
    /// The response to a failed stream thread (KIP-671). Default: this instance stops.
    pub thread_failures: ThreadFailureHandler,
    /// `num.standby.replicas`: the number of standby replicas of each task, kept in other instances. Default
    /// 0.
    pub standby_replicas: usize,
    /// `max.warmup.replicas`: the maximum number of warm-up replicas, which restore a task before it moves.
    /// Default 2.
    pub max_warm_ups: usize,
    /// `acceptable.recovery.lag`: the changelog lag, in records, up to which state counts as caught up.
    /// Default 10,000.
    pub acceptable_recovery_lag: i64,
    /// `application.server`: the `host:port` advertised to other instances for interactive queries, followed by the
    /// path of a mounted [`query_router`](crate::Application::query_router). Default none.
    pub application_server: Option<String>,
    /// `poll.ms`: how long a thread without work waits for records. Default 100 ms.
    pub poll: Duration,
    /// `tidemill.run.max.records`: the maximum size of a run, a batch of consecutive records that passes
    /// through the operators together. Default 1,000.
    pub max_run_records: usize,
    /// `tidemill.emission` (`coalesced` or `every-update`); a `statestore.cache.max.bytes` of 0 means every update, as it
    /// does in Kafka Streams. Default coalesced.
    pub emission: Emission,
    /// `tidemill.state.memory.bytes`: the memory budget for all state of the process: cached values, block
    /// cache and write buffers. A quarter is reserved for overhead such as compactions and the allocator.
    /// Bytes; default 384 MiB.
    pub state_memory_bytes: usize,
    /// `statestore.cache.max.bytes`: the part of that budget for caching deserialized values, capped at half
    /// of the unreserved budget. A thread that exceeds its share commits early. Bytes; default 128 MiB.
    pub overlay_bytes: usize,
    /// `ensure.explicit.internal.resource.naming`: whether to reject a topology whose stores or internal
    /// topics have generated names (KIP-1111). Default false.
    pub explicit_names: bool,
    /// `replication.factor` of internal topics; -1 takes the broker's default. Default -1.
    pub replication_factor: i16,
    /// `tidemill.static.membership`: whether threads are static members, so that a restart within
    /// `session.timeout.ms` moves no task. Otherwise a closing thread hands over its tasks immediately.
    /// Default true.
    pub static_membership: bool,
    /// A runtime shared with other applications of the process, whose memory budget then applies to all of
    /// them. There is no configuration key; default none.
    pub runtime: Option<SharedRuntime>,
    /// Every key without a field here: those of the clients, `topic.*`, `task.timeout.ms` and the HTTP allow-lists.
    pub client_properties: Properties,
}

fn invalid(key: &str, value: &str, expected: &str) -> ConfigError {
    ConfigError::Invalid { key: key.to_owned(), value: value.to_owned(), expected: expected.to_owned() }
}

/// Returns the state memory budget that leaves `bytes` after the reserve.
fn with_reserve(bytes: usize) -> usize {
    bytes.saturating_add(bytes / (RESERVE - 1))
}

/// Omits the client properties, which may contain credentials.
impl std::fmt::Debug for StreamsConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("StreamsConfig")
            .field("application_id", &self.application_id)
            .field("state_dir", &self.state_dir)
            .finish_non_exhaustive()
    }
}

impl StreamsConfig {
    /// Creates the default configuration of `application_id` for the cluster at `bootstrap`, a list of
    /// `host:port`.
    #[must_use]
    pub fn new(application_id: &str, bootstrap: &str) -> Self {
        Self {
            application_id: application_id.to_owned(),
            state_dir: std::env::temp_dir().join("tidemill-streams"),
            threads: 1,
            guarantee: ProcessingGuarantee::default(),
            commit_interval: Duration::from_secs(30),
            behind_commit_interval: Duration::ZERO,
            max_task_idle: Some(Duration::ZERO),
            buffered_records: 1_000,
            purge_interval: Duration::from_secs(30),
            deserialization_exceptions: DeserializationExceptionHandler::default(),
            processing_exceptions: RecordFailureHandler::default(),
            production_exceptions: RecordFailureHandler::default(),
            thread_failures: ThreadFailureHandler::default(),
            standby_replicas: 0,
            max_warm_ups: 2,
            acceptable_recovery_lag: 10_000,
            application_server: None,
            poll: Duration::from_millis(100),
            max_run_records: 1_000,
            emission: Emission::default(),
            state_memory_bytes: with_reserve(128 * MIB + DATABASE_BYTES),
            overlay_bytes: 128 * MIB,
            explicit_names: false,
            replication_factor: -1,
            static_membership: true,
            runtime: None,
            client_properties: Properties::from([("bootstrap.servers".to_owned(), bootstrap.to_owned())]),
        }
    }

    /// Returns this configuration with exactly-once processing and the commit interval that suits it.
    #[must_use]
    pub fn exactly_once(self) -> Self {
        let commit_interval = EXACTLY_ONCE_COMMIT_INTERVAL;
        Self { guarantee: ProcessingGuarantee::ExactlyOnce, commit_interval, ..self }
    }

    /// Reads a `.properties` file of Kafka Streams, resolving references such as `${env:NAME}` by its `config.providers`.
    ///
    /// # Errors
    /// [`ConfigError`] if the file cannot be read, or as [`from_properties`](Self::from_properties).
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, ConfigError> {
        Self::from_properties(&load_properties(path)?)
    }

    /// Parses Kafka Streams properties; `application.id` and `bootstrap.servers` are required.
    ///
    /// # Errors
    /// [`ConfigError`] names the first key that is missing, malformed or unsupported.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let settings = KEYS.read(properties)?;
        let application_id =
            settings.optional("application.id").ok_or(ConfigError::Missing { key: "application.id" })?;
        let mut config = Self::new(application_id, "");
        if settings.text("processing.guarantee") != "at_least_once" {
            config = config.exactly_once();
        }
        config.read_handlers(&settings)?;
        config.read_fields(&settings);
        config.client_properties = properties.clone();
        config.client_properties.retain(|key, _| !has_field(key));
        // `warnings` reports the others, which stay in `client_properties`.
        let of_fields = settings.warnings().iter().filter(|warning| has_field(&warning.key));
        of_fields.for_each(|warning| tidemill_config::warn(warning));
        Ok(config)
    }

    /// Returns a warning for each key of `client_properties` that has no effect. Starting an application logs them.
    ///
    /// # Errors
    /// [`ConfigError`] names the first key that is malformed or unsupported.
    pub fn warnings(&self) -> Result<Vec<String>, ConfigError> {
        let settings = self.extra_settings()?;
        let mut warnings = settings.warnings().to_vec();
        for (key, value) in settings.values() {
            if has_field(key) {
                warnings.push(Warning::no_effect(
                    key,
                    "Set the field of StreamsConfig instead of client_properties.",
                ));
            } else if self.is_exactly_once() && key.ends_with("isolation.level") && value != "read_committed"
            {
                warnings
                    .push(Warning::no_effect(key, "Exactly-once processing reads committed records only."));
            }
        }
        Ok(warnings.iter().map(ToString::to_string).collect())
    }

    /// Returns the validated keys that have no field.
    pub(super) fn extra_settings(&self) -> Result<Settings<'static>, ConfigError> {
        Ok(KEYS.read(&self.client_properties)?)
    }

    /// Returns the limit for the overlays (store caches) of all threads together.
    pub(super) fn overlay_limit_bytes(&self) -> usize {
        self.overlay_bytes.min(self.divided_bytes() / 2)
    }

    /// Returns the part of the state memory that is left for RocksDB.
    pub(super) fn database_bytes(&self) -> usize {
        (self.divided_bytes() - self.overlay_limit_bytes()).max(MIN_DATABASE_BYTES)
    }

    /// Returns the memory for databases.
    pub(super) fn databases(&self) -> StateMemory {
        let own = || StateMemory::new(self.database_bytes());
        self.runtime.as_ref().map_or_else(own, SharedRuntime::databases)
    }

    /// Returns the memory for the overlays.
    pub(super) fn overlays(&self) -> Arc<OverlayMemory> {
        let own = || Arc::new(OverlayMemory::new(self.overlay_limit_bytes()));
        self.runtime.as_ref().map_or_else(own, SharedRuntime::overlays)
    }

    /// Returns the memory for state without the reserve.
    fn divided_bytes(&self) -> usize {
        self.state_memory_bytes - self.state_memory_bytes / RESERVE
    }

    fn read_handlers(&mut self, settings: &Settings<'_>) -> Result<(), ConfigError> {
        let dead_letter_topic = settings.optional(DEAD_LETTER_TOPIC).map(str::to_owned);
        self.deserialization_exceptions =
            exception_handler(settings.text(DESERIALIZATION_HANDLER), dead_letter_topic)?;
        let fails = "LogAndFailProcessingExceptionHandler";
        let continues = "LogAndContinueProcessingExceptionHandler";
        self.processing_exceptions = failure_handler(settings, PROCESSING_HANDLER, fails, continues)?;
        // The second class exists only in Kafka's tests; Java applications supply their own.
        let fails = "DefaultProductionExceptionHandler";
        let continues = "AlwaysContinueProductionExceptionHandler";
        self.production_exceptions = failure_handler(settings, PRODUCTION_HANDLER, fails, continues)?;
        Ok(())
    }

    fn read_fields(&mut self, settings: &Settings<'_>) {
        if let Some(directory) = settings.optional("state.dir") {
            self.state_dir = directory.into();
        }
        if settings.is_set("commit.interval.ms") {
            self.commit_interval = settings.millis("commit.interval.ms");
        }
        self.threads = settings.integer("num.stream.threads");
        self.behind_commit_interval = settings.millis("tidemill.commit.interval.behind.ms");
        let max_idle_ms: i64 = settings.integer("max.task.idle.ms");
        self.max_task_idle = u64::try_from(max_idle_ms).ok().map(Duration::from_millis);
        self.buffered_records = settings.integer("buffered.records.per.partition");
        self.explicit_names = settings.boolean("ensure.explicit.internal.resource.naming");
        self.purge_interval = settings.millis("repartition.purge.interval.ms");
        self.standby_replicas = settings.integer("num.standby.replicas");
        self.max_warm_ups = settings.integer("max.warmup.replicas");
        self.acceptable_recovery_lag = settings.integer("acceptable.recovery.lag");
        self.application_server = settings.optional("application.server").map(str::to_owned);
        self.poll = settings.millis("poll.ms");
        self.max_run_records = settings.integer("tidemill.run.max.records");
        self.static_membership = settings.boolean("tidemill.static.membership");
        self.replication_factor = settings.integer("replication.factor");
        match settings.integer("statestore.cache.max.bytes") {
            0 => self.emission = Emission::EveryUpdate,
            bytes => self.overlay_bytes = bytes,
        }
        if settings.is_set("tidemill.emission") {
            let is_coalesced = settings.text("tidemill.emission") == "coalesced";
            self.emission = if is_coalesced { Emission::Coalesced } else { Emission::EveryUpdate };
        }
        // A Kafka Streams cache size does not include RocksDB, so add at least the same amount for it.
        let derived = with_reserve(self.overlay_bytes.saturating_add(self.overlay_bytes.max(DATABASE_BYTES)));
        self.state_memory_bytes = settings.optional_integer(STATE_MEMORY).unwrap_or(derived);
    }

    /// Returns the processing and production exception handlers.
    pub(super) fn failure_handlers(&self) -> FailureHandlers {
        let processing = &self.processing_exceptions;
        let production = &self.production_exceptions;
        FailureHandlers { processing: processing.clone(), production: production.clone() }
    }

    /// Returns whether everything is committed in transactions.
    pub(super) fn is_exactly_once(&self) -> bool {
        self.guarantee == ProcessingGuarantee::ExactlyOnce
    }
}

fn has_field(key: &str) -> bool {
    KEYS.find(key).is_some_and(|key| key.has_flag("field"))
}

/// Parses the class name of a deserialization exception handler, with or without its package.
fn exception_handler(
    name: &str,
    dead_letter_topic: Option<String>,
) -> Result<DeserializationExceptionHandler, ConfigError> {
    match name.rsplit('.').next() {
        Some("LogAndFailExceptionHandler") => Ok(DeserializationExceptionHandler::LogAndFail),
        Some("LogAndContinueExceptionHandler") => {
            Ok(DeserializationExceptionHandler::LogAndContinue { dead_letter_topic })
        }
        _ => {
            let expected = "LogAndFailExceptionHandler or LogAndContinueExceptionHandler";
            Err(invalid(DESERIALIZATION_HANDLER, name, expected))
        }
    }
}

/// Parses the handler class under `key`, with or without its package. It must be `fails` or `continues`.
fn failure_handler(
    settings: &Settings<'_>,
    key: &str,
    fails: &str,
    continues: &str,
) -> Result<RecordFailureHandler, ConfigError> {
    let Some(name) = settings.optional(key) else {
        return Ok(RecordFailureHandler::default());
    };
    let response = match name.rsplit('.').next() {
        Some(last) if last == fails => RecordFailureResponse::Fail,
        Some(last) if last == continues => RecordFailureResponse::Continue {
            dead_letter_topic: settings.optional(DEAD_LETTER_TOPIC).map(str::to_owned),
        },
        _ => return Err(invalid(key, name, &format!("{fails} or {continues}"))),
    };
    Ok(response.into())
}

#[cfg(test)]
mod tests;
