//! Registers the schemas of new streams and tables.

use std::collections::BTreeMap;

use tidemill_config::InvalidSetting;
use tidemill_registry_client::{
    CLIENT_KEYS, ParsedSchema, RegistryClient, RegistryError, SchemaDefinition, Side, Version, found,
};
use tidemill_sql_core::formats::registered::{self, Inference, holds_column, infer_columns};
use tidemill_sql_core::formats::{FormatInfo, Wrapping, debezium};
use tidemill_sql_core::schema::{Column, Schema, SqlType, WINDOW_END, WINDOW_START};
use tidemill_sql_ksql::analyzer::Defaults;
use tidemill_sql_ksql::ast::{CreateSource, CreateSourceAs, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;

use super::Session;

const PREFIX: &str = "ksql.schema.registry.";
/// Queries share threads, so a request gives up sooner than by default. The query then retries.
const DEFAULTS: [(&str, &str); 2] = [("max.retries", "2"), ("http.read.timeout.ms", "10000")];

/// Creates the client that the keys under `ksql.schema.registry.` describe, if they have a URL.
///
/// # Errors
/// [`InvalidSetting`] for the first invalid key.
pub(crate) fn registry_of(
    properties: &BTreeMap<String, String>,
) -> Result<Option<RegistryClient>, InvalidSetting> {
    let mut keys: BTreeMap<String, String> =
        DEFAULTS.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    for (key, value) in properties.iter().filter_map(|(key, value)| Some((key.strip_prefix(PREFIX)?, value)))
    {
        let prefixed = format!("schema.registry.{key}");
        keys.insert(
            if CLIENT_KEYS.find(&prefixed).is_some() { prefixed } else { key.to_owned() },
            value.clone(),
        );
    }
    keys.get("schema.registry.url")
        .filter(|url| !url.trim().is_empty())
        .map(|_| RegistryClient::from_properties(&keys))
        .transpose()
}

/// Returns the registry that a format of a new stream or table needs.
pub(super) fn registry_for<'a>(
    defaults: &'a Defaults,
    topic: &str,
    info: &FormatInfo,
) -> Result<&'a RegistryClient, AnalysisError> {
    defaults.registry.as_ref().ok_or_else(|| {
        AnalysisError::new(format!(
            "Cannot create topic '{topic}' with format {} without configuring '{PREFIX}url'",
            info.name
        ))
    })
}

/// Returns the columns that are stored in the keys or in the values of a source.
pub(super) fn columns_of(source: &Source, side: Side) -> Vec<Column> {
    if side == Side::Key {
        source.schema.record_key()
    } else {
        tidemill_sql_ksql::engine::stored_columns(source)
    }
}

/// A schema that a statement registers.
pub(crate) struct Registration {
    registry: RegistryClient,
    subject: String,
    definition: SchemaDefinition,
    /// A stream or table over an existing topic leaves the schemas of its producers alone.
    keeps_existing: bool,
}

fn rejected(reason: impl std::fmt::Display) -> AnalysisError {
    AnalysisError::new(format!("Could not register schema for topic: {reason}"))
}

impl Registration {
    fn is_needed(&self) -> Result<bool, RegistryError> {
        Ok(!self.keeps_existing || found(self.registry.versions(&self.subject, false))?.is_none())
    }

    /// Checks that the registry would accept the schema.
    ///
    /// # Errors
    /// [`AnalysisError`] with the incompatible fields, or if the registry is unavailable.
    pub(crate) fn check(&self) -> Result<(), AnalysisError> {
        let is_new = self.is_needed().map_err(rejected)?
            && found(self.registry.lookup(&self.subject, &self.definition, false))
                .map_err(rejected)?
                .is_none();
        let reasons = if is_new {
            self.registry.check(&self.subject, &self.definition).map_err(rejected)?
        } else {
            Vec::new()
        };
        if reasons.is_empty() {
            return Ok(());
        }
        Err(rejected(format!(
            "the schema is incompatible with an earlier schema for subject {}: {}",
            self.subject,
            reasons.join("; ")
        )))
    }

    /// Registers the schema of a replaced view. Earlier versions that it is incompatible with are soft-deleted, as they
    /// would be by `DROP`; records that name them stay readable.
    pub(crate) fn supersede(&self) -> Result<(), RegistryError> {
        match self.registry.register(&self.subject, &self.definition, false) {
            Err(RegistryError::Rejected { code: 409, .. }) => {
                self.registry.delete(&self.subject, None, false)?;
                self.registry.register(&self.subject, &self.definition, false).map(drop)
            }
            registered => registered.map(drop),
        }
    }

    /// Registers the schema.
    ///
    /// # Errors
    /// As [`check`](Self::check).
    pub(crate) fn register(&self) -> Result<(), AnalysisError> {
        if self.is_needed().map_err(rejected)? {
            self.registry.register(&self.subject, &self.definition, false).map_err(rejected)?;
        }
        Ok(())
    }
}

