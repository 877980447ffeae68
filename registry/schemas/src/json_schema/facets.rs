//! Splits a schema's keywords into independent constraints, which are compared separately.

use super::Subschema;
use crate::Json;

/// One constraint of a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Facet {
    /// The schema has no constraint.
    Anything,
    /// The schema is `false`.
    Nothing,
    /// One JSON type, with the keywords for that type.
    Type(&'static str),
    /// One of the keywords `enum`, `const`, `not` and `if`.
    Keyword(&'static str),
    /// One of the keywords `allOf`, `anyOf` and `oneOf`.
    Combination(&'static str),
    /// A list under `type`, which acts as `anyOf`.
    Types,
    /// Several facets, which act as `allOf`.
    Several,
}

/// A facet of a particular schema.
#[derive(Debug, Clone, Copy)]
pub(super) struct SchemaFacet<'a> {
    pub(super) schema: Subschema<'a>,
    pub(super) facet: Facet,
}

const TYPES: [&str; 7] = ["null", "boolean", "object", "array", "number", "integer", "string"];
/// The keywords that imply a type when `type` does not name it.
const KEYWORDS: [(&str, &[&str]); 4] = [
    (
        "array",
        &["items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains"],
    ),
    (
        "object",
        &[
            "properties",
            "required",
            "minProperties",
            "maxProperties",
            "dependencies",
            "dependentRequired",
            "dependentSchemas",
            "patternProperties",
            "additionalProperties",
            "propertyNames",
        ],
    ),
    ("number", &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
    ("string", &["minLength", "maxLength", "pattern", "format"]),
];

fn declared_types(json: &Json) -> Vec<&'static str> {
    let names = json.get("type").into_iter().flat_map(|names| [names].into_iter().chain(names.elements()));
    names.filter_map(|name| TYPES.into_iter().find(|known| name.as_str() == Some(known))).collect()
}

fn facets(json: &Json) -> Vec<Facet> {
    let has = |keyword: &&str| json.get(keyword).is_some();
    let mut facets: Vec<Facet> =
        ["enum", "const", "not", "if"].into_iter().filter(has).map(Facet::Keyword).collect();
    facets.extend(["allOf", "anyOf", "oneOf"].into_iter().filter(has).map(Facet::Combination));
    let declared = declared_types(json);
    match json.get("type") {
        Some(Json::Array(_)) => facets.push(Facet::Types),
        _ => facets.extend(declared.first().copied().map(Facet::Type)),
    }
    let is_declared =
        |name: &str| declared.contains(&name) || (name == "number" && declared.contains(&"integer"));
    let implied =
        KEYWORDS.into_iter().filter(|(name, keywords)| !is_declared(name) && keywords.iter().any(has));
    facets.extend(implied.map(|(name, _)| Facet::Type(name)));
    facets
}

impl<'a> SchemaFacet<'a> {
    /// Returns the part that stands for a whole schema.
    pub(super) fn whole(schema: Subschema<'a>) -> Self {
        // The target of a `$ref` that only the validator resolves, such as a meta-schema, is not compared.
        let schema = schema.resolved().unwrap_or(schema);
        let facet = match facets(schema.json)[..] {
            [] if *schema.json == Json::Boolean(false) => Facet::Nothing,
            [] if schema.json.get("$ref").is_some() => Facet::Keyword("$ref"),
            [] => Facet::Anything,
            [only] => only,
            _ => Facet::Several,
        };
        Self { schema, facet }
    }

    /// Returns the combining keyword and the distinct members, if this part is a combination.
    pub(super) fn members(self) -> Option<(&'static str, Vec<Self>)> {
        let with = |facet| Self { facet, ..self };
        let json = self.schema.json;
        Some(match self.facet {
            Facet::Several => ("allOf", facets(json).into_iter().map(with).collect()),
            Facet::Types => ("anyOf", declared_types(json).into_iter().map(Facet::Type).map(with).collect()),
            Facet::Combination(keyword) => {
                let mut seen = std::collections::HashSet::new();
                let members = json.get(keyword)?.elements().iter().filter(|member| seen.insert(*member));
                (keyword, members.map(|member| Self::whole(self.schema.child(member))).collect())
            }
            _ => return None,
        })
    }

    pub(super) fn describe(self) -> String {
        match self.facet {
            Facet::Anything => "any value".to_owned(),
            Facet::Nothing => "no value".to_owned(),
            Facet::Type(name) | Facet::Keyword(name) | Facet::Combination(name) => name.to_owned(),
            Facet::Types => declared_types(self.schema.json).join(" or "),
            Facet::Several => "several constraints".to_owned(),
        }
    }
}
