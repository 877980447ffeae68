//! Builds DataFusion's logical plan of a query in the `postgres` dialect (docs/decisions/0034-postgres-dialect.md).
//!
//! Names and types are resolved by Postgres's rules. Each operator, function and cast becomes a call from the allow list in
//! `tidemill-sql-postgres`, and DataFusion only compares, groups and sorts values whose stored form allows that. Whatever
//! is not handled here is rejected by name and position.
//!
//! * `tokens` and `parser` read the text. `binder` holds the state of one query, `scope` the names that are visible, and
//!   `spelling` their case.
//! * Relations: `query`, `select`, `grouping`, `from`, `table_functions` and `joins`. `row_order` follows their order.
//! * Expressions: `expressions`, `comparisons`, `casts`, `subqueries`, `calls`, `special_calls`, `aggregates`, `sums`
//!   and `windows`. `typed` converts them between types, and `column_names` names them. `extension_types` has the calls
//!   on `citext` and `hstore`, and `foreign` calls the functions that Postgres does not have.
//! * Only batch queries have `parameters`, `recursion`, and the `system_types` of the catalog.
//! * `function` and `numeric_sum` are the adapters for DataFusion.

mod aggregates;
mod binder;
mod calls;
mod casts;
mod column_names;
mod comparisons;
mod expressions;
mod extension_types;
mod foreign;
mod from;
mod function;
mod grouping;
mod joins;
mod numeric_sum;
mod parameters;
mod parser;
mod query;
mod recursion;
mod row_order;
mod scope;
mod select;
mod special_calls;
mod spelling;
mod subqueries;
mod sums;
mod system_types;
mod table_functions;
mod tokens;
mod typed;
mod windows;

pub(crate) use binder::{Environment, bind};
pub use function::PostgresFunction;
pub use numeric_sum::NUMERIC_SUM;
pub(crate) use numeric_sum::numeric_sum;
pub(crate) use parser::{Grammar, TableNames};
pub(crate) use spelling::{catalog_name, means, spelled};
pub(crate) use tokens::{folded, with_postgres_tokens};
