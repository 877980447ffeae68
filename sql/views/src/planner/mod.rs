//! Plans a view.
//!
//! ```text
//! StandardQuery -> logical (DataFusion, a fixed list of rules) -> translate -> relation (decorrelation) -> graph (exchanges)
//! ```
//!
//! `hidden_subquery` keeps subqueries away from DataFusion's rules, and `subquery` turns them into joins. `scalars` and `calls`
//! convert expressions, and `scans` reads the sources. `properties` tracks keys and time bounds, `joins` plans joins,
//! `ordered` plans window functions and limits, and `sessions` the aggregation of session windows.
//! `time_conditions` plans the comparisons with the current time.

mod calls;
mod graph;
mod hidden_subquery;
mod joins;
mod logical;
mod ordered;
mod properties;
mod relation;
mod scalars;
mod scans;
mod sessions;
mod subquery;
mod time_conditions;
mod translate;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use datafusion::common::{DataFusionError, Result, SchemaError, plan_err};
use datafusion::logical_expr::LogicalPlan;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_ksql::engine::Tally;
use tidemill_sql_standard::{
    PlanningBudget, QuerySettings, RowProgram, StandardQuery, UserFunctions, check_unique,
};

use self::graph::Graph;
use self::scans::Scans;
use self::translate::Translator;
use super::Functions;
use super::operators;
use super::plan::{Execution, Field, NodeId, ViewPlan};

/// The settings that shape a plan.
#[derive(Debug, Clone, Default)]
pub(crate) struct ViewOptions {
    /// New names for the first columns of the query.
    pub(crate) column_names: Vec<Arc<str>>,
    pub partitions: i32,
    pub(crate) execution: Execution,
    /// The partition count of each source's topic, by the name of the source.
    pub source_partitions: BTreeMap<Arc<str>, i32>,
    pub(crate) watermark_delay: Option<Duration>,
    pub(crate) idle_timeout: Duration,
    pub(crate) state_ttl: Option<Duration>,
    pub(crate) emits_final: bool,
    /// Whether a table arrives as its current rows, as it does in a batch query.
    pub(crate) reads_snapshots: bool,
}

/// The reason why a query cannot be a view.
#[derive(Debug)]
pub(crate) struct PlanError {
    pub message: String,
    /// A word of the query, in upper case, at which the problem lies.
    pub word: Option<String>,
}

/// A construct that views do not support. It passes through DataFusion as an external error.
#[derive(Debug, thiserror::Error)]
#[error("materialized views do not support {construct}")]
struct Unsupported {
    construct: String,
    word: String,
}

fn unsupported<T>(construct: impl Into<String>, word: &str) -> Result<T> {
    Err(DataFusionError::External(Box::new(Unsupported {
        construct: construct.into(),
        word: word.to_uppercase(),
    })))
}

impl From<DataFusionError> for PlanError {
    fn from(error: DataFusionError) -> Self {
        let error = error.find_root();
        let message = error.message().into_owned();
        let word = match error {
            DataFusionError::External(external) => {
                external.downcast_ref::<Unsupported>().map(|known| known.word.clone())
            }
            DataFusionError::SchemaError(problem, _) => match &**problem {
                SchemaError::FieldNotFound { field, .. } | SchemaError::AmbiguousReference { field } => {
                    Some(field.name.clone())
                }
                _ => None,
            },
            // DataFusion quotes the name of an unknown or misused function.
            _ => message
                .split('\'')
                .nth(1)
                .and_then(|name| name.split(['(', '.']).next())
                .map(str::to_uppercase),
        };
        Self { message, word }
    }
}

/// Returns the columns of a view, whose first ones may have new names.
pub(crate) fn result_fields(mut columns: Vec<SelectedColumn>, names: &[Arc<str>]) -> Result<Vec<Field>> {
    if names.len() > columns.len() {
        return plan_err!("the view names {} columns, but its query has {}", names.len(), columns.len());
    }
    columns.iter_mut().zip(names).for_each(|(column, name)| column.name = Arc::clone(name));
    check_unique(&columns)?;
    Ok(columns.into_iter().map(|column| Field { name: column.name, kind: column.kind }).collect())
}

