//! Configuration of the log cleaner and the scrubber. The keys are dynamic, so they are re-read before every
//! round.

use std::time::Duration;

use super::error::ConfigError;
use super::layers::BrokerLayers;

/// Log cleaner (compaction) settings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct CleanerConfig {
    /// `log.cleaner.enable`: whether anything is compacted; default true.
    pub(crate) enabled: bool,
    /// `log.cleaner.threads`, read at startup; default 1.
    pub(crate) threads: usize,
    /// `log.cleaner.dedupe.buffer.size`: total size of the key maps of all threads; default 128 MiB.
    pub(crate) dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`: maximum load factor of a key map; default 0.9.
    pub(crate) load_factor: f64,
    /// `log.cleaner.io.buffer.size`: bytes of the I/O buffers of all threads; default 512 KiB.
    pub(crate) io_buffer_bytes: usize,
    /// `log.cleaner.io.max.bytes.per.second`: reads and writes of all threads; default unlimited.
    pub(crate) bytes_per_second: f64,
    /// `log.cleaner.backoff.ms`: sleep time when there is nothing to compact; default 15 s.
    pub(crate) backoff: Duration,
}

/// Settings of the scrubber, which re-reads closed segments to detect corruption.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct ScrubConfig {
    /// `log.scrub.interval.ms` (Tidemill only): time between passes; `None` (0) disables scrubbing. Default 7
    /// days.
    pub(crate) interval: Option<Duration>,
    /// `log.scrub.io.max.bytes.per.second` (Tidemill only); default 8 MiB.
    pub(crate) bytes_per_second: f64,
}

impl CleanerConfig {
    pub(crate) fn new(layers: BrokerLayers<'_>) -> Result<Self, ConfigError> {
        Ok(Self {
            enabled: layers.boolean("log.cleaner.enable")?,
            threads: layers.integer("log.cleaner.threads")?,
            dedupe_buffer_bytes: layers.integer("log.cleaner.dedupe.buffer.size")?,
            load_factor: layers.decimal("log.cleaner.io.buffer.load.factor")?,
            io_buffer_bytes: layers.integer("log.cleaner.io.buffer.size")?,
            bytes_per_second: layers.decimal("log.cleaner.io.max.bytes.per.second")?,
            backoff: Duration::from_millis(layers.integer("log.cleaner.backoff.ms")?),
        })
    }
}

impl ScrubConfig {
    pub(crate) fn new(layers: BrokerLayers<'_>) -> Result<Self, ConfigError> {
        let interval = Duration::from_millis(layers.integer("log.scrub.interval.ms")?);
        Ok(Self {
            interval: (interval > Duration::ZERO).then_some(interval),
            bytes_per_second: layers.decimal("log.scrub.io.max.bytes.per.second")?,
        })
    }
}
