//! Evaluates the functions, casts and operators of standard SQL with the implementation of continuous queries (`expressions`).
//!
//! A *template* is a ksqlDB expression whose columns are named by the positions of its arguments. DataFusion's syntax tree
//! cannot hold one, so it has a *carrier*: a call with the number of the template in the query's `table`, and the arguments.
//!
//! ```text
//! ROUND(a, 2)  --tokens, tree-->  KSQL_EXPR(7, a, 2)  --planner-->  function ROUND(`0`, 2) of (a)
//!                                 template 7: ROUND(`0`, `1`)
//! ```
//!
//! `tokens` and `tree` build the templates. `planner` types them with `template`, and falls back to DataFusion for arguments that
//! only DataFusion accepts. `function` calls them from DataFusion, and `row_function` evaluates them. Boolean logic, `CASE`, `IN`
//! and most comparisons stay with DataFusion, and so follow standard NULL logic. `failure_scope` collects the failures of templates.

mod failure_scope;
mod function;
mod planner;
mod row_function;
mod table;
mod template;
mod tokens;
mod tree;

pub(crate) use failure_scope::report_failure;
pub use failure_scope::with_first_failure;
pub use function::Template;
pub(super) use planner::{TemplatePlanner, register};
pub use row_function::{QueryResources, RowFunction};
pub(super) use table::TemplateTable;
pub(super) use tokens::with_templates;
pub(super) use tree::Templates;

/// The name of the carrier.
pub(super) const CARRIER: &str = "KSQL_EXPR";
