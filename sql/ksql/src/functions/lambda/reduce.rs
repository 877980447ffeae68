//! `REDUCE`: reduces an array or map to one value with a lambda.

use tidemill_sql_core::value::Value;

use super::{ARRAY, K, MAP, S, T, V};
use crate::functions::signature::{Body, Function, Overload, Parameter, ParameterKind, Returned};

pub(super) const REDUCE: Function = Function {
    name: "REDUCE",
    description: "Reduces an array or map to one value, starting from an initial state. The lambda takes the \
                  state and the next element or entry, and returns the new state.",
    overloads: &[
        Overload::new(
            &[
                Parameter { name: "array", kind: ARRAY },
                INITIAL,
                Parameter { name: "reduce", kind: ParameterKind::Lambda(&[S, T], &S) },
            ],
            Returned::Kind(S),
            BODY,
        ),
        Overload::new(
            &[
                Parameter { name: "map", kind: MAP },
                INITIAL,
                Parameter { name: "reduce", kind: ParameterKind::Lambda(&[S, K, V], &S) },
            ],
            Returned::Kind(S),
            BODY,
        ),
    ],
};

const INITIAL: Parameter = Parameter { name: "initial", kind: S };

const BODY: Body = Body::HigherOrder(|arguments, lambdas| {
    let initial = arguments[1].clone();
    match &arguments[0] {
        _ if initial.is_null() => Ok(Value::Null),
        Value::Array(elements) => {
            elements.iter().try_fold(initial, |state, element| lambdas[0](&[state, element.clone()]))
        }
        Value::Map(entries) => entries
            .iter()
            .try_fold(initial, |state, (key, value)| lambdas[0](&[state, key.clone(), value.clone()])),
        _ => Ok(initial),
    }
});
