//! Finds the security keys that are set although no listener or authorizer uses them.

use tidemill_config::{InvalidSetting, Warning};

use crate::config::error::ConfigError;
use crate::config::listeners::{Listener, SecurityProtocol};
use crate::config::properties::Properties;
use crate::config::registry;

/// Rejects a demand for client certificates whose prefix names no listener. A broker without TLS merely warns.
pub(crate) fn check_spelling(fixed: &Properties, listeners: &[Listener]) -> Result<(), ConfigError> {
    const KEY: &str = "ssl.client.auth";
    if !listeners.iter().any(|listener| listener.protocol.name().contains("SSL")) {
        return Ok(());
    }
    let addresses = fixed.get("listeners").into_iter().flat_map(|list| list.split(','));
    let prefixes =
        addresses.filter_map(|address| Some(registry::listener_prefix(address.split_once("://")?.0.trim())));
    let valid: Vec<String> = prefixes.chain([String::new()]).map(|prefix| prefix + KEY).collect();
    match fixed
        .iter()
        .find(|(name, value)| name.ends_with(KEY) && value.trim() == "required" && !valid.contains(name))
    {
        Some((name, value)) => {
            Err(InvalidSetting::new(name, value, format!("one of the keys {}", valid.join(", "))).into())
        }
        None => Ok(()),
    }
}

/// Returns one warning for each unused key.
pub(crate) fn warnings(fixed: &Properties, listeners: &[Listener]) -> Vec<String> {
    let has_authorizer = fixed.get("authorizer.class.name").is_some_and(|class| !class.trim().is_empty());
    let reason = |name: &str| {
        match name {
        "super.users" | "allow.everyone.if.no.acl.found" => {
            (!has_authorizer).then_some("It applies only with authorizer.class.name.")
        }
        "ssl.client.auth" => (!listeners.iter().any(|listener| listener.protocol == SecurityProtocol::Ssl))
            .then_some("It applies to SSL listeners; a SASL_SSL listener needs listener.name.<name>.ssl.client.auth."),
        _ => unused_listener_key(name, listeners),
    }
    };
    fixed.keys().filter_map(|name| Some(Warning::no_effect(name, reason(name)?).message)).collect()
}

fn unused_listener_key(name: &str, listeners: &[Listener]) -> Option<&'static str> {
    let key = registry::BROKER
        .find(registry::base_name(name))
        .filter(|key| key.has_flag(registry::PER_LISTENER))?;
    let is_addressed = |listener: &&Listener| {
        name == key.name || name.starts_with(&registry::listener_prefix(&listener.name))
    };
    let protocols: Vec<&str> =
        listeners.iter().filter(is_addressed).map(|listener| listener.protocol.name()).collect();
    let any = |layer: &str| protocols.iter().any(|protocol| protocol.contains(layer));
    match key.name.split('.').next() {
        _ if protocols.is_empty() => Some("No listener in use has this name, which must be in lower case."),
        Some("ssl") => (!any("SSL")).then_some("It applies only to listeners with TLS."),
        Some("socket" | "principal") => {
            (!any("SSL") && !any("SASL")).then_some("It does not apply to PLAINTEXT.")
        }
        _ => (!any("SASL")).then_some("It applies only to listeners with SASL."),
    }
}

#[cfg(test)]
mod tests {
    use crate::BrokerConfig;

    #[test]
    fn a_misspelt_restriction_stops_a_secured_broker() {
        let read = |protocol: &str, key: &str| {
            let pairs = [("listeners", format!("{protocol}://:0")), (key, "required".to_owned())];
            BrokerConfig::from_properties(pairs.map(|(key, value)| (key.to_owned(), value)).into())
        };
        assert_eq!(read("SASL_SSL", "listener.name.sasl_ssl.ssl.client.auth").unwrap().warnings, [""; 0]);
        for key in [
            "listener.name.sasl_sll.ssl.client.auth",
            "listener.name.SASL_SSL.ssl.client.auth",
            "listeners.name.sasl_ssl.ssl.client.auth",
            "ssl.client.auht",
            "authoriser.class.name",
        ] {
            assert!(read("SASL_SSL", key).unwrap_err().to_string().contains(key));
        }
        assert_eq!(read("PLAINTEXT", "listener.name.other.ssl.client.auth").unwrap().warnings.len(), 1);
    }
}
