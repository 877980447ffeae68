//! Reads the JSON of a `JSON_SR` record into SQL types.
//!
//! A JSON schema constrains a record and does not lay it out, so a column gets the record's property whatever the shape of
//! the schema. The writer's schema only adds what the record does not say: the default of an absent property, Connect's
//! logical types, and the branch of a union. These come from the schema's import. A default that the import lacks, as in a
//! recursive value or under a pattern, is searched in the schema itself.

use std::sync::Arc;

use tidemill_connect_api::{Field, LogicalType, Schema, SchemaKind};
use tidemill_converters::{
    ADDITIONAL_PROPERTIES, JSON_DEFAULT, Options, decode_json, has_json_type, is_inapplicable, is_union,
    ranked_branches,
};
use tidemill_schemas::Json;
use tidemill_schemas::json_schema::{DefaultSearch, JsonSchema, ValuePath};
use tidemill_schemas::limits::Budget;

use super::coercion::{Coercion, Rules};
use super::json_losses::{DefaultId, Losses, Misfit, UnfitDefault};
use crate::formats::FormatError;
use crate::formats::scalar::from_text;
use crate::schema::{SqlType, StructField};
use crate::value::{Value, nulls};

/// The start of the field names of a union's `STRUCT`.
const UNION_FIELD: &str = "io.confluent.connect.json.OneOf.field.";

/// Reads one value, and counts what its type does not hold exactly.
pub(in crate::formats) struct JsonReader<'s> {
    defaults: DefaultSearch<'s>,
    options: Options,
    budget: Budget,
    losses: Losses,
}

/// A value that was read into one field of a union's `STRUCT`.
struct Candidate {
    losses: Losses,
    position: usize,
    value: Value,
}

/// The writer's schema of a value.
#[derive(Clone, Copy)]
struct Declaration<'a> {
    /// `None` if the schema gives the value no type. It is never a union.
    schema: Option<&'a Schema>,
    /// The branch of the outermost union that the value has.
    branch: Option<Branch<'a>>,
}

/// An object that is read into the fields of a `STRUCT`.
#[derive(Clone, Copy)]
struct DeclaredObject<'a> {
    path: &'a ValuePath<'a>,
    declared: Declaration<'a>,
    fields: &'a [StructField],
}

#[derive(Clone, Copy)]
struct Branch<'a> {
    position: usize,
    /// It may be a union itself.
    schema: &'a Schema,
}

impl<'a> Declaration<'a> {
    fn of(json: &Json, schema: Option<&'a Schema>, budget: &mut Budget) -> Self {
        match schema {
            Some(union) if is_union(union) => {
                let best = ranked_branches(json, union.fields(), budget).first().copied();
                let branch =
                    best.map(|position| Branch { position, schema: &union.fields()[position].schema });
                Self { branch, ..Self::of(json, branch.map(|branch| branch.schema), budget) }
            }
            Some(schema)
                if schema.is_named(LogicalType::Json.name()) && schema.kind == SchemaKind::String =>
            {
                Self { schema: None, branch: None }
            }
            schema => Self { schema, branch: None },
        }
    }

    fn property(self, name: &str) -> Option<&'a Schema> {
        match &self.schema?.kind {
            SchemaKind::Map(_, values) => Some(values),
            SchemaKind::Struct(fields) => {
                fields.iter().find(|field| *field.name == *name).map(|field| &*field.schema)
            }
            _ => None,
        }
    }
}

/// Returns whether these are the names of a union's fields.
fn are_alternatives<'a>(mut names: impl ExactSizeIterator<Item = &'a str>) -> bool {
    names.len() > 0
        && names.all(|name| {
            name.get(..UNION_FIELD.len()).is_some_and(|start| start.eq_ignore_ascii_case(UNION_FIELD))
        })
}

/// Returns whether a value belongs in one field of a `STRUCT`. A query writes a union's `STRUCT` as an object with its fields.
fn is_alternative(json: &Json, fields: &[StructField]) -> bool {
    are_alternatives(fields.iter().map(|field| &*field.name))
        && !are_alternatives(json.members().iter().map(|(name, _)| name.as_str()))
}

/// Returns the position of the name from which a field is read: the field's own, or else one whose upper-case form it is
/// and that no other field has.
fn position_of<'a>(
    field: &StructField,
    fields: &[StructField],
    mut names: impl Iterator<Item = &'a str> + Clone,
) -> Option<usize> {
    let is_upper_case_form = |name: &str| {
        let matches = name.chars().flat_map(char::to_uppercase).eq(field.name.chars());
        matches && fields.iter().all(|other| *other.name != *name)
    };
    names.clone().position(|name| *name == *field.name).or_else(|| names.position(is_upper_case_form))
}

