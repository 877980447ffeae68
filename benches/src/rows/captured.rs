//! Captures tables of Postgres with the connector `shop`, and declares them in SQL.
//!
//! Each release uses what its manual recommends. The last one has Debezium's classes and one dialect.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use serde_json::{Value as Json, json};

use crate::clock;
use crate::database::Database;
use crate::peers::{Peer, Side};
use crate::sql_server::SqlServer;
use crate::workers::Worker;

fn url_of(database: &Database) -> String {
    format!("postgres://postgres@127.0.0.1:{}/postgres", database.port())
}

/// Starts a worker with the source connector.
pub(super) fn start(
    broker: &Peer,
    dir: &Path,
    database: &Database,
    tables: &[&str],
    partitions: u32,
) -> anyhow::Result<Worker> {
    let (worker, _) = Worker::start(Side::Tidemill, broker, dir)?;
    let mut source = if broker.is_last_release() {
        json!({
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "database.hostname": "127.0.0.1",
            "database.port": database.port().to_string(),
            "database.user": "postgres",
            "database.dbname": "postgres",
            "topic.prefix": "shop",
        })
    } else {
        json!({ "connector.class": "tidemill.PostgresSource", "url": url_of(database) })
    };
    source["table.include.list"] =
        Vec::from_iter(tables.iter().map(|table| format!("public.{table}"))).join(",").into();
    source["topic.creation.default.partitions"] = partitions.to_string().into();
    source["topic.creation.default.replication.factor"] = "-1".into();
    worker.create("shop", &source)?;
    Ok(worker)
}

/// Returns the configuration of a sink that copies a topic to the table of that name.
pub(super) fn sink(broker: &Peer, database: &Database, topic: &str) -> Json {
    if !broker.is_last_release() {
        return json!({ "connector.class": "tidemill.PostgresSink", "url": url_of(database), "topics": topic });
    }
    json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
        "topics": topic,
        "connection.url": format!("jdbc:postgresql://127.0.0.1:{}/postgres", database.port()),
        "connection.username": "postgres",
        "insert.mode": "upsert",
        "primary.key.mode": "record_key",
        "delete.enabled": "true",
        "schema.evolution": "basic",
    })
}

pub(super) fn sql_server(broker: &Peer, dir: &Path, service: &str) -> anyhow::Result<SqlServer> {
    let properties: &[&str] = if broker.is_last_release() { &[] } else { &["tidemill.dialect=postgres"] };
    SqlServer::start_with(broker, dir, service, properties)
}

/// Declares a table, once its topic has a record to infer the columns from.
pub(super) fn source_table(server: &SqlServer, table: &str) -> anyhow::Result<()> {
    let create = format!(
        "CREATE SOURCE TABLE {table} WITH (KAFKA_TOPIC='shop.public.{table}', FORMAT='DEBEZIUM_JSON');"
    );
    clock::until(Duration::from_secs(120), Duration::from_millis(200), || Ok(server.execute(&create).ok()))
        .context(create.clone())
}
