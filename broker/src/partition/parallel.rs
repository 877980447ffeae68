//! Runs an operation on many logs in parallel. The work is I/O-bound, so it benefits from concurrent disk
//! requests.

use parking_lot::Mutex;

/// Maximum number of threads. It may exceed the core count, because the threads mostly wait for I/O.
const MAX_THREADS: usize = 16;

/// Minimum number of items per thread.
const ITEMS_PER_THREAD: usize = 4;

/// Calls `work` on every item, in unspecified order, and returns when all calls have finished.
///
/// # Panics
/// If `work` does.
pub(super) fn for_each<T: Send>(items: Vec<T>, work: impl Fn(T) + Sync) {
    let threads = (items.len() / ITEMS_PER_THREAD).min(MAX_THREADS);
    if threads < 2 || crate::environment::is_single_threaded() {
        return items.into_iter().for_each(work);
    }
    let items = Mutex::new(items.into_iter());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(item) = next(&items) {
                    work(item);
                }
            });
        }
    });
}

/// A separate function, so that the lock is released before the item is processed.
fn next<T>(items: &Mutex<std::vec::IntoIter<T>>) -> Option<T> {
    items.lock().next()
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn every_item_is_processed_once() {
        for count in [0, 1, 7, 8, 1_000] {
            let done = Mutex::new(Vec::new());
            for_each((0..count).collect(), |item| done.lock().push(item));
            let mut done = done.into_inner();
            done.sort_unstable();
            assert_eq!(done, (0..count).collect::<Vec<i32>>());
        }
    }

    #[test]
    fn many_items_are_processed_in_parallel() {
        // Completes only if all threads reach the barrier.
        let meeting = Barrier::new(MAX_THREADS);
        for_each((0..MAX_THREADS * ITEMS_PER_THREAD).collect(), |_| {
            meeting.wait();
        });
    }
}
