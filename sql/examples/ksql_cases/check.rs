//! Compares output records and the final streams and tables with the expectations of a case.

use regex::Regex;
use tidemill_sql::{Session, SourceDescription};

use crate::bytes::{Kinds, base64, decode, kinds, split_window};
use crate::case::{Case, CaseHeader, CaseRecord, PostSource};
use crate::json::Json;
use crate::run::{TopicRecord, Topics};

/// The tolerance for floating-point numbers: absolute, or relative for magnitudes below 1.
const TOLERANCE: f64 = 1e-6;

/// Compares the topics that a case names.
pub(crate) fn outputs(case: &Case, topics: &Topics, sources: &[SourceDescription]) -> Result<(), String> {
    let mut names: Vec<&str> = case.outputs.iter().map(|output| &*output.topic).collect();
    names.sort_unstable();
    names.dedup();
    let has_inputs = !case.inputs.is_empty();
    for name in names {
        let expected: Vec<&CaseRecord> = case.outputs.iter().filter(|output| output.topic == name).collect();
        let none = Vec::new();
        let found = topics.get(name).unwrap_or(&none);
        let source = sources.iter().rfind(|source| source.topic == name);
        for (index, (expected, found)) in expected.iter().zip(found).enumerate() {
            record(expected, found, source, has_inputs)
                .map_err(|problem| format!("{name}[{index}]: {problem}"))?;
        }
        if expected.len() != found.len() {
            let texts: Vec<String> = found.iter().map(|found| text(found, source)).collect();
            return Err(format!(
                "{name}: {} records, expected {}: {}",
                found.len(),
                expected.len(),
                texts.join("; ")
            ));
        }
    }
    Ok(())
}

fn text(record: &TopicRecord, source: Option<&SourceDescription>) -> String {
    let (key, value) = decoded(record, source);
    let or_problem =
        |json: Result<Json, String>| json.map_or_else(|problem| problem, |json| json.to_string());
    format!("{} {} @{}", or_problem(key), or_problem(value), record.timestamp)
}

fn decoded(
    record: &TopicRecord,
    source: Option<&SourceDescription>,
) -> (Result<Json, String>, Result<Json, String>) {
    let Some(source) = source else {
        return (
            decode(record.key.as_deref(), "", &Kinds::new()),
            decode(record.value.as_deref(), "JSON", &Kinds::new()),
        );
    };
    let window = source.window.filter(|_| record.key.is_some());
    let key = match (window, &record.key) {
        (Some((kind, size_ms)), Some(key)) => split_window(key, kind, size_ms).map(|(key, _)| key),
        (_, key) => key.as_deref(),
    };
    let key = decode(key, &source.key_format, &kinds(source, true));
    (key, decode(record.value.as_deref(), &source.value_format, &kinds(source, false)))
}

pub(crate) fn record(
    expected: &CaseRecord,
    found: &TopicRecord,
    source: Option<&SourceDescription>,
    has_inputs: bool,
) -> Result<(), String> {
    let (key, value) = decoded(found, source);
    let differ = |what: &str, expected: &dyn std::fmt::Display, found: &dyn std::fmt::Display| {
        Err(format!("{what} is {found}, expected {expected}"))
    };
    let none = Kinds::new();
    let parts = [
        ("the key", &expected.key, key?, source.map_or(none.clone(), |source| kinds(source, true))),
        ("the value", &expected.value, value?, source.map_or(none, |source| kinds(source, false))),
    ];
    for (what, expected, found, kinds) in parts {
        let expected = expected.as_ref().unwrap_or(&Json::Null);
        if !is_same(expected, &found, &kinds) {
            return differ(what, expected, &found);
        }
    }
    let window = source.and_then(|source| source.window).zip(found.key.as_deref());
    let window =
        window.and_then(|((kind, size_ms), key)| split_window(key, kind, size_ms)).map(|(_, window)| window);
    if expected.window != window {
        return Err(format!("the window is {window:?}, expected {:?}", expected.window));
    }
    let is_any = |time: i64| !has_inputs && time == 0;
    if let Some(time) = expected.timestamp.filter(|time| *time != found.timestamp && !is_any(*time)) {
        return differ("the timestamp", &time, &found.timestamp);
    }
    let headers: Vec<CaseHeader> = found
        .headers
        .as_slice()
        .iter()
        .map(|header| CaseHeader { key: header.key.clone(), value: header.value.as_deref().map(base64) })
        .collect();
    let expected = expected.headers.as_deref().unwrap_or_default();
    if headers != expected {
        Err(format!("the headers are {headers:?}, expected {expected:?}"))
    } else {
        Ok(())
    }
}

/// Compares a key or value. `kinds` are its columns.
fn is_same(expected: &Json, found: &Json, kinds: &Kinds<'_>) -> bool {
    let kind_of = |name: &str| {
        let kind = kinds.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        kind.map_or("", |(_, kind)| *kind)
    };
    match (expected, found) {
        (Json::Object(expected), Json::Object(found)) if kinds.len() != 1 || is_wrapped(expected, kinds) => {
            fields(expected, found, &|name, expected, found| same(expected, found, kind_of(name)))
        }
        _ => same(expected, found, kinds.first().map_or("", |(_, kind)| kind)),
    }
}

