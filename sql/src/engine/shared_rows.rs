//! Rows that several queries read: a value is decoded once for all queries of a server that read its topic in the same way.
//!
//! A query has only what it needs decoded. It reads like another one that has all of that; if there is none, it has what all others need
//! decoded, too, so that whoever comes next reads like it. However different hundreds of queries are, they soon read in few ways.
//!
//! A value is found by its bytes, so that it does not matter when and from where each query reads it. Only some thousand values are
//! remembered, each until another takes its place; what is not there is decoded again.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tidemill_streams::serde::{Presence, Serde, SerdeError};

use super::LoweringError;
use super::row_serde::{Read, ValueSerde};
use super::source::{columns, places};
use crate::catalog::{Source, ValueFormat};
use crate::schema::{Column, Needed};
use crate::value::Row;

/// How many values are remembered: as many as some queries read before others do.
const PLACES: usize = 16_384;
/// Larger values are not remembered. Bytes.
const MAX_VALUE_BYTES: usize = 1_024;
/// Spreads values over the places: the multiplier of Firefox' hash.
const MULTIPLIER: u64 = 0x517c_c1b7_2722_0a95;

/// The values that queries of a server have read lately.
#[derive(Default)]
pub(crate) struct SharedRows {
    readings: Mutex<Vec<Weak<Reading>>>,
    next_number: AtomicU64,
    /// Made when a second query reads something.
    places: OnceLock<Box<[Place]>>,
}

type Place = Mutex<Option<KnownRow>>;

struct KnownRow {
    /// The number of the way in which it was read.
    reading: u64,
    bytes: Box<[u8]>,
    row: Row,
}

/// A way to read values. Each source of a topology that reads like this has a reference.
struct Reading {
    number: u64,
    columns: Vec<Column>,
    /// How many values the rows have.
    places: usize,
    format: ValueFormat,
    /// What is decoded of the columns.
    needed: Needed,
}

/// Reads the values of a source.
pub(super) struct SourceSerde {
    serde: ValueSerde,
    /// Nothing for a topology that has nothing to do with others.
    shared: Option<(Arc<SharedRows>, Arc<Reading>)>,
}

impl SharedRows {
    /// Returns a way to read the values of a source, with these columns, that has what is needed of them decoded; see the module.
    fn reading(&self, source: &Source, columns: Vec<Column>, mut needed: Needed) -> Arc<Reading> {
        let (format, places) = (&source.topic.value, places(source));
        let mut readings = self.readings.lock();
        readings.retain(|known| known.strong_count() > 0);
        let is_alike = |known: &Arc<Reading>| {
            known.columns == columns && known.places == places && known.format == *format
        };
        let alike: Vec<Arc<Reading>> = readings.iter().filter_map(Weak::upgrade).filter(is_alike).collect();
        if let Some(known) = alike.iter().find(|known| known.needed.contains(&needed)) {
            return Arc::clone(known);
        }
        alike.iter().for_each(|known| needed.unite(&known.needed));
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let reading = Arc::new(Reading { number, columns, places, format: format.clone(), needed });
        readings.push(Arc::downgrade(&reading));
        reading
    }

    fn place(&self, reading: u64, bytes: &[u8]) -> &Place {
        let places = self.places.get_or_init(|| (0..PLACES).map(|_| Place::default()).collect());
        &places[hash(reading, bytes) % PLACES]
    }

    /// Returns the row that these bytes are, from memory or from `read`.
    fn row(&self, reading: u64, bytes: &[u8], read: impl FnOnce() -> Read) -> Read {
        let place = self.place(reading, bytes);
        let is_meant = |known: &&KnownRow| known.reading == reading && *known.bytes == *bytes;
        let known = place.lock().as_ref().filter(is_meant).map(|known| Arc::clone(&known.row));
        if let Some(row) = known {
            return Ok(Some(row));
        }
        let read = read();
        if let Ok(Some(row)) = &read {
            *place.lock() = Some(KnownRow { reading, bytes: bytes.into(), row: Arc::clone(row) });
        }
        read
    }
}

/// Values with the same hash take each other's place, no more.
fn hash(reading: u64, bytes: &[u8]) -> usize {
    // The upper half of a product depends on all bits of its factors.
    let mix = |hash: u64, word: u64| {
        let product = u128::from(hash ^ word) * u128::from(MULTIPLIER);
        let [low, high] = [product, product >> 64].map(|half| half & u128::from(u64::MAX));
        u64::try_from(low ^ high).unwrap_or_default()
    };
    let words = bytes.chunks_exact(8);
    let rest = words.remainder().iter().fold(1_u64, |rest, byte| (rest << 8) | u64::from(*byte));
    let word = |bytes: &[u8]| bytes.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    mix(words.map(word).fold(reading.wrapping_add(MULTIPLIER), mix), rest) as usize
}

