//! What the `tidemill.*` connector classes share. Each is a Java-compatible class with other defaults.

use sha2::{Digest, Sha256};
use tidemill_connect_api::{Config, ConfigKey, ConfigType};

/// Returns keys with other defaults. The keys that `url` replaces become optional.
pub(crate) fn keys(
    base: &[ConfigKey],
    url_documentation: &'static str,
    defaults: &[(&str, &'static str)],
) -> Vec<ConfigKey> {
    let url = ConfigKey::new("url", ConfigType::String, url_documentation).optional().group("Connection");
    let with_default = |key: &ConfigKey| match defaults.iter().find(|(name, _)| *name == key.name) {
        Some((_, "")) => key.optional(),
        Some((_, default)) => key.or(default),
        None => *key,
    };
    std::iter::once(url).chain(base.iter().map(with_default)).collect()
}

/// Returns the converter settings that keep a NULL, which Kafka Connect replaces with the column's default.
pub(crate) fn null_keeping_defaults() -> Config {
    config(&[
        ("value.converter.replace.null.with.default", "false"),
        ("value.converter.ignore.default.for.nullables", "true"),
        ("key.converter.replace.null.with.default", "false"),
        ("key.converter.ignore.default.for.nullables", "true"),
    ])
}

/// Returns the converter settings of all presets, which need records with schemas.
pub(crate) fn converter_defaults() -> Config {
    const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
    let mut defaults = null_keeping_defaults();
    defaults.extend(config(&[
        ("key.converter", JSON),
        ("value.converter", JSON),
        ("value.converter.optional.for.nullables", "true"),
    ]));
    defaults
}

/// Returns the defaults of the sink presets for the worker's keys.
pub(crate) fn sink_defaults() -> Config {
    let mut defaults = converter_defaults();
    defaults.extend(config(&[("tidemill.lost.records.action", "repair")]));
    defaults
}

pub(crate) fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// Returns a name of at most `max_bytes` that ends with a hash of `identity`, for use where `name` is taken.
pub(crate) fn with_suffix(name: &str, identity: &str, max_bytes: usize) -> String {
    let suffix = format!("_{}", hex::encode(&Sha256::digest(identity)[..4]));
    format!("{}{suffix}", &name[..name.floor_char_boundary(max_bytes - suffix.len())])
}
