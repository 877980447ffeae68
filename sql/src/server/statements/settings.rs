//! Validates the properties of `SET`, `ALTER SYSTEM` and requests.

use tidemill_client::Properties;
use tidemill_config::Warning;
use tidemill_sql_ksql::ast::Statement;
use tidemill_text::nearest;

use crate::server::keys::{KEYS, STREAMS, check_streams_values, full_name, is_per_query, is_prohibited};
use crate::server::pull::epochs::{MIN_LSN, parse_lsn};
use crate::server::request::RequestError;

/// A misspelling of one of these is an error; any other unknown name causes a warning.
const COMMON: [&str; 10] = [
    "auto.offset.reset",
    "processing.guarantee",
    "commit.interval.ms",
    "statestore.cache.max.bytes",
    "cache.max.bytes.buffering",
    "max.task.idle.ms",
    "num.standby.replicas",
    "num.stream.threads",
    "replication.factor",
    tidemill_sql_ksql::analyzer::REBUILD,
];

/// Returns ksqlDB's error for a property that requests may not set.
fn prohibited(name: &str) -> RequestError {
    RequestError::BadRequest(format!(
        "One or more properties overrides set locally are prohibited by the KSQL server (use UNSET to reset their default value): [{name}]"
    ))
}

fn check_spelling(name: &str) -> Result<(), RequestError> {
    let name = name.strip_prefix(STREAMS).unwrap_or(name);
    match nearest(name, COMMON, |known| known).filter(|_| KEYS.find(&full_name(name)).is_none()) {
        Some(meant) => Err(RequestError::BadRequest(format!(
            "Not recognizable as ksql, streams, consumer, or producer property: '{name}'. Did you mean '{meant}'?"
        ))),
        None => Ok(()),
    }
}

/// Rejects a misspelt name, and one that only the server's file may set.
///
/// # Errors
/// [`RequestError::BadRequest`], with a suggestion if there is one.
pub(crate) fn check_name(name: &str) -> Result<(), RequestError> {
    let full = full_name(name);
    let prefixes = ["ksql.query.", "ksql.functions.", "ksql.persistence.", "ksql.output.", "ksql.timestamp."];
    let is_of_queries = is_per_query(&full) || prefixes.iter().any(|prefix| full.starts_with(prefix));
    if is_prohibited(&full) || (full.starts_with("ksql.") && !is_of_queries) {
        return Err(prohibited(name));
    }
    check_spelling(name)
}

/// Adds a property to `properties` under its full name, or returns a warning if it has no effect.
///
/// # Errors
/// [`RequestError::BadRequest`] if the name is misspelt or prohibited, or the value is malformed or unsupported.
pub(crate) fn set(properties: &mut Properties, name: &str, value: &str) -> Result<Vec<String>, RequestError> {
    let full = full_name(name);
    if is_prohibited(&full) {
        return Err(prohibited(name));
    }
    check_spelling(name)?;
    let invalid = |error: &dyn std::error::Error| RequestError::BadRequest(error.to_string());
    let settings = KEYS.read(&[(full.clone(), value.to_owned())].into()).map_err(|error| invalid(&error))?;
    let is_honoured = KEYS.find(&full).is_some_and(|key| key.status == tidemill_config::Status::Honoured);
    if !is_honoured {
        return Ok(settings.warnings().iter().map(ToString::to_string).collect());
    }
    if !is_per_query(&full) {
        return Ok(vec![Warning::no_effect(name, "Set it in the server's configuration file.").to_string()]);
    }
    if full == MIN_LSN && !value.trim().is_empty() {
        parse_lsn(value).map_err(|error| invalid(&error))?;
    }
    check_streams_values(settings.values()).map_err(|error| invalid(&error))?;
    properties.extend(settings.values().clone());
    Ok(Vec::new())
}

/// Applies `SET` or `UNSET` to the properties of a script, and returns its warnings. `UNSET` restores the value of
/// `server_wide`. Any other statement has no effect.
///
/// # Errors
/// As [`set`].
pub(super) fn apply(
    properties: &mut Properties,
    statement: &Statement,
    server_wide: &Properties,
) -> Result<Vec<String>, RequestError> {
    match statement {
        Statement::SetProperty { name, value } => return set(properties, name, value),
        Statement::UnsetProperty(name) => {
            let name = full_name(name);
            match server_wide.get(&name) {
                Some(value) => properties.insert(name, value.clone()),
                None => properties.remove(&name),
            };
        }
        _ => {}
    }
    Ok(Vec::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(name: &str, value: &str) -> String {
        set(&mut Properties::new(), name, value).unwrap_err().to_string()
    }

    #[test]
    fn a_misspelt_name_and_an_invalid_value_are_rejected() {
        let meant = "'auto.ofset.reset'. Did you mean 'auto.offset.reset'?";
        for name in ["auto.ofset.reset", "ksql.streams.auto.ofset.reset"] {
            assert!(problem(name, "earliest").ends_with(meant), "{}", problem(name, "earliest"));
        }
        for (name, value, expected) in [
            ("auto.offset.reset", "erliest", "earliest"),
            ("consumer.auto.offset.reset", "none", "earliest"),
            ("processing.guarantee", "twice", "exactly_once_v2"),
            ("tidemill.replace.rebuild", "yes", "true or false"),
            ("ksql.query.pull.table.scan.enabled", "no", "true or false"),
            ("default.deserialization.exception.handler", "x", "LogAndFailExceptionHandler"),
            ("ksql.nested.error.set.null", "false", "not supported"),
        ] {
            assert!(problem(name, value).contains(expected), "{}", problem(name, value));
        }
    }

    #[test]
    fn a_request_cannot_redirect_a_query_or_carry_a_secret() {
        for name in [
            "application.id",
            "ksql.streams.state.dir",
            "bootstrap.servers",
            "producer.bootstrap.servers",
            "consumer.metadata.broker.list",
            "producer.sasl.jaas.config",
            "config.providers",
        ] {
            assert!(problem(name, "x").contains("prohibited by the KSQL server"), "{name}");
            assert!(check_name(name).is_err(), "{name}");
        }
    }

    #[test]
    fn a_property_is_either_stored_or_warned_about() {
        for (name, value, stored) in [
            ("auto.offset.reset", "EARLIEST", Some(("ksql.streams.auto.offset.reset", "earliest"))),
            ("cache.max.bytes.buffering", "0", Some(("ksql.streams.statestore.cache.max.bytes", "0"))),
            ("producer.linger.ms", "5", Some(("ksql.streams.producer.linger.ms", "5"))),
            ("topology.optimization", "all", None),
            ("ksql.service.id", "other", None),
            ("no.such.key", "1", None),
        ] {
            let mut properties = Properties::new();
            let warnings = set(&mut properties, name, value).unwrap();
            assert_eq!(properties.iter().map(|(key, value)| (&**key, &**value)).next(), stored, "{name}");
            assert_eq!(warnings.len(), usize::from(stored.is_none()), "{name}");
        }
    }
}
