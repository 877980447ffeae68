//! The indexes of a view. They are not part of its plan, so a view gains and loses them without a new backfill.

use std::sync::Arc;

use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::ast::name_suggestion;
use tidemill_sql_ksql::plan::Step;
use tidemill_sql_standard::is_seekable;

use crate::View;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ViewIndex {
    pub name: Arc<str>,
    pub columns: Vec<Arc<str>>,
}

impl View {
    /// Returns the positions of the columns of an index.
    ///
    /// # Errors
    /// The reason why the view cannot have it.
    pub fn index_columns(&self, index: &ViewIndex) -> Result<Vec<usize>, String> {
        if self.plan.execution.is_partitioned() {
            return Err(
                "the view has partitioned execution; move it to epochs with CREATE OR REPLACE".to_owned()
            );
        }
        if self.plan.only_appends() {
            return Err("the view only appends rows, which it keeps in its topic alone; run REFRESH MATERIALIZED VIEW to store them".to_owned());
        }
        let fields = &self.plan.fields;
        let position = |name: &Arc<str>| match fields.iter().position(|field| field.name == *name) {
            Some(position) if is_seekable(&fields[position].kind) => Ok(position),
            Some(position) => Err(format!(
                "an index on column {name} of type {} is not supported; in the view, cast it to an integer, text, a date or time, or a \
                 numeric with a precision of at most 38",
                fields[position].kind
            )),
            None => Err(format!(
                "column {name} does not exist.{}",
                name_suggestion(name, fields.iter().map(|field| &*field.name))
            )),
        };
        index.columns.iter().map(position).collect()
    }

    /// Returns the columns of each distinct index.
    pub(crate) fn indexed_columns(&self) -> Vec<Vec<usize>> {
        let mut all: Vec<Vec<usize>> =
            self.indexes.iter().filter_map(|index| self.index_columns(index).ok()).collect();
        all.sort();
        all.dedup();
        all
    }

    /// Returns the first column of the key and of each index, by which a read can seek.
    pub fn leading_columns(&self) -> Vec<Arc<str>> {
        if self.plan.execution.is_partitioned() {
            return Vec::new();
        }
        let indexed = self.indexed_columns();
        let first_columns = self.plan.key.iter().chain(&indexed).filter_map(|columns| columns.first());
        first_columns.map(|column| Arc::clone(&self.plan.fields[*column].name)).collect()
    }

    /// Returns the query of a view with other indexes. It omits those that the view cannot have.
    pub fn with_indexes(mut query: PersistentQuery, indexes: &[ViewIndex]) -> PersistentQuery {
        let Some(view) = Self::of(&query.plan) else { return query };
        let indexes = indexes.iter().filter(|index| view.index_columns(index).is_ok()).cloned().collect();
        query.plan.step = Step::View(Arc::new(Self { indexes, ..view.clone() }));
        query
    }
}
