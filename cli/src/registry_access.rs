//! The address and credentials of the Schema Registry, for the commands that use one.

use std::fmt;

use clap::Args;
use tidemill_registry_client::{CLIENT_KEYS, RegistryClient};

use crate::connection::ClientFiles;
use crate::rest_access::RestAccess;

const URL: &str = "schema.registry.url";

/// Options for connecting to a Schema Registry.
#[derive(Clone, Args)]
pub(crate) struct RegistryAccess {
    /// URL of the Schema Registry [default: schema.registry.url of the client file, or http://127.0.0.1:8081]
    #[arg(long, env = "TIDEMILL_REGISTRY_URL", hide_env_values = true, value_name = "URL")]
    registry_url: Option<String>,
    /// Credentials for the registry [default: basic.auth.user.info of the client file, or over https its SASL user]
    #[arg(long, env = "TIDEMILL_REGISTRY_USER", hide_env_values = true, value_name = "NAME:PASSWORD")]
    registry_user: Option<String>,
}

impl fmt::Debug for RegistryAccess {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RegistryAccess").finish_non_exhaustive()
    }
}

impl RegistryAccess {
    /// Returns a client. Registry keys in `files` take precedence over their Kafka keys.
    ///
    /// # Errors
    /// Fails if a client file, a store or the URL is invalid.
    pub(crate) fn client(&self, files: &ClientFiles) -> anyhow::Result<RegistryClient> {
        let mut properties = CLIENT_KEYS.select(&files.all_properties()?, &[""]);
        let of_file = properties.remove(URL);
        let url = self.registry_url.clone().or(of_file).unwrap_or_else(|| "127.0.0.1:8081".to_owned());
        let url = if url.contains("://") { url } else { format!("http://{url}") };
        if properties.is_empty() && !url.contains('@') {
            let http = RestAccess::new(self.registry_user.clone(), files.clone()).client(&url)?;
            return Ok(RegistryClient::with_http_client(&url, http)?);
        }
        if let Some(user) = &self.registry_user {
            properties.retain(|key, _| !key.contains(".auth."));
            properties.insert("basic.auth.user.info".to_owned(), user.clone());
        }
        properties.insert(URL.to_owned(), url);
        Ok(RegistryClient::from_properties(&properties)?)
    }
}
