//! The declaration of one configuration key.

use crate::kind::{Accepts, Kind, list_elements};

/// The effect of setting a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// The key takes effect.
    Honoured,
    /// The key has no effect and ignoring it is harmless; setting it causes a warning.
    Ignored,
    /// Ignoring the key would change results or weaken a guarantee or security; setting it is an error.
    Unsupported,
}

/// One configuration key.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Key {
    /// The name. A trailing `*` matches any suffix.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The value when it is not set.
    pub default: Option<&'static str>,
    /// The bounds of its value.
    pub accepts: Accepts,
    /// The effect of setting it.
    pub status: Status,
    /// Its meaning, or the reason why it is ignored or unsupported.
    pub meaning: &'static str,
    flags: Vec<&'static str>,
}

impl Key {
    /// Parses one table line, which may declare several keys. A line without a meaning takes `previous_meaning`.
    pub(crate) fn parse(line: &'static str, previous_meaning: &'static str) -> Option<Vec<Self>> {
        let mut rest = line;
        let mut column = || {
            let (column, after) = rest.split_once(' ').unwrap_or((rest, ""));
            rest = after.trim_start();
            column
        };
        let names = column();
        let kind = Kind::from_word(column())?;
        let default = match column() {
            "-" => None,
            "\"\"" => Some(""),
            value => Some(value),
        };
        let accepts = Accepts::from_rule(column())?;
        let flags: Vec<&str> = column().split(',').collect();
        let status = match flags[0] {
            "honoured" => Status::Honoured,
            "ignored" => Status::Ignored,
            "unsupported" => Status::Unsupported,
            _ => return None,
        };
        let meaning = if rest.is_empty() { previous_meaning } else { rest };
        let key = Self { name: names, kind, default, accepts, status, meaning, flags };
        Some(names.split(',').map(|name| Self { name, ..key.clone() }).collect())
    }

    /// Returns whether the table gives the key this flag.
    #[must_use]
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
    }

    /// Returns the arguments of the flag `name:a|b`; none if the key lacks the flag.
    pub fn flag_arguments(&self, name: &str) -> impl Iterator<Item = &'static str> + use<> {
        let arguments = self.flags.iter().find_map(|flag| flag.strip_prefix(name)?.strip_prefix(':'));
        arguments.into_iter().flat_map(|arguments| arguments.split('|'))
    }

    /// Returns the current name, if this one is deprecated.
    #[must_use]
    pub fn alias_of(&self) -> Option<&'static str> {
        self.flag_arguments("alias").next()
    }

    /// Validates `value` and returns its canonical form.
    ///
    /// # Errors
    /// A description of the expected values.
    pub fn check(&self, value: &str) -> Result<String, String> {
        let value = self.accepts.check(self.kind, value)?;
        if self.status == Status::Unsupported && !self.is_harmless(&value) {
            let allowed: Vec<&str> = self.harmless_values().collect();
            let allowed = if allowed.is_empty() { "no value".to_owned() } else { allowed.join(" or ") };
            return Err(format!("{allowed}; anything else is not supported. {}", self.meaning));
        }
        let Accepts::OneOfInAnyCase(words) = &self.accepts else { return Ok(value) };
        Ok(words
            .iter()
            .find(|word| word.eq_ignore_ascii_case(&value))
            .map_or(value, |word| (*word).to_owned()))
    }

    /// Returns the values of an unsupported key that describe the actual behaviour.
    pub(crate) fn harmless_values(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.default.filter(|default| !default.is_empty()).into_iter().chain(self.flag_arguments("allow"))
    }

    /// Returns whether `value` is empty or describes the actual behaviour, ignoring Java packages and list
    /// order.
    pub(crate) fn is_harmless(&self, value: &str) -> bool {
        let canonical = |value: &str| {
            let simple = |element: &&str| match self.kind {
                Kind::Class => element.rsplit('.').next().unwrap_or(element).to_lowercase(),
                _ => element.to_lowercase(),
            };
            let mut elements: Vec<String> = list_elements(value).iter().map(simple).collect();
            elements.sort_unstable();
            elements
        };
        value.is_empty() || self.harmless_values().any(|harmless| canonical(harmless) == canonical(value))
    }
}
