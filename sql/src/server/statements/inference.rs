//! Infers the columns of a DEBEZIUM_JSON source from the newest record of its topic, and has the session infer the others.
//!
//! The columns are written into the statement before it is stored, so every server defines the same source at every start.

use std::sync::Arc;
use std::time::Duration;

use tidemill_access::{Identity, Operation, Resource};
use tidemill_client::{AdminError, Properties};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::formats::FormatError;
use tidemill_sql_core::formats::debezium;
use tidemill_sql_core::formats::debezium::RecordShape;
use tidemill_sql_ksql::analyzer::declared_formats;
use tidemill_sql_ksql::ast::{ColumnConstraint, TableOrigin};
use tidemill_sql_ksql::ast::{CreateSource, SourceKind, Statement};
use tidemill_sql_ksql::engine::SqlError;
use tidemill_sql_ksql::parser::ParsedStatement;

use super::schema_access::authorize_schemas;
use super::settings;
use crate::server::access::Caller;
use crate::server::context::ServerContext;
use crate::server::range_reader::RangeReader;
use crate::server::request::{Request, RequestError};
use crate::server::shapes::{is_denial, newest_records, redeclared};
use crate::session::dialects::folding_notice;
use crate::session::{CommandDetails, Session, declaration, property};

const POLL: Duration = Duration::from_millis(100);
/// The number of times to check a missing or empty topic before giving up.
const MAX_WAITS: usize = 100;

/// Returns the topic of a statement whose columns must be inferred.
fn inferred_topic(create: &CreateSource, session: &Session) -> Option<String> {
    let format = property(create, "FORMAT").or_else(|| property(create, "VALUE_FORMAT"))?;
    let is_needless = create.if_not_exists && session.catalog().source(&create.name).is_some();
    let is_inferred =
        create.columns.is_empty() && format.eq_ignore_ascii_case(debezium::NAME) && !is_needless;
    property(create, "KAFKA_TOPIC").filter(|_| is_inferred)
}

/// Why columns cannot be inferred from a topic.
#[derive(Debug, thiserror::Error)]
enum InferenceError {
    #[error("a headless server would infer them again at each start; declare the columns")]
    Headless,
    #[error("it has no recent row. Write a row to the source table, or declare the columns.")]
    NoRecord,
    #[error(
        "it does not exist. A connector creates the topic with the table's first row; SHOW TOPICS lists the topics. For an empty \
             table, declare the columns and PARTITIONS."
    )]
    NoTopic,
    #[error(transparent)]
    Format(#[from] FormatError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("{0}")]
    Read(Box<dyn std::error::Error>),
}

