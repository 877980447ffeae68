//! Records events as JSON Lines while a test runs.

use std::io::{self, Write};

use crate::event::Event;

/// Numbers events and writes one per line. Share it behind a lock, so that line order is real-time order.
#[derive(Debug)]
pub struct Recorder<W> {
    output: W,
    next_index: u64,
    last_time_ns: u64,
}

impl<W: Write> Recorder<W> {
    /// Creates a recorder for a new history.
    pub fn new(output: W) -> Self {
        Self { output, next_index: 0, last_time_ns: 0 }
    }

    /// Writes `event` with the next index. `time_ns` counts from the start of the history.
    ///
    /// # Errors
    /// Returns the writer's error.
    pub fn record(&mut self, time_ns: u64, mut event: Event) -> io::Result<()> {
        event.index = self.next_index;
        self.next_index += 1;
        self.last_time_ns = self.last_time_ns.max(time_ns);
        event.time_ns = self.last_time_ns;
        serde_json::to_writer(&mut self.output, &event)?;
        self.output.write_all(b"\n")
    }

    /// Flushes and returns the writer.
    ///
    /// # Errors
    /// Returns the writer's error if flushing fails.
    pub fn finish(mut self) -> io::Result<W> {
        self.output.flush()?;
        Ok(self.output)
    }
}
