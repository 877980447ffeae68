//! Finds the security keys that are set although no listener or authorizer uses them.

use tidemill_config::Warning;

use crate::config::listeners::{Listener, SecurityProtocol};
use crate::config::properties::Properties;
use crate::config::registry;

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
        _ if protocols.is_empty() => Some("No client listener has this name, which must be in lower case."),
        Some("ssl") => (!any("SSL")).then_some("It applies only to listeners with TLS."),
        Some("socket" | "principal") => {
            (!any("SSL") && !any("SASL")).then_some("It does not apply to PLAINTEXT.")
        }
        _ => (!any("SASL")).then_some("It applies only to listeners with SASL."),
    }
}
