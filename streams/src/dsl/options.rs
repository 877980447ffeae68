//! The option types of DSL operators (`Consumed`, `Produced`, `Materialized` and others): serdes, stores and
//! names.

use std::any::{Any, TypeId};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::Properties;

use crate::operator::TimestampExtractor;
use crate::record::{Data, Record};
use crate::serde::{NoKey, Serde};
use crate::state::Emission;
use crate::topology::SourceChangelog;
use crate::windows::saturating_ms;

/// Options for reading a topic.
pub struct Consumed<K, V> {
    pub(super) key: Arc<dyn Serde<K>>,
    pub(super) value: Arc<dyn Serde<V>>,
    pub(super) extractor: Option<TimestampExtractor<K, V>>,
    pub(super) decoder_types: DecoderTypes,
    pub(super) name: Option<String>,
}

/// The Rust types of the serdes and of the timestamp extractor, whose values cannot be compared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct DecoderTypes {
    key: TypeId,
    value: TypeId,
    extractor: Option<TypeId>,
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
    /// Uses these serdes, and the record timestamps as event time.
    ///
    /// A record with a null key or value is dropped with a warning, unless that serde is [`nullable`](crate::serde::nullable).
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        let decoder_types = DecoderTypes { key: key.type_id(), value: value.type_id(), extractor: None };
        Self { key: Arc::new(key), value: Arc::new(value), extractor: None, decoder_types, name: None }
    }

    /// Uses the result of `extractor` as event time, in milliseconds since the Unix epoch.
    ///
    /// The extractor receives the record, with its Kafka timestamp, and the partition time: the greatest
    /// event time of the partition so far, or -1. A negative result drops the record.
    #[must_use]
    pub fn timestamp_extractor<F>(self, extractor: F) -> Self
    where
        F: Fn(&Record<K, V>, i64) -> i64 + Send + Sync + 'static,
    {
        let decoder_types = DecoderTypes { extractor: Some(TypeId::of::<F>()), ..self.decoder_types };
        Self { extractor: Some(Arc::new(extractor)), decoder_types, ..self }
    }

    /// Names the source node. For a table, this names the table node, and the source is `<name>-source`.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }
}

/// Chooses the partition of a record, given key, value and the number of partitions.
pub(super) type Partitioner<K, V> = Arc<dyn Fn(&K, &V, i32) -> i32 + Send + Sync>;

/// Options for writing a topic.
pub struct Produced<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) partitioner: Option<Partitioner<K, V>>,
    pub(super) name: Option<String>,
}

impl<K: Data, V: Data> Produced<K, V> {
    /// Uses these serdes.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Some(Arc::new(key)), value: Some(Arc::new(value)), ..Self::inherited() }
    }

    /// Uses the serdes that the stream inherited from its source, grouping or store.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, partitioner: None, name: None }
    }

    /// Sets a custom partitioner, which receives the key, the value and the partition count.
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

/// Options for grouping a stream or table: the serdes of the repartition topic, if any, and of the
/// aggregation's store.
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

    /// Uses the stream's current serdes.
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

/// Options for repartitioning a stream.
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

    /// Uses the stream's current serdes.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, name: None, partitions: None }
    }

    /// Names the repartition topic: `<application.id>-<name>-repartition`.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Sets the partition count. The default is that of the upstream source topics.
    #[must_use]
    pub fn partitions(self, partitions: i32) -> Self {
        Self { partitions: Some(partitions), ..self }
    }
}

/// Options for a stream-table join.
pub struct Joined<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) name: Option<String>,
    pub(super) grace_ms: Option<i64>,
}

impl<K: Data, V: Data> Joined<K, V> {
    /// Uses these serdes if the stream must be repartitioned or buffered.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>) -> Self {
        Self { key: Some(Arc::new(key)), value: Some(Arc::new(value)), ..Self::inherited() }
    }

    /// Uses the stream's current serdes.
    #[must_use]
    pub fn inherited() -> Self {
        Self { key: None, value: None, name: None, grace_ms: None }
    }

    /// Names the join node and the repartition topic, if any.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Buffers stream records for `grace` of stream time, so that out-of-order table updates can arrive
    /// first. The table must be versioned.
    #[must_use]
    pub fn grace(self, grace: Duration) -> Self {
        Self { grace_ms: Some(saturating_ms(grace)), ..self }
    }
}

