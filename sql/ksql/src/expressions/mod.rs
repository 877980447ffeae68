//! Compiles SQL expressions: types are checked once, and the resulting closure is evaluated for each row.
//!
//! ```text
//! ast::Expression --compile(scope)--> Compiled { its type, a closure over the row }
//! ```
//!
//! `compile` dispatches on the expression kind to `arithmetic`, `call`, `case`, `cast`, `comparison`,
//! `containers` and `membership`; `aggregate` binds aggregate calls. `scope` defines the shared types,
//! `coercion` and `decimal_type` the typing rules, and `operand` and `repeated` avoid duplicate evaluation.
//!
//! NULL and error handling follow ksqlDB: a comparison with NULL is false, and a failed expression makes its
//! column NULL.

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

pub use aggregate::unknown_function;
pub(crate) use aggregate::{
    AggregateType, BoundAggregate, aggregate_constants, aggregate_type, bind_aggregate,
};
pub(crate) use cast::caster;
pub use compile::compile;
pub(crate) use repeated::{RepeatedCalls, empty_call_cache};
pub use scope::{AnalysisError, Compiled, Scope};
