//! Reads the records of a stream or table as rows. A row has the value columns, followed by the header
//! columns, the pseudo columns, the key columns and the window bounds.
//!
//! For tables of change events, `last_rows` keeps the row of each key, `keyless` counts the rows of a table without a
//! key, and `withheld` tracks the rows whose last record is unreadable. `schema_headers` supplies a schema id that is
//! in a record header, and `record_reader` reads without a topology.

mod keyless;
mod last_rows;
mod record_reader;
mod schema_headers;
mod withheld;

use std::sync::Arc;

use tidemill_date_format::{DateFormat, Dialect, TimeZone};
use tidemill_registry_client::Side;
use tidemill_streams::serde::{Input, Presence, Serde, SerdeError};
use tidemill_streams::{Consumed, Data, Headers, KStream, ProcessError, Processor, ProcessorContext, Record};

pub(super) use self::record_reader::RecordReader;
pub(super) use self::schema_headers::with_schema_id;
use tidemill_sql_core::formats::RowFormat;
use tidemill_sql_core::schema::{Column, Namespace, Needed, PSEUDO_COLUMNS, SqlType, WINDOW_BOUNDS};
use tidemill_sql_core::value::{Row, Value};

use super::LoweringError;
use super::key::{Key, KeySerde};
use super::key_placement::KeyPlacement;
use super::key_schemas::KeySchemas;
use super::lowering::{Lowering, is_in_value};
use super::problems::{Problems, RecordPlace, RecordPosition};
use super::schema_check::SchemaCheck;
use super::shared_rows::SourceSerde;
use super::unchanged_columns;
use super::value_serde::Read;
use crate::ast::SourceKind;
use crate::catalog::{Source, TimestampColumn};

pub(super) type Stream = KStream<Key, Option<Row>>;

/// Whether a query fails at a record with a null or invalid `TIMESTAMP` column instead of skipping it.
const THROWS: &str = "ksql.timestamp.throw.on.invalid";
/// Whether a query fails at an unreadable record instead of skipping it.
const FAILS_IF_UNREADABLE: &str = "ksql.fail.on.deserialization.error";
/// The placeholder timestamp of records with a null or invalid `TIMESTAMP` column. With a negative one,
/// Streams would drop them before they can be logged.
const NO_TIME: i64 = 0;

/// The timestamp that the records of a source with a `TIMESTAMP` column get. `ROWTIME` is the event time in both cases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordTime {
    /// The event time. A tombstone has none, and gets the partition time, so that it does not delay the records behind it.
    Event,
    /// The Kafka timestamp, by which a view merges the records of a key that is in several partitions.
    Kafka,
}

/// How a query reads a source.
pub struct ReadOptions {
    pub record_time: RecordTime,
    /// Given if a key that is in several partitions of a table would make the result wrong. Only then are the schemas of its
    /// keys compared.
    pub spread_warning: Option<String>,
    /// Whether the reader keeps the last row of each key of a table. It must then restore the unchanged columns of change
    /// events itself, and gets a `TRUNCATE` as a tombstone with a null key.
    pub reader_keeps_rows: bool,
}