/// Options for a stream-stream join.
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
    /// Uses these serdes for the keys, this stream's values and the other stream's values.
    pub fn with(key: impl Serde<K>, value: impl Serde<V>, other_value: impl Serde<V2>) -> Self {
        Self {
            key: Some(Arc::new(key)),
            value: Some(Arc::new(value)),
            other_value: Some(Arc::new(other_value)),
            ..Self::inherited()
        }
    }

    /// Uses the streams' current serdes.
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

    /// Sets the name prefix of the join's nodes and repartition topics.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Sets the name prefix of the join's stores and changelogs.
    #[must_use]
    pub fn store_name(self, name: &str) -> Self {
        Self { store_name: Some(name.to_owned()), ..self }
    }

    /// Keeps the stores in memory; every restart fully restores them from their changelogs.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Self { persistent: false, ..self }
    }

    /// Enables the changelogs and creates them with these topic settings, such as `("max.message.bytes",
    /// "5000000")`.
    #[must_use]
    pub fn logging_enabled(self, configs: &[(&str, &str)]) -> Self {
        Self { logged: true, changelog_configs: topic_configs(configs), ..self }
    }

    /// Disables the changelogs, so buffered records are lost when the task moves.
    #[must_use]
    pub fn logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }
}

/// Options for materializing a table in a state store.
pub struct Materialized<V> {
    pub(super) name: Option<String>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) persistent: bool,
    pub(super) logged: bool,
    pub(super) changelog_configs: Properties,
    pub(super) emission: Option<Emission>,
    pub(super) retention_ms: Option<i64>,
    pub(super) history_ms: Option<i64>,
    /// The source topic that replaces the changelog, if any.
    pub(super) source: Option<SourceChangelog>,
    /// Whether the user set any option, which affects Kafka Streams' numbering of generated names.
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

    /// Uses `value` as the value serde unless one is already set.
    pub(super) fn or_value_serde(self, value: Option<Arc<dyn Serde<V>>>) -> Self {
        Self { value: self.value.or(value), ..self }
    }

    /// Uses this value serde and a generated store name.
    pub fn with(value: impl Serde<V>) -> Self {
        Self::explicit().value_serde(value)
    }

    /// Names the store. The name is used for interactive queries and in the name of the changelog topic.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..Self::explicit() }
    }

    /// Sets the value serde.
    #[must_use]
    pub fn value_serde(self, value: impl Serde<V>) -> Self {
        Self { value: Some(Arc::new(value)), ..self }
    }

    /// Keeps the store in memory; every restart fully restores it from the changelog.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Self { persistent: false, ..self }
    }

    /// Enables the changelog and creates it with these topic settings, such as `("max.message.bytes",
    /// "5000000")`.
    #[must_use]
    pub fn logging_enabled(self, configs: &[(&str, &str)]) -> Self {
        Self { logged: true, changelog_configs: topic_configs(configs), ..self }
    }

    /// Disables the changelog, so the state is lost if the local disk is lost or the task moves.
    #[must_use]
    pub fn logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }

    /// Sets when this table forwards its updates, overriding the application's setting.
    #[must_use]
    pub fn emission(self, emission: Emission) -> Self {
        Self { emission: Some(emission), ..self }
    }

    /// Retains windows for `retention` of stream time, but at least for their size plus the grace period.
    #[must_use]
    pub fn retention(self, retention: Duration) -> Self {
        Self { retention_ms: Some(saturating_ms(retention)), ..self }
    }

    /// Uses a versioned store with a history retention of `history` in stream time (Java:
    /// `Stores.persistentVersionedKeyValueStore`). Joins then see the value that was valid at a record's
    /// timestamp, and out-of-order updates do not overwrite newer ones.
    #[must_use]
    pub fn versioned(self, history: Duration) -> Self {
        Self { history_ms: Some(saturating_ms(history)), ..self }
    }
}

/// Copies topic settings.
pub(super) fn topic_configs(configs: &[(&str, &str)]) -> Properties {
    configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}
