//! Computes expressions over many rows at once, with DataFusion's vectorised implementations.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::common::{DFSchema, Result, plan_datafusion_err, plan_err};
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::physical_expr::{PhysicalExpr, create_physical_expr};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Row, Value};
use tidemill_sql_standard::{array, sql_type, values_as};

use super::interface::{ReportKind, Reporter};
use crate::functions::schema;
use crate::plan::Field;
use crate::scalar::Scalar;
use crate::{Functions, earlier_plans};

/// Compiles the expressions of one operator.
pub(super) struct ExpressionCompiler<'a> {
    pub(super) functions: &'a Functions,
    /// The columns of all inputs.
    pub(super) fields: &'a [Field],
    pub(super) reporter: &'a Reporter,
}

/// Converts some columns of rows to Arrow.
#[derive(Clone)]
pub(super) struct ArrowBatcher {
    pub(super) logical: DFSchema,
    pub(super) schema: SchemaRef,
    pub(super) columns: Vec<(usize, SqlType)>,
}

/// Computes a list of expressions.
#[derive(Clone)]
pub(super) struct Evaluator {
    batcher: ArrowBatcher,
    outputs: Vec<OutputColumn>,
    reporter: Reporter,
}

#[derive(Clone)]
enum OutputColumn {
    Column(usize),
    Computed(Arc<dyn PhysicalExpr>, SqlType),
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
        let properties = self.functions.state.execution_props();
        create_physical_expr(
            &self.expression(scalar)?,
            &batcher.logical,
            properties,
            &PhysicalPlanningContext::default(),
        )
    }

    pub(super) fn evaluator(&self, scalars: &[Scalar]) -> Result<Evaluator> {
        let computed = scalars.iter().filter(|scalar| scalar.as_column().is_none());
        let batcher = self.batcher(computed.flat_map(Scalar::used_columns).collect())?;
        let output = |scalar: &Scalar| {
            if let Some(column) = scalar.as_column() {
                return Ok(OutputColumn::Column(column));
            }
            let physical = self.physical(scalar, &batcher)?;
            let data_type = physical.data_type(&batcher.schema)?;
            let kind = sql_type(&data_type)
                .ok_or_else(|| plan_datafusion_err!("the type {data_type} is not supported"))?;
            Ok(OutputColumn::Computed(physical, kind))
        };
        Ok(Evaluator {
            outputs: scalars.iter().map(output).collect::<Result<_>>()?,
            batcher,
            reporter: Arc::clone(self.reporter),
        })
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

    /// Returns the results for each row. An expression that fails is null in that row, as in a retraction of the row.
    pub(super) fn rows(&self, rows: &[&[Value]]) -> Vec<Row> {
        let batch = self.batcher.batch(rows);
        let mut columns: Vec<_> = self
            .outputs
            .iter()
            .map(|output| self.computed(output, rows, batch.as_ref().ok()).into_iter())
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
    pub(super) fn holds(&self, rows: &[&[Value]]) -> Vec<bool> {
        let is_true = |value: &Value| matches!(value, Value::Boolean(true));
        match &self.outputs[0] {
            OutputColumn::Column(position) => rows.iter().map(|row| is_true(&row[*position])).collect(),
            computed => self
                .computed(computed, rows, self.batcher.batch(rows).as_ref().ok())
                .iter()
                .map(is_true)
                .collect(),
        }
    }

    fn computed(&self, output: &OutputColumn, rows: &[&[Value]], batch: Option<&RecordBatch>) -> Vec<Value> {
        let OutputColumn::Computed(expression, kind) = output else { return Vec::new() };
        let evaluate = |batch: &RecordBatch| -> Result<Vec<Value>> {
            Ok(values_as(&expression.evaluate(batch)?.into_array(batch.num_rows())?, kind)?)
        };
        let evaluate_row = |row: &&[Value]| {
            let values = self.batcher.batch(&[row]).and_then(|batch| evaluate(&batch));
            let values =
                values.inspect_err(|error| (self.reporter)(ReportKind::Failed, error.message().into_owned()));
            values.ok().and_then(|mut values| values.pop()).unwrap_or(Value::Null)
        };
        batch
            .and_then(|batch| evaluate(batch).ok())
            .unwrap_or_else(|| rows.iter().map(evaluate_row).collect())
    }
}
