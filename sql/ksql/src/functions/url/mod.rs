//! URL functions. `parts` splits a URL into components, and `percent` handles percent-encoding.

mod parts;
mod percent;
#[cfg(test)]
mod tests;

use parts::Parts;
use tidemill_sql_core::value::Value;

use super::overload::{failure, mismatch, string};
use super::signature::{Function, Outcome, Overload, ParameterKind};

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "URL_DECODE_PARAM",
        description: "Decodes a percent-encoded URL parameter value.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            let [Value::String(text)] = values else { return mismatch(values) };
            match percent::decode(&text.replace('+', " ")) {
                Some(decoded) => Ok(Value::text(decoded)),
                None => failure(format!("'{text}' has an incomplete escape")),
            }
        })],
    },
    Function {
        name: "URL_ENCODE_PARAM",
        description: "Percent-encodes a string for use as a URL parameter value.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            let [Value::String(text)] = values else { return mismatch(values) };
            Ok(Value::text(percent::encode(text)))
        })],
    },
    Function {
        name: "URL_EXTRACT_FRAGMENT",
        description: "Returns the fragment of a URL: the part after #.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            part(values, |url| decoded(url.fragment))
        })],
    },
    Function {
        name: "URL_EXTRACT_HOST",
        description: "Returns the host name of a URL.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            part(values, |url| url.host.map_or(Value::Null, Value::text))
        })],
    },
    Function {
        name: "URL_EXTRACT_PARAMETER",
        description: "Returns the value of a query parameter of a URL.",
        overloads: &[Overload::strict(
            &[string("input"), string("paramToFind")],
            ParameterKind::String,
            parameter,
        )],
    },
    Function {
        name: "URL_EXTRACT_PATH",
        description: "Returns the path of a URL.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            part(values, |url| decoded(url.path))
        })],
    },
    Function {
        name: "URL_EXTRACT_PORT",
        description: "Returns the port of a URL, or NULL if it specifies none.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::Integer, |values| {
            part(values, |url| url.port.map_or(Value::Null, Value::Integer))
        })],
    },
    Function {
        name: "URL_EXTRACT_PROTOCOL",
        description: "Returns the protocol of a URL, such as http.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            part(values, |url| url.scheme.map_or(Value::Null, Value::text))
        })],
    },
    Function {
        name: "URL_EXTRACT_QUERY",
        description: "Returns the query string of a URL: the part between ? and #.",
        overloads: &[Overload::strict(&[string("input")], ParameterKind::String, |values| {
            part(values, |url| decoded(url.query))
        })],
    },
];

fn part(values: &[Value], of: fn(&Parts<'_>) -> Value) -> Outcome {
    let [Value::String(text)] = values else { return mismatch(values) };
    Parts::read(text)
        .map_or_else(|| failure(format!("URL input has invalid syntax: {text}")), |url| Ok(of(&url)))
}

fn decoded(part: Option<&str>) -> Value {
    part.and_then(percent::decode).map_or(Value::Null, Value::text)
}

fn parameter(values: &[Value]) -> Outcome {
    let [url, Value::String(name)] = values else { return mismatch(values) };
    let Value::String(query) = part(std::slice::from_ref(url), |url| decoded(url.query))? else {
        return Ok(Value::Null);
    };
    let parameters = query.split('&').map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")));
    let found = parameters.into_iter().find(|(other, _)| *other == &**name);
    Ok(found.map_or(Value::Null, |(_, value)| Value::text(value)))
}
