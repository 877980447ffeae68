//! Compares the keywords that restrict a value without a subschema: the reader may only relax them.

use bigdecimal::{BigDecimal, Zero};

use crate::{Incompatibility, Json};

/// The bounds of each type, with their names in error codes.
const BOUNDS: [(&str, &str, &str); 12] = [
    ("string", "maxLength", "MAX_LENGTH"),
    ("string", "minLength", "MIN_LENGTH"),
    ("number", "maximum", "MAXIMUM"),
    ("number", "minimum", "MINIMUM"),
    ("number", "exclusiveMaximum", "EXCLUSIVE_MAXIMUM"),
    ("number", "exclusiveMinimum", "EXCLUSIVE_MINIMUM"),
    ("object", "maxProperties", "MAX_PROPERTIES"),
    ("object", "minProperties", "MIN_PROPERTIES"),
    ("array", "maxItems", "MAX_ITEMS"),
    ("array", "minItems", "MIN_ITEMS"),
    ("array", "maxContains", "MAX_CONTAINS"),
    ("array", "minContains", "MIN_CONTAINS"),
];

fn number(json: &Json, keyword: &str) -> Option<BigDecimal> {
    // Going through `f64` bounds the exponent, and with it the cost of a division.
    json.get(keyword)?.as_number::<f64>()?.to_string().parse().ok()
}

/// Returns the finding for a keyword that the reader has added or tightened.
fn tightened(reader: &Json, writer: &Json, keyword: &str, code: &str, change: &str) -> Incompatibility {
    let own = reader.get(keyword).unwrap_or(&Json::Null);
    match writer.get(keyword) {
        None => {
            Incompatibility::new(&format!("{code}_ADDED"), format!("only the reader has {keyword} {own}"))
        }
        Some(other) => Incompatibility::new(
            &format!("{code}_{change}"),
            format!("{keyword} is {own} in the reader, but {other} in the writer"),
        ),
    }
}

/// Compares the keywords of one type. An integer counts as a number.
pub(super) fn of_type(type_name: &str, reader: &Json, writer: &Json) -> Vec<Incompatibility> {
    let mut findings = Vec::new();
    let mut add = |keyword, code, change| findings.push(tightened(reader, writer, keyword, code, change));
    for (_, keyword, code) in BOUNDS.into_iter().filter(|(name, ..)| *name == type_name) {
        let is_upper = code.contains("MAX");
        match (number(reader, keyword), number(writer, keyword)) {
            (Some(own), Some(other)) if own == other || (own > other) == is_upper => {}
            (Some(_), _) => add(keyword, code, if is_upper { "DECREASED" } else { "INCREASED" }),
            (None, _) => {}
        }
    }
    let is_new = |keyword| reader.get(keyword).is_some_and(|own| Some(own) != writer.get(keyword));
    match type_name {
        "string" if is_new("pattern") => add("pattern", "PATTERN", "CHANGED"),
        "array" if is_new("uniqueItems") && reader.get("uniqueItems") == Some(&Json::Boolean(true)) => {
            add("uniqueItems", "UNIQUE_ITEMS", "ADDED");
        }
        "number" => match (number(reader, "multipleOf"), number(writer, "multipleOf")) {
            (Some(own), Some(other)) if !own.is_zero() && (&other % &own).is_zero() => {}
            (Some(_), _) => add("multipleOf", "MULTIPLE_OF", "CHANGED"),
            (None, _) => {}
        },
        _ => {}
    }
    findings
}

/// Compares `enum`, `const` or an unresolved `$ref`.
pub(super) fn of_values(keyword: &str, reader: &Json, writer: &Json) -> Vec<Incompatibility> {
    let values = |json: &Json| match json.get(keyword) {
        Some(Json::Array(values)) if keyword == "enum" => values.iter().map(Json::sorted).collect(),
        value => Vec::from_iter(value.map(Json::sorted)),
    };
    let accepted: std::collections::HashSet<Json> = values(reader).into_iter().collect();
    let lost: Vec<Json> = values(writer).into_iter().filter(|value| !accepted.contains(value)).collect();
    if lost.is_empty() {
        return Vec::new();
    }
    let reason = format!("{keyword} of the reader lacks {} of the writer", Json::Array(lost));
    vec![Incompatibility::new("ENUM_ARRAY_NARROWED", reason)]
}
