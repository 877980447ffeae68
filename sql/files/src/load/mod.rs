//! Reads a CSV, TSV or JSON Lines file twice: first to infer its columns from all rows, and then to convert the rows. Memory
//! does not depend on the number of rows.
//!
//! * `input` decompresses and decodes the bytes.
//! * `layout` finds the delimiter and the header in the first lines, and `names` turns the header into column names.
//! * `records` reads the rows of either kind of file.
//! * `readings` lists the types as which one value can be read, and `survey` intersects them for each column.
//! * `plan` decides the types from the survey and the `options`. What is ambiguous is an `error`.
//! * `converter` writes the rows in the text format of `COPY`.

mod converter;
mod error;
mod input;
mod layout;
mod names;
mod options;
mod plan;
mod readings;
mod records;
mod survey;
#[cfg(test)]
mod tests;

pub use converter::Converter;
pub use error::{LoadError, Place, RejectedRow};
pub use input::Opener;
pub use names::{catalog_name, identifier, normalized};
pub use options::{DateOrder, DecimalMark, LoadOptions};
pub use plan::{LoadPlan, PlannedColumn, TargetColumn};
pub use survey::Survey;
