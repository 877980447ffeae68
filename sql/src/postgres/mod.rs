//! The Postgres wire protocol, version 3.0, over the same executors as the REST API.
//!
//! * `wire` frames messages and `frontend` decodes them. `startup` negotiates TLS and authenticates.
//! * `connection` runs the simple and extended queries, and `cursors` and `copy_in` the statements that span messages.
//! * `statement` classifies a text, with `control` for those of transactions and settings and `copy_syntax` for `COPY`.
//!   `rewrite` adapts the others to the SQL server.
//! * `prepared` fixes the types of a statement and decodes its parameters. `literals` writes those for ksqlDB's grammar.
//! * `session` executes a statement, with the `settings` and the `transaction` of its connection.
//! * A result is a `portal`. Its rows come from a query or from ksqlDB's `entities`, and `encoding` writes them.
//!   `text_values` offers that text to the REST API.
//! * `catalog` has `pg_catalog` and `information_schema`, and `error` and `sqlstate` have the error codes.

mod catalog;
mod connection;
mod control;
mod copy_in;
mod copy_syntax;
mod cursors;
mod encoding;
mod entities;
mod error;
mod frontend;
pub(crate) mod fuzzing;
mod literals;
mod portal;
mod prepared;
mod rewrite;
mod session;
mod settings;
mod sqlstate;
mod startup;
mod statement;
pub(crate) mod text_values;
mod transaction;
mod wire;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use axum::serve::Listener;
use parking_lot::Mutex;
use tidemill_http_server::{Logins, Socket, without_delay};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore};

use self::error::Error;
use self::sqlstate::TOO_MANY_CONNECTIONS;
use crate::server::Instance;

/// Above this number of authenticated connections, a login is rejected.
const MAX_SESSIONS: usize = 1_000;
/// Above this number of connections, including those that are logging in, new ones wait in the kernel's queue.
const MAX_CONNECTIONS: usize = 4_096;

/// The state that all connections share.
struct Server {
    instance: Arc<Instance>,
    logins: Logins,
    sessions: Semaphore,
    /// The signal that cancels a connection's statement, by the random key of the connection.
    cancellations: Mutex<HashMap<[i32; 2], Arc<Notify>>>,
}

/// Accepts connections until the future is dropped.
pub(crate) async fn serve(listener: TcpListener, instance: Arc<Instance>, logins: Logins) {
    let server = Arc::new(Server {
        instance,
        logins,
        sessions: Semaphore::new(MAX_SESSIONS),
        cancellations: Mutex::default(),
    });
    let mut listener = without_delay(listener);
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
        let (socket, peer) = listener.accept().await;
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            if let Err(error) = converse(&server, Box::new(socket), peer.ip()).await {
                tracing::debug!(%peer, %error, "a Postgres connection failed");
            }
            drop(slot);
        });
    }
}

async fn converse(server: &Arc<Server>, socket: Box<dyn Socket>, host: IpAddr) -> std::io::Result<()> {
    let Some((mut wire, session)) = startup::accept(server, socket, host).await? else { return Ok(()) };
    let Ok(_slot) = server.sessions.try_acquire() else {
        let message = format!("too many connections: the server allows {MAX_SESSIONS}");
        return wire.close_with(Error::new(TOO_MANY_CONNECTIONS, message)).await;
    };
    let key = [session.login.process_id, rand::random()];
    startup::welcome(&mut wire, key)?;
    server.cancellations.lock().insert(key, Arc::clone(&wire.cancel));
    let ended = connection::Connection::new(wire, session).run().await;
    server.cancellations.lock().remove(&key);
    ended
}
