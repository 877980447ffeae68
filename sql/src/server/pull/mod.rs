//! Pull queries over tables: `table_rows` reads the current rows, and `routing` finds the servers that hold them. For views,
//! `epochs` chooses the state to read, and `alignment` one that several views have in common. `inherited` passes on the
//! problems of a table's query.

mod alignment;
pub(super) mod epochs;
mod inherited;
pub(super) mod routing;
pub(super) mod table_rows;
