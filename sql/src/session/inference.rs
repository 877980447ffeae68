//! Infers the columns of a new stream or table from the Schema Registry.
//!
//! The columns are written into the statement before it is stored, so that replaying it needs no registry and gives
//! the same source however the schema has evolved.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_converters::{ADDITIONAL_PROPERTIES, Decoder};
use tidemill_registry_client::{ParsedSchema, RegistryClient, Side, Version, found};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::formats::registered::{self, Inference, format_name, holds_column, infer_columns};
use tidemill_sql_core::formats::{FormatInfo, debezium};
use tidemill_sql_core::schema::{Column, Namespace, SqlType, quoted};
use tidemill_sql_ksql::analyzer::declared_formats;
use tidemill_sql_ksql::ast::{
    ColumnConstraint, CreateSource, Expression, ExpressionKind, SourceKind, Statement,
};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;

use super::subjects::{columns_of, registry_for};
use super::{Session, SqlError};

/// A statement over change events waits this often for a connector that has just started.
const MAX_WAITS: usize = 100;
const PAUSE: Duration = Duration::from_millis(100);

/// Returns the text of a property.
pub(crate) fn property(create: &CreateSource, name: &str) -> Option<String> {
    let value = &create.properties.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?.1;
    Some(property_text(value))
}

/// Returns the value of a `WITH` property, without the quotes of a string.
pub(crate) fn property_text(value: &Expression) -> String {
    if let ExpressionKind::String(text) = &value.kind { text.to_string() } else { value.to_string() }
}

/// Writes columns, and the logical `types` of change events, into a statement of `text`.
pub(crate) fn declaration(text: &mut String, create: &CreateSource, columns: &[Column], types: &str) {
    let constraint = if create.kind == SourceKind::Table { " PRIMARY KEY" } else { " KEY" };
    let declared = |column: &Column| {
        format!(
            "{} {}{}",
            quoted(&column.name),
            column.kind,
            if column.namespace == Namespace::Key { constraint } else { "" }
        )
    };
    let list = Vec::from_iter(columns.iter().map(declared)).join(", ");
    let properties = create.properties[0].1.span.start;
    if !types.is_empty() && property(create, "COLUMN_TYPES").is_none() {
        text.insert_str(properties, &format!("COLUMN_TYPES='{types}', "));
    }
    match text[..properties].rfind(')').filter(|_| !create.columns.is_empty()) {
        Some(end) => text.insert_str(end, &format!(", {list}")),
        None => text.insert_str(create.span.end, &format!(" ({list})")),
    }
}

/// One side of a statement whose columns come from the registry.
struct SchemaLookup<'a> {
    create: &'a CreateSource,
    topic: &'a str,
    side: Side,
    info: &'a FormatInfo,
}

fn declared_columns(
    create: &CreateSource,
    side: Side,
) -> impl Iterator<Item = &tidemill_sql_ksql::ast::ColumnDefinition> {
    create.columns.iter().filter(move |column| match column.constraint {
        Some(ColumnConstraint::Key | ColumnConstraint::PrimaryKey) => side == Side::Key,
        Some(_) => false,
        None => side == Side::Value,
    })
}

fn keeps_undeclared(create: &CreateSource) -> bool {
    property(create, "ADDITIONAL_PROPERTIES").is_some_and(|keeps| keeps.eq_ignore_ascii_case("true"))
}

/// Rejects the property beside declared columns, unless they are those of a completed statement.
fn check_additional_properties(create: &CreateSource) -> Result<(), AnalysisError> {
    let declared = Vec::from_iter(declared_columns(create, Side::Value));
    let has_field = declared.iter().any(|column| has_additional_properties(&column.name, &column.kind));
    let is_json = property(create, "VALUE_FORMAT")
        .or_else(|| property(create, "FORMAT"))
        .is_none_or(|format| format.eq_ignore_ascii_case("JSON_SR"));
    if is_json && keeps_undeclared(create) && !declared.is_empty() && !has_field {
        return Err(AnalysisError::new(format!(
            "ADDITIONAL_PROPERTIES applies only to inferred columns; remove it, and declare the column {ADDITIONAL_PROPERTIES} STRING"
        )));
    }
    Ok(())
}

/// Returns whether a column or field, or a field within it, is the one for undeclared properties.
fn has_additional_properties(name: &str, kind: &SqlType) -> bool {
    match kind {
        _ if name == ADDITIONAL_PROPERTIES => true,
        SqlType::Struct(fields) => {
            fields.iter().any(|field| has_additional_properties(&field.name, &field.kind))
        }
        SqlType::Array(element) | SqlType::Map(_, element) => has_additional_properties(name, element),
        _ => false,
    }
}

