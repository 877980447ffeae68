//! Parses and validates `listeners`, `advertised.listeners` and `listener.security.protocol.map`.
//!
//! ```text
//! PLAINTEXT://127.0.0.1:9092     NAME://HOST:PORT; an empty host binds all interfaces; [::1] is an IPv6 host
//! ```

use std::collections::BTreeMap;

use super::broker_config::invalid;
use super::cluster_config::has_role;
use super::error::ConfigError;
use super::layers::BrokerLayers;
use super::properties::Properties;

/// The security protocol of a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SecurityProtocol {
    /// No encryption, no authentication.
    Plaintext,
    /// TLS.
    Ssl,
    /// Authentication without encryption.
    SaslPlaintext,
    /// Authentication over TLS.
    SaslSsl,
}

impl SecurityProtocol {
    /// Parses a Kafka protocol name, ignoring case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Plaintext, Self::Ssl, Self::SaslPlaintext, Self::SaslSsl]
            .into_iter()
            .find(|protocol| protocol.name().eq_ignore_ascii_case(name))
    }

    /// Returns Kafka's name of the protocol.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Plaintext => "PLAINTEXT",
            Self::Ssl => "SSL",
            Self::SaslPlaintext => "SASL_PLAINTEXT",
            Self::SaslSsl => "SASL_SSL",
        }
    }
}

/// One address of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// The listener's name, in upper case.
    pub name: String,
    /// The security protocol.
    pub protocol: SecurityProtocol,
    /// A host name or address; empty means all interfaces.
    pub host: String,
    /// The port; 0 selects a free one.
    pub port: u16,
}

/// The listeners of a node, by purpose.
pub(super) struct Listeners {
    pub(super) clients: Vec<Listener>,
    pub(super) advertised_clients: Vec<Listener>,
    pub(super) controllers: Vec<Listener>,
    pub(super) advertised_controllers: Vec<Listener>,
    /// The first of `controller.listener.names`, without an address.
    pub(super) quorum: Option<Listener>,
}

impl Listeners {
    pub(super) fn new(fixed: &Properties) -> Result<Self, ConfigError> {
        let layers = BrokerLayers::of_static(fixed);
        let mut protocols = parse_protocol_map(&layers.text("listener.security.protocol.map")?)?;
        let mut names = layers.list("controller.listener.names")?;
        for name in &mut names {
            name.make_ascii_uppercase();
            protocols.entry(name.clone()).or_insert(SecurityProtocol::Plaintext);
        }
        let by_purpose = |key| {
            let listeners = parse_listeners(key, &layers.list(key)?, &protocols)?;
            Ok::<_, ConfigError>(
                listeners.into_iter().partition::<Vec<_>, _>(|listener| names.contains(&listener.name)),
            )
        };
        let (controllers, clients) = by_purpose("listeners")?;
        let (advertised_controllers, advertised_clients) = by_purpose("advertised.listeners")?;
        if clients.is_empty() && has_role(layers, "broker")? {
            let expected = "at least one NAME://HOST:PORT that is not in controller.listener.names";
            return Err(invalid("listeners", &layers.text("listeners")?, expected));
        }
        check_advertised(&advertised_clients, &clients)?;
        let quorum = names.first().map(|name| Listener {
            name: name.clone(),
            protocol: protocols[name],
            host: String::new(),
            port: 0,
        });
        Ok(Self { clients, advertised_clients, controllers, advertised_controllers, quorum })
    }
}

/// Derives `listeners` if it is unset and an advertised listener name is missing from its default. Like
/// Kafka's container images, it binds the advertised ports on all interfaces.
pub(super) fn derive_from_advertised(fixed: &Properties) -> Result<Option<String>, ConfigError> {
    const KEY: &str = "advertised.listeners";
    let Some(advertised) = fixed.get(KEY).filter(|_| !fixed.contains_key("listeners")) else {
        return Ok(None);
    };
    let addresses = advertised.split(',').map(str::trim).filter(|address| !address.is_empty());
    let addresses = addresses.map(|address| split_address(KEY, address)).collect::<Result<Vec<_>, _>>()?;
    if addresses.iter().all(|address| address.name == "PLAINTEXT") {
        return Ok(None);
    }
    let derived = addresses.iter().map(|address| format!("{}://0.0.0.0:{}", address.name, address.port));
    Ok(Some(derived.collect::<Vec<_>>().join(",")))
}

/// Parses `listener.security.protocol.map`: `NAME:PROTOCOL,...`.
///
/// # Errors
/// [`ConfigError::InvalidValue`] naming the malformed pair.
pub fn parse_protocol_map(pairs: &str) -> Result<BTreeMap<String, SecurityProtocol>, ConfigError> {
    pairs
        .split(',')
        .map(str::trim)
        .filter(|pair| !pair.is_empty())
        .map(|pair| {
            pair.split_once(':')
                .and_then(|(name, protocol)| {
                    Some((name.trim(), SecurityProtocol::from_name(protocol.trim())?))
                })
                .map(|(name, protocol)| (name.to_ascii_uppercase(), protocol))
                .ok_or_else(|| invalid("listener.security.protocol.map", pair, "NAME:PROTOCOL"))
        })
        .collect()
}

