//! Compares the properties of objects and the items of arrays.
//!
//! A member that a schema does not declare may be anything (an open content model), nothing (closed), or must match
//! another subschema (partially open).

use std::collections::HashMap;

use super::Subschema;
use super::comparison::{Findings, JsonSchemaComparison};
use super::facets::{Facet, SchemaFacet};
use crate::{Incompatibility, Json};

/// The rule for a member that a schema does not declare.
#[derive(Clone, Copy)]
enum UndeclaredMemberRule<'a> {
    Open,
    Closed,
    Matches(Subschema<'a>),
}

impl<'a> UndeclaredMemberRule<'a> {
    fn of_keyword(schema: Option<Subschema<'a>>) -> Self {
        match schema {
            None | Some(Subschema { json: Json::Boolean(true), .. }) => Self::Open,
            Some(Subschema { json: Json::Boolean(false), .. }) => Self::Closed,
            Some(schema) => Self::Matches(schema),
        }
    }

    fn of_unevaluated(schema: Option<Subschema<'a>>) -> Self {
        Self::of_keyword(schema.filter(|schema| SchemaFacet::whole(*schema).facet != Facet::Anything))
    }

    fn or(self, other: Self) -> Self {
        if matches!(self, Self::Open) { other } else { self }
    }

    /// Compares the rules of the reader (`self`) and the writer for `members`, such as `ADDITIONAL_ITEMS`.
    fn compare(self, writer: Self, members: &str, comparison: &mut JsonSchemaComparison) -> Findings {
        let words = members.to_lowercase().replace('_', " ");
        let (change, reason) = match (self, writer) {
            (Self::Open, _) | (_, Self::Closed) => return Vec::new(),
            (Self::Matches(own), Self::Matches(other)) => {
                return in_field(comparison.schemas(own, other), "*");
            }
            (Self::Closed, _) => ("REMOVED", format!("the reader forbids {words}, which the writer allows")),
            (Self::Matches(_), Self::Open) => ("NARROWED", format!("only the reader restricts {words}")),
        };
        vec![Incompatibility::new(&format!("{members}_{change}"), reason)]
    }
}

fn in_field(findings: Findings, name: &str) -> Findings {
    findings.into_iter().map(|finding| finding.in_field(name)).collect()
}

/// Compares a `member` (`PROPERTY` or `ITEM`) that only the reader declares.
fn added(
    comparison: &mut JsonSchemaComparison,
    member: &str,
    own: Subschema<'_>,
    writer: UndeclaredMemberRule<'_>,
) -> Findings {
    match writer {
        UndeclaredMemberRule::Matches(other) => comparison.schemas(own, other),
        UndeclaredMemberRule::Open if SchemaFacet::whole(own).facet != Facet::Anything => {
            let keyword = if member == "ITEM" { "additionalItems" } else { "additionalProperties" };
            let reason = format!(
                "only the reader declares it, and the writer allows it to have any value, because {keyword} is not false"
            );
            vec![Incompatibility::new(&format!("{member}_ADDED_TO_OPEN_CONTENT_MODEL"), reason)]
        }
        _ => Vec::new(),
    }
}

/// Compares a `member` that only the writer declares.
fn removed(
    comparison: &mut JsonSchemaComparison,
    member: &str,
    reader: UndeclaredMemberRule<'_>,
    other: Subschema<'_>,
) -> Findings {
    match reader {
        UndeclaredMemberRule::Matches(own) => comparison.schemas(own, other),
        UndeclaredMemberRule::Closed if SchemaFacet::whole(other).facet != Facet::Nothing => {
            let code = format!("{member}_REMOVED_FROM_CLOSED_CONTENT_MODEL");
            vec![Incompatibility::new(&code, "the writer declares it, and the reader forbids it")]
        }
        _ => Vec::new(),
    }
}

fn members<'a>(schema: Subschema<'a>, keyword: &str) -> &'a [(String, Json)] {
    schema.json.get(keyword).map_or(&[], Json::members)
}

fn undeclared_property<'a>(
    comparison: &mut JsonSchemaComparison,
    schema: Subschema<'a>,
    name: &str,
) -> UndeclaredMemberRule<'a> {
    let patterns = members(schema, "patternProperties");
    if let Some((_, json)) = patterns.iter().find(|(pattern, _)| comparison.matches(pattern, name)) {
        return UndeclaredMemberRule::Matches(schema.child(json));
    }
    let rule = UndeclaredMemberRule::of_keyword(schema.get("additionalProperties"));
    // Confluent's registry does not count an object with patterns as open.
    let of_patterns =
        if patterns.is_empty() { UndeclaredMemberRule::Open } else { UndeclaredMemberRule::Closed };
    rule.or(UndeclaredMemberRule::of_unevaluated(schema.get("unevaluatedProperties"))).or(of_patterns)
}

