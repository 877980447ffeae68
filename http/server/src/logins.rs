//! The TLS and authentication of a server, for a second listener whose protocol is not HTTP.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use tidemill_access::{Identity, Permissions};
use tidemill_http::warn_if_exposed;

use crate::authentication::Authenticator;
use crate::caller::Caller;
use crate::config::ServerConfig;
use crate::listener::{Socket, Tls};
use crate::serve::{RunningServer, ServeError};

/// Encrypts connections and identifies their users, with the stores, users and ACLs of a REST API.
pub struct Logins {
    tls: Option<Mutex<Tls>>,
    authenticator: Option<Arc<Authenticator>>,
}

impl Logins {
    /// Creates the logins of the listener at `address`. `protocol` is its name in ALPN.
    ///
    /// # Errors
    /// [`ServeError::Tls`] if the stores cannot be read.
    pub fn new(
        config: &ServerConfig,
        rest: &RunningServer,
        protocol: &'static str,
        address: SocketAddr,
    ) -> Result<Self, ServeError> {
        if let Some(risk) = config.risk() {
            warn_if_exposed(&format!("the {protocol} listener"), address, risk);
        }
        let tls = config
            .tls
            .clone()
            .map(|keys| Tls::new(keys, vec![protocol]))
            .transpose()
            .map_err(ServeError::Tls)?;
        Ok(Self { tls: tls.map(Mutex::new), authenticator: rest.authenticator.clone() })
    }

    /// Returns whether connections must be encrypted.
    pub fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns whether callers must authenticate.
    pub fn needs_password(&self) -> bool {
        self.authenticator.is_some()
    }

    /// Performs the TLS handshake.
    ///
    /// # Errors
    /// The error of the handshake, or [`io::ErrorKind::Unsupported`] without TLS.
    pub async fn encrypt(&self, socket: Box<dyn Socket>) -> io::Result<Box<dyn Socket>> {
        let acceptor = self.tls.as_ref().ok_or(io::ErrorKind::Unsupported)?.lock().current().clone();
        Ok(Box::new(acceptor.accept(socket).await?))
    }

    /// Authenticates a user. A password that is a JWT is a bearer token, if the server accepts tokens.
    ///
    /// # Errors
    /// The message for the caller. The cause is logged.
    pub async fn caller(&self, user: &str, password: &str, host: IpAddr) -> Result<Caller, String> {
        let permissions = Permissions::unrestricted(Identity::anonymous(host));
        let mut caller = Caller { authorization: None, permissions, may_describe_server: false };
        let Some(authenticator) = &self.authenticator else { return Ok(caller) };
        let is_token = authenticator.config.tokens.is_some()
            && password.starts_with("eyJ")
            && password.matches('.').count() == 2;
        caller.authorization = Some(if is_token {
            format!("Bearer {password}")
        } else {
            format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
        });
        match authenticator.permissions(&caller, host).await {
            Ok(permissions) => Ok(Caller { permissions, ..caller }),
            Err(rejection) => Err(authenticator.explain(&rejection, host).1),
        }
    }
}
