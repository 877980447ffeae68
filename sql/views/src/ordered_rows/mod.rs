//! The store of the rows of a view that runs in epochs, and its indexes. The format is durable.
//!
//! ```text
//! key                                               value
//! 0 | key of the row                                the row
//! 1 | index | indexed values | key of the row       none
//! 2 | index                                         none if the index is complete; else whether it is built or dropped, and a cursor
//! ```
//!
//! `index` is the number of its columns, followed by their positions. All parts have the ordered `encoding`. One store has
//! all of them, so a snapshot of it tells which indexes are complete, and they agree with its rows.
//!
//! `definition` has the indexes of a view, `writer` maintains the store, `seek` chooses the key ranges of a query, and
//! `reader` reads them.

mod definition;
mod reader;
mod seek;
mod writer;

use bytes::Bytes;
use tidemill_sql_core::value::Value;

pub use self::definition::ViewIndex;
pub(crate) use self::reader::OrderedReader;
pub use self::seek::seek_text;
pub(crate) use self::writer::{OrderedWriter, RowChange};
use crate::encoding;

const ROWS: u8 = 0;
const ENTRIES: u8 = 1;
const MARKERS: u8 = 2;
/// No encoding starts with this byte.
const AFTER_ALL: u8 = 0xFF;

fn row_key(key: &[Value]) -> Bytes {
    let mut bytes = vec![ROWS];
    encoding::write_all(key, &mut bytes);
    bytes.into()
}

/// Returns the first bytes of the entries of an index, or the key of its marker.
fn index_prefix(section: u8, columns: &[usize]) -> Vec<u8> {
    let mut bytes = vec![section];
    for number in std::iter::once(&columns.len()).chain(columns) {
        encoding::write_integer(*number as i128, &mut bytes);
    }
    bytes
}

/// Returns the lowest key after all that consist of `prefix` and encoded values.
fn after(prefix: &[u8]) -> Vec<u8> {
    [prefix, &[AFTER_ALL]].concat()
}
