//! The keys of one role, and the validation of a configuration against them.

use std::collections::BTreeMap;
use std::fmt;

use tidemill_text::nearest;

use crate::{Key, Kind, Properties, Settings, Status, providers};

/// The keys of one role, parsed from a table with one line per declaration:
///
/// ```text
/// name[,name...]  type  default  accepts  status[,flag...]  meaning
/// ```
///
/// * `-` marks an empty column, and `""` an empty default. A line without a meaning repeats the previous one.
/// * `accepts` is `>=min`, `min..max`, `min..max|or`, `one-of:a,b`, `any-case:a,b`, `non-empty` or `throttled-replicas`.
/// * `status` is `honoured`, `ignored` or `unsupported` (see [`Status`]).
/// * The flag `alias:new.name` marks a deprecated name, `allow:a|b` lists harmless values of an unsupported key, and
///   `internal` hides a key from the reference. A misspelling of a key with the flag `restricts` is an error, because
///   ignoring it would leave a server open. Roles may define other flags.
///
/// ```
/// use tidemill_config::{Catalog, Properties};
///
/// let catalog = Catalog::new("linger.ms long 5 >=0 honoured How long a batch waits for more records.");
/// let settings = catalog.read(&Properties::from([("lingr.ms".to_owned(), "1".to_owned())]))?;
/// assert_eq!(settings.integer::<i64>("linger.ms"), 5);
/// assert!(settings.warnings()[0].message.ends_with("did you mean linger.ms?"));
/// # Ok::<(), tidemill_config::InvalidSetting>(())
/// ```
#[derive(Debug)]
pub struct Catalog {
    keys: BTreeMap<&'static str, Key>,
    /// Other catalogs, each under a prefix that may be empty.
    included: Vec<(&'static str, &'static Catalog)>,
    empty_is_unset: bool,
}

/// A value that its key does not accept.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}={value}: expected {expected}")]
#[non_exhaustive]
pub struct InvalidSetting {
    /// The key as given.
    pub key: String,
    /// The value as given; a secret is hidden.
    pub value: String,
    /// The acceptable values.
    pub expected: String,
}

/// A key that was set and has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Warning {
    /// The key as given.
    pub key: String,
    /// A sentence that names the key and the reason.
    pub message: String,
}

/// A declaration and the prefix under which it was found.
struct Declaration<'a> {
    key: &'a Key,
    prefix: String,
    empty_is_unset: bool,
}

impl InvalidSetting {
    /// Creates the error, hiding the value if the key names a secret.
    pub fn new(key: &str, value: &str, expected: impl Into<String>) -> Self {
        let value = if is_secret_name(key) || has_url_password(value) { "[hidden]" } else { value };
        Self { key: key.to_owned(), value: value.to_owned(), expected: expected.into() }
    }
}

impl Warning {
    /// Creates the warning for a key that has no effect.
    #[must_use]
    pub fn no_effect(key: &str, reason: &str) -> Self {
        Self { key: key.to_owned(), message: format!("{key} has no effect. {reason}") }
    }

    /// Creates the warning for an unknown key, suggesting the nearest of the `known` keys.
    pub fn unknown(key: &str, known: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let meant = nearest(key, known, |name| name.as_ref());
        let suggestion = meant.map(|name| format!("; did you mean {}?", name.as_ref())).unwrap_or_default();
        let message = format!("unknown configuration key {} is ignored{suggestion}", key.escape_debug());
        Self { key: key.to_owned(), message }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

/// Returns whether a key's name suggests that its value is a secret.
#[must_use]
pub fn is_secret_name(key: &str) -> bool {
    const PARTS: [&str; 9] = [
        "password",
        "secret",
        "jaas",
        "credential",
        "user.info",
        "keystore.key",
        "key.pem",
        "api.key",
        "token",
    ];
    let key = key.to_ascii_lowercase();
    PARTS.iter().any(|part| key.contains(part))
}

/// Returns whether a value has a URL with a password, such as `https://user:password@host`.
#[must_use]
pub fn has_url_password(value: &str) -> bool {
    value.split("://").skip(1).any(|rest| {
        let authority = rest.split('/').next().unwrap_or_default();
        authority.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'))
    })
}

impl Catalog {
    /// Parses a table.
    ///
    /// # Panics
    /// If a line is malformed or a key is declared twice.
    #[must_use]
    pub fn new(table: &'static str) -> Self {
        let mut keys = BTreeMap::new();
        let mut meaning = "";
        for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            for key in Key::parse(line, meaning).unwrap_or_else(|| panic!("malformed declaration: {line}")) {
                meaning = key.meaning;
                assert!(keys.insert(key.name, key).is_none(), "declared twice: {line}");
            }
        }
        Self { keys, included: Vec::new(), empty_is_unset: false }
    }

    /// Also accepts the keys of `other` under `prefix`. This catalog's own declarations take precedence.
    #[must_use]
    pub fn including(mut self, prefix: &'static str, other: &'static Self) -> Self {
        self.included.push((prefix, other));
        self
    }

    /// Treats an empty value of this catalog's own keys as if the key were not set, unless the key has the flag
    /// `may-be-empty`.
    #[must_use]
    pub fn empty_is_unset(self) -> Self {
        Self { empty_is_unset: true, ..self }
    }

    /// Returns this catalog's own keys, ordered by name.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.keys.values()
    }

