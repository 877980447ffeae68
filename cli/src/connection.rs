//! Connection options of the client commands: bootstrap servers, a profile or properties file, and `-X`
//! properties.

use std::net::{TcpStream, ToSocketAddrs};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use clap::Args;
use tidemill_client::{Admin, AdminConfig, BlockingAdmin, Properties, keys};
use tidemill_config::{Catalog, Warning, read_properties, resolve_references};
use tidemill_registry_client::CLIENT_KEYS;

use crate::arguments::{Pair, pair};
use crate::hint::Unreachable;
use crate::output;

/// How long the first connection attempt may take for each address.
const REACH_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a command waits for one admin call, retries included.
const ADMIN_TIMEOUT: (&str, &str) = ("default.api.timeout.ms", "15000");
/// Keys that are not taken from a file: an application's file must not make `consume` move that application's offsets.
const CHOSEN_BY_OPTIONS: [&str; 5] =
    ["group.id", "group.instance.id", "enable.auto.commit", "auto.offset.reset", "transactional.id"];

/// Options for connecting to a cluster.
#[derive(Debug, Clone, Args)]
pub(crate) struct Connection {
    /// Bootstrap brokers, HOST:PORT[,HOST:PORT...] [default: 127.0.0.1:9092]
    #[arg(short = 'b', long, env = "TIDEMILL_BOOTSTRAP_SERVER", value_name = "HOST:PORT")]
    bootstrap_server: Option<String>,
    #[command(flatten)]
    pub(crate) files: ClientFiles,
    /// A client property, for example -X request.timeout.ms=5000
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = pair)]
    properties: Vec<Pair>,
}

/// The files with client properties.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ClientFiles {
    /// A client properties file; takes precedence over the profile
    #[arg(long, alias = "command-config", value_name = "FILE")]
    client_config: Option<PathBuf>,
    /// Read client properties from ~/.config/tidemill/profiles/NAME.properties
    #[arg(long, env = "TIDEMILL_PROFILE", value_name = "NAME")]
    profile: Option<String>,
}

impl Connection {
    /// Returns the properties for a client with these keys, and warns about those without effect.
    ///
    /// Precedence, highest first: `-X`, `-b`, `--client-config`, the profile, `defaults`.
    ///
    /// # Errors
    /// Fails if a file or value is invalid, or if no broker accepts a connection. The connection is checked
    /// here so that the error does not wait for a client timeout.
    pub(crate) fn properties(
        &self,
        client: &Catalog,
        defaults: &[(&str, &str)],
    ) -> anyhow::Result<Properties> {
        let usual = [("client.id", "tidemill-cli"), ("bootstrap.servers", "127.0.0.1:9092")];
        let mut properties: Properties = usual
            .iter()
            .chain(defaults)
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect();
        properties.extend(self.files.properties(client)?);
        properties
            .extend(self.bootstrap_server.clone().map(|servers| ("bootstrap.servers".to_owned(), servers)));
        let given = client.read(&self.properties.iter().cloned().collect())?;
        for warning in given.warnings() {
            if client.find(&warning.key).is_none() && keys::ANY_CLIENT.find(&warning.key).is_some() {
                output::warn(&Warning::no_effect(
                    &warning.key,
                    "It configures a client that this command does not use.",
                ));
            } else {
                output::warn(warning);
            }
        }
        properties.extend(given.values().clone());
        reach(&properties["bootstrap.servers"])?;
        Ok(properties)
    }

    /// Connects an admin client.
    ///
    /// # Errors
    /// As [`Connection::properties`].
    pub(crate) fn admin(&self) -> anyhow::Result<BlockingAdmin> {
        admin_with(&self.properties(&keys::ADMIN, &[])?)
    }
}

impl ClientFiles {
    /// Reads the profile and the properties file.
    pub(crate) fn all_properties(&self) -> anyhow::Result<Properties> {
        let mut properties = Properties::new();
        for file in self.profile_file()?.iter().chain(&self.client_config) {
            properties.extend(resolve_references(&read_properties(file)?)?);
        }
        Ok(properties)
    }

    /// Returns the keys of `client`. The files may hold keys of every kind of client.
    pub(crate) fn properties(&self, client: &Catalog) -> anyhow::Result<Properties> {
        let mut properties = self.all_properties()?;
        properties.retain(|key, _| !key.starts_with("config.providers") && CLIENT_KEYS.find(key).is_none());
        let mut warnings = keys::ANY_CLIENT.read(&properties)?.warnings().to_vec();
        let mut values = client.read(&properties)?.values().clone();
        for key in CHOSEN_BY_OPTIONS {
            let reason = "It is not read from files; use the command's options or -X.";
            warnings.extend(values.remove(key).map(|_| Warning::no_effect(key, reason)));
        }
        warnings.iter().for_each(output::warn);
        Ok(values)
    }

    fn profile_file(&self) -> anyhow::Result<Option<PathBuf>> {
        let Some(name) = self.profile.as_deref().filter(|name| !name.is_empty()) else { return Ok(None) };
        let variable =
            |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let home = || variable("HOME").unwrap_or_default().join(".config");
        let folder = variable("XDG_CONFIG_HOME").unwrap_or_else(home).join("tidemill/profiles");
        let file = folder.join(format!("{name}.properties"));
        ensure!(
            file.exists(),
            "profile {name} does not exist: create {} with client properties such as bootstrap.servers",
            file.display()
        );
        Ok(Some(file))
    }
}

/// Connects an admin client with the connection keys among `properties`.
pub(crate) fn admin_with(properties: &Properties) -> anyhow::Result<BlockingAdmin> {
    let mut properties = keys::ADMIN.select(properties, &[""]);
    properties.entry(ADMIN_TIMEOUT.0.to_owned()).or_insert_with(|| ADMIN_TIMEOUT.1.to_owned());
    Ok(Admin::connect(AdminConfig::from_properties(&properties)?)?.blocking())
}

/// Succeeds if one of the comma-separated `servers` accepts a TCP connection.
fn reach(servers: &str) -> anyhow::Result<()> {
    let mut last = None;
    for server in servers.split(',').map(str::trim).filter(|server| !server.is_empty()) {
        let server = server.split_once("://").map_or(server, |(_, address)| address);
        let addresses = match server.to_socket_addrs() {
            Ok(addresses) => addresses,
            Err(error) => {
                last = Some(anyhow!(error).context(Unreachable::BrokerAddress(server.to_owned())));
                continue;
            }
        };
        for address in addresses {
            match TcpStream::connect_timeout(&address, REACH_TIMEOUT) {
                Ok(_) => return Ok(()),
                Err(error) => last = Some(anyhow!(error).context(Unreachable::Broker(server.to_owned()))),
            }
        }
    }
    Err(last.unwrap_or_else(|| anyhow!("--bootstrap-server is empty")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_error_includes_the_broker_address() {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let error = reach(&free.to_string()).unwrap_err();
        assert_eq!(error.to_string(), format!("cannot connect to a broker at {free}"));
        assert!(reach("nonsense").unwrap_err().to_string().contains("invalid broker address nonsense"));
        assert!(reach(" , ").is_err());
    }

    #[test]
    fn one_reachable_address_is_enough() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        assert!(reach(&format!("127.0.0.1:1,PLAINTEXT://{address}")).is_ok());
    }
}
