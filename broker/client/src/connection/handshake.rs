//! Opens a connection: TCP, TLS, ApiVersions, then SASL.
//!
//! KIP-511: ApiVersions is sent in the client's highest version. A broker that does not support it returns
//! UNSUPPORTED_VERSION in the version 0 layout, with its own version range, and the request is repeated in
//! that range.

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use tidemill_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use tidemill_protocol::{ApiKey, Message};

use super::session::Session;
use super::transport::{Transport, connect_tcp};
use super::{BrokerAddress, CallError, Channel, SupportedVersions};
use crate::config::ConnectionConfig;

/// Connects to `address` and fetches the API versions that the broker supports.
pub(crate) async fn open(address: &BrokerAddress, config: &ConnectionConfig) -> Result<Channel, CallError> {
    let setup = config.connection_setup_timeout;
    match tokio::time::timeout(setup, connect_and_authenticate(address, config)).await {
        Ok(opened) => opened,
        Err(_) => Err(CallError::Connect {
            address: address.to_string(),
            reason: format!("timed out after {setup:?}"),
        }),
    }
}

async fn connect_and_authenticate(
    address: &BrokerAddress,
    config: &ConnectionConfig,
) -> Result<Channel, CallError> {
    let mut channel = connect(address, config).await?;
    if let Some(security) = config.security() {
        let session = Session::start(&channel, security, config.request_timeout).await?;
        channel.set_session(session);
    }
    Ok(channel)
}

async fn connect(address: &BrokerAddress, config: &ConnectionConfig) -> Result<Channel, CallError> {
    #[cfg(feature = "tls")]
    if let Some(tls) = config.security().and_then(|security| security.tls.clone()) {
        return connect_tls(address, config, &tls.into()).await;
    }
    let stream = connect_tcp(address).await.map_err(|error| refused(address, &error))?;
    start(Transport::plaintext(stream), address, config).await
}

fn refused(address: &BrokerAddress, error: &std::io::Error) -> CallError {
    CallError::Connect { address: address.to_string(), reason: error.to_string() }
}

#[cfg(feature = "tls")]
async fn connect_tls(
    address: &BrokerAddress,
    config: &ConnectionConfig,
    connector: &tokio_rustls::TlsConnector,
) -> Result<Channel, CallError> {
    let refused = |error| refused(address, &error);
    let stream = connect_tcp(address).await.map_err(refused)?;
    let error = match Transport::tls(stream, &address.host, connector).await {
        Ok(transport) => return start(transport, address, config).await,
        Err(error) => error,
    };
    if let Some(cause) = tidemill_credentials::explain_tls_error(&error) {
        return Err(CallError::authentication(&address.to_string(), &cause));
    }
    // A plaintext listener closes the connection at a TLS hello, as does a broker that is shutting down. An anonymous
    // ApiVersions request tells them apart; that connection is used for nothing else.
    let probe = Transport::plaintext(connect_tcp(address).await.map_err(refused)?);
    if start(probe, address, config).await.is_ok() {
        let cause = "the listener does not use TLS; check the port and security.protocol";
        return Err(CallError::authentication(&address.to_string(), &cause));
    }
    Err(refused(error))
}

async fn start(
    transport: Transport,
    address: &BrokerAddress,
    config: &ConnectionConfig,
) -> Result<Channel, CallError> {
    let max_response_bytes = config.max_response_bytes as usize;
    let mut channel =
        Channel::start(transport, address.to_string(), config.client_id.clone(), max_response_bytes);
    let versions = ask_versions(&channel).await?;
    channel.set_versions(versions);
    Ok(channel)
}

/// Diagnoses a connection that the broker has closed: a SASL listener does so, without an error, at the first request of
/// a client that has not authenticated.
pub(crate) async fn check_sasl_is_not_required(
    address: &BrokerAddress,
    closed: &Channel,
    config: &ConnectionConfig,
) -> Result<(), CallError> {
    let uses_sasl = config.security().is_some_and(|security| security.sasl.is_some());
    let Some(version) = closed.version::<SaslHandshakeRequest>(i16::MAX).ok().filter(|_| !uses_sasl) else {
        return Ok(());
    };
    let request = SaslHandshakeRequest { mechanism: String::new() };
    let probe = async { connect(address, config).await?.call_unauthenticated(&request, version).await };
    match tokio::time::timeout(config.connection_setup_timeout, probe).await {
        Ok(Ok(response))
            if ErrorCode::from_code(response.error_code) == ErrorCode::UnsupportedSaslMechanism =>
        {
            let offered = response.mechanisms.join(", ");
            let cause =
                format!("the listener requires SASL ({offered}); set security.protocol and sasl.mechanism");
            Err(CallError::authentication(closed.address(), &cause))
        }
        _ => Ok(()),
    }
}

async fn ask_versions(channel: &Channel) -> Result<SupportedVersions, CallError> {
    let newest = *ApiVersionsRequest::VERSIONS.end();
    let mut answer = ask(channel, newest).await?;
    if ErrorCode::from_code(answer.error_code) == ErrorCode::UnsupportedVersion {
        answer = ask(channel, fallback_version(&answer)).await?;
    }
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::None => {
            let rows = answer.api_keys.iter().map(|row| (row.api_key, row.min_version, row.max_version));
            Ok(SupportedVersions::new(rows).with_transaction_version(transaction_version(&answer)))
        }
        error => Err(CallError::Connect {
            address: channel.address().to_owned(),
            reason: format!("ApiVersions failed with {}", error.name()),
        }),
    }
}

async fn ask(channel: &Channel, version: i16) -> Result<ApiVersionsResponse, CallError> {
    let request = ApiVersionsRequest {
        client_software_name: "tidemill".to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    let pending = channel.send(&request, version).await?;
    let frame = channel.frame(pending).await?;
    // The error code follows the correlation id in every version.
    let code = frame.get(4..6).and_then(|code| code.try_into().ok()).map(i16::from_be_bytes);
    let refused = code.map(ErrorCode::from_code) == Some(ErrorCode::UnsupportedVersion);
    channel.decode::<ApiVersionsRequest>(frame, if refused { 0 } else { version })
}

fn transaction_version(answer: &ApiVersionsResponse) -> i16 {
    let feature = answer.finalized_features.iter().find(|feature| feature.name == "transaction.version");
    feature.map_or(0, |feature| feature.max_version_level)
}

/// Returns the version in which to repeat the request.
fn fallback_version(answer: &ApiVersionsResponse) -> i16 {
    let row = answer.api_keys.iter().find(|row| row.api_key == ApiKey::ApiVersions.code());
    let theirs = row.map_or(0, |row| row.max_version);
    theirs.clamp(*ApiVersionsRequest::VERSIONS.start(), *ApiVersionsRequest::VERSIONS.end())
}
