//! `ENTRIES`: converts a map to an array of key-value structs.

use std::cmp::Ordering;

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::Value;

use super::MAP;
use crate::expressions::AnalysisError;
use crate::functions::signature::{Body, Function, Outcome, Overload, Parameter, ParameterKind, Returned};

pub(super) const ENTRIES: Function = Function {
    name: "ENTRIES",
    description: "Returns the entries of a map as an array of structs with fields K and V, ordered by key if \
                  sorted is true.",
    overloads: &[Overload::new(
        &[Parameter { name: "map", kind: MAP }, Parameter { name: "sorted", kind: ParameterKind::Boolean }],
        Returned::Of(returned),
        Body::Strict(entries),
    )],
};

fn returned(arguments: &[SqlType]) -> Result<SqlType, AnalysisError> {
    let [SqlType::Map(key, value), ..] = arguments else {
        return Err(AnalysisError::new("ENTRIES requires a map argument"));
    };
    let field = |name: &str, kind: &SqlType| StructField { name: name.into(), kind: kind.clone() };
    Ok(SqlType::Array(Box::new(SqlType::Struct(vec![field("K", key), field("V", value)]))))
}

fn entries(arguments: &[Value]) -> Outcome {
    let Value::Map(entries) = &arguments[0] else { return Ok(Value::Null) };
    let mut entries = entries.to_vec();
    if arguments[1] == Value::Boolean(true) {
        entries.sort_by(|(left, _), (right, _)| left.compare(right).unwrap_or(Ordering::Equal));
    }
    Ok(Value::array(entries.into_iter().map(|(key, value)| Value::structure(vec![key, value])).collect()))
}
