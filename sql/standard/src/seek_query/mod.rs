//! Reads a few rows of a materialized view without DataFusion, whose planning would cost ten times as much as the read.
//!
//! `syntax` recognizes such a query, `binding` resolves it, and `execution` runs it. Its result is that of the batch query with
//! the same text.

mod binding;
mod execution;
mod syntax;

use std::sync::Arc;

use tidemill_sql_core::schema::Column;
use tidemill_sql_ksql::analyzer::SelectedColumn;

use crate::row_seek::ColumnCondition;

/// A query that selects columns of the rows of a view that are in some ranges.
pub struct SeekQuery {
    pub source: Arc<str>,
    /// The columns of the view.
    columns: Vec<Column>,
    results: Vec<SelectedColumn>,
    /// The position of each result among `columns`.
    selected: Vec<usize>,
    conditions: Vec<ColumnCondition>,
    order: Vec<SortColumn>,
    offset: usize,
    limit: Option<usize>,
}

struct SortColumn {
    column: usize,
    is_descending: bool,
    nulls_first: bool,
}
