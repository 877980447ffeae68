//! What can be said about an operator beside what it does: serdes, stores, names.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::Properties;

use crate::operator::TimestampExtractor;
use crate::record::{Data, Record};
use crate::serde::{NoKey, Serde};
use crate::state::Emission;
use crate::topology::SourceChangelog;
use crate::windows::saturating_ms;

/// How a topic is read.
pub struct Consumed<K, V> {
    pub(super) key: Arc<dyn Serde<K>>,
    pub(super) value: Arc<dyn Serde<V>>,
    pub(super) extractor: Option<TimestampExtractor<K, V>>,
    pub(super) name: Option<String>,
}

impl<V: Data> Consumed<(), V> {
    /// Reads only values, whether or not the records have keys. The stream's key is `()`, which is written as null.
    ///
    /// Choose a key with [`select_key`](crate::KStream::select_key) or [`group_by`](crate::KStream::group_by) before
    /// aggregating or joining.
    pub fn keyless(value: impl Serde<V>) -> Self {
        Self::with(NoKey, value)
    }
}

impl<K: Data, V: Data> Consumed<K, V> {
    /// Reads keys and values by these serdes and takes the records' timestamps as event time.
    ///
    /// A record with a null key or value is dropped with a warning, unless that serde is [`nullable`](crate::serde::nullable).
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Arc::new(key), value: Arc::new(value), extractor: None, name: None }
    }

    /// Takes what `extractor` returns as event time, in milliseconds since the Unix epoch.
    ///
    /// It is given the record, with Kafka's timestamp, and the greatest event time of the partition so far (-1 before
    /// the first record). A negative result drops the record.
    #[must_use]
    pub fn timestamp_extractor<F>(self, extractor: F) -> Self
    where
        F: Fn(&Record<K, V>, i64) -> i64 + Send + Sync + 'static,
    {
        Self { extractor: Some(Arc::new(extractor)), ..self }
    }

    /// Names the source node; of a table the node behind it, whose source gets `-source` added.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }
}

/// Chooses the partition of a record, given key, value and the number of partitions.
pub(super) type Partitioner<K, V> = Arc<dyn Fn(&K, &V, i32) -> i32 + Send + Sync>;

/// How a topic is written.
pub struct Produced<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) partitioner: Option<Partitioner<K, V>>,
    pub(super) name: Option<String>,
}

impl<K: Data, V: Data> Produced<K, V> {
    /// Writes keys and values by these serdes.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Some(Arc::new(key)), value: Some(Arc::new(value)), ..Self::inherited() }
    }

    /// Writes by the serdes that the stream still has: those of its source, grouping or store.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, partitioner: None, name: None }
    }

    /// Has `partitioner` choose the partition, given key, value and the number of partitions.
    #[must_use]
    pub fn partitioner<F>(self, partitioner: F) -> Self
    where
        F: Fn(&K, &V, i32) -> i32 + Send + Sync + 'static,
    {
        Self { partitioner: Some(Arc::new(partitioner)), ..self }
    }

    /// Names the sink node.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }
}

/// How a stream or a table is grouped: the serdes of the repartition topic, should there be one, and of the stores that
/// follow.
pub struct Grouped<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) name: Option<String>,
}

impl<K: Data, V: Data> Grouped<K, V> {
    /// Uses these serdes.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Some(Arc::new(key)), value: Some(Arc::new(value)), name: None }
    }

    /// Uses the serdes that the stream still has.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, name: None }
    }

    /// Names the node that chooses the new key, and the repartition topic: `<application.id>-<name>-repartition`.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }
}

/// How a stream is repartitioned.
pub struct Repartitioned<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) name: Option<String>,
    pub(super) partitions: Option<i32>,
}

impl<K: Data, V: Data> Repartitioned<K, V> {
    /// Uses these serdes.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Some(Arc::new(key)), value: Some(Arc::new(value)), ..Self::inherited() }
    }

    /// Uses the serdes that the stream still has.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, name: None, partitions: None }
    }

    /// Names the repartition topic: `<application.id>-<name>-repartition`.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Gives the topic `partitions`, instead of as many as the topics have that are read before.
    #[must_use]
    pub fn partitions(self, partitions: i32) -> Self {
        Self { partitions: Some(partitions), ..self }
    }
}

/// How a stream is joined with a table.
pub struct Joined<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) name: Option<String>,
    pub(super) grace_ms: Option<i64>,
}

impl<K: Data, V: Data> Joined<K, V> {
    /// Uses these serdes of the stream's keys and values where its records must be repartitioned or stored first.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Some(Arc::new(key)), value: Some(Arc::new(value)), ..Self::inherited() }
    }

    /// Uses the serdes that the stream still has.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, name: None, grace_ms: None }
    }

    /// Names the join's node and, should there be one, the repartition topic.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Has records wait for `grace` of stream time, so that the table may learn meanwhile what it was at their time. The
    /// table must keep versions.
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        Self { grace_ms: Some(saturating_ms(grace)), ..self }
    }
}

