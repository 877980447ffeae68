//! Pull queries over tables: `table_rows` reads the current rows, and `routing` finds the servers that hold them.

pub(super) mod epochs;
pub(super) mod routing;
pub(super) mod table_rows;
