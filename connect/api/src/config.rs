//! Configuration key definitions, modelled on Kafka's `ConfigDef`. The REST API lists them and validates
//! values against them.

use std::collections::BTreeMap;
use std::time::Duration;

/// A connector or task configuration, as unvalidated strings.
pub type Config = BTreeMap<String, String>;

/// The type of a configuration value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigType {
    /// A string.
    String,
    /// A 16-bit signed integer.
    Short,
    /// A 32-bit signed integer.
    Int,
    /// A 64-bit signed integer.
    Long,
    /// A 64-bit floating-point number.
    Double,
    /// `true` or `false`.
    Boolean,
    /// A comma-separated list of strings.
    List,
    /// The class name of a plugin.
    Class,
    /// A secret string, which is hidden in responses and logs.
    Password,
}

/// The importance of a key to users, as in Kafka's `ConfigDef`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Importance {
    /// Most configurations set the key.
    High,
    /// Some configurations set the key.
    Medium,
    /// The key is needed only in special cases.
    Low,
}

/// The default of a key that is not set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DefaultValue {
    /// There is no default; the key must be set.
    Required,
    /// The key is optional and has no value by default.
    None,
    /// The key defaults to this value.
    Text(&'static str),
}

/// The definition of a configuration key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConfigKey {
    /// The name. A trailing `*` matches any suffix, for keys whose names contain parameters.
    pub name: &'static str,
    /// The type of its value.
    pub kind: ConfigType,
    /// A one-sentence description.
    pub documentation: &'static str,
    /// The default if the key is not set.
    pub default: DefaultValue,
    /// The importance to users.
    pub importance: Importance,
    /// The group under which user interfaces list the key.
    pub group: &'static str,
    /// The allowed values, compared case-insensitively; empty allows any value.
    pub allowed: &'static [&'static str],
    /// The inclusive minimum of an integer value.
    pub min: Option<i64>,
}

/// A validation error for one key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ConfigProblem {
    /// The key.
    pub key: String,
    /// The error message, which should explain how to fix the value.
    pub message: String,
}

impl ConfigProblem {
    /// Creates a validation error for `key`.
    #[must_use]
    pub fn new(key: &str, message: impl Into<String>) -> Self {
        Self { key: key.to_owned(), message: message.into() }
    }
}

impl ConfigKey {
    /// Defines a required key.
    #[must_use]
    pub const fn new(name: &'static str, kind: ConfigType, documentation: &'static str) -> Self {
        Self {
            name,
            kind,
            documentation,
            default: DefaultValue::Required,
            importance: Importance::High,
            group: "Connector",
            allowed: &[],
            min: None,
        }
    }

    /// Sets the default value.
    #[must_use]
    pub const fn or(self, default: &'static str) -> Self {
        Self { default: DefaultValue::Text(default), importance: Importance::Medium, ..self }
    }

    /// Makes the key optional, without a default value.
    #[must_use]
    pub const fn optional(self) -> Self {
        Self { default: DefaultValue::None, importance: Importance::Medium, ..self }
    }

    /// Sets the group under which the key is listed.
    #[must_use]
    pub const fn group(self, group: &'static str) -> Self {
        Self { group, ..self }
    }

