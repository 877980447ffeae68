//! The settings of a connection that Postgres has. Each takes effect, has a value that makes no difference, or is rejected.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_sql_core::exact::{TimeZone, parse_text};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::error::{Error, Result};
use super::sqlstate::{CANNOT_CHANGE_SETTING, INVALID_VALUE, UNDEFINED_OBJECT};

pub(super) const TIME_ZONE: &str = "TimeZone";
pub(super) const SEARCH_PATH: &str = "search_path";
pub(super) const READ_ONLY: &str = "transaction_read_only";
pub(super) const ISOLATION: &str = "transaction_isolation";
pub(super) const STATEMENT_TIMEOUT: &str = "statement_timeout";
pub(super) const IDLE_IN_TRANSACTION_TIMEOUT: &str = "idle_in_transaction_session_timeout";
pub(super) const MIN_MESSAGES: &str = "client_min_messages";
pub(super) const READ_COMMITTED: &str = "read committed";
pub(super) const SERVER_VERSION: &str = "15.0";

const ISOLATION_LEVELS: &[&str] = &["read uncommitted", READ_COMMITTED, "repeatable read", "serializable"];
const MESSAGE_LEVELS: &[&str] = &["debug", "debug1", "log", "info", "notice", "warning", "error"];
const TIME_UNITS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];

/// The values that a setting accepts.
#[derive(Clone, Copy)]
enum Domain {
    Fixed,
    /// Only the default, also in these spellings.
    Default(&'static [&'static str]),
    OneOf(&'static [&'static str]),
    Text,
    Boolean,
    Duration,
    Zone,
}

struct Definition {
    name: &'static str,
    default: &'static str,
    domain: Domain,
}

const fn setting(name: &'static str, default: &'static str, domain: Domain) -> Definition {
    Definition { name, default, domain }
}

const DEFINITIONS: &[Definition] = &[
    setting("application_name", "", Domain::Text),
    setting("bytea_output", "hex", Domain::Default(&[])),
    setting(
        "client_encoding",
        "UTF8",
        Domain::Default(&["utf-8", "unicode", "sql_ascii", "'utf-8'", "'utf8'"]),
    ),
    setting(MIN_MESSAGES, "notice", Domain::OneOf(MESSAGE_LEVELS)),
    setting("DateStyle", "ISO, MDY", Domain::Default(&["iso", "iso,mdy", "iso, us"])),
    setting("default_table_access_method", "heap", Domain::Default(&[])),
    setting("default_transaction_isolation", READ_COMMITTED, Domain::OneOf(ISOLATION_LEVELS)),
    setting("default_transaction_read_only", "off", Domain::Boolean),
    // Each of these gives the shortest text that identifies a float.
    setting("extra_float_digits", "1", Domain::OneOf(&["1", "2", "3"])),
    setting(IDLE_IN_TRANSACTION_TIMEOUT, "0", Domain::Duration),
    setting("in_hot_standby", "off", Domain::Fixed),
    setting("integer_datetimes", "on", Domain::Fixed),
    setting("IntervalStyle", "postgres", Domain::Default(&[])),
    setting("is_superuser", "off", Domain::Fixed),
    // No expression is compiled, and no table has policies, so neither value of these two changes a result.
    setting("jit", "off", Domain::Boolean),
    setting("row_security", "on", Domain::Boolean),
    setting("lc_collate", "C.UTF-8", Domain::Fixed),
    setting("lc_ctype", "C.UTF-8", Domain::Fixed),
    setting("lock_timeout", "0", Domain::Default(&[])),
    setting("max_identifier_length", "63", Domain::Fixed),
    setting("max_index_keys", "32", Domain::Fixed),
    setting(SEARCH_PATH, "\"$user\", public", Domain::Text),
    setting("server_encoding", "UTF8", Domain::Fixed),
    setting("server_version", SERVER_VERSION, Domain::Fixed),
    setting("server_version_num", "150000", Domain::Fixed),
    setting("standard_conforming_strings", "on", Domain::Default(&["true"])),
    setting(STATEMENT_TIMEOUT, "0", Domain::Duration),
    setting(TIME_ZONE, "UTC", Domain::Zone),
    setting("transaction_deferrable", "off", Domain::Boolean),
    setting(ISOLATION, READ_COMMITTED, Domain::OneOf(ISOLATION_LEVELS)),
    setting(READ_ONLY, "off", Domain::Boolean),
];

/// The settings whose values a client is sent, at its login and after each change.
pub(super) const REPORTED: [&str; 12] = [
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "IntervalStyle",
    "is_superuser",
    "server_encoding",
    "server_version",
    "standard_conforming_strings",
    TIME_ZONE,
];

/// How long a value lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lifetime {
    /// It is from the startup message, and `RESET` returns to it.
    Login,
    Session,
    Transaction,
}

type Values = BTreeMap<&'static str, String>;

#[derive(Debug, Clone, Default)]
pub(super) struct Settings {
    login: Values,
    session: Values,
    transaction: Values,
    /// The zone of the property `tidemill.time.zone`, which applies unless the client sets one.
    pub(super) default_zone: Option<String>,
}

fn definition(name: &str) -> Result<&'static Definition> {
    DEFINITIONS.iter().find(|known| known.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let message =
            format!("unrecognized configuration parameter \"{name}\"; SHOW ALL lists the supported ones");
        Error::new(UNDEFINED_OBJECT, message)
    })
}

/// Returns the name of a setting as Postgres spells it, if it is known.
pub(super) fn known_name(name: &str) -> Option<&'static str> {
    definition(name).ok().map(|known| known.name)
}

