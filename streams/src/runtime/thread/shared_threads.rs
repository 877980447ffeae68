//! Threads on which the stream threads of many applications take turns.
//!
//! Whoever waits for records has no thread. Everything else keeps the one it is on: a commit for some milliseconds, a broker that
//! does not answer for minutes. For a thread that is kept so long there is another one meanwhile, so that the others go on.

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

/// How long a thread waits for something to do before it ends.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// See the module.
pub(crate) struct SharedThreads {
    pool: Arc<Pool>,
}

struct Pool {
    max_threads: usize,
    /// A thread that runs the same for longer does not count.
    max_turn: Duration,
    clock: SystemClock,
    turns: Mutex<Turns>,
    changed: Condvar,
}

#[derive(Default)]
struct Turns {
    /// Who can go on, in the order in which they came.
    ready: VecDeque<Arc<Member>>,
    threads: usize,
    idle_threads: usize,
    /// Since when each of the others runs whom it runs.
    busy_threads: HashMap<ThreadId, Duration>,
    /// Whether somebody looks after those who are ready and have no thread.
    is_watched: bool,
}

impl Turns {
    /// Says whether somebody has to begin to look after those who are ready.
    fn begin_watch(&mut self) -> bool {
        !self.ready.is_empty() && !std::mem::replace(&mut self.is_watched, true)
    }
}

/// A stream thread without a thread of its own.
struct Member {
    pool: Arc<Pool>,
    phase: Mutex<Phase>,
    /// Nothing after its end. The sender is dropped last: then nothing is left of it.
    running: Mutex<Option<(Running, SyncSender<()>)>>,
}

type Running = Pin<Box<dyn Future<Output = thread::Result<()>> + Send>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Waits,
    IsReady,
    Runs,
    /// What it will wait for is there already.
    RunsAgain,
}

impl SharedThreads {
    /// Makes a pool of at most `max_threads` threads, which are started when they are needed. One that runs the same for longer than
    /// `max_turn` does not count.
    pub(crate) fn new(max_threads: usize, max_turn: Duration) -> Self {
        let pool = Pool {
            max_threads: max_threads.max(1),
            max_turn,
            clock: SystemClock::new(),
            turns: Mutex::default(),
            changed: Condvar::new(),
        };
        Self { pool: Arc::new(pool) }
    }

    /// Runs a stream thread. Its sender is gone when nothing is left of it.
    pub(crate) fn run(&self, running: impl Future<Output = ()> + Send + 'static) -> Receiver<()> {
        let (ended, end) = sync_channel(1);
        let running: Running = Box::pin(caught(running));
        let member = Member {
            pool: Arc::clone(&self.pool),
            phase: Mutex::new(Phase::Waits),
            running: Mutex::new(Some((running, ended))),
        };
        Arc::new(member).wake();
        end
    }
}

impl Pool {
    /// Returns how many threads there may be.
    fn allowed_threads(&self, turns: &Turns) -> usize {
        let now = self.clock.now().monotonic;
        let is_kept = |since: &&Duration| now.saturating_sub(**since) > self.max_turn;
        self.max_threads + turns.busy_threads.values().filter(is_kept).count()
    }

    /// Has a member run as soon as it is its turn.
    fn add(self: &Arc<Self>, member: Arc<Member>) {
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
            tracing::error!(%error, "applications share one thread less than they could");
            self.turns.lock().threads -= 1;
        }
    }

    /// Looks after those who are ready while all threads run others: these may be kept for long, and nobody else may come who has
    /// another one started.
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
            tracing::error!(%error, "applications wait until another one leaves them its thread");
            self.turns.lock().is_watched = false;
        }
    }

    /// Returns whose turn it is; nothing if this thread is not needed any more. Who had it before and can go on is behind all others:
    /// for that no other thread is woken.
    fn next_member(self: &Arc<Self>, again: Option<Arc<Member>>) -> Option<Arc<Member>> {
        let thread = thread::current().id();
        let mut turns = self.turns.lock();
        turns.ready.extend(again);
        turns.busy_threads.remove(&thread);
        // Another one has taken the place of a thread that was kept for long.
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

impl Wake for Member {
    fn wake(self: Arc<Self>) {
        let waited = {
            let mut phase = self.phase.lock();
            let before = *phase;
            *phase = match before {
                Phase::Waits | Phase::IsReady => Phase::IsReady,
                Phase::Runs | Phase::RunsAgain => Phase::RunsAgain,
            };
            before == Phase::Waits
        };
        if waited {
            Arc::clone(&self.pool).add(self);
        }
    }
}

impl Member {
    /// Runs until it waits again. Returns it if what it waits for is there already.
    fn run(self: Arc<Self>) -> Option<Arc<Self>> {
        *self.phase.lock() = Phase::Runs;
        if self.ends() {
            return None;
        }
        let is_ready = {
            let mut phase = self.phase.lock();
            let is_ready = *phase == Phase::RunsAgain;
            *phase = if is_ready { Phase::IsReady } else { Phase::Waits };
            is_ready
        };
        is_ready.then_some(self)
    }

    /// Runs for one turn and says whether that was the last.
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

    use super::super::waiting::step_aside;
    use super::*;

    #[test]
    fn many_take_turns_on_few_threads_and_each_ends_for_itself() {
        let threads = SharedThreads::new(2, Duration::from_secs(3_600));
        let ends: Vec<Receiver<()>> = (0..100)
            .map(|number| {
                threads.run(async move {
                    for _ in 0..10 {
                        step_aside().await;
                    }
                    assert!(number % 7 != 0, "a bad day");
                })
            })
            .collect();
        assert!(ends.into_iter().all(|end| end.recv().is_err()), "nobody sends anything");
        assert!(threads.pool.turns.lock().threads <= 2);
    }

    #[test]
    fn who_steps_aside_for_nobody_stays_on_its_thread() {
        let threads = SharedThreads::new(2, Duration::from_secs(3_600));
        let barrier = Arc::new(Barrier::new(2));
        // They need both threads, which are there from now on.
        let meeting = [(); 2].map(|()| {
            let barrier = Arc::clone(&barrier);
            threads.run(async move {
                barrier.wait();
            })
        });
        assert!(meeting.into_iter().all(|end| end.recv().is_err()));
        let (tell, told) = sync_channel(1);
        let end = threads.run(async move {
            let mut seen = HashSet::new();
            for _ in 0..10_000 {
                seen.insert(thread::current().id());
                step_aside().await;
            }
            tell.send(seen.len()).unwrap();
        });
        assert!(end.recv().is_err());
        assert_eq!(told.recv(), Ok(1));
    }

    #[test]
    fn others_go_on_while_threads_are_kept_for_long() {
        let threads = SharedThreads::new(1, Duration::from_millis(20));
        let barrier = Arc::new(Barrier::new(2));
        let wait = |barrier: &Arc<Barrier>| {
            let barrier = Arc::clone(barrier);
            async move {
                barrier.wait();
            }
        };
        // The second one meets the first, which has the only thread, and nobody else comes.
        let ends = [threads.run(wait(&barrier)), threads.run(wait(&barrier))];
        let patience = Duration::from_secs(60);
        assert_eq!(ends.map(|end| end.recv_timeout(patience)), [Err(RecvTimeoutError::Disconnected); 2]);
    }
}
