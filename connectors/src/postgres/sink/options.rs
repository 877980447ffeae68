//! The sink's parsed configuration, independent of whether Confluent's or Debezium's keys were used.

use sqlx::postgres::PgConnectOptions;
use tidemill_connect_api::TargetKind;
use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Placeholder, Settings, TimeUnit};

use super::table_name::TableNames;
use crate::postgres::connection::TlsFiles;
use crate::postgres::hosts;

/// How rows are written: `insert.mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteMode {
    Insert,
    Upsert,
    Update,
}

/// Where the primary key comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyMode {
    None,
    /// Topic, partition and offset.
    Kafka,
    RecordKey,
    RecordValue,
}

/// How tombstones and delete events are handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeleteHandling {
    Applied,
    Skipped,
    /// They are errors, as with Confluent's sink.
    Refused,
}

/// `tidemill.replica.role`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplicaRole {
    Never,
    IfPermitted,
    Always,
}

/// Selects non-key fields, by `FIELD` or `TOPIC:FIELD`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FieldFilter {
    All,
    Only(Vec<String>),
    Without(Vec<String>),
}

impl FieldFilter {
    /// Returns whether a field is written.
    pub(super) fn keeps(&self, topic: &str, field: &str) -> bool {
        let is_named = |entry: &String| match entry.split_once(':') {
            Some((of, name)) => of.trim() == topic && name.trim() == field,
            None => entry == field,
        };
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(is_named),
            Self::Without(names) => !names.iter().any(is_named),
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct SinkOptions {
    pub(super) connection: PgConnectOptions,
    /// All servers of the URL, of which [`on_primary`](Self::on_primary) selects one.
    pub(super) servers: Vec<PgConnectOptions>,
    /// Whether this is `tidemill.PostgresSink`.
    pub(super) is_preset: bool,
    /// Whether a table is named after the source table of its events, and not by `tables`.
    pub(super) names_after_source: bool,
    pub(super) replica_role: ReplicaRole,
    pub(super) tls_files: TlsFiles,
    pub(super) write: WriteMode,
    pub(super) key: KeyMode,
    /// The primary key fields. Empty means all fields of the source that `key` selects.
    pub(super) key_fields: Vec<String>,
    pub(super) deletes: DeleteHandling,
    pub(super) truncates: bool,
    pub(super) tables: TableNames,
    pub(super) creates_tables: bool,
    pub(super) adds_columns: bool,
    pub(super) fields: FieldFilter,
    /// The column for record values that are plain strings.
    pub(super) text_column: String,
    /// Integer fields that hold epoch timestamps, and their unit.
    pub(super) timestamp_fields: (Vec<String>, TimeUnit),
    pub(super) placeholder: Placeholder,
    /// `None` replaces them except in the rows of captured tables.
    pub(super) replaces_nulls: Option<bool>,
    pub(super) batch_rows: usize,
    pub(super) is_exactly_once: bool,
    pub(super) follows_transactions: bool,
}

/// A dialect's names for the primary key settings, used in error messages.
pub(super) struct KeyNames {
    pub(super) mode: &'static str,
    pub(super) fields: &'static str,
}

pub(super) const REPLICA_ROLE: ConfigKey = ConfigKey::new(
    "tidemill.replica.role",
    ConfigType::String,
    "Whether rows are written with session_replication_role=replica, which skips foreign keys and triggers.",
)
.or("false")
.one_of(&["false", "if_permitted", "true"])
.group("Writes");

/// Reads [`REPLICA_ROLE`].
pub(super) fn replica_role(settings: &Settings) -> ReplicaRole {
    match settings.text(REPLICA_ROLE.name).trim().to_ascii_lowercase().as_str() {
        "true" => ReplicaRole::Always,
        "if_permitted" => ReplicaRole::IfPermitted,
        _ => ReplicaRole::Never,
    }
}
pub(super) const EXACTLY_ONCE: ConfigKey = ConfigKey::new(
    "tidemill.exactly.once",
    ConfigType::Boolean,
    "Whether to store offsets in the table __connect_offsets, in the same transaction as the rows.",
)
.or("true")
.group("Writes");
pub(super) const FOLLOW_TRANSACTIONS: ConfigKey = ConfigKey::new(
    "tidemill.follow.transactions",
    ConfigType::Boolean,
    "Whether to commit only at the transaction boundaries of a Postgres source or a materialized view. It applies with tasks.max=1.",
)
.or("true")
.group("Writes");

/// Default column names for topic, partition and offset.
pub(super) const COORDINATES: [&str; 3] = ["__connect_topic", "__connect_partition", "__connect_offset"];

/// Reads `insert.mode`.
pub(super) fn write_mode(settings: &Settings) -> WriteMode {
    match settings.text("insert.mode").trim().to_ascii_lowercase().as_str() {
        "upsert" => WriteMode::Upsert,
        "update" => WriteMode::Update,
        _ => WriteMode::Insert,
    }
}

/// Reads where the primary key comes from.
pub(super) fn key_mode(settings: &Settings, key: &str) -> KeyMode {
    match settings.text(key).trim().to_ascii_lowercase().as_str() {
        "kafka" => KeyMode::Kafka,
        "record_key" => KeyMode::RecordKey,
        "record_value" => KeyMode::RecordValue,
        _ => KeyMode::None,
    }
}

impl SinkOptions {
    /// Returns what the sink makes of its records.
    pub(super) fn kind(&self) -> TargetKind {
        match (self.write, self.deletes) {
            _ if matches!(self.key, KeyMode::None | KeyMode::Kafka) => TargetKind::Stream,
            (WriteMode::Insert, _) => TargetKind::Stream,
            (_, DeleteHandling::Applied) => TargetKind::Table,
            _ => TargetKind::Rows,
        }
    }

    /// Returns whether the tables take their columns and keys from the records, and are emptied if those have no key.
    pub(super) fn follows_source(&self) -> bool {
        self.is_preset && self.key == KeyMode::RecordKey && self.key_fields.is_empty()
    }

    /// Selects the server that is the primary now.
    pub(super) async fn on_primary(mut self) -> Self {
        self.connection = self.servers[hosts::primary(&self.servers, &self.tls_files).await].clone();
        self
    }

    /// Applies the default columns of `pk.mode=kafka` and rejects conflicting settings.
    pub(super) fn checked(mut self, names: &KeyNames) -> Result<Self, Vec<ConfigProblem>> {
        let KeyNames { mode, fields } = names;
        let mut problems = Vec::new();
        if self.write != WriteMode::Insert && self.key == KeyMode::None {
            let message = format!(
                "insert.mode=upsert and update require a primary key: set {mode}=record_key, or record_value \
                 with {fields}"
            );
            problems.push(ConfigProblem::new(mode, message));
        }
        if self.deletes == DeleteHandling::Applied && self.key != KeyMode::RecordKey {
            let message =
                format!("delete.enabled=true needs {mode}=record_key, because a tombstone has only a key");
            problems.push(ConfigProblem::new("delete.enabled", message));
        }
        if self.key == KeyMode::Kafka {
            if self.key_fields.is_empty() {
                self.key_fields = COORDINATES.map(str::to_owned).to_vec();
            }
            if self.key_fields.len() != COORDINATES.len() {
                let message = format!(
                    "{mode}=kafka needs three columns (topic, partition, offset), or none to use the defaults"
                );
                problems.push(ConfigProblem::new(fields, message));
            }
        }
        if problems.is_empty() { Ok(self) } else { Err(problems) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_chosen_for_all_topics_or_for_one() {
        let names = vec!["id".to_owned(), "orders:note".to_owned()];
        let only = FieldFilter::Only(names.clone());
        assert_eq!(
            [only.keeps("a", "id"), only.keeps("orders", "note"), only.keeps("a", "note")],
            [true, true, false]
        );
        let without = FieldFilter::Without(names);
        assert_eq!(
            [without.keeps("a", "id"), without.keeps("orders", "note"), without.keeps("a", "note")],
            [false, false, true]
        );
    }
}
