//! The text, CSV and binary formats of Postgres's `COPY`, without I/O of their own. `tidemill load` and the CSV output of the
//! command line use them too.
//!
//! `options` has the settings of a format, `reader` splits its input into fields, and `writer` joins fields to a row.

mod options;
mod reader;
mod writer;

pub use options::{CopyFormat, CopyOptions, Header};
pub use reader::{CopyError, Fields, RowReader};
pub(crate) use writer::write_text;
pub use writer::{BINARY_TRAILER, write_row};

/// The start of the binary format. Its flags and the length of an extension follow.
pub const BINARY_SIGNATURE: &[u8] = b"PGCOPY\n\xff\r\n\0";
/// The texts that programs write for a missing value. `tidemill load` takes the first two for NULL in every column.
pub const NULL_MARKERS: [&str; 11] =
    ["\\N", "NULL", "null", "NA", "N/A", "n/a", "#N/A", "None", "-", "?", "<NA>"];

pub(crate) fn is_null_marker(text: &[u8]) -> bool {
    NULL_MARKERS.iter().any(|marker| marker.as_bytes() == text)
}
