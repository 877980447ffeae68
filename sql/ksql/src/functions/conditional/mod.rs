//! The conditional functions `COALESCE`, `IFNULL` and `NULLIF`.

use tidemill_sql_core::value::Value;

use super::overload::{generic, mismatch};
use super::signature::{Function, Outcome, Overload, ParameterKind};

const T: ParameterKind = ParameterKind::Generic('T');

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "COALESCE",
        description: "Returns the first argument that is not NULL.",
        overloads: &[Overload::plain(&[generic("first"), generic("others")], T, first_non_null).variadic()],
    },
    Function {
        name: "IFNULL",
        description: "Returns expression, or altValue if expression is NULL.",
        overloads: &[Overload::plain(&[generic("expression"), generic("altValue")], T, first_non_null)],
    },
    Function {
        name: "NULLIF",
        description: "Returns NULL if expr1 equals expr2, and expr1 otherwise.",
        overloads: &[Overload::plain(&[generic("expr1"), generic("expr2")], T, null_if)],
    },
];

fn first_non_null(values: &[Value]) -> Outcome {
    Ok(values.iter().find(|value| !value.is_null()).cloned().unwrap_or(Value::Null))
}

fn null_if(values: &[Value]) -> Outcome {
    let [value, other] = values else { return mismatch(values) };
    Ok(if value == other { Value::Null } else { value.clone() })
}

#[cfg(test)]
mod tests {
    use super::super::testing::check;

    #[test]
    fn conditional_functions_choose_among_their_arguments() {
        check(&[
            ("COALESCE(NULL, 2, 3)", "2"),
            ("COALESCE(CAST(NULL AS INTEGER))", "NULL"),
            ("IFNULL(NULL, 'b')", "'b'"),
            ("IFNULL('a', 'b')", "'a'"),
            ("NULLIF('a', 'a')", "NULL"),
            ("NULLIF('a', 'b')", "'a'"),
            ("NULLIF(1, NULL)", "1"),
        ]);
    }
}
