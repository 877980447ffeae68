//! Expressions over the columns of a row: their types are checked once, then they are evaluated for each row.
//!
//! ```text
//! ast::Expression --compile(scope)--> Compiled { its type, a closure over the row }
//! ```
//!
//! `compile` goes through the kinds of expressions; each other file has one family, `operand` is what several share, and `repeated` has
//! equal calls evaluated once. Nulls and errors are those of ksqlDB: what compares with a null is false, what fails makes its column null.

mod aggregate;
mod arithmetic;
mod call;
mod case;
mod cast;
mod coercion;
mod comparison;
mod compile;
mod containers;
mod decimal_type;
mod membership;
mod operand;
mod repeated;
mod scope;

pub(crate) use aggregate::{
    AggregateType, BoundAggregate, aggregate_constants, aggregate_type, bind_aggregate, unknown_function,
};
pub(crate) use cast::caster;
pub(crate) use compile::compile;
pub(crate) use repeated::{RepeatedCalls, nothing_known};
pub(crate) use scope::{AnalysisError, Compiled, Scope};
