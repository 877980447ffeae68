//! Parses and validates the Postgres source's configuration into typed values.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use regex::RegexSet;
use tidemill_connect_api::{ConfigProblem, ConnectorError, Settings};
use tidemill_connect_api::{DeleteRecords, TableTopic};

use super::mask::MaskRule;
use super::selection::{CaptureSelection, TableName, patterns};
use super::server::servers;
use super::snapshot_mode::SnapshotMode;
use super::topic_names::TopicNames;
use crate::postgres::connection::PostgresServer;
use crate::postgres::hosts;
use crate::postgres::source::column_types::conversion::{BinaryHandling, MoneyHandling};
use crate::postgres::source::column_types::mapping::{Representation, TimeMode};
use crate::postgres::source::column_types::source_type::SourceTypePropagation;
use crate::postgres::source::events::losses::Losses;
use crate::postgres::source::replication::replica_identity::IdentityRule;
use crate::postgres::source::replication::reselect::Reselection;

/// The parsed configuration.
#[derive(Clone)]
pub(crate) struct SourceOptions {
    pub(crate) server: PostgresServer,
    /// All servers of the configuration, of which [`on_primary`](Self::on_primary) selects one.
    servers: Vec<PostgresServer>,
    /// Whether this is `tidemill.PostgresSource`, which departs from Debezium's records where they lose data.
    pub(crate) is_exact: bool,
    /// `tidemill.drift.action=repair`.
    pub(crate) repairs_drift: bool,
    pub(crate) topics: TopicNames,
    /// Collects the values that records could not carry.
    pub(crate) losses: Losses,
    /// `topic.prefix`.
    pub(crate) prefix: String,
    pub(crate) slot: String,
    pub(crate) drops_slot: bool,
    /// `slot.failover`: whether the slot is synchronised to standbys.
    pub(crate) is_failover_slot: bool,
    pub(crate) slot_lag: SlotLag,
    pub(crate) publication: Publication,
    pub(crate) selection: CaptureSelection,
    pub(crate) key_rules: Vec<KeyRule>,
    pub(crate) identity_rules: Vec<IdentityRule>,
    pub(crate) reselection: Reselection,
    pub(crate) masks: Vec<MaskRule>,
    pub(crate) described: SourceTypePropagation,
    pub(crate) representation: Representation,
    pub(crate) placeholder: String,
    /// `event.converting.failure.handling.mode`: whether a value that cannot be converted becomes null.
    pub(crate) has_null_for_unreadable: bool,
    /// Whether schema names are adjusted to be valid in Avro.
    pub(crate) has_avro_schemas: bool,
    pub(crate) has_avro_fields: bool,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) records: RecordOptions,
    pub(crate) max_batch: usize,
    pub(crate) max_queue: usize,
    pub(crate) status_interval: Duration,
}

/// The limit on WAL retained by the slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SlotLag {
    /// `None` means no limit.
    pub(crate) max_bytes: Option<u64>,
    pub(crate) ends_task: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Publication {
    pub(crate) name: String,
    pub(crate) creation: AutocreateMode,
    pub(crate) is_via_root: bool,
}

/// `publication.autocreate.mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AutocreateMode {
    AllTables,
    Filtered,
    NoTables,
    Disabled,
}

/// One entry of `message.key.columns`.
#[derive(Debug, Clone)]
pub(crate) struct KeyRule {
    pub(crate) tables: RegexSet,
    pub(crate) columns: Vec<String>,
}

#[derive(Debug, Clone)]
pub(crate) struct SnapshotOptions {
    pub(crate) mode: SnapshotMode,
    /// `None` means all tables.
    pub(crate) tables: Option<RegexSet>,
    pub(crate) max_rows: usize,
    /// Number of parallel connections.
    pub(crate) readers: usize,
    /// `SELECT` overrides by table name.
    pub(crate) statements: BTreeMap<String, String>,
    /// Rows per chunk of an incremental snapshot.
    pub(crate) chunk_size: usize,
}

/// Settings for topic names, skipped events, tombstones, transaction metadata, messages and heartbeats.
#[derive(Debug, Clone)]
pub(crate) struct RecordOptions {
    pub(crate) delimiter: String,
    pub(crate) transaction_topic: String,
    pub(crate) heartbeat_topic: String,
    pub(crate) has_tombstones: bool,
    /// The `op` codes in `skipped.operations`.
    pub(crate) skipped: Vec<String>,
    pub(crate) skips_unchanged: bool,
    pub(crate) has_transactions: bool,
    /// Patterns for logical message prefixes, and whether they are an include list.
    pub(crate) messages: Option<(RegexSet, bool)>,
    pub(crate) heartbeat_interval: Option<Duration>,
    pub(crate) heartbeat_query: String,
    pub(crate) skips_failures: bool,
}

