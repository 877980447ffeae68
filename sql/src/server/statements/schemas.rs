//! The changes that a statement makes in the Schema Registry.

use tidemill_registry_client::{RegistryClient, RegistryError, Side};
use tidemill_sql_ksql::ast::Statement;
use tidemill_sql_ksql::engine::SqlError;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;

use crate::server::request::RequestError;
use crate::session::{Registration, Session};

pub(super) struct SchemaChanges {
    registrations: Vec<Registration>,
    /// The subjects of a deleted topic.
    dropped: Vec<String>,
}

/// Returns the subjects of the stream or table that a statement drops.
pub(super) fn subjects_of(statement: &Statement, session: &Session) -> Vec<String> {
    let Statement::DropSource { name, .. } = statement else { return Vec::new() };
    let Some(topic) = session.catalog().source(name).map(|source| &source.topic) else { return Vec::new() };
    let sides = [(Side::Key, &topic.key.info), (Side::Value, &topic.value.info)];
    sides.iter().filter(|(_, info)| info.is_registered()).map(|(side, _)| side.subject(&topic.name)).collect()
}

fn refused(error: &AnalysisError, parsed: &ParsedStatement, text: &str) -> RequestError {
    RequestError::statement(SqlError::in_text(error, text, &parsed.text), &parsed.text)
}

impl SchemaChanges {
    /// Returns the changes of a statement that `session` has executed, if the registry would accept them.
    pub(super) fn checked(
        parsed: &ParsedStatement,
        text: &str,
        session: &Session,
        dropped: Vec<String>,
    ) -> Result<Self, RequestError> {
        let registrations = session.registrations(parsed).map_err(|error| refused(&error, parsed, text))?;
        registrations
            .iter()
            .try_for_each(Registration::check)
            .map_err(|error| refused(&error, parsed, text))?;
        Ok(Self { registrations, dropped })
    }

    pub(super) fn register(&self, parsed: &ParsedStatement, text: &str) -> Result<(), RequestError> {
        self.registrations
            .iter()
            .try_for_each(Registration::register)
            .map_err(|error| refused(&error, parsed, text))
    }

    /// Soft-deletes the dropped subjects, and returns a warning if one remains.
    pub(super) fn delete(&self, registry: Option<&RegistryClient>) -> Option<String> {
        let failure = |subject: &String| match registry?.delete(subject, None, false) {
            Ok(_) | Err(RegistryError::Rejected { code: 40_401 | 40_404, .. }) => None,
            Err(error) => Some(format!("The subject {subject} was not deleted: {error}")),
        };
        self.dropped.iter().filter_map(failure).reduce(|first, second| format!("{first}. {second}"))
    }
}