impl Session {
    /// Returns the schemas that an executed statement needs in the registry.
    ///
    /// # Errors
    /// [`AnalysisError`] if there is no registry, a name is invalid in the format, or the columns do not match a schema id.
    pub(crate) fn registrations(
        &self,
        executed: &ParsedStatement,
    ) -> Result<Vec<Registration>, AnalysisError> {
        let (Statement::CreateSource(CreateSource { name, .. })
        | Statement::CreateSourceAs(CreateSourceAs { name, .. })
        | Statement::CreateView(tidemill_sql_ksql::ast::CreateView { name, .. })) = &executed.statement
        else {
            return Ok(Vec::new());
        };
        if let Some((_, replacement)) = self.replacement_of(name) {
            // They are registered when the difference is published.
            return self.schemas_of(&replacement.view, false).map(|_| Vec::new());
        }
        // A rebuild registers the schemas of its new topic with its first record.
        let is_defined_here = self
            .definitions
            .get(name)
            .is_some_and(|definition| std::sync::Arc::ptr_eq(&definition.text, &executed.text));
        let Some(source) = self.catalog.source(name).filter(|_| is_defined_here) else {
            return Ok(Vec::new());
        };
        self.schemas_of(source, matches!(executed.statement, Statement::CreateSource(_)))
    }

    /// Returns the schemas of a stream, table or view.
    pub(crate) fn schemas_of(
        &self,
        source: &Source,
        keeps_existing: bool,
    ) -> Result<Vec<Registration>, AnalysisError> {
        let topic = source.typed_topic();
        let mut registrations = Vec::new();
        for (side, info, wrapping) in [
            (Side::Key, &topic.key.info, topic.key.wrapping),
            (Side::Value, &topic.value.info, topic.value.wrapping),
        ] {
            let mut columns = columns_of(source, side);
            if !info.is_registered() || columns.is_empty() {
                continue;
            }
            let registry = registry_for(&self.defaults, &topic.name, info)?;
            // A connector registers the schemas of its own change events.
            if debezium::is_format(&info.name) && keeps_existing {
                continue;
            }
            if debezium::is_format(&info.name) && side == Side::Key && topic.key.window.is_some() {
                columns.extend([WINDOW_START, WINDOW_END].map(|name| Column::key(name, SqlType::Timestamp)));
            }
            let subject = side.subject(&topic.name);
            let is_generated = !info.properties.contains_key(registered::SCHEMA_ID);
            let definition = match definition(registry, side, &columns, info, wrapping) {
                // The columns need the producer's names, for which no new schema can be generated.
                Err(_) if keeps_existing && is_generated && has_invalid_names(registry, &subject) => continue,
                definition => definition?,
            };
            registrations.push(Registration {
                registry: registry.clone(),
                subject,
                definition,
                keeps_existing,
            });
        }
        Ok(registrations)
    }
}

/// Returns whether the latest version of a subject is an Avro schema with names that only a stored schema may have.
fn has_invalid_names(registry: &RegistryClient, subject: &str) -> bool {
    let latest =
        registry.version(subject, Version::Latest, false).and_then(|latest| registry.schema_of(&latest));
    latest
        .is_ok_and(|latest| matches!(latest.schema, ParsedSchema::Avro(avro) if avro.check_names().is_err()))
}

/// Returns the schema with the statement's id if it has all columns, or else the generated schema.
fn definition(
    registry: &RegistryClient,
    side: Side,
    columns: &[Column],
    info: &FormatInfo,
    wrapping: Option<Wrapping>,
) -> Result<SchemaDefinition, AnalysisError> {
    let Some(id) = info.properties.get(registered::SCHEMA_ID).and_then(|id| id.parse().ok()) else {
        return Ok(registered::definition(columns, info, wrapping)?);
    };
    let definition = registry.definition(id).map_err(rejected)?;
    let parsed: ParsedSchema = registry.schema(id).map_err(rejected)?.schema;
    if Some(definition.schema_type) != registered::schema_type(&info.name) {
        return Err(AnalysisError::new(format!(
            "Schema {id} has type {}, which the format {} cannot write.",
            definition.schema_type, info.name
        )));
    }
    let message = info.properties.get(registered::FULL_NAME).map(String::as_str);
    let is_unwrapped = wrapping == Some(Wrapping::Unwrapped);
    let known = infer_columns(
        &parsed,
        Inference { side, message, is_unwrapped, keeps_case: true, keeps_undeclared: true },
    )?;
    let matches = |(position, column): &(usize, &Column)| {
        known.get(*position).is_some_and(|known| {
            (is_unwrapped || known.name == column.name) && holds_column(&parsed, &known.kind, &column.kind)
        })
    };
    let changed: Vec<Column> = columns
        .iter()
        .enumerate()
        .filter(|column| !matches(column))
        .map(|(_, column)| column.clone())
        .collect();
    if changed.is_empty() {
        return Ok(definition);
    }
    Err(AnalysisError::new(format!(
        "The following {side} columns are changed, missing or reordered: [{}]. Schema from schema registry is [{}]",
        Schema { columns: changed },
        Schema { columns: known }
    )))
}
