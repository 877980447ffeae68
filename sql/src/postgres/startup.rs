//! The start of a connection: TLS, cancel requests and authentication.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use pgwire::messages::response::{GssEncResponse, SslResponse};
use pgwire::messages::startup::{
    Authentication, BackendKeyData, NegotiateProtocolVersion, ParameterStatus, SecretKey, Startup,
};
use pgwire::messages::{
    PgWireBackendMessage as Backend, PgWireFrontendMessage as Frontend,
    SslNegotiationMetaMessage as Negotiation,
};
use tidemill_http_server::Socket;
use tokio::time::timeout;

use super::Server;
use super::error::{Error, INVALID_LOGIN, PROTOCOL_VIOLATION, Result, warning};
use super::session::{self, Login, Session};
use super::wire::Wire;

/// Returns an authenticated connection, or `None` after a cancel request or a reported error.
pub(super) async fn accept(
    server: &Arc<Server>,
    socket: Box<dyn Socket>,
    host: IpAddr,
) -> io::Result<Option<(Wire, Session)>> {
    let limits = server.instance.context.config.http_server().limits();
    let accepted = async {
        let (mut wire, is_encrypted) =
            negotiate(server, Wire::new(socket, limits)).await.map_err(io::Error::other)?;
        match log_in(server, &mut wire, is_encrypted, host).await {
            Ok(session) => Ok(session.map(|session| (wire, session))),
            Err(error) => wire.close_with(error).await.map(|()| None),
        }
    };
    timeout(limits.timeout(), accepted).await?
}

/// Answers the requests for encryption, and returns whether TLS is in use.
async fn negotiate(server: &Server, mut wire: Wire) -> Result<(Wire, bool)> {
    let mut is_encrypted = false;
    while !is_encrypted {
        let answer = match wire.receive().await? {
            Frontend::SslNegotiation(Negotiation::PostgresSsl(_)) => {
                is_encrypted = server.logins.has_tls();
                Backend::SslResponse(if is_encrypted { SslResponse::Accept } else { SslResponse::Refuse })
            }
            Frontend::SslNegotiation(Negotiation::PostgresGss(_)) => {
                Backend::GssEncResponse(GssEncResponse::Refuse)
            }
            _ => break,
        };
        wire.send(&answer)?;
        wire.flush().await?;
    }
    if is_encrypted {
        wire = Wire::new(
            server.logins.encrypt(wire.into_socket()?).await?,
            server.instance.context.config.http_server().limits(),
        );
    }
    wire.context.awaiting_frontend_ssl = false;
    Ok((wire, is_encrypted))
}

async fn log_in(
    server: &Arc<Server>,
    wire: &mut Wire,
    is_encrypted: bool,
    host: IpAddr,
) -> Result<Option<Session>> {
    let startup = match wire.receive().await? {
        Frontend::Startup(startup) => startup,
        Frontend::CancelRequest(request) => {
            let key = [request.pid, request.secret_key.as_i32().unwrap_or_default()];
            server.cancellations.lock().get(&key).into_iter().for_each(|cancel| cancel.notify_one());
            return Ok(None);
        }
        _ => return Err(Error::new(PROTOCOL_VIOLATION, "expected a startup message")),
    };
    wire.context.awaiting_frontend_startup = false;
    if server.logins.has_tls() && !is_encrypted {
        return Err(Error::new(INVALID_LOGIN, "this server requires TLS; connect with sslmode=verify-full"));
    }
    negotiate_version(wire, &startup)?;
    let user = startup.parameters.get("user").cloned().unwrap_or_default();
    let password = if server.logins.needs_password() { password(wire).await? } else { String::new() };
    let mut session = Session::new(Arc::clone(server), Login { user, password, host });
    session.caller().await?;
    wire.send(&Backend::Authentication(Authentication::Ok))?;
    let settings = startup
        .parameters
        .iter()
        .filter(|(name, value)| !["user", "database"].contains(&name.as_str()) && !value.is_empty());
    for error in settings.filter_map(|(name, value)| session.set(name, value).err()) {
        wire.send(&warning(&error.to_string()))?;
    }
    wire.max_message_bytes = crate::server::MAX_BODY_BYTES;
    Ok(Some(session))
}

fn negotiate_version(wire: &mut Wire, startup: &Startup) -> io::Result<()> {
    const VERSION_3_0: i32 = 3 << 16;
    let options: Vec<String> =
        startup.parameters.keys().filter(|name| name.starts_with("_pq_.")).cloned().collect();
    if startup.protocol_number_minor == 0 && options.is_empty() {
        return Ok(());
    }
    wire.send(&Backend::NegotiateProtocolVersion(NegotiateProtocolVersion::new(VERSION_3_0, options)))
}

/// The password itself is needed, because the Kafka cluster verifies it.
async fn password(wire: &mut Wire) -> Result<String> {
    wire.send(&Backend::Authentication(Authentication::CleartextPassword))?;
    wire.flush().await?;
    let given = if let Frontend::PasswordMessageFamily(message) = wire.receive().await? {
        message.into_password().ok()
    } else {
        None
    };
    given.map(|given| given.password).ok_or_else(|| Error::new(PROTOCOL_VIOLATION, "expected a password"))
}

/// Sends the settings, and the key with which the client can cancel its statements.
pub(super) fn welcome(wire: &mut Wire, [process, secret]: [i32; 2]) -> io::Result<()> {
    for (name, value) in session::SETTINGS {
        wire.send(&Backend::ParameterStatus(ParameterStatus::new(name.to_owned(), value.to_owned())))?;
    }
    wire.send(&Backend::BackendKeyData(BackendKeyData::new(process, SecretKey::I32(secret))))
}