fn is_wrapped(fields: &[(String, Json)], kinds: &Kinds<'_>) -> bool {
    fields.len() == 1 && fields[0].0.eq_ignore_ascii_case(kinds[0].0)
}

fn fields(
    expected: &[(String, Json)],
    found: &[(String, Json)],
    same: &dyn Fn(&str, &Json, &Json) -> bool,
) -> bool {
    let value = |name: &str| {
        let exact = found.iter().find(|(known, _)| known == name);
        exact
            .or_else(|| found.iter().find(|(known, _)| *known == name.to_uppercase()))
            .map(|(_, value)| value)
    };
    expected.len() == found.len()
        && expected
            .iter()
            .all(|(name, expected)| value(name).is_some_and(|found| same(name, expected, found)))
}

fn same(expected: &Json, found: &Json, kind: &str) -> bool {
    match (expected, found) {
        (Json::Number(expected), Json::Number(found)) => same_number(expected, found, kind),
        // Cases write a decimal as a string if its scale matters.
        (Json::Text(expected), Json::Number(found)) if kind.contains("DECIMAL") => {
            let unpadded =
                |text: &str| (text.starts_with('-'), text.trim_start_matches(['-', '0']).to_owned());
            unpadded(expected) == unpadded(found) || same_number(expected, found, kind)
        }
        (Json::Array(expected), Json::Array(found)) => {
            expected.len() == found.len()
                && expected.iter().zip(found).all(|(expected, found)| same(expected, found, kind))
        }
        (Json::Object(expected), Json::Object(found)) => {
            fields(expected, found, &|_, expected, found| same(expected, found, kind))
        }
        _ => expected == found,
    }
}

fn same_number(expected: &str, found: &str, kind: &str) -> bool {
    if kind.contains("DECIMAL") && !kind.contains("DOUBLE") {
        return expected == found;
    }
    match (expected.parse::<i64>(), found.parse::<i64>()) {
        (Ok(expected), Ok(found)) => expected == found,
        _ => match (expected.parse::<f64>(), found.parse::<f64>()) {
            (Ok(expected), Ok(found)) => {
                expected == found || (expected - found).abs() < TOLERANCE * expected.abs().min(1.0)
            }
            _ => expected == found,
        },
    }
}

/// Compares the streams and tables that exist after the last statement.
pub(crate) fn sources(case: &Case, session: &Session) -> Result<(), String> {
    let sources = session.sources();
    let named = case.post.iter().flat_map(|post| &post.sources);
    for expected in named.chain(case.known_sources.iter().flatten()) {
        let found = sources.iter().find(|source| source.name == expected.name);
        let found = found.ok_or_else(|| format!("source {} does not exist", expected.name))?;
        source(expected, found).map_err(|problem| format!("{}: {problem}", expected.name))?;
    }
    let blacklist = case.post.iter().filter_map(|post| post.topics.as_ref()?.blacklist.as_deref());
    for pattern in blacklist {
        let pattern = Regex::new(&format!("^(?:{pattern})$")).map_err(|error| error.to_string())?;
        for query in session.queries().map_err(|error| error.to_string())? {
            let described = query.topology.describe();
            let mut names = described.split([' ', '[', ']', ',', '(', ')', '\n']);
            if let Some(name) = names.find(|name| pattern.is_match(name)) {
                return Err(format!("unexpected topic {name}"));
            }
        }
    }
    Ok(())
}

fn source(expected: &PostSource, found: &SourceDescription) -> Result<(), String> {
    let kind = if found.is_table { "TABLE" } else { "STREAM" };
    if !expected.kind.eq_ignore_ascii_case(kind) {
        return Err(format!("it is a {kind}, expected {}", expected.kind));
    }
    if let Some(schema) =
        expected.schema.as_ref().filter(|schema| normalized(schema) != normalized(&found.schema))
    {
        return Err(format!("its schema is {}, expected {schema}", found.schema));
    }
    let name = |format: &Json| match format {
        Json::Object(fields) => fields
            .iter()
            .find(|(name, _)| name == "format")
            .map(|(_, format)| format.plain())
            .unwrap_or_default(),
        format => format.plain(),
    };
    for (format, found) in
        [(&expected.key_format, &found.key_format), (&expected.value_format, &found.value_format)]
    {
        if let Some(format) = format.as_ref().map(name).filter(|format| format != found) {
            return Err(format!("a format is {found}, expected {format}"));
        }
    }
    Ok(())
}

/// Normalizes the case, quoting, whitespace and type aliases of a schema.
fn normalized(schema: &str) -> String {
    let mut words = schema.to_uppercase().replace('`', " ");
    for (long, short) in [("VARCHAR", "STRING"), ("INTEGER", "INT"), ("PRIMARY KEY", "KEY")] {
        words = words.replace(long, short);
    }
    words
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .replace(" ,", ",")
        .replace(", ", ",")
        .replace("< ", "<")
}
