//! An Avro schema as a graph of types, in which a named type exists once.

use std::sync::OnceLock;

use super::{names, parser, printer, resolution};
use crate::{Dependency, Incompatibility, InvalidSchema, Json};

/// Identifies a type within its schema.
pub type NodeId = usize;

/// A validated Avro schema.
#[derive(Debug)]
pub struct AvroSchema {
    pub(super) graph: Graph,
    /// Without defaults, because `apache-avro` expands them while it parses, and nested ones grow exponentially.
    native: apache_avro::Schema,
    /// `None` if a default is invalid.
    native_with_defaults: OnceLock<Option<apache_avro::Schema>>,
}

#[derive(Debug, Clone)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    pub(super) root: NodeId,
    /// The nodes before this one come from referenced schemas.
    pub(super) first_own: NodeId,
}

/// One type.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Node {
    /// The structure of its values.
    pub kind: Kind,
    /// The full name of a record, enum or fixed type.
    pub name: Option<String>,
    /// The full names of its aliases.
    pub aliases: Vec<String>,
    /// An object with all other attributes, such as `doc`, `logicalType` and an enum's `default`.
    pub attributes: Json,
}

/// The types of the Avro specification.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "the names are those of the specification")]
pub enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(NodeId),
    Map(NodeId),
    Union(Vec<NodeId>),
    Record(Vec<Field>),
    Enum(Vec<String>),
    Fixed(usize),
}

/// A field of a record.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Field {
    /// The field name.
    pub name: String,
    /// The field's type.
    pub node: NodeId,
    /// Earlier names of the field.
    pub aliases: Vec<String>,
    /// An object with all other attributes, such as `doc` and `default`.
    pub attributes: Json,
}

impl Kind {
    /// Returns the name of the type in a schema.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(_) => "record",
            Self::Enum(_) => "enum",
            Self::Fixed(_) => "fixed",
        }
    }
}

impl Node {
    /// Returns the full name, or else the name of the type. It identifies a branch of a union.
    #[must_use]
    pub fn full_name(&self) -> &str {
        self.name.as_deref().unwrap_or(self.kind.name())
    }

    /// Returns [`full_name`](Self::full_name) without the namespace.
    #[must_use]
    pub fn simple_name(&self) -> &str {
        split_name(self.full_name()).1
    }

    /// Returns the value of `logicalType`.
    #[must_use]
    pub fn logical_type(&self) -> Option<&str> {
        self.attributes.text("logicalType")
    }

    /// Returns the scale, if this is a decimal.
    #[must_use]
    pub fn decimal_scale(&self) -> Option<i16> {
        let is_decimal =
            matches!(self.kind, Kind::Bytes | Kind::Fixed(_)) && self.logical_type() == Some("decimal");
        self.attributes.get("scale").map_or(Some(0), Json::as_number).filter(|_| is_decimal)
    }
}

