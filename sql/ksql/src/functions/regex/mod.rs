//! Regular expression functions, in `extract`, `replace` and `split`. `pattern` compiles Java's syntax.

mod extract;
mod pattern;
mod replace;
mod split;
#[cfg(test)]
mod tests;

pub(super) use pattern::Pattern;

use tidemill_sql_core::value::Value;

use super::argument_cache::ArgumentCache;
use super::overload::{integer, mismatch, string};
use super::signature::{BoundFunction, Function, Outcome, Overload, ParameterKind};

const STRINGS: ParameterKind = ParameterKind::Array(&ParameterKind::String);

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "REGEXP_EXTRACT",
        description: "Returns the first match of a regular expression, or the given capture group of that \
                      match.",
        overloads: &[
            Overload::made(&[string("pattern"), string("input")], ParameterKind::String, |_| {
                with_pattern(0, extract::first)
            }),
            Overload::made(
                &[string("pattern"), string("input"), integer("group")],
                ParameterKind::String,
                |_| with_pattern(0, extract::first),
            ),
        ],
    },
    Function {
        name: "REGEXP_EXTRACT_ALL",
        description: "Returns all matches of a regular expression, or the given capture group of each match.",
        overloads: &[
            Overload::made(&[string("pattern"), string("input")], STRINGS, |_| with_pattern(0, extract::all)),
            Overload::made(&[string("pattern"), string("input"), integer("group")], STRINGS, |_| {
                with_pattern(0, extract::all)
            }),
        ],
    },
    Function {
        name: "REGEXP_REPLACE",
        description: "Replaces all matches of a regular expression. In the replacement, $1 refers to the \
                      first capture group.",
        overloads: &[Overload::made(
            &[string("str"), string("regexp"), string("newStr")],
            ParameterKind::String,
            |_| with_pattern(1, replace::replace),
        )],
    },
    Function {
        name: "REGEXP_SPLIT_TO_ARRAY",
        description: "Splits a string at each match of a regular expression. An empty pattern splits it into \
                      characters.",
        overloads: &[Overload::made(&[string("string"), string("regexp")], STRINGS, |_| {
            with_pattern(1, split::split)
        })],
    },
];

/// Builds a NULL-propagating function body whose pattern is the argument at `position`.
fn with_pattern(position: usize, calculate: fn(&Pattern, &[Value]) -> Outcome) -> BoundFunction {
    let patterns = ArgumentCache::new(Pattern::compile);
    Box::new(move |values| match values.get(position) {
        _ if values.iter().any(Value::is_null) => Ok(Value::Null),
        Some(Value::String(pattern)) => patterns.with(pattern, |pattern| calculate(pattern, values)),
        _ => mismatch(values),
    })
}
