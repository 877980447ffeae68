//! TLS for replication connections. It works around the client library, which verifies the host name even
//! with `verify-ca`, and accepts an IP address only if it is set explicitly as the server name.

use std::future::Future;
use std::net::IpAddr;

use pgwire_replication::tls::rustls::{MaybeTlsStream, maybe_upgrade_to_tls};
use pgwire_replication::{PgWireError, ReplicationConfig, SslMode, TlsConfig};
use sqlx::postgres::PgSslMode;
use tokio::net::TcpStream;

use super::connection::TlsFiles;

/// Returns the library's TLS configuration for an `sslmode`.
pub(super) fn config(host: &str, mode: PgSslMode, files: &TlsFiles) -> TlsConfig {
    let mode = match mode {
        _ if host.starts_with('/') => SslMode::Disable,
        PgSslMode::Disable | PgSslMode::Allow => SslMode::Disable,
        PgSslMode::Prefer => SslMode::Prefer,
        PgSslMode::Require => SslMode::Require,
        PgSslMode::VerifyCa => SslMode::VerifyCa,
        PgSslMode::VerifyFull => SslMode::VerifyFull,
    };
    TlsConfig {
        mode,
        ca_pem_path: files.roots.clone(),
        sni_hostname: Some(host.to_owned()),
        client_cert_pem_path: files.certificate.clone(),
        client_key_pem_path: files.key.clone(),
    }
}

/// Opens a session. With `verify-ca` only the CA matters, so after a TLS error this retries with a name taken
/// from the server's certificate. The library still verifies the chain, so security does not depend on where
/// that name comes from.
pub(super) async fn open<T, F: Future<Output = Result<T, PgWireError>>>(
    mut config: ReplicationConfig,
    open: impl Fn(ReplicationConfig) -> F,
) -> Result<T, PgWireError> {
    let opened = open(config.clone()).await;
    let is_refused = matches!(opened, Err(PgWireError::Tls(_)));
    if !is_refused || config.tls.mode != SslMode::VerifyCa {
        return opened;
    }
    let certificate = certificate(config.host.clone(), config.port, config.tls.clone()).await?;
    let Some(name) = certified_name(&certificate) else { return opened };
    config.tls.sni_hostname = Some(name);
    open(config).await
}

/// Fetches the server's certificate in DER, without verifying it. Empty if the server presents none.
async fn certificate(host: String, port: u16, tls: TlsConfig) -> Result<Vec<u8>, PgWireError> {
    let stream = TcpStream::connect((host.as_str(), port)).await?;
    let unchecked = TlsConfig { mode: SslMode::Require, ..tls };
    let MaybeTlsStream::Tls(stream) = maybe_upgrade_to_tls(stream, &unchecked, &host).await? else {
        return Ok(Vec::new());
    };
    let shown = stream.get_ref().1.peer_certificates().and_then(|certificates| certificates.first());
    Ok(shown.map(|certificate| certificate.to_vec()).unwrap_or_default())
}

/// Finds the first name or address in the `subjectAltName` of a certificate (RFC 5280, 4.2.1.6).
fn certified_name(certificate: &[u8]) -> Option<String> {
    /// The DER-encoded OID of the extension.
    const ALTERNATIVE_NAMES: [u8; 5] = [0x06, 0x03, 0x55, 0x1d, 0x11];
    const BOOLEAN: u8 = 0x01;
    const NAME: u8 = 0x82;
    const ADDRESS: u8 = 0x87;
    let mut parts = certificate.windows(ALTERNATIVE_NAMES.len());
    let place = parts.position(|part| part == ALTERNATIVE_NAMES)?;
    let mut extension = element(certificate.get(place + ALTERNATIVE_NAMES.len()..)?)?;
    // Skip the optional `critical` flag.
    if extension.tag == BOOLEAN {
        extension = element(extension.rest)?;
    }
    let mut names = element(extension.content)?.content;
    while let Some(DerElement { tag, content, rest }) = element(names) {
        match tag {
            NAME => return Some(String::from_utf8_lossy(content).replace('*', "any")),
            ADDRESS => return address(content).map(|address| address.to_string()),
            _ => names = rest,
        }
    }
    None
}

/// A DER element, and the bytes after it.
struct DerElement<'a> {
    tag: u8,
    content: &'a [u8],
    rest: &'a [u8],
}

fn element(bytes: &[u8]) -> Option<DerElement<'_>> {
    let (&tag, bytes) = bytes.split_first()?;
    let (&length, bytes) = bytes.split_first()?;
    let (length, bytes) = match length {
        0x81 => bytes.split_first().map(|(length, bytes)| (usize::from(*length), bytes))?,
        0x82 => {
            let (length, bytes) = bytes.split_first_chunk::<2>()?;
            (usize::from(u16::from_be_bytes(*length)), bytes)
        }
        length => (usize::from(length), bytes),
    };
    let (content, rest) = bytes.split_at_checked(length)?;
    Some(DerElement { tag, content, rest })
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    short.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn der(tag: u8, content: &[u8]) -> Vec<u8> {
        let length = u8::try_from(content.len()).unwrap();
        let head = if length < 0x80 { vec![tag, length] } else { vec![tag, 0x81, length] };
        [head.as_slice(), content].concat()
    }

    /// Returns a part of a certificate that has these names.
    fn extension(names: &[Vec<u8>], more: &[u8]) -> Vec<u8> {
        let names = der(0x04, &der(0x30, &names.concat()));
        [b"key".as_slice(), &[0x06, 0x03, 0x55, 0x1d, 0x11], more, &names, b"signature"].concat()
    }

    #[test]
    fn the_first_subject_alt_name_is_extracted() {
        let name = |name: &str| der(0x82, name.as_bytes());
        let mail = der(0x81, b"a@b");
        let address = der(0x87, &[10, 0, 0, 1]);
        let long = "a".repeat(150);
        for (names, expected) in [
            (vec![mail.clone(), name("*.db.example"), address.clone()], Some("any.db.example")),
            (vec![address], Some("10.0.0.1")),
            (vec![der(0x87, &[0; 16])], Some("::")),
            (vec![name(&long)], Some(&*long)),
            (vec![mail], None),
        ] {
            assert_eq!(certified_name(&extension(&names, &[])).as_deref(), expected);
            assert_eq!(certified_name(&extension(&names, &[0x01, 0x01, 0xff])).as_deref(), expected);
        }
    }

    #[test]
    fn a_truncated_certificate_has_no_name() {
        let whole = extension(&[der(0x82, b"db")], &[]);
        let end = whole.len() - b"signature".len();
        for length in 0..end {
            assert_eq!(certified_name(&whole[..length]), None);
        }
        assert_eq!(certified_name(&whole[..end]).as_deref(), Some("db"));
    }
}
