//! Parses a history from JSON Lines, with limits on line length and event count.

use std::io::{self, BufRead, Read};

use crate::event::Event;
use crate::history::{History, HistoryError, Pairing};

/// Input limits for [`read`].
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum line length in bytes. Default 16 MiB.
    pub max_line_bytes: usize,
    /// Maximum number of events. Default 10 million.
    pub max_events: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { max_line_bytes: 16 << 20, max_events: 10_000_000 }
    }
}

/// Why a history cannot be read. Lines count from 1.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// Reading the input failed.
    #[error("cannot read line {line}")]
    Io {
        /// The line.
        line: usize,
        /// The I/O error.
        source: io::Error,
    },
    /// A line exceeds [`Limits::max_line_bytes`].
    #[error("line {line} is longer than {max} bytes")]
    LineTooLong {
        /// The line.
        line: usize,
        /// The limit.
        max: usize,
    },
    /// More lines than [`Limits::max_events`].
    #[error("more than {max} events")]
    TooManyEvents {
        /// The limit.
        max: usize,
    },
    /// A line is not a valid event.
    #[error("line {line} is not a valid event: {source}")]
    Malformed {
        /// The line.
        line: usize,
        /// The parse error.
        source: serde_json::Error,
    },
    /// An event contradicts earlier ones.
    #[error("line {line}: {source}")]
    Inconsistent {
        /// The line.
        line: usize,
        /// The inconsistency.
        source: HistoryError,
    },
}

/// Reads a history, skipping empty lines.
///
/// # Errors
/// Returns [`ReadError`] if reading fails, a limit is exceeded or an event is invalid.
pub fn read(mut input: impl BufRead, limits: Limits) -> Result<History, ReadError> {
    let mut pairing = Pairing::default();
    let mut bytes = Vec::new();
    let mut line = 0;
    let mut events = 0;
    loop {
        line += 1;
        bytes.clear();
        // Read one byte beyond the limit: either the newline, or proof that the line is too long.
        let bound = u64::try_from(limits.max_line_bytes).unwrap_or(u64::MAX).saturating_add(1);
        let length = input
            .by_ref()
            .take(bound)
            .read_until(b'\n', &mut bytes)
            .map_err(|source| ReadError::Io { line, source })?;
        if length == 0 {
            return Ok(pairing.finish());
        }
        let text = bytes.strip_suffix(b"\n").unwrap_or(&bytes);
        if text.len() > limits.max_line_bytes {
            return Err(ReadError::LineTooLong { line, max: limits.max_line_bytes });
        }
        if text.trim_ascii().is_empty() {
            continue;
        }
        events += 1;
        if events > limits.max_events {
            return Err(ReadError::TooManyEvents { max: limits.max_events });
        }
        let event: Event =
            serde_json::from_slice(text).map_err(|source| ReadError::Malformed { line, source })?;
        pairing.add(event).map_err(|source| ReadError::Inconsistent { line, source })?;
    }
}

/// Reads a history from text, with the default limits.
///
/// # Errors
/// As [`read`].
pub fn parse(text: &str) -> Result<History, ReadError> {
    read(text.as_bytes(), Limits::default())
}