impl SourceSerde {
    /// Makes the serde for the values of a source, of which a query needs something; it uses `rows` if there are any.
    pub(super) fn new(
        source: &Source,
        needed: &Needed,
        rows: Option<&Arc<SharedRows>>,
    ) -> Result<Self, LoweringError> {
        let columns = columns(source);
        let needed = needed.among(columns.iter().map(|column| &column.name));
        let shared =
            rows.map(|rows| (Arc::clone(rows), rows.reading(source, columns.clone(), needed.clone())));
        let needed = shared.as_ref().map_or(&needed, |(_, reading)| &reading.needed);
        let serde = ValueSerde::needing(needed, &columns, &source.topic.value)?;
        Ok(Self { serde: serde.with_places(places(source)), shared })
    }
}

impl Serde<Read> for SourceSerde {
    fn serialize(&self, value: &Read, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        match value {
            Ok(row) => self.serde.serialize(row, output),
            Err(_) => Ok(Presence::Null),
        }
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Read, SerdeError> {
        let read = || self.serde.read(bytes);
        Ok(match (&self.shared, bytes) {
            // Alone, nobody else has read it and nobody else will.
            (Some((rows, reading)), Some(value))
                if value.len() <= MAX_VALUE_BYTES && Arc::strong_count(reading) > 1 =>
            {
                rows.row(reading.number, value, read)
            }
            _ => read(),
        })
    }

    fn is_null(&self, value: &Read) -> bool {
        matches!(value, Ok(None))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::engine::Session;
    use crate::value::Value;

    const STATEMENTS: &str = "CREATE STREAM s (a INT, b STRING) WITH (kafka_topic='s', value_format='JSON'); \
         CREATE STREAM t (a BIGINT, b STRING) WITH (kafka_topic='s', value_format='JSON'); \
         CREATE STREAM keyed (k INT KEY, a INT, b STRING) WITH (kafka_topic='s', value_format='JSON');";

    fn session() -> Session {
        let mut session = Session::new(&BTreeMap::new());
        session.execute(STATEMENTS).unwrap();
        session
    }

    fn serde(session: &Session, source: &str, needed: &Needed, rows: &Arc<SharedRows>) -> SourceSerde {
        SourceSerde::new(session.catalog().source(source).unwrap(), needed, Some(rows)).unwrap()
    }

    /// Needs a single column.
    fn only(column: &str) -> Needed {
        let mut needed = Needed::default();
        needed.add(&[&column.into()], &Needed::Whole);
        needed
    }

    fn read(serde: &SourceSerde, value: &str) -> Row {
        serde.deserialize(Some(value.as_bytes())).unwrap().unwrap().unwrap()
    }

    #[test]
    fn queries_that_read_the_same_have_the_same_rows_and_others_their_own() {
        let (session, rows) = (session(), Arc::default());
        let [one, other] = [(); 2].map(|()| serde(&session, "S", &Needed::Whole, &rows));
        let different = ["T", "KEYED"].map(|source| serde(&session, source, &Needed::Whole, &rows));
        let value = r#"{"A":1,"B":"x"}"#;
        let row = read(&one, value);
        assert!(Arc::ptr_eq(&row, &read(&other, value)));
        assert!(different.iter().all(|different| !Arc::ptr_eq(&row, &read(different, value))));
        assert_ne!(row, read(&other, r#"{"A":2,"B":"x"}"#));
        assert!(other.deserialize(Some(b"[")).unwrap().is_err(), "what cannot be read is nobody's row");
        drop(other);
        assert!(!Arc::ptr_eq(&row, &read(&one, value)), "nobody else is there");
    }

    #[test]
    fn a_query_reads_what_it_needs_or_like_others_that_need_more() {
        let (session, rows) = (session(), Arc::default());
        let value = r#"{"A":1,"B":"x"}"#;
        let of_a = serde(&session, "S", &only("A"), &rows);
        assert_eq!(read(&of_a, value)[..2], [Value::Integer(1), Value::Null]);
        let of_b = serde(&session, "S", &only("B"), &rows);
        assert_eq!(read(&of_b, value)[..2], [Value::Integer(1), Value::text("x")], "the next may need A");
        assert!(!Arc::ptr_eq(&read(&of_a, value), &read(&of_b, value)));
        let next = serde(&session, "S", &only("B"), &rows);
        assert!(Arc::ptr_eq(&read(&of_b, value), &read(&next, value)));
    }

    #[test]
    fn values_are_spread_over_all_places() {
        let places = (0..PLACES).map(|number| hash(0, format!("{{\"A\":{number}}}").as_bytes()) % PLACES);
        let places: std::collections::BTreeSet<usize> = places.collect();
        // At random, 63 of 100 places are taken.
        assert!(places.len() > PLACES / 2, "{} places", places.len());
    }
}
