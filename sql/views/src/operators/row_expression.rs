//! Evaluates an expression that calls ksqlDB's functions or arithmetic (*templates*), which take and return SQL values.
//!
//! Rule: a value is converted to Arrow only as the input of one of DataFusion's own operations. Templates read rows and each
//! other's results directly.
//!
//! ```text
//! ROUND(price * rate, 2)      rows -> template
//! auction % 123 = 0           rows -> template -> Arrow -> `=`
//! ```
//!
//! A template reports each row for which it fails, so it must see only the rows that need its result: `n <> 0 AND 10 / n > 1`
//! divides by no zero. So `AND`, `OR` and `CASE` are evaluated here if they contain a template.

use std::sync::Arc;

use datafusion::arrow::array::{RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, Result, internal_datafusion_err};
use datafusion::logical_expr::expr::Case;
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Operator};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::prelude::ident;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_standard::{RowFunction, array, arrow_type, conform, sql_type, values_as};

use crate::Functions;

/// A compiled expression, whose results are null or of type `kind`.
#[derive(Clone)]
pub(super) struct RowExpression {
    operation: RowOperation,
    kind: SqlType,
}

#[derive(Clone)]
enum RowOperation {
    Column(usize),
    Constant(Value),
    Template {
        function: RowFunction,
        arguments: Vec<RowExpression>,
    },
    /// `AND` or `OR`. An operand that equals `deciding` is the result: false for `AND`, true for `OR`.
    Logical {
        deciding: bool,
        left: Box<RowExpression>,
        right: Box<RowExpression>,
    },
    /// Without a branch whose condition is true, the result is null.
    Case(Vec<CaseBranch>),
    /// DataFusion's operations on a batch that has a column for each of `inputs`.
    Vectorized {
        physical: Arc<dyn PhysicalExpr>,
        schema: SchemaRef,
        inputs: Vec<RowExpression>,
    },
}

#[derive(Clone)]
struct CaseBranch {
    condition: RowExpression,
    result: RowExpression,
}

pub(super) fn has_template(expression: &Expr) -> bool {
    let is_template =
        |part: &Expr| Ok(matches!(part, Expr::ScalarFunction(call) if RowFunction::is_called_by(call)));
    expression.exists(is_template).unwrap_or_default()
}

/// Returns whether the outermost operation of an expression reads rows.
fn reads_rows(expression: &Expr) -> bool {
    match expression {
        Expr::Column(_) => true,
        Expr::ScalarFunction(call) => RowFunction::is_called_by(call),
        Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. })
        | Expr::Case(Case { expr: None, .. }) => has_template(expression),
        _ => false,
    }
}

pub(super) struct RowCompiler<'a> {
    pub(super) functions: &'a Functions,
    /// The input columns, named by their positions in a row.
    pub(super) schema: &'a DFSchema,
}

impl RowCompiler<'_> {
    pub(super) fn compile(&self, expression: &Expr, kind: &SqlType) -> Result<RowExpression> {
        let needs_cast = expression.get_type(self.schema)? != arrow_type(kind);
        let operation = match expression {
            _ if needs_cast => self.vectorized(expression)?,
            Expr::Literal(value, _) => RowOperation::Constant(values_as(&value.to_array()?, kind)?.remove(0)),
            _ if !reads_rows(expression) => self.vectorized(expression)?,
            Expr::Column(column) => {
                let position = column.name.parse();
                RowOperation::Column(
                    position.map_err(|_| internal_datafusion_err!("{column} is no position"))?,
                )
            }
            Expr::ScalarFunction(call) if let Some(function) = RowFunction::of(call, self.schema)? => {
                let arguments = call.args.iter().zip(function.argument_types());
                let arguments = arguments.map(|(argument, kind)| self.compile(argument, kind));
                let arguments = arguments.collect::<Result<_>>()?;
                RowOperation::Template { function, arguments }
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => RowOperation::Logical {
                deciding: *op == Operator::Or,
                left: Box::new(self.compile(left, &SqlType::Boolean)?),
                right: Box::new(self.compile(right, &SqlType::Boolean)?),
            },
            Expr::Case(case) => RowOperation::Case(self.branches(case, kind)?),
            _ => return Err(internal_datafusion_err!("{expression} does not read rows")),
        };
        Ok(RowExpression { operation, kind: kind.clone() })
    }

    fn branches(&self, case: &Case, kind: &SqlType) -> Result<Vec<CaseBranch>> {
        let mut branches = Vec::new();
        for (condition, result) in &case.when_then_expr {
            let condition = self.compile(condition, &SqlType::Boolean)?;
            branches.push(CaseBranch { condition, result: self.compile(result, kind)? });
        }
        if let Some(default) = &case.else_expr {
            let operation = RowOperation::Constant(Value::Boolean(true));
            let condition = RowExpression { operation, kind: SqlType::Boolean };
            branches.push(CaseBranch { condition, result: self.compile(default, kind)? });
        }
        Ok(branches)
    }

    /// Replaces the parts that read rows by the columns of a batch, and compiles the rest for that batch.
    fn vectorized(&self, expression: &Expr) -> Result<RowOperation> {
        let mut parts = Vec::new();
        let rest = self.with_input_columns(expression.clone(), Operands::Always, &mut parts)?;
        let mut fields = Vec::new();
        let mut inputs = Vec::new();
        for part in &parts {
            let kind =
                self.exact_type(part)?.ok_or_else(|| internal_datafusion_err!("{part} has no SQL type"))?;
            fields.push(Field::new(fields.len().to_string(), arrow_type(&kind), true));
            inputs.push(self.compile(part, &kind)?);
        }
        let schema = Arc::new(Schema::new(fields));
        let physical = self.functions.physical(&rest, &DFSchema::try_from(Arc::clone(&schema))?)?;
        Ok(RowOperation::Vectorized { physical, schema, inputs })
    }

    fn with_input_columns(
        &self,
        expression: Expr,
        operands: Operands,
        parts: &mut Vec<Expr>,
    ) -> Result<Expr> {
        let is_input = match operands {
            Operands::Always => reads_rows(&expression) && self.exact_type(&expression)?.is_some(),
            Operands::OnDemand => matches!(expression, Expr::Column(_)),
        };
        if is_input {
            let position = parts.iter().position(|part| *part == expression).unwrap_or(parts.len());
            if position == parts.len() {
                parts.push(expression);
            }
            return Ok(ident(position.to_string()));
        }
        let operands = if expression.short_circuits() { Operands::OnDemand } else { operands };
        let replace = |child| self.with_input_columns(child, operands, parts).map(Transformed::yes);
        Ok(expression.map_children(replace)?.data)
    }

    /// Returns the type of an expression, unless SQL values cannot hold its results exactly, as with intervals.
    fn exact_type(&self, expression: &Expr) -> Result<Option<SqlType>> {
        let data_type = expression.get_type(self.schema)?;
        Ok(sql_type(&data_type).filter(|kind| arrow_type(kind) == data_type))
    }
}