impl SourceOptions {
    /// Parses settings that are individually valid, and checks them in combination.
    pub(crate) fn read(settings: &Settings) -> Result<Self, Vec<ConfigProblem>> {
        let mut problems = Vec::new();
        let selection = CaptureSelection::new(settings).map_err(|more| problems.extend(more)).ok();
        let key_rules = collected(key_rules(settings), &mut problems);
        let identity_rules = collected(IdentityRule::read(settings), &mut problems).unwrap_or_default();
        let is_exact = settings.declares("url");
        let reselection = collected(Reselection::read(settings, is_exact), &mut problems).unwrap_or_default();
        let servers = collected(servers(settings), &mut problems).unwrap_or_default();
        let masks = collected(masks(settings), &mut problems);
        let described = collected(SourceTypePropagation::new(settings), &mut problems);
        let records = collected(RecordOptions::read(settings), &mut problems);
        let snapshot = collected(SnapshotOptions::read(settings), &mut problems);
        problems.extend(name_problems(settings));
        let (
            Some(selection),
            Some(key_rules),
            Some(masks),
            Some(described),
            Some(records),
            Some(snapshot),
            true,
        ) = (selection, key_rules, masks, described, records, snapshot, problems.is_empty())
        else {
            return Err(problems);
        };
        Ok(Self {
            server: servers[0].clone(),
            servers,
            is_exact,
            repairs_drift: choice(settings, "tidemill.drift.action") == "repair",
            topics: TopicNames::new(settings.text("topic.prefix"), &records.delimiter, is_exact),
            losses: Losses::default(),
            prefix: settings.text("topic.prefix").to_owned(),
            slot: settings.text("slot.name").to_owned(),
            drops_slot: settings.is_set("slot.drop.on.stop"),
            is_failover_slot: settings.is_set("slot.failover"),
            slot_lag: SlotLag {
                max_bytes: Some(settings.count("slot.lag.max.bytes") as u64).filter(|max| *max > 0),
                ends_task: choice(settings, "slot.lag.action") == "fail",
            },
            publication: Publication::read(settings),
            selection,
            key_rules,
            identity_rules,
            reselection,
            masks,
            described,
            representation: representation(settings),
            placeholder: settings.text("unavailable.value.placeholder").to_owned(),
            has_null_for_unreadable: choice(settings, "event.converting.failure.handling.mode") != "fail",
            has_avro_schemas: choice(settings, "schema.name.adjustment.mode") == "avro",
            has_avro_fields: choice(settings, "field.name.adjustment.mode") == "avro",
            snapshot,
            records,
            max_batch: settings.count("max.batch.size"),
            max_queue: settings.count("max.queue.size"),
            status_interval: settings.milliseconds("status.update.interval.ms"),
        })
    }
}

impl SourceOptions {
    /// Reads the settings of a task.
    pub(crate) async fn of_task(settings: &Settings) -> Result<Arc<Self>, ConnectorError> {
        let options = Self::read(settings).map_err(|problems| {
            let problems: Vec<String> = problems.iter().map(ToString::to_string).collect();
            ConnectorError::failed("apply the configuration", problems.join("; "))
        })?;
        Ok(Arc::new(options.on_primary().await))
    }

    /// Selects the server that is the primary now.
    pub(crate) async fn on_primary(mut self) -> Self {
        let servers: Vec<_> = self.servers.iter().map(PostgresServer::options).collect();
        self.server = self.servers[hosts::primary(&servers, &self.server.tls_files).await].clone();
        self
    }

    /// Returns whether a gap in the change stream is repaired without the user's help.
    pub(crate) fn recovers_from_gaps(&self) -> bool {
        self.repairs_drift && self.snapshot.mode.when_missed
    }

    /// Describes the topic of a table to the worker.
    pub(crate) fn table_topic(&self, table: &TableName, has_key: bool) -> TableTopic {
        let mut topic = TableTopic::new(self.topics.of(table), has_key && !self.records.emits("t"));
        topic.table = table.to_string();
        let origin = [("name", &self.prefix), ("schema", &table.schema), ("table", &table.table)];
        topic.origin = origin.map(|(field, value)| (field.to_owned(), value.clone())).to_vec();
        topic.deletes = match self.records.has_tombstones {
            _ if !self.records.emits("d") => DeleteRecords::None,
            true => DeleteRecords::EventAndTombstone,
            false => DeleteRecords::Event,
        };
        topic
    }

