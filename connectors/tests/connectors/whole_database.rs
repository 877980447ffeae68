//! Fixture: the presets copy the database `postgres` to the database `copy`.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use crate::configs::with;
use crate::postgres_server::PostgresServer;
use crate::postgres_source::Source;

pub(crate) struct DatabaseCopy(pub(crate) Source);

impl DatabaseCopy {
    /// Runs `sql` in the source and `target_sql` in the copy, and starts both connectors with the keys in `more`.
    pub(crate) fn start(sql: &str, target_sql: &str, more: &Json) -> Self {
        Self::start_on(Source::start(sql), target_sql, more)
    }

    /// Like [`Self::start`], with a database and a worker that have no connector yet.
    pub(crate) fn start_on(source: Source, target_sql: &str, more: &Json) -> Self {
        Self::start_with_keys(source, target_sql, more.clone(), more.clone())
    }

    /// Like [`Self::start_on`], with further keys for each connector.
    pub(crate) fn start_with_keys(
        source: Source,
        target_sql: &str,
        source_keys: Json,
        sink_keys: Json,
    ) -> Self {
        source.server.query("CREATE DATABASE copy");
        source.server.psql_in("copy", target_sql).unwrap();
        let url =
            |database: &str| format!("postgres://postgres@127.0.0.1:{}/{database}", source.server.port());
        let config = json!({
            "connector.class": "tidemill.PostgresSource", "url": url("postgres"), "status.update.interval.ms": "200",
        });
        source.connect.create("db", &with(config, source_keys));
        let sink = json!({ "connector.class": "tidemill.PostgresSink", "url": url("copy"), "topics.regex": "db\\..*" });
        source.connect.create("copy", &with(sink, sink_keys));
        Self(source)
    }

    /// Creates another preset sink for the database `copy`.
    pub(crate) fn create_sink(&self, name: &str, mut keys: Json) {
        let connect = &self.0.connect;
        keys["connector.class"] = "tidemill.PostgresSink".into();
        keys["url"] = connect.get("/connectors/copy/config")["url"].clone();
        connect.create(name, &keys);
    }

    /// Creates a sink of Debezium's class that mirrors the table `t` to the table `name` of the database `copy`.
    pub(crate) fn create_java_sink(&self, name: &str, more: &Json) {
        let connect = &self.0.connect;
        let sink = json!({
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
            "connection.url": connect.get("/connectors/copy/config")["url"],
            "topics": "db.public.t", "collection.name.format": name,
            "key.converter": "JsonConverter", "value.converter": "JsonConverter", "schema.evolution": "basic",
            "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true",
        });
        connect.create(name, &with(sink, more.clone()));
    }

    /// Waits until a query in the database `copy` has this output.
    pub(crate) fn wait_for_rows(&self, query: &str, expected: &str) {
        eventually(|| match self.0.server.psql_in("copy", query)? {
            rows if rows == expected => Ok(()),
            rows => Err(rows),
        });
    }

    /// Returns the rows of the first of some tables whose copy differs from the source. A dropped table must be empty.
    pub(crate) fn differences(&self, tables: &[&str]) -> Result<(), String> {
        tables.iter().find_map(|table| difference(&self.0.server, table)).map_or(Ok(()), Err)
    }

    /// Asserts that `verify` finds no difference for either connector.
    pub(crate) fn assert_verified(&self) {
        for name in ["db", "copy"] {
            for (table, result) in self.0.connect.verify(name, false) {
                assert_eq!(result["differing"], 0, "{name}, {table}: {result}");
            }
        }
    }

    /// Waits until some tables are equal, and neither connector reports anything.
    pub(crate) fn wait_until_equal(&self, tables: &[&str]) {
        // The timeout applies to each table, so that it does not limit their number on a busy machine.
        tables.iter().for_each(|table| self.wait_until_all_equal(&[table], false));
        self.wait_until_all_equal(tables, true);
    }

    fn wait_until_all_equal(&self, tables: &[&str], needs_clean_status: bool) {
        eventually(|| {
            let warnings = ["db", "copy"].map(|name| self.0.connect.warnings(name)).concat();
            self.differences(tables).map_err(|differences| format!("{differences}{warnings:#?}"))?;
            if warnings.is_empty() || !needs_clean_status { Ok(()) } else { Err(format!("{warnings:#?}")) }
        });
    }
}

fn difference(server: &PostgresServer, table: &str) -> Option<String> {
    let query = format!(
        "SELECT (SELECT jsonb_object_agg(key, value) FROM json_each_text(to_json(r)))::text FROM {table} r ORDER BY 1"
    );
    let [source, copy] = ["postgres", "copy"].map(|database| server.psql_in(database, &query));
    let is_equal = copy.as_deref() == Ok(source.as_deref().unwrap_or_default());
    (!is_equal).then(|| {
        format!(
            "{table}: the source has\n{:.1500}the copy has\n{:.1500}\n",
            source.unwrap_or_default(),
            copy.unwrap_or_else(|error| error)
        )
    })
}
