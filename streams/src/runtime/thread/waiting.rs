//! What a stream thread does is a future, be the thread its own or shared, which waits for records and for nothing else. A panic in it is
//! an outcome, and others have their turns.

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::task::Poll;
use std::thread;

/// Makes a panic of `future` an outcome like others.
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

/// Lets others have the thread before this one goes on.
pub(super) async fn step_aside() {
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
    fn a_future_goes_on_after_others_had_their_turn_and_its_panic_is_an_outcome() {
        let mut outcomes = Vec::new();
        park_until(async {
            step_aside().await;
            outcomes.push(caught(async { 3 }).await.ok());
            outcomes.push(caught(async { panic!("a bad day") }).await.ok());
        });
        assert_eq!(outcomes, [Some(3), None]);
    }
}
