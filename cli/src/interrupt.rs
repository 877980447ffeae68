//! Handles SIGINT and SIGTERM: servers block until a signal arrives, and client commands poll a flag to stop
//! cleanly.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use tidemill_broker::Broker;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Exit code after a second signal: 128 + SIGINT, by shell convention.
const SECOND_SIGNAL_EXIT_CODE: i32 = 130;

/// The interval between checks for a signal while a broker is joining its cluster.
const READY_POLL: Duration = Duration::from_millis(100);

/// The signals that shut a server down.
pub(crate) struct Termination {
    runtime: Runtime,
    signals: Signals,
}

struct Signals {
    interrupted: Signal,
    terminated: Signal,
}

impl Signals {
    /// Waits for a signal, and returns its name.
    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupted.recv() => "SIGINT",
            _ = self.terminated.recv() => "SIGTERM",
        }
    }
}

impl Termination {
    /// Installs the handlers. Call it before starting the server, so that a signal during startup is not
    /// lost.
    pub(crate) fn watch() -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (interrupted, terminated) = {
            let _inside = runtime.enter();
            (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?)
        };
        Ok(Self { runtime, signals: Signals { interrupted, terminated } })
    }

    /// Waits until a broker has joined its cluster. Returns false if a signal arrives first.
    pub(crate) fn wait_for(&mut self, broker: &Broker) -> anyhow::Result<bool> {
        while !broker.wait_until_ready(READY_POLL)? {
            if self
                .runtime
                .block_on(async { tokio::time::timeout(READY_POLL / 10, self.signals.next()).await })
                .is_ok()
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Waits for a signal.
    pub(crate) fn wait(mut self) {
        let signal = self.runtime.block_on(self.signals.next());
        tracing::info!(signal, "stopping");
    }
}

/// A flag that a signal sets. Clones share the flag.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interrupt {
    asked: Arc<AtomicBool>,
}

impl Interrupt {
    /// Installs the handlers. The first signal sets the flag; a second one exits the process immediately.
    pub(crate) fn watch() -> anyhow::Result<Self> {
        let interrupt = Self::default();
        let asked = Arc::clone(&interrupt.asked);
        let Termination { runtime, mut signals } = Termination::watch()?;
        let wait = async move {
            loop {
                signals.next().await;
                if asked.swap(true, Ordering::Relaxed) {
                    std::process::exit(SECOND_SIGNAL_EXIT_CODE);
                }
            }
        };
        std::thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || runtime.block_on(wait))
            .context("cannot start the signal handler thread")?;
        Ok(interrupt)
    }

    /// Whether a signal has arrived.
    pub(crate) fn is_set(&self) -> bool {
        self.asked.load(Ordering::Relaxed)
    }

    /// Clears the flag, for callers that continue after a signal.
    pub(crate) fn clear(&self) {
        self.asked.store(false, Ordering::Relaxed);
    }

    /// Returns the flag, for libraries that poll it themselves.
    pub(crate) fn flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.asked)
    }
}
