//! Serdes for the keys of time-windowed and session-windowed tables.
//!
//! ```text
//! key bytes | i64 start of the window, ms                                 Kafka's TimeWindowedSerializer
//! key bytes | i64 end of the session, ms | i64 start of the session, ms   Kafka's SessionWindowedSerializer
//! ```
//!
//! Numbers are big-endian. The end of a time window is not stored: the reader knows the size of the windows.

use std::time::Duration;

use super::{Input, Presence, Serde, SerdeError, StoredFormat, present};
use crate::windows::{Window, Windowed, saturating_ms};

const START_BYTES: usize = size_of::<i64>();

/// Appends the times of a window to a key that is not null.
fn append_times(key: Presence, times_ms: &[i64], output: &mut Vec<u8>) -> Presence {
    if key == Presence::Present {
        times_ms.iter().for_each(|time_ms| output.extend_from_slice(&time_ms.to_be_bytes()));
    }
    key
}

/// The serde of [`Windowed`] keys; see [`time_windowed`].
#[derive(Debug, Clone, Copy)]
pub struct TimeWindowed<S> {
    key: S,
    size_ms: i64,
}

/// Returns the serde for keys in time windows of `size`; `serde` handles the inner key.
///
/// ```
/// use std::time::Duration;
/// use tidemill_streams::serde::{Serde, string, time_windowed};
///
/// let serde = time_windowed(string(), Duration::from_secs(60));
/// let key = serde.deserialize(Some(b"JFK\0\0\0\0\0\0\xea\x60")).unwrap();
/// assert_eq!((key.key.as_str(), key.window.start_ms, key.window.end_ms), ("JFK", 60_000, 120_000));
/// ```
pub fn time_windowed<S>(serde: S, size: Duration) -> TimeWindowed<S> {
    TimeWindowed { key: serde, size_ms: saturating_ms(size) }
}

impl<S> TimeWindowed<S> {
    fn read<K>(
        &self,
        bytes: Option<&[u8]>,
        read_key: impl FnOnce(Option<&[u8]>) -> Result<K, SerdeError>,
    ) -> Result<Windowed<K>, SerdeError> {
        const TYPE_NAME: &str = "a windowed key";
        let bytes = present(bytes, TYPE_NAME)?;
        let Some((key, start)) = bytes.split_last_chunk::<START_BYTES>() else {
            return Err(SerdeError::Invalid {
                type_name: TYPE_NAME,
                reason: format!("{} bytes, too short for the start of a window", bytes.len()),
            });
        };
        let start_ms = i64::from_be_bytes(*start);
        let key = read_key(Some(key))?;
        Ok(Windowed { key, window: Window { start_ms, end_ms: start_ms.saturating_add(self.size_ms) } })
    }
}

impl<K, S: Serde<K>> Serde<Windowed<K>> for TimeWindowed<S> {
    fn serialize(&self, value: &Windowed<K>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        Ok(append_times(self.key.serialize(&value.key, output)?, &[value.window.start_ms], output))
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Windowed<K>, SerdeError> {
        self.read(bytes, |key| self.key.deserialize(key))
    }

    fn deserialize_input(&self, bytes: Option<&[u8]>, input: Input<'_>) -> Result<Windowed<K>, SerdeError> {
        self.read(bytes, |key| self.key.deserialize_input(key, input))
    }

    fn has_schema_id(&self) -> bool {
        self.key.has_schema_id()
    }

    fn is_null(&self, value: &Windowed<K>) -> bool {
        self.key.is_null(&value.key)
    }

    fn partitioning_part<'a>(&self, serialized: &'a [u8]) -> &'a [u8] {
        let key = serialized.get(..serialized.len().saturating_sub(START_BYTES)).unwrap_or_default();
        self.key.partitioning_part(key)
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        Some(self.key.stored_format()?.in_windows(&format!("windows of {} ms", self.size_ms)))
    }
}

/// The serde of [`Windowed`] keys of sessions; see [`session_windowed`].
#[derive(Debug, Clone, Copy)]
pub struct SessionWindowed<S> {
    key: S,
}

/// Returns the serde for keys in session windows; `serde` handles the inner key.
///
/// ```
/// use tidemill_streams::serde::{Serde, session_windowed, string};
///
/// let serde = session_windowed(string());
/// let key = serde.deserialize(Some(b"ada\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x02")).unwrap();
/// assert_eq!(key.to_string(), "[ada@2/9]");
/// ```
pub fn session_windowed<S>(serde: S) -> SessionWindowed<S> {
    SessionWindowed { key: serde }
}

impl<S> SessionWindowed<S> {
    fn read<K>(
        bytes: Option<&[u8]>,
        read_key: impl FnOnce(Option<&[u8]>) -> Result<K, SerdeError>,
    ) -> Result<Windowed<K>, SerdeError> {
        const TYPE_NAME: &str = "a session key";
        let bytes = present(bytes, TYPE_NAME)?;
        let parts = bytes
            .split_last_chunk::<START_BYTES>()
            .and_then(|(rest, start)| Some((rest.split_last_chunk::<START_BYTES>()?, start)));
        let Some(((key, end), start)) = parts else {
            let reason = format!("{} bytes, too short for the session's start and end", bytes.len());
            return Err(SerdeError::Invalid { type_name: TYPE_NAME, reason });
        };
        let window = Window { start_ms: i64::from_be_bytes(*start), end_ms: i64::from_be_bytes(*end) };
        Ok(Windowed { key: read_key(Some(key))?, window })
    }
}

impl<K, S: Serde<K>> Serde<Windowed<K>> for SessionWindowed<S> {
    fn serialize(&self, value: &Windowed<K>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        Ok(append_times(
            self.key.serialize(&value.key, output)?,
            &[value.window.end_ms, value.window.start_ms],
            output,
        ))
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Windowed<K>, SerdeError> {
        Self::read(bytes, |key| self.key.deserialize(key))
    }

    fn deserialize_input(&self, bytes: Option<&[u8]>, input: Input<'_>) -> Result<Windowed<K>, SerdeError> {
        Self::read(bytes, |key| self.key.deserialize_input(key, input))
    }

    fn has_schema_id(&self) -> bool {
        self.key.has_schema_id()
    }

    fn is_null(&self, value: &Windowed<K>) -> bool {
        self.key.is_null(&value.key)
    }

    fn partitioning_part<'a>(&self, serialized: &'a [u8]) -> &'a [u8] {
        let key = serialized.get(..serialized.len().saturating_sub(2 * START_BYTES)).unwrap_or_default();
        self.key.partitioning_part(key)
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        Some(self.key.stored_format()?.in_windows("sessions"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::string;

    #[test]
    fn windowed_key_round_trips_and_is_partitioned_by_its_inner_key() {
        let serde = time_windowed(string(), Duration::from_secs(1));
        let key = Windowed { key: "JFK".to_owned(), window: Window { start_ms: 1_000, end_ms: 2_000 } };
        let mut bytes = Vec::new();
        serde.serialize(&key, &mut bytes).unwrap();
        assert_eq!(bytes, b"JFK\0\0\0\0\0\0\x03\xe8");
        assert_eq!(serde.deserialize(Some(&bytes)), Ok(key));
        assert_eq!(serde.partitioning_part(&bytes), b"JFK");
    }

    #[test]
    fn truncated_windowed_key_is_rejected() {
        let serde = time_windowed(string(), Duration::from_secs(1));
        assert!(matches!(serde.deserialize(Some(b"short")), Err(SerdeError::Invalid { .. })));
    }
}