/// How two streams are joined.
pub struct StreamJoined<K, V, V2> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) other_value: Option<Arc<dyn Serde<V2>>>,
    pub(super) name: Option<String>,
    pub(super) store_name: Option<String>,
    pub(super) persistent: bool,
    pub(super) logged: bool,
    pub(super) changelog_configs: Properties,
}

impl<K: Data, V: Data, V2: Data> StreamJoined<K, V, V2> {
    /// Uses these serdes of the keys, the values and the other stream's values.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>, other_value: impl Serde<V2>) -> Self {
        Self {
            key: Some(Arc::new(key)),
            value: Some(Arc::new(value)),
            other_value: Some(Arc::new(other_value)),
            ..Self::inherited()
        }
    }

    /// Uses the serdes that the streams still have.
    #[must_use]
    pub fn inherited() -> Self {
        Self {
            key: None,
            value: None,
            other_value: None,
            name: None,
            store_name: None,
            persistent: true,
            logged: true,
            changelog_configs: Properties::new(),
        }
    }

    /// Begins the names of the join's nodes and repartition topics with `name`.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Begins the names of the join's stores, and so of their changelogs, with `name`.
    #[must_use]
    pub fn store_name(self, name: &str) -> Self {
        Self { store_name: Some(name.to_owned()), ..self }
    }

    /// Keeps the stores in memory; a restart restores all of them from their changelogs.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Self { persistent: false, ..self }
    }

    /// Keeps changelogs, which are created with these topic settings, such as `("max.message.bytes", "5000000")`.
    #[must_use]
    pub fn logging_enabled(self, configs: &[(&str, &str)]) -> Self {
        Self { logged: true, changelog_configs: topic_configs(configs), ..self }
    }

    /// Keeps no changelogs: what waits for its match is lost when the task moves.
    #[must_use]
    pub fn logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }
}

/// How a table is stored.
pub struct Materialized<V> {
    pub(super) name: Option<String>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) persistent: bool,
    pub(super) logged: bool,
    pub(super) changelog_configs: Properties,
    pub(super) emission: Option<Emission>,
    pub(super) retention_ms: Option<i64>,
    pub(super) history_ms: Option<i64>,
    /// What the table is restored from, if not from a changelog of its own.
    pub(super) source: Option<SourceChangelog>,
    /// Whether anything was said: Kafka Streams numbers generated names by it.
    pub(super) is_explicit: bool,
}

impl<V: Data> Default for Materialized<V> {
    fn default() -> Self {
        Self {
            name: None,
            value: None,
            persistent: true,
            logged: true,
            changelog_configs: Properties::new(),
            emission: None,
            retention_ms: None,
            history_ms: None,
            source: None,
            is_explicit: false,
        }
    }
}

impl<V: Data> Materialized<V> {
    fn explicit() -> Self {
        Self { is_explicit: true, ..Self::default() }
    }

    /// Returns this with `value`, unless a serde was given.
    pub(super) fn or_value_serde(self, value: Option<Arc<dyn Serde<V>>>) -> Self {
        Self { value: self.value.or(value), ..self }
    }

    /// Stores values by `value` under a generated name.
    pub fn with(value: impl Serde<V>) -> Self {
        Self::explicit().value_serde(value)
    }

    /// Stores under `name`, which names the changelog topic and is the name to query.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..Self::explicit() }
    }

    /// Stores values by `value`.
    #[must_use]
    pub fn value_serde(self, value: impl Serde<V>) -> Self {
        Self { value: Some(Arc::new(value)), ..self }
    }

    /// Keeps the store in memory; a restart restores all of it from the changelog.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Self { persistent: false, ..self }
    }

    /// Keeps a changelog, which is created with these topic settings, such as `("max.message.bytes", "5000000")`.
    #[must_use]
    pub fn logging_enabled(self, configs: &[(&str, &str)]) -> Self {
        Self { logged: true, changelog_configs: topic_configs(configs), ..self }
    }

    /// Keeps no changelog: the store is lost with its machine, and when its task moves.
    #[must_use]
    pub fn logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }

    /// Says when this table's updates are forwarded, whatever the application's setting.
    #[must_use]
    pub fn emission(self, emission: Emission) -> Self {
        Self { emission: Some(emission), ..self }
    }

    /// Keeps windows for `retention` of stream time, at least their size and grace.
    #[must_use]
    pub fn retention(self, retention: Duration) -> Self {
        Self { retention_ms: Some(saturating_ms(retention)), ..self }
    }

    /// Keeps the values a key has had for `history` of stream time, so that joins find what was valid at a record's time,
    /// and late updates do not replace later ones (Java: `Stores.persistentVersionedKeyValueStore`).
    #[must_use]
    pub fn versioned(self, history: Duration) -> Self {
        Self { history_ms: Some(saturating_ms(history)), ..self }
    }
}

/// Copies topic settings.
pub(super) fn topic_configs(configs: &[(&str, &str)]) -> Properties {
    configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}
