//! The start of a connection: TLS, cancel requests and authentication.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use pgwire::messages::response::{GssEncResponse, SslResponse};
use pgwire::messages::startup::{
    Authentication, BackendKeyData, NegotiateProtocolVersion, PasswordMessageFamily, SecretKey, Startup,
};
use pgwire::messages::{
    PgWireBackendMessage as Backend, PgWireFrontendMessage as Frontend,
    SslNegotiationMetaMessage as Negotiation,
};
use tidemill_credentials::{SaltedPassword, ScramHash, ScramRequest, ScramServer};
use tidemill_http_server::Socket;
use tokio::time::timeout;

use super::Server;
use super::error::{Error, Result};
use super::session::{Login, Session};
use super::sqlstate::{INVALID_LOGIN, INVALID_PASSWORD, PROTOCOL_VIOLATION, WARNING};
use super::wire::Wire;
use crate::server::blocking;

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
    let password = match server.instance.context.config.postgres_password(&user) {
        _ if !server.logins.needs_password() => String::new(),
        Some(known) => prove_password(wire, &user, known).await.map(|()| known.to_owned())?,
        None => password(wire).await?,
    };
    let database =
        startup.parameters.get("database").filter(|name| !name.is_empty()).unwrap_or(&user).clone();
    let process_id = rand::random_range(1..i32::MAX);
    let mut session = Session::new(Arc::clone(server), Login { user, password, database, host, process_id });
    session.caller().await?;
    wire.send(&Backend::Authentication(Authentication::Ok))?;
    for (name, value) in settings(&startup) {
        let warnings = session
            .set_at_login(&name, &value)
            .unwrap_or_else(|error| vec![format!("a setting has no effect: {error}")]);
        warnings.iter().try_for_each(|warning| wire.warn(WARNING, warning))?;
    }
    Ok(Some(session))
}

/// Returns the settings of a startup message, also those in `options`, which has the arguments `-c name=value`.
fn settings(startup: &Startup) -> Vec<(String, String)> {
    let options =
        startup.parameters.get("options").map_or(String::new(), |options| options.replace("\\ ", "\0"));
    let option = |argument: &str| {
        let setting = argument.strip_prefix("--").or(argument.strip_prefix("-c")).unwrap_or(argument);
        let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
        (name.replace('-', "_"), value.replace('\0', " "))
    };
    let is_setting =
        |name: &str| !["user", "database", "options"].contains(&name) && !name.starts_with("_pq_.");
    let named = startup.parameters.iter().filter(|(name, value)| is_setting(name) && !value.is_empty());
    let options = options.split_whitespace().filter(|argument| *argument != "-c").map(option);
    options.chain(named.map(|(name, value)| (name.clone(), value.clone()))).collect()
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

/// Sends a request of the authentication, and returns the client's response.
async fn response(wire: &mut Wire, request: Authentication) -> Result<PasswordMessageFamily> {
    wire.send(&Backend::Authentication(request))?;
    wire.flush().await?;
    match wire.receive().await? {
        Frontend::PasswordMessageFamily(message) => Ok(message),
        _ => Err(unexpected(())),
    }
}

fn unexpected<Cause>(_: Cause) -> Error {
    Error::new(PROTOCOL_VIOLATION, "expected a password or a message of SCRAM-SHA-256")
}

/// The password itself is needed, because the Kafka cluster verifies it.
async fn password(wire: &mut Wire) -> Result<String> {
    let message = response(wire, Authentication::CleartextPassword).await?;
    message.into_password().map(|given| given.password).map_err(unexpected)
}

/// Runs SCRAM-SHA-256 with a password that the server knows (docs/decisions/0036-postgres-protocol.md).
async fn prove_password(wire: &mut Wire, user: &str, password: &str) -> Result {
    let hash = ScramHash::Sha256;
    let first = response(wire, Authentication::SASL(vec![hash.mechanism().to_owned()])).await?;
    let first = first.into_sasl_initial_response().ok().filter(|first| first.auth_method == hash.mechanism());
    let request =
        ScramRequest::parse_for(user, &first.and_then(|first| first.data).ok_or(()).map_err(unexpected)?);
    let password = password.to_owned();
    let derive = move || Ok(SaltedPassword::new(hash, &password, ScramHash::DEFAULT_ITERATIONS).credential());
    let exchange = ScramServer::new(hash, request.map_err(unexpected)?, Some(blocking(derive).await?));
    let last = response(wire, Authentication::SASLContinue(exchange.challenge().to_owned().into())).await?;
    let signature =
        exchange.finish(&last.into_sasl_response().map_err(unexpected)?.data).map_err(|error| {
            tracing::info!("authentication failed: {error}");
            Error::new(INVALID_PASSWORD, "authentication failed: wrong user name, password or token")
        })?;
    Ok(wire.send(&Backend::Authentication(Authentication::SASLFinal(signature.into())))?)
}

/// Sends the key with which the client can cancel its statements.
pub(super) fn welcome(wire: &mut Wire, [process, secret]: [i32; 2]) -> io::Result<()> {
    wire.send(&Backend::BackendKeyData(BackendKeyData::new(process, SecretKey::I32(secret))))
}
