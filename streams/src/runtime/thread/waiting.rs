//! Helpers for running a stream thread as a future, on a dedicated or a shared OS thread: catching panics and
//! yielding.

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::task::Poll;
use std::thread;

/// Awaits `future` and returns its panic as an error.
pub(super) async fn caught<T>(future: impl Future<Output = T>) -> thread::Result<T> {
    let mut future = pin!(future);
    poll_fn(|context| {
        let polled = catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context)));
        match polled {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(output)) => Poll::Ready(Ok(output)),
            Err(panic) => Poll::Ready(Err(panic)),
        }
    })
    .await
}

/// Yields the OS thread to other futures once.
pub(super) async fn yield_now() {
    let mut has_waited = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use tidemill_client::park_until;

    use super::*;

    #[test]
    fn future_resumes_after_yield_and_panics_are_caught() {
        let mut outcomes = Vec::new();
        park_until(async {
            yield_now().await;
            outcomes.push(caught(async { 3 }).await.ok());
            outcomes.push(caught(async { panic!("a bad day") }).await.ok());
        });
        assert_eq!(outcomes, [Some(3), None]);
    }
}
