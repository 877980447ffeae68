//! What several subcommands take: how to serve beside a cluster, how to print, `KEY=VALUE` pairs.

use std::collections::BTreeMap;
use std::path::Path;

use clap::{Args, ValueEnum};
use tidemill_config::read_properties;

/// A `KEY=VALUE` argument.
pub(crate) type Pair = (String, String);

/// Form of events on stderr.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    /// One readable line each
    Text,
    /// One JSON object each
    Json,
}

/// Form of data on stdout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Aligned columns with a header
    Table,
    /// One JSON array
    Json,
    /// One JSON object a line
    Jsonl,
}

/// How to print.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Output {
    /// Form of the data on stdout
    #[arg(short = 'o', long = "output", value_enum, default_value_t = OutputFormat::Table)]
    pub(crate) format: OutputFormat,
}

/// How a server beside a cluster is configured.
#[derive(Debug, Args)]
pub(crate) struct ServerOptions {
    /// Brokers to ask first (bootstrap.servers)
    #[arg(short = 'b', long, env = "TIDEMILL_BOOTSTRAP_SERVER", value_name = "HOST:PORT")]
    pub(crate) bootstrap_server: Option<String>,
    /// Where the REST API listens; port 0 takes a free one
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// A server property, which overrides the file; with `sql --server`, the same as SET
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = pair)]
    pub(crate) properties: Vec<Pair>,
}

impl ServerOptions {
    /// Joins the sources of configuration: option over property over `file` over default.
    ///
    /// # Errors
    /// If the file cannot be read, or has another form.
    pub(crate) fn merged_with(&self, file: Option<&Path>) -> anyhow::Result<BTreeMap<String, String>> {
        let mut properties = file.map(read_properties).transpose()?.unwrap_or_default();
        properties.extend(self.properties.iter().cloned());
        if let Some(address) = &self.listen {
            properties.insert("listeners".to_owned(), format!("http://{address}"));
        }
        if let Some(servers) = &self.bootstrap_server {
            properties.insert("bootstrap.servers".to_owned(), servers.clone());
        }
        properties.entry("bootstrap.servers".to_owned()).or_insert_with(|| "127.0.0.1:9092".to_owned());
        Ok(properties)
    }
}

/// Splits a `KEY=VALUE` argument at its first equals sign.
pub(crate) fn pair(argument: &str) -> Result<Pair, String> {
    match argument.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

/// Reads a point in time given as an argument.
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
    fn an_option_is_stronger_than_a_property_and_that_than_the_file() {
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