    /// Restricts the key to the given values, ignoring case.
    #[must_use]
    pub const fn one_of(self, allowed: &'static [&'static str]) -> Self {
        Self { allowed, ..self }
    }

    /// Sets the inclusive minimum of an integer value.
    #[must_use]
    pub const fn at_least(self, min: i64) -> Self {
        Self { min: Some(min), ..self }
    }

    /// Returns the key's value in `config`, or else its default.
    #[must_use]
    pub fn text<'a>(&self, config: &'a Config) -> Option<&'a str> {
        match (config.get(self.name), self.default) {
            (Some(value), _) => Some(value),
            (None, DefaultValue::Text(value)) => Some(value),
            (None, DefaultValue::None | DefaultValue::Required) => None,
        }
    }

    /// Returns whether this definition applies to the key `name`.
    #[must_use]
    pub fn covers(&self, name: &str) -> bool {
        self.name.strip_suffix('*').map_or(name == self.name, |beginning| name.starts_with(beginning))
    }

    fn read(&self, config: &Config) -> Result<Option<ParsedSetting>, ConfigProblem> {
        if self.name.ends_with('*') {
            let covered = config.iter().filter(|(name, _)| self.covers(name));
            let covered = covered.map(|(name, value)| (name.clone(), value.clone())).collect();
            return Ok(Some(ParsedSetting::Several(covered)));
        }
        let Some(text) = self.text(config) else {
            if self.default == DefaultValue::Required {
                let name = self.name;
                let message =
                    format!("Missing required configuration \"{name}\" which has no default value.");
                return Err(ConfigProblem::new(name, message));
            }
            return Ok(None);
        };
        let invalid = |expected: String| {
            let shown = if self.kind == ConfigType::Password { "[hidden]" } else { text };
            let message = format!("Invalid value {shown} for configuration {}: {expected}", self.name);
            ConfigProblem::new(self.name, message)
        };
        let parsed = ParsedSetting::read(self.kind, text).map_err(|expected| invalid(expected.to_owned()))?;
        match (&parsed, self.min) {
            (ParsedSetting::Integer(value), Some(min)) if *value < min => {
                return Err(invalid(format!("Value must be at least {min}")));
            }
            _ => {}
        }
        let is_allowed = || self.allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(text.trim()));
        if !self.allowed.is_empty() && !is_allowed() {
            return Err(invalid(format!("String must be one of: {}", self.allowed.join(", "))));
        }
        Ok(Some(parsed))
    }
}

#[derive(Debug, Clone, PartialEq)]
enum ParsedSetting {
    Text(String),
    Integer(i64),
    Decimal(f64),
    Flag(bool),
    List(Vec<String>),
    Several(Config),
}

impl ParsedSetting {
    fn read(kind: ConfigType, text: &str) -> Result<Self, &'static str> {
        let trimmed = text.trim();
        let integer = |value: Option<i64>, expected| value.map(Self::Integer).ok_or(expected);
        match kind {
            ConfigType::String | ConfigType::Class | ConfigType::Password => Ok(Self::Text(text.to_owned())),
            ConfigType::Short => {
                integer(trimmed.parse::<i16>().ok().map(i64::from), "Not a number of type SHORT")
            }
            ConfigType::Int => {
                integer(trimmed.parse::<i32>().ok().map(i64::from), "Not a number of type INT")
            }
            ConfigType::Long => integer(trimmed.parse().ok(), "Not a number of type LONG"),
            ConfigType::Double => {
                trimmed.parse().map(Self::Decimal).map_err(|_| "Not a number of type DOUBLE")
            }
            ConfigType::Boolean => match trimmed.to_ascii_lowercase().as_str() {
                "true" => Ok(Self::Flag(true)),
                "false" => Ok(Self::Flag(false)),
                _ => Err("Expected value to be either true or false"),
            },
            ConfigType::List => {
                let items = trimmed.split(',').map(str::trim).filter(|item| !item.is_empty());
                Ok(Self::List(items.map(str::to_owned).collect()))
            }
        }
    }
}

/// The validated values of a plugin's keys.
///
/// The accessors panic if the key is not declared or has another type, because that is a bug in the plugin.
#[derive(Clone, PartialEq)]
pub struct Settings {
    values: BTreeMap<&'static str, Option<ParsedSetting>>,
}

