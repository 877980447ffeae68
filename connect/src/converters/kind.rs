//! What a converter is called, what it is told, and how it is made.

use tidemill_connect_api::{Config, ConfigKey, ConfigProblem, Converter, Settings};

use super::ALL;

/// A kind of converter.
pub(crate) struct ConverterKind {
    /// The name of the Java class.
    pub(crate) class: &'static str,
    pub(crate) keys: &'static [ConfigKey],
    pub(super) build: fn(&Settings) -> Box<dyn Converter>,
}

/// Finds the converter that `class` names, with or without its package.
pub(crate) fn find(class: &str) -> Option<&'static ConverterKind> {
    ALL.iter().find(|kind| [Some(kind.class), kind.class.rsplit('.').next()].contains(&Some(class.trim())))
}

/// Makes the converter that `class` names; `config` has its keys without the prefix.
///
/// # Errors
/// What is wrong with the class or its keys.
pub(crate) fn build(class: &str, config: &Config) -> Result<Box<dyn Converter>, Vec<ConfigProblem>> {
    let Some(kind) = find(class) else {
        let known: Vec<&str> = ALL.iter().map(|kind| kind.class).collect();
        let message = format!("There is no converter {class}; there are {}", known.join(", "));
        return Err(vec![ConfigProblem::new("", message)]);
    };
    Ok((kind.build)(&Settings::read(kind.keys, config)?))
}
