//! Captures tables of Postgres with the connector `shop`, and declares them in SQL.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use serde_json::json;

use crate::clock;
use crate::database::Database;
use crate::peers::{Peer, Side};
use crate::sql_server::SqlServer;
use crate::workers::Worker;

pub(super) fn url_of(database: &Database) -> String {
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
    let source = json!({
        "connector.class": "tidemill.PostgresSource",
        "url": url_of(database),
        "table.include.list": Vec::from_iter(tables.iter().map(|table| format!("public.{table}"))).join(","),
        "topic.creation.default.partitions": partitions.to_string(),
        "topic.creation.default.replication.factor": "-1",
    });
    worker.create("shop", &source)?;
    Ok(worker)
}

/// Declares a table, once its topic has a record to infer the columns from.
pub(super) fn source_table(server: &SqlServer, table: &str) -> anyhow::Result<()> {
    let create = format!(
        "CREATE SOURCE TABLE {table} WITH (KAFKA_TOPIC='shop.public.{table}', FORMAT='DEBEZIUM_JSON');"
    );
    clock::until(Duration::from_secs(120), Duration::from_millis(200), || Ok(server.execute(&create).ok()))
        .context(create.clone())
}
