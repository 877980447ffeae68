//! The API through which the worker keeps a sink's positions consistent with its topics and targets.
//!
//! An offset means that a target has the earlier records of a log. It is void once either of them is replaced.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::sync::Arc;

use crate::Record;
use crate::connector::{BoxFuture, ConnectorError};
use crate::record::TopicPartition;

/// What a sink makes of the records of a topic, and thus what a lost record costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum TargetKind {
    /// Each record is appended. A second delivery may duplicate it.
    Stream,
    /// A record replaces the row of its key, and rows are never deleted.
    Rows,
    /// As `Rows`, and deletes are applied, so that the target should equal the topic's table.
    Table,
}

/// The table or index of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum TargetName {
    /// The name depends on a record, and none has been written yet.
    Unknown,
    /// All records go to this target.
    One(String),
    /// The records go to several targets.
    Several,
}

/// The log from which a topic's records will come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicBinding {
    /// The topic id, if the cluster has topic ids.
    pub topic_id: Option<String>,
    /// When the worker last began to deliver the topic again from its start, in epoch milliseconds; empty before the
    /// first time. The records of a new epoch replace those of earlier ones, whatever their offsets.
    pub epoch: String,
    /// Whether transforms may give the records another topic.
    pub is_routed: bool,
    /// The number of partitions.
    pub partitions: usize,
    /// The table or index that has received the topic's records in this epoch, if that is a single one.
    pub earlier_target: Option<String>,
    /// Whether the sink is past the start of a partition in this epoch, so that some records will not arrive again.
    pub is_past_start: bool,
    /// Whether the sink has consumed a record in this epoch, even one that has expired since.
    pub has_consumed: bool,
    /// Whether the configuration declares other writers, so that the task must not empty or recreate the target.
    pub has_other_writers: bool,
}

/// A warning about records whose result depends on an order between partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum OrderWarning {
    /// The warning applies immediately.
    Now(String),
    /// The warning applies once the sink has read a record of another partition, earlier or later.
    WithOtherPartitions(String),
}

/// The tables or indexes of a sink task. The worker flushes the task before it calls an asynchronous method for a
/// target that the task has written to.
pub trait SinkTarget: Send {
    /// Returns how the records of a consumed topic are written.
    fn kind(&self, topic: &str) -> TargetKind;

    /// Called before the first record of a topic, and again when its epoch changes.
    fn bind(&mut self, topic: &Arc<str>, binding: TopicBinding);

    /// Returns the configuration keys that decide which rows a record changes, and how. If one of them or a transform
    /// changes, the worker delivers the topics of keyed targets again, or reports those targets.
    fn row_keys(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the configured address of the target system, without credentials. Rows that the worker finds at a new
    /// address may be those of another writer, so it deletes them only on request.
    fn address(&self) -> Option<String> {
        None
    }

    /// Returns the id of the target system, if the [ids of targets](Self::identify) are unique only within one system.
    fn system_id(&self) -> Option<String> {
        None
    }

    /// Returns whether the task wants [`preview`](Self::preview) to be called.
    fn wants_previews(&self) -> bool {
        false
    }

    /// Shows the newest row of a topic before the task gets its first record. An existing target may already have the
    /// columns of that row instead of those of the first.
    fn preview(&mut self, _newest: &Record) {}

    /// Returns whether [`preview`](Self::preview) must be called again before the task gets these records of a topic.
    fn needs_new_preview(&self, _topic: &str, _records: &[Record]) -> bool {
        false
    }

    /// Returns a warning about some records of a topic that the task is about to get. The worker reports it until the
    /// topic's [epoch](TopicBinding::epoch) ends.
    fn order_warning(&self, _topic: &str, _records: &[Record]) -> Option<OrderWarning> {
        None
    }

    /// Called after a flush with the offset of the next record of a partition, and the end offset that it had after the
    /// flush. Returns why the target lacks an earlier record, which the worker reports until the topic's
    /// [epoch](TopicBinding::epoch) ends.
    fn note_progress(&mut self, _partition: &TopicPartition, _position: i64, _end: i64) -> Option<String> {
        None
    }

    /// Returns, by partition, the offset of the first record that a flush has left unwritten until
    /// [`note_progress`](Self::note_progress) is called. The worker commits that offset, and flushes again.
    fn unwritten_offsets(&self) -> BTreeMap<TopicPartition, i64> {
        BTreeMap::new()
    }

    /// Returns the target of a consumed topic.
    fn name(&self, topic: &str) -> TargetName;

    /// Returns the name of the target that a record will go to, which need not exist; `None` if it is unknown.
    fn locate<'a>(
        &'a mut self,
        _record: &'a Record,
    ) -> BoxFuture<'a, Result<Option<String>, ConnectorError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Returns whether a record deletes all rows of its target, or is of a topic whose second delivery does.
    fn may_empty_target(&self, _record: &Record) -> bool {
        false
    }

