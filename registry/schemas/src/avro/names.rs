//! The specification's rule for names, which applies to new schemas only.
//!
//! Other registries hold schemas with names such as `my-shop.public.Value` or `größe`. The binary encoding has no
//! names, so their records can be read all the same.

use super::graph::{Graph, Kind, Node};
use crate::{InvalidSchema, Json};

fn is_valid(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|symbol| symbol.is_ascii_alphanumeric() || symbol == '_')
}

/// Checks the names of a type, its fields and its symbols. An alias may be any string, so that a new version can
/// correct a name.
pub(super) fn check(node: &Node) -> Result<(), InvalidSchema> {
    let Some(full_name) = &node.name else { return Ok(()) };
    let mut names: Vec<&str> = full_name.split('.').collect();
    match &node.kind {
        Kind::Record(fields) => names.extend(fields.iter().map(|field| field.name.as_str())),
        Kind::Enum(symbols) => names.extend(symbols.iter().map(String::as_str)),
        _ => {}
    }
    match names.into_iter().find(|name| !is_valid(name)) {
        Some(name) => Err(InvalidSchema::new(format!(
            "invalid name `{name}` in {full_name}: a name consists of ASCII letters, digits and `_`, and does not start \
             with a digit"
        ))),
        None => Ok(()),
    }
}

/// Returns a valid name unchanged, and any other as `_x` followed by its bytes in hexadecimal.
fn escaped(name: &str) -> String {
    if is_valid(name) {
        return name.to_owned();
    }
    name.bytes().fold("_x".to_owned(), |escaped, byte| escaped + &format!("{byte:02X}"))
}

fn escaped_full_name(full_name: &str) -> String {
    Vec::from_iter(full_name.split('.').map(escaped)).join(".")
}

/// Returns a copy of a schema in which all names are valid, for `apache-avro`.
pub(super) fn with_valid_names(graph: &Graph) -> Graph {
    let mut graph = graph.clone();
    for node in &mut graph.nodes {
        for name in node.name.iter_mut().chain(&mut node.aliases) {
            *name = escaped_full_name(name);
        }
        match &mut node.kind {
            Kind::Record(fields) => {
                for name in
                    fields.iter_mut().flat_map(|field| field.aliases.iter_mut().chain([&mut field.name]))
                {
                    *name = escaped(name);
                }
            }
            Kind::Enum(symbols) => {
                for symbol in symbols {
                    *symbol = escaped(symbol);
                }
                if let Some(default) = node.attributes.text("default").map(escaped) {
                    node.attributes.set("default", Json::String(default));
                }
            }
            _ => {}
        }
    }
    graph
}
