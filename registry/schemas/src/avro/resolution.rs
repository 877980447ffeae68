//! Checks two Avro schemas against the specification's rules for schema resolution.

use super::graph::{Field, Graph, Kind, Node, NodeId};
use crate::Incompatibility;
use crate::compatibility::Memo;

struct AvroComparison<'a> {
    reader: &'a Graph,
    writer: &'a Graph,
    memo: Memo<(NodeId, NodeId)>,
}

pub(super) fn incompatibilities(reader: &Graph, writer: &Graph) -> Vec<Incompatibility> {
    AvroComparison { reader, writer, memo: Memo::new() }.compare(reader.root, writer.root)
}

pub(super) fn is_promoted(reader: &Kind, writer: &Kind) -> bool {
    matches!(
        (reader, writer),
        (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Bytes, Kind::String)
            | (Kind::String, Kind::Bytes)
    )
}

pub(super) fn has_same_name(reader: &Node, writer: &Node) -> bool {
    reader.simple_name() == writer.simple_name()
        || reader.aliases.iter().any(|alias| alias == writer.full_name())
}

fn name_mismatch(reader: &Node, writer: &Node) -> Option<Incompatibility> {
    let own = reader.full_name();
    let other = writer.full_name();
    let reason = || format!("the reader names the type {own}, but the writer names it {other}; add an alias");
    (!has_same_name(reader, writer)).then(|| Incompatibility::new("NAME_MISMATCH", reason()))
}

fn missing_symbols(reader: &Node, known: &[String], written: &[String]) -> Option<Incompatibility> {
    let known: std::collections::HashSet<&String> = known.iter().collect();
    let missing: Vec<&str> =
        written.iter().filter(|symbol| !known.contains(symbol)).map(String::as_str).collect();
    let reason = format!("the enum of the reader lacks {} and has no default", missing.join(", "));
    let is_lost = !missing.is_empty() && reader.attributes.get("default").is_none();
    is_lost.then(|| Incompatibility::new("MISSING_ENUM_SYMBOLS", reason))
}

impl AvroComparison<'_> {
    fn compare(&mut self, reader: NodeId, writer: NodeId) -> Vec<Incompatibility> {
        Memo::compare(self, |this| &mut this.memo, (reader, writer), |this| this.types(reader, writer))
    }

    fn types(&mut self, reader_id: NodeId, writer_id: NodeId) -> Vec<Incompatibility> {
        let reader = &self.reader.nodes[reader_id];
        let writer = &self.writer.nodes[writer_id];
        let contents = match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                return branches.iter().flat_map(|branch| self.compare(reader_id, *branch)).collect();
            }
            (Kind::Union(branches), _) => return self.any_branch(branches, writer_id),
            (Kind::Array(own), Kind::Array(other)) | (Kind::Map(own), Kind::Map(other)) => {
                self.compare(*own, *other)
            }
            (Kind::Record(own), Kind::Record(other)) => {
                let by_name = other.iter().map(|field| (field.name.as_str(), field)).collect();
                own.iter().flat_map(|field| self.field(field, &by_name)).collect()
            }
            (Kind::Enum(own), Kind::Enum(other)) => Vec::from_iter(missing_symbols(reader, own, other)),
            (Kind::Fixed(own), Kind::Fixed(other)) if own != other => {
                let reason = format!("the size is {own} in the reader, but {other} in the writer");
                vec![Incompatibility::new("FIXED_SIZE_MISMATCH", reason)]
            }
            (own, other) if is_promoted(own, other) => return Vec::new(),
            (own, other) if own.name() == other.name() => Vec::new(),
            _ => {
                let own = reader.full_name();
                let other = writer.full_name();
                let reason = format!("type {own} of the reader cannot read type {other} of the writer");
                return vec![Incompatibility::new("TYPE_MISMATCH", reason)];
            }
        };
        name_mismatch(reader, writer).into_iter().chain(contents).collect()
    }

    fn any_branch(&mut self, branches: &[NodeId], writer: NodeId) -> Vec<Incompatibility> {
        let name = self.writer.nodes[writer].full_name();
        let reason = format!("the union of the reader has no branch for type {name} of the writer");
        let mut nearest = vec![Incompatibility::new("MISSING_UNION_BRANCH", reason)];
        for branch in branches {
            let findings = self.compare(*branch, writer);
            if findings.is_empty() || self.memo.is_exhausted() {
                return findings;
            }
            if self.reader.nodes[*branch].full_name() == name {
                nearest = findings;
            }
        }
        nearest
    }

    fn field(
        &mut self,
        field: &Field,
        written: &std::collections::HashMap<&str, &Field>,
    ) -> Vec<Incompatibility> {
        let mut names = [&field.name].into_iter().chain(&field.aliases);
        let findings = match names.find_map(|name| written.get(name.as_str())) {
            Some(other) => self.compare(field.node, other.node),
            None if field.attributes.get("default").is_some() => Vec::new(),
            None => {
                let reason = "it is missing from the writer and has no default in the reader";
                vec![Incompatibility::new("READER_FIELD_MISSING_DEFAULT_VALUE", reason)]
            }
        };
        findings.into_iter().map(|finding| finding.in_field(&field.name)).collect()
    }
}
