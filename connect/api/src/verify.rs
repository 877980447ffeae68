//! The API through which the worker compares topics with the tables of a source, or with the targets of a sink.
//!
//! A reader has connections of its own, and runs beside the connector's tasks.

use crate::{BoxFuture, ConnectorError, Record, StoredOffsets, TableTopic, TargetKind};

/// Reads the current rows of a source's tables.
pub trait TableReader: Send {
    /// Returns the captured tables.
    fn tables(&mut self) -> BoxFuture<'_, Result<Vec<TableTopic>, ConnectorError>>;

    /// Starts to read one committed state of a table.
    fn open<'a>(&'a mut self, table: &'a TableTopic) -> BoxFuture<'a, Result<(), ConnectorError>>;

    /// Returns the records that a snapshot would write for the next rows; none at the end.
    fn rows(&mut self) -> BoxFuture<'_, Result<Vec<Record>, ConnectorError>>;

    /// Returns whether the source has written every change that the open state includes.
    fn is_streamed(&self, offsets: &dyn StoredOffsets) -> bool;

    /// Returns whether the source has finished the repairs of a request.
    fn is_repaired(&self, offsets: &dyn StoredOffsets, request: i64) -> bool;
}

/// Reads the tables or indexes of a sink.
pub trait TargetReader: Send {
    /// Selects the target of a record, which is the newest row of its topic. Its fields are the ones to compare.
    ///
    /// A topic without rows has a tombstone instead. If that names no target, it is `last_target`, which the sink has
    /// last written the topic to.
    fn open<'a>(
        &'a mut self,
        newest: &'a Record,
        last_target: Option<&'a str>,
    ) -> BoxFuture<'a, Result<OpenTarget, ConnectorError>>;

    /// Returns what some records do to the rows of the target, in order.
    fn changes<'a>(
        &'a mut self,
        records: &'a [Record],
    ) -> BoxFuture<'a, Result<Vec<RowChange>, ConnectorError>>;

    /// Returns the next rows of the target; none at the end.
    fn rows(&mut self) -> BoxFuture<'_, Result<Vec<TargetRow>, ConnectorError>>;

    /// Deletes rows, except those that were written since [`rows`](Self::rows) returned them.
    fn delete<'a>(&'a mut self, rows: &'a [TargetRow]) -> BoxFuture<'a, Result<(), ConnectorError>>;
}

/// The target of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenTarget {
    /// The name of the table or index.
    pub name: String,
    /// How records are written to it.
    pub kind: TargetKind,
    /// Whether it exists.
    pub exists: bool,
}

impl OpenTarget {
    /// Describes a target.
    #[must_use]
    pub fn new(name: String, kind: TargetKind, exists: bool) -> Self {
        Self { name, kind, exists }
    }
}

/// The effect of a record on a table. A digest is a hash of a row's values.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RowChange {
    /// Replaces the row of a key.
    Put {
        /// The key, as text for the user.
        key: String,
        /// `None` if the record does not have the whole row.
        digest: Option<u64>,
    },
    /// Deletes the row of a key.
    Delete(String),
    /// Adds one copy of a row to a table without a key. The text identifies all values of the row.
    Add(String),
    /// Removes one such copy.
    Remove(String),
    /// Deletes all rows.
    Clear,
}

/// A row of a target.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TargetRow {
    /// The key as in [`RowChange`].
    pub key: String,
    /// The digest of its values.
    pub digest: u64,
    /// Identifies the stored version of the row, for [`TargetReader::delete`].
    pub version: String,
}

impl TargetRow {
    /// Describes a row.
    #[must_use]
    pub fn new(key: String, digest: u64, version: String) -> Self {
        Self { key, digest, version }
    }
}