fn milliseconds(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let factor = if unit.is_empty() { 1 } else { TIME_UNITS.iter().find(|(known, _)| *known == unit)?.1 };
    let count = number.trim().parse::<f64>().ok()? * factor as f64;
    (0.0..=f64::from(i32::MAX)).contains(&count).then(|| count.round() as u64)
}

fn duration_text(milliseconds: u64) -> String {
    let unit = TIME_UNITS.iter().find(|(_, factor)| milliseconds > 0 && milliseconds.is_multiple_of(*factor));
    unit.map_or("0".to_owned(), |(name, factor)| format!("{}{name}", milliseconds / factor))
}

/// A number counts the hours east of UTC, and the offset in a name those west of it.
fn zone_name(text: &str) -> Option<String> {
    let name = match text.parse::<f64>() {
        Ok(hours) => {
            let minutes = (hours.abs() * 60.0).round() as u64;
            format!("UTC{}{:02}:{:02}", if hours > 0.0 { '-' } else { '+' }, minutes / 60, minutes % 60)
        }
        Err(_) => text.to_owned(),
    };
    let zone = TimeZone::of_setting(&name)?;
    Some(
        zone.iana_name()
            .filter(|known| known.eq_ignore_ascii_case(&name))
            .map_or(name.clone(), str::to_owned),
    )
}

impl Definition {
    /// Returns a value as `SHOW` spells it.
    fn checked(&self, value: &str) -> Result<String> {
        let Self { name, default, domain } = *self;
        let lower = value.to_ascii_lowercase();
        let (accepted, expected) = match domain {
            Domain::Fixed => {
                return Err(Error::new(
                    CANNOT_CHANGE_SETTING,
                    format!("parameter \"{name}\" cannot be changed"),
                ));
            }
            Domain::Default(spellings) => {
                let is_default = value.eq_ignore_ascii_case(default) || spellings.contains(&&*lower);
                (is_default.then(|| default.to_owned()), format!("only {default} is supported"))
            }
            Domain::OneOf(values) => {
                (values.contains(&&*lower).then_some(lower), format!("use one of {}", values.join(", ")))
            }
            Domain::Text => return Ok(value.to_owned()),
            Domain::Boolean => {
                let is_on = parse_text(value, &SqlType::Boolean, &TimeZone::UTC)
                    .ok()
                    .map(|is_on| is_on == Value::Boolean(true));
                (is_on.map(|is_on| if is_on { "on" } else { "off" }.to_owned()), "use on or off".to_owned())
            }
            Domain::Duration => (
                milliseconds(value).map(duration_text),
                "use milliseconds, or a time such as '5s'".to_owned(),
            ),
            Domain::Zone => (zone_name(value), "use a name such as UTC or Europe/Paris".to_owned()),
        };
        accepted.ok_or_else(|| {
            Error::new(
                INVALID_VALUE,
                format!("invalid value for parameter \"{name}\": \"{value}\"; {expected}"),
            )
        })
    }
}

impl Settings {
    /// Changes a setting. Without a value, it gets that of the login.
    pub(super) fn set(&mut self, name: &str, value: Option<&str>, lifetime: Lifetime) -> Result {
        let definition = definition(name)?;
        let name = definition.name;
        let value = value.map(|value| definition.checked(value)).transpose()?;
        let lifetime = if name.starts_with("transaction_") { Lifetime::Transaction } else { lifetime };
        self.transaction.remove(name);
        match (lifetime, value) {
            (Lifetime::Login, Some(value)) => self.login.insert(name, value),
            (Lifetime::Session, Some(value)) => self.session.insert(name, value),
            (Lifetime::Transaction, Some(value)) => self.transaction.insert(name, value),
            (Lifetime::Transaction, None) => {
                self.transaction.insert(name, self.initial(definition).to_owned())
            }
            (_, None) => self.session.remove(name),
        };
        Ok(())
    }

    fn initial(&self, definition: &'static Definition) -> &str {
        match self.login.get(definition.name) {
            Some(value) => value,
            None if definition.name == TIME_ZONE => {
                self.default_zone.as_deref().unwrap_or(definition.default)
            }
            None if matches!(definition.name, READ_ONLY | ISOLATION) => {
                self.value(&format!("default_{}", definition.name))
            }
            None => definition.default,
        }
    }

    pub(super) fn get(&self, name: &str) -> Result<&str> {
        let definition = definition(name)?;
        let given = self.transaction.get(definition.name).or_else(|| self.session.get(definition.name));
        Ok(given.map_or_else(|| self.initial(definition), String::as_str))
    }

    /// Returns the value of a setting that is known to exist.
    pub(super) fn value(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&'static str, &str)> {
        DEFINITIONS.iter().map(|known| (known.name, self.value(known.name)))
    }

    /// Returns `None` if the timeout is off.
    pub(super) fn timeout(&self, name: &str) -> Option<Duration> {
        milliseconds(self.value(name)).filter(|count| *count > 0).map(Duration::from_millis)
    }

    /// Returns whether a table can be named without its schema.
    pub(super) fn searches_public(&self) -> bool {
        let is_public = |schema: &str| schema.eq_ignore_ascii_case("public") || schema == "\"public\"";
        self.value(SEARCH_PATH).split(',').any(|schema| is_public(schema.trim()))
    }

    /// Lets the property `tidemill.time.zone` apply again.
    pub(super) fn forget_zone(&mut self) {
        for values in [&mut self.login, &mut self.session, &mut self.transaction] {
            values.remove(TIME_ZONE);
        }
    }

    pub(super) fn reset_all(&mut self) {
        self.session.clear();
        self.transaction.retain(|name, _| name.starts_with("transaction_"));
    }

    pub(super) fn end_transaction(&mut self) {
        self.transaction.clear();
    }
}
