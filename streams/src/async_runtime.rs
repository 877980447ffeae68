//! The process-wide Tokio runtime for `map_values_async` calls, query servers, async methods and background checks.
//! Stream threads do not run on it.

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

/// Runs blocking work on another thread, or on the caller's if the runtime cannot start. A panic reaches the caller.
pub(crate) async fn unblock<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let Ok(runtime) = async_runtime() else { return work() };
    // The runtime never shuts down, so the work is not cancelled.
    runtime.spawn_blocking(work).await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}
