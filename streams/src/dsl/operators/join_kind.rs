//! The kinds of stream-table and foreign-key joins, in which a left record looks up one right row.

/// Whether a left record without a match has a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JoinKind {
    Inner,
    Left,
}
