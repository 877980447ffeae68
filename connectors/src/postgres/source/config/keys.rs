//! The keys of the source: those of Debezium's connector that have an effect. The others: `docs/compatibility.md`.

use tidemill_connect_api::ConfigKey;
use tidemill_connect_api::ConfigType::{self, Boolean, Class, Int, List, Long, Password, Short, String};

const fn required(name: &'static str, group: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, String, documentation).group(group)
}

/// A key with its type and default.
const fn key(
    name: &'static str,
    (kind, default): (ConfigType, &'static str),
    group: &'static str,
    documentation: &'static str,
) -> ConfigKey {
    ConfigKey::new(name, kind, documentation).or(default).group(group)
}

/// Keys whose names have parts of their own.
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

/// See the module.
pub(crate) const KEYS: &[ConfigKey] = &[
    required(
        "database.hostname",
        CONNECTION,
        "The name or address of the server, or the folder of its socket.",
    ),
    key("database.port", (Int, "5432"), CONNECTION, "The port of the server.").at_least(1),
    required("database.user", CONNECTION, "Who connects; needs the attribute REPLICATION."),
    key("database.password", (Password, ""), CONNECTION, "The password of the user."),
    required("database.dbname", CONNECTION, "The database whose changes are read."),
    key(
        "database.sslmode",
        (String, "prefer"),
        CONNECTION,
        "Whether connections are encrypted and what is verified, as in libpq.",
    )
    .one_of(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"]),
    key(
        "database.sslrootcert",
        (String, ""),
        CONNECTION,
        "A file with the certificates that are trusted, in PEM.",
    ),
    key("database.sslcert", (String, ""), CONNECTION, "A file with the certificate of the user, in PEM."),
    key("database.sslkey", (String, ""), CONNECTION, "A file with the key of that certificate, in PEM."),
    key("plugin.name", (String, "pgoutput"), REPLICATION, "The output plugin; pgoutput is used whatever the value."),
    key(
        "slot.name",
        (String, "debezium"),
        REPLICATION,
        "The replication slot, for which the server keeps changes.",
    ),
    key(
        "slot.drop.on.stop",
        (Boolean, "false"),
        REPLICATION,
        "Whether each stop drops the slot, and so loses changes. For tests.",
    ),
    key(
        "slot.failover",
        (Boolean, "false"),
        REPLICATION,
        "Whether the server copies the slot to its standbys, from Postgres 17 on.",
    ),
    key(
        "publication.name",
        (String, "dbz_publication"),
        REPLICATION,
        "The publication that says which tables send changes.",
    ),
    key(
        "publication.autocreate.mode",
        (String, "all_tables"),
        REPLICATION,
        "For which tables a missing publication is made, if at all.",
    )
    .one_of(&["all_tables", "filtered", "no_tables", "disabled"]),
    key(
        "publish.via.partition.root",
        (Boolean, "false"),
        REPLICATION,
        "Whether changes of partitions are those of their table, if a publication is made.",
    ),
    key(
        "status.update.interval.ms",
        (Int, "10000"),
        REPLICATION,
        "How often the server is told what it need not keep any more.",
    )
    .at_least(1),
    key(
        "slot.lag.max.bytes",
        (Long, "10737418240"),
        REPLICATION,
        "How much of its log the server may keep for the slot before something is done about it; 0 for any amount.",
    )
    .at_least(0),
    key(
        "slot.lag.action",
        (String, "warn"),
        REPLICATION,
        "What is done about a server that keeps more: a warning in the log, or the task fails.",
    )
    .one_of(&["warn", "fail"]),
    key(
        "lsn.flush.mode",
        (String, "connector"),
        REPLICATION,
        "Who tells the server what it need not keep any more: the connector.",
    )
    .one_of(&["connector", "connector_and_driver"]),
    key("schema.include.list", (List, ""), TABLES, "Patterns for the schemas that are read."),
    key("schema.exclude.list", (List, ""), TABLES, "Patterns for the schemas that are not read."),
    key("table.include.list", (List, ""), TABLES, "Patterns for the tables that are read, as SCHEMA.TABLE."),
    key(
        "table.exclude.list",
        (List, ""),
        TABLES,
        "Patterns for the tables that are not read, as SCHEMA.TABLE.",
    ),
    key(
        "column.include.list",
        (List, ""),
        TABLES,
        "Patterns for the columns that are read, as SCHEMA.TABLE.COLUMN.",
    ),
    key(
        "column.exclude.list",
        (List, ""),
        TABLES,
        "Patterns for the columns that are not read, as SCHEMA.TABLE.COLUMN.",
    ),
    several(
        "column.mask.*",
        TABLES,
        "Patterns for the columns whose texts become asterisks (with.N.chars) or hashes (hash.ALGORITHM.with.salt.SALT).",
    ),
    several("column.truncate.*", TABLES, "Patterns for the columns whose texts are cut (to.N.chars)."),
    key(
        "message.key.columns",
        (String, ""),
        TABLES,
        "Keys other than the primary ones: PATTERN:COLUMN,COLUMN;PATTERN:COLUMN.",
    ),
    key(
        "snapshot.mode",
        (String, "initial"),
        SNAPSHOT,
        "When existing rows are read: always, never (no_data), or as its other values say.",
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
        (Boolean, "false"),
        SNAPSHOT,
        "Whether existing rows are read, if the mode is configuration_based.",
    ),
    key(
        "snapshot.mode.configuration.based.start.stream",
        (Boolean, "false"),
        SNAPSHOT,
        "Whether changes are read, if the mode is configuration_based.",
    ),
    key(
        "snapshot.mode.configuration.based.snapshot.on.data.error",
        (Boolean, "false"),
        SNAPSHOT,
        "Whether existing rows are read when changes are missing, if the mode is configuration_based.",
    ),
    key(
        "snapshot.include.collection.list",
        (List, ""),
        SNAPSHOT,
        "Patterns for the tables whose existing rows are read.",
    ),
    key("snapshot.fetch.size", (Int, "10240"), SNAPSHOT, "How many rows are read at a time.").at_least(1),
    key("snapshot.max.threads", (Int, "1"), SNAPSHOT, "How many connections read rows at the same time.")
        .at_least(1),
    key(
        "snapshot.select.statement.overrides",
        (List, ""),
        SNAPSHOT,
        "Tables whose rows come from SELECT statements.",
    ),
    several(
        "snapshot.select.statement.overrides.*",
        SNAPSHOT,
        "The statement of such a table, by SCHEMA.TABLE.",
    ),
    key("decimal.handling.mode", (String, "precise"), VALUES, "What numeric and money become.")
        .one_of(&["precise", "double", "string"]),
    key("money.fraction.digits", (Short, "2"), VALUES, "How many digits money has behind the point.")
        .at_least(0),
    key("time.precision.mode", (String, "adaptive"), VALUES, "What dates and times without a zone become.")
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
        (String, "numeric"),
        VALUES,
        "What intervals become: microseconds or a text.",
    )
    .one_of(&["numeric", "string"]),
    key("binary.handling.mode", (String, "bytes"), VALUES, "What bytea becomes.").one_of(&[
        "bytes",
        "base64",
        "base64-url-safe",
        "hex",
    ]),
    key("hstore.handling.mode", (String, "json"), VALUES, "What hstore becomes.").one_of(&["json", "map"]),
    key(
        "include.unknown.datatypes",
        (Boolean, "false"),
        VALUES,
        "Whether columns of unknown types are there, as bytes.",
    ),
    key(
        "column.propagate.source.type",
        (List, ""),
        VALUES,
        "Patterns for the columns whose schemas say their types, as SCHEMA.TABLE.COLUMN.",
    ),
    key(
        "datatype.propagate.source.type",
        (List, ""),
        VALUES,
        "Patterns for the types of such columns, as SCHEMA.TABLE.TYPE.",
    ),
    key("converters", (List, ""), VALUES, "Converters in Java: there are none."),
    key(
        "unavailable.value.placeholder",
        (String, "__debezium_unavailable_value"),
        VALUES,
        "What stands for a long value that did not change and was not sent.",
    ),
    key(
        "replica.identity.autoset.values",
        (List, ""),
        VALUES,
        "Entries such as public.*:FULL; the task sets that replica identity on the captured tables that match.",
    ),
    key("post.processors", (List, ""), VALUES, "The name of a ReselectColumnsPostProcessor, which queries unchanged long values."),
    several("post.processors.*", VALUES, "The keys of that post processor, after its name."),
    several("reselector.*", VALUES, "The same keys in the form of Debezium 2, if its name is reselector."),
    required("topic.prefix", RECORDS, "Names the database in topics and records."),
    key("topic.delimiter", (String, "."), RECORDS, "What stands between the parts of a topic's name."),
    key(
        "topic.naming.strategy",
        (Class, "io.debezium.schema.SchemaTopicNamingStrategy"),
        RECORDS,
        "How topics are named: PREFIX.SCHEMA.TABLE.",
    )
    .one_of(&["io.debezium.schema.SchemaTopicNamingStrategy"]),
    key(
        "schema.name.adjustment.mode",
        (String, "none"),
        RECORDS,
        "Whether names of schemas have only the letters of Avro.",
    )
    .one_of(&["none", "avro"]),
    key(
        "field.name.adjustment.mode",
        (String, "none"),
        RECORDS,
        "Whether names of fields have only the letters of Avro.",
    )
    .one_of(&["none", "avro"]),
    key(
        "topic.transaction",
        (String, "transaction"),
        RECORDS,
        "The topic for transactions, behind the prefix.",
    ),
    key(
        "topic.heartbeat.prefix",
        (String, "__debezium-heartbeat"),
        RECORDS,
        "What the topic for heartbeats begins with.",
    ),
    key(
        "tombstones.on.delete",
        (Boolean, "true"),
        RECORDS,
        "Whether a delete is followed by a record without a value.",
    ),
    key("skipped.operations", (List, "t"), RECORDS, "The changes that are left out: c, u, d, t, or none."),
    key(
        "skip.messages.without.change",
        (Boolean, "false"),
        RECORDS,
        "Whether updates without an effect are left out; needs REPLICA IDENTITY FULL.",
    ),
    key(
        "provide.transaction.metadata",
        (Boolean, "false"),
        RECORDS,
        "Whether records name their transaction, which has records of its own.",
    ),
    key(
        "message.prefix.include.list",
        (List, ""),
        RECORDS,
        "Patterns for the prefixes of logical messages that are read.",
    ),
    key(
        "message.prefix.exclude.list",
        (List, ""),
        RECORDS,
        "Patterns for the prefixes of logical messages that are not read.",
    ),
    key("heartbeat.interval.ms", (Int, "0"), RECORDS, "How often a heartbeat is sent; 0 for never.")
        .at_least(0),
    key("heartbeat.action.query", (String, ""), RECORDS, "SQL that runs with each heartbeat."),
    key(
        "event.processing.failure.handling.mode",
        (String, "fail"),
        RECORDS,
        "Whether a change that has no record ends the task or is left out.",
    )
    .one_of(&["fail", "warn", "skip"]),
    key(
        "event.converting.failure.handling.mode",
        (String, "warn"),
        RECORDS,
        "Whether a value that its type in records has not ends the task or is a null.",
    )
    .one_of(&["fail", "warn", "skip"]),
    key(
        "max.batch.size",
        (Int, "2048"),
        RECORDS,
        "How many records are read at a time, if no transaction has more.",
    )
    .at_least(1),
    key(
        "max.queue.size",
        (Int, "8192"),
        RECORDS,
        "How many changes wait, and how many records of a transaction until its end.",
    )
    .at_least(1),
    key(
        "signal.data.collection",
        (String, ""),
        SIGNALS,
        "The table with the rows that ask for snapshots, as SCHEMA.TABLE.",
    ),
    key(
        "incremental.snapshot.chunk.size",
        (Int, "1024"),
        SIGNALS,
        "How many rows are read at a time between the changes.",
    )
    .at_least(1),
];

/// Keys of Debezium's connector that are accepted and have no effect: what they steer is not there, or is always so.
pub(crate) fn ignored() -> impl Iterator<Item = &'static str> {
    const NAMES: &str = "custom.metric.tags database.connection.factory.class \
        database.initial.statements database.query.timeout.ms database.sslfactory database.sslpassword \
        database.tcpKeepAlive errors.max.retries \
        extended.headers.enabled flush.lsn.source guardrail.collections.limit.action \
        guardrail.collections.max \
        incremental.snapshot.watermarking.strategy legacy.snapshot.max.threads lsn.flush.timeout.action \
        lsn.flush.timeout.ms max.queue.size.in.bytes notification.enabled.channels \
        offset.mismatch.strategy poll.dispatch.interval.ms poll.interval.ms read.only \
        retriable.restart.connector.wait.ms schema.refresh.mode \
        signal.enabled.channels slot.max.retries slot.retry.delay.ms slot.stream.params \
        snapshot.delay.ms snapshot.isolation.mode snapshot.lock.timeout.ms snapshot.locking.mode \
        snapshot.mode.configuration.based.snapshot.on.schema.error \
        snapshot.mode.configuration.based.snapshot.schema snapshot.query.mode \
        statistics.metrics.enabled streaming.delay.ms \
        topic.cache.size topic.heartbeat.name xmin.fetch.interval.ms";
    NAMES.split(' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_is_in_the_documentation() {
        let documentation = include_str!("../../../../../docs/compatibility.md");
        let section = documentation.split("## Postgres source").nth(1).unwrap();
        let section = section.split("\n## ").next().unwrap();
        let keys = KEYS.iter().map(|key| key.name).chain(ignored());
        let missing: Vec<&str> = keys.filter(|key| !section.contains(&format!("`{key}`"))).collect();
        assert_eq!(missing, [""; 0]);
    }
}
