//! The API of sources that capture tables.
//!
//! The last record of each key in the topic of a captured table must be the row's current value. The worker creates
//! such topics compacted, and reports those that lose records. A task and its worker repair a topic together:
//!
//! ```text
//! worker   marks the end offsets of the topic                 RepairStep::Mark, RepairEvent::Marked
//! task     sends every row again
//! worker   deletes the keys last written before the marks     RepairStep::Sweep, RepairEvent::Swept
//! ```
//!
//! The task stores the progress of a repair with its offsets.

use std::collections::HashSet;

use serde_json::Value as Json;

/// A source task whose topics hold tables. Topics have the names that the task gives its records, before transforms.
pub trait TableSource: Send {
    /// Returns whether the records of a topic are the changes of one table.
    fn is_table_topic(&self, topic: &str) -> bool;

    /// Returns the topics whose tables are captured or have yet to be removed from them, if the task knows all of them.
    fn captured_topics(&self) -> Option<HashSet<&str>> {
        None
    }

    /// Returns whether a table that has a key can also produce a record without one, such as a truncate event.
    fn has_keyless_events(&self) -> bool;

    /// Returns whether the task repairs a [damaged](RepairEvent::Damaged) topic without a request.
    fn repairs_damage(&self) -> bool {
        false
    }

    /// Returns the steps that the task waits for. Called after the records of each poll are sent.
    fn repair_steps(&self) -> Vec<RepairStep>;

    /// Tells the task of a finished step, or of a reason for a repair.
    fn notify(&mut self, event: RepairEvent);

    /// Returns whether the offsets of the last poll should be committed without waiting for the flush interval.
    fn wants_commit(&mut self) -> bool;

    /// Returns whether the task reports its [boundaries](Self::boundary), which the worker then publishes as cuts.
    fn has_boundaries(&self) -> bool {
        false
    }

    /// Returns the committed state of the database that the records so far amount to, if they amount to one. A state must not
    /// be older than a record that an earlier run of the task may have sent.
    fn boundary(&self) -> Option<SourceBoundary> {
        None
    }
}

/// A point between two transactions of a database.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SourceBoundary {
    /// The position in the database's log, such as an LSN.
    pub position: u64,
    /// The latest time at which the state is known to have been current, in epoch milliseconds.
    pub time_ms: i64,
    /// The topics that do not hold the state of their tables, for example during a repair.
    pub unsettled_topics: Vec<String>,
}

impl SourceBoundary {
    /// Describes a boundary at which all topics are settled.
    #[must_use]
    pub fn new(position: u64, time_ms: i64) -> Self {
        Self { position, time_ms, unsettled_topics: Vec::new() }
    }
}

/// The header of a keyless change. Its values ascend in the order of the changes, so that the worker can drop those
/// that a source repeats after a crash.
pub const CHANGE_POSITION_HEADER: &str = "tidemill.position";

/// The header of the records that empty the topic of a dropped or renamed table. Its value is empty.
pub const DROPPED_TABLE_HEADER: &str = "tidemill.dropped";

/// The header of a truncate event after which each key of the table gets a delete event. Its value is empty.
pub const DELETES_FOLLOW_HEADER: &str = "tidemill.deletes.follow";

/// The header of a truncate event that concerns only the rows from before the table had a key. Its value is empty.
pub const KEY_GAINED_HEADER: &str = "tidemill.key.gained";

/// The schema parameter that names the exact type of a column in its database. A source that sets it sends all rows
/// again whenever their records become wrong.
pub const TYPE_PARAMETER: &str = "tidemill.type";

/// The schema parameter that names the enum type of a column, or of its elements.
pub const ENUM_PARAMETER: &str = "tidemill.enum";

/// The schema parameter with the labels of that enum as a JSON array. It is set only if a label has a comma, which makes
/// Debezium's `allowed` ambiguous.
pub const ENUM_LABELS_PARAMETER: &str = "tidemill.enum.labels";

/// The schema parameter that names the composite type of a column, or of its elements.
pub const COMPOSITE_PARAMETER: &str = "tidemill.composite";

/// The schema parameter with the number of a column in its table, which stays when the column is renamed.
pub const COLUMN_NUMBER_PARAMETER: &str = "tidemill.column";

/// The schema parameter with the unique indexes that begin with a column and held at the change, other than the primary
/// key. Each is a list of column numbers, as in `2,2 5` for two indexes. Where that does not describe an index, such as a
/// partial one, the entry is `#` and a hash of its definition.
pub const UNIQUE_PARAMETER: &str = "tidemill.unique";

/// The schema parameter of a generated column: a hash of its expression, which stays when a column is renamed.
pub const GENERATED_PARAMETER: &str = "tidemill.generated";

/// The schema parameter of a column that is text in some records only, because its usual schema cannot represent
/// one of their values, such as `NaN` in a decimal.
pub const AS_TEXT_PARAMETER: &str = "tidemill.as.text";

/// The topic of a captured table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TableTopic {
    /// The topic name.
    pub name: String,
    /// Whether every record has a key, so that the topic can be compacted.
    pub has_keys: bool,
    /// The name of the table, for messages.
    pub table: String,
    /// The fields of the `source` block that tell its change events from those of other tables, with their values.
    pub origin: Vec<(String, String)>,
    /// How the source writes the removal of a row.
    pub deletes: DeleteRecords,
    /// Whether the table no longer exists under its name.
    pub is_dropped: bool,
    /// Whether the source has found that the table changed without events, so that readers may have stale rows.
    pub has_drifted: bool,
}

impl TableTopic {
    /// Describes a topic.
    #[must_use]
    pub fn new(name: String, has_keys: bool) -> Self {
        Self { name, has_keys, ..Self::default() }
    }
}

/// The records for a deleted row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum DeleteRecords {
    /// A delete event, followed by a tombstone.
    #[default]
    EventAndTombstone,
    /// A delete event.
    Event,
    /// None: the topic keeps the row.
    None,
}

/// A step of a repair that the worker performs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RepairStep {
    /// Notes the end offsets of a topic, after all records so far.
    Mark {
        /// The topic.
        topic: String,
    },
    /// Deletes the keys of a table whose last record precedes the marks.
    Sweep {
        /// The table.
        table: TableTopic,
        /// The value of [`RepairEvent::Marked`].
        marks: Json,
    },
}

/// A message from the worker to a task that captures tables.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RepairEvent {
    /// The worker performs repair steps. Without this event, the topics do not hold tables.
    Enabled,
    /// A topic was marked.
    Marked {
        /// The topic.
        topic: String,
        /// The marks, for the task to store.
        marks: Json,
        /// Whether the topic has never had a record.
        is_empty: bool,
    },
    /// A topic was swept.
    Swept {
        /// The topic.
        topic: String,
        /// The marks of the step.
        marks: Json,
        /// Whether the repair must run again, because a delete may have hit a row that exists under another
        /// encoding of its key.
        must_repeat: bool,
    },
    /// A topic differs from its table for a reason that only the worker sees. It repeats until the topic is swept.
    Damaged {
        /// The topic.
        topic: String,
        /// The cause, as a clause.
        cause: String,
    },
    /// A user asks for the repair of these topics, and of all that the task reports. The event may repeat.
    Requested {
        /// Increases with each request.
        id: i64,
        /// The topics.
        topics: Vec<String>,
    },
    /// A comparison waits for the task's current offsets.
    OffsetsWanted,
}