/// Adds a source to the topology. Only the `needed` columns are decoded.
pub fn read(
    lowering: &Lowering,
    source: &Source,
    needed: &Needed,
    options: ReadOptions,
) -> Result<Stream, LoweringError> {
    let ReadOptions { record_time, spread_warning, reader_keeps_rows } = options;
    let Lowering { builder, problems, properties, rows, .. } = lowering;
    if source.is_keyless() {
        return keyless::read(builder, source, problems);
    }
    let columns = columns(source);
    let value = SourceSerde::new(source, needed, rows.as_ref())?.guarded(source, problems);
    let key = KeySerde::new(&source.schema, &source.topic_with_subjects().key)?;
    let mut extension = RowExtender::new(source, problems);
    extension.value_format = Some(value.format());
    if spread_warning.is_some() {
        // Only the first source of a topic sees the serialized keys, so a stream compares them for a table of its topic.
        let mut of_topic = lowering.sources.iter().filter(|other| other.topic.name == source.topic.name);
        extension.key_schemas = of_topic.find_map(|other| KeySchemas::of(other, problems)).map(Arc::new);
    }
    extension.placement = KeyPlacement::of(source, key.clone(), spread_warning, problems);
    let mut consumed = Consumed::with(extension.key_serde(key), value);
    let has_failing_handler = properties.iter().any(|(key, value)| {
        key.ends_with(".deserialization.exception.handler") && value.ends_with("LogAndFailExceptionHandler")
    });
    // Skipping a change event would leave a row permanently stale.
    let fails = properties.get(FAILS_IF_UNREADABLE).map(|value| value.eq_ignore_ascii_case("true"));
    extension.must_be_readable = has_failing_handler || fails.unwrap_or_else(|| source.has_change_events());
    if let Some(timestamp) = &source.timestamp {
        let time = Arc::new(EventTime::new(timestamp, source, &columns)?);
        extension.time = Some(Arc::clone(&time));
        extension.needs_time = properties.get(THROWS).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        extension.record_time = record_time;
        let kind = source.kind;
        consumed = consumed.timestamp_extractor(move |record, partition_time| match record_time {
            RecordTime::Kafka => record.timestamp.max(NO_TIME),
            RecordTime::Event if is_tombstone(kind, record) => {
                time.of(record).unwrap_or(partition_time.max(NO_TIME))
            }
            RecordTime::Event => time.of(record).unwrap_or(NO_TIME),
        });
    }
    let stream = builder.stream(&source.topic.name, consumed);
    let key = KeySerde::new(&source.schema, &source.internal_key_format())?;
    if source.has_change_events() && source.kind == SourceKind::Table {
        return Ok(last_rows::read(builder, &stream, extension, key, !reader_keeps_rows));
    }
    let stream = stream.process_values(move || extension.clone(), &[]).key_serde(key.clone());
    if !source.has_change_events() {
        return Ok(stream);
    }
    let problems = problems.clone();
    let filled = move |mut row: Option<Row>| {
        row.iter_mut().for_each(|row| unchanged_columns::fill(row, None, &problems));
        row
    };
    Ok(stream.map_values(filled).key_serde(key))
}

/// Returns the position of the record that is being processed, or zeros if it is not from a topic.
fn record_position<V: Data>(context: &ProcessorContext<'_, '_, Key, V>) -> RecordPosition {
    let (partition, offset) = context.record_position().unwrap_or_default();
    RecordPosition { partition, offset }
}

fn is_tombstone(kind: SourceKind, record: &Record<Key, Read>) -> bool {
    kind == SourceKind::Table && matches!(record.value, Ok(None))
}

/// Deserializes source keys. An unreadable key carries its error to the next processor, which knows the
/// record's offset.
struct SourceKeySerde {
    inner: KeySerde,
    schemas: Option<Arc<KeySchemas>>,
    placement: Option<KeyPlacement>,
    schema_check: Option<SchemaCheck>,
}

impl Serde<Key> for SourceKeySerde {
    fn serialize(&self, key: &Key, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        self.inner.serialize(key, output)
    }

