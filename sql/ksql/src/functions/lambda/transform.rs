//! `TRANSFORM`: maps array elements or map entries with lambdas.

use std::slice;

use tidemill_sql_core::value::{Value, simple_text};

use super::{ARRAY, K, MAP, R, T, V};
use crate::functions::overload::failure;
use crate::functions::signature::{
    Body, Function, Lambda, Outcome, Overload, Parameter, ParameterKind, Returned,
};

pub(super) const TRANSFORM: Function = Function {
    name: "TRANSFORM",
    description: "Applies a lambda to each element of an array. For a map, applies two lambdas to each \
                  entry, which return its new key and value.",
    overloads: &[
        Overload::new(
            &[
                Parameter { name: "array", kind: ARRAY },
                Parameter { name: "transform", kind: ParameterKind::Lambda(&[T], &R) },
            ],
            Returned::Kind(ParameterKind::Array(&R)),
            BODY,
        ),
        Overload::new(
            &[
                Parameter { name: "map", kind: MAP },
                Parameter { name: "key", kind: ParameterKind::Lambda(&[K, V], &R) },
                Parameter { name: "value", kind: ParameterKind::Lambda(&[K, V], &T) },
            ],
            Returned::Kind(ParameterKind::Map(&R, &T)),
            BODY,
        ),
    ],
};

const BODY: Body = Body::HigherOrder(|arguments, lambdas| match &arguments[0] {
    Value::Array(elements) => {
        let elements: Result<_, _> =
            elements.iter().map(|element| lambdas[0](slice::from_ref(element))).collect();
        elements.map(Value::array)
    }
    Value::Map(entries) => transform_map(entries, lambdas),
    _ => Ok(Value::Null),
});

fn transform_map(entries: &[(Value, Value)], lambdas: &[Lambda<'_>]) -> Outcome {
    let mut transformed: Vec<(Value, Value)> = Vec::with_capacity(entries.len());
    for (key, value) in entries {
        let entry = [key.clone(), value.clone()];
        let key = lambdas[0](&entry)?;
        let value = lambdas[1](&entry)?;
        if transformed.iter().any(|(known, _)| *known == key) {
            return failure(format!("Duplicate key {}", simple_text(&key).unwrap_or_default()));
        }
        transformed.push((key, value));
    }
    Ok(Value::map(transformed))
}
