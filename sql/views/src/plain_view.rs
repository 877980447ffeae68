//! Analyses `CREATE VIEW`.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::schema::{StructField, quoted};
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::ast::CreateView;
use tidemill_sql_ksql::catalog::PlainView;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_standard::StandardQuery;

use crate::definition::{PlanningScope, error_in, read_query};
use crate::plan::Field;
use crate::planner::{PlanError, query_columns, result_fields};

/// Returns the entry of `WITH` for a view. As in Postgres, its `*` does not gain the later columns of a source, so the entry
/// selects the columns by name. Only a query with repeated names has them renamed by position.
fn common_table(create: &CreateView, selected: &[SelectedColumn], fields: &[Field]) -> String {
    let name = quoted(&create.name);
    let query = &create.query;
    if selected.iter().map(|column| &column.name).collect::<BTreeSet<_>>().len() < selected.len() {
        let names: Vec<String> = fields.iter().map(|field| quoted(&field.name)).collect();
        return format!("{name} ({}) AS ({query})", names.join(", "));
    }
    let item = |(column, field): (&SelectedColumn, &Field)| {
        let own = if column.keeps_case {
            format!("\"{}\"", column.name.replace('"', "\"\""))
        } else {
            quoted(&column.name)
        };
        if column.name == field.name { own } else { format!("{own} AS {}", quoted(&field.name)) }
    };
    let items: Vec<String> = selected.iter().zip(fields).map(item).collect();
    format!("{name} AS (SELECT {} FROM ({query}) AS {name})", items.join(", "))
}

/// Checks the query of a new plain view, and finds its columns. `statement` is the text of `create`.
pub fn plain_view(
    create: &CreateView,
    statement: &Arc<str>,
    scope: PlanningScope<'_>,
) -> Result<PlainView, AnalysisError> {
    let PlanningScope { catalog, functions, settings } = scope;
    let dialect = settings.dialect;
    let time_zone = settings.time_zone.clone();
    let catalog = &catalog.in_dialect(dialect);
    let placed = |error: PlanError| error_in(create, error.word.as_deref(), error.message);
    let own = StandardQuery::read(&format!("{};", create.query), settings.clone());
    let reads = own.map_err(|error| error_in(create, None, error.to_string()))?.sources;
    let selected =
        query_columns(read_query(create, settings, catalog)?, catalog, functions).map_err(placed)?;
    let fields = result_fields(selected.clone(), &create.columns).map_err(|error| placed(error.into()))?;
    Ok(PlainView {
        name: Arc::clone(&create.name),
        dialect,
        time_zone,
        statement: Arc::clone(statement),
        common_table: common_table(create, &selected, &fields).into(),
        columns: fields.into_iter().map(|field| StructField { name: field.name, kind: field.kind }).collect(),
        reads: reads.into_iter().map(Arc::from).collect(),
    })
}
