//! Configuration keys of Confluent's JDBC sink and of Aiven's fork of it.

use std::collections::BTreeMap;

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Placeholder, Settings, TimeUnit};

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
    ConfigKey::new(name, ConfigType::Boolean, documentation)
}

const fn list(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::List, documentation).optional()
}

/// The supported keys, and those for which unsupported values must be rejected.
pub(super) const KEYS: &[ConfigKey] = &[
    text("connection.url", "jdbc:postgresql://HOST:PORT/DATABASE, or postgres://…").group("Connection"),
    text("connection.user", "Database user. Defaults to the operating system user.")
        .optional()
        .group("Connection"),
    ConfigKey::new("connection.password", ConfigType::Password, "Password of the database user.")
        .optional()
        .group("Connection"),
    text("dialect.name", "SQL dialect. Only PostgreSQL is supported.")
        .or("PostgreSqlDatabaseDialect")
        .one_of(&["PostgreSqlDatabaseDialect", ""])
        .group("Connection"),
    text("insert.mode", "Whether records are written as inserts, upserts or updates.")
        .or("insert")
        .one_of(&["insert", "upsert", "update"])
        .group("Writes"),
    ConfigKey::new("batch.size", ConfigType::Int, "Maximum number of records per transaction.")
        .or("3000")
        .at_least(1)
        .group("Writes"),
    flag("delete.enabled", "Whether a tombstone deletes the row with its key.").or("false").group("Writes"),
    EXACTLY_ONCE,
    FOLLOW_TRANSACTIONS,
 REPLICA_ROLE,
    PLACEHOLDER,
    text("table.name.format", "Name of the target table. ${topic} is replaced by the topic name.")
        .or("${topic}")
        .group("Data Mapping"),
    flag(
        "table.name.normalize",
        "Whether characters other than letters, digits and _ become _ in table names.",
    )
    .or("false")
    .group("Data Mapping"),
    list("topics.to.tables.mapping", "Target table per topic, as TOPIC:TABLE.").group("Data Mapping"),
    text("pk.mode", "Where the primary key comes from.")
        .or("none")
        .one_of(&["none", "kafka", "record_key", "record_value"])
        .group("Data Mapping"),
    list("pk.fields", "Primary key columns. Defaults to all fields of the source that pk.mode selects.")
        .group("Data Mapping"),
    list("fields.whitelist", "Non-key fields of the value to write. Defaults to all.").group("Data Mapping"),
    text(
        "replace.null.with.default",
        "Whether null is replaced by the field's schema default. By default it is, except in the rows of captured tables.",
    )
    .optional()
    .one_of(&["true", "false"])
        .group("Data Mapping"),
    text("string.output.value.column.name", "Column that receives record values that are plain strings.")
        .or("record_value")
        .group("Data Mapping"),
    list("timestamp.fields.list", "Integer fields to write as timestamps.").group("Data Mapping"),
    text("timestamp.precision.mode", "Unit of the epoch timestamps in timestamp.fields.list.")
        .or("microseconds")
        .one_of(&["microseconds", "nanoseconds"])
        .group("Data Mapping"),
    text("db.timezone", "Time zone of timestamps. Only UTC is supported.")
        .or("UTC")
        .one_of(UTC)
        .group("Data Mapping"),
    text("date.timezone", "Time zone of dates. Only UTC is supported.")
        .or("DB_TIMEZONE")
        .one_of(&["DB_TIMEZONE", "UTC"])
        .group("Data Mapping"),
    flag("auto.create", "Whether missing tables are created.").or("false").group("DDL Support"),
    flag("auto.evolve", "Whether missing columns are added.").or("false").group("DDL Support"),
    text(
        "quote.sql.identifiers",
        "Whether identifiers keep their case. Otherwise they are folded to lower case, like unquoted SQL.",
    )
    .or("always")
    .one_of(&["always", "never"])
    .group("DDL Support"),
    flag("sql.quote.identifiers", "Aiven's name for quote.sql.identifiers.").or("true").group("DDL Support"),
    text("jdbc.credentials.provider.class", "Only the default is supported: Java classes cannot be loaded.")
        .optional()
        .one_of(&["io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider"])
        .group("Connection"),
];

/// Names of UTC, the only supported time zone.
pub(super) const UTC: &[&str] = &["UTC", "GMT", "Z", "Etc/UTC"];

/// Parses the keys into [`SinkOptions`].
pub(super) fn options(settings: &Settings) -> Result<SinkOptions, Vec<ConfigProblem>> {
    let servers = url::servers("connection.user", settings).map_err(|problem| vec![problem])?;
    let connection = servers[0].clone();
    let keeps_case = settings.text("quote.sql.identifiers").trim().eq_ignore_ascii_case("always")
        && settings.is_set("sql.quote.identifiers");
    let tables = TableNames {
        format: settings.text("table.name.format").trim().to_owned(),
        by_topic: tables_by_topic(settings).map_err(|problem| vec![problem])?,
        topic: if settings.is_set("table.name.normalize") { TopicText::Normal } else { TopicText::AsIs },
        keeps_case,
        database: connection.get_database().map(str::to_owned),
    };
    let list = |key: &str| settings.list(key).to_vec();
    let timestamps = match settings.text("timestamp.precision.mode").trim().to_ascii_lowercase().as_str() {
        "nanoseconds" => TimeUnit::Nanos,
        _ => TimeUnit::Micros,
    };
    let fields = list("fields.whitelist");
    let options = SinkOptions {
        connection,
        servers,
        is_preset: false,
        names_after_source: false,
        replica_role: replica_role(settings),
        tls_files: url::tls_files(settings),
        write: write_mode(settings),
        key: key_mode(settings, "pk.mode"),
        key_fields: list("pk.fields"),
        deletes: if settings.is_set("delete.enabled") {
            DeleteHandling::Applied
        } else {
            DeleteHandling::Refused
        },
        truncates: false,
        tables,
        creates_tables: settings.is_set("auto.create"),
        adds_columns: settings.is_set("auto.evolve"),
        fields: if fields.is_empty() { FieldFilter::All } else { FieldFilter::Only(fields) },
        text_column: settings.text("string.output.value.column.name").trim().to_owned(),
        timestamp_fields: (list("timestamp.fields.list"), timestamps),
        placeholder: Placeholder::new(settings.text(PLACEHOLDER.name)),
        replaces_nulls: settings.text("replace.null.with.default").trim().to_ascii_lowercase().parse().ok(),
        batch_rows: settings.count("batch.size"),
        is_exactly_once: settings.is_set(EXACTLY_ONCE.name),
        follows_transactions: settings.is_set(FOLLOW_TRANSACTIONS.name),
    };
    options.checked(&KeyNames { mode: "pk.mode", fields: "pk.fields" })
}

fn tables_by_topic(settings: &Settings) -> Result<BTreeMap<String, String>, ConfigProblem> {
    const KEY: &str = "topics.to.tables.mapping";
    let entry = |entry: &String| match entry.split_once(':') {
        Some((topic, table)) if !topic.trim().is_empty() && !table.trim().is_empty() => {
            Ok((topic.trim().to_owned(), table.trim().to_owned()))
        }
        _ => Err(ConfigProblem::new(KEY, format!("{entry} is not of the form TOPIC:TABLE"))),
    };
    settings.list(KEY).iter().map(entry).collect()
}
