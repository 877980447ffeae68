//! Validates JSON Web Tokens against an identity provider's key set (KIP-768), for OAUTHBEARER and HTTP Bearer.
//!
//! The signature, issuer, audience and expiry are always checked; no setting disables a check (CVE-2026-33557).

mod es512;

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Validation};
use parking_lot::{Mutex, RwLock};
use serde_json::Value as Json;
use tidemill_config::Settings;
use tidemill_credentials::UnusableKey;

use self::es512::P521Key;
use crate::{Client, Method};

const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum time between two downloads, so that tokens with invented key ids cannot flood the provider.
const FETCH_PAUSE: Duration = Duration::from_secs(5);

/// Why a token is rejected. The text never quotes the token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TokenError {
    /// The token is malformed, forged, expired, or meant for another service.
    #[error("invalid token: {0}")]
    Invalid(String),
    /// The key set is unavailable.
    #[error("cannot load the key set from {URL}: {0}")]
    KeySet(String),
}

/// The claims of a valid token.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ValidToken {
    /// The user name.
    pub subject: String,
    /// The expiry, in milliseconds since the Unix epoch.
    pub expires_ms: i64,
}

/// Validates tokens, and caches the provider's keys.
pub struct TokenValidator {
    url: String,
    subject_claim: String,
    rules: Validation,
    refresh_interval: Duration,
    keys: RwLock<Vec<SigningKey>>,
    /// Locked during a download.
    last_fetch: Mutex<Option<KeyFetch>>,
}

struct SigningKey {
    id: Option<String>,
    key: PublicKey,
}

enum PublicKey {
    P521(P521Key),
    Other(DecodingKey),
}

/// The header of a token.
struct TokenHeader {
    key_id: Option<String>,
    /// `None` is ES512.
    algorithm: Option<Algorithm>,
}

impl TokenHeader {
    fn of(token: &str) -> Option<Self> {
        if let Ok(header) = jsonwebtoken::decode_header(token) {
            return Some(Self { key_id: header.kid, algorithm: Some(header.alg) });
        }
        let json: Json =
            serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').next()?).ok()?).ok()?;
        (json["alg"] == "ES512")
            .then(|| Self { key_id: json["kid"].as_str().map(str::to_owned), algorithm: None })
    }
}

impl SigningKey {
    fn fits(&self, header: &TokenHeader) -> bool {
        let has_algorithm = match (&self.key, header.algorithm) {
            (PublicKey::Other(key), Some(algorithm)) => key.family().algorithms().contains(&algorithm),
            (key, algorithm) => matches!(key, PublicKey::P521(_)) && algorithm.is_none(),
        };
        has_algorithm && (header.key_id.is_none() || self.id == header.key_id)
    }

    fn decode(&self, token: &str, rules: &Validation) -> jsonwebtoken::errors::Result<Json> {
        match &self.key {
            PublicKey::P521(key) => key.decode(token, rules),
            PublicKey::Other(key) => Ok(jsonwebtoken::decode(token, key, rules)?.claims),
        }
    }
}

struct KeyFetch {
    time: Duration,
    result: Result<(), TokenError>,
}

impl TokenValidator {
    /// Reads the `sasl.oauthbearer.` keys. The key set is loaded on first use.
    ///
    /// # Errors
    /// [`UnusableKey`] if the key set's URL, the issuer or the audience is missing.
    pub fn new(settings: &Settings<'_>) -> Result<Self, UnusableKey> {
        let required =
            |key| settings.optional(key).ok_or_else(|| UnusableKey::new(key, "required to validate tokens"));
        let url = required(URL)?.to_owned();
        if !["https://", "http://", "file:"].iter().any(|scheme| url.starts_with(scheme)) {
            return Err(UnusableKey::new(URL, "expected an https, http or file URL"));
        }
        let mut rules = Validation::default();
        rules.set_issuer(&[required(ISSUER)?]);
        rules.set_audience(&required(AUDIENCE).map(|_| settings.list(AUDIENCE))?);
        rules.set_required_spec_claims(&["exp", "iss", "aud"]);
        rules.validate_nbf = true;
        let unsigned = |key| u64::try_from(settings.integer::<i64>(key)).unwrap_or(0);
        rules.leeway = unsigned("sasl.oauthbearer.clock.skew.seconds").min(86_400);
        Ok(Self {
            url,
            subject_claim: settings.text("sasl.oauthbearer.sub.claim.name").to_owned(),
            rules,
            refresh_interval: Duration::from_millis(unsigned("sasl.oauthbearer.jwks.endpoint.refresh.ms")),
            keys: RwLock::default(),
            last_fetch: Mutex::default(),
        })
    }

