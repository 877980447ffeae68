//! Reads the columns of a `JSON_SR` record.

use std::sync::Arc;

use tidemill_connect_api::json::shortened;
use tidemill_connect_api::{Schema, SchemaKind};
use tidemill_converters::{ADDITIONAL_PROPERTIES, Decoder};
use tidemill_registry_client::ParsedSchema;
use tidemill_schemas::json_schema::{JsonSchema, ValuePath};
use tidemill_schemas::{InvalidSchema, Json};

use super::reading;
use crate::formats::FormatError;
use crate::formats::connect::JsonReader;
use crate::formats::warnings::{FormatWarnings, WarningKind};
use crate::schema::{Column, Needed, SqlType, StructField};
use crate::value::Value;

/// Reads the records of one schema.
pub(super) struct JsonRows {
    writer: Arc<JsonSchema>,
    /// An error if the schema is too large to import. Its records are readable without it.
    schema: Result<Arc<Schema>, InvalidSchema>,
    /// A `STRUCT` of the columns that are read.
    row: SqlType,
    /// For each field of `row`, the position of its column.
    positions: Vec<usize>,
    /// The type of the only column, which a record without fields is read into.
    only_column: Option<SqlType>,
    is_unwrapped: bool,
}

impl JsonRows {
    pub(super) fn new(
        writer: &Arc<JsonSchema>,
        columns: &[Column],
        needed: &Needed,
        is_unwrapped: bool,
    ) -> Self {
        let mut options = reading();
        options.lists_defaults = true;
        let schema = Decoder::new(&ParsedSchema::Json(Arc::clone(writer)), None, options)
            .map(|decoder| Arc::clone(decoder.schema()));
        // These columns depend on the others: the rest of an object, an alternative, and names that differ only in case.
        let is_dependent = |column: &Column| {
            *column.name == *ADDITIONAL_PROPERTIES
                || column.name.contains('.')
                || column.name.contains(char::is_lowercase)
        };
        let reads_all = columns.iter().any(is_dependent);
        let positions: Vec<usize> = (0..columns.len())
            .filter(|index| reads_all || needed.of(&columns[*index].name).is_some())
            .collect();
        let field = |index: &usize| StructField {
            name: Arc::clone(&columns[*index].name),
            kind: columns[*index].kind.clone(),
        };
        let only_column = if let [only] = columns { Some(only.kind.clone()) } else { None };
        let is_map = matches!(only_column, Some(SqlType::Map(..)))
            && schema.as_ref().is_ok_and(|schema| matches!(schema.kind, SchemaKind::Map(..)));
        Self {
            writer: Arc::clone(writer),
            schema,
            row: SqlType::Struct(positions.iter().map(field).collect()),
            positions,
            only_column,
            is_unwrapped: is_unwrapped || is_map,
        }
    }

    /// Decodes a payload into the leading `places`. Returns false if it is null. Adds a warning if a value may be lost.
    pub(super) fn read(
        &self,
        payload: &[u8],
        places: &mut [Value],
        warnings: &FormatWarnings,
    ) -> Result<bool, FormatError> {
        let json =
            Json::parse(payload).map_err(|error| FormatError::InvalidJson { error: error.to_string() })?;
        let mut reader = JsonReader::new(&self.writer, reading(), payload.len());
        let has_row = self.read_row(&json, &mut reader, places);
        let losses = reader.finish()?;
        let has_row = has_row?;
        if let Some(default) = losses.unfit_default {
            warnings.add(WarningKind::UnfitDefault, || format!(
                "{} has NULL for an absent property, because the default {} does not fit its type; declare it as STRING",
                default.field.as_deref().unwrap_or("the only column"),
                shortened(&default.text)
            ));
        }
        if let Some(name) = losses.undeclared {
            warnings.add(WarningKind::UndeclaredProperty, || format!(
                "the property {} is ignored, like all that the record's schema does not declare; to keep them, declare \
                 a column or field {ADDITIONAL_PROPERTIES} STRING, or infer the value columns with ADDITIONAL_PROPERTIES=true",
                shortened(&name)
            ));
        }
        if let Err(reason) = &self.schema {
            warnings.add(WarningKind::OversizedSchema, || {
                format!("a record is read without the logical types of its schema, because {reason}")
            });
        }
        // Release 0.2 gave such a column the whole record.
        let is_untyped = self.schema.as_ref().is_ok_and(|schema| schema.kind == SchemaKind::String);
        if is_untyped
            && self.only_column == Some(SqlType::String)
            && has_row
            && self.positions.len() == 1
            && places[0].is_null()
            && !self.is_unwrapped
        {
            warnings.add(WarningKind::NoPropertyForColumn, || {
                "a record has no property for the only column; to read whole records as JSON text, set WRAP_SINGLE_VALUE=false".to_owned()
            });
        }
        Ok(has_row)
    }

    fn read_row(
        &self,
        json: &Json,
        reader: &mut JsonReader<'_>,
        places: &mut [Value],
    ) -> Result<bool, FormatError> {
        let is_single = self.is_unwrapped || !matches!(json, Json::Object(_) | Json::Null);
        if let Some(kind) = self.only_column.as_ref().filter(|_| is_single) {
            places[0] = reader.read(&ValuePath::root(json), self.schema.as_deref().ok(), kind)?;
            return Ok(true);
        }
        let Value::Struct(row) =
            reader.read(&ValuePath::root(json), self.schema.as_deref().ok(), &self.row)?
        else {
            return Ok(false);
        };
        for (position, value) in self.positions.iter().zip(row.iter()) {
            places[*position] = value.clone();
        }
        Ok(true)
    }
}