    fn has_schema_id(&self) -> bool {
        Serde::<Key>::has_schema_id(&self.inner)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Key, SerdeError> {
        self.deserialize_input(bytes, Input::new("", None))
    }

    fn deserialize_input(&self, bytes: Option<&[u8]>, input: Input<'_>) -> Result<Key, SerdeError> {
        let prefixed = with_schema_id(self, bytes, input)?;
        let checked =
            self.schema_check.as_ref().map_or(Ok(()), |schema_check| schema_check.check(prefixed.as_deref()));
        let checked = checked.map_err(|error| error.into_serde("key"));
        match checked.and_then(|()| Serde::<Key>::deserialize(&self.inner, prefixed.as_deref())) {
            Err(error) if !error.is_unavailable() => {
                let serialized = Value::Bytes(bytes.unwrap_or_default().into());
                Ok(Key { problem: Some(Arc::new(error)), ..Key::new([serialized]) })
            }
            Err(error) => Err(error),
            Ok(mut key) => {
                if let Some((bytes, prefixed)) = bytes.zip(prefixed) {
                    self.schemas.iter().for_each(|schemas| schemas.observe(&prefixed));
                    key.original_partition =
                        self.placement.as_ref().and_then(|placement| placement.original_partition(bytes));
                }
                Ok(key)
            }
        }
    }

    fn is_null(&self, key: &Key) -> bool {
        key.is_null()
    }
}

/// Returns the columns that are stored in the record value.
pub fn columns(source: &Source) -> Vec<Column> {
    source.schema.value().filter(|column| is_in_value(column)).cloned().collect()
}

/// Extracts the event time from the `TIMESTAMP` column.
pub(super) struct EventTime {
    place: ColumnPosition,
    format: Option<DateFormat>,
}

/// The position of the column in the key or the value.
enum ColumnPosition {
    Key(usize),
    Value(usize),
}

impl EventTime {
    /// Locates the timestamp column. `columns` are the columns stored in the record value.
    pub(super) fn new(
        timestamp: &TimestampColumn,
        source: &Source,
        columns: &[Column],
    ) -> Result<Self, LoweringError> {
        let is_meant = |column: &Column| column.name == timestamp.name;
        let in_key = source.schema.key().position(is_meant).map(ColumnPosition::Key);
        let place = in_key.or_else(|| columns.iter().position(is_meant).map(ColumnPosition::Value));
        let place = place
            .ok_or_else(|| LoweringError::MissingTimestampColumn { name: timestamp.name.to_string() })?;
        let kind = source.schema.find(&timestamp.name).map(|column| &column.kind);
        let format = timestamp.format.as_deref();
        let format = format.filter(|_| kind.is_some_and(SqlType::is_text));
        let format = format.map(|pattern| DateFormat::new(pattern, Dialect::DateTimeFormatter));
        let format = format.transpose()?;
        Ok(Self { place, format })
    }

    fn of(&self, record: &Record<Key, Read>) -> Option<i64> {
        self.of_row(&record.key, record.value.as_ref().ok()?.as_ref())
    }

    /// Returns the event time of a row in milliseconds, or `None` if it is null, invalid or negative.
    pub(super) fn of_row(&self, key: &Key, row: Option<&Row>) -> Option<i64> {
        let value = match self.place {
            ColumnPosition::Key(index) => key.columns.as_ref()?.get(index)?,
            ColumnPosition::Value(index) => row?.get(index)?,
        };
        let time = match value {
            Value::Timestamp(time) | Value::Bigint(time) => Some(*time),
            Value::String(text) => match &self.format {
                Some(format) => format.parse(text)?.milliseconds(&TimeZone::UTC),
                None => text.trim().parse().ok(),
            },
            _ => None,
        };
        time.filter(|time| *time >= 0)
    }
}

/// Appends the columns that are not stored in the record value. A null value stays null.
#[derive(Clone)]
struct RowExtender {
    source: Arc<Source>,
    /// The number of columns stored in the record value.
    columns: usize,
    /// The header columns: `None` for all headers, or a name for the last header with that key.
    headers: Arc<[Option<String>]>,
    problems: Problems,
    time: Option<Arc<EventTime>>,
    record_time: RecordTime,
    /// The query fails at a row without a valid timestamp, instead of skipping it.
    needs_time: bool,
    /// The query fails at an unreadable record.
    must_be_readable: bool,
    placement: Option<KeyPlacement>,
    /// Set for a table whose keys embed a schema, unless the query merges its partitions.
    key_schemas: Option<Arc<KeySchemas>>,
    /// The format whose warning is reported.
    value_format: Option<Arc<dyn RowFormat>>,
    key_format: Option<Arc<dyn RowFormat>>,
}

impl Processor<Key, Read, Key, Option<Row>> for RowExtender {
    fn process(
        &mut self,
        mut record: Record<Key, Read>,
        context: &mut ProcessorContext<'_, '_, Key, Option<Row>>,
    ) -> Result<(), ProcessError> {
        let position = record_position(context);
        if let Some(message) = self.unreadable(&record, position) {
            return Err(ProcessError::user(message));
        }
        if let Some(row) = self.checked_row(&mut record, position)? {
            context.forward(record.with_value(row));
        }
        Ok(())
    }