#[derive(Debug, thiserror::Error)]
enum ScriptInferenceError {
    #[error(transparent)]
    Request(RequestError),
    #[error(transparent)]
    Statement(#[from] SqlError),
}

/// Returns `session` with the properties of each statement of a script, which may change them.
fn sessions_of(statements: &[ParsedStatement], session: &Session, server_wide: &Properties) -> Vec<Session> {
    let mut properties = session.properties().clone();
    let mut current = session.clone();
    let mut sessions = Vec::with_capacity(statements.len());
    for parsed in statements {
        // An invalid `SET` is reported when it is executed.
        let is_valid = settings::apply(&mut properties, &parsed.statement, server_wide).is_ok();
        if is_valid && properties != *current.properties() {
            current = current.with_properties(&properties);
        }
        sessions.push(current.clone());
    }
    sessions
}

/// Completes `CREATE` statements that declare no columns.
pub(crate) struct ColumnInference {
    pub(crate) context: Arc<ServerContext>,
}

impl ColumnInference {
    /// Parses a script, and inserts the inferred column lists.
    ///
    /// # Errors
    /// [`RequestError`] if the script is malformed, the caller may not read a topic or a schema, or a topic has no
    /// schema.
    pub(crate) fn parsed(
        &self,
        request: &Request,
        session: &Session,
        server_wide: &Properties,
        warnings: &mut Vec<String>,
    ) -> Result<(String, Vec<ParsedStatement>), RequestError> {
        let script = request.text.as_str();
        let caller = &request.caller;
        let parse = |text: &str| session.parsed(text).map_err(|error| RequestError::statement(error, text));
        let (mut text, mut statements) = parse(script)?;
        for parsed in &statements {
            authorize_schemas(&self.context, caller, parsed)?;
        }
        let length = text.len();
        let has_no_columns = |parsed: &ParsedStatement| matches!(&parsed.statement, Statement::CreateSource(create) if create.columns.is_empty());
        let are_inferred: Vec<bool> = statements.iter().map(has_no_columns).collect();
        let sessions = sessions_of(&statements, session, server_wide);
        for (parsed, session) in statements.iter().zip(&sessions).rev() {
            let Statement::CreateSource(create) = &parsed.statement else { continue };
            let Some(topic) = &inferred_topic(create, session) else { continue };
            self.context.access.authorize(caller, Operation::Read, Resource::Topic(topic))?;
            let shape = self.await_shape(topic).map_err(|reason| RequestError::Statement {
                message: format!("Cannot infer columns from topic '{topic}': {reason}"),
                text: parsed.text.to_string(),
            })?;
            let dialect = Dialect::of(session.properties());
            let shape = shape.in_dialect(dialect);
            if !dialect.is_ksqldb() {
                warnings.extend(folding_notice(shape.upper_case_names.iter().map(String::as_str)));
            }
            declaration(&mut text, create, &shape.columns, &debezium::write_column_types(&shape.types));
        }
        if text.len() > length {
            (text, statements) = parse(&text)?;
        }
        let permit =
            |create: &CreateSource| self.permit(create, caller).map_err(ScriptInferenceError::Request);
        let (text, mut statements) = session
            .with_inferred_columns(text, statements, &|index| sessions[index].properties(), &permit)
            .map_err(|refusal| match refusal {
                ScriptInferenceError::Request(error) => error,
                ScriptInferenceError::Statement(error) => RequestError::statement(error, script),
            })?;
        for (index, parsed) in statements.iter_mut().enumerate() {
            let is_inferred = are_inferred[index];
            let session = &sessions[index];
            if let Statement::CreateSource(create) = &mut parsed.statement {
                let origin = self.origin(create, session, caller);
                let is_preset = origin
                    .map_err(|message| RequestError::Statement { message, text: parsed.text.to_string() })?;
                create.origin = is_preset.map_or_else(TableOrigin::default, |is_preset| TableOrigin {
                    is_inferred,
                    is_preset,
                    dialect: Dialect::of(session.properties()),
                });
            }
        }
        Ok((text, statements))
    }

    /// For a table of change events, returns whether a preset source writes its topic.
    ///
    /// # Errors
    /// A message if its records have a key and the table has none.
    fn origin(
        &self,
        create: &CreateSource,
        session: &Session,
        caller: &Caller,
    ) -> Result<Option<bool>, String> {
        let Ok([_, format]) = declared_formats(create, session.defaults()) else { return Ok(None) };
        let topic = property(create, "KAFKA_TOPIC").unwrap_or_default();
        let may_read =
            || self.context.access.authorize(caller, Operation::Read, Resource::Topic(&topic)).is_ok();
        if create.kind != SourceKind::Table
            || !debezium::is_format(&format.name)
            || self.context.is_headless()
            || !may_read()
        {
            return Ok(None);
        }
        // The schema needs no permission here, because none of its names reach the caller.
        let shape = self.newest_shape(&topic, &format.name, &[]).ok().flatten();
        let has_key =
            create.columns.iter().any(|column| column.constraint == Some(ColumnConstraint::PrimaryKey));
        if !has_key && shape.as_ref().is_some_and(RecordShape::has_key) {
            return Err(format!(
                "Tables require a PRIMARY KEY. Please define the PRIMARY KEY. The records of topic {topic} have a key."
            ));
        }
        Ok(Some(shape.is_some_and(|shape| shape.is_preset)))
    }

