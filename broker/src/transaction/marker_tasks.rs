//! Supervises the tasks that write markers, one per decided transaction.
//!
//! A task that panics is restarted. Otherwise its transaction would stay open in its partitions and block
//! read_committed consumers.

use std::collections::HashMap;
use std::time::Duration;

use tokio::task::{Id, JoinSet};

use super::coordinator::DecidedTransaction;

/// The marker tasks of one shard. `W` creates a task's future.
pub(super) struct MarkerTasks<W> {
    write: W,
    /// Backoff before restarting a task that panicked.
    pause: Duration,
    tasks: JoinSet<()>,
    /// The transaction of each running task.
    decided: HashMap<Id, DecidedTransaction>,
}

impl<W, F> MarkerTasks<W>
where
    W: Fn(DecidedTransaction) -> F,
    F: Future<Output = ()> + Send + 'static,
{
    pub(super) fn new(write: W, pause: Duration) -> Self {
        Self { write, pause, tasks: JoinSet::new(), decided: HashMap::new() }
    }

    /// Spawns a task that writes a transaction's markers. Call inside the network runtime.
    pub(super) fn begin(&mut self, decided: DecidedTransaction) {
        let task = self.tasks.spawn((self.write)(decided.clone()));
        self.decided.insert(task.id(), decided);
    }

    /// Waits for a task to end, and restarts it if it panicked. Returns `None` if there are no tasks.
    ///
    /// Cancellation-safe.
    pub(super) async fn tend(&mut self) -> Option<()> {
        match self.tasks.join_next_with_id().await? {
            Ok((id, ())) => {
                self.decided.remove(&id);
            }
            Err(error) => {
                if let Some(decided) = self.decided.remove(&error.id()) {
                    let transactional_id = &decided.transactional_id;
                    tracing::error!(transactional_id, %error, "marker task failed; restarting it");
                    self.begin_after_pause(decided);
                }
            }
        }
        Some(())
    }

    fn begin_after_pause(&mut self, decided: DecidedTransaction) {
        let pause = self.pause;
        let written = (self.write)(decided.clone());
        let task = self.tasks.spawn(async move {
            tokio::time::sleep(pause).await;
            written.await;
        });
        self.decided.insert(task.id(), decided);
    }

    /// Aborts all tasks and waits for them to stop.
    pub(super) async fn end_all(&mut self) {
        self.tasks.shutdown().await;
        self.decided.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;
    use crate::transaction::coordinator::decided_for_tests;

    /// Tasks that panic `panics` times before they do what they should.
    fn tasks(panics: u32) -> (MarkerTasks<impl Fn(DecidedTransaction) -> BoxedWrite>, Arc<AtomicU32>) {
        let begun = Arc::new(AtomicU32::new(0));
        let counted = Arc::clone(&begun);
        let write = move |decided: DecidedTransaction| -> BoxedWrite {
            let begun = Arc::clone(&counted);
            Box::pin(async move {
                assert_eq!(decided, decided_for_tests("id"));
                assert!(begun.fetch_add(1, Ordering::Relaxed) >= panics, "a panic that the test wants");
            })
        };
        (MarkerTasks::new(write, Duration::ZERO), begun)
    }

    type BoxedWrite = std::pin::Pin<Box<dyn Future<Output = ()> + Send>>;

    #[tokio::test]
    async fn marker_task_restarts_after_a_panic() {
        let (mut tasks, begun) = tasks(2);
        tasks.begin(decided_for_tests("id"));
        while tasks.tend().await.is_some() {}
        assert_eq!(begun.load(Ordering::Relaxed), 3);
        assert!(tasks.decided.is_empty());
    }

    #[tokio::test]
    async fn cancelled_marker_task_does_not_restart() {
        let (mut tasks, begun) = tasks(0);
        tasks.begin(decided_for_tests("id"));
        tasks.end_all().await;
        assert_eq!(tasks.tend().await, None);
        assert_eq!(begun.load(Ordering::Relaxed), 0);
    }
}