fn mismatch(json: &Json, kind: &SqlType) -> FormatError {
    FormatError::TypeMismatch { found: json.type_name().to_owned(), kind: kind.clone() }
}

impl<'s> JsonReader<'s> {
    pub(in crate::formats) fn new(writer: &'s JsonSchema, options: Options, payload_bytes: usize) -> Self {
        Self {
            defaults: DefaultSearch::new(writer),
            options,
            budget: Budget::new(payload_bytes),
            losses: Losses::default(),
        }
    }

    /// Ends a record, and fails if it has exceeded the budget.
    pub(in crate::formats) fn finish(self) -> Result<Losses, FormatError> {
        self.budget.check()?;
        Ok(self.losses)
    }

    /// Reads a value. `schema` is the import of its subschema.
    pub(in crate::formats) fn read(
        &mut self,
        path: &ValuePath<'_>,
        schema: Option<&Schema>,
        kind: &SqlType,
    ) -> Result<Value, FormatError> {
        if *path.json == Json::Null {
            return schema
                .filter(|schema| !schema.is_optional && schema.default.is_some())
                .map_or(Ok(Value::Null), |schema| self.imported_default(path, schema, kind));
        }
        let declared = Declaration::of(path.json, schema, &mut self.budget);
        self.read_declared(path, declared, kind)
    }

    /// Reads the default of a field whose property the object lacks.
    fn absent_property(
        &mut self,
        object: &DeclaredObject<'_>,
        field: &StructField,
    ) -> Result<Value, FormatError> {
        let schema_fields = object.declared.schema.map_or(&[][..], Schema::fields);
        let position = position_of(field, object.fields, schema_fields.iter().map(|known| &*known.name));
        let imported = position.map(|position| &schema_fields[position]);
        if let Some(Field { name, schema }) = imported
            && schema.parameters.contains_key(JSON_DEFAULT)
        {
            return self.imported_default(&object.path.property(name, &Json::Null), schema, &field.kind);
        }
        let applicable = self.defaults.applicable(object.path, &mut self.budget)?;
        let position = position_of(field, object.fields, applicable.property_names());
        let name = position.and_then(|position| applicable.property_names().nth(position));
        let Some(name) = name else { return Ok(Value::Null) };
        let schema = object.declared.property(name);
        let default = self.defaults.default_of(&applicable, name, &mut self.budget)?;
        let Some(default) =
            default.filter(|default| schema.is_none_or(|schema| has_json_type(default, schema)))
        else {
            return Ok(Value::Null);
        };
        self.budget.spend_text(&default.to_string())?;
        let id = std::ptr::from_ref(default).cast();
        Ok(self.default(&object.path.property(name, default), id, schema, &field.kind))
    }

    /// Reads the default in the import of a subschema in place of the value at `path`, or returns NULL if it has none.
    fn imported_default(
        &mut self,
        path: &ValuePath<'_>,
        schema: &Schema,
        kind: &SqlType,
    ) -> Result<Value, FormatError> {
        let Some(text) = schema.parameters.get(JSON_DEFAULT) else { return Ok(Value::Null) };
        self.budget.spend_text(text)?;
        let json = Json::parse(text.as_bytes()).expect("the import has printed the default");
        Ok(self.default(&path.with_value(&json), std::ptr::from_ref(schema).cast(), Some(schema), kind))
    }

    /// Reads a default as if the record had it. It is NULL if it does not fit its type.
    fn default(
        &mut self,
        path: &ValuePath<'_>,
        id: DefaultId,
        schema: Option<&Schema>,
        kind: &SqlType,
    ) -> Value {
        if *path.json == Json::Null {
            return Value::Null;
        }
        let declared = Declaration::of(path.json, schema, &mut self.budget);
        let (value, losses) = self.read_apart(path, declared, kind);
        let unfit_default = match value {
            Ok(_) => {
                self.losses.kept_defaults.push(id);
                self.losses.kept_defaults.extend(losses.kept_defaults);
                self.losses.undeclared = self.losses.undeclared.take().or(losses.undeclared);
                losses.unfit_default
            }
            Err(_) => Some(UnfitDefault { id, text: path.json.to_string(), field: None }),
        };
        self.losses.unfit_default = self.losses.unfit_default.take().or(unfit_default);
        value.unwrap_or(Value::Null)
    }

    /// Reads a value, and returns its losses instead of adding them to those of the record.
    fn read_apart(
        &mut self,
        path: &ValuePath<'_>,
        declared: Declaration<'_>,
        kind: &SqlType,
    ) -> (Result<Value, FormatError>, Losses) {
        let earlier = std::mem::take(&mut self.losses);
        let value = self.read_declared(path, declared, kind);
        (value, std::mem::replace(&mut self.losses, earlier))
    }

