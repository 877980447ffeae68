//! Tests of the higher-order functions.

use tidemill_sql_core::value::Value;

use super::FUNCTIONS;
use crate::functions::testing::{arguments, literal};
use crate::functions::{Body, Lambda, Outcome};

/// Evaluates `call` with Rust closures as its lambda arguments.
fn evaluate(call: &str, lambdas: &[Lambda<'_>]) -> String {
    let (name, arguments) = arguments(call);
    let function = FUNCTIONS.iter().find(|function| function.name == name).unwrap();
    let Body::HigherOrder(body) = &function.overloads[0].body else { panic!("{name} takes no lambdas") };
    let values: Vec<Value> = arguments.into_iter().map(|(_, value)| value).collect();
    body(&values, lambdas).map_or_else(|error| error.to_string(), |value| literal(&value))
}

/// Sums the integer arguments. Fails on NULL.
fn sum(values: &[Value]) -> Outcome {
    if values.iter().any(Value::is_null) {
        return Err(crate::functions::EvaluationError("null".to_owned()));
    }
    let sum: i64 = values.iter().filter_map(Value::as_bigint).sum();
    Ok(Value::Integer(i32::try_from(sum).unwrap()))
}

fn key(entry: &[Value]) -> Outcome {
    Ok(entry[0].clone())
}

fn is_big(values: &[Value]) -> Outcome {
    Ok(Value::Boolean(values.last().unwrap().as_bigint() > Some(2)))
}

#[test]
fn lambdas_are_called_for_each_element_or_entry() {
    let cases: [(&str, &[Lambda<'_>], &str); 12] = [
        ("FILTER(ARRAY[1, 3, NULL])", &[&is_big], "ARRAY[3]"),
        ("FILTER(MAP('a' := 1, 'b' := 3))", &[&is_big], "MAP('b' := 3)"),
        ("FILTER(NULL)", &[&is_big], "NULL"),
        ("REDUCE(ARRAY[3, 6], 2)", &[&sum], "11"),
        ("REDUCE(ARRAY[3, NULL], 2)", &[&sum], "null"),
        ("REDUCE(ARRAY[3], NULL)", &[&sum], "NULL"),
        ("REDUCE(NULL, 2)", &[&sum], "2"),
        ("REDUCE(MAP('a' := 1, 'b' := 3), 2)", &[&sum], "6"),
        ("TRANSFORM(ARRAY[1, 3])", &[&is_big], "ARRAY[FALSE, TRUE]"),
        ("TRANSFORM(MAP('a' := 1, 'b' := 3))", &[&key, &is_big], "MAP('a' := FALSE, 'b' := TRUE)"),
        ("TRANSFORM(MAP('a' := 1, 'b' := 1))", &[&sum, &key], "Duplicate key 1"),
        ("TRANSFORM(NULL)", &[&sum], "NULL"),
    ];
    for (call, lambdas, expected) in cases {
        assert_eq!(evaluate(call, lambdas), expected, "{call}");
    }
}
