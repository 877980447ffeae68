//! The Postgres source's configuration keys, which follow Debezium's connector.
//! `docs/connectors/postgres-source.md` also lists the Debezium keys that have no effect.

use tidemill_connect_api::ConfigKey;
use tidemill_connect_api::ConfigType::{self, Boolean, Class, Int, List, Long, Password, Short, String};

const fn required(name: &'static str, group: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, String, documentation).group(group)
}

/// A key with its type and default.
const fn key(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    group: &'static str,
    documentation: &'static str,
) -> ConfigKey {
    ConfigKey::new(name, kind, documentation).or(default).group(group)
}

/// A family of keys that share a prefix.
const fn several(name: &'static str, group: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, String, documentation).optional().group(group)
}

const CONNECTION: &str = "Connection";
const REPLICATION: &str = "Replication";
const TABLES: &str = "Tables";
const SNAPSHOT: &str = "Snapshot";
const VALUES: &str = "Values";
const RECORDS: &str = "Records";
const SIGNALS: &str = "Signals";

/// The keys that have an effect.
pub(crate) const KEYS: &[ConfigKey] = &[
    required(
        "database.hostname",
        CONNECTION,
        "Host name or IP address of the server, or the directory of its Unix socket.",
    ),
    key("database.port", Int, "5432", CONNECTION, "The port of the server.").at_least(1),
    required("database.user", CONNECTION, "Database user. Requires the REPLICATION attribute."),
    key("database.password", Password, "", CONNECTION, "The password of the user."),
    required("database.dbname", CONNECTION, "The database to capture."),
    key(
        "database.sslmode",
        String, "prefer",
        CONNECTION,
        "TLS mode, with the same values as libpq's sslmode.",
    )
    .one_of(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"]),
    key(
        "database.sslrootcert",
        String, "",
        CONNECTION,
        "PEM file with the trusted CA certificates.",
    ),
    key("database.sslcert", String, "", CONNECTION, "PEM file with the client certificate."),
    key("database.sslkey", String, "", CONNECTION, "PEM file with the private key of the client certificate."),
    key("plugin.name", String, "pgoutput", REPLICATION, "Logical decoding plugin. pgoutput is always used."),
    key(
        "slot.name",
        String, "debezium",
        REPLICATION,
        "Name of the logical replication slot. It is created if missing.",
    ),
    key(
        "slot.drop.on.stop",
        Boolean, "false",
        REPLICATION,
        "Whether to drop the slot whenever the task stops, which loses changes. For tests only.",
    ),
    key(
        "slot.failover",
        Boolean, "false",
        REPLICATION,
        "Whether to create a failover slot, which is synchronised to standbys. Requires Postgres 17.",
    ),
    key(
        "publication.name",
        String, "dbz_publication",
        REPLICATION,
        "Name of the publication that determines which tables are streamed.",
    ),
    key(
        "publication.autocreate.mode",
        String, "all_tables",
        REPLICATION,
        "Whether a missing publication is created, and for which tables.",
    )
    .one_of(&["all_tables", "filtered", "no_tables", "disabled"]),
    key(
        "publish.via.partition.root",
        Boolean, "false",
        REPLICATION,
        "Whether a newly created publication publishes changes of partitions under their root table.",
    ),
    key(
        "status.update.interval.ms",
        Int, "10000",
        REPLICATION,
        "How often the flushed LSN is confirmed to the server, which lets it remove WAL.",
    )
    .at_least(1),
    key(
        "slot.lag.max.bytes",
        Long, "10737418240",
        REPLICATION,
        "Amount of WAL retained by the slot above which slot.lag.action applies. 0 means no limit.",
    )
    .at_least(0),
    key(
        "slot.lag.action",
        String, "warn",
        REPLICATION,
        "Whether exceeding slot.lag.max.bytes logs a warning or fails the task.",
    )
    .one_of(&["warn", "fail"]),
    key(
        "lsn.flush.mode",
        String, "connector",
        REPLICATION,
        "Accepted for compatibility. With either value, the connector confirms flushed LSNs.",
    )
    .one_of(&["connector", "connector_and_driver"]),
    key("schema.include.list", List, "", TABLES, "Regular expressions for the schemas to capture."),
    key("schema.exclude.list", List, "", TABLES, "Regular expressions for the schemas to exclude."),
    key("table.include.list", List, "", TABLES, "Regular expressions for the tables to capture, as SCHEMA.TABLE."),
    key(
        "table.exclude.list",
        List, "",
        TABLES,
        "Regular expressions for the tables to exclude, as SCHEMA.TABLE.",
    ),
    key(
        "column.include.list",
        List, "",
        TABLES,
        "Regular expressions for the columns to capture, as SCHEMA.TABLE.COLUMN.",
    ),
    key(
        "column.exclude.list",
        List, "",
        TABLES,
        "Regular expressions for the columns to exclude, as SCHEMA.TABLE.COLUMN.",
    ),
    several(
        "column.mask.*",
        TABLES,
        "Regular expressions for string columns to replace with asterisks (with.N.chars) or hashes \
         (hash.ALGORITHM.with.salt.SALT).",
    ),
    several("column.truncate.*", TABLES, "Regular expressions for string columns to truncate (to.N.chars)."),
    key(
        "message.key.columns",
        String, "",
        TABLES,
        "Record key columns that override the primary key: PATTERN:COLUMN,COLUMN;PATTERN:COLUMN.",
    ),
    key(
        "tidemill.drift.action",
        String, "report",
        SNAPSHOT,
        "Whether a table whose rows have changed without change events is reported in the status, or repaired.",
    )
    .one_of(&["report", "repair"]),
    key(
        "snapshot.mode",
        String, "initial",
        SNAPSHOT,
        "When to snapshot existing rows: on the first start (initial), on every start (always), once without \
         streaming (initial_only), on the first start and after lost changes (when_needed), or never (no_data).",
    )
    .one_of(&[
        "initial",
        "always",
        "initial_only",
        "when_needed",
        "no_data",
        "never",
        "configuration_based",
    ]),
    key(
        "snapshot.mode.configuration.based.snapshot.data",
        Boolean, "false",
        SNAPSHOT,
        "With snapshot.mode=configuration_based, whether to snapshot existing rows.",
    ),
    key(
        "snapshot.mode.configuration.based.start.stream",
        Boolean, "false",
        SNAPSHOT,
        "With snapshot.mode=configuration_based, whether to stream changes.",
    ),
    key(
        "snapshot.mode.configuration.based.snapshot.on.data.error",
        Boolean, "false",
        SNAPSHOT,
        "With snapshot.mode=configuration_based, whether to take a snapshot when changes were lost.",
    ),
    key(
        "snapshot.include.collection.list",
        List, "",
        SNAPSHOT,
        "Regular expressions for the tables to snapshot. Defaults to all captured tables.",
    ),
    key("snapshot.fetch.size", Int, "10240", SNAPSHOT, "Maximum rows per snapshot batch.").at_least(1),
    key("snapshot.max.threads", Int, "1", SNAPSHOT, "Number of connections that read the snapshot in parallel.")
        .at_least(1),
    key(
        "snapshot.select.statement.overrides",
        List, "",
        SNAPSHOT,
        "Tables whose snapshot uses a custom SELECT statement.",
    ),
    several(
        "snapshot.select.statement.overrides.*",
        SNAPSHOT,
        "The custom SELECT statement of a table. The key ends with SCHEMA.TABLE.",
    ),
    key("decimal.handling.mode", String, "precise", VALUES, "Representation of numeric and money columns.")
        .one_of(&["precise", "double", "string"]),
    key("money.fraction.digits", Short, "2", VALUES, "Scale of money values in precise mode.")
        .at_least(0),
    key("time.precision.mode", String, "adaptive", VALUES, "Representation of dates, times and timestamps.")
        .one_of(&[
            "adaptive",
            "adaptive_time_microseconds",
            "connect",
            "isostring",
            "microseconds",
            "nanoseconds",
            "structured",
        ]),
    key(
        "interval.handling.mode",
        String, "numeric",
        VALUES,
        "Representation of intervals: microseconds (numeric) or ISO 8601 (string).",
    )
    .one_of(&["numeric", "string"]),
    key("binary.handling.mode", String, "bytes", VALUES, "Representation of bytea columns.").one_of(&[
        "bytes",
        "base64",
        "base64-url-safe",
        "hex",
    ]),
    key("hstore.handling.mode", String, "json", VALUES, "Representation of hstore columns.").one_of(&["json", "map"]),
    key(
        "include.unknown.datatypes",
        Boolean, "false",
        VALUES,
        "Whether columns of unknown types are emitted as bytes. Otherwise they are omitted.",
    ),
    key(
        "column.propagate.source.type",
        List, "",
        VALUES,
        "Regular expressions for columns whose schemas include the source type, as SCHEMA.TABLE.COLUMN.",
    ),
    key(
        "datatype.propagate.source.type",
        List, "",
        VALUES,
        "Regular expressions for types whose columns' schemas include the source type, as SCHEMA.TABLE.TYPE.",
    ),
    key("converters", List, "", VALUES, "Not supported: custom Java converters are rejected."),
    key(
        "unavailable.value.placeholder",
        String, "__debezium_unavailable_value",
        VALUES,
        "Placeholder for an unchanged TOASTed column, which Postgres omits from the change event.",
    ),
    key(
        "replica.identity.autoset.values",
        List, "",
        VALUES,
        "Entries such as public.*:FULL; the task sets that replica identity on the captured tables that \
         match.",
    ),
    key("post.processors", List, "", VALUES, "Name of a ReselectColumnsPostProcessor, which queries unchanged TOAST values."),
    several("post.processors.*", VALUES, "Settings of the post processor, as post.processors.NAME.KEY."),
    several("reselector.*", VALUES, "Debezium 2 form of those settings, for a post processor named reselector."),
    required("topic.prefix", RECORDS, "Logical name of the database, used in topic names and the source block."),
    key("topic.delimiter", String, ".", RECORDS, "Separator between the parts of a topic name."),
    key(
        "topic.naming.strategy",
        Class, "io.debezium.schema.SchemaTopicNamingStrategy",
        RECORDS,
        "Only the default is supported: topics are named PREFIX.SCHEMA.TABLE.",
    )
    .one_of(&["io.debezium.schema.SchemaTopicNamingStrategy"]),
    key(
        "schema.name.adjustment.mode",
        String, "none",
        RECORDS,
        "Whether schema names are adjusted to be valid in Avro.",
    )
    .one_of(&["none", "avro"]),
    key(
        "field.name.adjustment.mode",
        String, "none",
        RECORDS,
        "Whether field names are adjusted to be valid in Avro.",
    )
    .one_of(&["none", "avro"]),
    key(
        "topic.transaction",
        String, "transaction",
        RECORDS,
        "Name of the transaction metadata topic, appended to topic.prefix.",
    ),
    key(
        "topic.heartbeat.prefix",
        String, "__debezium-heartbeat",
        RECORDS,
        "Prefix of the heartbeat topic's name.",
    ),
    key(
        "tombstones.on.delete",
        Boolean, "true",
        RECORDS,
        "Whether a delete event is followed by a tombstone.",
    ),
    key("skipped.operations", List, "t", RECORDS, "Operations to skip: c (insert), u (update), d (delete), t (truncate), or none."),
    key(
        "skip.messages.without.change",
        Boolean, "false",
        RECORDS,
        "Whether to skip updates that change no captured column. Requires REPLICA IDENTITY FULL.",
    ),
    key(
        "provide.transaction.metadata",
        Boolean, "false",
        RECORDS,
        "Whether to emit BEGIN and END records and add transaction metadata to change events.",
    ),
    key(
        "message.prefix.include.list",
        List, "",
        RECORDS,
        "Regular expressions for the prefixes of logical decoding messages to capture.",
    ),
    key(
        "message.prefix.exclude.list",
        List, "",
        RECORDS,
        "Regular expressions for the prefixes of logical decoding messages to exclude.",
    ),
    key("heartbeat.interval.ms", Int, "0", RECORDS, "Interval between heartbeat records. 0 disables them.")
        .at_least(0),
    key("heartbeat.action.query", String, "", RECORDS, "SQL that runs with each heartbeat."),
    key(
        "event.processing.failure.handling.mode",
        String, "fail",
        RECORDS,
        "Whether a change that cannot be converted to a record fails the task or is skipped.",
    )
    .one_of(&["fail", "warn", "skip"]),
    key(
        "event.converting.failure.handling.mode",
        String, "warn",
        RECORDS,
        "Whether a column value that cannot be converted fails the task or becomes null.",
    )
    .one_of(&["fail", "warn", "skip"]),
    key(
        "max.batch.size",
        Int, "2048",
        RECORDS,
        "Target number of records per batch. A batch is extended to the end of its last transaction.",
    )
    .at_least(1),
    key(
        "max.queue.size",
        Int, "8192",
        RECORDS,
        "Maximum number of buffered changes. Larger transactions are emitted in parts.",
    )
    .at_least(1),
    key(
        "signal.data.collection",
        String, "",
        SIGNALS,
        "The signal table, as SCHEMA.TABLE. Inserts into it trigger snapshots.",
    ),
    key(
        "incremental.snapshot.chunk.size",
        Int, "1024",
        SIGNALS,
        "Maximum number of rows per incremental snapshot chunk.",
    )
    .at_least(1),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::config::ignored_keys::ignored;

    #[test]
    fn every_key_is_in_the_documentation() {
        let documentation = include_str!("../../../../../docs/connectors/postgres-source.md");
        let section = documentation.split("\n## Keys\n").nth(1).unwrap();
        let section = section.split("\n## ").next().unwrap();
        let keys = KEYS.iter().map(|key| key.name).chain(ignored());
        let missing: Vec<&str> = keys.filter(|key| !section.contains(&format!("`{key}`"))).collect();
        assert_eq!(missing, [""; 0]);
    }
}
