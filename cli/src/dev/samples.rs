//! The sample data of `tidemill dev`: three generated topics, and the streams and the table over them.

use std::fs;
use std::path::Path;

use anyhow::Context;
use serde_json::json;
use tidemill_connect::Worker;

use super::local;
use crate::sql::{Settings, SqlClient};
use crate::{connector, output};

/// Declares the streams and the table over the sample topics.
const SOURCES: &str = "
    CREATE STREAM IF NOT EXISTS orders (
        orderid INT KEY, ordertime BIGINT, itemid STRING, orderunits DOUBLE,
        address STRUCT<city STRING, state STRING, zipcode BIGINT>
    ) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE STREAM IF NOT EXISTS pageviews (userid STRING KEY, viewtime BIGINT, pageid STRING)
        WITH (KAFKA_TOPIC='pageviews', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE SOURCE TABLE IF NOT EXISTS users (
        userid STRING PRIMARY KEY, registertime BIGINT, regionid STRING, gender STRING
    ) WITH (KAFKA_TOPIC='users', VALUE_FORMAT='JSON', PARTITIONS=1);";
/// The command id of the first statement in `SOURCES`.
const FIRST_COMMAND: &str = "stream/ORDERS/create";
/// Marker file that exists while the samples are being created, so that the next start resumes an interrupted
/// setup.
const SETUP_MARKER: &str = "begun";
/// The sample topics, each with its key field and key converter.
const TOPICS: [(&str, &str, &str); 3] = [
    ("orders", "orderid", "org.apache.kafka.connect.converters.IntegerConverter"),
    ("pageviews", "userid", "org.apache.kafka.connect.storage.StringConverter"),
    ("users", "userid", "org.apache.kafka.connect.storage.StringConverter"),
];

/// Creates the sample sources and their datagen connectors, once per data directory, so that dropped samples
/// stay dropped.
pub(super) fn create(data_dir: &Path, worker: &Worker, service: &SqlClient) -> anyhow::Result<()> {
    let begun = data_dir.join(SETUP_MARKER);
    if !begun.exists() && service.has_executed(FIRST_COMMAND)? {
        return Ok(());
    }
    let context = || format!("cannot write {}", begun.display());
    fs::write(&begun, "").with_context(context)?;
    // A rejected request has created nothing. Remove the marker, because the user may take these names before
    // the next start.
    service.execute(SOURCES, &Settings::default()).inspect_err(|_| drop(fs::remove_file(&begun)))?;
    TOPICS.iter().try_for_each(|(topic, key, key_converter)| {
        let config = json!({
            "connector.class": "io.confluent.kafka.connect.datagen.DatagenConnector",
            "kafka.topic": topic,
            "quickstart": topic,
            "schema.keyfield": key,
            "max.interval": "200",
            "key.converter": key_converter,
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
        });
        connector::put(worker, &format!("datagen-{topic}"), &config)
    })?;
    fs::remove_file(&begun).with_context(context)
}

pub(super) fn report(
    created: anyhow::Result<()>,
    bootstrap_servers: &str,
    sql_url: &str,
    connect_url: &str,
    file_option: &str,
) {
    match created {
        Ok(()) => eprintln!(
            "Generating sample orders, page views and users. Try in another terminal:\n  \
             tidemill sql --server {}{file_option} -e 'SELECT * FROM orders EMIT CHANGES LIMIT 3;'\n  \
             tidemill consume users --bootstrap-server {bootstrap_servers}{file_option} --follow\n  \
             tidemill connector list --connect-url {}{file_option}",
            local(sql_url),
            local(connect_url)
        ),
        // A topic of the same name may already exist with other contents.
        Err(error) => eprintln!("cannot create the sample data: {}", output::error_line(&error)),
    }
}
