//! Reduces the calls on `citext` and `hstore` to calls on `text` and `jsonb`.

use tidemill_sql_core::exact::opaque::{self, CITEXT, HSTORE};
use tidemill_sql_core::schema::SqlType;

use super::binder::{Binder, Bound, unsupported};
use super::typed::Typed;

/// The functions that `citext` overloads with forms that ignore case. Those that start with `regexp_` are others.
const SEARCH_FUNCTIONS: [&str; 4] = ["strpos", "replace", "split_part", "translate"];

pub(super) fn has_type(value: &Typed, name: &str) -> bool {
    value.kind.as_ref().and_then(opaque::name_of) == Some(name)
}

impl Binder<'_> {
    /// Returns the function and the arguments that a call stands for.
    pub(super) fn for_extension_types<'n>(
        &self,
        name: &'n str,
        mut arguments: Vec<Typed>,
    ) -> Bound<(&'n str, Vec<Typed>)> {
        let Some(first) = arguments.first() else { return Ok((name, arguments)) };
        if has_type(first, HSTORE) && ["->", "?", "?|", "?&"].contains(&name) {
            arguments[0] = self.convert(first.clone(), &SqlType::JSONB)?;
            return Ok((if name == "->" { "->>" } else { name }, arguments));
        }
        let ignores_case = has_type(first, CITEXT);
        if ignores_case && (SEARCH_FUNCTIONS.contains(&name) || name.starts_with("regexp_")) {
            return unsupported(format_args!("{name} of citext, which ignores case,"));
        }
        let name = match name {
            "~~" if ignores_case => "~~*",
            "!~~" if ignores_case => "!~~*",
            "~" if ignores_case => "~*",
            "!~" if ignores_case => "!~*",
            _ => name,
        };
        // An array function compares its elements as `citext`.
        if arguments.iter().all(|argument| !matches!(argument.kind, Some(SqlType::Array(_)))) {
            for argument in arguments.iter_mut().filter(|argument| has_type(argument, CITEXT)) {
                *argument = self.convert(argument.clone(), &SqlType::String)?;
            }
        }
        Ok((name, arguments))
    }
}
