//! The keys and defaults of `tidemill.PostgresSource`.

use std::sync::LazyLock;

use tidemill_connect_api::{Config, ConfigKey};

use super::keys;
use crate::preset::{self, config, converter_defaults, with_suffix};

/// The limit on the size of a record, which holds a row twice.
const MAX_RECORD_BYTES: &str = "8388608";

pub(crate) static KEYS: LazyLock<Vec<ConfigKey>> = LazyLock::new(|| {
    preset::keys(
        keys::KEYS,
        "postgres://USER:PASSWORD@HOST:PORT/DATABASE, with any number of comma-separated hosts. The primary is used.",
        &[
            ("database.hostname", ""),
            ("database.port", ""),
            ("database.user", ""),
            ("database.dbname", ""),
            ("database.sslmode", ""),
            ("topic.prefix", ""),
            ("slot.name", ""),
            ("publication.name", ""),
            ("money.fraction.digits", ""),
            ("slot.failover", "true"),
            ("publication.autocreate.mode", "filtered"),
            ("publish.via.partition.root", "true"),
            ("snapshot.mode", "when_needed"),
            ("interval.handling.mode", "string"),
            ("schema.name.adjustment.mode", "avro"),
            ("event.converting.failure.handling.mode", "fail"),
            ("incremental.snapshot.chunk.size", "8192"),
            ("tidemill.drift.action", "repair"),
        ],
    )
});

/// Returns the defaults that depend on the connector's name, and those for the worker's keys.
pub(crate) fn defaults(given: &Config) -> Config {
    let name = given.get("name").map_or("", |name| name.trim());
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let slot = slot_name(name);
    let mut defaults = converter_defaults();
    defaults.extend(config(&[
        ("topic.prefix", &name.replace(|letter| !is_allowed(letter), "_")),
        ("slot.name", &slot),
        ("publication.name", &slot),
        ("key.converter.tidemill.accept.incompatible.schemas", "true"),
        ("value.converter.tidemill.accept.incompatible.schemas", "true"),
        ("key.converter.scrub.invalid.names", "true"),
        ("value.converter.scrub.invalid.names", "true"),
        ("producer.override.max.request.size", MAX_RECORD_BYTES),
        ("topic.creation.default.max.message.bytes", MAX_RECORD_BYTES),
    ]));
    defaults
}

/// Returns `tidemill_NAME`. A name that is not valid in a slot's name gets a hash, so that it stays distinct.
pub(crate) fn slot_name(connector: &str) -> String {
    /// Leaves room for the suffix of the temporary slot.
    const MAX_BYTES: usize = 58;
    let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '_';
    let plain = format!("tidemill_{connector}");
    if plain.len() <= MAX_BYTES && plain.chars().all(is_allowed) {
        return plain;
    }
    with_suffix(&plain.to_ascii_lowercase().replace(|letter| !is_allowed(letter), "_"), connector, MAX_BYTES)
}