    fn read_declared(
        &mut self,
        path: &ValuePath<'_>,
        declared: Declaration<'_>,
        kind: &SqlType,
    ) -> Result<Value, FormatError> {
        self.budget.spend(if let SqlType::Struct(fields) = kind { fields.len() } else { 1 })?;
        let json = path.json;
        match (json, kind) {
            (_, SqlType::Struct(fields)) if is_alternative(json, fields) => {
                self.alternative(path, declared, fields)
            }
            (Json::Object(_), SqlType::Struct(fields)) => {
                self.object(&DeclaredObject { path, declared, fields })
            }
            (_, SqlType::Struct(fields)) => {
                let position = fields.iter().position(|field| *field.name == *ADDITIONAL_PROPERTIES);
                let position = position.ok_or_else(|| mismatch(json, kind))?;
                let mut row: Vec<Value> = nulls(fields.len());
                row[position] = match (json, &fields[position].kind) {
                    // Without its quotes, the string would be written back as another type.
                    (Json::String(text), SqlType::String) if Json::parse(text.as_bytes()).is_ok() => {
                        Value::text(json.to_string())
                    }
                    (_, kind) => self.read(path, None, kind)?,
                };
                self.losses.misfit.conversions += 1;
                Ok(Value::structure(row))
            }
            (Json::Array(elements), SqlType::Array(kind)) => {
                let schema = match declared.schema.map(|schema| &schema.kind) {
                    Some(SchemaKind::Array(element)) => Some(&**element),
                    _ => None,
                };
                let values = elements
                    .iter()
                    .enumerate()
                    .map(|(index, element)| self.read(&path.element(index, element), schema, kind));
                values.collect::<Result<_, _>>().map(Value::array)
            }
            (Json::Object(properties), SqlType::Map(_, kind)) => {
                let entry = |(name, value): &(String, Json)| {
                    let value = self.read(&path.property(name, value), declared.property(name), kind)?;
                    Ok((Value::text(name.as_str()), value))
                };
                properties.iter().map(entry).collect::<Result<_, FormatError>>().map(Value::map_by_text)
            }
            _ => self.scalar(json, declared.schema, kind),
        }
    }

    fn object(&mut self, object: &DeclaredObject<'_>) -> Result<Value, FormatError> {
        let DeclaredObject { path, declared, fields } = *object;
        let properties = path.json.members();
        let mut row: Vec<Value> = nulls(fields.len());
        let mut are_read = vec![false; properties.len()];
        let mut place_of_others = None;
        let mut inapplicable = None;
        for (index, field) in fields.iter().enumerate() {
            let in_column =
                |reason| FormatError::Column { name: field.name.to_string(), reason: Box::new(reason) };
            if let Some(position) =
                position_of(field, fields, properties.iter().map(|(name, _)| name.as_str()))
            {
                let (name, json) = &properties[position];
                let schema = declared.property(name);
                match self.read(&path.property(name, json), schema, &field.kind) {
                    Ok(value) => {
                        are_read[position] = true;
                        row[index] = value;
                    }
                    // The schema does not declare the property for this object.
                    Err(_)
                        if schema.is_some_and(|schema| is_inapplicable(json, schema, &mut self.budget)) =>
                    {
                        inapplicable = Some(name);
                    }
                    Err(reason) => return Err(in_column(reason)),
                }
            } else if *field.name == *ADDITIONAL_PROPERTIES {
                place_of_others = Some(index);
            } else {
                row[index] = self.absent_property(object, field).map_err(in_column)?;
            }
            if let Some(default) = &mut self.losses.unfit_default {
                default.field.get_or_insert_with(|| Arc::clone(&field.name));
            }
        }
        let others = properties.iter().zip(are_read).filter(|(_, is_read)| !is_read).map(|(other, _)| other);
        match place_of_others {
            Some(index) => {
                let others: Vec<(String, Json)> = others.cloned().collect();
                if !others.is_empty() {
                    let others = Json::Object(others);
                    row[index] = self.read(&path.with_value(&others), None, &fields[index].kind)?;
                }
            }
            None => {
                others.for_each(|(name, json)| self.note_unread(name, json, declared, fields));
                self.losses.undeclared = self.losses.undeclared.take().or(inapplicable.cloned());
            }
        }
        Ok(Value::structure(row))
    }

