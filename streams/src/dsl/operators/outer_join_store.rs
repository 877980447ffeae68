//! The shared store of a left or outer stream-stream join, which holds unmatched records until their window
//! closes.
//!
//! ```text
//! key: i64 timestamp | u8 1 left, 0 right | serialized key       value: u8 1 | i32 count, for each i32 length, record
//! record: u8 1 left, 0 right | serialized value                  as Kafka Streams has them; numbers are big-endian
//! ```

use std::sync::Arc;

use super::join_spec::StreamJoinSpec;
use crate::record::{Data, Origin};
use crate::serde::{Presence, Serde, SerdeError};
use crate::state::{
    Changes, KeyValueStore, StateError, StateStore, StoreKind, StoreSerdes, StoreSetup, StoreTimes,
};
use crate::topology::{StoreSpec, TopologyGraph};
use crate::windows::JoinWindows;

/// A side of a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Left,
    Right,
}

impl Side {
    /// Returns the other one.
    pub(super) fn other(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }

    fn byte(self) -> u8 {
        u8::from(self == Self::Left)
    }

    fn of(byte: u8) -> Self {
        if byte == 1 { Self::Left } else { Self::Right }
    }
}

/// The value of a record of either side.
#[derive(Debug, Clone)]
pub(super) enum SideValue<VL, VR> {
    Left(VL),
    Right(VR),
}

#[derive(Debug, Clone)]
struct SideKey<K> {
    timestamp: i64,
    side: Side,
    key: K,
}

struct SideKeySerde<K>(Arc<dyn Serde<K>>);

impl<K: Data> Serde<SideKey<K>> for SideKeySerde<K> {
    fn serialize(&self, key: &SideKey<K>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        output.extend_from_slice(&key.timestamp.to_be_bytes());
        output.push(key.side.byte());
        self.0.serialize(&key.key, output)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<SideKey<K>, SerdeError> {
        let parts = bytes.and_then(<[u8]>::split_first_chunk::<8>).and_then(|(timestamp, rest)| {
            let (side, key) = rest.split_first()?;
            Some((i64::from_be_bytes(*timestamp), Side::of(*side), key))
        });
        let (timestamp, side, key) = parts.ok_or_else(too_short)?;
        Ok(SideKey { timestamp, side, key: self.0.deserialize(Some(key))? })
    }
}

/// The flag of Kafka's `ListSerializer` for entries with individual lengths.
const VARIABLE_SIZE: u8 = 1;

struct SideValuesSerde<VL, VR>(Arc<dyn Serde<VL>>, Arc<dyn Serde<VR>>);

impl<VL: Data, VR: Data> Serde<Vec<SideValue<VL, VR>>> for SideValuesSerde<VL, VR> {
    fn serialize(
        &self,
        values: &Vec<SideValue<VL, VR>>,
        output: &mut Vec<u8>,
    ) -> Result<Presence, SerdeError> {
        output.push(VARIABLE_SIZE);
        output.extend_from_slice(&i32::try_from(values.len()).unwrap_or(i32::MAX).to_be_bytes());
        for value in values {
            let start = output.len();
            output.extend_from_slice(&[0; 4]);
            match value {
                SideValue::Left(value) => {
                    output.push(Side::Left.byte());
                    self.0.serialize(value, output)?;
                }
                SideValue::Right(value) => {
                    output.push(Side::Right.byte());
                    self.1.serialize(value, output)?;
                }
            }
            let length = i32::try_from(output.len() - start - 4).unwrap_or(i32::MAX);
            output[start..start + 4].copy_from_slice(&length.to_be_bytes());
        }
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Vec<SideValue<VL, VR>>, SerdeError> {
        let Some(([VARIABLE_SIZE, _count @ ..], mut rest)) = bytes.and_then(<[u8]>::split_first_chunk::<5>)
        else {
            return Err(too_short());
        };
        let mut values = Vec::new();
        while !rest.is_empty() {
            let (length, tail) = rest.split_first_chunk::<4>().ok_or_else(too_short)?;
            let length = usize::try_from(i32::from_be_bytes(*length)).unwrap_or(usize::MAX);
            let (record, tail) = tail.split_at_checked(length).ok_or_else(too_short)?;
            let (side, value) = record.split_first().ok_or_else(too_short)?;
            values.push(match Side::of(*side) {
                Side::Left => SideValue::Left(self.0.deserialize(Some(value))?),
                Side::Right => SideValue::Right(self.1.deserialize(Some(value))?),
            });
            rest = tail;
        }
        Ok(values)
    }
}

fn too_short() -> SerdeError {
    SerdeError::Invalid { type_name: "an unmatched record", reason: "it is truncated".to_owned() }
}

/// The unmatched records of both sides, and the stream time that both sides share.
pub(super) struct OuterJoinStore<K, VL, VR> {
    records: KeyValueStore<SideKey<K>, Vec<SideValue<VL, VR>>>,
    times: StoreTimes,
    /// The timestamp that decides when to scan for closed windows next: that of the last record examined, as
    /// in Kafka Streams. `None` after a restart.
    min_ms: Option<i64>,
}

impl<K: Data, VL: Data, VR: Data> OuterJoinStore<K, VL, VR> {
    fn new(setup: StoreSetup, serdes: StoreSerdes<SideKey<K>, Vec<SideValue<VL, VR>>>) -> Self {
        let times = setup.checkpoint.times;
        Self { records: KeyValueStore::new(setup, serdes), times, min_ms: None }
    }

