//! Credentials and TLS settings of the commands that call the REST API of a SQL server or a Connect worker.

use std::fmt;

use anyhow::{Context, ensure};
use clap::Args;
use tidemill_client::{Properties, keys};
use tidemill_credentials::{JaasEntry, TlsKeys};
use tidemill_http::{Client, Timeouts, basic_authorization};

use crate::connection::ClientFiles;

/// Options for connecting to a REST API.
#[derive(Clone, Default, Args)]
pub(crate) struct RestAccess {
    /// Credentials for Basic authentication [default: the SASL user of the client file, over https only]
    #[arg(long, env = "TIDEMILL_USER", hide_env_values = true, value_name = "NAME:PASSWORD")]
    user: Option<String>,
    /// A token for Bearer authentication
    #[arg(long, env = "TIDEMILL_TOKEN", hide_env_values = true, conflicts_with = "user")]
    token: Option<String>,
    #[command(flatten)]
    pub(crate) files: ClientFiles,
}

impl fmt::Debug for RestAccess {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RestAccess").field("files", &self.files).finish_non_exhaustive()
    }
}

impl RestAccess {
    pub(crate) fn new(user: Option<String>, files: ClientFiles) -> Self {
        Self { user, token: None, files }
    }

    /// Returns a client for the server at `url`.
    ///
    /// # Errors
    /// Fails if a client file or a store is unreadable, or the credentials are malformed.
    pub(crate) fn client(&self, url: &str) -> anyhow::Result<Client> {
        // A file's password is meant for Kafka, so it is not sent in clear text unless the user asks for it.
        let is_https = url.to_ascii_lowercase().starts_with("https://");
        let properties = if is_https { self.files.properties(&keys::CONNECTION)? } else { Properties::new() };
        let client = client_of(&properties)?;
        Ok(match (&self.user, &self.token) {
            (Some(user), _) => {
                ensure!(user.contains(':'), "--user needs NAME:PASSWORD");
                client.with_authorization(Some(&basic_authorization(user)))
            }
            (None, Some(token)) => client.with_authorization(Some(&format!("Bearer {}", token.trim()))),
            (None, None) => client,
        })
    }
}

/// Returns a client with the TLS settings and the SASL user of Kafka client properties.
pub(crate) fn client_of(properties: &Properties) -> anyhow::Result<Client> {
    let mut client = Client::new(Timeouts::default());
    if properties.keys().any(|key| key.contains("ssl.")) {
        client = client.with_tls(TlsKeys(properties))?;
    }
    let entry = properties.get("sasl.jaas.config").map(|text| JaasEntry::parse(text)).transpose();
    let options = entry.context("sasl.jaas.config")?.map(|entry| entry.options).unwrap_or_default();
    let option = |name: &str| options.get(name).or_else(|| properties.get(&format!("sasl.{name}")));
    let credentials =
        option("username").zip(option("password")).map(|(name, password)| format!("{name}:{password}"));
    Ok(client.with_authorization(credentials.as_deref().map(basic_authorization).as_deref()))
}