    fn note_unread(&mut self, name: &str, json: &Json, declared: Declaration<'_>, fields: &[StructField]) {
        let Some(schema) = declared.schema.filter(|_| declared.property(name).is_none()) else {
            self.losses.misfit.lost_values += json.scalar_count();
            return;
        };
        // A statement that omits declared properties does not expect the others.
        let has_column =
            |known: &Field| fields.iter().any(|field| field.name.eq_ignore_ascii_case(&known.name));
        if self.losses.undeclared.is_none() && *json != Json::Null && schema.fields().iter().all(has_column) {
            self.losses.undeclared = Some(name.to_owned());
        }
    }

    /// Sets the field of a union's `STRUCT` that holds the value best. The writer's branch comes first, and is taken if it
    /// fits exactly; another version of the schema may have its branches in another order.
    fn alternative(
        &mut self,
        path: &ValuePath<'_>,
        declared: Declaration<'_>,
        fields: &[StructField],
    ) -> Result<Value, FormatError> {
        let preferred =
            declared.branch.map(|branch| branch.position).filter(|position| *position < fields.len());
        let inner = declared
            .branch
            .map_or(declared, |branch| Declaration::of(path.json, Some(branch.schema), &mut self.budget));
        let positions =
            preferred.into_iter().chain((0..fields.len()).filter(|index| Some(*index) != preferred));
        let mut best: Option<Candidate> = None;
        for position in positions {
            let (Ok(value), losses) = self.read_apart(path, inner, &fields[position].kind) else { continue };
            let is_exact = losses.misfit == Misfit::default() && losses.unfit_default.is_none();
            if best.as_ref().is_none_or(|best| losses.are_less_than(&best.losses)) {
                best = Some(Candidate { losses, position, value });
                if is_exact {
                    break;
                }
            }
        }
        let Candidate { losses, position, value } =
            best.ok_or_else(|| mismatch(path.json, &SqlType::Struct(fields.to_vec())))?;
        self.losses.misfit.lost_values += losses.misfit.lost_values;
        self.losses.kept_defaults.extend(losses.kept_defaults);
        self.losses.misfit.conversions += losses.misfit.conversions;
        self.losses.undeclared = self.losses.undeclared.take().or(losses.undeclared);
        self.losses.unfit_default = self.losses.unfit_default.take().or(losses.unfit_default);
        let mut row: Vec<Value> = nulls(fields.len());
        row[position] = value;
        Ok(Value::structure(row))
    }

    /// Reads a scalar, a map that is written as a list of entries, or the text of any value.
    fn scalar(&mut self, json: &Json, schema: Option<&Schema>, kind: &SqlType) -> Result<Value, FormatError> {
        let has_logical_type = schema.is_some_and(|schema| LogicalType::of(schema).is_some());
        let is_encoded = |schema: &&Schema| match schema.kind {
            SchemaKind::Array(_) | SchemaKind::Struct(_) => has_logical_type,
            SchemaKind::Map(..) => matches!(kind, SqlType::Map(..)),
            _ => true,
        };
        let is_text =
            matches!(json, Json::String(_)) && schema.is_none_or(|schema| schema.kind == SchemaKind::String);
        let is_untyped_container = schema.is_none() && matches!(json, Json::Object(_) | Json::Array(_));
        self.losses.misfit.conversions +=
            usize::from(!is_untyped_container && is_text != (*kind == SqlType::String));
        if schema.is_some() && *kind == SqlType::String {
            // The text of a typed object is better only than a `STRUCT` that has none of its values.
            self.losses.misfit.lost_values += json.scalar_count().saturating_sub(1);
        }
        if let Some(schema) = schema.filter(is_encoded)
            && let Ok(value) = decode_json(json, schema, &self.options, &mut self.budget)
        {
            return Coercion::new(schema, kind, Rules::Plain).apply(value);
        }
        match (json, kind) {
            (Json::String(text), _) => from_text(kind, text),
            (_, SqlType::String) => Ok(Value::text(json.to_string())),
            (Json::Boolean(value), SqlType::Boolean) => Ok(Value::Boolean(*value)),
            (Json::Number(text), kind) if !matches!(kind, SqlType::Boolean | SqlType::Bytes) => {
                from_text(kind, text)
            }
            _ => Err(mismatch(json, kind)),
        }
    }
}

/// Returns whether `inferred` is the type `declared`, apart from further fields of its structs.
pub(in crate::formats) fn extends(inferred: &SqlType, declared: &SqlType) -> bool {
    match (inferred, declared) {
        (SqlType::Array(inferred), SqlType::Array(declared))
        | (SqlType::Map(_, inferred), SqlType::Map(_, declared)) => extends(inferred, declared),
        (SqlType::Struct(inferred), SqlType::Struct(declared)) => declared.iter().all(|field| {
            inferred.iter().any(|known| known.name == field.name && extends(&known.kind, &field.kind))
        }),
        _ => inferred == declared,
    }
}