/// Splits a full name into its namespace, which may be empty, and its simple name.
pub(super) fn split_name(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

fn native_schema(graph: &Graph, has_defaults: bool) -> Result<apache_avro::Schema, InvalidSchema> {
    let standalone = printer::standalone(&names::with_valid_names(graph), has_defaults)?;
    apache_avro::Schema::parse(standalone.to_serde()).map_err(InvalidSchema::new)
}

impl AvroSchema {
    /// Parses a schema.
    ///
    /// A default that does not match its field's type is tolerated, because older registries have accepted such schemas.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the schema violates the specification.
    pub fn parse(text: &str, dependencies: &[Dependency]) -> Result<Self, InvalidSchema> {
        let schema = Self::parse_stored(text, dependencies)?;
        schema.check_names()?;
        Ok(schema)
    }

    /// Parses a schema that a registry already holds. Unlike [`parse`](Self::parse), it accepts any names.
    ///
    /// # Errors
    /// [`InvalidSchema`] if the schema violates the specification in another way.
    pub fn parse_stored(text: &str, dependencies: &[Dependency]) -> Result<Self, InvalidSchema> {
        let graph = parser::parse(text, dependencies)?;
        let native = native_schema(&graph, false)?;
        Ok(Self { graph, native, native_with_defaults: OnceLock::new() })
    }

    /// Returns the type of a whole payload.
    #[must_use]
    pub fn root(&self) -> NodeId {
        self.graph.root
    }

    /// Returns a type of this schema.
    #[must_use]
    pub fn node(&self, id: NodeId) -> &Node {
        &self.graph.nodes[id]
    }

    /// Returns whether the schema has a `fixed` type of this size.
    #[must_use]
    pub fn has_fixed(&self, size: usize) -> bool {
        self.graph.nodes.iter().any(|node| matches!(node.kind, Kind::Fixed(known) if known == size))
    }

    /// Returns whether both schemas give the same meaning to each payload, so that they differ only in other attributes.
    #[must_use]
    pub fn is_equivalent_to(&self, other: &Self) -> bool {
        let has_same_meaning = |(own, other): (&Node, &Node)| {
            own.logical_type() == other.logical_type() && own.decimal_scale() == other.decimal_scale()
        };
        self.native.canonical_form() == other.native.canonical_form()
            && self.graph.nodes.iter().zip(&other.graph.nodes).all(has_same_meaning)
    }

    /// Returns the schema for `apache-avro`, with the referenced types inlined. A name that the specification forbids
    /// is replaced with `_x` and its bytes in hexadecimal. The first call expands the defaults without a limit, so
    /// call it only for a trusted schema.
    #[must_use]
    pub fn native(&self) -> &apache_avro::Schema {
        let with_defaults = self.native_with_defaults.get_or_init(|| native_schema(&self.graph, true).ok());
        with_defaults.as_ref().unwrap_or(&self.native)
    }

    /// Returns the schema with each referenced type defined at its first use.
    #[must_use]
    pub fn standalone(&self) -> Json {
        printer::standalone(&self.graph, true).unwrap_or_default()
    }

    /// Checks the names of the schema's own types, which a registry requires of new schemas.
    ///
    /// # Errors
    /// [`InvalidSchema`] has the name and the rule.
    pub fn check_names(&self) -> Result<(), InvalidSchema> {
        self.graph.nodes[self.graph.first_own..].iter().try_for_each(names::check)
    }

    /// Checks that each default has the JSON type of its field, which a registry requires of new schemas.
    ///
    /// # Errors
    /// [`InvalidSchema`] names the field.
    pub fn check_defaults(&self) -> Result<(), InvalidSchema> {
        let records = self.graph.nodes[self.graph.first_own..].iter();
        let mut fields =
            records.flat_map(|node| if let Kind::Record(fields) = &node.kind { &fields[..] } else { &[] });
        fields.try_for_each(|field| match field.attributes.get("default") {
            Some(default) if !self.has_json_type(field.node, default) => Err(InvalidSchema::new(format!(
                "field {}: the default {default} does not have the field's type",
                field.name
            ))),
            _ => Ok(()),
        })
    }

    fn has_json_type(&self, id: NodeId, value: &Json) -> bool {
        match &self.node(id).kind {
            Kind::Union(branches) => branches.iter().any(|branch| self.has_json_type(*branch, value)),
            Kind::Int => value.as_number::<i32>().is_some(),
            Kind::Long => value.as_number::<i64>().is_some(),
            Kind::Float | Kind::Double => value.as_float::<f64>().is_some(),
            Kind::Bytes | Kind::Fixed(_) | Kind::Enum(_) => value.as_str().is_some(),
            Kind::Map(_) | Kind::Record(_) => matches!(value, Json::Object(_)),
            kind @ (Kind::Null | Kind::Boolean | Kind::String | Kind::Array(_)) => {
                kind.name() == value.type_name()
            }
        }
    }

    pub(crate) fn canonical(&self, is_normalized: bool) -> Json {
        printer::canonical(&self.graph, is_normalized)
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        resolution::incompatibilities(&self.graph, &writer.graph)
    }
}
