//! Finds the subschemas that apply to one value of a record, and with them the defaults of its absent properties.
//!
//! The search follows the record from its root, so recursion, tuples and `patternProperties` need no special treatment.
//! The record is assumed to be valid: if all but one alternative of `oneOf` or `anyOf` reject a value, that one applies.
//! In a union, which has no properties beside its alternatives, the one that declares most of the value's properties does.
//! `if` and `dependentSchemas` are not evaluated.

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use super::{JsonSchema, Subschema};
use crate::limits::Budget;
use crate::{InvalidData, Json};

const CHOICES: [&str; 2] = ["oneOf", "anyOf"];
/// Alternatives that are nested more deeply are taken to accept a value.
const MAX_NESTED_CHOICES: usize = 4;

/// A value of a record, with the path that leads to it.
#[derive(Debug)]
pub struct ValuePath<'a> {
    /// The value.
    pub json: &'a Json,
    step: PathStep<'a>,
    depth: usize,
    /// Identifies the value in the cache of a search, once that has visited it.
    visit: Cell<Option<usize>>,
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
        Self::new(json, PathStep::Root, 0)
    }

    fn new(json: &'a Json, step: PathStep<'a>, depth: usize) -> Self {
        Self { json, step, depth, visit: Cell::new(None) }
    }

    /// Returns the path of a property of this value.
    #[must_use]
    pub fn property(&'a self, name: &'a str, json: &'a Json) -> Self {
        Self::new(json, PathStep::Property { object: self, name }, self.depth + 1)
    }

    /// Returns the path of an element of this value.
    #[must_use]
    pub fn element(&'a self, index: usize, json: &'a Json) -> Self {
        Self::new(json, PathStep::Element { array: self, index }, self.depth + 1)
    }

    /// Returns the same path with another value, such as its default.
    #[must_use]
    pub fn with_value(&self, json: &'a Json) -> Self {
        Self::new(json, self.step, self.depth)
    }
}

/// The subschemas that apply to one value, the most specific first.
#[derive(Debug, Clone, Default)]
pub struct Applicable<'s>(Rc<[Subschema<'s>]>);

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
    /// The last value that was visited at each depth. A walk thus finds each container once for all its members.
    visited: HashMap<usize, VisitedValue<'s>>,
    visit_count: usize,
}

#[derive(Debug)]
struct VisitedValue<'s> {
    visit: usize,
    applicable: Applicable<'s>,
}

/// Which of the subschemas in `$ref` and `allOf` comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Precedence {
    /// The order for the defaults of a value itself.
    Earlier,
    /// The order for the properties of an object, where a later subschema overrides its base.
    Later,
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

