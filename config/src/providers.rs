//! Kafka's config providers (KIP-421), which resolve references in values.
//!
//! ```text
//! ${env:NAME}              config.providers.env.param.allowlist.pattern=DB_.*
//! ${file:PATH:KEY}         config.providers.file.param.allowed.paths=/run/secrets        a key of a properties file
//! ${directory:PATH:NAME}   config.providers.directory.param.allowed.paths=/run/secrets   one file per secret
//! ```
//!
//! Unlike in Kafka, a connector may read only the variables and paths that the parameters allow: otherwise any user of
//! the REST API could read every file. A process's own configuration is restricted only if a parameter is set.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path, PathBuf};

use regex::Regex;

use crate::{InvalidSetting, Properties, Warning, decode, parse_properties};

/// Kafka's provider classes, with their conventional names.
const KINDS: [(&str, &str); 3] = [
    ("env", "EnvVarConfigProvider"),
    ("file", "FileConfigProvider"),
    ("directory", "DirectoryConfigProvider"),
];

const USUAL_NAMES: &str = "env,file,directory";

/// Why a reference cannot be resolved.
#[derive(Debug, thiserror::Error)]
#[error("{reference} in the value of {key} {problem}")]
pub struct ProviderError {
    key: String,
    reference: String,
    problem: String,
}

/// The providers that a configuration declares.
#[derive(Debug, Clone)]
pub struct Providers {
    by_name: BTreeMap<String, ProviderKind>,
}

/// Resolves the references in a process's own configuration, using the providers that it names in `config.providers`.
///
/// Never pass it a configuration that came from a remote user: it reads the environment and local files.
///
/// # Errors
/// [`InvalidSetting`] if a provider is unknown or a reference cannot be resolved.
pub fn resolve_references(properties: &Properties) -> Result<Properties, InvalidSetting> {
    let providers = Providers::new(properties, "", true)?;
    let undeclared = Providers::new(&Properties::new(), USUAL_NAMES, false)?;
    let mut resolved = properties.clone();
    for (key, value) in &mut resolved {
        if undeclared.is_reference(value) && !providers.is_reference(value) {
            return Err(InvalidSetting::new(key, value, "its provider to be named in config.providers"));
        }
        *value = providers.resolve(key, value, &mut Vec::new()).map_err(|error| {
            InvalidSetting::new(
                key,
                value,
                format!("a reference that resolves, but {} {}", error.reference, error.problem),
            )
        })?;
    }
    Ok(resolved)
}

/// Returns a warning if `key` belongs to a provider and is neither its class nor one of its parameters.
pub(crate) fn unknown_parameter(key: &str) -> Option<Warning> {
    let (name, rest) = key.strip_prefix("config.providers.")?.split_once('.')?;
    let known = ["class", "param.allowlist.pattern", "param.allowed.paths"];
    let full = known.map(|known| format!("config.providers.{name}.{known}"));
    (!known.contains(&rest)).then(|| Warning::unknown(key, full))
}

#[derive(Debug, Clone)]
enum ProviderKind {
    Environment { allowed: Option<Regex> },
    File { allowed: Vec<PathBuf> },
    Directory { allowed: Vec<PathBuf> },
}

/// The result of a provider lookup.
enum ProviderLookup {
    Secret(String),
    Missing,
    NotAllowed,
    Unreadable(io::Error),
}

impl Providers {
    /// Creates the providers for connector configurations, which can read only the variables and paths that
    /// their parameters allow.
    ///
    /// # Errors
    /// [`InvalidSetting`] if a class is unknown or a pattern is malformed.
    pub fn restricted(properties: &Properties) -> Result<Self, InvalidSetting> {
        Self::new(properties, USUAL_NAMES, false)
    }

    fn new(properties: &Properties, default_names: &str, is_trusted: bool) -> Result<Self, InvalidSetting> {
        let names = properties.get("config.providers").map_or(default_names, String::as_str);
        let names = names.split(',').map(str::trim).filter(|name| !name.is_empty());
        let source = |name: &str| Ok((name.to_owned(), ProviderKind::new(name, properties, is_trusted)?));
        Ok(Self { by_name: names.map(source).collect::<Result<_, InvalidSetting>>()? })
    }

    /// Returns whether a value contains a reference.
    #[must_use]
    pub fn is_reference(&self, value: &str) -> bool {
        self.next(value).is_some()
    }

