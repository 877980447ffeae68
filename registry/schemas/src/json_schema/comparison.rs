//! Decides whether a reader's JSON schema accepts the documents of a writer's.

use std::collections::HashMap;

use super::facets::{Facet, SchemaFacet};
use super::{Subschema, bounds, containers};
use crate::compatibility::Memo;
use crate::{Incompatibility, Json};

pub(super) type Findings = Vec<Incompatibility>;

pub(super) struct JsonSchemaComparison {
    memo: Memo<[(*const Json, Facet); 2]>,
    /// The compiled keys of `patternProperties`; `None` for syntax that `regex` lacks.
    patterns: HashMap<String, Option<regex::Regex>>,
}

pub(super) fn incompatibilities(reader: Subschema<'_>, writer: Subschema<'_>) -> Findings {
    JsonSchemaComparison { memo: Memo::new(), patterns: HashMap::new() }.schemas(reader, writer)
}

fn finding(code: &str, reason: impl Into<String>) -> Findings {
    vec![Incompatibility::new(code, reason)]
}

/// Assigns the writer's member `index` a reader's member of its own, and reassigns others if that helps.
fn assign(index: usize, accepted_by: &[Vec<usize>], owners: &mut [Option<usize>], seen: &mut [bool]) -> bool {
    let free = accepted_by[index].iter().copied().find(|candidate| owners[*candidate].is_none());
    let found = free.or_else(|| {
        accepted_by[index].iter().copied().find(|candidate| {
            !std::mem::replace(&mut seen[*candidate], true)
                && owners[*candidate].is_some_and(|owner| assign(owner, accepted_by, owners, seen))
        })
    });
    found.inspect(|candidate| owners[*candidate] = Some(index)).is_some()
}

impl JsonSchemaComparison {
    pub(super) fn schemas(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) -> Findings {
        self.parts(SchemaFacet::whole(reader), SchemaFacet::whole(writer))
    }

    pub(super) fn matches(&mut self, pattern: &str, name: &str) -> bool {
        let compiled =
            self.patterns.entry(pattern.to_owned()).or_insert_with(|| regex::Regex::new(pattern).ok());
        compiled.as_ref().is_some_and(|pattern| pattern.is_match(name))
    }

    fn parts(&mut self, reader: SchemaFacet<'_>, writer: SchemaFacet<'_>) -> Findings {
        let pair = [reader, writer].map(|part| (std::ptr::from_ref(part.schema.json), part.facet));
        Memo::compare(self, |this| &mut this.memo, pair, |this| this.compare(reader, writer))
    }

    fn compare(&mut self, reader: SchemaFacet<'_>, writer: SchemaFacet<'_>) -> Findings {
        if reader.facet == Facet::Anything || writer.facet == Facet::Nothing {
            return Vec::new();
        }
        let alternatives: Vec<[SchemaFacet<'_>; 2]> = match (reader.members(), writer.members()) {
            (Some((own, readers)), Some((other, writers))) => {
                return self.combinations([own, other], &readers, &writers);
            }
            (Some((keyword, members)), None) if members.len() == 1 || keyword != "allOf" => {
                members.into_iter().map(|member| [member, writer]).collect()
            }
            (None, Some((keyword, members))) if members.len() == 1 || keyword == "allOf" => {
                members.into_iter().map(|member| [reader, member]).collect()
            }
            _ => return self.constraints(reader, writer),
        };
        let mut nearest = None;
        for [own, other] in alternatives {
            let findings = self.parts(own, other);
            if findings.is_empty() {
                return findings;
            }
            nearest = nearest.or((own.facet == other.facet).then_some(findings));
        }
        nearest.unwrap_or_else(|| self.constraints(reader, writer))
    }

    fn constraints(&mut self, reader: SchemaFacet<'_>, writer: SchemaFacet<'_>) -> Findings {
        let own = reader.schema;
        let other = writer.schema;
        let is_bytes = |schema: Subschema<'_>| schema.json.text("connect.type") == Some("bytes");
        match (reader.facet, writer.facet) {
            (Facet::Type("integer"), Facet::Type("number")) => {
                finding("TYPE_NARROWED", "the reader accepts only integers, but the writer has any number")
            }
            (Facet::Type("number" | "integer"), Facet::Type("number" | "integer")) => {
                bounds::of_type("number", own.json, other.json)
            }
            (Facet::Type(name), facet) if facet == reader.facet => {
                let mut findings = match name {
                    "object" => containers::objects(self, own, other),
                    "array" => containers::arrays(self, own, other),
                    _ => Vec::new(),
                };
                findings.extend(bounds::of_type(name, own.json, other.json));
                findings
            }
            (Facet::Keyword("if"), Facet::Keyword("if")) => Vec::new(),
            (Facet::Keyword("not"), Facet::Keyword("not")) => {
                let excluded = own.get("not").zip(other.get("not"));
                match excluded.is_some_and(|(own, other)| self.schemas(other, own).is_empty()) {
                    true => Vec::new(),
                    false => finding(
                        "NOT_TYPE_EXTENDED",
                        "`not` of the reader excludes more than `not` of the writer",
                    ),
                }
            }
            (Facet::Keyword(keyword), facet) if facet == reader.facet => {
                bounds::of_values(keyword, own.json, other.json)
            }
            // Connect's converter reads a decimal both as a number and as base64.
            _ if is_bytes(own) && is_bytes(other) => Vec::new(),
            _ => {
                let own = reader.describe();
                let other = writer.describe();
                finding("TYPE_CHANGED", format!("the reader has {own}, but the writer has {other}"))
            }
        }
    }

    /// Compares two combinations: each member of the smaller one needs a compatible member of its own in the other.
    fn combinations(
        &mut self,
        [own, other]: [&str; 2],
        readers: &[SchemaFacet<'_>],
        writers: &[SchemaFacet<'_>],
    ) -> Findings {
        let is_relaxed = own == other
            || own == "anyOf"
            || (writers.len() == 1 && (readers.len() == 1 || own == "oneOf"))
            || (readers.len() == 1 && other == "allOf");
        if !is_relaxed {
            return finding(
                "COMBINED_TYPE_CHANGED",
                format!("the reader has {own}, but the writer has {other}"),
            );
        }
        if readers.len() > writers.len() && own == "allOf" {
            return finding("PRODUCT_TYPE_EXTENDED", "the reader has more constraints than the writer");
        }
        if readers.len() < writers.len() && other != "allOf" {
            return finding("SUM_TYPE_NARROWED", "the reader has fewer alternatives than the writer");
        }
        let mut accepted_by = Vec::with_capacity(writers.len());
        for writer in writers {
            accepted_by.push(Vec::from_iter(
                (0..readers.len()).filter(|index| self.parts(readers[*index], *writer).is_empty()),
            ));
            if self.memo.is_exhausted() {
                return vec![Incompatibility::too_complex()];
            }
        }
        let mut owners = vec![None; readers.len()];
        let mut is_lost =
            |index: &usize| !assign(*index, &accepted_by, &mut owners, &mut vec![false; readers.len()]);
        let lost: Vec<usize> = (0..writers.len()).filter(&mut is_lost).collect();
        if writers.len() - lost.len() >= readers.len().min(writers.len()) {
            return Vec::new();
        }
        let writer = writers[lost[0]];
        let reason = format!("no member of {own} in the reader accepts {} of the writer", writer.describe());
        let mut findings = finding("COMBINED_TYPE_SUBSCHEMAS_CHANGED", reason);
        if let Some(nearest) = readers.iter().find(|reader| reader.facet == writer.facet) {
            findings.extend(self.parts(*nearest, writer));
        }
        findings
    }
}
