//! An executor that multiplexes the stream threads of many applications, as futures, onto a few OS threads.
//!
//! A stream thread releases its OS thread only while it waits for records. All other work blocks: a commit
//! for milliseconds, an unresponsive broker for minutes. The pool starts an extra OS thread for each one that
//! is blocked for long, so that the other applications continue.

use std::collections::{HashMap, VecDeque};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::task::{Context, Wake, Waker};
use std::thread::{self, ThreadId};
use std::time::Duration;

use crate::THREAD_STACK_BYTES;
use parking_lot::{Condvar, Mutex};
use tidemill_environment::{Clock, SystemClock};

use super::waiting::caught;

/// An OS thread exits after being idle for this long.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// The handle of the thread pool.
pub(crate) struct SharedThreads {
    pool: Arc<ThreadPool>,
}

struct ThreadPool {
    max_threads: usize,
    /// A thread that runs one member for longer does not count towards `max_threads`.
    max_turn: Duration,
    clock: SystemClock,
    turns: Mutex<RunQueue>,
    changed: Condvar,
}

#[derive(Default)]
struct RunQueue {
    /// The runnable members, in FIFO order.
    ready: VecDeque<Arc<PoolMember>>,
    threads: usize,
    idle_threads: usize,
    /// When each busy thread began running its current member.
    busy_threads: HashMap<ThreadId, Duration>,
    /// Whether the watchdog thread is running.
    is_watched: bool,
}

impl RunQueue {
    /// Returns whether the caller must start the watchdog for runnable members.
    fn begin_watch(&mut self) -> bool {
        !self.ready.is_empty() && !std::mem::replace(&mut self.is_watched, true)
    }
}

/// A stream thread scheduled on the pool.
struct PoolMember {
    pool: Arc<ThreadPool>,
    phase: Mutex<MemberPhase>,
    /// `None` once finished. The sender is dropped last, which signals that the future has been dropped.
    running: Mutex<Option<(Running, SyncSender<()>)>>,
}

type Running = Pin<Box<dyn Future<Output = thread::Result<()>> + Send>>;

/// The scheduling state of a member. Invariant: a member is in the run queue at most once, and only while it
/// is `Ready`, so no two threads poll it concurrently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MemberPhase {
    /// Pending; the next wake-up queues the member.
    Waiting,
    Ready,
    Running,
    /// Woken while running; the polling thread queues the member again after the poll.
    Notified,
}

impl SharedThreads {
    /// Creates a pool of at most `max_threads` threads, started on demand. A thread that runs one member for
    /// longer than `max_turn` does not count towards the limit.
    pub(crate) fn new(max_threads: usize, max_turn: Duration) -> Self {
        let pool = ThreadPool {
            max_threads: max_threads.max(1),
            max_turn,
            clock: SystemClock::new(),
            turns: Mutex::default(),
            changed: Condvar::new(),
        };
        Self { pool: Arc::new(pool) }
    }

    /// Spawns a stream thread. The returned channel disconnects once the future has finished and been
    /// dropped.
    pub(crate) fn run(&self, running: impl Future<Output = ()> + Send + 'static) -> Receiver<()> {
        let (ended, end) = sync_channel(1);
        let running: Running = Box::pin(caught(running));
        let member = PoolMember {
            pool: Arc::clone(&self.pool),
            phase: Mutex::new(MemberPhase::Waiting),
            running: Mutex::new(Some((running, ended))),
        };
        Arc::new(member).wake();
        end
    }
}

impl ThreadPool {
    /// Returns the current thread limit, which grows with each blocked thread.
    fn allowed_threads(&self, turns: &RunQueue) -> usize {
        let now = self.clock.now().monotonic;
        let is_kept = |since: &&Duration| now.saturating_sub(**since) > self.max_turn;
        self.max_threads + turns.busy_threads.values().filter(is_kept).count()
    }

    /// Queues a runnable member.
    fn add(self: &Arc<Self>, member: Arc<PoolMember>) {
        let mut turns = self.turns.lock();
        turns.ready.push_back(member);
        if turns.ready.len() <= turns.idle_threads {
            self.changed.notify_one();
        } else if turns.threads < self.allowed_threads(&turns) {
            turns.threads += 1;
            drop(turns);
            self.start_thread();
        } else if turns.begin_watch() {
            drop(turns);
            self.start_watch();
        }
    }

    fn start_thread(self: &Arc<Self>) {
        let pool = Arc::clone(self);
        let run = move || {
            let mut again = None;
            while let Some(member) = pool.next_member(again) {
                again = member.run();
            }
        };
        if let Err(error) = thread::Builder::new()
            .name("tidemill-stream".to_owned())
            .stack_size(THREAD_STACK_BYTES)
            .spawn(run)
        {
            tracing::error!(%error, "cannot start a shared stream thread; continuing with fewer threads");
            self.turns.lock().threads -= 1;
        }
    }

    /// Starts the watchdog, which adds threads while members are runnable and all threads are blocked.
    /// Without it the limit would only be checked when another member wakes.
    fn start_watch(self: &Arc<Self>) {
        let pool = Arc::clone(self);
        let watch = move || loop {
            thread::sleep(pool.max_turn);
            let mut turns = pool.turns.lock();
            if turns.ready.is_empty() {
                turns.is_watched = false;
                return;
            }
            if turns.threads < pool.allowed_threads(&turns) {
                turns.threads += 1;
                drop(turns);
                pool.start_thread();
            }
        };
        if let Err(error) = thread::Builder::new().name("tidemill-watch".to_owned()).spawn(watch) {
            tracing::error!(%error, "cannot start the watchdog thread; a blocked application may delay others");
            self.turns.lock().is_watched = false;
        }
    }

