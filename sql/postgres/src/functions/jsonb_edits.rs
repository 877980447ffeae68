//! Tests and changes `jsonb` values (section 9.16 of the Postgres manual).

use tidemill_sql_core::exact::jsonb::{self, Json};
use tidemill_sql_core::exact::{Numeric, ValueError};
use tidemill_sql_core::value::Value;

use crate::call::{Call, text_of};
use crate::json_text::{position, quoted};
use crate::signature::{Definition, Outcome, strict};

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("@> or jsonb_contains(jsonb, jsonb) bool", |call| {
        Ok(Value::Boolean(contains_at_top(&argument(call, 0)?, &argument(call, 1)?)))
    }),
    strict("<@ or jsonb_contained(jsonb, jsonb) bool", |call| {
        Ok(Value::Boolean(contains_at_top(&argument(call, 1)?, &argument(call, 0)?)))
    }),
    strict("? or jsonb_exists(jsonb, text) bool", |call| {
        Ok(Value::Boolean(has_key(&argument(call, 0)?, call.text(1))))
    }),
    strict("?| or ?& or jsonb_exists_any or jsonb_exists_all(jsonb, text[]) bool", |call| {
        let json = argument(call, 0)?;
        let mut found =
            call.elements(1).iter().filter(|key| !key.is_null()).map(|key| has_key(&json, text_of(key)));
        Ok(Value::Boolean(if ["?|", "jsonb_exists_any"].contains(&call.name()) {
            found.any(|is_found| is_found)
        } else {
            found.all(|is_found| is_found)
        }))
    }),
    strict("||(jsonb, jsonb) jsonb", |call| {
        let as_elements = |json| if let Json::Array(elements) = json { elements } else { vec![json] };
        jsonb::to_value(&match (argument(call, 0)?, argument(call, 1)?) {
            (Json::Object(one), Json::Object(other)) => Json::Object([one, other].concat()),
            (one, other) => Json::Array([as_elements(one), as_elements(other)].concat()),
        })
    }),
    strict("-(jsonb, text) jsonb", |call| remove_keys(call, &call.values[1..])),
    strict("-(jsonb, text[]) jsonb", |call| remove_keys(call, call.elements(1))),
    strict("-(jsonb, int4) jsonb", |call| {
        let Json::Array(mut elements) = argument(call, 0)? else {
            return Err(ValueError::undefined("only an array has elements to delete by index"));
        };
        if let Some(position) = position(call.integer(1), elements.len()) {
            elements.remove(position);
        }
        jsonb::to_value(&Json::Array(elements))
    }),
    strict("#-(jsonb, text[]) jsonb", |call| edit(call, &Edit::Delete)),
    strict("jsonb_set(jsonb, text[], jsonb) jsonb", set),
    strict("jsonb_set(jsonb, text[], jsonb, bool) jsonb", set),
    strict("jsonb_insert(jsonb, text[], jsonb) jsonb", insert),
    strict("jsonb_insert(jsonb, text[], jsonb, bool) jsonb", insert),
    strict("jsonb_strip_nulls(jsonb) jsonb", |call| jsonb::to_value(&without_nulls(argument(call, 0)?))),
    strict("json_strip_nulls(json) json", |call| {
        Ok(Value::text(without_nulls(argument(call, 0)?).to_string()))
    }),
    strict("jsonb_pretty(jsonb) text", |call| Ok(Value::text(pretty(&argument(call, 0)?, "\n")))),
];

fn argument(call: &Call<'_>, position: usize) -> Outcome<Json> {
    jsonb::parse(call.text(position))
}

fn is_scalar(json: &Json) -> bool {
    !matches!(json, Json::Array(_) | Json::Object(_))
}

/// At the top level, an array also contains its scalar elements.
fn contains_at_top(whole: &Json, part: &Json) -> bool {
    contains(whole, part)
        || (is_scalar(part) && whole.elements().iter().any(|element| contains(element, part)))
}

fn contains(whole: &Json, part: &Json) -> bool {
    match (whole, part) {
        (Json::Object(_), Json::Object(members)) => {
            members.iter().all(|(key, part)| whole.get(key).is_some_and(|member| contains(member, part)))
        }
        (Json::Array(elements), Json::Array(parts)) => {
            parts.iter().all(|part| elements.iter().any(|element| contains(element, part)))
        }
        (Json::Number(one), Json::Number(other)) => one.parse::<Numeric>() == other.parse(),
        _ => whole == part,
    }
}

fn has_key(json: &Json, key: &str) -> bool {
    json.get(key).is_some()
        || json.elements().iter().chain([json]).any(|element| element.as_str() == Some(key))
}

