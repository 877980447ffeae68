//! Evaluates stateless plan steps (filters, projections and table functions) row by row, without a topology.

use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value};

use super::LoweringError;
use super::problems::Problems;
use crate::expressions::{Compiled, Scope, compile};
use crate::functions::check_size;
use crate::plan::{Node, Step};

enum RowStep {
    Filter(Compiled),
    Select(Vec<Compiled>),
    FlatMap(Vec<Compiled>),
}

/// The compiled steps of a stateless plan.
pub(super) struct RowSteps {
    /// Each step with its error reporter.
    steps: Vec<(RowStep, Problems)>,
}

impl RowSteps {
    /// Compiles a plan. Returns `None` if it has a join, an aggregation or a key change.
    ///
    /// # Errors
    /// [`LoweringError`] if the plan is invalid; the analyzer should have rejected it.
    pub(super) fn of(plan: &Node, problems: &Problems) -> Result<Option<Self>, LoweringError> {
        let mut steps = Vec::new();
        let mut node = plan;
        loop {
            let input = match &node.step {
                Step::Source(_) => break,
                Step::Filter { input, .. } | Step::Select { input, .. } | Step::FlatMap { input, .. } => {
                    input
                }
                _ => return Ok(None),
            };
            let columns: Vec<Column> = input.schema.value().cloned().collect();
            let compiled =
                |expression| compile(expression, &Scope::new(&columns)).map_err(LoweringError::from);
            let step = match &node.step {
                Step::Filter { condition, .. } => RowStep::Filter(compiled(condition)?),
                Step::Select { values, .. } => {
                    RowStep::Select(values.iter().map(compiled).collect::<Result<_, _>>()?)
                }
                Step::FlatMap { functions, .. } => {
                    RowStep::FlatMap(functions.iter().map(compiled).collect::<Result<_, _>>()?)
                }
                _ => return Ok(None),
            };
            steps.push((step, problems.at(node)));
            node = input;
        }
        steps.reverse();
        Ok(Some(Self { steps }))
    }

    /// Passes the output rows for one input row to `take`: none if it is filtered out, and any number for
    /// table functions. Returns whether the row passed all filters.
    pub(super) fn apply(&self, row: Row, take: &mut dyn FnMut(Row)) -> bool {
        apply(&self.steps, row, take)
    }
}

fn apply(steps: &[(RowStep, Problems)], row: Row, take: &mut dyn FnMut(Row)) -> bool {
    let Some(((step, problems), rest)) = steps.split_first() else {
        take(row);
        return true;
    };
    match step {
        RowStep::Filter(condition) => {
            let holds = problems.value("a row was skipped", &row, condition);
            holds == Value::Boolean(true) && apply(rest, row, take)
        }
        RowStep::Select(values) => apply(rest, problems.columns(&row, &[], values), take),
        RowStep::FlatMap(functions) => {
            flat_map(&row, functions, problems).into_iter().for_each(|row| {
                apply(rest, row, take);
            });
            true
        }
    }
}

/// Expands a row by table functions. Each output row appends one element of every result; shorter results are
/// padded with nulls.
pub(super) fn flat_map(row: &Row, functions: &[Compiled], problems: &Problems) -> Vec<Row> {
    let results = problems.columns(row, &[], functions);
    let count = results.iter().map(|result| result.elements().len()).max().unwrap_or_default();
    if let Err(error) = check_size(count, size_of_val(&**row) + size_of_val(&*results)) {
        problems.tally().fail(&error);
        return Vec::new();
    }
    let with = |index: usize| {
        let elements = results.iter().map(|result| result.elements().get(index).cloned());
        row.iter().cloned().chain(elements.map(|element| element.unwrap_or(Value::Null))).collect()
    };
    (0..count).map(with).collect()
}
