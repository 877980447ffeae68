//! Passes the error and the warnings of the query that maintains a table on to its reader.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::QueryError;

use super::table_rows::PullQueries;
use crate::server::disclosure::Disclosure;
use crate::server::persistent::running_query::RunningQuery;
use crate::server::request::Request;

impl PullQueries {
    /// Fails, or warns, if the query has a lasting error.
    pub(super) fn inherit_error(
        &self,
        maintainer: &RunningQuery,
        is_starting: bool,
        source: &Source,
        request: &Request,
    ) -> Result<(), QueryError> {
        let Some(error) = maintainer.permanent_error() else { return Ok(()) };
        let disclosure = Disclosure::of(&self.context, &request.caller, &maintainer.started.query.plan);
        let message =
            QueryError::MaintainerFailing { name: source.name.to_string(), error: disclosure.error(error) };
        // The stale state would be mistaken for a current copy of the database, or the store is not open.
        if source.has_change_events() || is_starting {
            return Err(message);
        }
        request.inherited.note(&message.to_string());
        Ok(())
    }

    /// Copies the warnings. A read can wait for the rows that cause them, so this follows the choice of its state.
    pub(super) fn inherit_warnings(&self, maintainer: &RunningQuery, request: &Request) {
        let name = &maintainer.started.query.sink.name;
        let mut warnings = maintainer.tally().warnings();
        // Most queries have no message, and then need no authorization.
        if !warnings.is_empty() {
            warnings = Disclosure::of(&self.context, &request.caller, &maintainer.started.query.plan)
                .warnings(warnings);
        }
        for warning in warnings.into_iter().chain(maintainer.skipped_gaps()) {
            request.inherited.note(&format!("in the query that maintains `{name}`, {warning}"));
        }
        if self.reads_view_with_warnings(maintainer) {
            request.inherited.note(&format!(
                "`{name}` reads a view that has warnings or an error; see SHOW MATERIALIZED VIEWS"
            ));
        }
    }

    /// Returns whether any view that a query reads, directly or not, has a warning on this server, or a lasting error.
    fn reads_view_with_warnings(&self, query: &RunningQuery) -> bool {
        let views_of = |query: &RunningQuery| -> Vec<Arc<str>> {
            let views = query.started.query.plan.sources().into_iter().filter(|source| source.is_view());
            views.map(|view| Arc::clone(&view.name)).collect()
        };
        let mut unvisited = views_of(query);
        let mut visited = BTreeSet::new();
        while let Some(name) = unvisited.pop() {
            let session = self.commands.current();
            let running = session.serving_query(&name).and_then(|(id, _)| self.persistent.get(id));
            let Some(running) = running.filter(|_| visited.insert(Arc::clone(&name))) else { continue };
            let has_epoch_warnings = running.epoch_status().is_some_and(|status| !status.warnings.is_empty());
            if has_epoch_warnings
                || running.permanent_error().is_some()
                || !running.tally().warnings().is_empty()
            {
                return true;
            }
            unvisited.extend(views_of(&running));
        }
        false
    }
}
