//! Converter descriptors (class name, configuration keys and constructor), and their lookup by class name.

use tidemill_connect_api::{Config, ConfigKey, ConfigProblem, Converter, Settings};

use super::ALL;

/// Describes a converter class.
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

/// Creates the converter that `class` names. `config` holds its keys, without the prefix.
///
/// # Errors
/// The problems found, if the class is unknown or its keys are invalid.
pub(crate) fn build(class: &str, config: &Config) -> Result<Box<dyn Converter>, Vec<ConfigProblem>> {
    let Some(kind) = find(class) else {
        let known: Vec<&str> = ALL.iter().map(|kind| kind.class).collect();
        let message = format!("Unknown converter {class}. Available converters: {}", known.join(", "));
        return Err(vec![ConfigProblem::new("", message)]);
    };
    Ok((kind.build)(&Settings::read(kind.keys, config)?))
}
