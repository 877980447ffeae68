//! Arguments that several subcommands share: server options, output formats and `KEY=VALUE` pairs.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

use clap::{Args, ValueEnum};
use tidemill_config::read_properties;

/// A `KEY=VALUE` argument.
pub(crate) type Pair = (String, String);

/// Format of the log on stderr.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    /// One line of text per event
    Text,
    /// One JSON object per event
    Json,
}

/// Format of the data on stdout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Aligned columns with a header
    Table,
    /// One JSON array
    Json,
    /// One JSON object per line
    Jsonl,
    /// CSV with a header; text that a spreadsheet would evaluate gets an apostrophe
    Csv,
    /// CSV with a header, and all text unchanged
    CsvExact,
}

/// The `--output` option.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Output {
    /// Output format
    #[arg(short = 'o', long = "output", value_enum, default_value_t = OutputFormat::Table)]
    pub(crate) format: OutputFormat,
}

/// Options of the servers that run against a Kafka cluster: the Connect worker, the SQL server and the registry.
#[derive(Debug, Args)]
pub(crate) struct ServerOptions {
    /// Bootstrap brokers (bootstrap.servers)
    #[arg(short = 'b', long, env = "TIDEMILL_BOOTSTRAP_SERVER", value_name = "HOST:PORT")]
    pub(crate) bootstrap_server: Option<String>,
    /// Listen address of the REST API; port 0 selects a free port
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// A server property, which overrides the file; with `sql --server`, the same as SET
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = pair)]
    pub(crate) properties: Vec<Pair>,
}

impl ServerOptions {
    /// Merges the configuration. Precedence, highest first: dedicated options, `-X`, `file`, defaults.
    ///
    /// # Errors
    /// Fails if the file cannot be read or parsed.
    pub(crate) fn merged_with(&self, file: Option<&Path>) -> anyhow::Result<BTreeMap<String, String>> {
        let mut properties = file.map(read_properties).transpose()?.unwrap_or_default();
        properties.extend(self.properties.iter().cloned());
        if let Some(address) = &self.listen {
            // The option changes the address, and must not turn off TLS.
            let is_https = properties
                .get("listeners")
                .is_some_and(|url| url.trim().to_lowercase().starts_with("https:"));
            properties.insert(
                "listeners".to_owned(),
                format!("{}://{address}", if is_https { "https" } else { "http" }),
            );
        }
        if let Some(servers) = &self.bootstrap_server {
            properties.insert("bootstrap.servers".to_owned(), servers.clone());
        }
        properties.entry("bootstrap.servers".to_owned()).or_insert_with(|| "127.0.0.1:9092".to_owned());
        Ok(properties)
    }
}

/// Reports the variables with which Confluent's images configure a server, as only files and options are read.
///
/// # Errors
/// Fails if a variable asks for protection that `properties` do not have.
pub(crate) fn check_image_variables(
    prefix: &str,
    variables: impl Iterator<Item = (OsString, OsString)>,
    properties: &BTreeMap<String, String>,
) -> anyhow::Result<()> {
    const PROTECTING: [&str; 5] = [
        "authentication.method",
        "authentication.plugin.class",
        "extension.class",
        "client.auth",
        "security.protocol",
    ];
    for (name, value) in variables {
        let name = name.to_string_lossy();
        let value = value.to_string_lossy();
        let Some(key) = name.strip_prefix(prefix).map(|rest| rest.to_lowercase().replace('_', ".")) else {
            continue;
        };
        if properties.get(&key).is_some_and(|given| *given == value) {
            continue;
        }
        let is_off = ["", "none", "false", "plaintext"].contains(&value.to_lowercase().as_str());
        let protects = (PROTECTING.iter().any(|part| key.contains(part)) && !is_off)
            || (key == "listeners" && value.contains("https:"));
        let message = format!("{name} has no effect; set {key} in the configuration file or with -X");
        anyhow::ensure!(!protects || properties.contains_key(&key), "{message}");
        crate::output::warn(&message);
    }
    Ok(())
}

/// Splits a `KEY=VALUE` argument at its first equals sign.
pub(crate) fn pair(argument: &str) -> Result<Pair, String> {
    match argument.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

/// Parses a timestamp argument into milliseconds since the Unix epoch.
pub(crate) fn point_in_time(argument: &str) -> Result<i64, String> {
    crate::timestamp::parse(argument).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_property_keeps_everything_after_its_first_equals_sign() {
        assert_eq!(pair("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert_eq!(pair(" k = v"), Ok(("k".to_owned(), " v".to_owned())));
        assert!(pair("novalue").is_err());
        assert!(pair("=v").is_err());
    }

    #[test]
    fn ignored_security_variables_are_rejected() {
        let check = |name: &str, value: &str| {
            check_image_variables("KSQL_", [(name.into(), value.into())].into_iter(), &BTreeMap::new())
        };
        assert!(
            check("KSQL_AUTHENTICATION_METHOD", "BASIC")
                .unwrap_err()
                .to_string()
                .contains("authentication.method")
        );
        assert!(check("KSQL_LISTENERS", "https://:8088").is_err());
        assert!(
            check("KSQL_AUTHENTICATION_METHOD", "NONE").is_ok() && check("KSQL_HEAP_OPTS", "-Xmx1G").is_ok()
        );
    }

    #[test]
    fn options_override_properties_which_override_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("server.properties");
        std::fs::write(&file, "listeners=http://file:1\nclient.id=file\ngroup.id=file\n").unwrap();
        let properties =
            ["listeners=http://property:1", "client.id=property"].map(|text| pair(text).unwrap());
        let options = ServerOptions {
            bootstrap_server: None,
            listen: Some("option:1".to_owned()),
            properties: properties.into(),
        };
        let merged = options.merged_with(Some(&file)).unwrap();
        let expected = [
            ("bootstrap.servers", "127.0.0.1:9092"),
            ("client.id", "property"),
            ("group.id", "file"),
            ("listeners", "http://option:1"),
        ];
        assert!(merged.iter().map(|(key, value)| (&**key, &**value)).eq(expected), "{merged:?}");
    }
}
