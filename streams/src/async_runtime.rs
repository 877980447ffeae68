//! The process-wide Tokio runtime for `map_values_async` calls and query servers. Stream threads do not run
//! on it.

use std::io;
use std::sync::OnceLock;

use tokio::runtime::{Builder, Runtime};

const THREADS: usize = 2;

/// Returns the runtime; the first caller starts it.
///
/// # Errors
/// If its worker threads cannot be spawned.
pub(crate) fn async_runtime() -> io::Result<&'static Runtime> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime);
    }
    let runtime = Builder::new_multi_thread()
        .worker_threads(THREADS)
        .thread_name("tidemill-async")
        .enable_all()
        .build()?;
    Ok(RUNTIME.get_or_init(|| runtime))
}
