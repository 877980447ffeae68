//! The reasons why a file or one of its rows is not loaded. The messages name the options of `tidemill load`.

use std::fmt;
use std::io;

use serde::{Deserialize, Serialize};

use crate::copy::CopyError;

/// The longest part of a value that a message repeats, in characters.
const MAX_QUOTED_CHARS: usize = 100;

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("cannot read it: {0}")]
    Input(#[source] io::Error),
    #[error("it is {0}; export or unpack it to CSV, TSV or JSON Lines")]
    OtherFormat(&'static str),
    #[error("the encoding {0:?} is unknown; use a name such as utf-8, windows-1252 or shift_jis")]
    UnknownEncoding(String),
    #[error("it is empty")]
    Empty,
    #[error("line {line}: {cause}")]
    Malformed { line: u64, cause: CopyError },
    #[error(
        "line {line} is not a whole JSON object; write one object on each line, for example with `jq -c '.[]'` or `jq -c .`"
    )]
    NotJsonLines { line: u64 },
    #[error(
        "line {line} has {found} fields, but most lines have {expected}; name the header with --skip-lines, or the separator with --delimiter"
    )]
    UnclearStart { line: u64, found: usize, expected: usize },
    #[error("it has more than {0} columns")]
    TooManyColumns(usize),
    #[error("{0}: the day cannot be told from the month; add --date-order dmy or --date-order mdy")]
    AmbiguousDate(Place),
    #[error(
        "{0}: the comma can separate decimals or thousands; add --decimal-mark comma or --decimal-mark point"
    )]
    AmbiguousNumber(Place),
    #[error("{0}: a timestamp without time zone would lose the offset; use the type timestamptz")]
    LostOffset(Place),
    #[error("it has no column {name}; its columns are {known}")]
    UnknownColumn { name: String, known: String },
    #[error("its column {name} is not among those of the target: {known}")]
    ExtraColumn { name: String, known: String },
}

/// A value in a file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    pub line: u64,
    /// Absent if the whole row is meant.
    pub column: Option<String>,
    /// The start of the value. Absent for NULL.
    pub value: Option<String>,
}

impl Place {
    #[must_use]
    pub fn new(line: u64, column: Option<&str>, value: Option<&[u8]>) -> Self {
        let start = |value: &[u8]| String::from_utf8_lossy(value).chars().take(MAX_QUOTED_CHARS).collect();
        Self { line, column: column.map(str::to_owned), value: value.map(start) }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}", self.line)?;
        self.column.iter().try_for_each(|column| write!(formatter, ", column {column}"))?;
        self.value.iter().try_for_each(|value| write!(formatter, ", value {value:?}"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedRow {
    #[serde(flatten)]
    pub place: Place,
    pub reason: String,
}