pub(super) fn objects(
    comparison: &mut JsonSchemaComparison,
    reader: Subschema<'_>,
    writer: Subschema<'_>,
) -> Findings {
    let by_name = |schema| -> HashMap<_, _> {
        members(schema, "properties").iter().map(|(name, json)| (name, json)).collect()
    };
    let declared = by_name(reader);
    let written = by_name(writer);
    let requires = |schema: Subschema<'_>, name: &str| {
        schema
            .json
            .get("required")
            .is_some_and(|names| names.elements().iter().any(|known| known.as_str() == Some(name)))
    };
    let mut findings = Vec::new();
    for (name, json) in members(reader, "properties") {
        let own = reader.child(json);
        let mut found = match written.get(name) {
            Some(other) => comparison.schemas(own, writer.child(other)),
            None => {
                let rule = undeclared_property(comparison, writer, name);
                added(comparison, "PROPERTY", own, rule)
            }
        };
        let has_default =
            [Some(own), own.resolved()].iter().flatten().any(|own| own.json.get("default").is_some());
        if requires(reader, name) && !requires(writer, name) && !has_default {
            let reason = "only the reader requires it, and it has no default";
            found.push(Incompatibility::new("REQUIRED_ATTRIBUTE_ADDED", reason));
        }
        findings.extend(in_field(found, name));
    }
    for (name, json) in members(writer, "properties").iter().filter(|(name, _)| !declared.contains_key(name))
    {
        let rule = undeclared_property(comparison, reader, name);
        findings.extend(in_field(removed(comparison, "PROPERTY", rule, writer.child(json)), name));
    }
    findings.extend(dependencies(comparison, reader, writer));
    let [own, other] =
        [reader, writer].map(|schema| UndeclaredMemberRule::of_keyword(schema.get("additionalProperties")));
    findings.extend(own.compare(other, "ADDITIONAL_PROPERTIES", comparison));
    let [own, other] = [reader, writer]
        .map(|schema| UndeclaredMemberRule::of_unevaluated(schema.get("unevaluatedProperties")));
    findings.extend(own.compare(other, "UNEVALUATED_PROPERTIES", comparison));
    findings
}

fn dependencies(
    comparison: &mut JsonSchemaComparison,
    reader: Subschema<'_>,
    writer: Subschema<'_>,
) -> Findings {
    const KEYWORDS: [&str; 3] = ["dependencies", "dependentRequired", "dependentSchemas"];
    let is_list = |json: &Json| matches!(json, Json::Array(_));
    let mut findings = Vec::new();
    for (name, own) in KEYWORDS.iter().flat_map(|keyword| members(reader, keyword)) {
        let mut others = KEYWORDS.iter().filter_map(|keyword| writer.json.get(keyword)?.get(name));
        let found = match others.find(|other| is_list(other) == is_list(own)) {
            Some(other) if !is_list(own) => comparison.schemas(reader.child(own), writer.child(other)),
            Some(other) if own.elements().iter().all(|needed| other.elements().contains(needed)) => {
                Vec::new()
            }
            _ => {
                let code = if is_list(own) { "DEPENDENCY_ARRAY_EXTENDED" } else { "DEPENDENCY_SCHEMA_ADDED" };
                vec![Incompatibility::new(code, "it has a dependency in the reader that the writer lacks")]
            }
        };
        findings.extend(in_field(found, name));
    }
    findings
}

/// The item keywords of an array, in any draft.
struct ItemKeywords<'a> {
    each: Option<Subschema<'a>>,
    positional: &'a [Json],
    additional: UndeclaredMemberRule<'a>,
    unevaluated: UndeclaredMemberRule<'a>,
}

impl<'a> ItemKeywords<'a> {
    fn of(schema: Subschema<'a>) -> Self {
        let (each, positional, additional) = match (schema.get("prefixItems"), schema.get("items")) {
            (Some(prefix), items) => (None, prefix.json.elements(), items),
            (None, Some(Subschema { json: Json::Array(items), .. })) => {
                (None, &items[..], schema.get("additionalItems"))
            }
            (None, items) => (items, &[][..], schema.get("additionalItems")),
        };
        let unevaluated = UndeclaredMemberRule::of_unevaluated(schema.get("unevaluatedItems"));
        Self { each, positional, additional: UndeclaredMemberRule::of_keyword(additional), unevaluated }
    }
}

pub(super) fn arrays(
    comparison: &mut JsonSchemaComparison,
    reader: Subschema<'_>,
    writer: Subschema<'_>,
) -> Findings {
    let own = ItemKeywords::of(reader);
    let other = ItemKeywords::of(writer);
    let mut findings = match (own.each, other.each) {
        (Some(own), Some(other)) => comparison.schemas(own, other),
        (Some(_), None) => vec![Incompatibility::new("SCHEMA_ADDED", "only the reader restricts all items")],
        (None, _) => Vec::new(),
    };
    for index in 0..own.positional.len().max(other.positional.len()) {
        let declared = own.positional.get(index).map(|json| reader.child(json));
        let found = match (declared, other.positional.get(index).map(|json| writer.child(json))) {
            (Some(own), Some(other)) => comparison.schemas(own, other),
            (Some(own), None) => added(comparison, "ITEM", own, other.additional.or(other.unevaluated)),
            (None, Some(other)) => removed(comparison, "ITEM", own.additional.or(own.unevaluated), other),
            (None, None) => Vec::new(),
        };
        findings.extend(in_field(found, &index.to_string()));
    }
    findings.extend(own.additional.compare(other.additional, "ADDITIONAL_ITEMS", comparison));
    findings.extend(own.unevaluated.compare(other.unevaluated, "UNEVALUATED_ITEMS", comparison));
    findings
}
