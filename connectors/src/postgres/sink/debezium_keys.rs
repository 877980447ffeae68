//! Configuration keys of Debezium's JDBC sink.

use std::collections::BTreeMap;

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Placeholder, Settings, TimeUnit};

use super::confluent_keys::UTC;
use super::options::{
    DeleteHandling, EXACTLY_ONCE, FOLLOW_TRANSACTIONS, FieldFilter, KeyNames, SinkOptions, key_mode,
    write_mode,
};
use super::options::{REPLICA_ROLE, replica_role};
use super::table_name::{TableNames, TopicText};
use super::url;
use crate::change_event::PLACEHOLDER;

const fn text(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
}

const fn flag(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation).or("false")
}

/// The supported keys, and those for which unsupported values must be rejected.
pub(super) const KEYS: &[ConfigKey] = &[
    text("connection.url", "jdbc:postgresql://HOST:PORT/DATABASE, or postgres://…").group("Connection"),
    text("connection.username", "Database user. Defaults to the operating system user.")
        .optional()
        .group("Connection"),
    ConfigKey::new("connection.password", ConfigType::Password, "Password of the database user.")
        .optional()
        .group("Connection"),
    text("insert.mode", "Whether records are written as inserts, upserts or updates.")
        .or("insert")
        .one_of(&["insert", "upsert", "update"])
        .group("Writes"),
    ConfigKey::new("batch.size", ConfigType::Int, "Maximum number of records per transaction.")
        .or("500")
        .at_least(1)
        .group("Writes"),
    flag("delete.enabled", "Whether delete events and tombstones are applied or skipped.").group("Writes"),
    flag("truncate.enabled", "Whether truncate events are applied or skipped.").group("Writes"),
    EXACTLY_ONCE,
    FOLLOW_TRANSACTIONS,
    REPLICA_ROLE,
    PLACEHOLDER,
    text(
        "collection.name.format",
        "Name of the target table. ${topic} is the topic name, ${source.FIELD} a field of the source block.",
    )
    .optional()
    .group("Data Mapping"),
    text("table.name.format", "Deprecated alias of collection.name.format.").optional().group("Data Mapping"),
    text("collection.naming.strategy", "Whether dots in the topic name become _ (default) or are kept.")
        .or(DOTS_TO_UNDERSCORES)
        .one_of(&[DOTS_TO_UNDERSCORES, TOPIC_AS_IS])
        .group("Data Mapping"),
    text("column.naming.strategy", "Only the default is supported: columns are named after fields.")
        .or("io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy")
        .one_of(&["io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy"])
        .group("Data Mapping"),
    text("primary.key.mode", "Where the primary key comes from.")
        .or("none")
        .one_of(&["none", "kafka", "record_key", "record_value"])
        .group("Data Mapping"),
    ConfigKey::new(
        "primary.key.fields",
        ConfigType::List,
        "Primary key columns. Defaults to all fields of the source that primary.key.mode selects.",
    )
    .optional()
    .group("Data Mapping"),
    ConfigKey::new(
        "field.include.list",
        ConfigType::List,
        "Non-key fields to write, as FIELD or TOPIC:FIELD. Defaults to all.",
    )
    .optional()
    .group("Data Mapping"),
    ConfigKey::new(
        "field.exclude.list",
        ConfigType::List,
        "Non-key fields to omit, as FIELD or TOPIC:FIELD.",
    )
    .optional()
    .group("Data Mapping"),
    text("use.time.zone", "Time zone of timestamps. Only UTC is supported.")
        .or("UTC")
        .one_of(UTC)
        .group("Data Mapping"),
    text("database.time_zone", "Deprecated alias of use.time.zone.")
        .or("UTC")
        .one_of(UTC)
        .group("Data Mapping"),
    text("schema.evolution", "Whether missing tables and columns are created.")
        .or("none")
        .one_of(&["none", "basic"])
        .group("DDL Support"),
    flag(
        "quote.identifiers",
        "Whether identifiers keep their case. Otherwise they are folded to lower case.",
    )
    .group("DDL Support"),
];

const DOTS_TO_UNDERSCORES: &str = "io.debezium.sink.naming.DefaultCollectionNamingStrategy";
const TOPIC_AS_IS: &str = "io.debezium.sink.naming.PassthroughCollectionNamingStrategy";

/// Parses the keys into [`SinkOptions`].
pub(super) fn options(settings: &Settings) -> Result<SinkOptions, Vec<ConfigProblem>> {
    let servers = url::servers("connection.username", settings).map_err(|problem| vec![problem])?;
    let connection = servers[0].clone();
    let given = ["collection.name.format", "table.name.format"].map(|key| settings.text(key).trim());
    let tables = TableNames {
        format: given.into_iter().find(|format| !format.is_empty()).unwrap_or("${topic}").to_owned(),
        by_topic: BTreeMap::new(),
        topic: match settings.text("collection.naming.strategy").trim() {
            TOPIC_AS_IS => TopicText::AsIs,
            _ => TopicText::WithoutDots,
        },
        keeps_case: settings.is_set("quote.identifiers"),
        database: connection.get_database().map(str::to_owned),
    };
    let lists = ["field.include.list", "field.exclude.list"].map(|key| settings.list(key).to_vec());
    let fields = match lists {
        [only, without] if only.is_empty() && without.is_empty() => FieldFilter::All,
        [only, without] if without.is_empty() => FieldFilter::Only(only),
        [only, without] if only.is_empty() => FieldFilter::Without(without),
        _ => {
            let message = "set either field.include.list or field.exclude.list, not both";
            return Err(vec![ConfigProblem::new("field.exclude.list", message)]);
        }
    };
    let evolves = settings.text("schema.evolution").trim().eq_ignore_ascii_case("basic");
    let options = SinkOptions {
        connection,
        servers,
        is_preset: false,
        names_after_source: false,
        replica_role: replica_role(settings),
        tls_files: url::tls_files(settings),
        write: write_mode(settings),
        key: key_mode(settings, "primary.key.mode"),
        key_fields: settings.list("primary.key.fields").to_vec(),
        deletes: if settings.is_set("delete.enabled") {
            DeleteHandling::Applied
        } else {
            DeleteHandling::Skipped
        },
        truncates: settings.is_set("truncate.enabled"),
        tables,
        creates_tables: evolves,
        adds_columns: evolves,
        fields,
        text_column: "record_value".to_owned(),
        timestamp_fields: (Vec::new(), TimeUnit::Micros),
        placeholder: Placeholder::new(settings.text(PLACEHOLDER.name)),
        replaces_nulls: Some(false),
        batch_rows: settings.count("batch.size"),
        is_exactly_once: settings.is_set(EXACTLY_ONCE.name),
        follows_transactions: settings.is_set(FOLLOW_TRANSACTIONS.name),
    };
    options.checked(&KeyNames { mode: "primary.key.mode", fields: "primary.key.fields" })
}