    /// Validates a token. `now` is monotonic time. Blocks while the key set is downloaded.
    ///
    /// # Errors
    /// [`TokenError`] unless the token is valid.
    pub fn validate(&self, token: &str, now: Duration) -> Result<ValidToken, TokenError> {
        let invalid = |reason: &str| TokenError::Invalid(reason.to_owned());
        let header = TokenHeader::of(token).ok_or_else(|| invalid("it is unsigned, or not a JWT"))?;
        let is_candidate = |key: &SigningKey| key.fits(&header);
        if self.keys.read().iter().any(is_candidate) {
            // Known keys stay in use while the provider is unavailable, or while another thread downloads.
            if let Some(mut last) = self.last_fetch.try_lock() {
                drop(self.refresh(&mut last, now, self.refresh_interval));
            }
        } else {
            self.refresh(&mut self.last_fetch.lock(), now, FETCH_PAUSE)?;
        }
        let rules = Validation { algorithms: Vec::from_iter(header.algorithm), ..self.rules.clone() };
        let mut claims = Err(invalid("the key set has no key for its key id and signature algorithm"));
        for key in self.keys.read().iter().filter(|key| is_candidate(key)) {
            claims =
                claims.or_else(|_| key.decode(token, &rules).map_err(|error| invalid(explain(error.kind()))));
        }
        let claims = claims?;
        let subject = claims[&self.subject_claim].as_str().filter(|subject| !subject.trim().is_empty());
        let subject =
            subject.ok_or_else(|| invalid(&format!("the claim {} is missing", self.subject_claim)))?;
        let expires_ms = (claims["exp"].as_f64().unwrap_or_default() * 1000.0) as i64;
        Ok(ValidToken { subject: subject.to_owned(), expires_ms })
    }

    /// Returns how long after its expiry a token is still accepted.
    #[must_use]
    pub fn clock_skew(&self) -> Duration {
        Duration::from_secs(self.rules.leeway)
    }

    /// Downloads the key set, unless the last attempt is more recent than `max_age`.
    fn refresh(
        &self,
        last: &mut Option<KeyFetch>,
        now: Duration,
        max_age: Duration,
    ) -> Result<(), TokenError> {
        if let Some(last) = last
            && now.saturating_sub(last.time) < if last.result.is_ok() { max_age } else { FETCH_PAUSE * 2 }
        {
            return last.result.clone();
        }
        let result = self.fetch().map(|keys| *self.keys.write() = keys);
        if let Err(error) = &result {
            tidemill_config::warn(error);
        }
        last.insert(KeyFetch { time: now, result }).result.clone()
    }

    fn fetch(&self) -> Result<Vec<SigningKey>, TokenError> {
        let failed = |error: &dyn std::fmt::Display| TokenError::KeySet(error.to_string());
        let text = match self.url.strip_prefix("file:") {
            Some(path) => {
                let path = path.strip_prefix("//").unwrap_or(path);
                tidemill_config::read_text(path.as_ref()).map_err(|error| failed(&error))?
            }
            None => {
                let request = Client::with_timeout(FETCH_TIMEOUT).request(Method::GET, &self.url);
                let mut response = request.send().map_err(|error| failed(&error))?;
                if !response.status.is_success() {
                    return Err(failed(&response.status));
                }
                response.text().map_err(|error| failed(&error))?
            }
        };
        let document: Json = serde_json::from_str(&text).map_err(|error| failed(&error))?;
        let keys = document["keys"].as_array().ok_or_else(|| failed(&"the document has no array `keys`"))?;
        Ok(keys.iter().filter_map(signing_key).collect())
    }
}

/// Skips encryption keys, unknown key types, and symmetric keys, with which any reader of the key set could sign.
fn signing_key(json: &Json) -> Option<SigningKey> {
    if !(json["use"].is_null() || json["use"] == "sig") {
        return None;
    }
    let key = match (json["kty"].as_str()?, json["crv"].as_str()) {
        ("EC", Some("P-521")) => PublicKey::P521(P521Key::of(json)?),
        ("RSA", _) => PublicKey::Other(DecodingKey::from_rsa_raw_components(
            &unsigned(json, "n")?,
            &unsigned(json, "e")?,
        )),
        _ => {
            let key = DecodingKey::from_jwk(&serde_json::from_value(json.clone()).ok()?).ok();
            PublicKey::Other(key.filter(|key| key.family() != AlgorithmFamily::Hmac)?)
        }
    };
    Some(SigningKey { id: json["kid"].as_str().map(str::to_owned), key })
}

/// Returns a number of a key without the leading zero byte that Java's `BigInteger` adds (RFC 7518, 6.3.1.1).
fn unsigned(jwk: &Json, name: &str) -> Option<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(jwk[name].as_str()?.trim_end_matches('=')).ok()?;
    Some(bytes.into_iter().skip_while(|byte| *byte == 0).collect())
}

fn explain(error: &jsonwebtoken::errors::ErrorKind) -> &'static str {
    use jsonwebtoken::errors::ErrorKind;
    match error {
        ErrorKind::InvalidSignature => "wrong signature",
        ErrorKind::ExpiredSignature => "it has expired",
        ErrorKind::ImmatureSignature => "it is not valid yet",
        ErrorKind::InvalidIssuer => "its issuer differs from sasl.oauthbearer.expected.issuer",
        ErrorKind::InvalidAudience => "its audience is not in sasl.oauthbearer.expected.audience",
        ErrorKind::MissingRequiredClaim(_) => "it lacks an expiry, issuer or audience claim",
        _ => "it is malformed",
    }
}
