//! `SHOW FUNCTIONS` and `DESCRIBE FUNCTION`.

use std::collections::BTreeMap;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::aggregates::{self, AggregateOverload};
use tidemill_sql_ksql::functions::{self, Overload, Parameter, ParameterKind, Returned};

use crate::responses::{ArgumentInfo, FunctionDescription, FunctionSummary, OverloadInfo};

/// Lists all functions by name.
pub(crate) fn list() -> Vec<FunctionSummary> {
    let functions = functions::all().map(|(category, function)| {
        let kind = if category == "TABLE" { "TABLE" } else { "SCALAR" };
        (function.name, kind, category)
    });
    let aggregates = aggregates::ALL.iter().map(|function| (function.name, "AGGREGATE", "AGGREGATE"));
    let mut all: Vec<_> = functions.chain(aggregates).collect();
    all.sort_unstable();
    all.into_iter()
        .map(|(name, kind, category)| FunctionSummary {
            name: name.to_owned(),
            kind: kind.to_owned(),
            category: category.to_owned(),
        })
        .collect()
}

fn arguments(parameters: &[Parameter], is_variadic: bool) -> Vec<ArgumentInfo> {
    let last = parameters.len().saturating_sub(1);
    let argument = |(index, parameter): (usize, &Parameter)| ArgumentInfo {
        name: parameter.name.to_owned(),
        kind: parameter.kind.to_string(),
        description: String::new(),
        is_variadic: is_variadic && index == last,
    };
    parameters.iter().enumerate().map(argument).collect()
}

/// Returns an example type for each parameter. The generic `T` is represented by an empty struct, which no
/// column can have.
fn examples(parameters: &[Parameter]) -> Vec<SqlType> {
    let letters = BTreeMap::from([('T', SqlType::Struct(Vec::new()))]);
    let decimal = SqlType::Decimal { precision: 1, scale: 0 };
    parameters.iter().map(|parameter| parameter.kind.type_with(&letters).unwrap_or(decimal.clone())).collect()
}

/// Formats a type derived from [`examples`] in the notation of parameter types.
fn type_name(kind: &SqlType) -> String {
    match kind {
        SqlType::Integer => ParameterKind::Integer.to_string(),
        SqlType::String => ParameterKind::String.to_string(),
        SqlType::Array(element) => format!("ARRAY<{}>", type_name(element)),
        SqlType::Map(key, value) => format!("MAP<{}, {}>", type_name(key), type_name(value)),
        SqlType::Struct(fields) if fields.is_empty() => "T".to_owned(),
        SqlType::Struct(fields) => {
            let fields = fields.iter().map(|field| format!("{} {}", field.name, type_name(&field.kind)));
            format!("STRUCT<{}>", fields.collect::<Vec<_>>().join(", "))
        }
        _ => kind.base_name().to_owned(),
    }
}

fn returned(overload: &Overload) -> String {
    match &overload.returned {
        Returned::Kind(kind) => kind.to_string(),
        Returned::Of(returned) => {
            returned(&examples(overload.parameters)).map(|kind| type_name(&kind)).unwrap_or_default()
        }
    }
}

/// Returns the result type of an aggregate that is called without its variadic column.
fn aggregated(overload: &AggregateOverload) -> String {
    let (columns, constants) = overload.parameters.split_at(overload.parameters.len() - overload.constants);
    let columns = &columns[..columns.len() - usize::from(overload.is_variadic)];
    let constant = |parameter: &Parameter| match parameter.kind {
        ParameterKind::Boolean => Value::Boolean(true),
        _ => Value::Integer(1),
    };
    let constants: Vec<Value> = constants.iter().map(constant).collect();
    let made = (overload.make)(&examples(columns), &constants, &BTreeMap::new());
    made.map(|aggregate| type_name(&aggregate.result_type())).unwrap_or_default()
}

/// Describes a function, or returns `None` if it does not exist.
pub(crate) fn describe(name: &str) -> Option<FunctionDescription> {
    let described =
        |name: &str, description: &str, kind: &str, overloads: Vec<OverloadInfo>| FunctionDescription {
            name: name.to_owned(),
            kind: kind.to_owned(),
            description: description.to_owned(),
            author: "Tidemill".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            path: "internal".to_owned(),
            overloads,
        };
    if let Some(function) = functions::find(name) {
        let overload = |overload: &Overload| OverloadInfo {
            arguments: arguments(overload.parameters, overload.is_variadic),
            return_type: returned(overload),
            description: overload.description.to_owned(),
        };
        let kind = if functions::find_table(name).is_some() { "TABLE" } else { "SCALAR" };
        let overloads = function.overloads.iter().map(overload).collect();
        return Some(described(function.name, function.description, kind, overloads));
    }
    let function = aggregates::find(name)?;
    let overload = |overload: &AggregateOverload| OverloadInfo {
        arguments: arguments(overload.parameters, overload.is_variadic),
        return_type: aggregated(overload),
        description: String::new(),
    };
    Some(described(
        function.name,
        function.description,
        "AGGREGATE",
        function.overloads.iter().map(overload).collect(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn return_types_use_the_notation_of_parameter_types() {
        let returned = |name: &str| -> Vec<String> {
            describe(name).unwrap().overloads.into_iter().map(|overload| overload.return_type).collect()
        };
        for (name, expected) in [
            ("ENTRIES", &["ARRAY<STRUCT<K VARCHAR, V T>>"][..]),
            ("ABS", &["INT", "BIGINT", "DOUBLE", "DECIMAL"]),
            ("AVG", &["DOUBLE", "DOUBLE", "DOUBLE", "DECIMAL"]),
            ("SUM", &["INT", "BIGINT", "DOUBLE", "DECIMAL"]),
            ("LATEST_BY_OFFSET", &["T", "T", "ARRAY<T>", "ARRAY<T>"]),
            ("HISTOGRAM", &["MAP<VARCHAR, BIGINT>"]),
            ("TOPK", &["ARRAY<INT>", "ARRAY<BIGINT>", "ARRAY<DOUBLE>", "ARRAY<VARCHAR>"]),
        ] {
            assert_eq!(returned(name), expected, "{name}");
        }
        let names = list().into_iter().map(|function| function.name);
        let unknown: Vec<String> = names.filter(|name| returned(name).contains(&String::new())).collect();
        assert!(unknown.is_empty(), "{unknown:?}");
    }
}
