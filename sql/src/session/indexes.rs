//! Executes `CREATE INDEX` and `DROP INDEX`. The query of the view restarts with its state, and then builds or drops the index.

use std::sync::Arc;

use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::ast::{CreateIndex, Statement, name_suggestion};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_views::{View, ViewIndex};

use super::Session;
use super::replacements::still_replaced;

impl Session {
    /// Returns each index with the name of its view.
    fn indexes(&self) -> impl Iterator<Item = (&Arc<str>, &ViewIndex)> {
        let views = self.catalog.sources().filter(|source| source.is_view());
        views.flat_map(|view| self.indexes_of(&view.name).iter().map(move |index| (&view.name, index)))
    }

    /// Returns the indexes of the newest query of a view.
    pub(crate) fn indexes_of(&self, name: &str) -> &[ViewIndex] {
        self.newest_query(name)
            .and_then(|(_, started)| View::of(&started.query.plan))
            .map_or(&[], |view| &view.indexes)
    }

    /// Returns the view that has an index.
    fn indexed_view(&self, index_name: &str) -> Option<&Arc<str>> {
        self.indexes().find(|(_, index)| *index.name == *index_name).map(|(view, _)| view)
    }

    pub(super) fn create_index(&mut self, create: &CreateIndex) -> Result<(), AnalysisError> {
        let name = create.name.clone().unwrap_or_else(|| self.unused_index_name(create));
        let rejected = |reason: String| AnalysisError::at(create.span, reason);
        if self.indexed_view(&name).is_some() {
            let message = format!("Cannot add index {name}: An index with the same name already exists.");
            return if create.if_not_exists { Ok(()) } else { Err(rejected(message)) };
        }
        let view_name = &create.view;
        if self.catalog.source(view_name).is_none() && self.catalog.plain_view(view_name).is_none() {
            return Err(rejected(format!(
                "{view_name} does not exist.{}",
                self.catalog.suggestion(view_name)
            )));
        }
        let view = self.newest_query(view_name).and_then(|(_, started)| View::of(&started.query.plan)).ok_or_else(|| {
            rejected(format!("an index on {view_name} is not supported; create a materialized view over it, and index that"))
        })?;
        let index = ViewIndex { name, columns: create.columns.clone() };
        view.index_columns(&index).map_err(rejected)?;
        self.set_indexes(view_name, &[&view.indexes[..], &[index]].concat())
    }

    /// Returns the name that Postgres would choose.
    fn unused_index_name(&self, create: &CreateIndex) -> Arc<str> {
        let plain = format!("{}_{}_IDX", create.view, create.columns.join("_"));
        let mut names =
            std::iter::once(plain.clone()).chain((1_u64..).map(|number| format!("{plain}{number}")));
        names.find(|name| self.indexed_view(name).is_none()).unwrap_or_default().into()
    }

    pub(super) fn drop_index(&mut self, name: &str, if_exists: bool) -> Result<(), AnalysisError> {
        let Some(view) = self.indexed_view(name).cloned() else {
            let meant = name_suggestion(name, self.indexes().map(|(_, index)| &*index.name));
            return if if_exists {
                Ok(())
            } else {
                Err(AnalysisError::new(format!("Index {name} does not exist.{meant}")))
            };
        };
        let mut others = self.indexes_of(&view).to_vec();
        others.retain(|index| *index.name != *name);
        self.set_indexes(&view, &others)
    }

    fn set_indexes(&mut self, view: &str, indexes: &[ViewIndex]) -> Result<(), AnalysisError> {
        let serving = self.serving_query(view).filter(|_| self.replacement_of(view).is_none());
        let id = Arc::clone(serving.ok_or_else(|| still_replaced(view))?.0);
        if let Some(started) = Arc::make_mut(&mut self.queries).get_mut(&id) {
            started.query = Arc::new(View::with_indexes(PersistentQuery::clone(&started.query), indexes));
        }
        Ok(())
    }

    /// Returns the warning about the indexes that a statement's replacement of a view cannot have.
    pub(crate) fn index_warning(&self, statement: &Statement, before: &Self) -> Option<String> {
        let name = match statement {
            Statement::CreateView(create) => &create.name,
            Statement::RefreshView(name) => name,
            _ => return None,
        };
        let lost = before.indexes_of(name).iter().filter(|index| !self.indexes_of(name).contains(index));
        let lost: Vec<&str> = lost.map(|index| &*index.name).collect();
        (!lost.is_empty()).then(|| {
            format!(
                "These indexes are dropped, because the new {name} cannot have them: {}.",
                lost.join(", ")
            )
        })
    }
}