    /// Returns the `application_name` of the connector's sessions.
    pub(crate) fn application_name(&self) -> String {
        // The server truncates it to 63 bytes. The prefix is ASCII.
        format!("tidemill {:.54}", self.prefix)
    }

    /// Returns the columns that `message.key.columns` makes the key of a table.
    pub(crate) fn custom_key(&self, table: &TableName) -> Option<&[String]> {
        let rule = self.key_rules.iter().find(|rule| rule.tables.is_match(&table.to_string()));
        rule.map(|rule| rule.columns.as_slice())
    }

    /// Returns whether the source reads a column of a table whose own key is `key`.
    pub(crate) fn reads_column(&self, table: &TableName, column: &String, key: &[String]) -> bool {
        self.selection.has_column(table, column)
            || key.contains(column)
            || self.custom_key(table).is_some_and(|key| key.contains(column))
    }

    /// Returns whether a topic of this connector belongs to a table, rather than to heartbeats, transactions,
    /// signals or logical messages.
    pub(crate) fn is_table_topic(&self, topic: &str) -> bool {
        let others = [&self.records.transaction_topic, &self.records.heartbeat_topic];
        topic.starts_with(&self.prefix)
            && others.iter().all(|other| *other != topic)
            && topic.strip_prefix(&self.prefix) != Some(".message")
            && self.selection.signal_table().is_none_or(|signals| self.topics.of(&signals) != topic)
    }
}

fn collected<T>(read: Result<T, ConfigProblem>, problems: &mut Vec<ConfigProblem>) -> Option<T> {
    read.map_err(|problem| problems.push(problem)).ok()
}

/// Returns the value of an enumerated key, in lower case.
pub(super) fn choice(settings: &Settings, key: &str) -> String {
    settings.text(key).trim().to_ascii_lowercase()
}

fn name_problems(settings: &Settings) -> Vec<ConfigProblem> {
    let is_of = |text: &str, more: &[char]| {
        !text.is_empty()
            && text.chars().all(|letter| letter.is_ascii_alphanumeric() || more.contains(&letter))
    };
    let mut problems = Vec::new();
    let slot = settings.text("slot.name");
    if !is_of(slot, &['_']) || slot.len() > 63 || slot.contains(|letter: char| letter.is_ascii_uppercase()) {
        let message =
            format!("invalid slot name {slot}: use at most 63 lower-case letters, digits and underscores");
        problems.push(ConfigProblem::new("slot.name", message));
    }
    if settings.text("publication.name").len() > 63 {
        problems.push(ConfigProblem::new(
            "publication.name",
            "the publication name has more than 63 bytes, so Postgres would truncate it: choose a \
             shorter one",
        ));
    }
    let prefix = settings.text("topic.prefix");
    if !is_of(prefix, &['.', '_', '-']) {
        let message = format!("invalid topic prefix {prefix}: use only letters, digits, '.', '_' and '-'");
        problems.push(ConfigProblem::new("topic.prefix", message));
    }
    if !settings.list("converters").is_empty() {
        let message =
            "custom Java converters are not supported: use transforms or column.exclude.list".to_owned();
        problems.push(ConfigProblem::new("converters", message));
    }
    problems
}

fn representation(settings: &Settings) -> Representation {
    Representation {
        decimals: match choice(settings, "decimal.handling.mode").as_str() {
            "double" => MoneyHandling::Double,
            "string" => MoneyHandling::Text,
            _ => MoneyHandling::Precise,
        },
        times: match choice(settings, "time.precision.mode").as_str() {
            "adaptive_time_microseconds" => TimeMode::AdaptiveTimeMicroseconds,
            "connect" => TimeMode::Connect,
            "isostring" => TimeMode::IsoString,
            "microseconds" => TimeMode::Microseconds,
            "nanoseconds" => TimeMode::Nanoseconds,
            "structured" => TimeMode::Structured,
            _ => TimeMode::Adaptive,
        },
        binary: match choice(settings, "binary.handling.mode").as_str() {
            "base64" => BinaryHandling::Base64,
            "base64-url-safe" => BinaryHandling::Base64UrlSafe,
            "hex" => BinaryHandling::Hexadecimal,
            _ => BinaryHandling::Bytes,
        },
        has_maps: choice(settings, "hstore.handling.mode") == "map",
        has_interval_texts: choice(settings, "interval.handling.mode") == "string",
        money_scale: settings
            .optional_integer("money.fraction.digits")
            .map(|digits| u32::try_from(digits).unwrap_or_default().min(18)),
        is_exact: settings.declares("url"),
        includes_unknown: settings.is_set("include.unknown.datatypes"),
    }
}

