//! The reasons for which an operator or a store drops a record.

use std::fmt::{self, Display};

/// Why a record was dropped.
#[derive(Debug, Clone)]
pub(crate) enum DropReason {
    /// The key is null, and the source's key type is not nullable.
    SourceWithoutKey,
    /// The value is null, and the source's value type is not nullable.
    SourceWithoutValue,
    NegativeTimestamp,
    NullKey,
    NullValue,
    NullForeignKey,
    /// Its window had closed; times are in milliseconds.
    Late {
        timestamp: i64,
        close_ms: i64,
    },
    /// A versioned table already has a later version.
    OutOfOrder,
    /// It is older than the history retention of a versioned table.
    BeyondHistory,
    NoBranch,
    Undecodable(String),
    Unprocessable(String),
    Unsendable(String),
}

impl Display for DropReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::SourceWithoutKey => {
                "the key is null; read keyless records with Consumed::keyless, or wrap the key serde in nullable"
            }
            Self::SourceWithoutValue => "the value is null; wrap the value serde in nullable to receive tombstones",
            Self::NegativeTimestamp => "the timestamp extractor returned a negative timestamp",
            Self::NullKey => "the key is null, and this operator needs a key",
            Self::NullValue => "the value is null, and this operator needs a value",
            Self::NullForeignKey => "the foreign key is null",
            Self::OutOfOrder => "a versioned table already has a later version of the key",
            Self::BeyondHistory => "it is older than the history retention of the versioned table",
            Self::NoBranch => "it matches no branch, and the split has no default branch",
            Self::Late { timestamp, close_ms } => {
                return write!(formatter, "it is late: its timestamp is {timestamp}, and windows have closed up to {close_ms}");
            }
            Self::Undecodable(error) => return write!(formatter, "it cannot be deserialized: {error}"),
            Self::Unprocessable(error) => return write!(formatter, "processing failed: {error}"),
            Self::Unsendable(error) => return write!(formatter, "it cannot be produced: {error}"),
        })
    }
}