fn remove_keys(call: &Call<'_>, keys: &[Value]) -> Outcome {
    let is_removed = |name: &str| keys.iter().any(|key| !key.is_null() && text_of(key) == name);
    let mut json = argument(call, 0)?;
    match &mut json {
        Json::Object(members) => members.retain(|(key, _)| !is_removed(key)),
        Json::Array(elements) => elements.retain(|element| !element.as_str().is_some_and(is_removed)),
        _ => return Err(ValueError::undefined("cannot delete from scalar")),
    }
    jsonb::to_value(&json)
}

/// A change at the end of a path.
enum Edit {
    Delete,
    Set { value: Json, creates: bool },
    Insert { value: Json, is_after: bool },
}

fn set(call: &Call<'_>) -> Outcome {
    edit(call, &Edit::Set { value: argument(call, 2)?, creates: !call.has(3) || call.is_true(3) })
}

fn insert(call: &Call<'_>) -> Outcome {
    edit(call, &Edit::Insert { value: argument(call, 2)?, is_after: call.is_true(3) })
}

fn edit(call: &Call<'_>, edit: &Edit) -> Outcome {
    let mut json = argument(call, 0)?;
    if is_scalar(&json) {
        return Err(ValueError::undefined("cannot change a path in a scalar"));
    }
    let is_empty = json.members().is_empty() && json.elements().is_empty();
    if !is_empty || !matches!(edit, Edit::Delete | Edit::Set { creates: false, .. }) {
        edit_path(&mut json, call.elements(1), edit)?;
    }
    jsonb::to_value(&json)
}

/// Changes nothing if a step before the last does not exist. An index beyond an array adds at that end.
fn edit_path(json: &mut Json, path: &[Value], edit: &Edit) -> Outcome<()> {
    let (step, rest) = match path {
        [] => return Ok(()),
        [Value::String(step), rest @ ..] => (step, rest),
        _ => return Err(ValueError::undefined("a path element is null")),
    };
    match json {
        Json::Object(members) => match (members.iter().position(|(key, _)| **key == **step), edit) {
            (Some(found), _) if !rest.is_empty() => return edit_path(&mut members[found].1, rest, edit),
            (Some(found), Edit::Delete) => drop(members.remove(found)),
            (Some(found), Edit::Set { value, .. }) => members[found].1 = value.clone(),
            (Some(_), Edit::Insert { .. }) => {
                return Err(ValueError::undefined("cannot replace existing key"));
            }
            (None, Edit::Set { value, creates: true } | Edit::Insert { value, .. }) if rest.is_empty() => {
                members.push((step.to_string(), value.clone()))
            }
            (None, _) => {}
        },
        Json::Array(elements) => {
            let index: i32 = step
                .trim_ascii_start()
                .parse()
                .map_err(|_| ValueError::undefined(format!("path element \"{step}\" is not an integer")))?;
            match (position(index.into(), elements.len()), edit) {
                (Some(found), _) if !rest.is_empty() => return edit_path(&mut elements[found], rest, edit),
                (Some(found), Edit::Delete) => drop(elements.remove(found)),
                (Some(found), Edit::Set { value, .. }) => elements[found] = value.clone(),
                (Some(found), Edit::Insert { value, is_after }) => {
                    elements.insert(found + usize::from(*is_after), value.clone())
                }
                (None, Edit::Set { value, creates: true } | Edit::Insert { value, .. })
                    if rest.is_empty() =>
                {
                    elements.insert(if index < 0 { 0 } else { elements.len() }, value.clone());
                }
                (None, _) => {}
            }
        }
        _ => {}
    }
    Ok(())
}

fn without_nulls(json: Json) -> Json {
    match json {
        Json::Array(elements) => Json::Array(elements.into_iter().map(without_nulls).collect()),
        Json::Object(members) => {
            let kept = members.into_iter().filter(|(_, member)| *member != Json::Null);
            Json::Object(kept.map(|(key, member)| (key, without_nulls(member))).collect())
        }
        scalar => scalar,
    }
}

/// `line` is a line break with the indentation of the value.
fn pretty(json: &Json, line: &str) -> String {
    let inner = format!("{line}    ");
    let elements = json.elements().iter().map(|element| format!("{inner}{}", pretty(element, &inner)));
    let members = json
        .members()
        .iter()
        .map(|(key, member)| format!("{inner}{}: {}", quoted(key), pretty(member, &inner)));
    let items = elements.chain(members).collect::<Vec<_>>().join(",");
    match json {
        Json::Array(_) => format!("[{items}{line}]"),
        Json::Object(_) => format!("{{{items}{line}}}"),
        scalar => scalar.to_string(),
    }
}