fn key_rules(settings: &Settings) -> Result<Vec<KeyRule>, ConfigProblem> {
    const KEY: &str = "message.key.columns";
    let rules = settings.text(KEY).split(';').map(str::trim).filter(|rule| !rule.is_empty());
    let rule = |rule: &str| {
        let message = || format!("invalid entry {rule}: expected PATTERN:COLUMN,COLUMN");
        let (tables, columns) = rule.rsplit_once(':').ok_or_else(|| ConfigProblem::new(KEY, message()))?;
        let columns = columns.split(',').map(|column| column.trim().to_owned()).collect();
        Ok(KeyRule { tables: patterns(KEY, &[tables])?, columns })
    };
    rules.map(rule).collect()
}

fn masks(settings: &Settings) -> Result<Vec<MaskRule>, ConfigProblem> {
    let keys = ["column.mask.*", "column.truncate.*"].into_iter().flat_map(|keys| settings.several(keys));
    keys.map(|(key, columns)| MaskRule::new(key, columns)).collect()
}

impl Publication {
    fn read(settings: &Settings) -> Self {
        Self {
            name: settings.text("publication.name").to_owned(),
            creation: match choice(settings, "publication.autocreate.mode").as_str() {
                "filtered" => AutocreateMode::Filtered,
                "no_tables" => AutocreateMode::NoTables,
                "disabled" => AutocreateMode::Disabled,
                _ => AutocreateMode::AllTables,
            },
            is_via_root: settings.is_set("publish.via.partition.root"),
        }
    }
}

impl SnapshotOptions {
    fn read(settings: &Settings) -> Result<Self, ConfigProblem> {
        const STATEMENTS: &str = "snapshot.select.statement.overrides";
        let given = settings.several("snapshot.select.statement.overrides.*");
        let statement = |table: &String| {
            let key = format!("{STATEMENTS}.{table}");
            let missing = || ConfigProblem::new(&key, format!("{table} has no SELECT statement: set {key}"));
            let statement = given.get(&key).ok_or_else(missing)?;
            Ok((table.clone(), statement.trim_end_matches([';', ' ', '\n']).to_owned()))
        };
        let key = "snapshot.include.collection.list";
        let tables = settings.list(key);
        Ok(Self {
            mode: SnapshotMode::read(settings)?,
            tables: if tables.is_empty() { None } else { Some(patterns(key, tables)?) },
            max_rows: settings.count("snapshot.fetch.size"),
            readers: settings.count("snapshot.max.threads"),
            statements: settings
                .list(STATEMENTS)
                .iter()
                .map(statement)
                .collect::<Result<_, ConfigProblem>>()?,
            chunk_size: settings.count("incremental.snapshot.chunk.size"),
        })
    }
}

impl RecordOptions {
    /// Returns whether events with this `op` code are emitted.
    pub(crate) fn emits(&self, operation: &str) -> bool {
        !self.skipped.iter().any(|skipped| skipped.eq_ignore_ascii_case(operation))
    }

    fn read(settings: &Settings) -> Result<Self, ConfigProblem> {
        let include = "message.prefix.include.list";
        let exclude = "message.prefix.exclude.list";
        let messages = match (settings.list(include), settings.list(exclude)) {
            ([], []) => None,
            (only, []) => Some((patterns(include, only)?, true)),
            ([], except) => Some((patterns(exclude, except)?, false)),
            _ => {
                let message = format!("set either {include} or {exclude}, not both");
                return Err(ConfigProblem::new(include, message));
            }
        };
        let prefix = settings.text("topic.prefix");
        let delimiter = settings.text("topic.delimiter");
        let heartbeat_interval = settings.milliseconds("heartbeat.interval.ms");
        Ok(Self {
            delimiter: delimiter.to_owned(),
            transaction_topic: format!("{prefix}{delimiter}{}", settings.text("topic.transaction")),
            heartbeat_topic: format!("{}{delimiter}{prefix}", settings.text("topic.heartbeat.prefix")),
            has_tombstones: settings.is_set("tombstones.on.delete"),
            skipped: settings.list("skipped.operations").to_vec(),
            skips_unchanged: settings.is_set("skip.messages.without.change"),
            has_transactions: settings.is_set("provide.transaction.metadata"),
            messages,
            heartbeat_interval: Some(heartbeat_interval).filter(|interval| !interval.is_zero()),
            heartbeat_query: settings.text("heartbeat.action.query").to_owned(),
            skips_failures: choice(settings, "event.processing.failure.handling.mode") != "fail",
        })
    }
}