impl Session {
    /// Completes the `CREATE` statements of a script. `properties_at` returns the properties for the statement of an
    /// index. `permit` is asked before the schemas of a statement are read.
    ///
    /// # Errors
    /// The error of `permit`, or [`SqlError`] if a schema is missing or unusable.
    pub(crate) fn with_inferred_columns<'a, E: From<SqlError>>(
        &self,
        mut text: String,
        mut statements: Vec<ParsedStatement>,
        properties_at: &dyn Fn(usize) -> &'a BTreeMap<String, String>,
        permit: &dyn Fn(&CreateSource) -> Result<(), E>,
    ) -> Result<(String, Vec<ParsedStatement>), E> {
        // A statement may read a topic whose schema an earlier one has yet to register.
        let mut scratch = self.clone();
        let mut executed = 0;
        for index in 0..statements.len() {
            let Statement::CreateSource(create) = &statements[index].statement else { continue };
            for (position, earlier) in statements.iter().enumerate().take(index).skip(executed) {
                scratch = scratch.with_properties(properties_at(position));
                scratch.preview(earlier);
            }
            scratch = scratch.with_properties(properties_at(index));
            executed = index;
            check_additional_properties(create)
                .map_err(|error| SqlError::in_text(&error, &text, &statements[index].text))?;
            let Some(formats) = scratch.inferred_formats(create) else { continue };
            permit(create)?;
            let (columns, types) = scratch
                .inferred(create, &formats)
                .map_err(|error| SqlError::in_text(&error, &text, &statements[index].text))?;
            if !columns.is_empty() {
                declaration(&mut text, create, &columns, &types);
                (text, statements) = self.parsed(&text)?;
            }
        }
        Ok((text, statements))
    }

    /// Applies a statement that affects later inference. Errors are reported when it is executed.
    fn preview(&mut self, parsed: &ParsedStatement) {
        let changes_sources = matches!(
            parsed.statement,
            Statement::CreateSource(_) | Statement::CreateSourceAs(_) | Statement::DropSource { .. }
        );
        // Without a registry, nothing is inferred.
        if changes_sources && self.defaults.registry.is_some() {
            drop(self.statement(parsed));
        }
    }

    /// Returns the key and value formats, if the statement needs inference.
    fn inferred_formats(&self, create: &CreateSource) -> Option<[FormatInfo; 2]> {
        let formats = declared_formats(create, &self.defaults).ok()?;
        let is_open = |(side, info): (Side, &FormatInfo)| {
            info.is_registered()
                && (declared_columns(create, side).next().is_none()
                    || info.properties.contains_key(registered::SCHEMA_ID))
        };
        let is_needed = match debezium::is_format(&formats[1].name) {
            true => formats[1].is_registered() && create.columns.is_empty(),
            false => [Side::Key, Side::Value].into_iter().zip(&formats).any(is_open),
        };
        let is_needless = create.if_not_exists && self.catalog.source(&create.name).is_some();
        (is_needed && !is_needless && property(create, "KAFKA_TOPIC").is_some()).then_some(formats)
    }

    /// Returns the columns to add, and the value of `COLUMN_TYPES`.
    fn inferred(
        &self,
        create: &CreateSource,
        formats: &[FormatInfo; 2],
    ) -> Result<(Vec<Column>, String), AnalysisError> {
        let topic = &property(create, "KAFKA_TOPIC").unwrap_or_default();
        let [key, value] = [(Side::Key, &formats[0]), (Side::Value, &formats[1])]
            .map(|(side, info)| SchemaLookup { create, topic, side, info });
        let registry = registry_for(
            &self.defaults,
            topic,
            if value.info.is_registered() { value.info } else { key.info },
        )?;
        if debezium::is_format(&value.info.name) {
            return of_change_events(registry, &key, &value, Dialect::of(self.properties()));
        }
        for SchemaLookup { side, info, .. } in [&key, &value] {
            let side = side.to_string().to_uppercase();
            if !info.is_registered() && property(create, &format!("{side}_SCHEMA_ID")).is_some() {
                return Err(AnalysisError::new(format!(
                    "{side}_FORMAT should support schema inference when {side}_SCHEMA_ID is provided. Current format is {}.",
                    info.name
                )));
            }
        }
        let mut columns = Vec::new();
        for wanted in [key, value].iter().filter(|wanted| wanted.info.is_registered()) {
            columns.extend(self.of_side(registry, wanted)?);
        }
        Ok((columns, String::new()))
    }

    fn of_side(
        &self,
        registry: &RegistryClient,
        wanted: &SchemaLookup<'_>,
    ) -> Result<Vec<Column>, AnalysisError> {
        let SchemaLookup { create, side, info, .. } = *wanted;
        let declared = Vec::from_iter(declared_columns(create, side));
        let has_id = wanted.id().is_some();
        if !declared.is_empty() && !has_id {
            return Ok(Vec::new());
        }
        let conflict = || {
            AnalysisError::new(format!(
                "Table elements and {}_SCHEMA_ID cannot both exist for create statement.",
                side.to_string().to_uppercase()
            ))
        };
        let Some(schema) = wanted.fetch(registry)? else {
            let is_origin = |source: &&std::sync::Arc<tidemill_sql_ksql::catalog::Source>| {
                *source.topic.name == *wanted.topic && !has_id
            };
            let pending = self
                .catalog
                .sources()
                .filter(is_origin)
                .map(|source| columns_of(source, side))
                .find(|columns| !columns.is_empty());
            return pending.ok_or_else(|| if declared.is_empty() { wanted.missing() } else { conflict() });
        };
        let is_unwrapped = side == Side::Value
            && property(create, "WRAP_SINGLE_VALUE").is_some_and(|wraps| wraps.eq_ignore_ascii_case("false"));
        let message = info.properties.get(registered::FULL_NAME).map(String::as_str);
        let keeps_undeclared = side == Side::Value && keeps_undeclared(create);
        let inference = Inference { side, message, is_unwrapped, keeps_case: has_id, keeps_undeclared };
        let columns = infer_columns(&schema, inference).map_err(|error| {
            AnalysisError::new(format!("Unable to verify if the {side} schema for topic: {} is compatible with ksqlDB.\nReason: {error}", wanted.topic))
        })?;
        // A completed statement, as DESCRIBE shows it, has both the columns and the id.
        // An earlier release inferred fewer properties from a JSON schema.
        let may_omit = matches!(schema, ParsedSchema::Json(_)) && declared.len() < columns.len();
        let is_same = (may_omit || declared.len() == columns.len())
            && declared.iter().zip(&columns).all(|(declared, inferred)| {
                declared.name == inferred.name && holds_column(&schema, &inferred.kind, &declared.kind)
            });
        match declared.is_empty() {
            true => Ok(columns),
            false if is_same => Ok(Vec::new()),
            false => Err(conflict()),
        }
    }
}

