//! Derives a Connect schema from a JSON schema. A value that has no Connect type becomes a string with its JSON.

use std::sync::Arc;

use tidemill_connect_api::{Field, Schema, SchemaKind};
use tidemill_schemas::json_schema::Subschema;
use tidemill_schemas::{InvalidSchema, Json};

use super::applicators::{
    any_part, certain_parts, choices, conditional_parts, declares_other_properties, defaults, has_properties,
};
use super::merging::{MergedFields, SubschemaRelation, has_json_type, is_opaque, merged, opaque};
use super::{ADDITIONAL_PROPERTIES, EMBEDDED, ENUM, JSON_DEFAULT, JsonExpansion, decode, embedded};
use crate::Options;
use crate::mapping::{Expansion, JSON_UNION, parameters_of};

struct JsonSchemaImporter {
    options: Options,
    expansion: JsonExpansion,
}

/// The role of a subschema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SubschemaRole {
    /// It describes a property or an element, which may have any type that the subschema allows.
    Value,
    /// It describes the root, or adds to another subschema of an object. Only its properties matter.
    Object,
}

/// An alternative of `oneOf`, `anyOf` or a list of types.
struct Alternative<'a> {
    schema: Subschema<'a>,
    /// The type that applies, if the alternative comes from a list of types.
    type_name: Option<&'a str>,
}

/// The properties of an object, from all the subschemas that describe it.
struct ObjectProperties {
    fields: Vec<Field>,
    /// Whether a subschema that always applies has declared one of them.
    has_certain_field: bool,
    /// Whether the schema describes further properties, which have no field.
    is_incomplete: bool,
}

pub(crate) fn import(schema: Subschema<'_>, options: Options) -> Result<Schema, InvalidSchema> {
    JsonSchemaImporter { options, expansion: Expansion::new() }.schema(schema, SubschemaRole::Object)
}

