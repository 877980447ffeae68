//! Parses the statements about the transaction and the settings of a connection.

use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::{Interval, IntervalUnit};

use super::error::{Error, Result};
use super::settings::{ISOLATION, Lifetime, READ_ONLY, SEARCH_PATH, TIME_ZONE, known_name};
use super::sqlstate::{SYNTAX, UNSUPPORTED};
use super::statement::{Words, name_of, string_of};

/// The words after `SHOW` that name no setting.
const LISTINGS: [&str; 10] = [
    "CONNECTORS",
    "FUNCTIONS",
    "PROPERTIES",
    "QUERIES",
    "STREAMS",
    "TABLES",
    "TOPICS",
    "TYPES",
    "VARIABLES",
    "VIEWS",
];

/// A setting with its new value, or without one for its default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) name: String,
    pub(super) value: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Control {
    Begin {
        tag: &'static str,
        modes: Vec<Change>,
    },
    Commit,
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    /// `SET` or `RESET`, as `tag` says.
    Set {
        tag: &'static str,
        changes: Vec<Change>,
        lifetime: Lifetime,
    },
    ResetAll,
    DiscardAll,
    Show(String),
    ShowAll,
    /// ksqlDB's `SET 'name' = 'value'` or `UNSET 'name'`.
    Property(Change),
    /// The statement has nothing to do here, as `UNLISTEN *` has.
    Nothing(&'static str),
}

impl Control {
    /// Returns whether it can run in a failed transaction.
    pub(super) fn ends_failure(&self) -> bool {
        matches!(self, Self::Commit | Self::Rollback | Self::RollbackTo(_))
    }

    /// Returns `None` for another kind of statement.
    pub(super) fn read(statement: &Words<'_>) -> Result<Option<Self>> {
        let words = statement.upper();
        let last_name = || name_of(statement.token(words.len() - 1));
        let ending = match words[..] {
            [first @ ("COMMIT" | "END" | "ROLLBACK" | "ABORT"), "WORK" | "TRANSACTION", ref rest @ ..]
            | [first, ref rest @ ..] => (first, rest),
            [] => return Ok(None),
        };
        Ok(Some(match ending {
            ("BEGIN", ["WORK" | "TRANSACTION", rest @ ..] | rest) => {
                Self::Begin { tag: "BEGIN", modes: modes(rest, "")? }
            }
            ("START", ["TRANSACTION", rest @ ..]) => {
                Self::Begin { tag: "START TRANSACTION", modes: modes(rest, "")? }
            }
            ("COMMIT" | "END", [] | ["AND", "NO", "CHAIN"]) => Self::Commit,
            ("ROLLBACK" | "ABORT", [] | ["AND", "NO", "CHAIN"]) => Self::Rollback,
            ("ROLLBACK", ["TO", _] | ["TO", "SAVEPOINT", _]) => Self::RollbackTo(last_name()),
            ("SAVEPOINT", [_]) => Self::Savepoint(last_name()),
            ("RELEASE", [_] | ["SAVEPOINT", _]) => Self::Release(last_name()),
            ("COMMIT" | "END" | "ROLLBACK" | "ABORT", _) => {
                return Err(Error::new(UNSUPPORTED, "chained and prepared transactions are not supported"));
            }
            ("DISCARD", ["ALL"]) => Self::DiscardAll,
            ("DISCARD", ["PLANS"]) => Self::Nothing("DISCARD PLANS"),
            ("DISCARD", ["SEQUENCES"]) => Self::Nothing("DISCARD SEQUENCES"),
            ("DISCARD", ["TEMP" | "TEMPORARY"]) => Self::Nothing("DISCARD TEMP"),
            ("UNLISTEN", [_]) => Self::Nothing("UNLISTEN"),
            ("CREATE", ["SCHEMA", "IF", "NOT", "EXISTS", _]) if last_name() == "public" => {
                Self::Nothing("CREATE SCHEMA")
            }
            ("RESET", ["ALL"]) => Self::ResetAll,
            ("RESET", [_, ..]) => set(
                "RESET",
                Change { name: setting_name(statement, 1..words.len()), value: None },
                Lifetime::Session,
            ),
            ("UNSET", [_]) => Self::Property(Change { name: string_of(statement.token(1)), value: None }),
            ("SET", [name, "=", _]) if name.starts_with('\'') => Self::Property(Change {
                name: string_of(statement.token(1)),
                value: Some(string_of(statement.token(3))),
            }),
            ("SET", ["TRANSACTION", rest @ ..]) => {
                Self::Set { tag: "SET", changes: modes(rest, "")?, lifetime: Lifetime::Transaction }
            }
            ("SET", ["SESSION", "CHARACTERISTICS", "AS", "TRANSACTION", rest @ ..]) => {
                Self::Set { tag: "SET", changes: modes(rest, "default_")?, lifetime: Lifetime::Session }
            }
            ("SET", ["LOCAL", ..]) => set("SET", assignment(statement, 2)?, Lifetime::Transaction),
            ("SET", ["SESSION", ..]) => set("SET", assignment(statement, 2)?, Lifetime::Session),
            ("SET", _) => set("SET", assignment(statement, 1)?, Lifetime::Session),
            ("SHOW", ["ALL"]) => Self::ShowAll,
            ("SHOW", rest @ [_, ..]) => {
                let name = setting_name(statement, 1..words.len());
                let is_setting = match rest {
                    [word] => !LISTINGS.contains(word),
                    [_, ".", ..] => true,
                    _ => known_name(&name).is_some(),
                };
                return Ok(is_setting.then_some(Self::Show(name)));
            }
            _ => return Ok(None),
        }))
    }
}

fn set(tag: &'static str, change: Change, lifetime: Lifetime) -> Control {
    let is_property = [Dialect::PROPERTY, Dialect::TIME_ZONE].contains(&&*change.name)
        || change.name.starts_with("tidemill.read.");
    if is_property && lifetime == Lifetime::Session {
        return Control::Property(change);
    }
    Control::Set { tag, changes: vec![change], lifetime }
}

fn setting_name(statement: &Words<'_>, tokens: std::ops::Range<usize>) -> String {
    match statement.upper()[tokens.clone()] {
        ["TIME", "ZONE"] => TIME_ZONE.to_owned(),
        ["TRANSACTION", "ISOLATION", "LEVEL"] => ISOLATION.to_owned(),
        _ => tokens.map(|position| name_of(statement.token(position))).collect(),
    }
}

/// Parses `name = value`, or one of its forms without the sign, from the token at `start`.
fn assignment(statement: &Words<'_>, start: usize) -> Result<Change> {
    let words = statement.upper();
    let sign = words.iter().position(|word| matches!(*word, "=" | "TO"));
    let (name, first_value) = match (&words[start.min(words.len())..], sign) {
        (["TIME", "ZONE", ..], _) => (TIME_ZONE.to_owned(), start + 2),
        (["NAMES", ..], None) => ("client_encoding".to_owned(), start + 1),
        (["SCHEMA", ..], None) => (SEARCH_PATH.to_owned(), start + 1),
        (_, Some(sign)) if sign > start => (setting_name(statement, start..sign), sign + 1),
        _ => {
            let message = "this form of SET is not supported; write SET name = value, or SET 'name' = 'value' for a property";
            return Err(Error::new(UNSUPPORTED, message));
        }
    };
    let value = |position: usize| match statement.token(position) {
        "," => ", ".to_owned(),
        token if name == SEARCH_PATH && !token.starts_with('\'') => {
            if token.starts_with('"') {
                token.to_owned()
            } else {
                name_of(token)
            }
        }
        token if token.starts_with('"') => name_of(token),
        token => string_of(token),
    };
    let value = match &words[first_value..] {
        [] => return Err(Error::new(SYNTAX, "Syntax Error: SET needs a value")),
        ["DEFAULT"] => None,
        ["LOCAL"] if name == TIME_ZONE => None,
        ["INTERVAL", offset, ..] if name == TIME_ZONE => Some(hours_east(&string_of(offset))),
        _ => Some((first_value..words.len()).map(value).collect()),
    };
    Ok(Change { name, value })
}

/// Converts the text of `INTERVAL '-05:30' HOUR TO MINUTE` to the number of hours that names the same zone.
fn hours_east(offset: &str) -> String {
    let micros = Interval::parse(offset, IntervalUnit::Hour)
        .ok()
        .filter(|interval| interval.months == 0 && interval.days == 0);
    micros.map_or(offset.to_owned(), |interval| (interval.micros as f64 / 3.6e9).to_string())
}

/// Parses the modes of a transaction, as the settings whose names start with `prefix`.
fn modes(mut words: &[&str], prefix: &str) -> Result<Vec<Change>> {
    let mut changes = Vec::new();
    loop {
        let (name, value, rest) = match words {
            [] => return Ok(changes),
            [",", rest @ ..] | ["NOT", "DEFERRABLE", rest @ ..] | ["DEFERRABLE", rest @ ..] => {
                words = rest;
                continue;
            }
            ["READ", "ONLY", rest @ ..] => (READ_ONLY, "on".to_owned(), rest),
            ["READ", "WRITE", rest @ ..] => (READ_ONLY, "off".to_owned(), rest),
            ["ISOLATION", "LEVEL", "SERIALIZABLE", rest @ ..] => (ISOLATION, "serializable".to_owned(), rest),
            ["ISOLATION", "LEVEL", first, second, rest @ ..] => {
                (ISOLATION, format!("{first} {second}"), rest)
            }
            [word, ..] => {
                return Err(Error::new(SYNTAX, format!("Syntax Error: {word} is no mode of a transaction")));
            }
        };
        changes.push(Change { name: format!("{prefix}{name}"), value: Some(value) });
        words = rest;
    }
}
