//! The inputs of a batch query that are not in the catalog: its parameters, tables in memory, and system functions.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_ksql::ast::{ExpressionKind, Query, SelectItem};
use tidemill_sql_ksql::catalog::{Catalog, Source};
use tidemill_sql_ksql::engine::AnswerRow;
use tidemill_sql_standard::{Parameter, StandardQuery, SystemFunction};
use tokio::sync::mpsc;

/// Rows that the server has computed for one query.
pub(crate) struct MemoryTable {
    pub(crate) columns: Vec<Column>,
    pub(crate) rows: Vec<Row>,
}

/// Finds a table by its name in a query.
pub(crate) type TableLookup = dyn Fn(&str) -> Option<Arc<MemoryTable>> + Send + Sync;

#[derive(Clone, Default)]
pub(crate) struct QueryScope {
    pub(crate) parameters: Vec<Parameter>,
    /// Whether `search_path` lacks the schema `public`.
    pub(crate) needs_schemas: bool,
    /// It is asked for the names that the catalog does not have.
    pub(crate) tables: Option<Arc<TableLookup>>,
    pub(crate) functions: Arc<[SystemFunction]>,
}

/// The tables in memory that one query reads.
pub(super) type MemoryTables = HashMap<String, Arc<MemoryTable>>;

impl QueryScope {
    pub(crate) fn with_table(&self, name: &'static str, table: MemoryTable) -> Self {
        let table = Arc::new(table);
        let others = self.tables.clone();
        let lookup = move |wanted: &str| {
            if wanted == name { Some(Arc::clone(&table)) } else { others.as_ref()?(wanted) }
        };
        Self { tables: Some(Arc::new(lookup)), ..self.clone() }
    }

    /// Binds a query, and adds the tables that it needs to a copy of the catalog.
    pub(super) fn apply(&self, query: &mut StandardQuery, catalog: &mut Catalog) -> MemoryTables {
        query.bindings.parameters.clone_from(&self.parameters);
        query.bindings.needs_schemas = self.needs_schemas;
        let mut tables = MemoryTables::new();
        for name in &query.sources {
            let lookup = self.tables.as_ref().filter(|_| catalog.source(name).is_none());
            if let Some(table) = lookup.and_then(|lookup| lookup(name)) {
                catalog.put(Source::in_memory(name, table.columns.clone()));
                tables.insert(name.clone(), table);
            }
        }
        tables
    }
}

impl MemoryTable {
    /// Returns the columns that a scan selects. The batch query applies its filter and limit again.
    pub(super) fn scan(&self, query: &Query) -> mpsc::Receiver<AnswerRow> {
        let position = |item: &SelectItem| match item {
            SelectItem::Expression { expression, .. }
                if let ExpressionKind::Column { name, .. } = &expression.kind =>
            {
                self.columns.iter().position(|column| column.name == *name)
            }
            _ => None,
        };
        let positions: Vec<Option<usize>> = query.select.iter().map(position).collect();
        let (sender, receiver) = mpsc::channel(self.rows.len().max(1));
        for row in &self.rows {
            let values = positions
                .iter()
                .map(|position| position.map_or(Value::Null, |position| row[position].clone()));
            // The channel has capacity for every row.
            let _ = sender.try_send(AnswerRow::Values(values.collect()));
        }
        receiver
    }
}
