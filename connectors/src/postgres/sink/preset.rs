//! The keys and defaults of `tidemill.PostgresSink`, which keeps a copy of each topic's table.

use std::sync::LazyLock;

use tidemill_connect_api::{ConfigKey, ConfigProblem, Settings};

use super::debezium_keys;
use super::options::SinkOptions;
use crate::preset;

pub(super) static KEYS: LazyLock<Vec<ConfigKey>> = LazyLock::new(|| {
    preset::keys(
        debezium_keys::KEYS,
        "postgres://USER:PASSWORD@HOST:PORT/DATABASE, with any number of comma-separated hosts. The primary is used.",
        &[
            ("connection.url", ""),
            ("insert.mode", "upsert"),
            ("primary.key.mode", "record_key"),
            ("delete.enabled", "true"),
            ("truncate.enabled", "true"),
            ("schema.evolution", "basic"),
            ("quote.identifiers", "true"),
            ("batch.size", "3000"),
            ("tidemill.replica.role", "if_permitted"),
        ],
    )
});

pub(super) fn options(settings: &Settings) -> Result<SinkOptions, Vec<ConfigProblem>> {
    let mut options = debezium_keys::options(settings)?;
    options.is_preset = true;
    options.names_after_source = ["collection.name.format", "table.name.format"]
        .iter()
        .all(|key| settings.text(key).trim().is_empty());
    Ok(options)
}
