//! Executes the scripts of `/ksql` that change the rows of a table that SQL owns.
//!
//! Such a statement depends on the rows that the earlier ones leave, so it cannot be validated before them. The statements of
//! its script therefore run one at a time, as do those of a script that creates such a table.

use std::sync::Arc;

use tidemill_sql_ksql::ast::Statement;
use tidemill_sql_ksql::parser::{split_statements, substitute, token_texts};
use tidemill_sql_standard::DataChange;

use super::executor::{ExecutedRequest, StatementExecutor};
use super::settings;
use crate::responses::{CommandStatus, CurrentStatus, Entity, StatementResponse};
use crate::server::changes::TableChanges;
use crate::server::request::{Request, RequestError};

fn creates_owned_table(statement: &str) -> bool {
    let tokens = token_texts(statement);
    let has = |position: usize, word: &str| {
        tokens.get(position).is_some_and(|(_, token)| token.eq_ignore_ascii_case(word))
    };
    let starts_list = [3, 6].into_iter().any(|position| has(position, "("));
    has(0, "CREATE")
        && has(1, "TABLE")
        && starts_list
        && !(0..tokens.len()).any(|position| has(position, "WITH") && has(position + 1, "("))
}

impl StatementExecutor {
    /// As [`Self::execute`], and also for `UPDATE`, `DELETE` and the other changes of rows.
    pub(crate) fn execute_script(&self, request: &Request) -> Result<ExecutedRequest, RequestError> {
        let is_change =
            |statement: &str| TableChanges::is_change(statement, self.commands.current().catalog());
        let script =
            substitute(&request.text, self.commands.session(request).variables()).unwrap_or_default();
        let statements = split_statements(&script);
        if !statements.iter().any(|statement| is_change(statement) || creates_owned_table(statement))
            || statements.len() == 1 && !is_change(statements[0])
        {
            return self.execute(request);
        }
        let mut request = request.clone();
        for statement in &statements {
            request.text = (*statement).to_owned();
            if let Some(message) =
                self.syntax_error(&request).filter(|message| message.contains("Syntax Error"))
            {
                return Err(RequestError::Statement { message, text: request.text });
            }
        }
        let mut all =
            ExecutedRequest { responses: Vec::new(), warnings: std::mem::take(&mut request.warnings) };
        for (position, statement) in statements.into_iter().enumerate() {
            request.text = statement.to_owned();
            let executed = if is_change(statement) {
                self.change(&request)
            } else {
                self.execute_and_apply_settings(&mut request)
            };
            let executed = executed.map_err(|cause| match position {
                0 => cause,
                _ => RequestError::WithinScript { number: position + 1, cause: Box::new(cause) },
            })?;
            all.responses.extend(executed.responses);
            all.warnings.extend(executed.warnings);
        }
        Ok(all)
    }

    fn execute_and_apply_settings(&self, request: &mut Request) -> Result<ExecutedRequest, RequestError> {
        let executed = self.execute(request)?;
        let current = self.commands.current();
        for parsed in current.parsed(&request.text).map(|(_, statements)| statements).unwrap_or_default() {
            if matches!(parsed.statement, Statement::SetProperty { .. } | Statement::UnsetProperty(_)) {
                settings::apply(&mut request.properties, &parsed.statement, current.properties())?;
            }
        }
        Ok(executed)
    }

    /// Returns why a statement cannot be parsed.
    pub(crate) fn syntax_error(&self, request: &Request) -> Option<String> {
        let session = self.commands.session(request);
        let ksql_error = session.parsed(&request.text).err()?.0;
        match token_texts(&request.text).first().map(|(_, verb)| verb.to_ascii_uppercase()).as_deref() {
            Some("INSERT" | "UPDATE" | "DELETE" | "TRUNCATE") => {
                DataChange::read(&request.text, session.query_settings_for_postgres(), session.catalog())
                    .err()
                    .map(|error| error.to_string())
            }
            _ => Some(ksql_error),
        }
    }

    fn change(&self, request: &Request) -> Result<ExecutedRequest, RequestError> {
        if let Some(after) = request.after {
            self.commands.wait_for(after)?;
        }
        let request = &Request { tally: Arc::default(), ..request.clone() };
        let change = self.changes.read(request)?;
        if change.returning.is_some() {
            return Err(RequestError::BadRequest(
                "RETURNING is not supported over REST; use the Postgres port".to_owned(),
            ));
        }
        let outcome = self.changes.execute(&change, request)?;
        let status = CurrentStatus {
            command_id: format!("table/{}/write", change.table.name),
            command_status: CommandStatus::done(outcome.tag, None),
            command_sequence_number: None,
        };
        let response = StatementResponse::new(&request.text, Entity::CurrentStatus(status));
        Ok(ExecutedRequest {
            responses: vec![response.with_warnings(request.tally.warnings())],
            warnings: Vec::new(),
        })
    }
}
