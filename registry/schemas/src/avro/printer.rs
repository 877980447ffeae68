//! Prints an Avro schema with its attributes in the order that Apache Avro's Java library uses.

use super::graph::{Field, Graph, Kind, Node, NodeId, split_name};
use crate::limits::{MAX_DEPTH, too_deep};
use crate::{InvalidSchema, Json};

struct Printer<'a> {
    graph: &'a Graph,
    /// The named types that are referred to by name from here on.
    is_defined: Vec<bool>,
    is_sorted: bool,
    has_defaults: bool,
    /// Whether a name is always written with its namespace.
    is_qualified: bool,
    exceeds_depth: bool,
}

/// Prints the schema without the definitions of referenced types.
pub(super) fn canonical(graph: &Graph, is_sorted: bool) -> Json {
    let is_defined = (0..graph.nodes.len()).map(|id| id < graph.first_own).collect();
    let mut printer = Printer {
        graph,
        is_defined,
        is_sorted,
        has_defaults: true,
        is_qualified: false,
        exceeds_depth: false,
    };
    printer.node(graph.root, "", 0)
}

/// Prints the schema with each referenced type defined at its first use.
pub(super) fn standalone(graph: &Graph, has_defaults: bool) -> Result<Json, InvalidSchema> {
    let is_defined = vec![false; graph.nodes.len()];
    let mut printer = Printer {
        graph,
        is_defined,
        is_sorted: false,
        has_defaults,
        is_qualified: true,
        exceeds_depth: false,
    };
    let json = printer.node(graph.root, "", 0);
    if printer.exceeds_depth { Err(InvalidSchema::new(too_deep("schema"))) } else { Ok(json) }
}

/// Returns the shortest name that denotes a type within `namespace`.
fn relative<'a>(full_name: &'a str, namespace: &str) -> &'a str {
    let (own, simple) = split_name(full_name);
    if own == namespace { simple } else { full_name }
}

impl Printer<'_> {
    fn node(&mut self, id: NodeId, namespace: &str, depth: usize) -> Json {
        let node = &self.graph.nodes[id];
        if depth > MAX_DEPTH {
            self.exceeds_depth = true;
            return Json::Null;
        }
        let mut json = Json::object([("type", node.kind.name().into())]);
        match (&node.name, &node.kind) {
            (Some(name), _) if self.is_defined[id] => return self.use_of(name, namespace),
            (Some(_), _) => {
                self.is_defined[id] = true;
                return self.definition(node, namespace, depth);
            }
            (None, Kind::Union(branches)) => {
                return Json::Array(
                    branches.iter().map(|branch| self.node(*branch, namespace, depth + 1)).collect(),
                );
            }
            (None, Kind::Array(items)) => json.set("items", self.node(*items, namespace, depth + 1)),
            (None, Kind::Map(values)) => json.set("values", self.node(*values, namespace, depth + 1)),
            (None, kind) if node.attributes.members().is_empty() => return kind.name().into(),
            (None, _) => {}
        }
        self.add_attributes(&mut json, &node.attributes, &[]);
        json
    }

    fn use_of(&self, name: &str, namespace: &str) -> Json {
        // A leading dot denotes the null namespace.
        if self.is_qualified && !name.contains('.') && !namespace.is_empty() {
            return Json::String(format!(".{name}"));
        }
        relative(name, namespace).into()
    }

    fn definition(&mut self, node: &Node, enclosing: &str, depth: usize) -> Json {
        let (namespace, name) = split_name(node.full_name());
        let mut json = Json::object([("type", node.kind.name().into()), ("name", name.into())]);
        if namespace != enclosing {
            json.set("namespace", namespace);
        }
        node.attributes.get("doc").into_iter().for_each(|doc| json.set("doc", doc.clone()));
        match &node.kind {
            Kind::Record(fields) => {
                let fields = fields.iter().map(|field| self.field(field, namespace, depth + 2));
                json.set("fields", Json::Array(fields.collect()));
            }
            Kind::Enum(symbols) => {
                json.set("symbols", Json::Array(symbols.iter().cloned().map(Json::String).collect()));
            }
            Kind::Fixed(size) => json.set("size", Json::number(size)),
            _ => {}
        }
        self.add_attributes(&mut json, &node.attributes, &["default"]);
        self.add_aliases(&mut json, node.aliases.iter().map(|alias| relative(alias, namespace)).collect());
        json
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) -> Json {
        let mut json = Json::object([("name", field.name.as_str().into())]);
        json.set("type", self.node(field.node, namespace, depth + 1));
        if self.has_defaults {
            self.add_attributes(&mut json, &field.attributes, &["doc", "default", "order"]);
        }
        self.add_aliases(&mut json, field.aliases.iter().map(String::as_str).collect());
        json
    }

    /// Adds the attributes named in `first`, and then the others.
    fn add_attributes(&self, json: &mut Json, attributes: &Json, first: &[&str]) {
        let attributes = if self.is_sorted { attributes.sorted() } else { attributes.clone() };
        let (Json::Object(members), Json::Object(mut added)) = (json, attributes) else { return };
        added.retain(|(name, _)| name != "doc" || members.iter().all(|(known, _)| known != name));
        added.sort_by_key(|(name, _)| first.iter().position(|known| known == name).unwrap_or(first.len()));
        members.extend(added);
    }

    fn add_aliases(&self, json: &mut Json, mut aliases: Vec<&str>) {
        if self.is_sorted {
            aliases.sort_unstable();
        }
        if !aliases.is_empty() {
            json.set("aliases", Json::Array(aliases.into_iter().map(Json::from).collect()));
        }
    }
}