/// Parses the value of `key`, one of the two lists of listeners.
///
/// # Errors
/// [`ConfigError::InvalidValue`] if an address is malformed, or its listener name is unknown or duplicated.
pub fn parse_listeners(
    key: &str,
    addresses: &[String],
    protocols: &BTreeMap<String, SecurityProtocol>,
) -> Result<Vec<Listener>, ConfigError> {
    let mut listeners: Vec<Listener> = Vec::with_capacity(addresses.len());
    for address in addresses {
        let listener = parse_listener(key, address, protocols)?;
        if listeners.iter().any(|other| other.name == listener.name) {
            return Err(invalid(key, address, "unique listener names"));
        }
        listeners.push(listener);
    }
    Ok(listeners)
}

fn parse_listener(
    key: &str,
    address: &str,
    protocols: &BTreeMap<String, SecurityProtocol>,
) -> Result<Listener, ConfigError> {
    let ParsedListener { name, host, port } = split_address(key, address)?;
    let protocol = protocols.get(&name).copied().ok_or_else(|| {
        invalid(key, address, "a listener name that listener.security.protocol.map maps to a protocol")
    })?;
    Ok(Listener { name, protocol, host: host.to_owned(), port })
}

struct ParsedListener<'a> {
    name: String,
    host: &'a str,
    port: u16,
}

fn split_address<'a>(key: &str, address: &'a str) -> Result<ParsedListener<'a>, ConfigError> {
    let malformed = || invalid(key, address, "NAME://HOST:PORT");
    let (name, location) = address.split_once("://").ok_or_else(malformed)?;
    let (host, port) = location.rsplit_once(':').ok_or_else(malformed)?;
    Ok(ParsedListener {
        name: name.trim().to_ascii_uppercase(),
        host: host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host),
        port: port.trim().parse().map_err(|_| malformed())?,
    })
}

/// Checks that clients can connect to the advertised addresses. An empty host means the address that the
/// client connected to.
///
/// # Errors
/// [`ConfigError::InvalidValue`] if a host is a wildcard (`0.0.0.0` or `::`) or a name is not in `listeners`.
pub fn check_advertised(advertised: &[Listener], listeners: &[Listener]) -> Result<(), ConfigError> {
    const KEY: &str = "advertised.listeners";
    for listener in advertised {
        let address = format!("{}://{}:{}", listener.name, listener.host, listener.port);
        if matches!(listener.host.as_str(), "0.0.0.0" | "::") {
            return Err(invalid(KEY, &address, "an address that clients can connect to"));
        }
        if !listeners.iter().any(|known| known.name == listener.name) {
            return Err(invalid(KEY, &address, "a name that occurs in listeners"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(addresses: &[&str]) -> Result<Vec<Listener>, ConfigError> {
        let protocols = parse_protocol_map("PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL").unwrap();
        let addresses: Vec<_> = addresses.iter().map(|address| (*address).to_owned()).collect();
        parse_listeners("listeners", &addresses, &protocols)
    }

    #[test]
    fn a_listener_has_a_name_a_host_and_a_port() {
        let listeners =
            parse(&["inside://127.0.0.1:0", "OUTSIDE://[::1]:9093", "PLAINTEXT://:9092"]).unwrap();
        assert_eq!(listeners[0].name, "INSIDE");
        assert_eq!((listeners[1].host.as_str(), listeners[1].port), ("::1", 9093));
        assert_eq!(listeners[1].protocol, SecurityProtocol::SaslSsl);
        assert_eq!(listeners[2].host, "");
    }

    #[test]
    fn malformed_listener_error_includes_the_address() {
        for bad in ["PLAINTEXT:9092", "PLAINTEXT://host", "PLAINTEXT://host:70000", "NOBODY://host:1"] {
            let message = parse(&[bad]).unwrap_err().to_string();
            assert!(message.contains(bad) && message.contains("listeners"), "{message}");
        }
        assert!(parse(&["INSIDE://:1", "INSIDE://:2"]).is_err());
    }

    #[test]
    fn a_wildcard_address_cannot_be_advertised() {
        let listeners = parse(&["PLAINTEXT://0.0.0.0:9092"]).unwrap();
        assert!(check_advertised(&listeners, &listeners).is_err());
        let named = parse(&["PLAINTEXT://broker.example:9092"]).unwrap();
        assert_eq!(check_advertised(&named, &listeners), Ok(()));
        assert!(check_advertised(&parse(&["INSIDE://h:1"]).unwrap(), &listeners).is_err());
    }
}
