//! Handles SIGINT and SIGTERM: servers block until a signal arrives, and client commands poll a flag to stop
//! cleanly.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Exit code after a second signal: 128 + SIGINT, by shell convention.
const SECOND_SIGNAL_EXIT_CODE: i32 = 130;

/// The signals that shut a server down.
pub(crate) struct Termination {
    runtime: Runtime,
    interrupted: Signal,
    terminated: Signal,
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
        Ok(Self { runtime, interrupted, terminated })
    }

    /// Waits for a signal.
    pub(crate) fn wait(mut self) {
        let signal = self.runtime.block_on(async {
            tokio::select! {
                _ = self.interrupted.recv() => "SIGINT",
                _ = self.terminated.recv() => "SIGTERM",
            }
        });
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
        let Termination { runtime, mut interrupted, mut terminated } = Termination::watch()?;
        let wait = async move {
            loop {
                tokio::select! {
                    _ = interrupted.recv() => {}
                    _ = terminated.recv() => {}
                }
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
