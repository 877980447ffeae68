//! Computes expressions over many rows at once. Those that DataFusion evaluates alone share one Arrow batch of their input
//! columns; the others are a `row_expression`.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::{DFSchema, Result, plan_datafusion_err, plan_err};
use datafusion::logical_expr::{Expr, ExprSchemable};
use datafusion::physical_expr::PhysicalExpr;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_standard::{array, sql_type, values_as};

use super::failures::{Attempt, Failure};
use super::row_expression::{RowCompiler, RowExpression, has_template};
use crate::functions::schema;
use crate::plan::Field;
use crate::scalar::Scalar;
use crate::{Functions, earlier_plans};

/// Compiles the expressions of one operator.
pub(super) struct ExpressionCompiler<'a> {
    pub(super) functions: &'a Functions,
    /// The columns of all inputs.
    pub(super) fields: &'a [Field],
}

/// Converts some columns of rows to Arrow.
#[derive(Clone)]
pub(super) struct ArrowBatcher {
    pub(super) logical: DFSchema,
    pub(super) schema: SchemaRef,
    pub(super) columns: Vec<(usize, SqlType)>,
}

/// Receives a failure with the position of its row.
pub(super) type FailureSink<'a> = &'a mut dyn FnMut(usize, Failure);

/// Computes a list of expressions.
#[derive(Clone)]
pub(super) struct Evaluator {
    batcher: ArrowBatcher,
    outputs: Vec<OutputColumn>,
}

#[derive(Clone)]
enum OutputColumn {
    Column(usize),
    Computed(Computation, SqlType),
}

#[derive(Clone)]
enum Computation {
    /// Reads the batch of the evaluator.
    Vectorized(Arc<dyn PhysicalExpr>),
    OnRows(RowExpression),
}

impl ExpressionCompiler<'_> {
    pub(super) fn batcher(&self, columns: BTreeSet<usize>) -> Result<ArrowBatcher> {
        let logical = schema(self.fields, columns.iter().copied())?;
        let columns = columns.into_iter().map(|column| (column, self.fields[column].kind.clone())).collect();
        Ok(ArrowBatcher { schema: Arc::clone(logical.inner()), logical, columns })
    }

    pub(super) fn expression(&self, scalar: &Scalar) -> Result<Expr> {
        if self.functions.has_earlier_results {
            return self.functions.expression(&earlier_plans::adapt(scalar, self.fields, self.functions)?);
        }
        self.functions.expression(scalar)
    }

    pub(super) fn physical(&self, scalar: &Scalar, batcher: &ArrowBatcher) -> Result<Arc<dyn PhysicalExpr>> {
        self.functions.physical(&self.expression(scalar)?, &batcher.logical)
    }

    pub(super) fn evaluator(&self, scalars: &[Scalar]) -> Result<Evaluator> {
        let expressions = scalars.iter().map(|scalar| self.expression(scalar)).collect::<Result<Vec<_>>>()?;
        let mut batched_columns = BTreeSet::new();
        for (scalar, expression) in scalars.iter().zip(&expressions) {
            if scalar.as_column().is_none() && !has_template(expression) {
                batched_columns.extend(scalar.used_columns());
            }
        }
        let batcher = self.batcher(batched_columns)?;
        let outputs = scalars.iter().zip(&expressions);
        let outputs = outputs.map(|(scalar, expression)| self.output(scalar, expression, &batcher));
        Ok(Evaluator { outputs: outputs.collect::<Result<_>>()?, batcher })
    }

    fn output(&self, scalar: &Scalar, expression: &Expr, batcher: &ArrowBatcher) -> Result<OutputColumn> {
        if let Some(column) = scalar.as_column() {
            return Ok(OutputColumn::Column(column));
        }
        let result_type = |data_type: DataType| {
            sql_type(&data_type).ok_or_else(|| plan_datafusion_err!("the type {data_type} is not supported"))
        };
        if has_template(expression) {
            let schema = schema(self.fields, scalar.used_columns())?;
            let kind = result_type(expression.get_type(&schema)?)?;
            let compiled =
                RowCompiler { functions: self.functions, schema: &schema }.compile(expression, &kind)?;
            return Ok(OutputColumn::Computed(Computation::OnRows(compiled), kind));
        }
        let physical = self.functions.physical(expression, &batcher.logical)?;
        let kind = result_type(physical.data_type(&batcher.schema)?)?;
        Ok(OutputColumn::Computed(Computation::Vectorized(physical), kind))
    }
}

