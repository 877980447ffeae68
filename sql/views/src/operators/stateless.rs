//! The operators that keep no rows.

use datafusion::common::Result;
use tidemill_sql_core::value::{Row, Value};

use super::changes::Change;
use super::evaluator::{Compiler, Evaluator};
use super::interface::{Operator, Outcome, Step};
use super::state::Entry;
use crate::scalar::Scalar;

fn rows(changes: &[Change]) -> Vec<&[Value]> {
    changes.iter().map(|change| &*change.row).collect()
}

#[derive(Clone)]
pub(super) struct Filter(pub(super) Evaluator);

impl Operator for Filter {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
        let kept = changes.iter().zip(self.0.holds(&rows(changes))).filter(|(_, holds)| *holds);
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
    fn process(&mut self, _: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
        self.0
            .rows(&rows(changes))
            .into_iter()
            .zip(changes)
            .for_each(|(row, change)| step.emit(row, change.weight));
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }
}

#[derive(Clone)]
pub(super) struct Union;

impl Operator for Union {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
        step.output.extend_from_slice(changes);
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        false
    }
}

#[derive(Clone)]
pub(super) struct Unnest {
    pub(super) columns: Vec<usize>,
    pub(super) keeps_null: bool,
    pub(super) keeps_empty: bool,
}

impl Operator for Unnest {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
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

/// Its only state is the fact that it has emitted its rows.
#[derive(Clone)]
pub(super) struct Values(Vec<Row>);

impl Values {
    pub(super) fn new(rows: &[Vec<Scalar>], compiler: &Compiler<'_>) -> Result<Self> {
        let row = |values: &Vec<Scalar>| Ok(compiler.evaluator(values)?.rows(&[&[]]).remove(0));
        rows.iter().map(row).collect::<Result<_>>().map(Self)
    }
}

impl Operator for Values {
    fn start(&mut self, step: &mut Step<'_>) -> Outcome {
        const EMITTED: &[u8] = &[1];
        if step.partition == 0 && step.state.get(EMITTED)?.is_none() {
            self.0.iter().for_each(|row| step.emit(row.clone(), 1));
            step.state.put(EMITTED, Entry::default())?;
        }
        Ok(())
    }

    fn process(&mut self, _: usize, _: &[Change], _: &mut Step<'_>) -> Outcome {
        Ok(())
    }
}
