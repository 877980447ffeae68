//! Warnings about the keys of transforms, predicates and converters, whose meaning depends on a class that another key names.

use tidemill_config::Warning;
use tidemill_connect_api::{Config, ConfigKey};

use crate::plugins::ConnectorType;
use crate::transforms::{keys_with_prefix, names};
use crate::{converters, predicates, transforms};

pub(crate) const CONVERTERS: [&str; 2] = ["key.converter", "value.converter"];

/// Returns a warning for each nested key of a connector that has no effect. Unknown classes are reported
/// elsewhere, as errors.
pub(crate) fn of_connector(config: &Config) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for converter in CONVERTERS {
        match config.get(converter) {
            Some(class) => warnings.extend(of_converter(config, converter, class)),
            None => {
                let reason = format!("It applies only if the connector also sets {converter}.");
                let keys = config.keys().filter(|key| key.starts_with(&format!("{converter}.")));
                warnings.extend(keys.map(|key| Warning::no_effect(key, &reason)));
            }
        }
    }
    let transform =
        |class: &str| transforms::ALL.iter().find(|kind| kind.part(class).is_some()).map(|kind| kind.keys);
    warnings.extend(of_list(config, "transforms", &["type", "predicate", "negate"], transform));
    warnings.extend(of_list(config, "predicates", &["type"], |class| Some(predicates::find(class)?.keys)));
    warnings
}

/// Returns a warning for each `ExtractNewRecordState` transform that would lose deletes or have no effect.
pub(crate) fn unwrap_advice(config: &Config, connector_type: ConnectorType) -> Vec<String> {
    let value =
        |key: &str| config.get(key).map_or_else(String::new, |value| value.trim().to_ascii_lowercase());
    let advice = |name: &str| {
        let own = |key: &str| value(&format!("transforms.{name}.{key}"));
        if !own("type").ends_with("extractnewrecordstate") {
            return None;
        }
        if connector_type == ConnectorType::Sink {
            return (value("value.converter.schemas.enable") == "false").then(|| {
                format!(
                    "transform {name} has no effect on records without a schema. The Postgres and \
                 Elasticsearch sinks read change events without any transform"
                )
            });
        }
        let has_no_tombstones = match own("delete.tombstone.handling.mode").as_str() {
            "" => {
                ["", "none"].contains(&own("delete.handling.mode").as_str())
                    && own("drop.tombstones") != "false"
            }
            mode => mode == "tombstone",
        };
        has_no_tombstones.then(|| format!(
            "JsonConverter writes the deletes of transform {name} as JSON null, which compaction and other \
             consumers do not treat as a tombstone. \
             Set transforms.{name}.delete.tombstone.handling.mode=delete-to-tombstone"
        ))
    };
    names(config, "transforms").iter().filter_map(|name| advice(name)).collect()
}

/// Returns a warning for each key under the prefix `converter` that the converter `class` does not declare.
pub(crate) fn of_converter(config: &Config, converter: &str, class: &str) -> Vec<Warning> {
    let kind = converters::find(class);
    kind.map(|kind| unknown(config, &format!("{converter}."), kind.keys, &[])).unwrap_or_default()
}

/// Checks the keys `LIST.NAME.*` against the names in `list` and the keys of each name's class.
fn of_list(
    config: &Config,
    list: &str,
    common: &[&str],
    keys_of: impl Fn(&str) -> Option<&'static [ConfigKey]>,
) -> Vec<Warning> {
    let prefixes: Vec<String> = names(config, list).iter().map(|name| format!("{list}.{name}.")).collect();
    let is_unlisted = |key: &&String| {
        key.starts_with(&format!("{list}.")) && !prefixes.iter().any(|prefix| key.starts_with(prefix))
    };
    let reason = format!("Its name is not listed in {list}.");
    let mut warnings: Vec<Warning> =
        config.keys().filter(is_unlisted).map(|key| Warning::no_effect(key, &reason)).collect();
    for prefix in &prefixes {
        let keys = config.get(&format!("{prefix}type")).and_then(|class| keys_of(class.trim()));
        warnings.extend(keys.into_iter().flat_map(|keys| unknown(config, prefix, keys, common)));
    }
    warnings
}

fn unknown(config: &Config, prefix: &str, keys: &[ConfigKey], common: &[&str]) -> Vec<Warning> {
    let known = || {
        keys.iter().map(|key| key.name).chain(common.iter().copied()).map(|name| format!("{prefix}{name}"))
    };
    let given = keys_with_prefix(config, prefix).into_keys();
    given
        .filter(|name| !common.contains(&name.as_str()) && !keys.iter().any(|key| key.covers(name)))
        .map(|name| Warning::unknown(&format!("{prefix}{name}"), known()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unwrap_that_loses_deletes_or_does_nothing_is_reported() {
        for (connector_type, more, count) in [
            (ConnectorType::Source, ("name", "a"), 1),
            (ConnectorType::Source, ("transforms.a.drop.tombstones", "false"), 0),
            (
                ConnectorType::Source,
                ("transforms.a.delete.tombstone.handling.mode", "delete-to-tombstone"),
                0,
            ),
            (ConnectorType::Sink, ("name", "a"), 0),
            (ConnectorType::Sink, ("value.converter.schemas.enable", "false"), 1),
        ] {
            let config = [("transforms", "a"), ("transforms.a.type", "ExtractNewRecordState"), more];
            let config = config.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            assert_eq!(unwrap_advice(&config, connector_type).len(), count, "{more:?}");
        }
    }

    #[test]
    fn misspelt_unlisted_and_orphaned_keys_are_named() {
        let config = [
            ("key.converter.schemas.enable", "false"),
            ("value.converter", "JsonConverter"),
            ("value.converter.schema.enable", "false"),
            ("transforms", "a"),
            ("transforms.a.type", "InsertField$Value"),
            ("transforms.a.timestamp.feild", "at"),
            ("transforms.b.type", "MaskField$Value"),
        ];
        let config = config.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let warnings: Vec<String> = of_connector(&config).iter().map(ToString::to_string).collect();
        let expected = [
            "only if the connector also sets key.converter.",
            "did you mean value.converter.schemas.enable?",
            "transforms.b.type has no effect. Its name is not listed in transforms.",
            "did you mean transforms.a.timestamp.field?",
        ];
        assert_eq!(warnings.len(), expected.len(), "{warnings:?}");
        assert!(warnings.iter().zip(expected).all(|(warning, end)| warning.ends_with(end)), "{warnings:?}");
    }
}
