//! Builds the graph of an Avro schema from its JSON. `apache-avro` validates the result.

use std::collections::HashMap;
use std::io::Read as _;

use json_comments::CommentSettings;

use super::graph::{Field, Graph, Kind, Node, NodeId, split_name};
use crate::{Dependency, InvalidSchema, Json};

#[derive(Default)]
struct Parser {
    nodes: Vec<Node>,
    names: HashMap<String, NodeId>,
    /// The first node of the current document.
    first_own: NodeId,
}

pub(super) fn parse(text: &str, dependencies: &[Dependency]) -> Result<Graph, InvalidSchema> {
    let mut parser = Parser::default();
    for Dependency { name, schema } in dependencies {
        parser.document(schema).map_err(|error| InvalidSchema::new(format!("reference {name}: {error}")))?;
    }
    let root = parser.document(text)?;
    Ok(Graph { nodes: parser.nodes, root, first_own: parser.first_own })
}

fn primitive(name: &str) -> Option<Kind> {
    use Kind::{Boolean, Bytes, Double, Float, Int, Long, Null};
    [Null, Boolean, Int, Long, Float, Double, Bytes, Kind::String]
        .into_iter()
        .find(|kind| kind.name() == name)
}

fn qualified(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() {
        name.trim_start_matches('.').to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

fn required<'a>(json: &'a Json, name: &str) -> Result<&'a Json, InvalidSchema> {
    json.get(name).ok_or_else(|| InvalidSchema::new(format!("\"{name}\" is missing in {}", excerpt(json))))
}

fn excerpt(json: &Json) -> String {
    json.to_string().chars().take(100).collect()
}

fn text(json: &Json) -> Result<&str, InvalidSchema> {
    json.as_str().ok_or_else(|| InvalidSchema::new(format!("expected a string, found {}", excerpt(json))))
}

fn list(json: &Json) -> Result<&[Json], InvalidSchema> {
    match json {
        Json::Array(elements) => Ok(elements),
        _ => Err(InvalidSchema::new(format!("expected an array, found {}", excerpt(json)))),
    }
}

fn strings(json: Option<&Json>) -> Result<Vec<String>, InvalidSchema> {
    json.map_or(Ok(&[][..]), list)?.iter().map(|json| text(json).map(str::to_owned)).collect()
}

/// Returns the attributes other than `structural`. A null `doc` counts as absent.
fn other_attributes(json: &Json, structural: &[&str]) -> Json {
    let is_other = |(name, value): &&(String, Json)| {
        !structural.contains(&name.as_str()) && (name != "doc" || *value != Json::Null)
    };
    Json::Object(json.members().iter().filter(is_other).cloned().collect())
}

impl Parser {
    fn document(&mut self, text: &str) -> Result<NodeId, InvalidSchema> {
        self.first_own = self.nodes.len();
        // Avro's Java parser accepts comments. They become spaces, so positions in errors stay right.
        let mut plain = Vec::new();
        let stripped = CommentSettings::c_style().strip_comments(text.as_bytes()).read_to_end(&mut plain);
        let json = Json::parse(if stripped.is_ok() { &plain } else { text.as_bytes() });
        self.node(&json.map_err(|error| InvalidSchema::new(format!("invalid JSON: {error}")))?, "")
    }

    fn add(&mut self, kind: Kind, attributes: Json) -> NodeId {
        self.nodes.push(Node { kind, name: None, aliases: Vec::new(), attributes });
        self.nodes.len() - 1
    }

    fn node(&mut self, json: &Json, namespace: &str) -> Result<NodeId, InvalidSchema> {
        let type_name = match json {
            Json::String(name) => name,
            Json::Array(branches) => {
                let branches =
                    branches.iter().map(|branch| self.node(branch, namespace)).collect::<Result<_, _>>()?;
                return Ok(self.add(Kind::Union(branches), Json::object([])));
            }
            _ => text(required(json, "type")?)?,
        };
        let is_object = matches!(json, Json::Object(_));
        let (kind, member) = match type_name {
            "record" | "error" | "enum" | "fixed" if is_object => {
                return self.named(json, type_name, namespace);
            }
            "array" if is_object => (Kind::Array(self.node(required(json, "items")?, namespace)?), "items"),
            "map" if is_object => (Kind::Map(self.node(required(json, "values")?, namespace)?), "values"),
            name => match primitive(name) {
                Some(kind) => (kind, "type"),
                None => return self.find(name, namespace),
            },
        };
        Ok(self.add(kind, other_attributes(json, &["type", member])))
    }

    fn find(&self, name: &str, namespace: &str) -> Result<NodeId, InvalidSchema> {
        let found = self.names.get(&qualified(name, namespace)).or_else(|| self.names.get(name));
        found.copied().ok_or_else(|| {
            InvalidSchema::new(format!(
                "unknown type {name}; define it before its first use, or add a reference"
            ))
        })
    }

    fn named(&mut self, json: &Json, type_name: &str, enclosing: &str) -> Result<NodeId, InvalidSchema> {
        let name = qualified(text(required(json, "name")?)?, json.text("namespace").unwrap_or(enclosing));
        let namespace = split_name(&name).0;
        let member = match type_name {
            "enum" => "symbols",
            "fixed" => "size",
            _ => "fields",
        };
        let id =
            self.add(Kind::Null, other_attributes(json, &["type", "name", "namespace", "aliases", member]));
        if self.names.insert(name.clone(), id).is_some_and(|earlier| earlier >= self.first_own) {
            return Err(InvalidSchema::new(format!("the type {name} is defined twice")));
        }
        let content = required(json, member)?;
        let kind = match type_name {
            "enum" => Kind::Enum(strings(Some(content))?),
            "fixed" => Kind::Fixed(
                content
                    .as_number()
                    .ok_or_else(|| InvalidSchema::new(format!("the size of {name} is invalid")))?,
            ),
            _ => Kind::Record(
                list(content)?.iter().map(|json| self.field(json, namespace)).collect::<Result<_, _>>()?,
            ),
        };
        let aliases = strings(json.get("aliases"))?.iter().map(|alias| qualified(alias, namespace)).collect();
        let node = &mut self.nodes[id];
        node.kind = kind;
        node.aliases = aliases;
        node.name = Some(name);
        Ok(id)
    }

    fn field(&mut self, json: &Json, namespace: &str) -> Result<Field, InvalidSchema> {
        let name = text(required(json, "name")?)?;
        let node = required(json, "type").and_then(|json| self.node(json, namespace));
        Ok(Field {
            name: name.to_owned(),
            node: node.map_err(|error| InvalidSchema::new(format!("field {name}: {error}")))?,
            aliases: strings(json.get("aliases"))?,
            attributes: other_attributes(json, &["name", "type", "aliases"]),
        })
    }
}
