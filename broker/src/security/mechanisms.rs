//! Reads the SASL settings of a listener: the enabled mechanisms, the PLAIN users and the token validator.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use tidemill_config::Settings;
use tidemill_credentials::{JaasEntry, ScramHash, UnusableKey};
use tidemill_http::TokenValidator;

use crate::config::properties::Properties;
use crate::config::registry;

/// The key that names a JAAS file. Kafka takes it as a Java system property.
pub(crate) const JAAS_FILE: &str = "java.security.auth.login.config";
const ENABLED: &str = "sasl.enabled.mechanisms";
pub(super) const JAAS: &str = "sasl.jaas.config";

/// The SASL settings of a listener.
pub(crate) struct Mechanisms {
    pub(crate) by_name: BTreeMap<String, Mechanism>,
    /// The size limit of a frame before authentication.
    pub(crate) max_frame_bytes: usize,
}

/// An enabled mechanism.
pub(crate) struct Mechanism {
    pub(super) verifier: Verifier,
    /// `connections.max.reauth.ms`.
    pub(super) max_session: Option<Duration>,
}

pub(super) enum Verifier {
    /// Passwords by user.
    Plain(BTreeMap<String, String>),
    Scram(ScramHash),
    OAuthBearer(Box<TokenValidator>),
}

/// Returns the validated settings of a listener. Keys under `prefix` take precedence.
pub(super) fn settings(keys: &Properties, prefix: &str) -> Settings<'static> {
    let mut selected = registry::BROKER.select(keys, &["", prefix]);
    // Other keys have no effect under a listener's prefix, and are not validated there.
    selected.retain(|name, _| {
        registry::BROKER.find(name).is_some_and(|key| key.has_flag(registry::PER_LISTENER))
    });
    registry::BROKER.read(&selected).expect("static and dynamic values are validated when they are set")
}

impl Mechanisms {
    /// `keys` are the listener's keys, without their `listener.name.<name>.` prefix.
    pub(super) fn read(listener: &str, keys: &Properties) -> Result<Self, UnusableKey> {
        let general = settings(keys, "");
        let mut by_name = BTreeMap::new();
        for name in general.list(ENABLED) {
            let own = settings(keys, &format!("{}.", name.to_ascii_lowercase()));
            by_name.insert(name.to_ascii_uppercase(), Mechanism::read(name, listener, &own)?);
        }
        if by_name.is_empty() {
            return Err(unknown_mechanism("an empty list"));
        }
        let max_frame_bytes =
            usize::try_from(general.integer::<i32>("sasl.server.max.receive.size")).unwrap_or(0);
        Ok(Self { by_name, max_frame_bytes })
    }

    /// Returns whether clients can log in only with SCRAM.
    pub(crate) fn has_only_scram(&self) -> bool {
        self.by_name.values().all(|mechanism| matches!(mechanism.verifier, Verifier::Scram(_)))
    }
}

impl Mechanism {
    fn read(name: &str, listener: &str, settings: &Settings<'_>) -> Result<Self, UnusableKey> {
        for key in ["sasl.server.callback.handler.class", "sasl.oauthbearer.jwt.validator.class"] {
            let is_builtin =
                |class: &str| class.starts_with("org.apache.kafka.") && !class.contains("Unsecured");
            if !settings.optional(key).is_none_or(is_builtin) {
                return Err(UnusableKey::new(key, "Java classes cannot be loaded; remove the key"));
            }
        }
        let verifier = match name.to_ascii_uppercase().as_str() {
            "PLAIN" => Verifier::Plain(plain_users(listener, settings)?),
            "OAUTHBEARER" => Verifier::OAuthBearer(Box::new(TokenValidator::new(settings)?)),
            _ => Verifier::Scram(ScramHash::from_mechanism(name).ok_or_else(|| unknown_mechanism(name))?),
        };
        let max_session_ms = u64::try_from(settings.integer::<i64>("connections.max.reauth.ms")).ok();
        Ok(Self { verifier, max_session: max_session_ms.filter(|ms| *ms > 0).map(Duration::from_millis) })
    }
}

fn unknown_mechanism(found: &str) -> UnusableKey {
    let reason = format!("expected PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER, but found {found}");
    UnusableKey::new(ENABLED, reason)
}

/// Returns the `user_<name>` options of the PLAIN login module.
fn plain_users(listener: &str, settings: &Settings<'_>) -> Result<BTreeMap<String, String>, UnusableKey> {
    let entries = jaas_entries(listener, settings)?;
    let options = entries.into_iter().filter(|entry| entry.module.ends_with("PlainLoginModule"));
    let users: BTreeMap<String, String> = options
        .flat_map(|entry| entry.options)
        .filter_map(|(option, password)| Some((option.strip_prefix("user_")?.to_owned(), password)))
        .collect();
    if users.is_empty() {
        let key = format!("{}plain.{JAAS}", registry::listener_prefix(listener));
        let reason =
            format!("PLAIN has no users; set {key} to a PlainLoginModule with user_<name>=\"<password>\"");
        return Err(UnusableKey::new(JAAS, reason));
    }
    Ok(users)
}

/// Returns the JAAS entries of a listener, from its key or else from the JAAS file.
pub(super) fn jaas_entries(listener: &str, settings: &Settings<'_>) -> Result<Vec<JaasEntry>, UnusableKey> {
    Ok(match (settings.optional(JAAS), settings.optional(JAAS_FILE)) {
        (Some(text), _) => vec![JaasEntry::parse(text).map_err(|error| UnusableKey::new(JAAS, error))?],
        (None, Some(path)) => server_section(listener, Path::new(path))?,
        (None, None) => Vec::new(),
    })
}

fn server_section(listener: &str, path: &Path) -> Result<Vec<JaasEntry>, UnusableKey> {
    let unusable =
        |error: &dyn std::error::Error| UnusableKey::new(JAAS_FILE, crate::error_chain::chain(error));
    let text = tidemill_config::read_text(path).map_err(|error| unusable(&error))?;
    let mut sections = JaasEntry::parse_file(&text).map_err(|error| unusable(&error))?;
    let own = sections.remove(&format!("{}.KafkaServer", listener.to_ascii_lowercase()));
    Ok(own.or_else(|| sections.remove("KafkaServer")).unwrap_or_default())
}
