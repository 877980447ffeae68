//! The configuration of a console.

use std::sync::LazyLock;

use tidemill_client::keys::CONNECTION;
use tidemill_client::{AdminConfig, ConfigError, Properties};
use tidemill_config::{Catalog, InvalidSetting, Settings, Warning, resolve_references};
use tidemill_http_server::{Endpoint, ServerConfig};

/// The keys of a console. It also accepts the connection keys of Kafka clients, except for SASL credentials.
pub static KEYS: LazyLock<Catalog> = LazyLock::new(|| {
    Catalog::new(include_str!("keys.txt"))
        .including("", &tidemill_http_server::KEYS)
        .including("", &CONNECTION)
});

/// The keys that would give all visitors one identity, or that ask the console to check credentials itself.
const IDENTITY_KEYS: [&str; 5] = [
    "sasl.jaas.config",
    "sasl.username",
    "sasl.password",
    "authentication.method",
    "tidemill.http.peer.credentials",
];

/// The validated configuration of a console.
#[derive(Clone)]
pub struct ConsoleConfig {
    pub(crate) listen: String,
    pub(crate) http: ServerConfig,
    /// The connection keys of the Kafka clients, without credentials.
    pub(crate) kafka: Properties,
    /// Whether the cluster needs a user name and a password.
    pub(crate) needs_sign_in: bool,
    pub(crate) connect_url: Option<String>,
    pub(crate) sql_url: Option<String>,
    pub(crate) registry_url: Option<String>,
    pub(crate) is_read_only: bool,
    pub(crate) max_streams: usize,
    pub(crate) warnings: Vec<Warning>,
}

fn url(settings: &Settings<'_>, key: &str) -> Result<Option<String>, InvalidSetting> {
    let Some(url) = settings.optional(key).filter(|url| !url.is_empty()) else { return Ok(None) };
    let has_scheme = url.starts_with("http://") || url.starts_with("https://");
    if !has_scheme || url.contains(['@', ',', '?', '#']) {
        let shown = url.rsplit('@').next().unwrap_or_default();
        return Err(InvalidSetting::new(key, shown, "one http:// or https:// URL without credentials"));
    }
    Ok(Some(url.trim_end_matches('/').to_owned()))
}

impl ConsoleConfig {
    /// Reads the keys in [`KEYS`]. Other keys cause a warning when the console starts.
    ///
    /// # Errors
    /// [`ConfigError`] names the key that is invalid.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let properties = &resolve_references(properties)?;
        if let Some(key) = IDENTITY_KEYS.into_iter().find(|key| properties.contains_key(*key)) {
            let conflict = "the console passes on the credentials of the signed-in user and has none of its own; remove the key";
            return Err(ConfigError::Conflict { key, conflict: conflict.to_owned() });
        }
        let settings = KEYS.read(properties)?;
        let mut warnings = settings.warnings().to_vec();
        let endpoint = Endpoint::first_of("listeners", settings.text("listeners"), &mut warnings)?;
        let mut kafka = CONNECTION.select(settings.values(), &[""]);
        let defaults = [("bootstrap.servers", "127.0.0.1:9092"), ("client.id", "tidemill-console")];
        for (key, value) in defaults {
            kafka.entry(key.to_owned()).or_insert_with(|| value.to_owned());
        }
        let needs_sign_in = kafka
            .get("security.protocol")
            .is_some_and(|protocol| protocol.trim().to_uppercase().starts_with("SASL_"));
        let mut checked = kafka.clone();
        if needs_sign_in {
            let mechanism =
                kafka.entry("sasl.mechanism".to_owned()).or_insert_with(|| "SCRAM-SHA-512".to_owned());
            if mechanism.eq_ignore_ascii_case("OAUTHBEARER") {
                return Err(InvalidSetting::new(
                    "sasl.mechanism",
                    mechanism,
                    "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512",
                )
                .into());
            }
            checked = tidemill_http_server::with_password(&kafka, "user", "password");
        }
        AdminConfig::from_properties(&checked)?;
        let mut http = ServerConfig::read(properties, kafka.clone(), endpoint.is_https)?;
        warnings.extend_from_slice(http.warnings());
        if needs_sign_in {
            http = http.delegating_authentication();
        }
        Ok(Self {
            listen: endpoint.address,
            http,
            kafka,
            needs_sign_in,
            connect_url: url(&settings, "connect.url")?,
            sql_url: url(&settings, "sql.url")?,
            registry_url: url(&settings, "schema.registry.url")?,
            is_read_only: settings.boolean("read.only"),
            max_streams: settings.integer("max.streams"),
            warnings,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_identity_is_rejected_without_showing_its_password() {
        for (key, value) in [
            ("sasl.jaas.config", "Login required username=\"a\" password=\"secret\";"),
            ("connect.url", "http://a:secret@connect:8083"),
            ("authentication.method", "BASIC"),
        ] {
            let error =
                ConsoleConfig::from_properties(&[(key.to_owned(), value.to_owned())].into()).err().unwrap();
            assert!(error.to_string().contains(key) && !error.to_string().contains("secret"), "{error}");
        }
    }
}