    /// Returns whether the task has written to the target of a topic in its current epoch.
    fn has_written(&self, topic: &str) -> bool;

    /// Returns, by name, an id that changes when a target is dropped and created again. A target that does not
    /// exist is omitted. The id is `None` if it cannot be determined.
    fn identify<'a>(
        &'a mut self,
        names: &'a [String],
    ) -> BoxFuture<'a, Result<BTreeMap<String, Option<String>>, ConnectorError>>;

    /// Returns whether an existing target has no rows; `None` if the task may not read it.
    fn is_empty<'a>(&'a mut self, name: &'a str) -> BoxFuture<'a, Result<Option<bool>, ConnectorError>>;

    /// Returns whether appended records can be written twice without duplicating their rows.
    fn is_idempotent(&self) -> bool {
        false
    }

    /// Returns whether the sink stores its offsets in the target system, in the transactions of their records.
    fn stores_offsets(&self) -> bool {
        false
    }

    /// Returns whether the task supports [`begin_group`](Self::begin_group), and is configured to use it.
    fn can_group(&self) -> bool {
        false
    }

    /// Makes the records until the next flush visible together. If the task stops before that flush, it discards them. The
    /// worker thus makes the commits of a sink match the transactions of its source.
    fn begin_group(&mut self) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns whether the last call of [`store_offset`](Self::store_offset) that the target system knows of was made
    /// before the [epoch](TopicBinding::epoch) that began at `epoch_ms`.
    fn has_earlier_epoch<'a>(
        &'a mut self,
        _partition: &'a TopicPartition,
        _epoch_ms: i64,
    ) -> BoxFuture<'a, Result<bool, ConnectorError>> {
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Replaces the offset that the sink stores in the target system for an assigned partition.
    fn store_offset<'a>(
        &'a mut self,
        _partition: &'a TopicPartition,
        _offset: i64,
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// The cause of an error, with the topic that it concerns.
#[derive(Debug)]
struct TopicFailure {
    topic: Arc<str>,
    cause: Box<dyn Error + Send + Sync>,
}

impl fmt::Display for TopicFailure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(formatter)
    }
}

impl Error for TopicFailure {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.cause.source()
    }
}

impl ConnectorError {
    /// Attributes a permanent error to the target of a consumed topic. The worker stops that topic, and continues
    /// with the others.
    #[must_use]
    pub fn of_topic(self, topic: &Arc<str>) -> Self {
        match self {
            Self::Failed { action, source } if !source.is::<TopicFailure>() => {
                Self::failed(action, TopicFailure { topic: Arc::clone(topic), cause: source })
            }
            other => other,
        }
    }

    /// Returns the topic that [`of_topic`](Self::of_topic) has named.
    #[must_use]
    pub fn topic(&self) -> Option<&Arc<str>> {
        let Self::Failed { source, .. } = self else { return None };
        source.downcast_ref::<TopicFailure>().map(|failure| &failure.topic)
    }
}
