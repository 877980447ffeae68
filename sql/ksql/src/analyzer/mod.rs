//! Semantic analysis: resolves statements against the catalog and builds logical plans. Error messages follow
//! ksqlDB's.
//!
//! ```text
//! query           persistent queries                  transient    pull and push queries
//! input           the steps before the projection     sources      name resolution
//! joins           the join tree                       projection   SELECT
//! join_condition  ON                                  aliases      generated column names
//! clauses         filters and table functions         aggregation  GROUP BY and HAVING
//! rekey           key changes                         sink         the output stream or table
//! properties      WITH (..)                           definition   CREATE with a column list
//! upgrade         the changes that ALTER and CREATE OR REPLACE may make
//! admission       checks of new statements that stored ones skip
//! ```

mod admission;
mod aggregation;
mod aliases;
mod clauses;
mod definition;
mod input;
mod join_condition;
mod joins;
mod projection;
mod properties;
mod query;
mod rekey;
mod sink;
mod sources;
#[cfg(test)]
pub(crate) mod testing;
mod transient;
mod upgrade;

pub(crate) use admission::windows_per_record;
pub use admission::{admit_expression, admit_query, admit_sources, admit_statement};
pub use aggregation::has_aggregate;
pub use clauses::has_table_function;
pub use definition::{declared_formats, define};
pub use properties::{PROPERTIES, PROPERTIES_OF_DEFINITIONS, With, check_formats};
pub use query::{Defaults, PersistentQuery, REBUILD, SinkTarget, persistent_query};
pub(crate) use transient::KeyPart;
pub use transient::{SelectedColumn, TransientQuery, materialized_source, transient_query};
pub use upgrade::{altered, check_query_upgrade, check_source_upgrade};
