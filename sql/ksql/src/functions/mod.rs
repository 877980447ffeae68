//! Built-in scalar and table functions, with one folder per category.
//!
//! `signature`, `overload` and `parameter_kind` describe functions, and `resolve` selects an overload.
//! `constants` validates constant arguments, `argument_cache` caches compiled ones, `limit` enforces the
//! per-row memory limit, and `testing` is the test harness.

mod argument_cache;
mod array;
mod conditional;
mod constants;
mod conversion;
mod date_time;
mod json;
mod lambda;
mod limit;
mod map;
mod math;
mod other;
mod overload;
mod parameter_kind;
mod regex;
mod resolve;
mod signature;
mod string;
mod table;
#[cfg(test)]
pub(crate) mod testing;
mod url;

pub(crate) use constants::check_constant;
pub(crate) use limit::check_size;
pub use resolve::{Argument, ResolveError, Signature, choose, resolve};
pub use signature::{Body, EvaluationError, Function, Outcome, Overload, Parameter, ParameterKind, Returned};
pub(crate) use signature::{CallTypes, Lambda};

/// The categories that `SHOW FUNCTIONS` lists, with their functions.
const FAMILIES: &[(&str, &[Function])] = &[
    ("ARRAY", array::FUNCTIONS),
    ("CONDITIONAL", conditional::FUNCTIONS),
    ("CONVERSIONS", conversion::FUNCTIONS),
    ("DATE / TIME", date_time::FUNCTIONS),
    ("JSON", json::FUNCTIONS),
    ("LAMBDA", lambda::FUNCTIONS),
    ("MAP", map::FUNCTIONS),
    ("MATHEMATICAL", math::FUNCTIONS),
    ("OTHER", other::FUNCTIONS),
    ("REGULAR EXPRESSION", regex::FUNCTIONS),
    ("STRING", string::FUNCTIONS),
    ("TABLE", table::FUNCTIONS),
    ("URL", url::FUNCTIONS),
];

/// Returns all functions with their categories.
pub fn all() -> impl Iterator<Item = (&'static str, &'static Function)> {
    FAMILIES.iter().flat_map(|(category, functions)| functions.iter().map(|function| (*category, function)))
}

/// Finds a function by name, ignoring case.
pub fn find(name: &str) -> Option<&'static Function> {
    all().map(|(_, function)| function).find(|function| function.name.eq_ignore_ascii_case(name))
}

/// Finds a table function by name, ignoring case.
pub fn find_table(name: &str) -> Option<&'static Function> {
    table::FUNCTIONS.iter().find(|function| function.name.eq_ignore_ascii_case(name))
}
