//! Caches decoded record values, so that the queries of a server that read the same topic decode each value
//! once.
//!
//! A query decodes only the columns that it needs. It shares the `Reading` of another query if that covers
//! these columns. Otherwise it creates one for the union of its own and all compatible readings, which later
//! queries are likely to share. Even hundreds of different queries thus converge on a few readings.
//! If the format validates only the needed columns, queries share a reading only if they need the same ones. A bad value
//! in another query's column would otherwise skip the record.
//!
//! The cache is keyed by the serialized value, so hits do not depend on when or at which offset a query reads
//! it. It is direct-mapped: an entry stays until another one hashes to its slot, and a miss is decoded again.
//! A format that has a warning adds no rows, because a query learns of a warning only by decoding the value itself.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tidemill_registry_client::Side;
use tidemill_sql_core::formats::RowFormat;
use tidemill_sql_core::schema::{Column, Needed};
use tidemill_sql_core::value::Row;
use tidemill_streams::serde::{Input, Presence, Serde, SerdeError};

use super::LoweringError;
use super::problems::Problems;
use super::schema_check::SchemaCheck;
use super::source::{columns, places, with_schema_id};
use super::value_serde::{Read, ValueSerde};
use crate::catalog::{Source, ValueFormat};

/// The number of cache slots, sized for the number of records by which one query is typically ahead of
/// another.
const SLOTS: usize = 16_384;
/// Larger values are not cached.
const MAX_VALUE_BYTES: usize = 1_024;
/// The multiplier of Firefox's FxHash.
const MULTIPLIER: u64 = 0x517c_c1b7_2722_0a95;

/// The values recently decoded by the queries of a server.
#[derive(Default)]
pub struct SharedRows {
    readings: Mutex<Vec<Weak<Reading>>>,
    next_number: AtomicU64,
    /// Allocated when a second query shares a reading.
    places: OnceLock<Box<[Slot]>>,
}

type Slot = Mutex<Option<CachedRow>>;

struct CachedRow {
    /// The number of the `Reading` that decoded the row.
    reading: u64,
    bytes: Box<[u8]>,
    row: Row,
}

/// A decoding configuration. Each topology source that uses it holds a strong reference.
struct Reading {
    number: u64,
    columns: Vec<Column>,
    /// The length of a decoded row.
    places: usize,
    format: ValueFormat,
    /// The columns and fields that are decoded.
    needed: Needed,
}

/// Deserializes the values of a source, through the shared cache if there is one.
pub(super) struct SourceSerde {
    serde: ValueSerde,
    /// `None` for a topology that does not share rows.
    shared: Option<(Arc<SharedRows>, Arc<Reading>)>,
    /// Precedes the cache, which may have the rows of a query with more permissions.
    schema_check: Option<SchemaCheck>,
}

impl SharedRows {
    /// Returns a reading of `source` that decodes `needed`, and more if `may_widen`. An existing one is reused if possible.
    fn reading(
        &self,
        source: &Source,
        columns: Vec<Column>,
        mut needed: Needed,
        may_widen: bool,
    ) -> Arc<Reading> {
        // The subject selects the context of a schema id, and the earlier names of its fields.
        let format = source.topic_with_subjects().value;
        let places = places(source);
        let mut readings = self.readings.lock();
        readings.retain(|known| known.strong_count() > 0);
        let is_alike = |known: &Arc<Reading>| {
            known.columns == columns
                && known.places == places
                && known.format == format
                && (may_widen || known.needed == needed)
        };
        let alike: Vec<Arc<Reading>> = readings.iter().filter_map(Weak::upgrade).filter(is_alike).collect();
        if let Some(known) = alike.iter().find(|known| known.needed.contains(&needed)) {
            return Arc::clone(known);
        }
        alike.iter().for_each(|known| needed.unite(&known.needed));
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let reading = Arc::new(Reading { number, columns, places, format, needed });
        readings.push(Arc::downgrade(&reading));
        reading
    }

    fn place(&self, reading: u64, bytes: &[u8]) -> &Slot {
        let places = self.places.get_or_init(|| (0..SLOTS).map(|_| Slot::default()).collect());
        &places[hash(reading, bytes) % SLOTS]
    }

    /// Returns the cached row for these bytes, or decodes it with `serde` and caches it.
    fn row(&self, reading: u64, bytes: &[u8], serde: &ValueSerde) -> Read {
        let place = self.place(reading, bytes);
        let is_meant = |known: &&CachedRow| known.reading == reading && *known.bytes == *bytes;
        let known = place.lock().as_ref().filter(is_meant).map(|known| Arc::clone(&known.row));
        if let Some(row) = known {
            return Ok(Some(row));
        }
        let read = serde.read(Some(bytes));
        if let Ok(Some(row)) = &read
            && !serde.has_warning()
        {
            *place.lock() = Some(CachedRow { reading, bytes: bytes.into(), row: Arc::clone(row) });
        }
        read
    }
}

/// A fast non-cryptographic hash. A collision only evicts a cache entry.
fn hash(reading: u64, bytes: &[u8]) -> usize {
    // The upper half of a product depends on all bits of its factors.
    let mix = |hash: u64, word: u64| {
        let product = u128::from(hash ^ word) * u128::from(MULTIPLIER);
        let [low, high] = [product, product >> 64].map(|half| half & u128::from(u64::MAX));
        u64::try_from(low ^ high).unwrap_or_default()
    };
    let (words, remainder) = bytes.as_chunks();
    let rest = remainder.iter().fold(1_u64, |rest, byte| (rest << 8) | u64::from(*byte));
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    mix(words.fold(reading.wrapping_add(MULTIPLIER), mix), rest) as usize
}

