//! The table functions `cube_explode` and `explode`. Each returns an array whose elements become rows.

mod cube_explode;
mod explode;

#[cfg(test)]
mod tests;

use super::signature::{Function, ParameterKind};

const ARRAY: ParameterKind = ParameterKind::Array(&ParameterKind::Generic('T'));
const ARRAYS: ParameterKind = ParameterKind::Array(&ARRAY);

pub(super) const FUNCTIONS: &[Function] = &[cube_explode::CUBE_EXPLODE, explode::EXPLODE];
