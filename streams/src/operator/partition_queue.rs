//! The input queue of one source partition. Records are deserialized when they are added.
//!
//! The queue is FIFO; the task chooses which of its queues to serve next. The offset to commit is that of the
//! head or, if the queue is empty, the end of the last push, so dropped records and gaps advance it too.

use std::collections::VecDeque;
use std::sync::Arc;

use tidemill_schemas::{KEY_SCHEMA_HEADER, VALUE_SCHEMA_HEADER};

use super::run::ErasedRun;
use super::stream_time::StreamTimeAdvances;
use crate::drop_reason::DropReason;
use crate::record::{Data, Headers, Origin, Record};
use crate::serde::{Input, Presence, Serde, SerdeError, without_schema_headers};

/// The records for which an empty queue keeps room. A poll can fill any queue of a thread with ten thousand.
const IDLE_CAPACITY: usize = 256;

/// A fetched record, borrowed from its batch.
pub(crate) struct SourceRecord<'a> {
    /// The topic.
    pub(crate) topic: &'a str,
    /// The offset.
    pub(crate) offset: i64,
    /// The timestamp the batch gives it, milliseconds; -1 if none.
    pub(crate) timestamp: i64,
    /// The key.
    pub(crate) key: Option<&'a [u8]>,
    /// The value.
    pub(crate) value: Option<&'a [u8]>,
    /// The headers.
    pub(crate) headers: Headers,
}

impl SourceRecord<'_> {
    #[inline]
    fn input(&self, schema_header: &str) -> Input<'_> {
        Input::new(self.topic, self.headers.last(schema_header).and_then(|header| header.value.as_deref()))
    }

    fn read_key<K: Data>(&self, serde: &dyn Serde<K>) -> Result<K, SerdeError> {
        serde.deserialize_input(self.key, self.input(KEY_SCHEMA_HEADER))
    }

    fn read_value<V: Data>(&self, serde: &dyn Serde<V>) -> Result<V, SerdeError> {
        serde.deserialize_input(self.value, self.input(VALUE_SCHEMA_HEADER))
    }
}

/// Why a record could not be queued.
#[derive(Debug)]
pub(crate) enum QueueError {
    /// It cannot be decoded.
    Deserialize {
        /// The offset of the record.
        offset: i64,
        /// The serde's error.
        source: SerdeError,
    },
    /// It has a negative timestamp, and there is no extractor.
    InvalidTimestamp {
        /// The offset of the record.
        offset: i64,
        /// The invalid timestamp.
        timestamp: i64,
    },
}

/// The limits of the next run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RunLimit {
    /// The maximum number of records.
    pub(crate) max_records: usize,
    /// The run ends before this offset.
    pub(crate) end_offset: i64,
    /// The run ends before the first record with a greater timestamp, where another queue comes first.
    pub(crate) last_timestamp: i64,
    /// The run ends after the first record that reaches this timestamp, when a punctuation is due.
    pub(crate) until_ms: Option<i64>,
    /// The stream time before the run.
    pub(crate) stream_time_ms: i64,
}

/// A run that was taken from a queue.
pub(crate) struct TakenRun {
    /// The records.
    pub(crate) run: ErasedRun,
    /// How they move the stream time.
    pub(crate) progress: StreamTimeAdvances,
    /// The offset after the last of them.
    pub(crate) end_offset: i64,
}