    /// Prevents a failed query from committing.
    fn flush(&mut self, _: &mut ProcessorContext<'_, '_, Key, Option<Row>>) -> Result<(), ProcessError> {
        self.check_not_failed()
    }
}

impl RowExtender {
    fn new(source: &Source, problems: &Problems) -> Self {
        let headers = source.schema.value().filter_map(|column| match &column.namespace {
            Namespace::Headers(name) => Some(name.clone()),
            _ => None,
        });
        Self {
            source: Arc::new(source.clone()),
            columns: columns(source).len(),
            headers: headers.collect(),
            problems: problems.clone(),
            time: None,
            record_time: RecordTime::Kafka,
            needs_time: false,
            must_be_readable: false,
            placement: None,
            key_schemas: None,
            value_format: None,
            key_format: None,
        }
    }

    fn check_not_failed(&self) -> Result<(), ProcessError> {
        self.problems.tally().failure().map_or(Ok(()), |reason| Err(ProcessError::user(reason.to_owned())))
    }

    /// Describes an unreadable record that must not be skipped.
    fn unreadable(&self, record: &Record<Key, Read>, position: RecordPosition) -> Option<String> {
        if !self.must_be_readable {
            return None;
        }
        let of_key = record.key.problem.as_ref().map(ToString::to_string);
        let reason = of_key.or_else(|| record.value.as_ref().err().map(ToString::to_string))?;
        Some(format!(
            "cannot deserialize record {} of {}-{}: {reason} ({FAILS_IF_UNREADABLE})",
            position.offset, self.source.topic.name, position.partition
        ))
    }

    /// As [`Self::row`], with the checks of a persistent query.
    fn checked_row(
        &mut self,
        record: &mut Record<Key, Read>,
        position: RecordPosition,
    ) -> Result<Option<Option<Row>>, ProcessError> {
        let is_readable = record.key.problem.is_none();
        if self.needs_time
            && is_readable
            && matches!(record.value, Ok(Some(_)))
            && self.event_time(record).is_none()
        {
            return Err(ProcessError::user(format!(
                "Fatal user code error in TimestampExtractor callback for record {} of {}-{}: its TIMESTAMP column is null or invalid ({THROWS})",
                position.offset, self.source.topic.name, position.partition
            )));
        }
        // The first misplaced key ends the check.
        if let Some(placement) = self
            .placement
            .take_if(|placement| is_readable && placement.is_misplaced(&record.key, position.partition))
        {
            self.problems.warn(Some(self.place(position)), &placement.warning);
        }
        record.key.original_partition = None;
        Ok(self.row(record, position))
    }

    /// Returns the serde for the source's keys, whose warnings it reports from now on.
    fn key_serde(&mut self, inner: KeySerde) -> SourceKeySerde {
        self.key_format = Some(inner.format());
        let schema_check = SchemaCheck::of(self.problems.schema_guard(), &self.source.topic, Side::Key);
        SourceKeySerde {
            inner,
            schemas: self.key_schemas.clone(),
            placement: self.placement.clone(),
            schema_check,
        }
    }

    fn place(&self, position: RecordPosition) -> RecordPlace {
        RecordPlace { topic: Arc::clone(&self.source.topic.name), position }
    }

    /// Returns the event time of a record, or `None` if it needs a `TIMESTAMP` column that is null or invalid.
    fn event_time(&self, record: &Record<Key, Read>) -> Option<i64> {
        let is_extracted = self.record_time == RecordTime::Event && record.timestamp != NO_TIME;
        match &self.time {
            Some(time) if !is_extracted && !is_tombstone(self.source.kind, record) => time.of(record),
            _ => Some(record.timestamp),
        }
    }