    /// Advances the stream time to a record's timestamp if that is greater, and returns the stream time.
    pub(super) fn observe(&mut self, timestamp: i64) -> i64 {
        self.times.stream_time_ms = self.times.stream_time_ms.max(timestamp);
        self.times.stream_time_ms
    }

    /// Stores an unmatched record.
    pub(super) fn add(
        &mut self,
        key: K,
        timestamp: i64,
        side: Side,
        value: SideValue<VL, VR>,
    ) -> Result<(), StateError> {
        self.min_ms = Some(self.min_ms()?.min(timestamp));
        if let Some(place) = self.records.place(&SideKey { timestamp, side, key })? {
            self.records.update(place, &Origin::default(), |values, _| {
                let mut values = values.unwrap_or_default();
                values.push(value);
                (Some(values), timestamp)
            });
        }
        Ok(())
    }

    fn min_ms(&mut self) -> Result<i64, StateError> {
        if let Some(min_ms) = self.min_ms {
            return Ok(min_ms);
        }
        let first = self.records.all().next().transpose()?;
        Ok(first.map_or(i64::MAX, |first| first.key.timestamp))
    }

    /// Removes the records of one side that have found a match.
    pub(super) fn remove(&mut self, key: &K, timestamp: i64, side: Side) -> Result<(), StateError> {
        self.records.delete(&SideKey { timestamp, side, key: key.clone() }, timestamp).map(drop)
    }

    /// Removes and returns the records whose windows have closed. `after_ms` is how much later than a record
    /// of the calling side its match may be.
    pub(super) fn take_closed(
        &mut self,
        after_ms: i64,
        windows: JoinWindows,
    ) -> Result<Vec<Closed<K, VL, VR>>, StateError> {
        let stream_time_ms = self.times.stream_time_ms;
        let is_open = |timestamp: i64, after_ms: i64| {
            timestamp.saturating_add(after_ms).saturating_add(windows.grace_ms()) >= stream_time_ms
        };
        let mut min_ms = self.min_ms()?;
        if is_open(min_ms, after_ms) {
            self.min_ms = Some(min_ms);
            return Ok(Vec::new());
        }
        min_ms = i64::MAX;
        let mut left_is_open = false;
        let mut right_is_open = false;
        let mut closed = Vec::new();
        let mut removed = Vec::new();
        for entry in self.records.all() {
            let entry = entry?;
            min_ms = entry.key.timestamp;
            // Records are in time order, so once a side's window is open, all its later ones are too.
            if left_is_open && right_is_open {
                break;
            }
            let (side_is_open, after_ms) = match entry.key.side {
                Side::Left => (&mut left_is_open, windows.after_ms()),
                Side::Right => (&mut right_is_open, windows.before_ms()),
            };
            if is_open(entry.key.timestamp, after_ms) {
                *side_is_open = true;
                continue;
            }
            let key = &entry.key.key;
            let timestamp = entry.key.timestamp;
            closed.extend(entry.value.into_iter().map(|value| (key.clone(), timestamp, value)));
            removed.push(entry.key);
        }
        self.min_ms = Some(min_ms);
        for key in removed {
            self.records.delete(&key, key.timestamp)?;
        }
        Ok(closed)
    }
}

impl<K: Data, VL: Data, VR: Data> StateStore for OuterJoinStore<K, VL, VR> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.records.stage(changes)
    }

    fn times(&self) -> StoreTimes {
        self.times
    }

    fn size_bytes(&self) -> usize {
        self.records.size_bytes()
    }

    fn evict(&mut self, limit_bytes: usize) {
        self.records.evict(limit_bytes);
    }
}

/// Key, timestamp and value of a record whose window has closed.
type Closed<K, VL, VR> = (K, i64, SideValue<VL, VR>);

/// Adds the store of a join's unmatched records.
pub(super) fn add_outer_store<K: Data, VL: Data, VR: Data, R>(
    graph: &mut TopologyGraph,
    name: String,
    spec: &StreamJoinSpec<K, VL, VR, R>,
) -> usize {
    let key: Arc<dyn Serde<SideKey<K>>> = Arc::new(SideKeySerde(Arc::clone(&spec.keys)));
    let value: Arc<dyn Serde<Vec<SideValue<VL, VR>>>> =
        Arc::new(SideValuesSerde(Arc::clone(&spec.left_values), Arc::clone(&spec.right_values)));
    let serdes = StoreSerdes { key, value };
    graph.add_store(StoreSpec {
        persistent: spec.persistent,
        logged: spec.logged,
        ..StoreSpec::new(name, StoreKind::KeyValue, serdes, OuterJoinStore::new)
    })
}
