//! Derives a Connect schema from an Avro schema.

use std::sync::Arc;

use tidemill_connect_api::{Field, LogicalType, Schema, SchemaKind, TimeUnit, Value};
use tidemill_schemas::avro::{self, AvroSchema, Kind, Node, NodeId, Reader};
use tidemill_schemas::{InvalidSchema, Json};

use super::{DEFAULT_PRECISION, ENUM, FIXED_SIZE, LOGICAL_TYPES, MAP_ENTRY, NAMESPACE, decode};
use crate::mapping::{AVRO_UNION, Expansion, json_text, parameters_of};
use crate::{DECIMAL_PRECISION, Options};

struct AvroImporter<'a> {
    avro: &'a AvroSchema,
    options: Options,
    expansion: Expansion<NodeId>,
}

pub(crate) fn import(avro: &AvroSchema, options: Options) -> Result<Schema, InvalidSchema> {
    AvroImporter { avro, options, expansion: Expansion::new() }.schema(avro.root())
}

/// Returns the key and value fields, if the items of an array are the entries of a map.
pub(super) fn entry_fields(items: &Node) -> Option<&[avro::Field; 2]> {
    let Kind::Record(fields) = &items.kind else { return None };
    let is_entry =
        items.full_name() == MAP_ENTRY || items.attributes.text("connect.internal.type") == Some("MapEntry");
    fields[..].try_into().ok().filter(|_| is_entry)
}

/// Returns the name of a branch's field in the struct of a union. It is the full name if the simple one is ambiguous.
pub(super) fn member_name<'a>(
    avro: &'a AvroSchema,
    branches: &[NodeId],
    id: NodeId,
    options: &Options,
) -> &'a str {
    let branch = avro.node(id);
    let is_namesake =
        |other: &NodeId| *other != id && avro.node(*other).simple_name() == branch.simple_name();
    if options.is_enhanced || branches.iter().any(is_namesake) {
        branch.full_name()
    } else {
        branch.simple_name()
    }
}

fn time_type(logical_type: &str) -> Option<LogicalType> {
    Some(match logical_type.trim_start_matches("local-") {
        "time-micros" => LogicalType::Time(TimeUnit::Micros),
        "timestamp-millis" => LogicalType::Timestamp(TimeUnit::Millis),
        "timestamp-micros" => LogicalType::Timestamp(TimeUnit::Micros),
        "timestamp-nanos" => LogicalType::Timestamp(TimeUnit::Nanos),
        _ => return None,
    })
}

