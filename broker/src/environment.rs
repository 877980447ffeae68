//! The broker's access to time, randomness, disk and network. The simulation replaces all four.

use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tidemill_environment::Clock;
use tidemill_log::Storage;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinError;

use crate::catalog::cluster::Address;

/// The outside world of one broker.
pub(crate) struct Environment {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) seed: u64,
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) network: Arc<dyn Network>,
    /// The number of threads that append, and that sync. With 0, the caller's runtime does both.
    pub(crate) io_threads: usize,
}

/// A connected socket.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> Socket for S {}

/// Opens connections to other nodes.
pub(crate) trait Network: Send + Sync {
    fn connect<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Socket>>>;
}

/// The operating system's network.
pub(crate) struct Tcp;

impl Network for Tcp {
    fn connect<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Socket>>> {
        Box::pin(async move {
            let stream = TcpStream::connect((address.host.as_str(), address.port)).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Box<dyn Socket>)
        })
    }
}

/// Returns whether the caller runs on a single-threaded runtime, as in the simulation. Handing work to another thread would
/// make the order of events depend on the scheduler.
pub(crate) fn is_single_threaded() -> bool {
    Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread)
}

/// Runs disk I/O without stalling the runtime's other tasks.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    if is_single_threaded() { work() } else { tokio::task::block_in_place(work) }
}

/// Runs disk I/O while the calling task does something else.
///
/// # Errors
/// [`JoinError`] if `work` panics.
pub(crate) async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    #[cfg(test)]
    if turmoil::in_simulation() {
        return tokio::spawn(async { work() }).await;
    }
    tokio::task::spawn_blocking(work).await
}