impl SourceSerde {
    /// Creates a serde that decodes at least the `needed` columns of a source, using the cache `rows` if
    /// given.
    pub(super) fn new(
        source: &Source,
        needed: &Needed,
        rows: Option<&Arc<SharedRows>>,
    ) -> Result<Self, LoweringError> {
        let columns = columns(source);
        let needed = needed.among(columns.iter().map(|column| &column.name));
        let format = source.topic_with_subjects().value;
        let mut serde = ValueSerde::needing(&needed, &columns, &format)?;
        let may_widen = serde.format().validates_unneeded_columns();
        let shared = rows
            .map(|rows| (Arc::clone(rows), rows.reading(source, columns.clone(), needed.clone(), may_widen)));
        if let Some((_, reading)) = &shared
            && reading.needed != needed
        {
            serde = ValueSerde::needing(&reading.needed, &columns, &format)?;
        }
        Ok(Self { serde: serde.with_places(places(source)), shared, schema_check: None })
    }

    /// Applies the query's schema guard to the values of `source`.
    pub(super) fn guarded(self, source: &Source, problems: &Problems) -> Self {
        Self { schema_check: SchemaCheck::of(problems.schema_guard(), &source.topic, Side::Value), ..self }
    }

    fn read(&self, bytes: Option<&[u8]>) -> Read {
        if let Some(schema_check) = &self.schema_check {
            schema_check.check(bytes)?;
        }
        match (&self.shared, bytes) {
            // A reading with a single user bypasses the cache.
            (Some((rows, reading)), Some(value))
                if value.len() <= MAX_VALUE_BYTES && Arc::strong_count(reading) > 1 =>
            {
                rows.row(reading.number, value, &self.serde)
            }
            _ => self.serde.read(bytes),
        }
    }

    pub(super) fn format(&self) -> Arc<dyn RowFormat> {
        self.serde.format()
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
        match self.read(bytes) {
            Err(error) if error.is_retriable() => Err(SerdeError::unavailable(error)),
            row => Ok(row),
        }
    }

    fn deserialize_input(&self, bytes: Option<&[u8]>, input: Input<'_>) -> Result<Read, SerdeError> {
        self.deserialize(with_schema_id(self, bytes, input)?.as_deref())
    }

    fn has_schema_id(&self) -> bool {
        self.serde.has_schema_id()
    }

    fn is_null(&self, value: &Read) -> bool {
        matches!(value, Ok(None))
    }
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::value::Value;

    use super::*;
    use crate::analyzer::testing::analyze;
    use crate::catalog::Catalog;

    const STATEMENTS: &str = "CREATE STREAM s (a INT, b STRING) WITH (kafka_topic='s', value_format='JSON'); \
         CREATE STREAM t (a BIGINT, b STRING) WITH (kafka_topic='s', value_format='JSON'); \
         CREATE STREAM keyed (k INT KEY, a INT, b STRING) WITH (kafka_topic='s', value_format='JSON');";

    fn serde(catalog: &Catalog, source: &str, needed: &Needed, rows: &Arc<SharedRows>) -> SourceSerde {
        SourceSerde::new(catalog.source(source).unwrap(), needed, Some(rows)).unwrap()
    }

    /// Returns a requirement for a single column.
    fn only(column: &str) -> Needed {
        let mut needed = Needed::default();
        needed.add(&[&column.into()], &Needed::Whole);
        needed
    }

    fn read(serde: &SourceSerde, value: &str) -> Row {
        serde.deserialize(Some(value.as_bytes())).unwrap().unwrap().unwrap()
    }

    #[test]
    fn rows_are_shared_only_between_identical_readings() {
        let (catalog, _) = analyze(STATEMENTS);
        let rows = Arc::default();
        let [one, other] = [(); 2].map(|()| serde(&catalog, "S", &Needed::Whole, &rows));
        let different = ["T", "KEYED"].map(|source| serde(&catalog, source, &Needed::Whole, &rows));
        let value = r#"{"A":1,"B":"x"}"#;
        let row = read(&one, value);
        assert!(Arc::ptr_eq(&row, &read(&other, value)));
        assert!(different.iter().all(|different| !Arc::ptr_eq(&row, &read(different, value))));
        assert_ne!(row, read(&other, r#"{"A":2,"B":"x"}"#));
        assert!(other.deserialize(Some(b"[")).unwrap().is_err(), "an invalid value must not yield a row");
        drop(other);
        assert!(!Arc::ptr_eq(&row, &read(&one, value)), "a single reader bypasses the cache");
    }

    #[test]
    fn query_decodes_needed_columns_or_shares_a_wider_reading() {
        let (catalog, _) = analyze(STATEMENTS);
        let rows = Arc::default();
        let value = r#"{"A":1,"B":"x"}"#;
        let of_a = serde(&catalog, "S", &only("A"), &rows);
        assert_eq!(read(&of_a, value)[..2], [Value::Integer(1), Value::Null]);
        let of_b = serde(&catalog, "S", &only("B"), &rows);
        assert_eq!(read(&of_b, value)[..2], [Value::Integer(1), Value::text("x")], "the next may need A");
        assert!(!Arc::ptr_eq(&read(&of_a, value), &read(&of_b, value)));
        let next = serde(&catalog, "S", &only("B"), &rows);
        assert!(Arc::ptr_eq(&read(&of_b, value), &read(&next, value)));
    }

    #[test]
    fn hash_spreads_values_over_the_slots() {
        let places = (0..SLOTS).map(|number| hash(0, format!("{{\"A\":{number}}}").as_bytes()) % SLOTS);
        let places: std::collections::BTreeSet<usize> = places.collect();
        // A random hash fills 63% of the slots.
        assert!(places.len() > SLOTS / 2, "{} slots", places.len());
    }
}
