//! Finds the subschemas that describe the same value as a schema does.

use tidemill_schemas::Json;
use tidemill_schemas::json_schema::Subschema;
use tidemill_schemas::limits::MAX_DEPTH;

/// The levels of subschemas that [`any_part`] searches.
const SEARCH_DEPTH: usize = 4;
/// The defaults of one value that [`defaults`] returns. Each is compared with every member of a union.
const MAX_DEFAULTS: usize = 16;

fn members<'a>(schema: Subschema<'a>, keyword: &str) -> impl Iterator<Item = Subschema<'a>> + use<'a> {
    schema.json.get(keyword).map_or(&[][..], Json::elements).iter().map(move |json| schema.child(json))
}

/// Returns the subschemas that always apply: the target of `$ref` and the members of `allOf`.
pub(super) fn certain_parts(schema: Subschema<'_>) -> Vec<Subschema<'_>> {
    schema.referenced().into_iter().chain(members(schema, "allOf")).collect()
}

/// Returns the defaults of a value, the most specific first: the schema's own, those of its `$ref`s, and those in `allOf`.
pub(super) fn defaults(schema: Subschema<'_>) -> impl Iterator<Item = &Json> {
    let references = std::iter::successors(Some(schema), |schema| schema.referenced()).take(MAX_DEPTH);
    references.chain(members(schema, "allOf")).filter_map(|part| part.json.get("default")).take(MAX_DEFAULTS)
}

/// Returns the members of `oneOf` and `anyOf`.
pub(super) fn choices(schema: Subschema<'_>) -> Vec<Subschema<'_>> {
    members(schema, "oneOf").chain(members(schema, "anyOf")).collect()
}

/// Returns the subschemas that apply to some values.
pub(super) fn conditional_parts(schema: Subschema<'_>) -> Vec<Subschema<'_>> {
    let branches = ["then", "else"].into_iter().filter_map(|keyword| schema.get(keyword));
    let dependencies = ["dependencies", "dependentSchemas"]
        .into_iter()
        .flat_map(|keyword| schema.json.get(keyword).map_or(&[][..], Json::members))
        .filter(|(_, json)| matches!(json, Json::Object(_)))
        .map(|(_, json)| schema.child(json));
    choices(schema).into_iter().chain(branches).chain(dependencies).collect()
}

/// Returns whether `holds` is true of a schema, or of a subschema that always applies.
pub(super) fn any_part(schema: Subschema<'_>, holds: fn(&Json) -> bool) -> bool {
    let mut level = vec![schema];
    for _ in 0..SEARCH_DEPTH {
        if level.iter().any(|part| holds(part.json)) {
            return true;
        }
        level = level.into_iter().flat_map(certain_parts).collect();
        level.sort_by_key(|part| std::ptr::from_ref(part.json));
        level.dedup_by_key(|part| std::ptr::from_ref(part.json));
    }
    false
}

pub(super) fn has_properties(json: &Json) -> bool {
    json.get("properties").is_some()
}

/// Returns whether a schema explicitly allows properties that it does not name.
pub(super) fn declares_other_properties(json: &Json) -> bool {
    let allows = |keyword: &str| json.get(keyword).is_some_and(|values| *values != Json::Boolean(false));
    ["patternProperties", "additionalProperties", "unevaluatedProperties"].into_iter().any(allows)
}