impl AvroImporter<'_> {
    fn schema(&mut self, id: NodeId) -> Result<Schema, InvalidSchema> {
        self.expansion.count()?;
        if self.expansion.open.contains(&id) {
            return Ok(json_text());
        }
        let node = self.avro.node(id);
        let kind = match (&node.kind, node.attributes.text("connect.type")) {
            (Kind::Union(branches), _) => return self.union(branches),
            (Kind::Null, _) => return Ok(Schema::new(SchemaKind::String).optional()),
            (Kind::Boolean, _) => SchemaKind::Boolean,
            (Kind::Int, Some("int8")) => SchemaKind::Int8,
            (Kind::Int, Some("int16")) => SchemaKind::Int16,
            (Kind::Int, _) => SchemaKind::Int32,
            (Kind::Long, _) => SchemaKind::Int64,
            (Kind::Float, _) => SchemaKind::Float32,
            (Kind::Double, _) => SchemaKind::Float64,
            (Kind::Bytes | Kind::Fixed(_), _) => SchemaKind::Bytes,
            (Kind::String | Kind::Enum(_), _) => SchemaKind::String,
            (Kind::Map(values), _) => {
                SchemaKind::Map(Arc::new(Schema::new(SchemaKind::String)), self.within(None, *values)?)
            }
            (Kind::Array(items), _) => {
                match entry_fields(self.avro.node(*items)).filter(|_| !self.expansion.open.contains(items)) {
                    Some([key, value]) => SchemaKind::Map(
                        self.within(Some(*items), key.node)?,
                        self.within(Some(*items), value.node)?,
                    ),
                    None => SchemaKind::Array(self.within(None, *items)?),
                }
            }
            (Kind::Record(fields), _) => SchemaKind::Struct(
                fields.iter().map(|field| self.field(id, field)).collect::<Result<_, _>>()?,
            ),
        };
        let mut schema = self.annotated(Schema::new(kind), node);
        schema.default = self.default(id, &schema, node.attributes.get("connect.default"));
        self.expansion.count_content(&schema)?;
        Ok(schema)
    }

    /// Imports a type inside a record, or inside a container without a name.
    fn within(&mut self, record: Option<NodeId>, id: NodeId) -> Result<Arc<Schema>, InvalidSchema> {
        self.expansion.open.push(record.unwrap_or(NodeId::MAX));
        let schema = self.schema(id);
        self.expansion.open.pop();
        schema.map(Arc::new)
    }

    fn field(&mut self, record: NodeId, field: &avro::Field) -> Result<Field, InvalidSchema> {
        self.expansion.count_text(&field.name)?;
        let mut schema = self.within(Some(record), field.node)?;
        let is_union = matches!(self.avro.node(field.node).kind, Kind::Union(_));
        if let Some(default) =
            self.default(field.node, &schema, field.attributes.get("default").filter(|_| !is_union))
        {
            Arc::make_mut(&mut schema).default = Some(default);
        }
        if self.options.lists_aliases && !field.aliases.is_empty() {
            let aliases = field.aliases.join("\n");
            self.expansion.count_text(&aliases)?;
            Arc::make_mut(&mut schema).parameters.insert(crate::ALIASES.to_owned(), aliases);
        }
        Ok(Field { name: field.name.as_str().into(), schema })
    }

    /// Converts a default. An invalid one is ignored, as it is by Confluent's converter.
    fn default(&mut self, id: NodeId, schema: &Schema, json: Option<&Json>) -> Option<Value> {
        let mut bytes = Vec::new();
        self.avro.write_json_within(id, json?, &mut bytes, &mut self.expansion.defaults).ok()?;
        decode(self.avro, id, schema, &mut Reader::new(&bytes)).ok().filter(|value| !value.is_null())
    }

    fn union(&mut self, branches: &[NodeId]) -> Result<Schema, InvalidSchema> {
        let avro = self.avro;
        let members: Vec<NodeId> = branches
            .iter()
            .copied()
            .filter(|branch| !matches!(avro.node(*branch).kind, Kind::Null))
            .collect();
        let is_optional = members.len() < branches.len();
        let schema = match members[..] {
            [only] => self.schema(only)?,
            _ => {
                let field = |id: &NodeId| {
                    let schema = Schema { default: None, ..self.schema(*id)?.optional() };
                    Ok(Field::new(member_name(avro, branches, *id, &self.options), schema))
                };
                Schema::new(SchemaKind::Struct(
                    members.iter().map(field).collect::<Result<_, InvalidSchema>>()?,
                ))
                .named(AVRO_UNION)
            }
        };
        Ok(Schema { is_optional: is_optional || schema.is_optional, ..schema })
    }

    fn annotated(&self, mut schema: Schema, node: &Node) -> Schema {
        let attributes = &node.attributes;
        let fits = |logical: &str| match logical {
            "decimal" => node.decimal_scale().is_some(),
            "timestamp-millis" => matches!(node.kind, Kind::Long),
            _ => matches!(node.kind, Kind::Int),
        };
        let logical = LOGICAL_TYPES
            .iter()
            .find(|(_, logical)| node.logical_type() == Some(logical) && fits(logical))
            .map(|(name, _)| *name);
        let of_unit = node
            .logical_type()
            .filter(|_| self.options.names_time_units && matches!(node.kind, Kind::Long))
            .and_then(time_type);
        let own =
            node.name.as_deref().filter(|name| !name.starts_with(&format!("{NAMESPACE}.ConnectDefault")));
        schema.name = logical
            .or(attributes.text("connect.name"))
            .or(of_unit.map(LogicalType::name))
            .or(own)
            .map(Arc::from);
        schema.version = attributes.get("connect.version").and_then(Json::as_number).or(logical.map(|_| 1));
        if !self.options.omits_metadata {
            schema.doc = attributes.text("connect.doc").map(Arc::from);
            schema.parameters.extend(parameters_of(attributes.get("connect.parameters")));
        }
        if let Some(scale) = node.decimal_scale() {
            let precision = attributes
                .get("precision")
                .and_then(Json::as_number::<u32>)
                .filter(|digits| *digits != DEFAULT_PRECISION);
            schema = precision.into_iter().fold(schema.parameter("scale", scale), |schema, digits| {
                schema.parameter(DECIMAL_PRECISION, digits)
            });
        }
        match &node.kind {
            Kind::Fixed(size) => schema.parameter(FIXED_SIZE, size),
            Kind::Enum(symbols) => {
                symbols.iter().fold(schema.parameter(ENUM, node.full_name()), |schema, symbol| {
                    schema.parameter(&format!("{ENUM}.{symbol}"), symbol)
                })
            }
            _ => schema,
        }
    }
}
