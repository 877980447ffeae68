//! Reads and builds `json` and `jsonb` values (section 9.16 of the Postgres manual).

use tidemill_sql_core::exact::{ValueError, jsonb};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::call::{Call, count_value};
use crate::json_text::{self, as_text, at_path, json_value, to_json, to_key};
use crate::signature::{Definition, Outcome, nullable, strict};

pub(super) const FUNCTIONS: &[Definition] = &[
    strict("->(T, text) T; T = json jsonb", |call| {
        Ok(part(call, json_text::member(call.text(0), call.text(1))))
    }),
    strict("->>(T, text) text; T = json jsonb", |call| {
        Ok(part(call, json_text::member(call.text(0), call.text(1))))
    }),
    strict("->(T, int4) T; T = json jsonb", element),
    strict("->>(T, int4) text; T = json jsonb", element),
    strict("#>(T, text[]) T; T = json jsonb", |call| Ok(part(call, at_path(call.text(0), call.elements(1))))),
    strict("#>>(T, text[]) text; T = json jsonb", |call| {
        Ok(part(call, at_path(call.text(0), call.elements(1))))
    }),
    strict("json_extract_path(json, text...) json", extract_path),
    strict("jsonb_extract_path(jsonb, text...) jsonb", extract_path),
    strict("json_extract_path_text(json, text...) text", extract_path),
    strict("jsonb_extract_path_text(jsonb, text...) text", extract_path),
    strict("json_typeof(json) text", type_of),
    strict("jsonb_typeof(jsonb) text", type_of),
    strict("json_array_length(json) int4", |call| count_value(elements(call)?.len())),
    strict("jsonb_array_length(jsonb) int4", |call| count_value(elements(call)?.len())),
    strict("json_array_elements(json) setof (value json)", element_rows),
    strict("jsonb_array_elements(jsonb) setof (value jsonb)", element_rows),
    strict("json_array_elements_text(json) setof (value text)", element_rows),
    strict("jsonb_array_elements_text(jsonb) setof (value text)", element_rows),
    strict("json_each(json) setof (key text, value json)", member_rows),
    strict("jsonb_each(jsonb) setof (key text, value jsonb)", member_rows),
    strict("json_each_text(json) setof (key text, value text)", member_rows),
    strict("jsonb_each_text(jsonb) setof (key text, value text)", member_rows),
    strict("json_object_keys(json) setof text", keys),
    strict("jsonb_object_keys(jsonb) setof text", keys),
    strict("to_json or row_to_json(any) json", convert),
    strict("array_to_json(anyarray) json", convert),
    strict("to_jsonb(any) jsonb", convert),
    nullable("json_build_array() json", build_array),
    nullable("json_build_array(any...) json", build_array),
    nullable("jsonb_build_array() jsonb", build_array),
    nullable("jsonb_build_array(any...) jsonb", build_array),
    nullable("json_build_object() json", build_object),
    nullable("json_build_object(any...) json", build_object),
    nullable("jsonb_build_object() jsonb", build_object),
    nullable("jsonb_build_object(any...) jsonb", build_object),
    strict("json_object(text[]) json", object_of_texts),
    strict("json_object(text[], text[]) json", object_of_texts),
    strict("jsonb_object(text[]) jsonb", object_of_texts),
    strict("jsonb_object(text[], text[]) jsonb", object_of_texts),
];

/// Returns a part of the argument as text if the function's name asks for that, and otherwise as JSON.
fn part(call: &Call<'_>, json: Option<&str>) -> Value {
    let wants_text = call.name().ends_with(">>") || call.name().ends_with("_text");
    json.map_or(Value::Null, |json| if wants_text { as_text(json) } else { Value::text(json) })
}

/// A `jsonb` scalar is stored as an array of one element, and Postgres shows that here.
fn element(call: &Call<'_>) -> Outcome {
    let json = call.text(0);
    let is_scalar = *call.kind(0) == SqlType::JSONB && !json.starts_with(['[', '{']);
    Ok(part(
        call,
        if is_scalar {
            json_text::position(call.integer(1), 1).map(|_| json)
        } else {
            json_text::element(json, call.integer(1))
        },
    ))
}

fn extract_path(call: &Call<'_>) -> Outcome {
    Ok(part(call, at_path(call.text(0), &call.values[1..])))
}

fn type_of(call: &Call<'_>) -> Outcome {
    Ok(Value::text(jsonb::parse(call.text(0))?.type_name()))
}

fn elements<'a>(call: &Call<'a>) -> Outcome<Vec<&'a str>> {
    json_text::elements(call.text(0))
        .ok_or_else(|| ValueError::undefined(format!("cannot call {} on a non-array", call.name())))
}

fn members<'a>(call: &Call<'a>) -> Outcome<Vec<(String, &'a str)>> {
    json_text::members(call.text(0))
        .ok_or_else(|| ValueError::undefined(format!("cannot call {} on a non-object", call.name())))
}

fn element_rows(call: &Call<'_>) -> Outcome {
    Ok(Value::array(
        elements(call)?.into_iter().map(|json| Value::structure(vec![part(call, Some(json))])).collect(),
    ))
}

fn member_rows(call: &Call<'_>) -> Outcome {
    let row = |(key, json): (String, &str)| Value::structure(vec![Value::text(key), part(call, Some(json))]);
    Ok(Value::array(members(call)?.into_iter().map(row).collect()))
}

fn keys(call: &Call<'_>) -> Outcome {
    Ok(Value::array(members(call)?.into_iter().map(|(key, _)| Value::text(key)).collect()))
}

fn argument_json(call: &Call<'_>, position: usize) -> Outcome<String> {
    to_json(call.value(position), call.kind(position), call.zone())
}

fn convert(call: &Call<'_>) -> Outcome {
    json_value(argument_json(call, 0)?, call.result())
}

fn build_array(call: &Call<'_>) -> Outcome {
    let elements =
        (0..call.values.len()).map(|position| argument_json(call, position)).collect::<Outcome<Vec<_>>>()?;
    json_value(format!("[{}]", elements.join(", ")), call.result())
}

fn object(call: &Call<'_>, members: impl Iterator<Item = Outcome<String>>) -> Outcome {
    json_value(format!("{{{}}}", members.collect::<Outcome<Vec<_>>>()?.join(", ")), call.result())
}

fn build_object(call: &Call<'_>) -> Outcome {
    if !call.values.len().is_multiple_of(2) {
        return Err(ValueError::argument(0, "argument list must have even number of elements"));
    }
    let member = |key| {
        Ok(format!(
            "{} : {}",
            to_key(call.value(key), call.kind(key), call.zone())?,
            argument_json(call, key + 1)?
        ))
    };
    object(call, (0..call.values.len()).step_by(2).map(member))
}

/// Takes alternating keys and values, or an array of each.
fn object_of_texts(call: &Call<'_>) -> Outcome {
    let texts = call.elements(0);
    let pairs: Vec<(&Value, &Value)> = match call.values.len() {
        1 if texts.len().is_multiple_of(2) => {
            texts.iter().step_by(2).zip(texts.iter().skip(1).step_by(2)).collect()
        }
        2 if texts.len() == call.elements(1).len() => texts.iter().zip(call.elements(1)).collect(),
        _ => return Err(ValueError::undefined("an object needs as many keys as values")),
    };
    let member = |(key, value)| {
        Ok(format!(
            "{} : {}",
            to_key(key, &SqlType::String, call.zone())?,
            to_json(value, &SqlType::String, call.zone())?
        ))
    };
    object(call, pairs.into_iter().map(member))
}
