//! The allow list of the `postgres` dialect: its functions, operators and casts, and Postgres's rules for choosing among
//! them. They compute on rows, and do not depend on DataFusion. This crate is internal; programs use `tidemill-sql`.
//!
//! * `signature` declares a function, `functions` lists all of them, and `resolution` chooses an overload.
//! * `call` is the stored and the executable form of a chosen function.
//! * `coercion` says which types convert to which, and `cast` converts values.
//! * `sort_key` defines equality and order, and `numeric_sum` is the state of `sum(numeric)`.
//! * `arithmetic`, `pattern`, `json_text`, `number_format` and `time_format` hold the algorithms of functions.

#![expect(missing_docs, reason = "only the SQL crates use this one, and a comment must add to the name")]

mod arithmetic;
mod call;
mod cast;
mod coercion;
mod functions;
mod json_text;
mod number_format;
mod numeric_sum;
mod pattern;
#[cfg(test)]
mod reference;
mod resolution;
mod signature;
mod sort_key;
mod time_format;

pub use call::{CompiledCall, ResolvedCall};
pub use cast::assigned;
pub use coercion::{CastContext, cast_context, common_type, comparison_type, is_assignable, widened};
pub use functions::{FAMILIES, internal};
pub use numeric_sum::NumericSum;
pub use resolution::{Resolution, ResolutionError, is_defined, names, resolve};
pub use signature::Family;
pub use sort_key::{KeyNeed, key_need};