impl ArrowBatcher {
    pub(super) fn batch(&self, rows: &[&[Value]]) -> Result<RecordBatch> {
        let column = |(column, kind): &(usize, SqlType)| {
            array(&rows.iter().map(|row| &row[*column]).collect::<Vec<_>>(), kind)
        };
        let arrays = self.columns.iter().map(column).collect::<Result<Vec<ArrayRef>, _>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
        Ok(RecordBatch::try_new_with_options(Arc::clone(&self.schema), arrays, &options)?)
    }
}

impl Evaluator {
    /// Checks that each expression still has the type that the plan has stored. If an upgrade changes a function's result
    /// type, a retraction would no longer match the stored row.
    pub(super) fn check_types(&self, stored: &[Field]) -> Result<()> {
        for (output, field) in self.outputs.iter().zip(stored) {
            if let OutputColumn::Computed(_, kind) = output
                && *kind != field.kind
            {
                return plan_err!(
                    "the view stores {} as {}, but that expression now returns {kind}; run REFRESH MATERIALIZED VIEW",
                    field.name,
                    field.kind
                );
            }
        }
        Ok(())
    }

    /// Evaluates each expression without rows. One that fails then would fail for any data.
    pub(super) fn check_evaluation(&self) -> Result<()> {
        let batch = self.batcher.batch(&[])?;
        self.outputs.iter().try_for_each(|output| match output {
            OutputColumn::Column(_) => Ok(()),
            OutputColumn::Computed(Computation::Vectorized(expression), _) => {
                expression.evaluate(&batch).map(drop)
            }
            OutputColumn::Computed(Computation::OnRows(expression), _) => expression.check_evaluation(),
        })
    }

    /// Returns the results for each row. An expression that fails is null in that row, as in a retraction of the row.
    pub(super) fn rows(&self, rows: &[&[Value]], failed: FailureSink<'_>) -> Vec<Row> {
        let batch = self.batcher.batch(rows);
        let mut columns: Vec<_> = self
            .outputs
            .iter()
            .map(|output| self.computed(output, rows, batch.as_ref().ok(), failed).into_iter())
            .collect();
        let row = |row: &&[Value]| -> Row {
            let value = |(output, column): (&OutputColumn, &mut std::vec::IntoIter<Value>)| match output {
                OutputColumn::Column(position) => row[*position].clone(),
                OutputColumn::Computed(..) => column.next().unwrap_or(Value::Null),
            };
            self.outputs.iter().zip(&mut columns).map(value).collect()
        };
        rows.iter().map(row).collect()
    }

    /// Returns for each row whether the first expression is true.
    pub(super) fn holds(&self, rows: &[&[Value]], failed: FailureSink<'_>) -> Vec<bool> {
        let is_true = |value: &Value| matches!(value, Value::Boolean(true));
        match &self.outputs[0] {
            OutputColumn::Column(position) => rows.iter().map(|row| is_true(&row[*position])).collect(),
            computed => self
                .computed(computed, rows, self.batcher.batch(rows).as_ref().ok(), failed)
                .iter()
                .map(is_true)
                .collect(),
        }
    }

    fn computed(
        &self,
        output: &OutputColumn,
        rows: &[&[Value]],
        batch: Option<&RecordBatch>,
        failed: FailureSink<'_>,
    ) -> Vec<Value> {
        let OutputColumn::Computed(computation, kind) = output else { return Vec::new() };
        let evaluate = |rows: &[&[Value]], batch: Option<&RecordBatch>| -> Result<Vec<Value>> {
            match computation {
                Computation::OnRows(expression) => expression.evaluate(rows),
                Computation::Vectorized(expression) => {
                    let batch = batch.map_or_else(|| self.batcher.batch(rows), |batch| Ok(batch.clone()))?;
                    Ok(values_as(&expression.evaluate(&batch)?.into_array(rows.len())?, kind)?)
                }
            }
        };
        if let Attempt { value: Some(values), failure: None } = Attempt::of(|| evaluate(rows, batch)) {
            return values;
        }
        // Only an evaluation of one row tells which row a failure belongs to.
        let evaluate_row = |(position, row): (usize, &&[Value])| {
            let attempt = Attempt::of(|| evaluate(&[row], None));
            if let Some(failure) = attempt.failure {
                failed(position, failure);
            }
            attempt.value.and_then(|mut values| values.pop()).unwrap_or(Value::Null)
        };
        rows.iter().enumerate().map(evaluate_row).collect()
    }
}