/// Returns the operators of a logical plan, and the one that has its result.
fn translate<'a>(
    logical: &LogicalPlan,
    mut scans: Scans<'a>,
    functions: &'a Functions,
    budget: &PlanningBudget,
) -> Result<(Graph<'a>, NodeId)> {
    // All readers of a source share one scan. The first pass finds its columns.
    Translator::new(&mut Graph::new(functions, scans.options), &mut scans).relation(logical)?;
    budget.check()?;
    let mut graph = Graph::new(functions, scans.options);
    let root = Translator::new(&mut graph, &mut scans).relation(logical)?.node;
    Ok((graph, root))
}

/// Plans the single evaluation of a batch query.
pub fn plan_program(
    logical: LogicalPlan,
    catalog: &Catalog,
    functions: &UserFunctions,
    tally: Arc<Tally>,
    budget: &PlanningBudget,
) -> Result<Box<dyn RowProgram>> {
    let functions = Functions::new(functions, ViewPlan::VERSION, tally)?;
    let options = ViewOptions { partitions: 1, reads_snapshots: true, ..ViewOptions::default() };
    let logical = logical::prepare(logical, &functions, budget)?;
    let (graph, root) = translate(&logical, Scans::new(catalog, &options, None), &functions, budget)?;
    let fields = graph.fields(root).to_vec();
    let plan = graph.into_plan(root, fields, QuerySettings::default());
    Ok(Box::new(operators::SingleRun { plan, functions }))
}

/// Returns the result columns that a query has as a batch query.
pub(crate) fn query_columns(
    query: StandardQuery,
    catalog: &Catalog,
    functions: &UserFunctions,
) -> Result<Vec<SelectedColumn>, PlanError> {
    let functions = Functions::new(functions, ViewPlan::VERSION, Arc::default())?;
    Ok(logical::resolve(query, catalog, &functions, Some(tidemill_sql_standard::BatchScope::default()))?
        .columns)
}

/// Plans a query whose sources exist, and checks that the plan can run.
pub(crate) fn plan_view(
    query: StandardQuery,
    catalog: &Catalog,
    functions: &UserFunctions,
    options: &ViewOptions,
    budget: &PlanningBudget,
) -> Result<ViewPlan, PlanError> {
    let functions = Functions::new(functions, ViewPlan::VERSION, Arc::default())?;
    let Some(first_source) = query.sources.first().cloned() else {
        return Err(PlanError {
            message: "a materialized view must read a stream, a table or another view".to_owned(),
            word: None,
        });
    };
    let settings = query.settings.clone();
    let plain_views = query
        .plain_views
        .iter()
        .map(|view| (Arc::clone(&view.name), Arc::clone(&view.common_table)))
        .collect();
    let (logical, columns) = logical::plan(query, catalog, &functions, budget)?;
    if let Some(column) = columns.iter().find(|column| column.has_rows) {
        unsupported("a whole row as a column; select its fields, or convert it with to_jsonb", &column.name)?;
    }
    let fields = result_fields(columns, &options.column_names)?;
    let (mut graph, mut root) =
        translate(&logical, Scans::new(catalog, options, Some(first_source)), &functions, budget)?;
    if options.emits_final {
        root = graph.finalize(root).map_or_else(|| plan_err!("{FINAL_WITHOUT_TIME}"), Ok)?;
    }
    let mut plan = graph.into_plan(root, fields, settings);
    plan.plain_views = plain_views;
    plan.version = plan.required_version();
    for id in 0..plan.nodes.len() {
        budget.check()?;
        operators::check(&plan, id, &functions)?;
    }
    Ok(plan)
}

const FINAL_WITHOUT_TIME: &str = "EMIT='FINAL' needs a result column that the watermark bounds: select the event time of a \
    stream, or the WINDOW_START or WINDOW_END that the query groups by (WINDOW_END for sessions)";
