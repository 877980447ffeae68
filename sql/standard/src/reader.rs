//! The interface through which batch queries read a server's streams and tables.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use tidemill_client::{OffsetSpec, TopicPartition};
use tidemill_sql_ksql::ast::Query;
use tidemill_sql_ksql::engine::{AnswerRow, QueryError};
use tokio::sync::mpsc;

use crate::row_seek::RowSeek;

/// An offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, i64>;
/// The offset range to read from each partition.
pub type Ranges = BTreeMap<TopicPartition, Range<i64>>;

/// Reads streams and tables through pull queries. All methods block, so they are called on the blocking pool.
pub trait SourceReader: fmt::Debug + Send + Sync {
    /// Returns the current rows of a table, from all servers. It may omit those that `seek` excludes.
    ///
    /// # Errors
    /// [`QueryError`] if the source cannot be read.
    fn table_rows(&self, query: &Query, seek: &RowSeek) -> Result<mpsc::Receiver<AnswerRow>, QueryError>;

    /// Returns the columns by which a view in epochs can seek: the first of its key and of each index. It does not block.
    fn leading_columns(&self, source: &str) -> Vec<Arc<str>>;

    /// Adds a warning to the result of the query. It does not block.
    fn warn(&self, warning: &str);

    /// Returns the rows of a stream in these offset ranges. Partitions without a range are not read.
    ///
    /// # Errors
    /// As [`table_rows`](Self::table_rows).
    fn stream_rows(&self, query: &Query, ranges: Ranges) -> Result<mpsc::Receiver<AnswerRow>, QueryError>;

    /// Returns the current end offsets of a topic.
    ///
    /// # Errors
    /// As [`table_rows`](Self::table_rows).
    fn ends(&self, topic: &str) -> Result<Offsets, QueryError>;

    /// Returns the offset for `first` in each partition of `ends`. Partitions without such a record are
    /// omitted.
    ///
    /// # Errors
    /// As [`table_rows`](Self::table_rows).
    fn starts(&self, ends: &Offsets, first: OffsetSpec) -> Result<Offsets, QueryError>;
}