    /// Finds the first reference. Returns the text before it, its provider with the reference, and the text
    /// after it.
    fn next<'a>(&'a self, text: &'a str) -> Option<(&'a str, (&'a ProviderKind, &'a str), &'a str)> {
        let mut from = 0;
        loop {
            let start = from + text.get(from..)?.find("${")?;
            let end = start + text[start..].find('}')?;
            let reference = &text[start..=end];
            let name = text[start + 2..end].split_once(':').map(|(name, _)| name);
            if let Some(source) = name.and_then(|name| self.by_name.get(name)) {
                return Some((&text[..start], (source, reference), &text[end + 1..]));
            }
            from = start + 2;
        }
    }

    /// Replaces the references in the value of `key`, and adds each resolved string to `secrets`.
    ///
    /// # Errors
    /// [`ProviderError`] if a reference is not allowed, does not exist or cannot be read.
    pub fn resolve(
        &self,
        key: &str,
        value: &str,
        secrets: &mut Vec<String>,
    ) -> Result<String, ProviderError> {
        let mut resolved = String::new();
        let mut rest = value;
        while let Some((before, (source, reference), behind)) = self.next(rest) {
            let (name, wanted) = reference[2..reference.len() - 1].split_once(':').unwrap_or_default();
            let problem = match source.find(wanted) {
                ProviderLookup::Secret(secret) => {
                    resolved.extend([before, &secret]);
                    secrets.push(secret);
                    rest = behind;
                    continue;
                }
                ProviderLookup::Missing => "does not exist".to_owned(),
                ProviderLookup::NotAllowed => {
                    format!(
                        "is not allowed: name it in config.providers.{name}.param.{}",
                        source.allowed_by()
                    )
                }
                ProviderLookup::Unreadable(error) => format!("cannot be read: {error}"),
            };
            return Err(ProviderError { key: key.to_owned(), reference: reference.to_owned(), problem });
        }
        resolved.push_str(rest);
        Ok(resolved)
    }
}

impl ProviderKind {
    fn new(name: &str, properties: &Properties, is_trusted: bool) -> Result<Self, InvalidSetting> {
        let class_key = format!("config.providers.{name}.class");
        let usual = KINDS.iter().find(|(kind, _)| *kind == name).map_or("", |(_, class)| class);
        let class = properties.get(&class_key).map_or(usual, |class| class.trim());
        let simple = class.rsplit('.').next().unwrap_or_default();
        let parameter = |parameter: &str| {
            let key = format!("config.providers.{name}.param.{parameter}");
            (properties.get(&key).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty()), key)
        };
        let paths = || {
            let paths =
                parameter("allowed.paths").0.or(is_trusted.then(|| "/".to_owned())).unwrap_or_default();
            paths.split(',').map(str::trim).filter(|path| !path.is_empty()).map(PathBuf::from).collect()
        };
        match KINDS.iter().find(|(_, known)| *known == simple) {
            Some(("env", _)) => {
                let (pattern, key) = parameter("allowlist.pattern");
                let allowed = pattern.or(is_trusted.then(|| ".*".to_owned())).map(|pattern| {
                    let whole = Regex::new(&tidemill_text::whole_pattern(&pattern));
                    whole.map_err(|error| {
                        InvalidSetting::new(&key, &pattern, format!("a regular expression ({error})"))
                    })
                });
                Ok(Self::Environment { allowed: allowed.transpose()? })
            }
            Some(("file", _)) => Ok(Self::File { allowed: paths() }),
            Some(_) => Ok(Self::Directory { allowed: paths() }),
            None => {
                let known: Vec<&str> = KINDS.iter().map(|(_, class)| *class).collect();
                Err(InvalidSetting::new(&class_key, class, known.join(", ")))
            }
        }
    }

    /// Returns the name of the provider's allow-list parameter.
    fn allowed_by(&self) -> &'static str {
        match self {
            Self::Environment { .. } => "allowlist.pattern",
            Self::File { .. } | Self::Directory { .. } => "allowed.paths",
        }
    }

    fn find(&self, wanted: &str) -> ProviderLookup {
        let (path, name) = wanted.split_once(':').unwrap_or(("", wanted));
        match self {
            Self::Environment { allowed } => match allowed {
                Some(allowed) if allowed.is_match(name) => {
                    std::env::var(name).map_or(ProviderLookup::Missing, ProviderLookup::Secret)
                }
                _ => ProviderLookup::NotAllowed,
            },
            Self::File { allowed } => {
                read(allowed, Path::new(path), |bytes| match parse_properties(&decode(&bytes)) {
                    Ok(mut properties) => {
                        properties.remove(name).map_or(ProviderLookup::Missing, ProviderLookup::Secret)
                    }
                    // Omit the escape sequence, which is part of a secret.
                    Err(error) => ProviderLookup::Unreadable(io::Error::other(format!(
                        "invalid escape in line {}",
                        error.line
                    ))),
                })
            }
            Self::Directory { allowed } => read(allowed, &Path::new(path).join(name), |bytes| {
                let secret = String::from_utf8(bytes).map_err(io::Error::other);
                secret.map_or_else(ProviderLookup::Unreadable, ProviderLookup::Secret)
            }),
        }
    }
}

