//! Runs a plan once in memory, for a batch query.
//!
//! An operator starts only when its inputs are complete and consolidated. So an expression never sees a row that is
//! later retracted.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use datafusion::common::{DataFusionError, Result};
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, memory_bytes};
use tidemill_sql_ksql::engine::{Tally, TallyKind};
use tidemill_sql_standard::{Checkpoint, ProgramInput, RowProgram};

use super::changes::{Change, consolidate};
use super::failures::Failure;
use super::interface::{self, Outcome, Reporter, StepContext};
use super::state::{OperatorState, Store};
use crate::Functions;
use crate::plan::{Operator, ViewPlan};

/// The number of input rows between two checks of the time and memory limits.
const ROWS_PER_STEP: usize = 256;
/// The assumed memory of an entry of an operator's state, in addition to the rows that it was computed from.
const ENTRY_BYTES: usize = 200;

pub(crate) struct SingleRun {
    pub(crate) plan: ViewPlan,
    pub(crate) functions: Functions,
}

impl RowProgram for SingleRun {
    fn inputs(&self) -> Vec<ProgramInput> {
        let inputs = self.plan.scans().map(|(source, scan)| ProgramInput {
            source: Arc::clone(source),
            columns: scan
                .columns
                .iter()
                .map(|field| Column::value(Arc::clone(&field.name), field.kind.clone()))
                .collect(),
        });
        inputs.collect()
    }

    fn run(&self, inputs: Vec<Vec<Row>>, checkpoint: Checkpoint<'_>) -> Result<Vec<Row>> {
        // Only watermarks and the TTL report to it, and a batch query has neither.
        let reporter: Reporter = Arc::new(|_, _| {});
        let mut inputs = inputs.into_iter();
        let mut results = Vec::<Arc<Vec<Change>>>::new();
        for (id, node) in self.plan.nodes.iter().enumerate() {
            let ports: Vec<_> = node.inputs.iter().map(|input| Arc::clone(&results[*input])).collect();
            results.push(match node.operator {
                Operator::Scan(_) => Arc::new(
                    inputs.next().into_iter().flatten().map(|row| Change { row, weight: 1 }).collect(),
                ),
                Operator::Exchange { .. } => Arc::clone(&ports[0]),
                _ => {
                    let operator = super::compile(&self.plan, id, &self.functions, &reporter, None)?();
                    Arc::new(run_operator(operator, &ports, checkpoint, self.functions.tally())?)
                }
            });
        }
        let mut rows = Vec::new();
        for change in results.last().into_iter().flat_map(|changes| changes.iter()) {
            let count = usize::try_from(change.weight).unwrap_or(0);
            checkpoint(count.saturating_mul(memory_bytes(&change.row)))?;
            rows.extend(std::iter::repeat_n(change.row.clone(), count));
        }
        Ok(rows)
    }
}

/// Fails for the first error that has not been retracted, as that of a partial sum can be. Other failures are warnings.
fn report(failures: &[Failure], tally: &Tally) -> Result<()> {
    let mut weights = HashMap::<&str, i64>::new();
    for failure in failures {
        *weights.entry(&failure.message).or_default() += failure.weight;
    }
    for failure in failures.iter().filter(|failure| failure.weight > 0 && weights[&*failure.message] > 0) {
        if failure.is_error {
            return Err(DataFusionError::Execution(failure.message.clone()));
        }
        tally.add(TallyKind::Failed, || failure.message.clone());
    }
    Ok(())
}

fn run_operator(
    mut operator: Box<dyn interface::Operator>,
    ports: &[Arc<Vec<Change>>],
    checkpoint: Checkpoint<'_>,
    tally: &Tally,
) -> Result<Vec<Change>> {
    let mut entries = BTreeMap::new();
    let mut step = StepContext {
        state: OperatorState { store: Some(Store::Memory(&mut entries)), now_ms: 0, writes: 0 },
        output: Vec::new(),
        failures: Vec::new(),
        input_watermarks: &[],
        partition: 0,
        input_partition: 0,
        lagging_partitions: &[],
        now_ms: 0,
        is_caught_up: true,
        watermark: i64::MIN,
        wake_after: None,
    };
    let mut output = Vec::new();
    let mut failure_count = 0;
    let mut finish = |outcome: Outcome, step: &mut StepContext<'_>| {
        outcome.map_err(|error| DataFusionError::Execution(error.to_string()))?;
        let row_bytes: usize = step.output.iter().map(|change| memory_bytes(&change.row)).sum();
        output.append(&mut step.output);
        let entry_count = std::mem::take(&mut step.state.writes) + step.failures.len() - failure_count;
        failure_count = step.failures.len();
        checkpoint(row_bytes + entry_count * ENTRY_BYTES)
    };
    finish(operator.start(&mut step), &mut step)?;
    // With its right input first, a left join need not retract rows that lacked a match.
    for (port, changes) in ports.iter().enumerate().rev() {
        for chunk in changes.chunks(ROWS_PER_STEP) {
            finish(operator.process(port, chunk, &mut step), &mut step)?;
        }
    }
    loop {
        finish(operator.wake(&mut step), &mut step)?;
        operator.release(&mut step);
        if !operator.has_backlog() {
            finish(Ok(()), &mut step)?;
            report(&step.failures, tally)?;
            return Ok(consolidate(&output));
        }
    }
}