fn alternatives(schema: Subschema<'_>) -> Vec<Alternative<'_>> {
    // Beside a type or properties, alternatives only add constraints and properties.
    match schema.json.get("type") {
        Some(Json::Array(names)) => {
            names.iter().map(|name| Alternative { schema, type_name: name.as_str() }).collect()
        }
        Some(name) if name.as_str() != Some("object") => Vec::new(),
        _ if any_part(schema, has_properties) => Vec::new(),
        _ => choices(schema).into_iter().map(|schema| Alternative { schema, type_name: None }).collect(),
    }
}

/// Follows `$ref` up to a schema that adds properties of its own. Returns `None` if it has no target or forms a cycle.
fn resolved(mut schema: Subschema<'_>) -> Option<Subschema<'_>> {
    schema.resolved()?;
    let adds_properties = |json: &Json| {
        ["properties", "allOf", "then", "else"].iter().any(|keyword| json.get(keyword).is_some())
    };
    while let Some(target) = schema.referenced().filter(|_| !adds_properties(schema.json)) {
        schema = target;
    }
    Some(schema)
}

fn has_object_type(json: &Json) -> bool {
    json.text("type") == Some("object")
}

fn is_closed(json: &Json) -> bool {
    json.get("additionalProperties") == Some(&Json::Boolean(false))
}

/// Returns the fields of a struct, or those of all the structs in a union.
fn possible_fields(schema: &Schema, expansion: &mut JsonExpansion) -> Result<Vec<Field>, InvalidSchema> {
    if !schema.is_named(JSON_UNION) {
        return Ok(schema.fields().to_vec());
    }
    let mut fields = MergedFields::default();
    for member in schema.fields() {
        let of_member = possible_fields(&member.schema, expansion)?;
        fields.add(&of_member, SubschemaRelation::Either, expansion)?;
    }
    Ok(fields.into_fields())
}

fn is_null(alternative: &Alternative<'_>) -> bool {
    alternative.type_name.or_else(|| alternative.schema.resolved()?.json.text("type")) == Some("null")
}

impl JsonSchemaImporter {
    fn schema(&mut self, schema: Subschema<'_>, role: SubschemaRole) -> Result<Schema, InvalidSchema> {
        self.expansion.count()?;
        let mut imported = self.type_of(schema, role)?;
        if self.options.lists_defaults
            && let Some(default) = defaults(schema).find(|default| has_json_type(default, &imported))
        {
            imported.parameters.insert(JSON_DEFAULT.to_owned(), default.to_string());
        }
        self.expansion.count_content(&imported)?;
        Ok(imported)
    }

    fn type_of(&mut self, schema: Subschema<'_>, role: SubschemaRole) -> Result<Schema, InvalidSchema> {
        let is_open = |schema: &Subschema<'_>| self.expansion.open.contains(&std::ptr::from_ref(schema.json));
        let Some(schema) = resolved(schema).filter(|schema| !is_open(schema)) else { return Ok(opaque()) };
        self.expansion.open.push(schema.json);
        let imported = match alternatives(schema) {
            alternatives if alternatives.is_empty() => self.typed(schema, schema.json.text("type"), role),
            alternatives if has_object_type(schema.json) => self.union(&alternatives, SubschemaRole::Object),
            alternatives => self.union(&alternatives, role),
        };
        self.expansion.open.pop();
        imported
    }

    fn union(
        &mut self,
        alternatives: &[Alternative<'_>],
        role: SubschemaRole,
    ) -> Result<Schema, InvalidSchema> {
        let member = |Alternative { schema, type_name }: &Alternative<'_>| {
            if type_name.is_some() {
                self.typed(*schema, *type_name, role)
            } else {
                self.schema(*schema, role)
            }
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

    fn typed(
        &mut self,
        schema: Subschema<'_>,
        type_name: Option<&str>,
        role: SubschemaRole,
    ) -> Result<Schema, InvalidSchema> {
        let json = schema.json;
        let constants = json
            .get("enum")
            .map(Json::elements)
            .or_else(|| json.get("const").map(std::slice::from_ref))
            .unwrap_or_default();
        let is_enum = !constants.is_empty()
            && constants.iter().all(|value| matches!(value, Json::String(_) | Json::Null));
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
            (None | Some("object"), _) => match self.object(schema, type_name, role)? {
                Some(kind) => kind,
                None if type_name.is_none() => return self.first_typed(schema, role),
                None => return Ok(embedded()),
            },
            _ => return self.first_typed(schema, role),
        };
        let mut imported = Schema::new(kind);
        imported.name = json.text("title").map(Arc::from);
        imported.doc = json.text("description").map(Arc::from);
        imported.version = json.get("connect.version").and_then(Json::as_number);
        imported.parameters.extend(parameters_of(json.get("connect.parameters")));
        imported.parameters.remove(JSON_DEFAULT);
        if is_enum && imported.kind == SchemaKind::String {
            let symbols = constants
                .iter()
                .filter_map(Json::as_str)
                .map(|symbol| (format!("{ENUM}.{symbol}"), symbol.to_owned()));
            imported.parameters.extend(symbols.chain([(ENUM.to_owned(), String::new())]));
            imported.is_optional = constants.contains(&Json::Null);
        }
        // An invalid default is ignored.
        imported.default = json
            .get("default")
            .and_then(|value| decode(value, &imported, &self.options, &mut self.expansion.defaults).ok())
            .filter(|value| !value.is_null());
        Ok(imported)
    }

    /// Imports the first member of `allOf` that has a type.
    fn first_typed(&mut self, schema: Subschema<'_>, role: SubschemaRole) -> Result<Schema, InvalidSchema> {
        let mut result = embedded();
        for part in certain_parts(schema) {
            let imported = self.schema(part, role)?;
            if !imported.parameters.contains_key(EMBEDDED) {
                return Ok(imported);
            }
            if is_opaque(&imported) {
                result = imported;
            }
        }
        Ok(result)
    }

    fn array(&mut self, schema: Subschema<'_>, is_map: bool) -> Result<SchemaKind, InvalidSchema> {
        let items = schema
            .get("items")
            .filter(|items| matches!(items.json, Json::Object(_)) && schema.get("prefixItems").is_none());
        let element =
            items.map_or_else(|| Ok(embedded()), |items| self.schema(items, SubschemaRole::Value))?;
        let of = |name| element.position(name).map(|index| Arc::clone(&element.fields()[index].schema));
        Ok(match of("key").zip(of("value")).filter(|_| is_map) {
            Some((key, value)) => SchemaKind::Map(key, value),
            None => SchemaKind::Array(Arc::new(element)),
        })
    }

    /// Returns the struct or map of an object, or `None` if it has no Connect type.
    fn object(
        &mut self,
        schema: Subschema<'_>,
        type_name: Option<&str>,
        role: SubschemaRole,
    ) -> Result<Option<SchemaKind>, InvalidSchema> {
        let json = schema.json;
        if type_name.is_none() && role == SubschemaRole::Value && !any_part(schema, has_properties) {
            return Ok(None);
        }
        let ObjectProperties { mut fields, has_certain_field, is_incomplete } = self.properties(schema)?;
        // The parts have added this field for themselves. A schema that SQL has generated declares it as a string.
        if self.options.keeps_other_properties {
            fields.retain(|field| {
                *field.name != *ADDITIONAL_PROPERTIES || !field.schema.parameters.contains_key(EMBEDDED)
            });
        }
        let is_declared = fields.iter().any(|field| *field.name == *ADDITIONAL_PROPERTIES);
        let has_fields = has_certain_field || (role == SubschemaRole::Object && !fields.is_empty());
        if !has_fields {
            let values =
                schema.get("additionalProperties").filter(|values| matches!(values.json, Json::Object(_)));
            match values {
                _ if type_name.is_none() => return Ok(None),
                Some(values) if fields.is_empty() => return self.map(schema, values).map(Some),
                _ if json.get("patternProperties").is_some() => return Ok(None),
                _ if has_properties(json) => {}
                _ => return Ok(None),
            }
        }
        let may_have_other_type =
            type_name.is_none() && role == SubschemaRole::Value && !any_part(schema, has_object_type);
        let is_open = self.options.keeps_undeclared_properties && !any_part(schema, is_closed);
        if self.options.keeps_other_properties
            && !is_declared
            && (is_incomplete || may_have_other_type || is_open)
        {
            fields.push(Field::new(ADDITIONAL_PROPERTIES, embedded()));
        }
        Ok(Some(SchemaKind::Struct(fields)))
    }

    /// Returns the map of an object without named properties. `values` is its `additionalProperties`.
    fn map(&mut self, schema: Subschema<'_>, values: Subschema<'_>) -> Result<SchemaKind, InvalidSchema> {
        let mut values = self.schema(values, SubschemaRole::Value)?;
        for (_, json) in schema.json.get("patternProperties").map_or(&[][..], Json::members) {
            let of_pattern = self.schema(schema.child(json), SubschemaRole::Value)?;
            values = merged(&values, &of_pattern, SubschemaRelation::Either, &mut self.expansion)?;
        }
        Ok(SchemaKind::Map(Arc::new(Schema::new(SchemaKind::String)), Arc::new(values)))
    }

    /// Returns the properties of `$ref` and `allOf`, then the schema's own, and then the conditional ones.
    fn properties(&mut self, schema: Subschema<'_>) -> Result<ObjectProperties, InvalidSchema> {
        let mut all = MergedFields::default();
        let mut conditional = MergedFields::default();
        let mut is_incomplete = declares_other_properties(schema.json);
        let certain = certain_parts(schema);
        let certain_count = certain.len();
        for (index, part) in certain.into_iter().chain(conditional_parts(schema)).enumerate() {
            let imported = self.schema(part, SubschemaRole::Object)?;
            let fields = possible_fields(&imported, &mut self.expansion)?;
            is_incomplete |= is_opaque(&imported)
                || any_part(part, declares_other_properties)
                || fields.iter().any(|field| *field.name == *ADDITIONAL_PROPERTIES);
            if index < certain_count && !imported.is_named(JSON_UNION) {
                all.add(&fields, SubschemaRelation::Both, &mut self.expansion)?;
            } else {
                conditional.add(&fields, SubschemaRelation::Either, &mut self.expansion)?;
            }
        }
        let own = self.own_fields(schema)?;
        all.add(&own, SubschemaRelation::Both, &mut self.expansion)?;
        let has_certain_field = !all.is_empty();
        all.add(&conditional.into_fields(), SubschemaRelation::Sometimes, &mut self.expansion)?;
        Ok(ObjectProperties { fields: all.into_fields(), has_certain_field, is_incomplete })
    }

    /// Returns the properties under `properties`, in the order of `connect.index`.
    fn own_fields(&mut self, schema: Subschema<'_>) -> Result<Vec<Field>, InvalidSchema> {
        let mut properties: Vec<_> =
            schema.json.get("properties").map_or(&[][..], Json::members).iter().collect();
        properties.sort_by_key(|(_, json)| {
            json.get("connect.index").and_then(Json::as_number).unwrap_or(usize::MAX)
        });
        let required = schema.json.get("required").map_or(&[][..], Json::elements);
        let mut fields = Vec::new();
        for (name, json) in properties {
            self.expansion.count_text(name)?;
            let mut imported = self.schema(schema.child(json), SubschemaRole::Value)?;
            imported.is_optional |=
                self.options.optional_for_nonrequired && !required.contains(&name.as_str().into());
            fields.push(Field::new(name, imported));
        }
        Ok(fields)
    }
}
