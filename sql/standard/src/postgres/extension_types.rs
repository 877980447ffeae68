//! Reduces the calls on `citext` and `hstore` to calls on `text` and `jsonb`.

use tidemill_sql_core::exact::opaque::{self, CITEXT, HSTORE};
use tidemill_sql_core::schema::SqlType;

use super::binder::{Binder, Bound, unsupported};
use super::typed::Typed;

/// The functions that `citext` overloads with forms that ignore case. Those that start with `regexp_` are others.
const SEARCH_FUNCTIONS: [&str; 4] = ["strpos", "replace", "split_part", "translate"];

fn has_type(value: &Typed, name: &str) -> bool {
    value.kind.as_ref().and_then(opaque::name_of) == Some(name)
}

/// Returns whether a call has the overload for `citext`. A literal takes the type of the next argument.
fn ignores_case(arguments: &[Typed]) -> bool {
    arguments
        .iter()
        .take(2)
        .find(|argument| argument.kind.is_some())
        .is_some_and(|first| has_type(first, CITEXT))
}

/// Returns the operator that matches a pattern in the same way for `text`.
pub(super) fn pattern_operator<'n>(name: &'n str, operands: &[Typed]) -> &'n str {
    match name {
        _ if !ignores_case(operands) => name,
        "~~" => "~~*",
        "!~~" => "!~~*",
        "~" => "~*",
        "!~" => "!~*",
        _ => name,
    }
}

impl Binder<'_> {
    /// Returns the function and the arguments that a call stands for.
    pub(super) fn for_extension_types<'n>(
        &self,
        name: &'n str,
        mut arguments: Vec<Typed>,
    ) -> Bound<(&'n str, Vec<Typed>)> {
        arguments = arguments.into_iter().map(|argument| self.as_array(argument)).collect::<Bound<_>>()?;
        let Some(first) = arguments.first() else { return Ok((name, arguments)) };
        if has_type(first, HSTORE) && ["->", "?", "?|", "?&"].contains(&name) {
            arguments[0] = self.convert(first.clone(), &SqlType::JSONB)?;
            return Ok((if name == "->" { "->>" } else { name }, arguments));
        }
        if ignores_case(&arguments) && (SEARCH_FUNCTIONS.contains(&name) || name.starts_with("regexp_")) {
            return unsupported(format_args!("{name} of citext, which ignores case,"));
        }
        let name = pattern_operator(name, &arguments);
        // An array function compares its elements as `citext`.
        if arguments.iter().all(|argument| !matches!(argument.kind, Some(SqlType::Array(_)))) {
            for argument in arguments.iter_mut().filter(|argument| has_type(argument, CITEXT)) {
                *argument = self.convert(argument.clone(), &SqlType::String)?;
            }
        }
        Ok((name, arguments))
    }
}