impl Settings {
    /// Validates `config` against `keys`, ignoring any other keys.
    ///
    /// # Errors
    /// One problem for each missing or invalid key, with Kafka's messages.
    pub fn read(keys: &[ConfigKey], config: &Config) -> Result<Self, Vec<ConfigProblem>> {
        let mut values = BTreeMap::new();
        let mut problems = Vec::new();
        for key in keys {
            match key.read(config) {
                Ok(value) => drop(values.insert(key.name, value)),
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() { Ok(Self { values }) } else { Err(problems) }
    }

    /// Returns whether the plugin declares a key.
    #[must_use]
    pub fn declares(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    fn get(&self, key: &str) -> Option<&ParsedSetting> {
        let value = self.values.get(key);
        value.unwrap_or_else(|| panic!("the plugin does not declare the key {key}")).as_ref()
    }

    /// Returns a string value, or an empty string if the key has no value.
    #[must_use]
    pub fn text(&self, key: &str) -> &str {
        match self.get(key) {
            None => "",
            Some(ParsedSetting::Text(text)) => text,
            Some(_) => panic!("{key} is not declared as a string"),
        }
    }

    /// Returns the elements of a list; empty if the key has no value.
    #[must_use]
    pub fn list(&self, key: &str) -> &[String] {
        match self.get(key) {
            None => &[],
            Some(ParsedSetting::List(items)) => items,
            Some(_) => panic!("{key} is not declared as a list"),
        }
    }

    /// Returns all entries that match `key`, a name with a trailing `*`.
    #[must_use]
    pub fn several(&self, key: &str) -> &Config {
        match self.get(key) {
            Some(ParsedSetting::Several(covered)) => covered,
            _ => panic!("{key} is not declared as a wildcard key"),
        }
    }

    /// Returns an integer, or `None` if the key has no value.
    #[must_use]
    pub fn optional_integer(&self, key: &str) -> Option<i64> {
        match self.get(key)? {
            ParsedSetting::Integer(value) => Some(*value),
            _ => panic!("{key} is not declared as an integer"),
        }
    }

    /// Returns the integer value of a key that is required or has a default.
    #[must_use]
    pub fn integer(&self, key: &str) -> i64 {
        self.optional_integer(key).unwrap_or_else(|| panic!("{key} must be required or have a default"))
    }

    /// Returns an integer as `usize`. The key must be declared with a non-negative minimum.
    #[must_use]
    pub fn count(&self, key: &str) -> usize {
        usize::try_from(self.integer(key))
            .unwrap_or_else(|_| panic!("{key} must be declared with a non-negative minimum"))
    }

    /// Returns a number of milliseconds as a duration. The key must be declared with a non-negative minimum.
    #[must_use]
    pub fn milliseconds(&self, key: &str) -> Duration {
        Duration::from_millis(self.count(key) as u64)
    }

    /// Returns the floating-point value of a key that is required or has a default.
    #[must_use]
    pub fn decimal(&self, key: &str) -> f64 {
        match self.get(key) {
            Some(ParsedSetting::Decimal(value)) => *value,
            _ => panic!("{key} must be declared as a double that is required or has a default"),
        }
    }

    /// Returns a boolean value, or `false` if the key has no value.
    #[must_use]
    pub fn is_set(&self, key: &str) -> bool {
        match self.get(key) {
            None => false,
            Some(ParsedSetting::Flag(value)) => *value,
            Some(_) => panic!("{key} is not declared as a boolean"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: &[ConfigKey] = &[
        ConfigKey::new("file", ConfigType::String, ""),
        ConfigKey::new("batch.size", ConfigType::Int, "").or("2000").at_least(1),
        ConfigKey::new("mode", ConfigType::String, "").or("insert").one_of(&["insert", "upsert"]),
        ConfigKey::new("password", ConfigType::Password, "").optional().one_of(&["x"]),
        ConfigKey::new("fields", ConfigType::List, "").optional(),
        ConfigKey::new("mask.*", ConfigType::String, "").optional(),
    ];

    fn read(pairs: &[(&str, &str)]) -> Result<Settings, Vec<String>> {
        let config = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let texts = |problems: Vec<ConfigProblem>| problems.iter().map(ToString::to_string).collect();
        Settings::read(KEYS, &config).map_err(texts)
    }

    #[test]
    fn missing_keys_get_their_defaults() {
        let settings = read(&[("file", "a.txt"), ("fields", "a, b,")]).unwrap();
        assert_eq!((settings.text("file"), settings.count("batch.size")), ("a.txt", 2000));
        assert_eq!(settings.list("fields"), ["a", "b"]);
        assert_eq!(settings.text("password"), "");
    }

    #[test]
    fn a_wildcard_key_matches_by_prefix() {
        let settings = read(&[("file", ""), ("mask.3.chars", "name"), ("masks", "x")]).unwrap();
        let expected = Config::from([("mask.3.chars".to_owned(), "name".to_owned())]);
        assert_eq!(settings.several("mask.*"), &expected);
    }

    #[test]
    fn all_problems_are_reported_together_with_kafkas_messages() {
        let wrong = [("batch.size", "0"), ("mode", "delete"), ("password", "secret")];
        assert_eq!(
            read(&wrong).err().unwrap(),
            [
                "Missing required configuration \"file\" which has no default value.",
                "Invalid value 0 for configuration batch.size: Value must be at least 1",
                "Invalid value delete for configuration mode: String must be one of: insert, upsert",
                "Invalid value [hidden] for configuration password: String must be one of: x",
            ]
        );
        let error = read(&[("file", ""), ("batch.size", "many")]).err().unwrap();
        assert_eq!(error, ["Invalid value many for configuration batch.size: Not a number of type INT"]);
    }
}