fn of_change_events(
    registry: &RegistryClient,
    key: &SchemaLookup<'_>,
    value: &SchemaLookup<'_>,
    dialect: Dialect,
) -> Result<(Vec<Column>, String), AnalysisError> {
    let imported = |wanted: &SchemaLookup<'_>| -> Result<_, AnalysisError> {
        let decoder = wanted
            .fetch(registry)?
            .map(|schema| Decoder::new(&schema, None, registered::reading()))
            .transpose();
        Ok(decoder
            .map_err(|error| AnalysisError::new(error.to_string()))?
            .map(|decoder| std::sync::Arc::clone(decoder.schema())))
    };
    for _ in 0..MAX_WAITS {
        if let Some(of_values) = imported(value)? {
            let of_keys = if key.info.is_registered() { imported(key)? } else { None };
            let (columns, types) = debezium::infer_avro_columns(of_keys.as_deref(), &of_values, dialect);
            return Ok((columns, debezium::write_column_types(&types)));
        }
        std::thread::sleep(PAUSE);
    }
    Err(value.missing())
}

impl SchemaLookup<'_> {
    fn id(&self) -> Option<i32> {
        self.info.properties.get(registered::SCHEMA_ID)?.parse().ok()
    }

    /// Returns the schema with the statement's id, or else the subject's latest version.
    fn fetch(&self, registry: &RegistryClient) -> Result<Option<ParsedSchema>, AnalysisError> {
        let Self { topic, side, .. } = *self;
        let latest =
            || registry.schema_of(&registry.version(&side.subject(topic), Version::Latest, false)?);
        let schema = found(self.id().map_or_else(latest, |id| registry.schema(id)));
        let schema = schema.map_err(|error| {
            AnalysisError::new(format!(
                "Schema registry fetch for topic {side} request failed for topic: {topic}: {error}"
            ))
        })?;
        match schema
            .as_ref()
            .map(|found| found.schema.schema_type())
            .filter(|found| Some(*found) != registered::schema_type(&self.info.name))
        {
            None => Ok(schema.map(|found| found.schema)),
            Some(found) => Err(AnalysisError::new(format!(
                "{} schema is not in the expected format. You may want to set {}_FORMAT to '{}'.\ntopic: {topic}\nexpected format: {}\n\
                 actual format from Schema Registry: {found}",
                if side == Side::Key { "Key" } else { "Value" },
                side.to_string().to_uppercase(),
                format_name(found),
                self.info.name
            ))),
        }
    }

    fn missing(&self) -> AnalysisError {
        let Self { topic, side, .. } = *self;
        let id = self.id().map(|id| format!("Schema Id: {id}\n")).unwrap_or_default();
        let remedy = if id.is_empty() { "Produce a record with a schema first" } else { "Correct the id" };
        AnalysisError::new(format!(
            "Schema for message {side}s on topic '{topic}' does not exist in the Schema Registry.\nSubject: {}\n{id}\
             {remedy}, or declare the {side} columns. `tidemill schema list` shows the subjects.",
            side.subject(topic)
        ))
    }
}
