//! The key formats of window, session and versioned stores. Window and session keys match Kafka's stores and
//! changelogs.
//!
//! ```text
//! window     key | i64 start of the window, ms | i32 sequence number, 0 unless duplicates are kept
//! session    key | i64 end of the session, ms  | i64 start of the session, ms
//! version    key | i64 timestamp, ms                                             (ours: Kafka logs the key alone)
//! ```
//!
//! All numbers are big-endian; none is negative, so that the order of the bytes is that of the numbers.

use crate::windows::Window;

/// The part of a stored key that follows the record key. Rows are ordered by `time_ms`, then by `number`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RowTime {
    /// The start of a window, the end of a session or the timestamp of a version.
    pub(crate) time_ms: i64,
    /// Distinguishes rows with the same time: a sequence number, or the start of a session.
    pub(crate) number: i64,
}

impl RowTime {
    /// Returns the row time with number 0, which identifies a window or a version.
    pub(crate) fn at(time_ms: i64) -> Self {
        Self { time_ms, number: 0 }
    }

    pub(crate) fn of_session(session: Window) -> Self {
        Self { time_ms: session.end_ms, number: session.start_ms }
    }

    /// Returns the window of a row in a session store.
    pub(crate) fn session(self) -> Window {
        Window { start_ms: self.number, end_ms: self.time_ms }
    }
}

/// How key and time become a stored key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowFormat {
    /// Time is the start of a window.
    Window,
    /// Time is the end of a session, the other number its start.
    Session,
    /// Time is the timestamp of a version.
    Version,
}

const TIME_BYTES: usize = size_of::<i64>();
/// The upper bound of time ranges, about two million years from now. Up to it the first byte is 0, which
/// keeps longer keys with the same prefix out of an unbounded range.
const LAST_TIME_MS: i64 = (1 << 56) - 2;

impl RowFormat {
    fn suffix_bytes(self) -> usize {
        match self {
            Self::Window => TIME_BYTES + size_of::<i32>(),
            Self::Session => TIME_BYTES + size_of::<i64>(),
            Self::Version => TIME_BYTES,
        }
    }

    /// Appends the bytes of `row`, which follow those of the key.
    pub(crate) fn write(self, row: RowTime, output: &mut Vec<u8>) {
        output.extend_from_slice(&row.time_ms.to_be_bytes());
        match self {
            // Sequence numbers wrap before they would be negative.
            Self::Window => output.extend_from_slice(&(row.number as i32).to_be_bytes()),
            Self::Session => output.extend_from_slice(&row.number.to_be_bytes()),
            Self::Version => {}
        }
    }

    /// Splits a stored key into key and row time; `None` if it is too short.
    pub(super) fn read(self, stored: &[u8]) -> Option<(&[u8], RowTime)> {
        let (key, suffix) = stored.split_at_checked(stored.len().checked_sub(self.suffix_bytes())?)?;
        let (time, rest) = suffix.split_first_chunk::<TIME_BYTES>()?;
        let number = match self {
            Self::Window => i64::from(i32::from_be_bytes(*rest.first_chunk()?)),
            Self::Session => i64::from_be_bytes(*rest.first_chunk()?),
            Self::Version => 0,
        };
        Some((key, RowTime { time_ms: i64::from_be_bytes(*time), number }))
    }

    /// Returns the stored key range, with exclusive end, of the rows of `key` with `min_ms <= time <=
    /// last_ms`.
    pub(super) fn span(self, key: &[u8], min_ms: i64, last_ms: i64) -> (Vec<u8>, Vec<u8>) {
        let bound = |time_ms: i64| {
            let mut bytes = Vec::with_capacity(key.len() + self.suffix_bytes());
            bytes.extend_from_slice(key);
            self.write(RowTime::at(time_ms), &mut bytes);
            bytes
        };
        (bound(min_ms.max(0)), bound((last_ms.min(LAST_TIME_MS) + 1).max(0)))
    }

    /// Returns the window of a row, given the window size.
    pub(crate) fn window(self, row: RowTime, size_ms: i64) -> Window {
        match self {
            Self::Session => row.session(),
            Self::Window | Self::Version => {
                Window { start_ms: row.time_ms, end_ms: row.time_ms.saturating_add(size_ms) }
            }
        }
    }

    /// Returns the time in a stored key.
    pub(crate) fn time_of(self, stored: &[u8]) -> Option<i64> {
        self.read(stored).map(|(_, row)| row.time_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_has_fixed_bytes_and_reads_back() {
        let written = |format: RowFormat, time_ms, number| {
            let row = RowTime { time_ms, number };
            let mut bytes = b"JFK".to_vec();
            format.write(row, &mut bytes);
            assert_eq!(format.read(&bytes), Some((b"JFK".as_slice(), row)));
            bytes
        };
        assert_eq!(written(RowFormat::Window, 1_000, 2), b"JFK\0\0\0\0\0\0\x03\xe8\0\0\0\x02");
        assert_eq!(written(RowFormat::Session, 1_000, 2), b"JFK\0\0\0\0\0\0\x03\xe8\0\0\0\0\0\0\0\x02");
        assert_eq!(written(RowFormat::Version, 1_000, 0), b"JFK\0\0\0\0\0\0\x03\xe8");
        assert_eq!(RowFormat::Session.read(b"too short"), None);
        let (_, end) = RowFormat::Version.span(b"JFK", 0, i64::MAX);
        assert!(end.as_slice() < b"JFK-1".as_slice());
        let (min, end) = RowFormat::Version.span(b"JFK", -5, 999);
        assert_eq!((&min[..], &end[..]), (&b"JFK\0\0\0\0\0\0\0\0"[..], &b"JFK\0\0\0\0\0\0\x03\xe8"[..]));
    }
}
