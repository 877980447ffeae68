//! The records that operators exchange, their headers, and the trait bound on keys and values.

use std::sync::Arc;

use bytes::Bytes;

/// The bound on keys and values: owned, `Send` to the task's thread, and `Clone` for streams with several
/// consumers. It is implemented for every such type.
pub trait Data: Clone + Send + 'static {}

impl<T: Clone + Send + 'static> Data for T {}

/// The input and output types of a mapping operator, for its `PhantomData`.
pub(crate) type MapTypes<K, V, K2, V2> = fn(K, V) -> (K2, V2);

/// The offset of a record that does not derive from a source record.
const NO_OFFSET: i64 = -1;

/// A record that flows between operators.
///
/// Nullability is part of the type: a stream whose keys or values may be null uses `Option<..>` and reads
/// them with [`nullable`](crate::serde::nullable).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
    /// Event time, milliseconds since the Unix epoch; never negative.
    pub timestamp: i64,
    /// The headers, in order; names may repeat.
    pub headers: Headers,
    /// The offset of the source record that this one derives from.
    offset: i64,
}

impl<K, V> Record<K, V> {
    /// Creates a record without headers.
    pub fn new(key: K, value: V, timestamp: i64) -> Self {
        Self { key, value, timestamp, headers: Headers::default(), offset: NO_OFFSET }
    }

    /// Creates a record that derives from the source record `origin`.
    pub(crate) fn caused_by(origin: Origin, key: K, value: V, timestamp: i64) -> Self {
        Self { key, value, timestamp, headers: origin.headers, offset: origin.offset }
    }

    /// Returns this record with another key.
    pub fn with_key<K2>(self, key: K2) -> Record<K2, V> {
        let Self { value, timestamp, headers, offset, .. } = self;
        Record { key, value, timestamp, headers, offset }
    }

    /// Returns this record with another value.
    pub fn with_value<V2>(self, value: V2) -> Record<K, V2> {
        let Self { key, timestamp, headers, offset, .. } = self;
        Record { key, value, timestamp, headers, offset }
    }

    /// Returns this record with another timestamp, in milliseconds.
    #[must_use]
    pub fn with_timestamp(self, timestamp: i64) -> Self {
        Self { timestamp, ..self }
    }

    /// Returns this record with other headers.
    #[must_use]
    pub fn with_headers(self, headers: Headers) -> Self {
        Self { headers, ..self }
    }

    /// Splits the record into key, value, timestamp and origin.
    pub(crate) fn into_parts(self) -> (K, V, i64, Origin) {
        let origin = Origin { headers: self.headers, offset: self.offset, timestamp: self.timestamp };
        (self.key, self.value, self.timestamp, origin)
    }

    /// Returns the offset of the source record that this one derives from; -1 if there is none.
    pub(crate) fn offset(&self) -> i64 {
        self.offset
    }
}

/// The input record's context, which is propagated to all records derived from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Origin {
    /// The headers.
    pub(crate) headers: Headers,
    /// The offset of the source record; -1 if there is none.
    pub(crate) offset: i64,
    /// The timestamp of the input record, in milliseconds; derived records may have a different one.
    pub(crate) timestamp: i64,
}

impl Default for Origin {
    fn default() -> Self {
        Self { headers: Headers::default(), offset: NO_OFFSET, timestamp: -1 }
    }
}

/// A table update that flows between operators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Change<V> {
    /// The new value; `None` if the key was deleted.
    pub(crate) new: Option<V>,
    /// The previous value, if a downstream operator needs it.
    pub(crate) old: Option<V>,
    /// False for an out-of-order update of a versioned table.
    pub(crate) is_latest: bool,
}

impl<V> Change<V> {
    /// Creates the update from `old` to `new`.
    pub(crate) fn new(new: Option<V>, old: Option<V>) -> Self {
        Self { new, old, is_latest: true }
    }
}

/// A record header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// The name; names may repeat within a record.
    pub key: String,
    /// The value; Kafka allows null.
    pub value: Option<Bytes>,
}

/// The headers of a record. They are reference-counted, so cloning is cheap, and an empty list does not
/// allocate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Headers {
    entries: Option<Arc<[Header]>>,
}

impl Headers {
    /// Makes headers from a list, which keeps its order.
    #[must_use]
    pub fn from_list(list: Vec<Header>) -> Self {
        Self { entries: if list.is_empty() { None } else { Some(list.into()) } }
    }

    /// Returns the headers in order.
    #[must_use]
    pub fn as_slice(&self) -> &[Header] {
        self.entries.as_deref().unwrap_or_default()
    }

    /// Returns the last header named `key`, like Kafka's `lastHeader`.
    #[must_use]
    pub fn last(&self, key: &str) -> Option<&Header> {
        self.as_slice().iter().rfind(|header| header.key == key)
    }

    /// Returns a copy with one header appended.
    #[must_use]
    pub fn with(&self, key: &str, value: impl Into<Bytes>) -> Self {
        let header = Header { key: key.to_owned(), value: Some(value.into()) };
        Self { entries: Some(self.as_slice().iter().cloned().chain([header]).collect()) }
    }
}
