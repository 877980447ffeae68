//! The middleware that identifies the caller of each request, before its body is read.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tidemill_access::{Identity, Permissions};
use tidemill_credentials::is_same_secret;
use tidemill_environment::{Clock, SystemClock};
use tidemill_http::TokenError;
use tokio::runtime::Handle;

use crate::acls::ClusterAcls;
use crate::caller::Caller;
use crate::config::AuthenticationConfig;
use crate::listener::Peer;

/// Why a request has no caller.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("the request has no credentials")]
    Missing,
    /// The text is for the log only.
    #[error("{0}")]
    Credentials(String),
    /// The cluster or the identity provider cannot be reached.
    #[error("{0}")]
    Unavailable(String),
}

/// Authenticates the requests of one server.
pub(crate) struct Authenticator {
    pub(crate) config: Arc<AuthenticationConfig>,
    pub(crate) acls: ClusterAcls,
    /// Refreshes the ACLs for threads that serve no request.
    pub(crate) runtime: Handle,
    /// The `Authorization` header of the server's own process, which may do everything.
    pub(crate) local_authorization: String,
    pub(crate) clock: SystemClock,
}

/// Adds the [`Caller`] to a request, or rejects the request.
pub(crate) async fn identify(
    State(authenticator): State<Option<Arc<Authenticator>>>,
    ConnectInfo(Peer(host)): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let authorization = request.headers().get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let mut caller = Caller {
        authorization: authorization.map(str::to_owned),
        permissions: Permissions::unrestricted(Identity::anonymous(host)),
        may_describe_server: false,
    };
    if let Some(authenticator) = authenticator {
        caller.may_describe_server = authenticator.is_open(request.uri().path());
        match authenticator.permissions(&caller, host).await {
            Ok(permissions) => caller.permissions = permissions,
            Err(rejection) => return authenticator.reject(&rejection, host),
        }
    }
    request.extensions_mut().insert(caller);
    next.run(request).await
}

impl Authenticator {
    fn is_open(&self, path: &str) -> bool {
        let matches =
            |open: &String| open.strip_suffix('*').map_or(open == path, |prefix| path.starts_with(prefix));
        self.config.open_paths.iter().any(matches)
    }

    pub(crate) async fn permissions(&self, caller: &Caller, host: IpAddr) -> Result<Permissions, Rejection> {
        let identity = match caller.authorization() {
            // A health check must not depend on the cluster, and may do nothing else.
            None if caller.may_describe_server => return Ok(Permissions::none(Identity::anonymous(host))),
            None => return Err(Rejection::Missing),
            Some(header) if is_same_secret(header.as_bytes(), self.local_authorization.as_bytes()) => {
                return Ok(Permissions::unrestricted(Identity::anonymous(host)));
            }
            Some(header) => Identity::new(&self.user(header).await?, host),
        };
        Ok(self.config.permissions(identity, self.acls.current().await?))
    }

    async fn user(&self, header: &str) -> Result<String, Rejection> {
        let invalid = |reason: &str| Rejection::Credentials(reason.to_owned());
        let (scheme, credentials) = header.split_once(' ').unwrap_or_default();
        match (scheme.to_ascii_lowercase().as_str(), &self.config.passwords) {
            ("basic", Some(passwords)) => {
                let decoded =
                    STANDARD.decode(credentials.trim()).ok().and_then(|bytes| String::from_utf8(bytes).ok());
                let pair = decoded.as_deref().and_then(|text| text.split_once(':'));
                let (user, password) = pair.ok_or_else(|| invalid("malformed Basic credentials"))?;
                passwords.verify(user, password).await.map(|()| user.to_owned())
            }
            ("bearer", _) => {
                let config = Arc::clone(&self.config);
                let token = credentials.trim().to_owned();
                let now = self.clock.now();
                let validate = move || Some(config.tokens.as_ref()?.validate(&token, now.monotonic));
                match tokio::task::spawn_blocking(validate).await.unwrap_or_default() {
                    Some(Ok(token)) => Ok(token.subject),
                    Some(Err(error @ TokenError::KeySet(_))) => {
                        Err(Rejection::Unavailable(error.to_string()))
                    }
                    Some(Err(error)) => Err(invalid(&error.to_string())),
                    None => Err(invalid("authentication.method does not include BEARER")),
                }
            }
            _ => Err(invalid("the scheme of the Authorization header is not in authentication.method")),
        }
    }

    fn schemes(&self) -> Vec<&str> {
        let enabled = [("Basic", self.config.passwords.is_some()), ("Bearer", self.config.tokens.is_some())];
        enabled.into_iter().filter_map(|(scheme, is_enabled)| is_enabled.then_some(scheme)).collect()
    }

    /// Logs a rejection, and returns the status and the message for the caller.
    pub(crate) fn explain(&self, rejection: &Rejection, host: IpAddr) -> (StatusCode, String) {
        tracing::info!(%host, "authentication failed: {rejection}");
        match rejection {
            Rejection::Missing => (
                StatusCode::UNAUTHORIZED,
                format!("authentication is required: send {} credentials", self.schemes().join(" or ")),
            ),
            Rejection::Credentials(_) => (
                StatusCode::UNAUTHORIZED,
                "authentication failed: wrong user name, password or token".to_owned(),
            ),
            Rejection::Unavailable(_) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "cannot check credentials at the moment; see the server's log".to_owned(),
            ),
        }
    }

    fn reject(&self, rejection: &Rejection, host: IpAddr) -> Response {
        let (status, message) = self.explain(rejection, host);
        let body = serde_json::json!({ "error_code": status.as_u16(), "message": message });
        let mut response =
            (status, [(header::CONTENT_TYPE, "application/json")], body.to_string()).into_response();
        for scheme in self.schemes().iter().filter(|_| status == StatusCode::UNAUTHORIZED) {
            let challenge = HeaderValue::from_str(&format!("{scheme} realm=\"{}\"", self.config.realm));
            response
                .headers_mut()
                .append(header::WWW_AUTHENTICATE, challenge.expect("the realm is printable ASCII"));
        }
        response
    }
}
