//! The higher-order functions `filter`, `reduce` and `transform`, which apply a lambda to an array or map.

mod filter;
mod reduce;
mod transform;

#[cfg(test)]
mod tests;

use super::signature::{Function, ParameterKind};

const K: ParameterKind = ParameterKind::Generic('K');
const R: ParameterKind = ParameterKind::Generic('R');
const S: ParameterKind = ParameterKind::Generic('S');
const T: ParameterKind = ParameterKind::Generic('T');
const V: ParameterKind = ParameterKind::Generic('V');
const ARRAY: ParameterKind = ParameterKind::Array(&T);
const MAP: ParameterKind = ParameterKind::Map(&K, &V);

pub(super) const FUNCTIONS: &[Function] = &[filter::FILTER, reduce::REDUCE, transform::TRANSFORM];
