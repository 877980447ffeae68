//! The built-in aggregate functions, one file per function or family. `signature` defines their interface.
//!
//! The state of a function is a SQL value, and is stored like any other. Its layout is a durable format.

mod average;
mod by_offset;
mod collect;
mod count;
mod count_distinct;
mod decimal_average;
mod extreme;
mod occurrences;
mod signature;
mod sum;
mod top;

#[cfg(test)]
mod tests;

pub use signature::{Aggregate, AggregateFunction, AggregateOverload};

/// All aggregate functions, sorted by name.
pub static ALL: [AggregateFunction; 18] = [
    occurrences::ATTR,
    average::AVG,
    collect::COLLECT_LIST,
    collect::COLLECT_SET,
    average::CORRELATION,
    count::COUNT,
    count_distinct::COUNT_DISTINCT,
    by_offset::EARLIEST_BY_OFFSET,
    occurrences::HISTOGRAM,
    by_offset::LATEST_BY_OFFSET,
    extreme::MAX,
    extreme::MIN,
    average::STDDEV_SAMP,
    average::STDDEV_SAMPLE,
    sum::SUM,
    sum::SUM_LIST,
    top::TOPK,
    top::TOPKDISTINCT,
];

/// Finds an aggregate function by name, ignoring case.
pub fn find(name: &str) -> Option<&'static AggregateFunction> {
    ALL.iter().find(|function| function.name.eq_ignore_ascii_case(name))
}