    /// Returns the next member to run, or `None` if this thread should exit. A previous member that is still
    /// runnable (`again`) goes to the back of the queue without waking another thread.
    fn next_member(self: &Arc<Self>, again: Option<Arc<PoolMember>>) -> Option<Arc<PoolMember>> {
        let thread = thread::current().id();
        let mut turns = self.turns.lock();
        turns.ready.extend(again);
        turns.busy_threads.remove(&thread);
        // This thread is surplus if an extra one was started while it was blocked.
        let mut is_needed = turns.threads <= self.allowed_threads(&turns);
        while is_needed && turns.ready.is_empty() {
            turns.idle_threads += 1;
            is_needed = !self.changed.wait_for(&mut turns, MAX_IDLE).timed_out() || !turns.ready.is_empty();
            turns.idle_threads -= 1;
        }
        let member = if is_needed { turns.ready.pop_front() } else { None };
        if member.is_some() {
            turns.busy_threads.insert(thread, self.clock.now().monotonic);
            return member;
        }
        turns.threads -= 1;
        if !turns.ready.is_empty() {
            self.changed.notify_one();
        }
        if turns.begin_watch() {
            drop(turns);
            self.start_watch();
        }
        None
    }
}

impl Wake for PoolMember {
    fn wake(self: Arc<Self>) {
        let waited = {
            let mut phase = self.phase.lock();
            let before = *phase;
            *phase = match before {
                MemberPhase::Waiting | MemberPhase::Ready => MemberPhase::Ready,
                MemberPhase::Running | MemberPhase::Notified => MemberPhase::Notified,
            };
            before == MemberPhase::Waiting
        };
        if waited {
            Arc::clone(&self.pool).add(self);
        }
    }
}

impl PoolMember {
    /// Polls the member once, and returns it if it was woken in the meantime.
    fn run(self: Arc<Self>) -> Option<Arc<Self>> {
        *self.phase.lock() = MemberPhase::Running;
        if self.ends() {
            return None;
        }
        let is_ready = {
            let mut phase = self.phase.lock();
            let is_ready = *phase == MemberPhase::Notified;
            *phase = if is_ready { MemberPhase::Ready } else { MemberPhase::Waiting };
            is_ready
        };
        is_ready.then_some(self)
    }

    /// Polls the future once and returns whether it has finished.
    fn ends(self: &Arc<Self>) -> bool {
        let mut running = self.running.lock();
        let Some((future, _)) = running.as_mut() else {
            return true;
        };
        let waker = Waker::from(Arc::clone(self));
        let mut context = Context::from_waker(&waker);
        let has_ended = future.as_mut().poll(&mut context).is_ready();
        if has_ended {
            *running = None;
        }
        has_ended
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::Barrier;
    use std::sync::mpsc::RecvTimeoutError;

    use super::super::waiting::yield_now;
    use super::*;

    #[test]
    fn many_futures_share_few_threads_and_fail_independently() {
        let threads = SharedThreads::new(2, Duration::from_secs(3_600));
        let ends: Vec<Receiver<()>> = (0..100)
            .map(|number| {
                threads.run(async move {
                    for _ in 0..10 {
                        yield_now().await;
                    }
                    assert!(number % 7 != 0, "a bad day");
                })
            })
            .collect();
        assert!(ends.into_iter().all(|end| end.recv().is_err()), "the channels only disconnect");
        assert!(threads.pool.turns.lock().threads <= 2);
    }

    #[test]
    fn sole_yielding_future_stays_on_its_thread() {
        let threads = SharedThreads::new(2, Duration::from_secs(3_600));
        let barrier = Arc::new(Barrier::new(2));
        // The barrier forces the pool to start both threads.
        let meeting = [(); 2].map(|()| {
            let barrier = Arc::clone(&barrier);
            threads.run(async move {
                barrier.wait();
            })
        });
        assert!(meeting.into_iter().all(|end| end.recv().is_err()));
        let (sender, receiver) = sync_channel(1);
        let end = threads.run(async move {
            let mut seen = HashSet::new();
            for _ in 0..10_000 {
                seen.insert(thread::current().id());
                yield_now().await;
            }
            sender.send(seen.len()).unwrap();
        });
        assert!(end.recv().is_err());
        assert_eq!(receiver.recv(), Ok(1));
    }

    #[test]
    fn blocked_thread_does_not_starve_other_futures() {
        let threads = SharedThreads::new(1, Duration::from_millis(20));
        let barrier = Arc::new(Barrier::new(2));
        let wait = |barrier: &Arc<Barrier>| {
            let barrier = Arc::clone(barrier);
            async move {
                barrier.wait();
            }
        };
        // The first member blocks the only thread until the second runs, and no later wake-up triggers a
        // check.
        let ends = [threads.run(wait(&barrier)), threads.run(wait(&barrier))];
        let timeout = Duration::from_secs(60);
        assert_eq!(ends.map(|end| end.recv_timeout(timeout)), [Err(RecvTimeoutError::Disconnected); 2]);
    }
}