    /// Returns the details of `ALTER TABLE .. REFRESH`: all columns of the topic's newest record.
    pub(super) fn refreshed(
        &self,
        name: &str,
        session: &Session,
        caller: &Caller,
    ) -> Result<CommandDetails, RequestError> {
        let Some(table) = session.catalog().source(name) else { return Ok(CommandDetails::default()) };
        let declaration = session.definition(name).and_then(|definition| definition.declaration.as_deref());
        let Some(declaration) =
            declaration.filter(|_| table.kind == SourceKind::Table && table.has_change_events())
        else {
            return Err(RequestError::BadRequest(format!(
                "{name} is not a table over change events. A view is refreshed with REFRESH MATERIALIZED VIEW."
            )));
        };
        let topic = &*table.topic.name;
        self.context.access.authorize(caller, Operation::Read, Resource::Topic(topic))?;
        // The caller and the table's submitter both learn the new columns.
        let submitters = Vec::from_iter(caller.submitter().into_iter().chain(session.submitter_of(name)));
        let shape = match self.newest_shape(topic, &table.topic.value.info.name, &submitters) {
            Ok(Some(shape)) => shape.in_dialect(table.origin.dialect),
            // The table is loaded again with the columns that it has.
            Ok(None) | Err(InferenceError::Format(FormatError::MissingSchema)) => {
                return Ok(CommandDetails {
                    origin: table.origin,
                    definition: Some(declaration.to_string()),
                    ..CommandDetails::default()
                });
            }
            Err(InferenceError::Read(error)) if is_denial(&*error) => {
                return Err(RequestError::Forbidden(error.to_string()));
            }
            Err(reason) => {
                return Err(RequestError::BadRequest(format!(
                    "Cannot infer columns from topic '{topic}': {reason}"
                )));
            }
        };
        Ok(CommandDetails {
            origin: TableOrigin { is_inferred: true, is_preset: shape.is_preset, ..table.origin },
            definition: Some(redeclared(declaration, &shape, |_| true).to_string()),
            ..CommandDetails::default()
        })
    }

    /// Checks that the columns of a statement may be inferred from the registry.
    fn permit(&self, create: &CreateSource, caller: &Caller) -> Result<(), RequestError> {
        let topic = property(create, "KAFKA_TOPIC").unwrap_or_default();
        self.context.access.authorize(caller, Operation::Read, Resource::Topic(&topic))?;
        if self.context.is_headless()
            && ["KEY_SCHEMA_ID", "VALUE_SCHEMA_ID"].iter().all(|id| property(create, id).is_none())
        {
            let reason = InferenceError::Headless;
            return Err(RequestError::BadRequest(format!(
                "Cannot infer columns from topic '{topic}': {reason}, or set VALUE_SCHEMA_ID"
            )));
        }
        Ok(())
    }

    /// Returns the shape of the newest record, waiting for a connector that has just started.
    fn await_shape(&self, topic: &str) -> Result<RecordShape, InferenceError> {
        if self.context.is_headless() {
            return Err(InferenceError::Headless);
        }
        for _ in 0..MAX_WAITS {
            match self.newest_shape(topic, debezium::NAME, &[]) {
                Ok(None) | Err(InferenceError::NoTopic) => std::thread::sleep(POLL),
                found => return found?.ok_or(InferenceError::NoRecord),
            }
        }
        self.newest_shape(topic, debezium::NAME, &[])?.ok_or(InferenceError::NoRecord)
    }

    fn newest_shape(
        &self,
        topic: &str,
        format: &str,
        submitters: &[Identity],
    ) -> Result<Option<RecordShape>, InferenceError> {
        let log = self.context.inspector.describe_one(topic)?.ok_or(InferenceError::NoTopic)?;
        let guards = Vec::from_iter(
            submitters.iter().filter_map(|submitter| self.context.schema_guard(Some(submitter.clone()))),
        );
        let found = RangeReader::new(&self.context)
            .and_then(|reader| newest_records(&reader, format, &log.name, &log.offsets, &guards));
        Ok(found.map_err(InferenceError::Read)?.shape.transpose()?)
    }
}