/// Deserializes records on any thread, up to the first one that is dropped or cannot be read.
pub(crate) type RecordDecoder = Arc<dyn Fn(&[SourceRecord<'_>]) -> ErasedRun + Send + Sync>;

/// The type-erased interface of a queue.
pub(crate) trait PartitionQueue: Send {
    /// Returns the decoder whose results [`push`](Self::push) takes.
    fn decoder(&self) -> RecordDecoder;

    /// Appends records; `end_offset` is the offset after the last fetched one. Those after the `decoded` ones are
    /// deserialized first. `dropped` is called with the reason and offset of each dropped record.
    fn push(
        &mut self,
        records: &[SourceRecord<'_>],
        decoded: Option<ErasedRun>,
        end_offset: i64,
        dropped: &mut dyn FnMut(DropReason, i64),
    ) -> Result<(), QueueError>;

    /// Returns whether a key has other bytes after it has been read and serialized again.
    fn alters_key(&self, record: &SourceRecord<'_>) -> bool;

    /// Returns the number of queued records.
    fn len(&self) -> usize;

    /// Returns the event time of the next record, milliseconds.
    fn head_timestamp(&self) -> Option<i64>;

    /// Returns the greatest event time among the next `count` records.
    fn reach_ms(&self, count: usize) -> Option<i64>;

    /// Takes the longest run that the limit allows.
    fn take_run(&mut self, limit: RunLimit) -> TakenRun;

    /// Returns the offset to commit; `None` before the first push.
    fn next_offset(&self) -> Option<i64>;

    /// Returns the greatest event time of the records before that offset, milliseconds; -1 if there was none.
    fn taken_time_ms(&self) -> i64;

    /// Restores the committed partition time. With `offset`, the queue has that offset to commit before its first push.
    fn resume(&mut self, time_ms: i64, offset: Option<i64>);
}

/// Chooses a record's event time from the record and the greatest event time of its partition so far; a negative
/// result drops the record.
pub(crate) type TimestampExtractor<K, V> = Arc<dyn Fn(&Record<K, V>, i64) -> i64 + Send + Sync>;

/// The serdes and timestamp extractor of a source.
pub(crate) struct SourceSerdes<K, V> {
    pub(crate) key: Arc<dyn Serde<K>>,
    pub(crate) value: Arc<dyn Serde<V>>,
    /// The timestamp extractor. Without one, the record's own timestamp must be valid.
    pub(crate) extractor: Option<TimestampExtractor<K, V>>,
}

impl<K, V> Clone for SourceSerdes<K, V> {
    fn clone(&self) -> Self {
        Self { key: Arc::clone(&self.key), value: Arc::clone(&self.value), extractor: self.extractor.clone() }
    }
}

/// The queue of a source with these types.
pub(crate) struct TypedQueue<K, V> {
    serdes: SourceSerdes<K, V>,
    records: VecDeque<Record<K, V>>,
    /// The greatest length since the queue was last filled from empty.
    peak_length: usize,
    end_offset: Option<i64>,
    partition_time: i64,
    taken_time_ms: i64,
}

impl<K: Data, V: Data> TypedQueue<K, V> {
    /// Creates an empty queue.
    pub(crate) fn new(serdes: SourceSerdes<K, V>) -> Self {
        Self {
            serdes,
            records: VecDeque::new(),
            peak_length: 0,
            end_offset: None,
            partition_time: -1,
            taken_time_ms: -1,
        }
    }
}

impl<K: Data, V: Data> SourceSerdes<K, V> {
    /// Returns the decoded record, or why it is dropped; `partition_time` is the greatest event time before it.
    pub(crate) fn decode(
        &self,
        record: &SourceRecord<'_>,
        partition_time: i64,
    ) -> Result<Result<Record<K, V>, DropReason>, QueueError> {
        match self.deserialize(record)? {
            Ok(decoded) => self.with_event_time(decoded, partition_time),
            dropped => Ok(dropped),
        }
    }

    /// Returns the record with its Kafka timestamp, or why it is dropped.
    #[inline]
    fn deserialize(&self, record: &SourceRecord<'_>) -> Result<Result<Record<K, V>, DropReason>, QueueError> {
        let offset = record.offset;
        let parts = record.read_key(&*self.key).and_then(|key| Ok((key, record.read_value(&*self.value)?)));
        let (key, value) = match parts {
            Ok(parts) => parts,
            Err(SerdeError::Null { .. }) => {
                let has_key = record.read_key(&*self.key).is_ok();
                return Ok(Err(if has_key {
                    DropReason::SourceWithoutValue
                } else {
                    DropReason::SourceWithoutKey
                }));
            }
            Err(source) => return Err(QueueError::Deserialize { offset, source }),
        };
        let headers = without_schema_headers(record.headers.clone(), &*self.key, &*self.value);
        let origin = Origin { headers, offset, timestamp: record.timestamp };
        Ok(Ok(Record::caused_by(origin, key, value, record.timestamp)))
    }

    #[inline]
    fn with_event_time(
        &self,
        mut decoded: Record<K, V>,
        partition_time: i64,
    ) -> Result<Result<Record<K, V>, DropReason>, QueueError> {
        let offset = decoded.offset();
        match &self.extractor {
            Some(extractor) => decoded.timestamp = extractor(&decoded, partition_time),
            None if decoded.timestamp < 0 => {
                return Err(QueueError::InvalidTimestamp { offset, timestamp: decoded.timestamp });
            }
            None => {}
        }
        Ok(if decoded.timestamp >= 0 { Ok(decoded) } else { Err(DropReason::NegativeTimestamp) })
    }
}

impl<K: Data, V: Data> PartitionQueue for TypedQueue<K, V> {
    fn decoder(&self) -> RecordDecoder {
        let serdes = self.serdes.clone();
        Arc::new(move |records| {
            let mut decoded = Vec::with_capacity(records.len());
            decoded.extend(records.iter().map_while(|record| serdes.deserialize(record).ok()?.ok()));
            ErasedRun::new(decoded)
        })
    }

    fn push(
        &mut self,
        records: &[SourceRecord<'_>],
        decoded: Option<ErasedRun>,
        end_offset: i64,
        dropped: &mut dyn FnMut(DropReason, i64),
    ) -> Result<(), QueueError> {
        // An empty queue has released its memory. Growing it again batch by batch would copy each record twice.
        let expected = if self.records.is_empty() { std::mem::take(&mut self.peak_length) } else { 0 };
        self.records.reserve(records.len().max(expected));
        self.peak_length = self.peak_length.max(self.records.len() + records.len());
        let mut decoded = decoded.map(ErasedRun::downcast::<K, V>).unwrap_or_default().into_iter();
        for record in records {
            let next = match decoded.next() {
                Some(decoded) => self.serdes.with_event_time(decoded, self.partition_time)?,
                None => self.serdes.decode(record, self.partition_time)?,
            };
            match next {
                Ok(decoded) => {
                    self.partition_time = self.partition_time.max(decoded.timestamp);
                    self.records.push_back(decoded);
                }
                Err(reason) => dropped(reason, record.offset),
            }
        }
        self.end_offset = Some(end_offset);
        Ok(())
    }

    fn alters_key(&self, record: &SourceRecord<'_>) -> bool {
        let serde = &self.serdes.key;
        let mut bytes = Vec::new();
        let written = record.read_key(&**serde).and_then(|key| serde.serialize(&key, &mut bytes));
        written == Ok(Presence::Present) && record.key.is_some_and(|key| key != bytes)
    }

    fn len(&self) -> usize {
        self.records.len()
    }

    fn head_timestamp(&self) -> Option<i64> {
        self.records.front().map(|record| record.timestamp)
    }

    fn reach_ms(&self, count: usize) -> Option<i64> {
        self.records.iter().take(count).map(|record| record.timestamp).max()
    }

    fn take_run(&mut self, limit: RunLimit) -> TakenRun {
        let mut length = 0;
        let mut end_offset = 0;
        let mut progress = StreamTimeAdvances::since(limit.stream_time_ms);
        for record in self.records.iter().take(limit.max_records) {
            let is_due = |until_ms: i64| length > 0 && progress.last_ms() >= until_ms;
            if record.offset() >= limit.end_offset
                || record.timestamp > limit.last_timestamp
                || limit.until_ms.is_some_and(is_due)
            {
                break;
            }
            progress.note(record.offset(), record.timestamp);
            self.taken_time_ms = self.taken_time_ms.max(record.timestamp);
            length += 1;
            end_offset = record.offset() + 1;
        }
        let run = ErasedRun::new(self.records.drain(..length).collect());
        if self.records.is_empty() {
            self.records.shrink_to(IDLE_CAPACITY);
        }
        TakenRun { run, progress, end_offset }
    }

    fn next_offset(&self) -> Option<i64> {
        self.records.front().map(Record::offset).or(self.end_offset)
    }

    fn taken_time_ms(&self) -> i64 {
        self.taken_time_ms
    }

    fn resume(&mut self, time_ms: i64, offset: Option<i64>) {
        self.end_offset = self.end_offset.or(offset);
        self.partition_time = self.partition_time.max(time_ms);
        self.taken_time_ms = self.taken_time_ms.max(time_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::{i64, nullable, string};

    fn queue() -> TypedQueue<Option<String>, i64> {
        TypedQueue::new(SourceSerdes {
            key: Arc::new(nullable(string())),
            value: Arc::new(i64()),
            extractor: None,
        })
    }

    fn record(offset: i64, timestamp: i64, value: Option<&[u8]>) -> SourceRecord<'_> {
        SourceRecord { topic: "in", offset, timestamp, key: None, value, headers: Headers::default() }
    }

    fn at_most(last_timestamp: i64, until_ms: Option<i64>) -> RunLimit {
        RunLimit { max_records: 10, end_offset: i64::MAX, last_timestamp, until_ms, stream_time_ms: -1 }
    }

    const ONE: Option<&[u8]> = Some(&[0, 0, 0, 0, 0, 0, 0, 1]);

    #[test]
    fn run_ends_before_a_record_past_the_timestamp_limit() {
        let mut queue = queue();
        let records = [record(0, 5, ONE), record(1, 9, ONE), record(2, 7, ONE)];
        queue.push(&records, None, 3, &mut |_, _| ()).unwrap();
        assert_eq!(queue.take_run(at_most(8, None)).run.len(), 1);
        assert_eq!((queue.head_timestamp(), queue.next_offset()), (Some(9), Some(1)));
        assert_eq!(queue.take_run(at_most(9, None)).run.len(), 2);
        assert_eq!(queue.next_offset(), Some(3));
    }

    #[test]
    fn decoding_ahead_stops_at_a_record_that_the_queue_must_report() {
        let mut queue = queue();
        let records = [record(0, 5, ONE), record(1, 6, None), record(2, 7, ONE)];
        let decoded = queue.decoder()(&records);
        assert_eq!(decoded.len(), 1);
        let mut dropped = Vec::new();
        queue.push(&records, Some(decoded), 3, &mut |_, offset| dropped.push(offset)).unwrap();
        assert_eq!(dropped, [1]);
        let run = queue.take_run(at_most(9, None)).run.downcast::<Option<String>, i64>();
        assert_eq!(Vec::from_iter(run.iter().map(Record::offset)), [0, 2]);
    }

    #[test]
    fn a_run_ends_with_the_record_that_triggers_a_punctuation() {
        let mut queue = queue();
        let records = [record(0, 5, ONE), record(1, 9, ONE), record(2, 3, ONE)];
        queue.push(&records, None, 3, &mut |_, _| ()).unwrap();
        let taken = queue.take_run(at_most(i64::MAX, Some(8)));
        assert_eq!((taken.run.len(), taken.progress.last_ms()), (2, 9));
    }

    #[test]
    fn an_emptied_queue_releases_its_memory_and_regains_it_in_one_step() {
        let mut queue = queue();
        let mut fill = |count: i64| {
            queue
                .push(
                    &Vec::from_iter((0..count).map(|offset| record(offset, 5, ONE))),
                    None,
                    count,
                    &mut |_, _| (),
                )
                .unwrap();
            let capacity = queue.records.capacity();
            queue.take_run(RunLimit { max_records: usize::MAX, ..at_most(i64::MAX, None) });
            assert!(queue.records.capacity() <= IDLE_CAPACITY);
            capacity
        };
        fill(5_000);
        assert!(fill(1) >= 5_000);
        assert!(fill(1) <= IDLE_CAPACITY);
    }

    #[test]
    fn dropped_records_are_counted_and_advance_the_offset() {
        let mut queue = queue();
        let mut dropped = Vec::new();
        queue.push(&[record(4, 5, None)], None, 9, &mut |_, offset| dropped.push(offset)).unwrap();
        assert_eq!((queue.records.len(), queue.next_offset(), dropped), (0, Some(9), vec![4]));
    }

    #[test]
    fn negative_timestamp_is_rejected_unless_an_extractor_replaces_it() {
        let refused = queue().push(&[record(4, -1, ONE)], None, 5, &mut |_, _| ());
        assert!(matches!(refused, Err(QueueError::InvalidTimestamp { offset: 4, timestamp: -1 })));
        let mut queue = queue();
        queue.serdes.extractor = Some(Arc::new(|_, partition_time| partition_time + 10));
        queue.push(&[record(4, -1, ONE), record(5, -1, ONE)], None, 6, &mut |_, _| ()).unwrap();
        assert_eq!(queue.head_timestamp(), Some(9));
        assert_eq!(
            queue.take_run(at_most(i64::MAX, None)).run.downcast::<Option<String>, i64>()[1].timestamp,
            19
        );
    }

    #[test]
    fn deserialization_error_reports_the_offset() {
        let refused = queue().push(&[record(4, 0, Some(b"x"))], None, 5, &mut |_, _| ());
        assert!(matches!(refused, Err(QueueError::Deserialize { offset: 4, .. })));
    }
}
