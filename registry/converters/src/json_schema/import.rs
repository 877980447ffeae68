//! Derives a Connect schema from a JSON schema. A value that has no Connect type becomes a string with its JSON.

use std::sync::Arc;

use tidemill_connect_api::{Field, Schema, SchemaKind};
use tidemill_schemas::json_schema::Subschema;
use tidemill_schemas::{InvalidSchema, Json};

use super::{EMBEDDED, ENUM, decode};
use crate::Options;
use crate::mapping::{Expansion, JSON_UNION, json_text, parameters_of};

struct Importer {
    options: Options,
    expansion: Expansion<*const Json>,
}

/// An alternative of `oneOf`, `anyOf` or a list of types: a subschema, with the type that applies.
type Alternative<'a> = (Subschema<'a>, Option<&'a str>);

pub(crate) fn import(schema: Subschema<'_>, options: Options) -> Result<Schema, InvalidSchema> {
    Importer { options, expansion: Expansion::new() }.schema(schema)
}

fn embedded() -> Schema {
    json_text().parameter(EMBEDDED, true)
}

fn members<'a>(schema: Subschema<'a>, keyword: &str) -> Vec<Subschema<'a>> {
    schema.json.get(keyword).map_or(&[][..], Json::elements).iter().map(|json| schema.child(json)).collect()
}

