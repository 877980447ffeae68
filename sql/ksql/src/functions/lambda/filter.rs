//! `FILTER`: keeps the array elements or map entries that satisfy a lambda.

use std::slice;

use tidemill_sql_core::value::Value;

use super::{ARRAY, K, MAP, T, V};
use crate::functions::signature::{
    Body, EvaluationError, Function, Overload, Parameter, ParameterKind, Returned,
};

pub(super) const FILTER: Function = Function {
    name: "FILTER",
    description: "Returns the array elements or map entries for which the lambda returns true.",
    overloads: &[
        Overload::new(
            &[
                Parameter { name: "array", kind: ARRAY },
                Parameter { name: "condition", kind: ParameterKind::Lambda(&[T], &ParameterKind::Boolean) },
            ],
            Returned::Kind(ARRAY),
            BODY,
        ),
        Overload::new(
            &[
                Parameter { name: "map", kind: MAP },
                Parameter {
                    name: "condition",
                    kind: ParameterKind::Lambda(&[K, V], &ParameterKind::Boolean),
                },
            ],
            Returned::Kind(MAP),
            BODY,
        ),
    ],
};

const BODY: Body = Body::HigherOrder(|arguments, lambdas| {
    let holds = |values: &[Value]| Ok(lambdas[0](values)? == Value::Boolean(true));
    Ok(match &arguments[0] {
        Value::Array(elements) => Value::array(keep(elements, |element| holds(slice::from_ref(element)))?),
        Value::Map(entries) => {
            Value::map(keep(entries, |(key, value)| holds(&[key.clone(), value.clone()]))?)
        }
        _ => Value::Null,
    })
});

fn keep<T: Clone>(
    items: &[T],
    holds: impl Fn(&T) -> Result<bool, EvaluationError>,
) -> Result<Vec<T>, EvaluationError> {
    let kept = items.iter().map(|item| Ok(holds(item)?.then(|| item.clone())));
    kept.filter_map(Result::transpose).collect()
}
