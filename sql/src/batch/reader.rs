//! What a server offers to queries in full SQL.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use tidemill_client::{OffsetSpec, TopicPartition};
use tokio::sync::mpsc;

use crate::engine::{AnswerRow, QueryError};

/// An offset of each partition.
pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;
/// The offsets of each partition that are read.
pub(crate) type Ranges = BTreeMap<TopicPartition, Range<i64>>;

/// Reads streams and tables, each by a pull query without `LIMIT`. All methods block, and are called where that is allowed.
pub(crate) trait SourceReader: fmt::Debug + Send + Sync {
    /// Returns the latest rows of a table, those of other servers too.
    ///
    /// # Errors
    /// Why there are none, for the user.
    fn table_rows(&self, query: &str) -> Result<mpsc::Receiver<AnswerRow>, QueryError>;

    /// Returns the rows of a stream that lie in these ranges. Partitions without a range are not read.
    ///
    /// # Errors
    /// As [`table_rows`](Self::table_rows).
    fn stream_rows(&self, query: &str, ranges: Ranges) -> Result<mpsc::Receiver<AnswerRow>, QueryError>;

    /// Returns where the partitions of a topic end now.
    ///
    /// # Errors
    /// As [`table_rows`](Self::table_rows).
    fn ends(&self, topic: &str) -> Result<Offsets, QueryError>;

    /// Returns the first record of each of these partitions; those that have no such record are left out.
    ///
    /// # Errors
    /// As [`table_rows`](Self::table_rows).
    fn starts(&self, ends: &Offsets, first: OffsetSpec) -> Result<Offsets, QueryError>;
}
