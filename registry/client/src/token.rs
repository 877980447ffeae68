//! Obtains and caches bearer tokens with the OAuth client credentials grant.

use std::time::Duration;

use parking_lot::Mutex;
use tidemill_config::{InvalidSetting, Settings};
use tidemill_environment::{Clock, SystemClock};
use tidemill_http::{Client, Method, basic_authorization};

/// A token is replaced after this share of its lifetime.
const REFRESH_FACTOR: f64 = 0.8;

pub(crate) struct TokenSource {
    url: String,
    authorization: String,
    form: String,
    clock: SystemClock,
    /// The token, and the monotonic time until which it is used.
    cached: Mutex<Option<(String, Duration)>>,
}

#[derive(serde::Deserialize)]
struct Grant {
    access_token: String,
    expires_in: Option<u32>,
}

impl TokenSource {
    pub(crate) fn new(settings: &Settings<'_>) -> Result<Self, InvalidSetting> {
        let required = |key| {
            settings.optional(key).ok_or_else(|| InvalidSetting::new(key, "", "a value for OAUTHBEARER"))
        };
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "client_credentials");
        form.extend_pairs(settings.optional("bearer.auth.scope").map(|scope| ("scope", scope)));
        let credentials = [required("bearer.auth.client.id")?, required("bearer.auth.client.secret")?];
        Ok(Self {
            url: required("bearer.auth.issuer.endpoint.url")?.to_owned(),
            authorization: basic_authorization(&credentials.join(":")),
            form: form.finish(),
            clock: SystemClock::new(),
            cached: Mutex::default(),
        })
    }

    /// Returns a current token, or the reason for which the endpoint gave none.
    pub(crate) fn token(&self, http: &Client) -> Result<String, String> {
        let (mut cached, now) = (self.cached.lock(), self.clock.now().monotonic);
        if let Some((token, _)) = cached.as_ref().filter(|(_, until)| now < *until) {
            return Ok(token.clone());
        }
        let failed = |reason: &dyn std::fmt::Display| format!("cannot obtain an OAuth token: {reason}");
        let request = http.request(Method::POST, &self.url).header("Authorization", &self.authorization);
        let sent = request.body("application/x-www-form-urlencoded", self.form.clone()).send();
        let mut response = sent.map_err(|error| failed(&error))?;
        let text = response.text().map_err(|error| failed(&error))?;
        let grant: Grant = serde_json::from_str(&text).map_err(|_| failed(&response.status))?;
        let lifetime = Duration::from_secs(grant.expires_in.unwrap_or(60).into());
        *cached = Some((grant.access_token.clone(), now + lifetime.mul_f64(REFRESH_FACTOR)));
        Ok(grant.access_token)
    }
}