    /// Takes the row out of a record. Returns `None` if the record is skipped, and `Some(None)` for a null
    /// value.
    fn row(&self, record: &mut Record<Key, Read>, position: RecordPosition) -> Option<Option<Row>> {
        if let Some(reason) = &record.key.problem {
            self.problems.unreadable("key", self.place(position), reason);
            return None;
        }
        if let Some(schemas) = &self.key_schemas {
            schemas.check(position.partition, || self.place(position), &self.problems);
        }
        let warn = |warning: &str| self.problems.warn(Some(self.place(position)), warning);
        if let Some(format) = &self.value_format {
            format.for_each_warning(&mut |warning| warn(warning));
        }
        if let Some(format) = &self.key_format {
            format.for_each_warning(&mut |warning| warn(&format!("record key: {warning}")));
        }
        let event_time = self.event_time(record);
        let row = match std::mem::replace(&mut record.value, Ok(None)) {
            Ok(row) => row,
            Err(reason) => {
                self.problems.unreadable("value", self.place(position), &reason);
                return None;
            }
        };
        let Some(event_time) = event_time else {
            let reason = "its TIMESTAMP column is null or invalid, or before 1970";
            self.problems.add_at("a record was skipped", Some(self.place(position)), &reason);
            return None;
        };
        if self.source.kind == SourceKind::Table && record.key.is_null() {
            self.problems.add_at(
                "a record was skipped",
                Some(self.place(position)),
                &"a table requires a non-null key",
            );
            return None;
        }
        Some(row.map(|row| self.completed(row, record, event_time, position)))
    }

    fn completed(
        &self,
        mut row: Row,
        record: &Record<Key, Read>,
        event_time: i64,
        position: RecordPosition,
    ) -> Row {
        let RecordPosition { partition, offset } = position;
        // This copies the row if it is shared with other queries.
        let mut places = Arc::make_mut(&mut row).iter_mut().skip(self.columns);
        let mut put = |value| {
            if let Some(place) = places.next() {
                *place = value;
            }
        };
        self.headers.iter().for_each(|name| put(header(&record.headers, name.as_deref())));
        let place = [Value::Bigint(event_time), Value::Integer(partition), Value::Bigint(offset)];
        put_behind_value(&self.source, &record.key, place, put);
        row
    }
}

/// Returns the length of a source's rows, including the columns added by
/// [`extended`](tidemill_sql_core::schema::extended).
pub(super) fn places(source: &Source) -> usize {
    let bounds = if source.topic.key.window.is_some() { WINDOW_BOUNDS.len() } else { 0 };
    source.schema.columns.len() + PSEUDO_COLUMNS.len() + bounds
}

/// Passes to `put` the values that follow the value and header columns: the pseudo columns, the key and the
/// window bounds.
pub fn put_behind_value(source: &Source, key: &Key, place: [Value; 3], mut put: impl FnMut(Value)) {
    place.into_iter().for_each(&mut put);
    match &key.columns {
        Some(columns) => columns.iter().cloned().for_each(&mut put),
        None => source.schema.key().for_each(|_| put(Value::Null)),
    }
    if let Some(window) = key.window {
        put(Value::Bigint(window.start_ms));
        put(Value::Bigint(window.end_ms));
    }
}

fn header(headers: &Headers, name: Option<&str>) -> Value {
    let bytes = |header: &tidemill_streams::Header| {
        header.value.as_ref().map_or(Value::Null, |value| Value::Bytes(value[..].into()))
    };
    match name {
        Some(name) => headers.last(name).map_or(Value::Null, bytes),
        None => {
            let entry = |header: &tidemill_streams::Header| {
                Value::structure(vec![Value::text(header.key.as_str()), bytes(header)])
            };
            Value::Array(Arc::new(headers.as_slice().iter().map(entry).collect()))
        }
    }
}
