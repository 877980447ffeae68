//! Array functions, in `element`, `generate_series`, `join`, `set`, `slice` and `sort`.

mod element;
mod generate_series;
mod join;
mod set;
mod slice;
mod sort;

#[cfg(test)]
mod tests;

use super::signature::{Function, ParameterKind};

const ARRAY: ParameterKind = ParameterKind::Array(&ParameterKind::Generic('T'));

pub(super) const FUNCTIONS: &[Function] = &[
    set::ARRAY_CONCAT,
    element::ARRAY_CONTAINS,
    set::ARRAY_DISTINCT,
    set::ARRAY_EXCEPT,
    set::ARRAY_INTERSECT,
    join::ARRAY_JOIN,
    element::ARRAY_LENGTH,
    element::ARRAY_MAX,
    element::ARRAY_MIN,
    set::ARRAY_REMOVE,
    sort::ARRAY_SORT,
    set::ARRAY_UNION,
    generate_series::GENERATE_SERIES,
    slice::SLICE,
];
