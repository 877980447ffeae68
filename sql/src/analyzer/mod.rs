//! Finds out what a statement means: the only reader of the catalog. Errors have the words of ksqlDB.
//!
//! ```text
//! query         all of a query: what is read, what SELECT makes of it, what is written
//! input         everything before SELECT           sink         what is written
//! sources       what the names of a query mean     joins        how its sources come together
//! clauses       WHERE and the like                 projection   what SELECT makes of rows
//! aggregation   GROUP BY and what belongs to it    rekey        keys of PARTITION BY, joins and groups
//! properties    WITH (..)                          definition   CREATE STREAM and CREATE TABLE with columns
//! transient     queries whose rows go to whoever asks
//! upgrade       what ALTER and CREATE OR REPLACE may change
//! admission     checks of new statements that stored ones skip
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
mod transient;
mod upgrade;

pub(crate) use admission::{admit_expression, admit_query, admit_statement, windows_per_record};
pub(crate) use aggregation::has_aggregate;
pub(crate) use clauses::has_table_function;
pub(crate) use definition::define;
pub(crate) use properties::{PROPERTIES, PROPERTIES_OF_DEFINITIONS};
pub(crate) use query::{Defaults, PersistentQuery, REBUILD, Target, persistent_query};
pub(crate) use transient::{KeyPart, SelectedColumn, TransientQuery, kept_source, transient_query};
pub(crate) use upgrade::{altered, check_query_upgrade, check_source_upgrade};
