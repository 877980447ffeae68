//! The process-wide network runtime: a few threads that run the connections of all clients.
//!
//! Callers need no runtime of their own. [`within`] lets any executor poll a client's future, and
//! [`block_on`] parks a plain thread until the future completes.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::{Arc, LazyLock, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::Thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tidemill_environment::{Clock, Now, SeededRandom, SystemClock};
use tokio::runtime::{Builder, Handle, Runtime};

use crate::config::ConfigError;

/// Cores per network thread. While one thread keeps up, a second one only adds cross-thread wake-ups.
const CORES_PER_THREAD: usize = 4;
const MAX_NETWORK_THREADS: usize = 4;

static RUNTIME: OnceLock<Result<Runtime, String>> = OnceLock::new();
static CLOCK: LazyLock<SystemClock> = LazyLock::new(SystemClock::new);

/// Returns the runtime's handle, starting the threads the first time.
pub(crate) fn handle() -> Result<&'static Handle, ConfigError> {
    let runtime = RUNTIME.get_or_init(|| {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Builder::new_multi_thread()
            .worker_threads((cores / CORES_PER_THREAD).clamp(1, MAX_NETWORK_THREADS))
            .thread_name("tidemill-client")
            .enable_all()
            .build()
            .map_err(|error| error.to_string())
    });
    match runtime {
        Ok(runtime) => Ok(runtime.handle()),
        Err(reason) => Err(ConfigError::Runtime { reason: reason.clone() }),
    }
}

/// Returns the runtime's handle, for code that runs only after a client was created.
fn started() -> &'static Handle {
    handle().expect("creating a client starts the runtime")
}

/// Runs `future` on the network threads.
pub(crate) fn spawn<F>(future: F)
where
    F: Future<Output = ()> + Send + 'static,
{
    drop(started().spawn(future));
}

/// Reads the clocks. The state machines receive time only as a parameter.
pub(crate) fn now() -> Now {
    CLOCK.now()
}

/// Reads only the wall clock, in milliseconds since the Unix epoch, for records without a timestamp.
#[expect(
    clippy::disallowed_methods,
    reason = "this module owns the clocks; it is called per record, so it reads only the wall clock"
)]
pub(crate) fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

/// Creates a generator seeded by the operating system. It is the only source of randomness in this crate.
pub(crate) fn random() -> SeededRandom {
    SeededRandom::new(rand::random())
}

/// A future that uses the network runtime's timers, regardless of the executor that polls it.
pub(crate) struct InNetworkRuntime<F> {
    future: Pin<Box<F>>,
}

/// Lets any executor poll `future`.
pub(crate) fn within<F: Future>(future: F) -> InNetworkRuntime<F> {
    InNetworkRuntime { future: Box::pin(future) }
}

impl<F: Future> Future for InNetworkRuntime<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let _entered = started().enter();
        self.future.as_mut().poll(context)
    }
}

/// Waits for `duration` on any executor. The caller needs no Tokio runtime.
pub async fn sleep(duration: Duration) {
    within(async move { tokio::time::sleep(duration).await }).await;
}

/// Wakes a parked thread.
struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Blocks this thread until `future` completes. The future must not depend on a runtime context.
pub fn park_until<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
    let mut context = Context::from_waker(&waker);
    loop {
        match future.as_mut().poll(&mut context) {
            Poll::Ready(output) => return output,
            Poll::Pending => std::thread::park(),
        }
    }
}

/// Blocks this thread until `future` completes, polling it in the context of the network runtime.
pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    park_until(poll_fn(|context| {
        let _entered = started().enter();
        future.as_mut().poll(context)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_thread_can_wait_for_a_timer_of_the_runtime() {
        handle().unwrap();
        let before = now().monotonic;
        block_on(async { tokio::time::sleep(Duration::from_millis(5)).await });
        assert!(now().monotonic - before >= Duration::from_millis(5));
    }

    #[test]
    fn a_future_with_timers_can_be_polled_by_another_runtime() {
        handle().unwrap();
        let other = Builder::new_current_thread().build().unwrap();
        other.block_on(within(async { tokio::time::sleep(Duration::from_millis(1)).await }));
    }
}