    /// Returns the declaration that applies to `name`.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<&Key> {
        self.look_up(name).map(|found| found.key)
    }

    fn look_up(&self, name: &str) -> Option<Declaration<'_>> {
        let covers = |key: &&Key| key.name.strip_suffix('*').is_some_and(|prefix| name.starts_with(prefix));
        let wildcard = || self.keys().filter(covers).max_by_key(|key| key.name.len());
        if let Some(key) = self.keys.get(name).or_else(wildcard) {
            return Some(Declaration { key, prefix: String::new(), empty_is_unset: self.empty_is_unset });
        }
        self.included.iter().find_map(|(prefix, other)| {
            let found = other.look_up(name.strip_prefix(prefix)?)?;
            Some(Declaration { prefix: format!("{prefix}{}", found.prefix), ..found })
        })
    }

    /// Returns the full names of all keys, including the keys of included catalogs.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        let mut names: Vec<String> =
            self.keys().filter(|key| !key.name.ends_with('*')).map(|key| key.name.to_owned()).collect();
        for (prefix, other) in &self.included {
            names.extend(other.names().into_iter().map(|name| format!("{prefix}{name}")));
        }
        names
    }

    /// Validates a configuration, and replaces deprecated names by current ones.
    ///
    /// # Errors
    /// [`InvalidSetting`] for the first value that is malformed or unsupported.
    pub fn read(&self, properties: &Properties) -> Result<Settings<'_>, InvalidSetting> {
        let mut values = Properties::new();
        let mut warnings = Vec::new();
        for (name, value) in properties {
            let Some(Declaration { key, prefix, empty_is_unset }) = self.look_up(name) else {
                self.reject_misspelt_restriction(name, value)?;
                warnings.push(Warning::unknown(name, self.names()));
                continue;
            };
            warnings.extend(providers::unknown_parameter(name));
            if empty_is_unset && !key.has_flag("may-be-empty") && value.trim().is_empty() {
                continue;
            }
            let current = key.alias_of().map_or_else(|| name.clone(), |current| format!("{prefix}{current}"));
            let key = self.find(&current).unwrap_or(key);
            let shown = if key.kind == Kind::Password { "[hidden]" } else { value };
            let value = key.check(value).map_err(|expected| InvalidSetting::new(name, shown, expected))?;
            if current != *name && properties.contains_key(&current) {
                warnings
                    .push(Warning::no_effect(name, &format!("{current} is also set and takes precedence.")));
            } else if key.status != Status::Ignored {
                values.insert(current, value);
            } else if key.default.is_none() || !key.is_harmless(&value) {
                warnings.push(Warning::no_effect(name, key.meaning));
            }
        }
        Ok(Settings::new(self, values, warnings))
    }

    fn reject_misspelt_restriction(&self, name: &str, value: &str) -> Result<(), InvalidSetting> {
        let meant =
            nearest(name, self.names(), String::as_str).filter(|meant| meant.len().abs_diff(name.len()) < 2);
        match meant.filter(|meant| self.find(meant).is_some_and(|key| key.has_flag("restricts"))) {
            Some(meant) => {
                Err(InvalidSetting::new(name, value, format!("the key {meant}; this one is unknown")))
            }
            None => Ok(()),
        }
    }

    /// Picks this catalog's keys out of a larger configuration, except for ignored ones.
    ///
    /// Each of `prefixes` is stripped in turn, and a later prefix takes precedence.
    #[must_use]
    pub fn select(&self, properties: &Properties, prefixes: &[&str]) -> Properties {
        let mut selected = Properties::new();
        for prefix in prefixes {
            for (name, value) in properties {
                if let Some(name) = name.strip_prefix(prefix)
                    && self.find(name).is_some_and(|key| key.status != Status::Ignored)
                {
                    selected.insert(name.to_owned(), value.clone());
                }
            }
        }
        selected
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;

    static CLIENT: LazyLock<Catalog> = LazyLock::new(|| {
        Catalog::new(
            "cache.bytes long 10 >=0 honoured The size.\n\
             old.cache - - - honoured,alias:cache.bytes Deprecated.\n\
             protocol string PLAIN - unsupported There is no TLS.\n\
             metrics.*,jmx - - - ignored There is no JMX.",
        )
    });

    fn read(pairs: &[(&str, &str)]) -> Result<(Properties, Vec<String>), String> {
        let catalog = Catalog::new("").including("", &CLIENT).including("main.", &CLIENT);
        let properties = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let settings = catalog.read(&properties).map_err(|error| error.to_string())?;
        Ok((settings.values().clone(), settings.warnings().iter().map(ToString::to_string).collect()))
    }

    #[test]
    fn a_deprecated_name_is_validated_and_renamed_under_its_prefix() {
        assert_eq!(read(&[("main.old.cache", " 5 ")]).unwrap().0["main.cache.bytes"], "5");
        assert_eq!(read(&[("old.cache", "-1")]).unwrap_err(), "old.cache=-1: expected a value of at least 0");
        let (values, warnings) = read(&[("old.cache", "1"), ("cache.bytes", "2")]).unwrap();
        assert_eq!(values["cache.bytes"], "2");
        assert_eq!(warnings, ["old.cache has no effect. cache.bytes is also set and takes precedence."]);
    }

    #[test]
    fn an_unsupported_key_fails_under_any_prefix_unless_it_has_its_default() {
        assert!(read(&[("main.protocol", "plain")]).unwrap().1.is_empty());
        let expected = "main.protocol=SSL: expected PLAIN; anything else is not supported. There is no TLS.";
        assert_eq!(read(&[("main.protocol", "SSL")]).unwrap_err(), expected);
    }

    #[test]
    fn ignored_and_unknown_keys_cause_warnings_and_are_not_listed() {
        let (values, warnings) = read(&[("main.cach.bytes", "1"), ("metrics.level", "x")]).unwrap();
        assert!(values.is_empty());
        let unknown = "unknown configuration key main.cach.bytes is ignored; did you mean main.cache.bytes?";
        assert_eq!(warnings, [unknown, "metrics.level has no effect. There is no JMX."]);
    }
}
