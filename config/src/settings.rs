//! A validated configuration.

use std::str::FromStr;
use std::time::Duration;

use crate::{Catalog, Properties, Warning, list_elements};

/// The values that passed [`Catalog::read`], with the catalog's defaults as a fallback.
///
/// The accessors panic for a key that the catalog does not declare with a matching type: that is a bug in the caller.
#[derive(Debug)]
pub struct Settings<'a> {
    catalog: &'a Catalog,
    values: Properties,
    warnings: Vec<Warning>,
}

impl<'a> Settings<'a> {
    pub(crate) fn new(catalog: &'a Catalog, values: Properties, warnings: Vec<Warning>) -> Self {
        Self { catalog, values, warnings }
    }

    /// Returns the keys that were set and take effect, under their current names.
    #[must_use]
    pub fn values(&self) -> &Properties {
        &self.values
    }

    /// Returns a warning for each key that was set and has no effect.
    #[must_use]
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// Returns whether `name` was set.
    #[must_use]
    pub fn is_set(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// Returns the value or the default, unless that is missing or empty.
    #[must_use]
    pub fn optional(&self, name: &str) -> Option<&str> {
        let key = self.catalog.find(name).unwrap_or_else(|| panic!("{name} is not declared"));
        self.values.get(name).map(String::as_str).or(key.default).filter(|value| !value.is_empty())
    }

    /// Returns the value or the default; an empty string if there is neither.
    #[must_use]
    pub fn text(&self, name: &str) -> &str {
        self.optional(name).unwrap_or_default()
    }

    /// Returns the elements of a list.
    #[must_use]
    pub fn list(&self, name: &str) -> Vec<&str> {
        list_elements(self.text(name)).into_iter().filter(|element| !element.is_empty()).collect()
    }

    /// Returns a boolean; false if there is no value.
    #[must_use]
    pub fn boolean(&self, name: &str) -> bool {
        self.optional(name) == Some("true")
    }

    /// Returns a number whose declared bounds fit `T`, if it has a value.
    #[must_use]
    pub fn optional_integer<T: FromStr>(&self, name: &str) -> Option<T> {
        let parsed = self.optional(name)?.parse().ok();
        Some(
            parsed.unwrap_or_else(|| {
                panic!("the declared type or bounds of {name} do not fit the requested type")
            }),
        )
    }

    /// Returns a number that has a default, and whose declared bounds fit `T`.
    #[must_use]
    pub fn integer<T: FromStr>(&self, name: &str) -> T {
        self.optional_integer(name).unwrap_or_else(|| panic!("{name} has no default"))
    }

    /// Returns a non-negative number of milliseconds.
    #[must_use]
    pub fn millis(&self, name: &str) -> Duration {
        Duration::from_millis(self.integer(name))
    }
}