/// For which rows DataFusion evaluates the operands of an operation.
#[derive(Clone, Copy)]
enum Operands {
    Always,
    /// Only DataFusion knows the rows, so it also calls the templates among the operands.
    OnDemand,
}

impl RowExpression {
    /// Evaluates without rows each of DataFusion's operations that a `CASE` does not guard.
    pub(super) fn check_evaluation(&self) -> Result<()> {
        let parts: Vec<&Self> = match &self.operation {
            RowOperation::Column(_) | RowOperation::Constant(_) | RowOperation::Case(_) => Vec::new(),
            RowOperation::Template { arguments, .. } => arguments.iter().collect(),
            RowOperation::Logical { left, right, .. } => vec![left, right],
            RowOperation::Vectorized { physical, schema, inputs } => {
                physical.evaluate(&RecordBatch::new_empty(Arc::clone(schema)))?;
                inputs.iter().collect()
            }
        };
        parts.into_iter().try_for_each(Self::check_evaluation)
    }

    /// Returns the result for each row.
    ///
    /// # Errors
    /// If one of DataFusion's operations fails for any row, or the results are too large.
    pub(super) fn evaluate(&self, rows: &[&[Value]]) -> Result<Vec<Value>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        match &self.operation {
            RowOperation::Column(position) => {
                self.conformed(rows.iter().map(|row| row[*position].clone()).collect())
            }
            RowOperation::Constant(value) => Ok(vec![value.clone(); rows.len()]),
            RowOperation::Template { function, arguments } => {
                let arguments = arguments.iter().map(|argument| argument.evaluate(rows));
                let results = function.evaluate(arguments.collect::<Result<_>>()?, rows.len())?;
                self.conformed(results)
            }
            RowOperation::Logical { deciding, left, right } => logical(*deciding, left, right, rows),
            RowOperation::Case(branches) => case(branches, rows),
            RowOperation::Vectorized { physical, schema, inputs } => {
                let mut arrays = Vec::with_capacity(inputs.len());
                for input in inputs {
                    arrays.push(array(&input.evaluate(rows)?.iter().collect::<Vec<_>>(), &input.kind)?);
                }
                let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
                let batch = RecordBatch::try_new_with_options(Arc::clone(schema), arrays, &options)?;
                Ok(values_as(&physical.evaluate(&batch)?.into_array(rows.len())?, &self.kind)?)
            }
        }
    }

    /// Returns the result for the rows at some positions.
    fn evaluate_at(&self, rows: &[&[Value]], positions: &[usize]) -> Result<Vec<Value>> {
        self.evaluate(&positions.iter().map(|position| rows[*position]).collect::<Vec<_>>())
    }

    /// A retraction must match the stored row, so a value does not depend on whether it has passed through Arrow.
    fn conformed(&self, mut values: Vec<Value>) -> Result<Vec<Value>> {
        values.iter_mut().try_for_each(|value| conform(value, &self.kind))?;
        Ok(values)
    }
}

/// Three-valued logic: the result is `deciding` if either operand is, and otherwise null if either is null.
fn logical(
    deciding: bool,
    left: &RowExpression,
    right: &RowExpression,
    rows: &[&[Value]],
) -> Result<Vec<Value>> {
    let decides = |value: &Value| *value == Value::Boolean(deciding);
    let mut results = left.evaluate(rows)?;
    let undecided: Vec<usize> = (0..rows.len()).filter(|position| !decides(&results[*position])).collect();
    for (position, value) in undecided.iter().zip(right.evaluate_at(rows, &undecided)?) {
        if decides(&value) || value.is_null() {
            results[*position] = value;
        }
    }
    Ok(results)
}

fn case(branches: &[CaseBranch], rows: &[&[Value]]) -> Result<Vec<Value>> {
    let mut results = vec![Value::Null; rows.len()];
    let mut remaining: Vec<usize> = (0..rows.len()).collect();
    for CaseBranch { condition, result } in branches {
        let conditions = condition.evaluate_at(rows, &remaining)?;
        let mut matched = Vec::new();
        let mut unmatched = Vec::new();
        for (position, condition) in remaining.into_iter().zip(conditions) {
            if condition == Value::Boolean(true) {
                matched.push(position);
            } else {
                unmatched.push(position);
            }
        }
        for (position, value) in matched.iter().zip(result.evaluate_at(rows, &matched)?) {
            results[*position] = value;
        }
        remaining = unmatched;
    }
    Ok(results)
}

#[cfg(test)]
mod tests;
