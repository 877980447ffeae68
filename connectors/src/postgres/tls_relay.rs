//! SQL connections that trust only the CAs in `sslrootcert`.
//!
//! sqlx only adds that file to Mozilla's roots, and cannot use an external stream. The replication library
//! therefore performs the handshake, and sqlx connects in plain text to a Unix socket that accepts one
//! connection from this process.
//!
//! ```text
//! sqlx --Unix socket--> relay task --TLS--> server
//! ```

use std::io;
use std::path::PathBuf;

use pgwire_replication::tls::rustls::maybe_upgrade_to_tls;
use pgwire_replication::{PgWireError, ReplicationConfig};
use sqlx::ConnectOptions;
use sqlx::postgres::{PgConnectOptions, PgConnection, PgSslMode};
use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::{TcpStream, UnixListener, UnixStream};

use super::connection::TlsFiles;
use super::tls;

const BUFFER_BYTES: usize = 64 * 1024;

/// Connects to a server whose certificate was signed by an authority in `files`.
pub(super) async fn connect(
    options: &PgConnectOptions,
    files: &TlsFiles,
) -> Result<PgConnection, sqlx::Error> {
    let host = options.get_host().trim_matches(['[', ']']);
    let port = options.get_port();
    let config = ReplicationConfig::new(host, "", "", "", "", "").with_port(port);
    let config = config.with_tls(tls::config(host, options.get_ssl_mode(), files));
    let handshake = |config: ReplicationConfig| async move {
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        maybe_upgrade_to_tls(stream, &config.tls, host).await
    };
    let mut server = tls::open(config, handshake).await.map_err(|error| match error {
        PgWireError::Io(_) => sqlx::Error::Io(io::Error::other(error)),
        _ => sqlx::Error::Tls(error.into()),
    })?;
    let folder = SocketFolder::create()?;
    let listener = UnixListener::bind(folder.0.join(format!(".s.PGSQL.{port}")))?;
    let relay = async {
        let mut client = accept_own(&listener).await?;
        // The task ends with either connection, and sqlx reports that.
        drop(tokio::spawn(async move {
            drop(copy_bidirectional_with_sizes(&mut client, &mut server, BUFFER_BYTES, BUFFER_BYTES).await);
        }));
        Ok(())
    };
    let plain = options.clone().socket(&folder.0).ssl_mode(PgSslMode::Disable);
    Ok(tokio::try_join!(plain.connect(), relay)?.0)
}

/// Accepts a connection from this process. Another process must not use a session that a client certificate has authenticated.
async fn accept_own(listener: &UnixListener) -> io::Result<UnixStream> {
    loop {
        let (client, _) = listener.accept().await?;
        if client.peer_cred()?.pid() == Some(std::process::id().cast_signed()) {
            return Ok(client);
        }
    }
}

/// The folder of the socket. On Linux it is a name in the abstract namespace, which needs no writable file system.
struct SocketFolder(PathBuf);

impl SocketFolder {
    const IS_ABSTRACT: bool = cfg!(target_os = "linux");

    fn create() -> io::Result<Self> {
        let name = format!("tidemill-{:016x}", rand::random::<u64>());
        if Self::IS_ABSTRACT {
            return Ok(Self(format!("\0{name}").into()));
        }
        let path = std::env::temp_dir().join(name);
        std::fs::create_dir(&path).map(|()| Self(path))
    }
}

impl Drop for SocketFolder {
    fn drop(&mut self) {
        if !Self::IS_ABSTRACT
            && let Err(error) = std::fs::remove_dir_all(&self.0)
        {
            tracing::debug!(path = %self.0.display(), "cannot remove the folder of a socket: {error}");
        }
    }
}
