//! The signed-in user of a request, and the clients that act as that user.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hashlink::LruCache;
use parking_lot::Mutex;
use tidemill_client::{Admin, AdminConfig, Properties};
use tidemill_http::Client;
use tidemill_http_server::with_password;
use tidemill_registry_client::RegistryClient;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::error::{ApiError, ApiResult, blocking};
use crate::service::ConsoleState;

/// A connection outlives a changed password, so clients are replaced after this time.
const CLIENT_LIFETIME: Duration = Duration::from_secs(60);
const MAX_CACHED_USERS: usize = 64;
/// Bounds the connections that requests with wrong passwords can cause.
const MAX_CONCURRENT_LOGINS: usize = 8;
/// A page shows an unreachable cluster after this time.
const TIMEOUTS: [(&str, &str); 2] = [("default.api.timeout.ms", "8000"), ("request.timeout.ms", "8000")];

/// The clients of one user.
pub(crate) struct User {
    pub(crate) name: Option<String>,
    pub(crate) admin: Admin,
    pub(crate) registry: Option<RegistryClient>,
    /// Sends the user's `Authorization` header.
    pub(crate) http: Client,
    kafka: Properties,
    expires: Instant,
}

/// The users of recent requests, by their `Authorization` header.
pub(crate) struct Users {
    cached: Mutex<LruCache<Option<String>, Arc<User>>>,
    logins: Semaphore,
}

/// Extracts the user of a request. It rejects a request whose credentials the cluster does not accept.
pub(crate) struct Session(pub(crate) Arc<User>);

impl User {
    /// Returns the user's connection keys and `more`.
    pub(crate) fn properties(&self, more: &[(&str, &str)]) -> Properties {
        let mut properties = self.kafka.clone();
        properties.extend(more.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        properties
    }
}

fn name_and_password(authorization: &str) -> Option<(String, String)> {
    let text = String::from_utf8(STANDARD.decode(authorization.strip_prefix("Basic ")?).ok()?).ok()?;
    let (name, password) = text.split_once(':').filter(|_| !text.contains('\0'))?;
    (!name.is_empty() && !password.is_empty()).then(|| (name.to_owned(), password.to_owned()))
}

impl Users {
    pub(crate) fn new() -> Self {
        Self {
            cached: Mutex::new(LruCache::new(MAX_CACHED_USERS)),
            logins: Semaphore::new(MAX_CONCURRENT_LOGINS),
        }
    }

    fn get(&self, authorization: Option<&str>) -> Option<Arc<User>> {
        self.cached
            .lock()
            .get(&authorization.map(str::to_owned))
            .filter(|user| Instant::now() < user.expires)
            .cloned()
    }
}

async fn sign_in(service: &ConsoleState, authorization: Option<&str>) -> ApiResult<User> {
    let config = &service.config;
    let credentials = authorization.and_then(name_and_password);
    let kafka = match &credentials {
        _ if !config.needs_sign_in => config.kafka.clone(),
        Some((name, password)) => with_password(&config.kafka, name, password),
        None => {
            return Err(ApiError::new(StatusCode::UNAUTHORIZED, "sign in with a user of the Kafka cluster"));
        }
    };
    let mut properties: Properties = TIMEOUTS.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    properties.extend(kafka.clone());
    // Reading the trust store blocks.
    let admin = blocking(move || {
        AdminConfig::from_properties(&properties).and_then(Admin::connect).map_err(ApiError::upstream)
    })
    .await?;
    if config.needs_sign_in {
        admin.describe_cluster().await?;
    }
    let registry_http = service.registry_http.clone().with_authorization(authorization);
    let registry =
        config.registry_url.as_ref().map(|url| RegistryClient::with_http_client(url, registry_http));
    Ok(User {
        name: credentials.map(|(name, _)| name),
        admin,
        registry: registry.transpose().map_err(ApiError::upstream)?,
        http: service.http.clone().with_authorization(authorization),
        kafka,
        expires: Instant::now() + CLIENT_LIFETIME,
    })
}

impl FromRequestParts<Arc<ConsoleState>> for Session {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, service: &Arc<ConsoleState>) -> ApiResult<Self> {
        let users = &service.users;
        let authorization = parts.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        if let Some(user) = users.get(authorization) {
            return Ok(Self(user));
        }
        let _slot = users.logins.acquire().await;
        let user = match users.get(authorization) {
            Some(user) => user,
            None => Arc::new(sign_in(service, authorization).await?),
        };
        users.cached.lock().insert(authorization.map(str::to_owned), Arc::clone(&user));
        Ok(Self(user))
    }
}