/// Returns false if `type`, `const` or `enum` certainly rejects a value. The contents of containers are not compared.
fn allows_value(keywords: &Json, value: &Json) -> bool {
    let may_equal = |constant: &Json| match value {
        Json::Array(_) | Json::Object(_) => constant.type_name() == value.type_name(),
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
        Self { schema, targets: HashMap::new(), visited: HashMap::new(), visit_count: 0 }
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
        if let Some(known) =
            self.visited.get(&path.depth).filter(|known| path.visit.get() == Some(known.visit))
        {
            return Ok(known.applicable.clone());
        }
        let declarations = match path.step {
            PathStep::Root => vec![self.schema.root()],
            PathStep::Property { object, name } => {
                let of_object = self.applicable(object, budget)?;
                self.property_schemas(&of_object.0, name, budget)?
            }
            PathStep::Element { array, index } => {
                let of_array = self.applicable(array, budget)?;
                of_array.0.iter().filter_map(|part| element_schema(*part, index)).collect()
            }
        };
        let applicable = Applicable(self.with_alternatives(declarations, path.json, budget)?.into());
        self.visit_count += 1;
        path.visit.set(Some(self.visit_count));
        self.visited
            .insert(path.depth, VisitedValue { visit: self.visit_count, applicable: applicable.clone() });
        Ok(applicable)
    }

    /// Returns the declarations of a value with their certain parts, followed by the alternatives that apply to it.
    fn with_alternatives(
        &mut self,
        mut pending: Vec<Subschema<'s>>,
        value: &Json,
        budget: &mut Budget,
    ) -> Result<Vec<Subschema<'s>>, InvalidData> {
        let mut applicable: Vec<Subschema<'s>> = Vec::new();
        let mut seen = HashSet::new();
        while !pending.is_empty() {
            let mut parts =
                self.with_certain_parts(std::mem::take(&mut pending), Precedence::Later, budget)?;
            parts.retain(|part| seen.insert(std::ptr::from_ref(part.json)));
            applicable.extend(&parts);
            let is_union = applicable.iter().all(|part| part.json.get("properties").is_none());
            for part in parts {
                for keyword in CHOICES {
                    let candidates = self.candidates(part, keyword, value, budget)?;
                    if is_union || candidates.len() == 1 {
                        pending.extend(self.best_fit(&candidates, value, budget)?);
                    }
                }
            }
        }
        Ok(applicable)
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
        let mut parts = self.with_certain_parts(declarations.clone(), Precedence::Earlier, budget)?;
        // A type that is only made nullable keeps its default.
        let is_null = |schema: &Subschema<'_>| schema.json.text("type") == Some("null");
        for part in parts.clone() {
            let alternatives = CHOICES.into_iter().flat_map(|keyword| elements(part.json, keyword));
            let types: Vec<_> =
                alternatives.map(|json| part.child(json)).filter(|schema| !is_null(schema)).collect();
            budget.compare(types.len())?;
            if types.len() == 1 {
                parts.extend(self.with_certain_parts(types, Precedence::Earlier, budget)?);
            }
        }
        for default in parts.iter().filter_map(|part| part.json.get("default")) {
            let has_type = |keywords: &Json| allows_type(keywords, default);
            if *default == Json::Null || self.passes(declarations.clone(), &has_type, 0, budget)? {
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

    /// Returns each schema followed by the target of its `$ref` and the members of its `allOf`, depth first.
    fn with_certain_parts(
        &mut self,
        mut pending: Vec<Subschema<'s>>,
        precedence: Precedence,
        budget: &mut Budget,
    ) -> Result<Vec<Subschema<'s>>, InvalidData> {
        let mut parts = Vec::with_capacity(pending.len());
        let mut expanded = HashSet::new();
        pending.reverse();
        while let Some(part) = pending.pop() {
            budget.compare(1)?;
            parts.push(part);
            let is_leaf = part.json.get("$ref").is_none() && part.json.get("allOf").is_none();
            if is_leaf || !expanded.insert(std::ptr::from_ref(part.json)) {
                continue;
            }
            let start = pending.len();
            pending.extend(*self.targets.entry(part.json).or_insert_with(|| part.referenced()));
            pending.extend(elements(part.json, "allOf").iter().map(|json| part.child(json)));
            if precedence == Precedence::Earlier {
                pending[start..].reverse();
            }
        }
        Ok(parts)
    }

    /// Returns whether `test` holds for the keywords of all certain parts, and of one alternative in each of their choices.
    fn passes(
        &mut self,
        schemas: Vec<Subschema<'s>>,
        test: &dyn Fn(&Json) -> bool,
        depth: usize,
        budget: &mut Budget,
    ) -> Result<bool, InvalidData> {
        for part in self.with_certain_parts(schemas, Precedence::Earlier, budget)? {
            if !test(part.json) {
                return Ok(false);
            }
            for keyword in CHOICES.into_iter().filter(|_| depth < MAX_NESTED_CHOICES) {
                let alternatives = elements(part.json, keyword);
                let mut has_passed = alternatives.is_empty();
                for json in alternatives {
                    has_passed =
                        has_passed || self.passes(vec![part.child(json)], test, depth + 1, budget)?;
                }
                if !has_passed {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Returns the alternatives under a keyword that may accept a value. They are checked by its type and required properties,
    /// and if several remain, by the types and constants of its own properties.
    fn candidates(
        &mut self,
        schema: Subschema<'s>,
        keyword: &str,
        value: &Json,
        budget: &mut Budget,
    ) -> Result<Vec<Subschema<'s>>, InvalidData> {
        let is_missing = |name: &Json| {
            matches!(value, Json::Object(_)) && name.as_str().is_some_and(|name| value.get(name).is_none())
        };
        let accepts = |keywords: &Json| {
            allows_value(keywords, value) && !elements(keywords, "required").iter().any(is_missing)
        };
        let mut of_its_type = Vec::new();
        for json in elements(schema.json, keyword) {
            if self.passes(vec![schema.child(json)], &accepts, 0, budget)? {
                of_its_type.push(schema.child(json));
            }
        }
        if of_its_type.len() <= 1 {
            return Ok(of_its_type);
        }
        let mut candidates = Vec::new();
        for alternative in of_its_type {
            if self.accepts_properties(alternative, value, budget)? {
                candidates.push(alternative);
            }
        }
        Ok(candidates)
    }

    fn accepts_properties(
        &mut self,
        schema: Subschema<'s>,
        value: &Json,
        budget: &mut Budget,
    ) -> Result<bool, InvalidData> {
        let parts = self.with_certain_parts(vec![schema], Precedence::Later, budget)?;
        for (name, property) in value.members() {
            let declarations = self.property_schemas(&parts, name, budget)?;
            if !self.passes(declarations, &|keywords| allows_value(keywords, property), 0, budget)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the first of the candidates that declare the most properties of a value.
    fn best_fit(
        &mut self,
        candidates: &[Subschema<'s>],
        value: &Json,
        budget: &mut Budget,
    ) -> Result<Option<Subschema<'s>>, InvalidData> {
        let mut best = candidates.first().copied();
        let mut best_count = 0;
        for candidate in candidates.iter().filter(|_| candidates.len() > 1) {
            let parts = self.with_certain_parts(vec![*candidate], Precedence::Later, budget)?;
            let mut count = 0;
            for (name, _) in value.members() {
                count += usize::from(!self.property_schemas(&parts, name, budget)?.is_empty());
            }
            if count > best_count {
                best = Some(*candidate);
                best_count = count;
            }
        }
        Ok(best)
    }
}
