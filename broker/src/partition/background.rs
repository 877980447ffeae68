//! Starts and stops the log cleaner and scrubber threads. They stop before the logs are closed.

use std::io;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};

use super::cleaner::Cleaner;
use super::io_pace::IoPace;
use super::scrubber::Scrubber;
use crate::broker_state::BrokerState;

/// Handles of the running threads.
pub(crate) struct BackgroundThreads {
    paces: [Arc<IoPace>; 2],
    threads: Vec<JoinHandle<()>>,
}

impl BackgroundThreads {
    /// Starts the cleaner and the scrubber.
    ///
    /// # Errors
    /// If a thread cannot be spawned.
    pub(crate) fn start(broker: &Arc<BrokerState>) -> io::Result<Self> {
        let paces = [0, 1].map(|_| Arc::new(IoPace::new(Arc::clone(&broker.clock))));
        let mut running = Self { paces, threads: Vec::new() };
        let cleaner = Cleaner::new(Arc::clone(broker), Arc::clone(&running.paces[0]));
        running.threads.push(Builder::new().name("cleaner".to_owned()).spawn(move || cleaner.run())?);
        let scrubber = Scrubber::new(Arc::clone(broker), Arc::clone(&running.paces[1]));
        running.threads.push(Builder::new().name("scrub".to_owned()).spawn(move || scrubber.run())?);
        Ok(running)
    }

    /// Interrupts the threads, which is safe at any point, and waits for them to exit.
    pub(crate) fn stop(&mut self) {
        self.paces.iter().for_each(|pace| pace.stop());
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a background thread panicked");
            }
        }
    }
}

impl Drop for BackgroundThreads {
    fn drop(&mut self) {
        self.stop();
    }
}