/// Reads a file under one of the allowed paths. Symbolic links that lead outside them are rejected.
fn read(allowed: &[PathBuf], path: &Path, find: impl FnOnce(Vec<u8>) -> ProviderLookup) -> ProviderLookup {
    let is_below = |real: &Path| {
        let mut allowed = allowed.iter().filter_map(|allowed| allowed.canonicalize().ok());
        allowed.any(|allowed| real.starts_with(allowed))
    };
    let is_plain = path.components().all(|part| part != Component::ParentDir);
    match path.canonicalize() {
        Ok(real) if is_below(&real) => std::fs::read(&real).map_or_else(ProviderLookup::Unreadable, find),
        Err(error) if is_plain && allowed.iter().any(|allowed| path.starts_with(allowed)) => {
            if error.kind() == io::ErrorKind::NotFound {
                ProviderLookup::Missing
            } else {
                ProviderLookup::Unreadable(error)
            }
        }
        // Do not reveal whether a file outside the allowed paths exists.
        _ => ProviderLookup::NotAllowed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(pairs: &[(&str, &str)]) -> Providers {
        let pairs = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        Providers::restricted(&pairs.collect()).unwrap()
    }

    fn resolve(sources: &Providers, value: &str) -> Result<String, String> {
        sources.resolve("password", value, &mut Vec::new()).map_err(|error| error.to_string())
    }

    #[test]
    fn own_configuration_uses_the_providers_that_it_declares() {
        let mut properties = Properties::from([("name".to_owned(), "${env:CARGO_PKG_NAME}".to_owned())]);
        assert!(resolve_references(&properties).unwrap_err().expected.contains("config.providers"));
        properties.insert("config.providers".to_owned(), "env".to_owned());
        assert_eq!(resolve_references(&properties).unwrap()["name"], "tidemill-config");
        properties.insert("config.providers.env.param.allowlist.pattern".to_owned(), "DB_.*".to_owned());
        assert!(resolve_references(&properties).unwrap_err().expected.contains("is not allowed"));
    }

    #[test]
    fn embedded_references_resolve_and_other_dollar_signs_are_kept() {
        let sources = sources(&[("config.providers.env.param.allowlist.pattern", "CARGO_PKG_.*")]);
        assert_eq!(resolve(&sources, "a ${env:CARGO_PKG_NAME}!").unwrap(), "a tidemill-config!");
        for text in ["${topic}-${timestamp}", "${other:x}", "${env", "$1"] {
            assert_eq!(resolve(&sources, text).unwrap(), text);
            assert!(!sources.is_reference(text), "{text}");
        }
        assert!(sources.is_reference("${other:x}${env:A}"));
        assert!(resolve(&sources, "${env:CARGO_PKG_NONE}").unwrap_err().contains("does not exist"));
    }

    #[test]
    fn only_allowed_paths_can_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let inside = dir.path().join("in");
        let outside = dir.path().join("out");
        std::fs::create_dir_all(&inside).unwrap();
        std::fs::create_dir_all(&outside).unwrap();
        std::fs::write(inside.join("db"), "password=canary\n").unwrap();
        std::fs::write(outside.join("db"), "password=other\n").unwrap();
        std::os::unix::fs::symlink(outside.join("db"), inside.join("link")).unwrap();
        let inside = inside.to_str().unwrap();
        let outside = outside.to_str().unwrap();
        let allowing = sources(&[
            ("config.providers", "secrets, directory"),
            ("config.providers.secrets.class", "org.apache.kafka.common.config.provider.FileConfigProvider"),
            ("config.providers.secrets.param.allowed.paths", inside),
        ]);
        assert_eq!(resolve(&allowing, &format!("${{secrets:{inside}/db:password}}")).unwrap(), "canary");
        let refused = [
            format!("${{secrets:{outside}/db:password}}"),
            format!("${{secrets:{inside}/../out/db:password}}"),
            format!("${{secrets:{inside}/link:password}}"),
            format!("${{directory:{inside}:db}}"),
        ];
        for reference in refused {
            let error = resolve(&allowing, &reference).unwrap_err();
            assert!(error.contains("is not allowed: name it in config.providers."), "{error}");
        }
    }
}
