//! Finds the subschemas that apply to one value of a record, and with them the defaults of its absent properties.
//!
//! The search follows the record from its root, so recursion, tuples and `patternProperties` need no special treatment.
//! The record is assumed to be valid: if all but one alternative of `oneOf` or `anyOf` reject a value, that one applies.
//! `if` and `dependentSchemas` are not evaluated.

use std::collections::{HashMap, HashSet};

use super::{JsonSchema, Subschema};
use crate::limits::Budget;
use crate::{InvalidData, Json};

/// A value of a record, with the path that leads to it.
#[derive(Debug, Clone, Copy)]
pub struct ValuePath<'a> {
    /// The value.
    pub json: &'a Json,
    step: PathStep<'a>,
}

#[derive(Debug, Clone, Copy)]
enum PathStep<'a> {
    Root,
    Property { object: &'a ValuePath<'a>, name: &'a str },
    Element { array: &'a ValuePath<'a>, index: usize },
}

impl<'a> ValuePath<'a> {
    /// Returns the path of a whole record.
    #[must_use]
    pub fn root(json: &'a Json) -> Self {
        Self { json, step: PathStep::Root }
    }

    /// Returns the path of a property of this value.
    #[must_use]
    pub fn property(&'a self, name: &'a str, json: &'a Json) -> Self {
        Self { json, step: PathStep::Property { object: self, name } }
    }

    /// Returns the path of an element of this value.
    #[must_use]
    pub fn element(&'a self, index: usize, json: &'a Json) -> Self {
        Self { json, step: PathStep::Element { array: self, index } }
    }
}

/// The subschemas that apply to one value, the most specific first.
#[derive(Debug, Default)]
pub struct Applicable<'s>(Vec<Subschema<'s>>);

impl<'s> Applicable<'s> {
    /// Returns the names under `properties`. A name can repeat.
    pub fn property_names(&self) -> impl Iterator<Item = &'s str> + Clone {
        self.0.iter().flat_map(|part| members(part.json, "properties")).map(|(name, _)| name.as_str())
    }
}

/// Searches the defaults of one record.
#[derive(Debug)]
pub struct DefaultSearch<'s> {
    schema: &'s JsonSchema,
    /// The targets of the `$ref`s that were followed, by the address of the referring schema.
    targets: HashMap<*const Json, Option<Subschema<'s>>>,
}

fn members<'a>(json: &'a Json, keyword: &str) -> &'a [(String, Json)] {
    json.get(keyword).map_or(&[][..], Json::members)
}

fn elements<'a>(json: &'a Json, keyword: &str) -> &'a [Json] {
    json.get(keyword).map_or(&[][..], Json::elements)
}

/// Returns whether the keyword `type` allows the JSON type of a value. A fraction passes as an integer.
fn allows_type(keywords: &Json, value: &Json) -> bool {
    let is_named = |name: &Json| match value {
        Json::Null => name.as_str() == Some("null"),
        Json::Boolean(_) => name.as_str() == Some("boolean"),
        Json::Number(_) => matches!(name.as_str(), Some("number" | "integer")),
        Json::String(_) => name.as_str() == Some("string"),
        Json::Array(_) => name.as_str() == Some("array"),
        Json::Object(_) => name.as_str() == Some("object"),
    };
    match keywords.get("type") {
        Some(Json::Array(names)) => names.iter().any(is_named),
        Some(name) => is_named(name),
        None => *keywords != Json::Boolean(false),
    }
}

/// Returns false if `type`, `const` or `enum` certainly rejects a value. Containers are not compared.
fn allows_value(keywords: &Json, value: &Json) -> bool {
    let may_equal = |constant: &Json| match value {
        Json::Array(_) | Json::Object(_) => true,
        Json::Number(_) => constant.as_number::<f64>() == value.as_number::<f64>(),
        _ => constant == value,
    };
    allows_type(keywords, value)
        && keywords.get("const").is_none_or(may_equal)
        && keywords.get("enum").is_none_or(|constants| constants.elements().iter().any(may_equal))
}

