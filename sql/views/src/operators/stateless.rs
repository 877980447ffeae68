//! The operators that store no rows.
//!
//! Filter, projection, union and unnest are linear: each maps a change to its output rows, which keep its
//! weight. Expressions are deterministic, so a retraction yields the same rows as its insertion did.

use datafusion::common::Result;
use tidemill_sql_core::value::{Row, Value};

use super::changes::Change;
use super::evaluator::{Evaluator, ExpressionCompiler};
use super::failures::Failure;
use super::interface::{Operator, Outcome, StepContext};
use super::state::StateEntry;
use crate::scalar::Scalar;

fn rows(changes: &[Change]) -> Vec<&[Value]> {
    changes.iter().map(|change| &*change.row).collect()
}

/// Returns the receiver that gives each failure the weight of its change.
fn weighted<'a>(changes: &'a [Change], failures: &'a mut Vec<Failure>) -> impl FnMut(usize, Failure) + 'a {
    |position, failure| failures.push(failure.with_weight(changes[position].weight))
}

#[derive(Clone)]
pub(super) struct Filter(pub(super) Evaluator);

impl Operator for Filter {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let results = self.0.holds(&rows(changes), &mut weighted(changes, &mut step.failures));
        let kept = changes.iter().zip(results).filter(|(_, holds)| *holds);
        step.output.extend(kept.map(|(change, _)| change.clone()));
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }
}

#[derive(Clone)]
pub(super) struct Project(pub(super) Evaluator);

impl Operator for Project {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let results = self.0.rows(&rows(changes), &mut weighted(changes, &mut step.failures));
        results.into_iter().zip(changes).for_each(|(row, change)| step.emit(row, change.weight));
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }
}

#[derive(Clone)]
pub(super) struct Union;

impl Operator for Union {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        step.output.extend_from_slice(changes);
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }
}

/// Emits a row for each index of the longest array in `columns`. Shorter arrays are padded with nulls.
#[derive(Clone)]
pub(super) struct Unnest {
    pub(super) columns: Vec<usize>,
    /// Whether a null array counts as one null element.
    pub(super) keeps_null: bool,
    /// Whether an empty array counts as one null element.
    pub(super) keeps_empty: bool,
}

impl Operator for Unnest {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for Change { row, weight } in changes {
            let length = |column: &usize| match &row[*column] {
                Value::Null => usize::from(self.keeps_null),
                array => array.elements().len().max(usize::from(self.keeps_empty)),
            };
            for index in 0..self.columns.iter().map(length).max().unwrap_or(0) {
                let value = |(column, value): (usize, &Value)| match self.columns.contains(&column) {
                    true => value.elements().get(index).cloned().unwrap_or(Value::Null),
                    false => value.clone(),
                };
                step.emit(row.iter().enumerate().map(value).collect(), *weight);
            }
        }
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }
}

/// Emits constant rows once, in partition 0. Its only state is a marker that it has emitted them.
#[derive(Clone)]
pub(super) struct Values {
    rows: Vec<Row>,
    failures: Vec<Failure>,
}

impl Values {
    pub(super) fn new(rows: &[Vec<Scalar>], compiler: &ExpressionCompiler<'_>) -> Result<Self> {
        let mut failures = Vec::new();
        let mut failed = |_, failure| failures.push(failure);
        let row = |values: &Vec<Scalar>| Ok(compiler.evaluator(values)?.rows(&[&[]], &mut failed).remove(0));
        let rows = rows.iter().map(row).collect::<Result<_>>()?;
        Ok(Self { rows, failures })
    }
}

impl Operator for Values {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        const EMITTED: &[u8] = &[1];
        if step.partition == 0 && step.state.get(EMITTED)?.is_none() {
            self.rows.iter().for_each(|row| step.emit(row.clone(), 1));
            step.failures.append(&mut self.failures);
            step.state.put(EMITTED, StateEntry::default())?;
        }
        Ok(())
    }

    fn process(&mut self, _: usize, _: &[Change], _: &mut StepContext<'_>) -> Outcome {
        Ok(())
    }
}