fn alternatives(schema: Subschema<'_>) -> Vec<Alternative<'_>> {
    // Beside a type or properties, alternatives only add constraints.
    match schema.json.get("type") {
        Some(Json::Array(names)) => names.iter().map(|name| (schema, name.as_str())).collect(),
        _ if schema.json.get("properties").is_some() => Vec::new(),
        Some(name) if name.as_str() != Some("object") => Vec::new(),
        _ => ["oneOf", "anyOf"]
            .iter()
            .flat_map(|keyword| members(schema, keyword))
            .map(|member| (member, None))
            .collect(),
    }
}

fn is_null((schema, type_name): &Alternative<'_>) -> bool {
    type_name.or_else(|| schema.resolved()?.json.text("type")) == Some("null")
}

impl Importer {
    fn schema(&mut self, schema: Subschema<'_>) -> Result<Schema, InvalidSchema> {
        self.expansion.count()?;
        let Some(schema) = schema
            .resolved()
            .filter(|schema| !self.expansion.open.contains(&std::ptr::from_ref(schema.json)))
        else {
            return Ok(embedded());
        };
        self.expansion.open.push(schema.json);
        let imported = match alternatives(schema) {
            alternatives if alternatives.is_empty() => self.typed(schema, schema.json.text("type")),
            alternatives => self.union(&alternatives),
        };
        self.expansion.open.pop();
        imported
    }

    fn union(&mut self, alternatives: &[Alternative<'_>]) -> Result<Schema, InvalidSchema> {
        let member = |(schema, type_name): &Alternative<'_>| {
            if type_name.is_some() { self.typed(*schema, *type_name) } else { self.schema(*schema) }
        };
        let mut members: Vec<Schema> =
            alternatives.iter().filter(|found| !is_null(found)).map(member).collect::<Result<_, _>>()?;
        let is_optional = members.len() < alternatives.len();
        let schema = match members.len() {
            0 => embedded(),
            1 => members.remove(0),
            _ => {
                let field = |(index, member): (usize, Schema)| {
                    Field::new(
                        &format!("{JSON_UNION}.field.{index}"),
                        Schema { default: None, ..member.optional() },
                    )
                };
                Schema::new(SchemaKind::Struct(members.into_iter().enumerate().map(field).collect()))
                    .named(JSON_UNION)
            }
        };
        Ok(Schema { is_optional: is_optional || schema.is_optional, ..schema })
    }

    fn typed(&mut self, schema: Subschema<'_>, type_name: Option<&str>) -> Result<Schema, InvalidSchema> {
        let json = schema.json;
        let constants = json
            .get("enum")
            .map(Json::elements)
            .or_else(|| json.get("const").map(std::slice::from_ref))
            .unwrap_or_default();
        let is_enum = !constants.is_empty()
            && constants.iter().all(|value| matches!(value, Json::String(_) | Json::Null));
        let is_object = type_name.is_none_or(|name| name == "object");
        let fields = if is_object { self.fields(schema)? } else { Vec::new() };
        let kind = match (type_name, json.text("connect.type")) {
            (Some("string"), Some(name)) if name != "bytes" => SchemaKind::String,
            (_, Some("bytes")) => SchemaKind::Bytes,
            (_, Some("int8")) => SchemaKind::Int8,
            (_, Some("int16")) => SchemaKind::Int16,
            (_, Some("int32")) => SchemaKind::Int32,
            (_, Some("float32")) => SchemaKind::Float32,
            (_, Some("int64")) | (Some("integer"), _) => SchemaKind::Int64,
            (Some("number"), _) => SchemaKind::Float64,
            (Some("boolean"), _) => SchemaKind::Boolean,
            (Some("string"), _) => SchemaKind::String,
            (None, _) if is_enum => SchemaKind::String,
            (Some("array"), connect_type) => self.array(schema, connect_type == Some("map"))?,
            _ if !fields.is_empty() => SchemaKind::Struct(fields),
            (Some("object"), _) => match schema
                .get("additionalProperties")
                .filter(|values| matches!(values.json, Json::Object(_)))
            {
                Some(values) => {
                    SchemaKind::Map(Arc::new(Schema::new(SchemaKind::String)), Arc::new(self.schema(values)?))
                }
                None if json.get("properties").is_some() => SchemaKind::Struct(fields),
                None => return Ok(embedded()),
            },
            _ => return self.first_typed(schema),
        };
        let mut imported = Schema::new(kind);
        imported.name = json.text("title").map(Arc::from);
        imported.doc = json.text("description").map(Arc::from);
        imported.version = json.get("connect.version").and_then(Json::as_number);
        imported.parameters.extend(parameters_of(json.get("connect.parameters")));
        if is_enum && imported.kind == SchemaKind::String {
            let symbols = constants
                .iter()
                .filter_map(Json::as_str)
                .map(|symbol| (format!("{ENUM}.{symbol}"), symbol.to_owned()));
            imported.parameters.extend(symbols.chain([(ENUM.to_owned(), String::new())]));
            imported.is_optional = constants.contains(&Json::Null);
        }
        imported.default = json
            .get("default")
            .and_then(|value| decode(value, &imported, &self.options).ok())
            .filter(|value| !value.is_null());
        Ok(imported)
    }

    /// Imports the first member of `allOf` that has a type.
    fn first_typed(&mut self, schema: Subschema<'_>) -> Result<Schema, InvalidSchema> {
        let imported: Vec<Schema> = members(schema, "allOf")
            .into_iter()
            .map(|member| self.schema(member))
            .collect::<Result<_, _>>()?;
        Ok(imported
            .into_iter()
            .find(|member| !member.parameters.contains_key(EMBEDDED))
            .unwrap_or_else(embedded))
    }

    fn array(&mut self, schema: Subschema<'_>, is_map: bool) -> Result<SchemaKind, InvalidSchema> {
        let items = schema
            .get("items")
            .filter(|items| matches!(items.json, Json::Object(_)) && schema.get("prefixItems").is_none());
        let element = items.map_or_else(|| Ok(embedded()), |items| self.schema(items))?;
        let of = |name| element.position(name).map(|index| Arc::clone(&element.fields()[index].schema));
        Ok(match of("key").zip(of("value")).filter(|_| is_map) {
            Some((key, value)) => SchemaKind::Map(key, value),
            None => SchemaKind::Array(Arc::new(element)),
        })
    }

    /// Returns the properties in the order of `connect.index`, after those of the members of `allOf`.
    fn fields(&mut self, schema: Subschema<'_>) -> Result<Vec<Field>, InvalidSchema> {
        let mut fields: Vec<Field> = Vec::new();
        for member in members(schema, "allOf") {
            let member = self.schema(member)?;
            fields.extend(member.fields().iter().filter(|_| !member.is_named(JSON_UNION)).cloned());
        }
        let mut properties: Vec<_> =
            schema.json.get("properties").map_or(&[][..], Json::members).iter().collect();
        properties.sort_by_key(|(_, json)| {
            json.get("connect.index").and_then(Json::as_number).unwrap_or(usize::MAX)
        });
        for (name, json) in properties {
            let mut imported = self.schema(schema.child(json))?;
            let is_required = schema
                .json
                .get("required")
                .is_some_and(|names| names.elements().contains(&name.as_str().into()));
            imported.is_optional |= self.options.optional_for_nonrequired && !is_required;
            fields.push(Field::new(name, imported));
        }
        let mut seen = std::collections::HashSet::new();
        fields.retain(|field| seen.insert(Arc::clone(&field.name)));
        Ok(fields)
    }
}