/// Returns the subschema of an element, in the notation of any draft.
fn element_schema(array: Subschema<'_>, index: usize) -> Option<Subschema<'_>> {
    let has_item_list = matches!(array.json.get("items"), Some(Json::Array(_)));
    let leading = elements(array.json, if has_item_list { "items" } else { "prefixItems" });
    let others = || array.get(if has_item_list { "additionalItems" } else { "items" });
    leading.get(index).map(|json| array.child(json)).or_else(others)
}

impl<'s> DefaultSearch<'s> {
    /// Starts the search for one record.
    #[must_use]
    pub fn new(schema: &'s JsonSchema) -> Self {
        Self { schema, targets: HashMap::new() }
    }

    /// Returns the subschemas that apply to a value, or none if the schema has no default to search for.
    ///
    /// # Errors
    /// [`InvalidData`] if the record exceeds its budget.
    pub fn applicable(
        &mut self,
        path: &ValuePath<'_>,
        budget: &mut Budget,
    ) -> Result<Applicable<'s>, InvalidData> {
        if !self.schema.has_defaults() {
            return Ok(Applicable::default());
        }
        let mut pending = match path.step {
            PathStep::Root => vec![self.schema.root()],
            PathStep::Property { object, name } => {
                let of_object = self.applicable(object, budget)?;
                self.property_schemas(&of_object.0, name, budget)?
            }
            PathStep::Element { array, index } => {
                let of_array = self.applicable(array, budget)?;
                of_array.0.into_iter().filter_map(|part| element_schema(part, index)).collect()
            }
        };
        let mut applicable = Vec::new();
        let mut seen = HashSet::new();
        while !pending.is_empty() {
            let mut parts = self.with_certain_parts(pending, budget)?;
            parts.retain(|part| seen.insert(std::ptr::from_ref(part.json)));
            pending = Vec::new();
            for part in &parts {
                for keyword in ["oneOf", "anyOf"] {
                    pending.extend(self.only_alternative(*part, keyword, path.json, budget)?);
                }
            }
            applicable.extend(parts);
        }
        Ok(Applicable(applicable))
    }

    /// Returns the most specific default of a property whose JSON type the property allows.
    ///
    /// # Errors
    /// [`InvalidData`] if the record exceeds its budget.
    pub fn default_of(
        &mut self,
        object: &Applicable<'s>,
        name: &str,
        budget: &mut Budget,
    ) -> Result<Option<&'s Json>, InvalidData> {
        let declarations = self.property_schemas(&object.0, name, budget)?;
        let parts = self.with_certain_parts(declarations, budget)?;
        for default in parts.iter().filter_map(|part| part.json.get("default")) {
            budget.compare(parts.len())?;
            if *default == Json::Null || parts.iter().all(|part| allows_type(part.json, default)) {
                return Ok(Some(default));
            }
        }
        Ok(None)
    }

    /// Returns the subschemas of a property. `additionalProperties` applies only if no name or pattern beside it does.
    fn property_schemas(
        &self,
        object: &[Subschema<'s>],
        name: &str,
        budget: &mut Budget,
    ) -> Result<Vec<Subschema<'s>>, InvalidData> {
        let mut found = Vec::new();
        for part in object {
            let patterns = members(part.json, "patternProperties");
            budget.compare(1 + patterns.len())?;
            let earlier_count = found.len();
            found.extend(part.get("properties").and_then(|properties| properties.get(name)));
            for (pattern, json) in patterns {
                if self.schema.matches_pattern(pattern, name) {
                    found.push(part.child(json));
                }
            }
            if found.len() == earlier_count {
                found.extend(part.get("additionalProperties"));
            }
        }
        Ok(found)
    }

    /// Appends the targets of `$ref` and the members of `allOf`, level by level.
    fn with_certain_parts(
        &mut self,
        mut parts: Vec<Subschema<'s>>,
        budget: &mut Budget,
    ) -> Result<Vec<Subschema<'s>>, InvalidData> {
        let mut expanded = HashSet::new();
        let mut next = 0;
        while let Some(&part) = parts.get(next) {
            next += 1;
            budget.compare(1)?;
            let is_leaf = part.json.get("$ref").is_none() && part.json.get("allOf").is_none();
            if is_leaf || !expanded.insert(std::ptr::from_ref(part.json)) {
                continue;
            }
            parts.extend(*self.targets.entry(part.json).or_insert_with(|| part.referenced()));
            parts.extend(elements(part.json, "allOf").iter().map(|json| part.child(json)));
        }
        Ok(parts)
    }

    /// Returns the alternative under a keyword that may accept a value, if there is exactly one.
    fn only_alternative(
        &mut self,
        schema: Subschema<'s>,
        keyword: &str,
        value: &Json,
        budget: &mut Budget,
    ) -> Result<Option<Subschema<'s>>, InvalidData> {
        let mut only = None;
        for json in elements(schema.json, keyword) {
            let alternative = schema.child(json);
            if self.may_accept(alternative, value, budget)? && only.replace(alternative).is_some() {
                return Ok(None);
            }
        }
        Ok(only)
    }

    /// Checks the type and the required properties of a value, and the types and constants of its own properties.
    fn may_accept(
        &mut self,
        schema: Subschema<'s>,
        value: &Json,
        budget: &mut Budget,
    ) -> Result<bool, InvalidData> {
        let parts = self.with_certain_parts(vec![schema], budget)?;
        let lacks_property = |name: &Json| {
            matches!(value, Json::Object(_)) && name.as_str().is_some_and(|name| value.get(name).is_none())
        };
        for part in &parts {
            let required = elements(part.json, "required");
            budget.compare(required.len())?;
            if !allows_value(part.json, value) || required.iter().any(lacks_property) {
                return Ok(false);
            }
        }
        for (name, property) in value.members() {
            let declarations = self.property_schemas(&parts, name, budget)?;
            if !self
                .with_certain_parts(declarations, budget)?
                .iter()
                .all(|part| allows_value(part.json, property))
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
