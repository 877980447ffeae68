//! Map functions, in `as_map`, `entries` and `keys_and_values`.

mod as_map;
mod entries;
mod keys_and_values;

#[cfg(test)]
mod tests;

use super::signature::{Function, ParameterKind};

const MAP: ParameterKind = ParameterKind::Map(&ParameterKind::String, &ParameterKind::Generic('T'));
const KEYS: ParameterKind = ParameterKind::Array(&ParameterKind::String);
const VALUES: ParameterKind = ParameterKind::Array(&ParameterKind::Generic('T'));

pub(super) const FUNCTIONS: &[Function] = &[
    as_map::AS_MAP,
    entries::ENTRIES,
    keys_and_values::MAP_KEYS,
    as_map::MAP_UNION,
    keys_and_values::MAP_VALUES,
];
