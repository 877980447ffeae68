//! `EXTRACTJSONFIELD`: parses a JSON path and follows it through a document.

use tidemill_sql_core::value::Value;

use super::super::argument_cache::ArgumentCache;
use super::super::overload::mismatch;
use super::super::signature::{BoundFunction, EvaluationError, Outcome};
use super::document::Json;

pub(in crate::functions) fn path(text: &str) -> Result<Vec<String>, EvaluationError> {
    steps(text).ok_or_else(|| EvaluationError(format!("Invalid JSON path: '{text}'")))
}

pub(super) fn extract() -> BoundFunction {
    let paths = ArgumentCache::new(path);
    Box::new(move |values| match values {
        [Value::Null, _] | [_, Value::Null] => Ok(Value::Null),
        [Value::String(text), Value::String(path)] => paths.with(path, |steps| follow(text, steps)),
        _ => mismatch(values),
    })
}

fn follow(text: &str, steps: &[String]) -> Outcome {
    let mut current = Json::read(text)?;
    for step in steps {
        let Some(json) = current else { break };
        current = match json.elements() {
            Some(elements) => step.parse().ok().and_then(|index: usize| elements.get(index).copied()),
            None => json.field(step),
        };
    }
    Ok(current.map_or(Value::Null, |json| Value::text(json.text())))
}

/// Parses a path made of `$.name`, `$[0]` and `$["any name"]` steps.
fn steps(path: &str) -> Option<Vec<String>> {
    let mut rest = path.strip_prefix('$')?;
    let mut steps = Vec::new();
    while !rest.is_empty() {
        let step;
        if let Some(quoted) = rest.strip_prefix("[\"") {
            (step, rest) = quoted_step(quoted)?;
        } else {
            let is_subscript = rest.starts_with('[');
            let name = rest.strip_prefix(['[', '.'])?;
            let belongs = |character: char| {
                character.is_alphanumeric() || character == '_' || !is_subscript && ":@".contains(character)
            };
            let (found, after) =
                name.split_at(name.find(|character| !belongs(character)).unwrap_or(name.len()));
            rest = if is_subscript { after.strip_prefix(']')? } else { after };
            step = found.to_owned();
            if step.is_empty() {
                return None;
            }
        }
        steps.push(step);
    }
    Some(steps)
}

/// Parses a step up to `"]`. A backslash escapes a quote or a backslash.
fn quoted_step(text: &str) -> Option<(String, &str)> {
    let mut characters = text.chars();
    let mut step = String::new();
    loop {
        match characters.next()? {
            '"' => return Some((step, characters.as_str().strip_prefix(']')?)),
            '\\' => step.push(characters.next().filter(|escaped| "\"\\".contains(*escaped))?),
            other => step.push(other),
        }
    }
}
