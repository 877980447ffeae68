//! Evaluates the functions, casts and operators of batch queries with the implementation of continuous queries (`expressions`).
//!
//! ```text
//! ROUND(a, 2)  --tokens, tree-->  KSQL_EXPR('ROUND(`0`, `1`)', a, 2)  --planner-->  function "ROUND(`0`, 2)" of (a)
//! ```
//!
//! A *template* is an expression whose columns are named by the positions of its arguments. `tokens` and `tree` write the templates,
//! `planner` types them and falls back to DataFusion for arguments that only DataFusion accepts, and `function` evaluates them.
//! Boolean logic, `CASE`, `IN` and most comparisons stay with DataFusion, and so follow standard NULL logic.

mod function;
mod planner;
mod template;
mod tokens;
mod tree;

pub use function::{QueryResources, Template};
pub(super) use planner::register;
pub(super) use tokens::with_templates;
pub(super) use tree::Templates;

/// The function that carries a template and its arguments to the planner.
pub(super) const CARRIER: &str = "KSQL_EXPR";
